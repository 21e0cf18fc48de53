"""Finds the small changes that can be made in a Lua file. README.md lists their kinds."""

import re
from typing import NamedTuple

TOKEN = re.compile(r"""--.*|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\d[\w.]*|\w+|[=~<>]=|\.{2,3}|\S""")
COMPARISONS = {"==": ["~="], "~=": ["=="], "<": ["<=", ">="], "<=": ["<", ">"], ">": [">=", "<="], ">=": [">", "<"]}
REPLACEMENTS = COMPARISONS | {"max": ["min"], "min": ["max"]}
OPERATORS = (*COMPARISONS, "..", "+", "-", "*", "/", "%", "^")
BLOCK_ENDS = ("end", "else", "elseif", "until", "")


class Change(NamedTuple):
    start: int
    end: int
    text: str

    def apply(self, source: str) -> str:
        return source[:self.start] + self.text + source[self.end:]


def find_changes(source: str) -> list[Change]:
    parser = Parser(source)
    parser.block()
    parser.expect("")
    return sorted(parser.changes)


class Parser:
    """Reads valid Lua without long strings, by recursive descent. Positions are the numbers of tokens."""

    def __init__(self, source: str) -> None:
        self.tokens = [token for token in TOKEN.finditer(source) if not token[0].startswith("--")]
        self.words = [token[0] for token in self.tokens] + [""]
        self.at = 0
        self.changes: set[Change] = set()

    def replace(self, first: int, end: int, *texts: str) -> None:
        self.changes |= {Change(self.tokens[first].start(), self.tokens[end - 1].end(), text) for text in texts}

    def advance(self) -> None:
        self.replace(self.at, self.at + 1, *REPLACEMENTS.get(self.words[self.at], []))
        self.at += 1

    def accept(self, *words: str) -> bool:
        found = self.words[self.at] in words
        if found:
            self.advance()
        return found

    def expect(self, word: str) -> None:
        if not self.accept(word):
            raise SyntaxError(f"expected '{word}' before: {' '.join(self.words[self.at:self.at + 10])}")

    def block(self) -> None:
        while self.words[self.at] not in BLOCK_ENDS:
            self.statement()

    def body(self, opening: str) -> None:
        self.expect(opening)
        self.block()
        self.expect("end")

    def function(self) -> None:
        self.at = self.words.index(")", self.at)
        self.body(")")

    def statement(self) -> None:
        first = self.at
        is_local = self.accept("local")
        if self.accept("function"):
            self.function()
        elif self.accept("if"):
            self.branches()
        elif self.accept("while"):
            self.condition("false")
            self.body("do")
        elif self.accept("repeat"):
            self.block()
            self.expect("until")
            self.condition("true")
        elif self.accept("for"):
            self.expressions(",", "=", "in")
            self.body("do")
        elif self.words[self.at] == "do":
            self.body("do")
        elif self.accept("return"):
            self.expressions(",")
        elif not self.accept("break", ";"):
            self.expressions(",", "=")
            if not is_local:
                self.replace(first, self.at, "")

    def branches(self) -> None:
        self.condition("true", "false")
        self.expect("then")
        self.block()
        if self.accept("elseif"):
            self.branches()
        elif not self.accept("end"):
            self.body("else")

    def condition(self, *constants: str) -> None:
        first = self.at
        self.expression()
        self.replace(first, self.at, *constants)

    def expressions(self, *separators: str) -> list[tuple[int, int]]:
        spans = []
        while self.words[self.at] not in (*BLOCK_ENDS, ")", "}"):
            first = self.at
            self.expression()
            spans.append((first, self.at))
            if not self.accept(*separators):
                break
        return spans

    def expression(self, operator: str = "or") -> None:
        spans: list[tuple[int, int]] = []
        while not spans or self.accept(operator):
            first = self.at
            if operator == "or":
                self.expression("and")
            else:
                self.calculation()
            spans.append((first, self.at))
        self.remove_each(spans)

    def remove_each(self, spans: list[tuple[int, int]]) -> None:
        """Removes each item of a list together with a separator, unless it is the only one."""
        if len(spans) > 1:
            self.replace(spans[0][0], spans[0][1] + 1, "")
        for first, end in spans[1:]:
            self.replace(first - 1, end, "")

    def calculation(self) -> None:
        self.operand()
        while self.accept(*OPERATORS):
            self.operand()

    def operand(self) -> None:
        if self.accept("not", "-", "#"):
            self.operand()
        elif self.accept("function"):
            self.function()
        else:
            if not self.brackets():
                self.advance()
            self.suffixes()

    def suffixes(self) -> None:
        while True:
            if self.accept(".", ":"):
                self.advance()
            elif not self.brackets():
                return

    def brackets(self) -> bool:
        closing = {"(": ")", "[": "]", "{": "}"}.get(self.words[self.at])
        if closing:
            self.advance()
            items = self.expressions(",", "=", ";")
            self.remove_each([(name[0], value[1]) for name, value in zip(items, items[1:])
                              if self.words[name[0]] == "FIELD"])
            self.expect(closing)
        return bool(closing)

#!/usr/bin/env bats
# docs/pictures: the figures match their descriptions, the screenshots are complete, and the documents show
# all of them.

setup() {
    ROOT=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
    PICTURES=$ROOT/docs/pictures
    export PYTHONDONTWRITEBYTECODE=1
}

# figures DIRECTORY: asserts that the figures there are identical to what draw creates.
figures() {
    local made=$BATS_TEST_TMPDIR/made source name
    rm -rf "$made"
    mkdir "$made"
    "$1/../../tools/pictures/draw" "$made"
    for source in "$1"/*.txt; do
        name=$(basename "$source" .txt)
        diff "$1/$name.svg" "$made/$name.svg" || {
            echo "tools/pictures/draw creates another $name.svg"
            return 1
        }
    done
}

well_formed() {
    python3 -c 'import sys, xml.dom.minidom; xml.dom.minidom.parse(sys.argv[1])' "$1"
}

@test "the figures match their descriptions" {
    [ "$(find "$PICTURES" -name '*.txt' | wc -l)" -ge 2 ]
    figures "$PICTURES"
}

@test "a changed description changes the figure" {
    COPY=$BATS_TEST_TMPDIR/copy
    mkdir -p "$COPY/docs"
    cp -r "$PICTURES" "$COPY/docs/"
    cp -r "$ROOT/tools" "$COPY/"
    figures "$COPY/docs/pictures"
    sed -i 's/48\.89/47.89/' "$COPY/docs/pictures/loss.txt"
    run figures "$COPY/docs/pictures"
    [ "$status" -eq 1 ]
    [[ $output == *'creates another loss.svg'* ]]
}

@test "every picture is valid and is shown in a document" {
    for picture in "$PICTURES"/*.svg; do
        well_formed "$picture"
        grep -qE "\]\((docs/)?pictures/${picture##*/}\)" "$ROOT/README.md" "$ROOT"/docs/*.md || {
            echo "no document shows ${picture##*/}"
            false
        }
    done
    run well_formed <(echo '<svg><text></svg>')
    [ "$status" -ne 0 ]
}

@test "the screenshots show successful runs" {
    grep -q 'web-2 was waiting, and took over' "$PICTURES/demo.svg"
    grep -q 'The demo is complete' "$PICTURES/demo.svg"
    grep -q 'locks under .*q quits' "$PICTURES/view.svg"
    grep -qE '\[#+-+\] nightly-report +web-2 [0-9]+ report\.sh' "$PICTURES/view.svg"
}

@test "a screenshot has the colours of the terminal" {
    run "$ROOT/tools/pictures/screen" 'a & b' 20 <<<$'\033[1;31mred\033[0m <\033[7mturned\033[0m\033[38;5;196mone of 256\033[0m\n\n'
    [ "$status" -eq 0 ]
    well_formed <(echo "$output")
    [[ $output == *'a &amp; b'* ]]
    [[ $output == *'fill="#f47067" font-weight="700">red</text>'* ]]
    [[ $output == *'>&lt;</text>'* || $output == *'> &lt;</text>'* ]]
    [[ $output == *'fill="#d6dde5"/>'*'fill="#1c2128">turned'* ]]
    [[ $output == *'fill="#ff0000">one of 256</text>'* ]]
}

@test "docs/guarantees.md contains the times in the figure of a lost lock" {
    local time number=0
    while read -r time; do
        number=$((number + 1))
        grep -qF "\"$time\"" "$PICTURES/loss.txt"
    done < <(grep -F '(pictures/loss.svg)' "$ROOT/docs/guarantees.md" | grep -oE '[0-9.]+ s')
    [ "$number" -eq 3 ]
}

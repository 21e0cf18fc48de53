"""The model counts these outcomes. Each must occur, or else the sequences would no longer test its rule."""

OUTCOMES = [
    "exclusive lock", "shared lock", "slots lock",
    "exclusive lock after a wait", "shared lock after a wait", "slots lock after a wait",
    "skipped", "skipped in a pause", "wait timed out", "other slots",
    "done", "done after a wait", "no attempt left",
    "success", "failure", "success that does not count", "missing command", "--max-runtime",
    "TERM to a job", "TERM to a waiter", "KILL to a job", "KILL to a waiter",
    "no server", "skipped without a server", "job without a server", "one server is back",
    "only one server answers", "waiter without a server",
    "lock restored", "job stopped without its lock", "job continues without its lock",
    "all keys deleted", "all keys deleted during a wait", "another program's key",
    "--pause", "--resume", "--unlock", "--reset", "--forget", "--forget of a name in use",
    "end of a pause", "end of a delay", "end of a crashed lease",
]

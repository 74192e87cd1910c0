"""Runs statements.txt on an empty server, with the client that the argument names."""

import json
import re
import sys
from pathlib import Path

import clients

send = getattr(clients, f"over_{sys.argv[1]}")
failures = []
for line in Path(__file__).with_suffix(".txt").read_text().splitlines():
    if not line or line.startswith("#"):
        continue
    user, sql, expected = re.fullmatch(r"(?:(\w+)> )?(.*?)(?: => ?(.*))?", line).groups()
    cause = None
    try:
        rows = send(sql, user or "admin")
        texts = ([value if isinstance(value, str) else json.dumps(value) for value in row] for row in rows)
        answer = None if expected is None else " / ".join(map("|".join, texts))
    except clients.RefusedError as error:
        answer = f"!{error}"
        cause = error.__cause__
    if answer != expected:
        failures.append(f"{line}\n    got {answer} {cause or ''}")
sys.exit("\n".join(failures) or None)

"""Steps of a journey. Each runs where it is defined, also after an earlier one has failed."""
import os
import pathlib
import re
import subprocess
import sys
import textwrap

URL = os.environ["DATABASE_URL"]
_failed = []


def step(function):
    name = function.__name__.replace("_", " ").strip()
    try:
        function()
        print("ok", name, flush=True)
    except Exception as error:  # noqa: BLE001 - the later steps still run
        _failed.append(name)
        print(f"FAIL {name}: {type(error).__name__}: {' '.join(str(error).split())[:500]}", flush=True)


def done():
    sys.exit(1 if _failed else 0)


def same(got, expected):
    assert got == expected, f"expected {expected!r}, got {got!r}"


def raises(kind, function):
    try:
        function()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def write(path, text):
    path = pathlib.Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(textwrap.dedent(text).lstrip("\n"))


def sh(*command, input="", **environment):
    result = subprocess.run(command, input=input, capture_output=True, check=False, text=True, env={**os.environ, **environment})
    if result.returncode:
        text = result.stdout + result.stderr
        print(textwrap.indent(text, "  | "), file=sys.stderr)
        errors = re.findall(r"(?im)^(?!\s+(?:raise|File|with|self)\b).*(?:error|fail).*$", text)
        raise RuntimeError(" / ".join(errors[-3:]) or text[-400:])
    return result.stdout


def psql(text, url=URL):
    return sh("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", url, input=text).strip()


def url_of(database):
    return f"{URL.rsplit('/', 1)[0]}/{database}"

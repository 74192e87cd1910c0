"""Runs the server's program."""

import os
import sys
from pathlib import Path


def main() -> None:
    """Replaces this process, so that the program receives its signals."""
    program = Path(__file__).parent / "bin" / "photondb"
    try:
        os.execv(program, [str(program), *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"photondb: cannot start {program}: {error.strerror}")


if __name__ == "__main__":
    main()

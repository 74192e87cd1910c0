"""The entry point of `python3 benches/peers/files`."""

import sys
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).resolve().parents[2])
    from peers.files.cli import main

    sys.exit(main())

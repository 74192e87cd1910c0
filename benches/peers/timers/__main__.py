"""The entry point of `python3 benches/peers/timers`."""

import sys
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).resolve().parents[2])
    from peers.timers.cli import main

    sys.exit(main())

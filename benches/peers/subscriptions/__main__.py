"""The entry point of `python3 benches/peers/subscriptions`."""

import sys
from pathlib import Path

if __name__ == "__main__":
    sys.path[0] = str(Path(__file__).resolve().parents[2])
    from peers.subscriptions.cli import main

    sys.exit(main())

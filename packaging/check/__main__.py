"""Checks the files of a release before they are published. Needs root on Debian.

    python3 packaging/check dist

Verifies the checksums, installs and removes both packages in clean roots, rates the isolation of the service,
and runs the container image in a chroot.
"""

import sys
from pathlib import Path

if __name__ == "__main__":
    # The modules are imported as `check.*`, because mypy allows only one top-level `__main__`, that of `release`.
    sys.path[0] = str(Path(__file__).resolve().parents[1])
    from check.cli import main

    sys.exit(main())

"""The table of `failures.py` has the same answers after its table has been partitioned.

    partitioned_failures.py PORT PORT PORT PORT
"""

from failures import main

if __name__ == "__main__":
    main(is_partitioned=True)

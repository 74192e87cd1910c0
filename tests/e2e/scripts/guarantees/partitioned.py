"""The guarantees of `table.py` with a partitioned table.

    partitioned.py PORT PORT
"""

from table import main

if __name__ == "__main__":
    main(is_partitioned=True)

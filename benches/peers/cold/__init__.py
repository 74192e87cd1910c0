"""Measures the cold tier on Linux: the data file before and after a flush, and first aggregates beside DuckDB.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb --features sql
    python3 benches/peers/cold

Both read the same Parquet files from the operating system's cache. Each query gets a newly started server and a new
DuckDB database, after a query of a small table has loaded their code. Fails if their answers differ.
"""

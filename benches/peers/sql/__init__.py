"""Measures the server CPU time of SQL in PhotonDB beside PostgreSQL on Linux, with the same clients and statements.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb --features sql
    cargo run -p photondb-sql --example tpch -- 0.1 target/tpch
    PATH=/usr/lib/postgresql/15/bin:$PATH python3 benches/peers/sql

Starts both servers in temporary folders, with durable commits, and lets them take turns. Fails if their answers to
TPC-H differ, or if pgbench's balances do not add up.
"""

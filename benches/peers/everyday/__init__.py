"""Measures on Linux what everyday queries of a shop, a chat and a blog cost if they are written naively.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb
    PATH=/usr/lib/postgresql/15/bin:$PATH python3 benches/peers/everyday

Each query has four forms: ReQL that names no index, ReQL tuned by hand, SQL for PostgreSQL, and a query for MongoDB.
The products run one after the other, with the same documents and indexes. A query is repeated with the same values, so
caches are warm, and PostgreSQL plans its prepared statement only once. PostgreSQL has typed columns.

The exit status is 1 if a query fails or answers differ. Missed goals and timeouts are only reported.
"""

"""Measures what a call of a plugin costs on Linux.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb
    python3 benches/peers/plugins

The function returns its number. Queries share an instance, and write hooks get a fresh one for each call, as indexes
do. A figure is the server's CPU time for work with the calls, less that for the same work without them.
"""

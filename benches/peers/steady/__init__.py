"""Measures on Linux how steady a server stays under a fixed load, with data ten times its cache.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb
    python3 benches/peers/steady

The products run one after the other. Half of the requests read by key, a tenth by an index, three tenths update and a
tenth insert; writes are durable. A request counts from the time when it was due, so a stall also counts for those that
queue behind it. An index is built after 30 % of the time, and a full backup is taken after 60 %. Memory is that of all
processes of a server, with shared pages counted once, and without the files in the operating system's cache.
"""

"""Measures the files of columns on Linux, beside nginx, which must be installed.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb
    python3 benches/peers/files

A download uses the URL of a guest, whose row rule is evaluated each time. nginx checks nothing, keeps no log, and uses
`sendfile`. The large file needs twice its size on the disk.
"""

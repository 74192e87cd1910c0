"""Measures timers on Linux: what waiting ones cost, how fast due ones run, and how late a lone one is.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb --features sql
    python3 benches/peers/timers

The function of a timer returns the next time, so each call stores one row, as an update does.
"""

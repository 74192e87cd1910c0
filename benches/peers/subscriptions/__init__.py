"""Measures on Linux what an insert into a user table costs with one subscribed user, and with many.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb --features sql
    python3 benches/peers/subscriptions

Two servers take turns. Each insert arrives over HTTP, and its subscriber receives it before the next one. The cost is
the server's CPU time, including the delivery. To stay below the limit of open files, each WebSocket carries the
subscriptions of 1,000 users, with EXECUTE AS USER. Each subscription has the row rules and the feed of its own user.
"""

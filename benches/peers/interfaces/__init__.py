"""Measures on Linux the server CPU time of the same work through each interface.

    pip install -r benches/peers/requirements.txt
    cargo build --release -p photondb --features sql
    PATH=/usr/lib/postgresql/15/bin:$PATH python3 benches/peers/interfaces
    python3 benches/peers/interfaces --features --rows 1000000 --vectors 100000

By default, it measures three requests of a chat, beside PostgreSQL with prepared statements. Each client has one
request in flight. It is either a trusted backend, or a user under a row rule that looks up the user's rooms.
PostgreSQL has that rule as a policy. Users have tokens, except at the ports for SQL, where they have passwords.

With `--features`, one trusted client uses searches, counts, logins and more through the drivers' port, through HTTP,
and through the TypeScript SDK, which is built for that with npm.

The interfaces take turns, writes are durable, and a wrong answer fails the run. This keeps one cell busy for a
profiler, and prints the server's process id when it begins:

    python3 benches/peers/interfaces --peers --interfaces http --requests key --users rules --runs 1 --seconds 30
"""

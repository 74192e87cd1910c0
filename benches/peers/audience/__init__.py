"""Measures on Linux what live queries cost a server whose users have tokens and row rules.

    cargo build --release -p photondb --features sql
    python3 benches/peers/audience

Each user has one connection, and is a member of a room of 50. The rules look that up with a `with` function.

  rooms    joining, memory and deliveries, beside PUBLISH and SUBSCRIBE of Redis, which stores and checks nothing
  stalled  what the others notice when a tenth of the readers stop reading
  many     many different live queries, 100 on each connection, of which a write reaches one
  storm    what a steady writer notices when all users connect at once

Each row has a new server, whose CPU time and memory are shown. A delivery includes its share of the write, which is
durable except in `many`. Its delay lasts until this program has read it. A run fails unless every delivery arrives.
"""

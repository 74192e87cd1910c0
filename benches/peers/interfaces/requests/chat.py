"""The tables, users and rules of the chat, in both servers."""

import itertools
import random
import secrets
from dataclasses import dataclass

from peers.audience.servers import RULES, TEXT, PhotonDB

ROOM_LENGTH = 200
ROOMS_PER_USER = 5
PASSWORD = secrets.token_hex()
POLICY = [
    "GRANT SELECT, INSERT ON messages, members TO PUBLIC",
    "ALTER TABLE messages ENABLE ROW LEVEL SECURITY",
    # With the collation of the type `name`, the lookup could not use its index.
    (
        "CREATE POLICY own_rooms ON messages USING"
        ' (room = ANY (ARRAY(SELECT room FROM members WHERE uid = current_user::text COLLATE "default")))'
    ),
]


def name_of(user: int) -> str:
    return f"user{user}"


@dataclass(frozen=True)
class Target:
    """What a request is about."""

    room: int
    # The keys of the room's first messages, from the oldest to the newest.
    keys: range
    key: int
    unused_key: int


class Chat:
    def __init__(self, rooms: int, users: int) -> None:
        self.rooms = rooms
        self.users = users
        self.length = rooms * ROOM_LENGTH
        self.unused_keys = itertools.count(self.length)
        self.chance = random.Random(1)

    def own_target(self, user: int) -> Target:
        return self.target(user * ROOMS_PER_USER + self.chance.randrange(ROOMS_PER_USER))

    def hidden_target(self) -> Target:
        """In a room of which no connected user is a member."""
        return self.target(self.rooms - 1)

    def target(self, room: int) -> Target:
        keys = range(room, self.length, self.rooms)
        return Target(room, keys, self.chance.choice(keys), next(self.unused_keys))

    def tables(self) -> list[str]:
        # A user has one uid with a token, and another with a password.
        members = (
            f"INSERT INTO members SELECT '{prefix}' || (n / {ROOMS_PER_USER}), n"
            f" FROM generate_series(0, {self.rooms - 1}) n"
            for prefix in ("chat:", "user")
        )
        keys = f"generate_series(0, {self.length - 1})"
        return [
            "CREATE TABLE members (uid text, room int, PRIMARY KEY (uid, room))",
            'CREATE INDEX "user" ON members (uid)',
            *members,
            "CREATE TABLE messages (id int PRIMARY KEY, room int NOT NULL, at int NOT NULL, text text)",
            "CREATE INDEX newest ON messages (room, at)",
            f"INSERT INTO messages SELECT n, n % {self.rooms}, n, '{TEXT}' FROM {keys} n",
        ]

    def set_up_photondb(self, server: PhotonDB) -> None:
        users = (f"CREATE USER '{name_of(user)}' WITH PASSWORD '{PASSWORD}' ROLE user" for user in range(self.users))
        for statement in (*self.tables(), *users):
            server.sql(statement)
        server.accept_tokens()
        server.configure({"graphql": {}, "rules": {**RULES, "insert": True}})

    def postgresql_statements(self) -> list[str]:
        users = (f"CREATE USER {name_of(user)} PASSWORD '{PASSWORD}'" for user in range(self.users))
        return [*self.tables(), *users, *POLICY, "VACUUM ANALYZE", "CHECKPOINT"]

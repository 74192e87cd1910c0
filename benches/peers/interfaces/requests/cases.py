"""The requests in each language, and their right answers."""

from collections.abc import Callable
from dataclasses import dataclass

from peers.audience.readers import INSERT, TABLE
from peers.audience.servers import TEXT
from peers.interfaces.requests.chat import Target

# ReQL's numbers for terms. A driver would take longer to build a query than the server takes to answer it.
GET, FILTER, ORDER_BY, LIMIT, DESC = 16, 39, 41, 71, 74
MESSAGES = [TABLE, ["messages"]]
PAGE_LENGTH = 20
FIELDS = "id room at text"

Values = dict[str, object]


@dataclass(frozen=True)
class Request:
    title: str
    # The variables of GraphQL. In their order, they are the parameters of SQL.
    values: Callable[[Target], Values]
    term: Callable[[Values], object]
    sql: str
    graphql: str
    # The ids of the rows that are read, or the number of those that are written.
    answer: Callable[[Target], list[int]]


KEY = Request(
    "row by key",
    values=lambda target: {"id": target.key},
    term=lambda values: [GET, [MESSAGES, values["id"]]],
    sql="SELECT * FROM messages WHERE id = $1",
    graphql=f"query($id: Int!) {{ messagesByKey(key: $id) {{ {FIELDS} }} }}",
    answer=lambda target: [target.key],
)
NEWEST = Request(
    f"newest {PAGE_LENGTH}",
    values=lambda target: {"room": target.room},
    term=lambda values: [LIMIT, [[ORDER_BY, [[FILTER, [MESSAGES, values]], [DESC, ["at"]]]], PAGE_LENGTH]],
    sql=f"SELECT * FROM messages WHERE room = $1 ORDER BY at DESC LIMIT {PAGE_LENGTH}",
    graphql=(
        "query($room: Int!) { messages(where: {room: {eq: $room}}, orderBy: [{at: DESC}],"
        f" first: {PAGE_LENGTH}) {{ nodes {{ {FIELDS} }} }} }}"
    ),
    answer=lambda target: list(target.keys[::-1][:PAGE_LENGTH]),
)
NEW_MESSAGE = Request(
    "insert",
    # It is older than all others, so that the newest ones stay the same.
    values=lambda target: {"id": target.unused_key, "room": target.room, "at": -target.unused_key, "text": TEXT},
    term=lambda values: [INSERT, [MESSAGES, values]],
    sql="INSERT INTO messages VALUES ($1, $2, $3, $4)",
    graphql=(
        "mutation($id: Int!, $room: Int!, $at: Int!, $text: String!)"
        " { insertMessages(rows: {id: $id, room: $room, at: $at, text: $text}) { count } }"
    ),
    answer=lambda _: [1],
)
REQUESTS = {"key": KEY, "newest": NEWEST, "insert": NEW_MESSAGE}

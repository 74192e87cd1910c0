"""The queries of a chat."""

from rethinkdb import r

from peers.everyday.dataset import BUSY_ROOM, days_ago
from peers.everyday.queries.idioms import lookup, lookup_name, newest, with_prefix
from peers.everyday.query import Aggregate, Find, Query

USERS = r.table("users")
ROOMS = r.table("rooms")
MEMBERSHIPS = r.table("memberships")
MESSAGES = r.table("messages")

WEEK_AGO = days_ago(7)
YEAR_AGO = days_ago(365)

QUERIES = [
    Query(
        "chat/latest-messages",
        naive=MESSAGES.filter({"room": BUSY_ROOM}).order_by(r.desc("created")).limit(50),
        tuned=newest(MESSAGES, "room", BUSY_ROOM).limit(50),
        sql=f"SELECT * FROM messages WHERE room = {BUSY_ROOM} ORDER BY created DESC LIMIT 50",
        mongodb=Find("messages", {"room": BUSY_ROOM}, sort={"created": -1}, limit=50),
        is_ordered=True,
    ),
    Query(
        "chat/scroll-back",
        naive=(
            MESSAGES.filter((r.row["room"] == BUSY_ROOM) & (r.row["created"] < YEAR_AGO))
            .order_by(r.desc("created"))
            .limit(50)
        ),
        tuned=(
            MESSAGES.between([BUSY_ROOM, r.minval], [BUSY_ROOM, YEAR_AGO], index="room_created")
            .order_by(index=r.desc("room_created"))
            .limit(50)
        ),
        sql=f"SELECT * FROM messages WHERE room = {BUSY_ROOM} AND created < '{YEAR_AGO}' ORDER BY created DESC LIMIT 50",
        mongodb=Find("messages", {"room": BUSY_ROOM, "created": {"$lt": YEAR_AGO}}, sort={"created": -1}, limit=50),
        is_ordered=True,
    ),
    Query(
        "chat/messages-with-senders",
        naive=(
            MESSAGES.filter({"room": 2})
            .merge(lambda message: {"name": USERS.get(message["sender"])["name"]})
            .order_by(r.desc("created"))
            .limit(20)
        ),
        tuned=(
            newest(MESSAGES, "room", 2).limit(20).merge(lambda message: {"name": USERS.get(message["sender"])["name"]})
        ),
        sql=(
            "SELECT m.*, u.name FROM messages m JOIN users u ON u.id = m.sender "
            "WHERE room = 2 ORDER BY m.created DESC LIMIT 20"
        ),
        mongodb=Aggregate(
            "messages",
            {"$match": {"room": 2}},
            {"$sort": {"created": -1}},
            {"$limit": 20},
            *lookup_name("users", "sender"),
        ),
        is_ordered=True,
    ),
    Query(
        "chat/rooms-of-user",
        naive=(
            MEMBERSHIPS.inner_join(ROOMS, lambda membership, room: membership["room"] == room["id"]).filter(
                {"left": {"member": 7}}
            )["right"]
        ),
        tuned=MEMBERSHIPS.get_all(7, index="member").eq_join("room", ROOMS)["right"],
        sql="SELECT r.* FROM memberships m JOIN rooms r ON r.id = m.room WHERE member = 7",
        mongodb=Aggregate(
            "memberships",
            {"$match": {"member": 7}},
            lookup("rooms", "room", "_id"),
            {"$replaceWith": {"$first": "$found"}},
        ),
    ),
    Query(
        "chat/membership",
        naive=MEMBERSHIPS.filter({"room": 2, "member": 0}).nth(0),
        tuned=MEMBERSHIPS.get_all(0, index="member").filter({"room": 2}).nth(0),
        sql="SELECT * FROM memberships WHERE room = 2 AND member = 0 LIMIT 1",
        mongodb=Find("memberships", {"room": 2, "member": 0}, limit=1),
    ),
    Query(
        "chat/members-of-room",
        naive=USERS.filter(lambda user: MEMBERSHIPS.filter({"room": 2})["member"].contains(user["id"]))["name"],
        tuned=MEMBERSHIPS.get_all(2, index="room").eq_join("member", USERS)["right"]["name"],
        sql="SELECT name FROM users WHERE id IN (SELECT member FROM memberships WHERE room = 2)",
        mongodb=Aggregate(
            "memberships",
            {"$match": {"room": 2}},
            lookup("users", "member", "_id"),
            {"$project": {"_id": 0, "name": {"$first": "$found.name"}}},
        ),
    ),
    Query(
        "chat/unread-counts",
        naive=(
            MEMBERSHIPS.filter({"member": 7}).map(
                lambda row: {
                    "room": row["room"],
                    "unread": MESSAGES.filter(
                        lambda message: (message["room"] == row["room"]) & (message["created"] >= row["last_read"])
                    ).count(),
                }
            )
        ),
        tuned=(
            MEMBERSHIPS.get_all(7, index="member").map(
                lambda row: {
                    "room": row["room"],
                    "unread": MESSAGES.between(
                        [row["room"], row["last_read"]], [row["room"], r.maxval], index="room_created"
                    ).count(),
                }
            )
        ),
        sql=(
            "SELECT room, (SELECT count(*) FROM messages WHERE room = m.room AND created >= m.last_read) AS unread "
            "FROM memberships m WHERE member = 7"
        ),
        mongodb=Aggregate(
            "memberships",
            {"$match": {"member": 7}},
            lookup(
                "messages",
                "room",
                "room",
                let={"since": "$last_read"},
                pipeline=[{"$match": {"$expr": {"$gte": ["$created", "$$since"]}}}, {"$count": "count"}],
            ),
            {"$project": {"_id": 0, "room": 1, "unread": {"$sum": "$found.count"}}},
        ),
    ),
    Query(
        "chat/room-previews",
        naive=(
            MEMBERSHIPS.filter({"member": 7}).map(
                lambda row: MESSAGES.filter({"room": row["room"]}).order_by(r.desc("created")).nth(0)
            )
        ),
        tuned=MEMBERSHIPS.get_all(7, index="member").map(lambda row: newest(MESSAGES, "room", row["room"]).nth(0)),
        sql=(
            "SELECT latest.* FROM memberships m, "
            "LATERAL (SELECT * FROM messages WHERE room = m.room ORDER BY created DESC LIMIT 1) latest "
            "WHERE member = 7"
        ),
        mongodb=Aggregate(
            "memberships",
            {"$match": {"member": 7}},
            lookup("messages", "room", "room", pipeline=[{"$sort": {"created": -1}}, {"$limit": 1}]),
            {"$replaceWith": {"$first": "$found"}},
        ),
    ),
    Query(
        "chat/last-in-each-room",
        naive=MESSAGES.group("room").max("created")["body"].ungroup(),
        tuned=ROOMS.map(lambda room: {"id": room["id"], "value": newest(MESSAGES, "room", room["id"]).nth(0)["body"]}),
        sql="SELECT DISTINCT ON (room) room AS id, body AS value FROM messages ORDER BY room DESC, created DESC",
        mongodb=Aggregate(
            "messages",
            {"$sort": {"room": -1, "created": -1}},
            {"$group": {"_id": "$room", "value": {"$first": "$body"}}},
        ),
    ),
    Query(
        "chat/mentions",
        naive=MESSAGES.filter(r.row["mentions"].contains(7)).order_by(r.desc("created")),
        tuned=MESSAGES.get_all(7, index="mentions").order_by(r.desc("created")),
        sql="SELECT * FROM messages WHERE mentions @> ARRAY[7] ORDER BY created DESC",
        mongodb=Find("messages", {"mentions": 7}, sort={"created": -1}),
        is_ordered=True,
    ),
    Query(
        "chat/sent-or-mentioned",
        naive=MESSAGES.filter((r.row["sender"] == 7) | r.row["mentions"].contains(7)),
        tuned=(
            MESSAGES.get_all(7, index="sender").union(
                MESSAGES.get_all(7, index="mentions").filter(r.row["sender"] != 7)
            )
        ),
        sql="SELECT * FROM messages WHERE sender = 7 OR mentions @> ARRAY[7]",
        mongodb=Find("messages", {"$or": [{"sender": 7}, {"mentions": 7}]}),
    ),
    Query(
        "chat/search-in-room",
        naive=MESSAGES.filter(r.row["body"].match("word12")).filter({"room": 2}),
        tuned=with_prefix(MESSAGES, "room_created", 2).filter(r.row["body"].match("word12")),
        sql="SELECT * FROM messages WHERE body LIKE '%word12%' AND room = 2",
        mongodb=Find("messages", {"body": {"$regex": "word12"}, "room": 2}),
    ),
    Query(
        "chat/active-users",
        naive=MESSAGES.filter(r.row["created"] >= WEEK_AGO)["sender"].distinct().count(),
        tuned=MESSAGES.between(WEEK_AGO, r.maxval, index="created")["sender"].distinct().count(),
        sql=f"SELECT count(DISTINCT sender) FROM messages WHERE created >= '{WEEK_AGO}'",
        mongodb=Aggregate(
            "messages", {"$match": {"created": {"$gte": WEEK_AGO}}}, {"$group": {"_id": "$sender"}}, {"$count": "value"}
        ),
    ),
    Query(
        "chat/messages-per-day",
        naive=MESSAGES.filter(r.row["created"] >= WEEK_AGO).group(r.row["created"].date()).count().ungroup(),
        tuned=MESSAGES.between(WEEK_AGO, r.maxval, index="created").group(r.row["created"].date()).count().ungroup(),
        sql=(
            "SELECT date_trunc('day', created) AS id, count(*) AS value FROM messages "
            f"WHERE created >= '{WEEK_AGO}' GROUP BY 1"
        ),
        mongodb=Aggregate(
            "messages",
            {"$match": {"created": {"$gte": WEEK_AGO}}},
            {"$group": {"_id": {"$dateTrunc": {"date": "$created", "unit": "day"}}, "value": {"$sum": 1}}},
        ),
    ),
    Query(
        "chat/senders-in-each-room",
        naive=MESSAGES.group("room")["sender"].distinct().count().ungroup(),
        tuned=(
            ROOMS.map(
                lambda room: {
                    "id": room["id"],
                    "value": with_prefix(MESSAGES, "room_created", room["id"])["sender"].distinct().count(),
                }
            )
        ),
        sql="SELECT room AS id, count(DISTINCT sender) AS value FROM messages GROUP BY 1",
        mongodb=Aggregate(
            "messages",
            {"$group": {"_id": "$room", "senders": {"$addToSet": "$sender"}}},
            {"$project": {"value": {"$size": "$senders"}}},
        ),
    ),
    Query(
        "chat/last-message",
        naive=MESSAGES.order_by("created").nth(-1),
        tuned=MESSAGES.max(index="created"),
        sql="SELECT * FROM messages ORDER BY created DESC LIMIT 1",
        mongodb=Find("messages", {}, sort={"created": -1}, limit=1),
    ),
]

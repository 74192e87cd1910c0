"""The same requests in each language. Bob has the note `hidden`, with the key `b` and the text `of-bob`."""

import json
import uuid

DEPTH = 2000
DEEP_JSON = "[" * DEPTH + "1" + "]" * DEPTH


class Reql:
    database = "test"
    admits_restricted_users = True
    touch_hidden = "r.table('notes').insert({'id': 'b', 'text': 'mine'})"
    endless = slow = "r.table('notes').filter(row => r.range(1e12).sum().gt(0))"
    endless_write = "r.table('notes').insert({'id': 'never', 'text': r.range(1e12).sum().coerce_to('string')})"
    duplicate = "r.table('notes').insert({'id': 'b'})"
    large = "r.table('notes').filter(row => r.range(40).fold('x', (row, _) => row.add(row)).eq(''))"
    deep = f"r.table('notes').filter(row => r.json('{'[' * 21_000}'))"

    def read(self, _uid):
        return "r.table('notes')"

    def write(self, uid, text):
        return f"r.table('notes').insert({ {'id': str(uuid.uuid4()), 'author': uid, 'text': text} })"

    def administer(self, name):
        return f"r.db('rethinkdb').table('users').insert({ {'id': name, 'password': f'secret-of-{name}'} })"


class ReqlFeeds(Reql):
    CHANGES = ".changes({includeInitial: true, includeStates: true})"
    touch_hidden = "r.table('notes').map(row => r.error(row('text')))" + CHANGES
    endless = Reql.endless + CHANGES
    slow = "r.table('notes').get(r.range(1e12).sum())" + CHANGES
    large = Reql.large + CHANGES
    deep = Reql.deep + CHANGES

    def read(self, _uid):
        return "r.table('notes')" + self.CHANGES


def insertion(row, database="test", table="notes"):
    return {"db": database, "table": table, "key": row["id"], "old": None, "new": row}


class Replication(Reql):
    """A text is a shape, and a dictionary is the only write of a mutation."""

    touch_hidden = duplicate = insertion({"id": "b", "author": "ann", "text": "mine"})
    # A filter that fails for a row only leaves it out.
    deep = f"r.table('notes').get(r.json('{'[' * 21_000}'))"

    def write(self, uid, text):
        return insertion({"id": str(uuid.uuid4()), "author": uid, "text": text})

    def administer(self, name):
        return insertion({"id": name, "password": f"secret-of-{name}"}, "rethinkdb", "users")

    def replace(self, old, new):
        return insertion(old) | {"old": old, "new": new}


class Sql:
    database = "test"
    admits_restricted_users = True
    touch_hidden = "SELECT text::int FROM notes"
    endless = "SELECT id FROM notes WHERE " + " OR ".join(
        f"md5(repeat(text, {1_000_000 + n})) = ''" for n in range(400)
    )
    slow = endless
    endless_write = "INSERT INTO notes (id) SELECT max(n)::text FROM generate_series(1, 1000000000000) n"
    duplicate = "INSERT INTO notes (id) VALUES ('b')"
    large = "SELECT repeat(text, 100000000) FROM notes"
    deep = f"SELECT {'(' * DEPTH}1{')' * DEPTH} FROM notes"

    def read(self, _uid):
        return "SELECT text FROM notes"

    def write(self, uid, text):
        return f"INSERT INTO notes VALUES ('{uuid.uuid4()}', '{uid}', '{text}')"

    def administer(self, name):
        return f"CREATE USER {name} PASSWORD 'secret-of-{name}'"


class Graphql:
    database = "test"
    admits_restricted_users = True
    touch_hidden = duplicate = 'mutation { insertNotes(rows: {id: "b", text: "mine"}) { count } }'
    # No operation computes, but the rule of this table does.
    endless = slow = "{ tediousCount }"
    large = "{ " + " ".join(f'a{n}: notesByKey(key: "c") {{ ...f }}' for n in range(400)) + " }"
    large += f" fragment f on Notes {{ {'a' * 100_000}: id }}"
    deep = "{ notes " * DEPTH + "}" * DEPTH

    def read(self, _uid):
        return "{ notes(first: 1000) { nodes { text } } }"

    def write(self, uid, text):
        row = f'id: "{uuid.uuid4()}", author: "{uid}", text: "{text}"'
        return f"mutation {{ insertNotes(rows: {{{row}}}) {{ count }} }}"

    def administer(self, name):
        return f'mutation {{ insertUsers(rows: {{id: "{name}", password: "secret-of-{name}"}}) {{ count }} }}'


class Keys:
    database = "keys"
    admits_restricted_users = False
    endless = slow = ("EVAL", "while true do end", 0)
    endless_write = ("EVAL", "while true do redis.call('SET', 'never', 1) end", 0)
    duplicate = ("SETNX", "notes", "x")
    large = ("EVAL", "return string.rep('x', 2^30)", 0)
    deep = ("EVAL", "return cjson.decode(ARGV[1])", 0, DEEP_JSON)

    def read(self, _uid):
        return "SMEMBERS", "notes"

    def write(self, _uid, text):
        return "EVAL", "redis.call('SADD', 'notes', ARGV[1]); redis.call('PUBLISH', 'notes', ARGV[1])", 0, text

    def administer(self, _name):
        # The first write creates the table of a bucket.
        return "EVAL", "redis.call('SELECT', 9); redis.call('SET', 'k', 1)", 0


class Tree:
    database = "tree"
    admits_restricted_users = True
    touch_hidden = ("/notes/bob/b", '{".sv": {"increment": 0}}')
    endless = ("/slow", json.dumps(["a" * 1000] * 2000))
    slow = ("/bulk", json.dumps([{".sv": "timestamp"}] * 8000))
    large = ("/notes/ann/large", json.dumps([1] * 300_000))
    deep = ("/notes/ann/deep", DEEP_JSON)

    def read(self, uid):
        return f"/notes/{uid}", None

    def write(self, uid, text):
        return f"/notes/{uid}/{uuid.uuid4()}", json.dumps(text)

    def administer(self, _name):
        return "/.settings/rules", '{"rules": {".read": true}}'


class Records:
    database = "fluxion"
    admits_restricted_users = False
    # Patterns that could take exponential time are refused.
    endless = ("gvalues", json.dumps({"col": "notes", "key": "/^(a+)+\\1b/"}))
    slow = ("ins", json.dumps([{"col": "bulk", "doc": "d", "ts": n, "data": "x"} for n in range(8000)]))
    large = ("sval", json.dumps({"col": "notes", "key": "k" * 1_000_000, "value": "v"}))
    deep = ("gvals", DEEP_JSON)

    def read(self, _uid):
        return "gvals", '{"col": "notes"}'

    def write(self, _uid, text):
        return "sval", json.dumps({"col": "notes", "key": text, "value": text})

    def administer(self, name):
        return "keys", json.dumps({"action": "add", "key": f"secret-of-{name}", "scope": "readonly"})

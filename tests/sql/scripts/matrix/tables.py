"""Random tables. A value is the text that SQL and GraphQL take, and the JSON that the other writers take."""

import base64
import json
from typing import NamedTuple

from server import reql


class Value(NamedTuple):
    text: str | None
    json: object
    graphql: object


def value(text, document=None, graphql=None):
    document = text if document is None else document
    return Value(text, document, document if graphql is None else graphql)


def number(amount):
    return value(str(amount), amount)


def binary(data):
    encoded = base64.b64encode(data).decode()
    return value("\\x" + data.hex(), {"$reql_type$": "BINARY", "data": encoded}, encoded)


NULL = Value(None, None, None)
UUID = "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"
# Some values of each type. The last of a type in REFUSED_BY_TYPE does not fit. Objects have the same keys, because ReQL
# merges those that SQL replaces.
TYPES = {
    "boolean": [value("true", True), value("false", False)],
    "smallint": [number(-32768), number(7), number(40000)],
    "integer": [number(0), number(-5), number(2147483647)],
    "bigint": [value("9007199254740993"), value("-9223372036854775808"), value("12", 12, "12")],
    "real": [number(0.1), number(-2.5)],
    "double precision": [number(0.1), number(1e300)],
    "numeric(6, 2)": [value("19.999"), value("-0.5"), value("12345.6")],
    "numeric(30, 4)": [value("12345678901234567890.12345"), value("-3"), value("9")],
    "numeric": [value("100.000000000000000001"), value("-20"), value("9")],
    "text": [value("a"), value("é \"'\\\t"), value("b" * 300 + "1"), value("b" * 300 + "2")],
    "varchar(3)": [value("abc"), value("é"), value("abcd")],
    "char(3)": [value("a  "), value("abc"), value("abcd")],
    "bytea": [binary(b"\0\xff"), binary(b"abc")],
    "json": [value('{"a": [1, 2]}', {"a": [1, 2]}), value("3", 3)],
    "jsonb": [value('{"a": {"b": true}}', {"a": {"b": True}}), value('{"a": 1}', {"a": 1}), value('"x"', "x")],
    "timestamptz": [value("2030-01-01T02:00:00.000001+02:00"), value("1969-12-31T23:59:59Z")],
    "timestamp": [value("2030-01-01T00:00:00.25Z"), value("1999-12-31T23:59:59Z")],
    "date": [value("2030-01-31"), value("1960-02-29")],
    "time": [value("9:30"), value("23:59:59.25")],
    "interval": [value("P1DT90M"), value("P-1M")],
    "uuid": [value(UUID), value("0" * 32)],
    "tsvector": [value("b:2 a:1"), value("c")],
    "tsquery": [value("a & !b"), value("c")],
    "integer[]": [value("{1,2}", [1, 2]), value("{}", [])],
    "text[]": [value("{a,b}", ["a", "b"]), value("{c}", ["c"])],
}
REFUSED_BY_TYPE = {"smallint", "numeric(6, 2)", "varchar(3)", "char(3)"}
UNORDERED = {"json", "jsonb", "tsvector", "tsquery"}

# What a table can have besides typed columns. `mode` decides what triggers and the hook do with a row.
FEATURES = {
    "check": "ALTER TABLE t ADD CHECK (n % 11 <> 0)",
    "check with a function": """
        CREATE FUNCTION is_lucky(n int) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT n % 13 <> 0';
        ALTER TABLE t ADD CHECK (is_lucky(n))""",
    "generated column": "ALTER TABLE t ADD made text GENERATED ALWAYS AS (label || n::text) STORED",
    "unique key": "ALTER TABLE t ADD UNIQUE (code)",
    "unique expression": "CREATE UNIQUE INDEX lower_code ON t (lower(code))",
    "partial unique index": "CREATE UNIQUE INDEX odd_code ON t (code) WHERE n % 2 = 1",
    "compound index": "CREATE INDEX code_n ON t (code, n)",
    "text index": "CREATE INDEX words ON t USING text (label)",
    "vector index": "CREATE INDEX near ON t USING hnsw (place vector_l2_ops)",
    "foreign key": """
        CREATE TABLE codes (id text PRIMARY KEY); INSERT INTO codes VALUES ('a'), ('A'), ('b'), ('c'), ('d'), ('e');
        ALTER TABLE t ADD FOREIGN KEY (code) REFERENCES codes""",
    "before trigger": """
        CREATE FUNCTION decide() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          IF TG_OP = 'DELETE' THEN
            IF OLD.mode = 'keep' THEN RETURN NULL; END IF;
            RETURN OLD;
          END IF;
          IF NEW.mode = 'skip' THEN RETURN NULL; END IF;
          IF NEW.mode = 'raise' THEN RAISE EXCEPTION 'no'; END IF;
          NEW.label := NEW.label || 'T';
          RETURN NEW;
        END $$;
        CREATE TRIGGER decide BEFORE INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION decide()""",
    "after trigger": """
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          IF NEW.mode = 'late' THEN RAISE EXCEPTION 'too late'; END IF;
          INSERT INTO {schema}.log VALUES (TG_OP || coalesce(NEW.n, OLD.n), coalesce(NEW.label, OLD.label));
          RETURN NULL;
        END $$;
        CREATE TRIGGER note AFTER INSERT OR UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION note()""",
    "hook": None,
    "kept deletions": None,
}
HOOK = """(context, before, after) => r.branch(after.eq(null), null,
    after("mode").eq("veto"), r.error("vetoed"), after.merge({label: after("label").add("H")}))"""
MODES = ["plain"] * 6 + ["keep", "keep", "skip", "skip", "raise", "late", "veto"]
CODES = ["a", "A", "b", "c", "d", "e", "f"]


class Column(NamedTuple):
    name: str
    type: str
    default: Value | None
    is_required: bool
    is_indexed: bool

    def definition(self):
        default = "" if self.default is None else " DEFAULT '" + self.default.text.replace("'", "''") + "'"
        return f"{self.name} {self.type}{default}{' NOT NULL' * self.is_required}"


class Design:
    """A table with some types and features."""

    def __init__(self, random, types, features):
        self.random, self.features, self.columns = random, features, []
        for position, name in enumerate(types):
            default = TYPES[name][0] if random.random() < 0.4 else None
            is_indexed = name not in UNORDERED and random.random() < 0.5
            self.columns.append(Column(f"c{position}", name, default, random.random() < 0.2, is_indexed))

    def create(self, sql, schema, is_partitioned):
        """Creates the table `t`, and `log` for its triggers, in a new schema. It becomes the default of `sql`."""
        is_shared = "kept deletions" in self.features
        sql.execute(f"CREATE SCHEMA {schema}")
        sql.execute(f"SET search_path = {schema}")
        statements = [
            "CREATE TABLE log (id text PRIMARY KEY, label text)",
            f"""CREATE {"SHARED" * is_shared} TABLE t (id int PRIMARY KEY, n int, owner text, mode text, code text,
                label text DEFAULT 'new', place vector(2), {", ".join(column.definition() for column in self.columns)})""",
            *(f"CREATE INDEX {column.name} ON t ({column.name})" for column in self.columns if column.is_indexed),
            *(text.replace("{schema}", schema) for name, text in FEATURES.items() if text and name in self.features),
        ]
        sql.execute(";".join(statements))

        table = f'r.db("{schema}").table("t")'
        if "hook" in self.features:
            reql(f"{table}.setWriteHook({HOOK})")
        if is_partitioned:
            reql(f'{table}.reconfigure({{partition: "key", shards: 2, replicas: 3}})')
            reql(f"{table}.wait()")
        reql(f"{table}.indexWait()")

    def changes(self, serial, is_new):
        """Values for some columns. `n` is always new, because ReQL fires no trigger for a write that changes nothing."""
        random = self.random
        row = {"n": number(serial), "mode": value(random.choice(MODES))}
        if random.random() < 0.5:
            row["code"] = value(random.choice(CODES))
        if random.random() < 0.5:
            row["label"] = value(random.choice(["red fox", "blue fox"]))
        if random.random() < 0.5:
            place = [random.randrange(9), serial]
            row["place"] = value(json.dumps(place), place)

        for column in self.columns:
            values = TYPES[column.type]
            fitting = values[:-1] if column.type in REFUSED_BY_TYPE else values
            # Most rows must get past all columns, to reach the features.
            if random.random() < 0.2 / len(self.columns):
                row[column.name] = random.choice([NULL, values[-1]])
            elif is_new and column.is_required and column.default is None or random.random() < 0.5:
                row[column.name] = random.choice(fitting if column.is_required else [*fitting, NULL])
        return row


def designs(random, count):
    """Tables that together have every type and feature. The first has all features."""
    types = random.sample(list(TYPES), len(TYPES))
    for position in range(count):
        own = types[position::count] if count < 6 else random.sample(types, 5) + types[position::count]
        features = {name for name in FEATURES if position == 0 or random.random() < 0.4}
        yield Design(random, own, features)

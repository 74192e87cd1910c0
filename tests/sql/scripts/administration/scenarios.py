"""Administration while other clients are at work. The server has an audit log, and its backups are in BACKUPS."""

import base64
import hashlib
import hmac
import json
import os
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
from clients import RefusedError, basic, command, connect, over_http, password_of, post, read_until, subscribe
from clients import over_postgres as sql

BACKUPS = Path(os.environ["BACKUPS"])
SIGNING_KEY = "a key for the tokens of this test only"


def setUpModule() -> None:
    sql("CREATE USER TABLE notes (id int PRIMARY KEY)")


def create_users(*names: str, role: str = "user") -> None:
    for name in names:
        sql(f"CREATE USER '{name}' WITH PASSWORD '{password_of(name)}' ROLE {role}")


def first_value(query: str) -> str:
    deadline = time.monotonic() + 120
    while not (rows := sql(query)):
        assert time.monotonic() < deadline, query
        time.sleep(0.02)
    return rows[0][0]


def provider_login(subject: str) -> str:
    def encode(data: bytes) -> str:
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = {"iss": "own", "aud": "chat", "sub": subject, "exp": int(time.time()) + 3600}
    text = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": "HS256"}, claims))
    return f"Bearer {text}.{encode(hmac.digest(SIGNING_KEY.encode(), text.encode(), 'sha256'))}"


class Case(unittest.TestCase):
    def refused(self, reason: str, statement: str, **options: str) -> None:
        with self.assertRaisesRegex(RefusedError, reason):
            over_http(statement, **options)


class Users(Case):
    def test_dropping_ends_connections_tokens_and_keys(self) -> None:
        create_users("ann")
        token = post("/v1/api/auth/login", {"user": "ann", "password": password_of("ann")})["access_token"]
        key = command("key", "create", "app", "--scope", "readonly", "--auth", "ann").strip()
        logins = [f"Bearer {token}", f"Bearer {key}", basic("ann", password_of("ann"))]
        for login in logins:
            self.assertEqual(over_http("SELECT CURRENT_USER()", login=login), [["ann"]])
        with connect("ann") as connection:
            sql("DROP USER 'ann'")
            self.assertRaises(psycopg.Error, connection.execute, "SELECT 1")
        for login in logins:
            self.refused("401", "SELECT 1", login=login)
        with connect(autocommit=False) as admin:
            update = "UPDATE system.users u SET deleted_at = %s WHERE u.username = %s"
            self.assertEqual(admin.execute(update, [None, "ann"]).rowcount, 1)
        self.assertEqual(over_http("SELECT 1", "ann"), [[1]])
        sql("DROP USER 'ann' PURGE")
        create_users("ann")
        for login in logins[:2]:
            self.refused("401", "SELECT 1", login=login)

    def test_a_subject_acts_as_its_user(self) -> None:
        arguments = "provider set own --kind oidc --issuer own --audience chat --secret-file -"
        command(*arguments.split(), text=SIGNING_KEY)
        login = provider_login("7")
        self.assertEqual(over_http("SELECT CURRENT_USER()", login=login), [["own:7"]])
        sql("CREATE USER 'olga' WITH OAUTH PROVIDER 'own' SUBJECT '7' ROLE user")
        self.assertEqual(over_http("INSERT INTO notes VALUES (1) RETURNING _user", login=login), [["olga"]])
        self.refused("42501", "ALTER USER olga PASSWORD 'hush-olga'", login=login)
        self.refused("401", "SELECT 1", login=basic("olga", ""))
        sql("ALTER USER 'olga' SET OAUTH PROVIDER 'own' SUBJECT '8'")
        self.assertEqual(over_http("SELECT id FROM notes", login=login), [])
        self.assertEqual(over_http("SELECT id FROM notes", login=provider_login("8")), [[1]])
        sql("DROP USER 'olga'")
        self.refused("401", "SELECT 1", login=provider_login("8"))

    def test_a_name_that_reql_has_freed_has_no_rows(self) -> None:
        create_users("rita")
        sql("INSERT INTO notes SELECT generate_series(1, 900)", "rita")
        sql("FLUSH TABLE notes")
        command("user", "drop", "rita", "--yes")
        create_users("rita")
        self.assertEqual(sql("SELECT id FROM notes", "rita"), [])

    def test_erasure_includes_deleted_rows_of_shared_tables(self) -> None:
        create_users("otto", "otis")
        sql("CREATE SHARED TABLE drafts (id serial PRIMARY KEY, author text) ACCESS LEVEL public")
        command("query", "r.table('drafts').config().update({rules: r.literal({owner: 'author'})})")
        for user in ("otto", "otis"):
            sql("INSERT INTO drafts (author) VALUES (CURRENT_USER()); DELETE FROM drafts", user)
        sql("DROP USER 'otto' PURGE")
        self.assertEqual(sql("SELECT author FROM drafts WHERE _deleted"), [("otis",)])

    def test_an_account_is_erased_by_its_uid(self) -> None:
        admin = basic("admin", password_of("admin"))
        account = {"email": "pia@example.com", "password": "a long secret"}
        uid = post("/api/auth/accounts", account, admin)["uid"]
        root = post("/api/auth/accounts", {**account, "email": "root@example.com", "user": "admin"}, admin)["uid"]
        login = basic(account["email"], account["password"])
        sql("CREATE USER TABLE diary (id int PRIMARY KEY)")
        over_http("INSERT INTO diary VALUES (1)", login=login)
        create_users("dora", role="dba")
        create_users("sven", role="service")
        self.refused("42501", f"DROP USER '{uid}' PURGE", login=basic("sven", password_of("sven")))
        self.refused("42501", f"DROP USER '{root}' PURGE", login=basic("dora", password_of("dora")))
        self.refused("42704", f"DROP USER '{uid}', 'nobody' PURGE", login=basic("dora", password_of("dora")))
        self.assertEqual(over_http("SELECT id FROM diary", login=login), [[1]])
        sql(f"DROP USER '{uid}' PURGE", "dora")
        self.refused("401", "SELECT 1", login=login)
        self.assertEqual(command("query", "r.table('diary').count()").strip(), "0")
        self.assertEqual(post("/api/auth/accounts", {**account, "uid": uid}, admin)["uid"], uid)

    def test_concurrent_erasures_of_a_long_cycle_succeed(self) -> None:
        create_users("cyril", role="service")
        sql("CREATE USER TABLE ring (id int PRIMARY KEY, next int NOT NULL REFERENCES ring)")
        sql("INSERT INTO ring SELECT i, i % 1100 + 1 FROM generate_series(1, 1100) i", "cyril")
        with ThreadPoolExecutor() as pool:
            list(pool.map(sql, ["DROP USER IF EXISTS 'cyril' PURGE"] * 2))
        self.assertEqual(command("query", "r.table('ring').count()").strip(), "0")

    def test_a_grant_without_effect_has_a_notice(self) -> None:
        create_users("gus")
        sql("CREATE TABLE closed (id int); CREATE SHARED TABLE opened (id int) ACCESS LEVEL restricted")
        [result] = post("/v1/api/sql", {"sql": "GRANT SELECT ON closed, opened TO gus"})["results"]
        [notice] = result["notices"]
        self.assertIn('"closed" has no row rules', notice)
        self.assertEqual(sql("SELECT id FROM opened", "gus"), [])

    def test_acting_users_share_a_transaction_and_its_replay(self) -> None:
        create_users("left", "right")
        with connect(autocommit=False) as admin:
            for number, end in enumerate([admin.rollback, admin.commit]):
                admin.execute("EXECUTE AS USER 'left' (INSERT INTO notes VALUES (%s))", [number])
                admin.execute("SHOW TABLES")
                admin.execute("EXECUTE AS USER 'right' (INSERT INTO notes VALUES (%s))", [number + 10])
                self.assertEqual(admin.execute("SELECT id FROM notes").fetchall(), [])
                sql(f"CREATE NAMESPACE causes_a_replay_{number}")
                end()
        self.assertEqual([sql("SELECT id FROM notes", user) for user in ("left", "right")], [[(1,)], [(11,)]])

    def test_acting_keeps_the_scope_of_a_key(self) -> None:
        create_users("kim")
        login = "Bearer " + command("key", "create", "admin", "--scope", "readonly").strip()
        self.assertEqual(over_http("EXECUTE AS 'kim' (SELECT count(*) FROM notes)", login=login), [[0]])
        self.refused("42501", "EXECUTE AS 'kim' (INSERT INTO notes VALUES (1))", login=login)
        self.refused("42501", "CREATE USER x", login=login)

    def test_records_have_no_secrets(self) -> None:
        sql("CREATE USER quiet IDENTIFIED BY $$hush-quiet$$ /* hush-comment */")
        self.refused("", "CREATE STORAGE s TYPE unknown PATH 'p' CREDENTIALS 'hush-storage'")
        sql("CREATE USER TABLE twins (word text); INSERT INTO twins SELECT reverse('-hsuh') FROM generate_series(1, 2)")
        self.refused("23505", "CREATE UNIQUE INDEX ON twins (word)")
        names = ["audit_log", "slow_queries", "logs"]
        records = "".join(command("query", f"r.db('rethinkdb').table('{name}')") for name in names)
        self.assertIn("User `quiet` was created", records)
        self.assertNotIn("hush-", records)

    def test_a_stored_table_hides_the_system_table(self) -> None:
        command("query", "r.dbCreate('system')")
        self.addCleanup(sql, "DROP NAMESPACE system CASCADE")
        sql("CREATE TABLE system.users (n int); INSERT INTO system.users VALUES (1)")
        self.assertEqual(sql("UPDATE system.users SET n = 2 RETURNING n"), [(2,)])


class Jobs(Case):
    def test_only_its_user_and_administrators_end_a_job(self) -> None:
        create_users("busy", "idle", role="service")
        for killer in ("busy", "admin"):
            with ThreadPoolExecutor() as pool:
                sleeping = pool.submit(sql, "SELECT pg_sleep(120)", "busy")
                job = first_value("SELECT job_id FROM system.jobs WHERE user_id = 'busy'")
                self.assertEqual(sql(f"SELECT 1 FROM system.jobs WHERE job_id = '{job}'", "idle"), [])
                self.refused("42704", f"KILL JOB '{job}'", user="idle")
                sql(f"KILL JOB '{job}'", killer)
                self.assertRaisesRegex(RefusedError, "57014", sleeping.result)

    def test_only_its_user_and_administrators_end_a_subscription(self) -> None:
        create_users("lea", "leo")
        with subscribe("notes", "lea") as first, subscribe("notes", "leo") as second:
            self.assertEqual(sql("SELECT user_id FROM system.live_queries", "leo"), [("leo",)])
            other = first_value("SELECT live_id FROM system.live_queries WHERE user_id = 'lea'")
            self.refused("42704", f"KILL LIVE QUERY '{other}'", user="leo")
            self.refused("42704", "KILL LIVE QUERY 'notes'")
            sql("KILL LIVE QUERY 'notes'", "leo")
            read_until(second, b'"error"')
            sql(f"KILL LIVE QUERY '{other}'")
            read_until(first, b'"error"')
            self.assertEqual(sql("SELECT * FROM system.live_queries"), [])


class Backups(Case):
    def test_identities_continue_as_in_the_original(self) -> None:
        sql("""
            CREATE NAMESPACE counted; USE counted;
            CREATE SHARED TABLE items (id serial PRIMARY KEY, n serial, word text);
            INSERT INTO items (word) VALUES ('kept'), ('deleted'); DELETE FROM items WHERE id = 2;
            SELECT setval('items_n_seq', 1000)""")
        sql("BACKUP DATABASE counted TO 'counted'")
        sql("RESTORE DATABASE recounted FROM 'counted'")
        for name in ("counted", "recounted"):
            self.assertEqual(sql(f"INSERT INTO {name}.items DEFAULT VALUES RETURNING id, n"), [(3, 1001)])
            sql(f"DROP NAMESPACE {name} CASCADE")

    def test_a_copy_has_all_definitions_and_exact_values(self) -> None:
        sql("""
            CREATE NAMESPACE shop; USE shop;
            CREATE TABLE people (id serial PRIMARY KEY, name text UNIQUE CHECK (name <> ''), photo bytea);
            CREATE TABLE visits (person int REFERENCES people, at timestamptz, big bigint, PRIMARY KEY (person, at));
            CREATE INDEX ON visits (big);
            CREATE VIEW names AS SELECT name FROM people;
            CREATE MATERIALIZED VIEW counts WITH (live = true) AS SELECT person, count(*) FROM visits GROUP BY 1;
            CREATE SHARED TABLE news (id int PRIMARY KEY) FLUSH ROWS 5000;
            CREATE STREAM TABLE events (id int) TTL 3600;
            INSERT INTO people (name, photo) VALUES ('Ann', '\\x00ff');
            INSERT INTO visits VALUES (1, '2026-01-01 00:00:00.123456', 9007199254740993), (1, '1969-01-01 1:2:3.0001', 1);
            INSERT INTO news SELECT generate_series(1, 1200); DELETE FROM news WHERE id = 1;
            FLUSH TABLE news""")
        taken = sql("BACKUP DATABASE shop TO 'shop'")
        dump = BACKUPS / "shop/dump.tar.gz"
        self.assertEqual(taken[0][5], hashlib.sha256(dump.read_bytes()).hexdigest())
        self.assertEqual(sql("SHOW BACKUP 'shop'"), taken)
        self.assertEqual(sql(f"SHOW BACKUPS FOR DATABASE {taken[0][0]}"), taken)
        self.assertIn(taken[0], sql("SHOW BACKUPS"))
        sql(f"RESTORE DATABASE copy FROM '{BACKUPS}/shop'")
        queries = [
            "SELECT * FROM {}.people",
            "SELECT * FROM {}.visits",
            "SELECT id, _updated FROM {}.news",
            "SELECT id FROM {}.news WHERE _deleted = true",
            "SELECT indexname FROM pg_indexes WHERE schemaname = '{}' ORDER BY 1",
            "SELECT table_name, table_type, options, schema_version FROM system.tables WHERE namespace = '{}'",
        ]
        expected = [sql(query.format("shop")) for query in queries]
        self.assertEqual([sql(query.format("copy")) for query in queries], expected)
        sql("DROP NAMESPACE shop CASCADE")
        self.assertEqual(sql("INSERT INTO copy.people (name) VALUES ('Bob') RETURNING id"), [(2,)])
        self.assertEqual(sql("SELECT count(*) FROM copy.names"), [(2,)])
        self.refused("23514", "INSERT INTO copy.people (name) VALUES ('')")
        self.refused("23503", "DELETE FROM copy.people")
        sql("INSERT INTO copy.visits VALUES (1, now())")
        self.assertEqual(first_value("SELECT person FROM copy.counts WHERE count = 3"), 1)
        command("restore", str(dump))
        self.assertEqual([sql(query.format("shop")) for query in queries[:4]], expected[:4])

    def test_all_tables_come_from_one_snapshot(self) -> None:
        sql("CREATE NAMESPACE bank; CREATE TABLE bank.a (n int); CREATE TABLE bank.b (n int)")
        done = threading.Event()

        def write() -> None:
            with connect() as connection:
                while not done.is_set():
                    connection.execute("INSERT INTO bank.a VALUES (1); INSERT INTO bank.b VALUES (1)")

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                first_value("SELECT 1 FROM bank.a OFFSET 50")
                sql("BACKUP DATABASE bank TO 'bank'")
            finally:
                done.set()
            writer.result()
        sql("RESTORE DATABASE audit FROM 'bank'")
        self.assertEqual(sql("SELECT count(*) FROM audit.a"), sql("SELECT count(*) FROM audit.b"))

    def test_a_failed_restore_leaves_nothing(self) -> None:
        sql("CREATE NAMESPACE small; CREATE TABLE small.t AS SELECT 1 AS n; BACKUP DATABASE small TO 'small'")
        before = sql("SHOW NAMESPACES")
        for name, old, new in [("manifest.json", b'"t": 1', b'"t": 2'), ("dump.tar.gz", b"\0", b"\1")]:
            path = BACKUPS / "small" / name
            path.write_bytes(path.read_bytes().replace(old, new, 1))
            self.refused("XX001", "RESTORE DATABASE broken FROM 'small'")
            self.assertEqual(sql("SHOW NAMESPACES"), before)
        self.refused("XX001", "SHOW BACKUP 'small'")

    def test_paths_stay_below_the_backup_directory(self) -> None:
        BACKUPS.mkdir(exist_ok=True)
        (BACKUPS / "link").symlink_to(BACKUPS.parent)
        for path in ("", "link/outside", "a/../../outside", BACKUPS.parent / "outside"):
            self.refused("22023", f"BACKUP DATABASE test TO '{path}'")
        self.assertFalse((BACKUPS.parent / "outside").exists())


unittest.main()

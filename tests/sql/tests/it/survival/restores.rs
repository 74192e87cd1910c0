//! Restores that meet an obstacle bring the rows back, say what they could not set, and open nothing.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use photondb_test_support::Server;
use postgres::{Config, NoTls};
use tempfile::TempDir;

use super::{ask, command, http, reql, restore_directory, sql, start, succeed, wait_for};

const WORKER: &str = "CREATE USER 'worker' WITH PASSWORD 'a long password' ROLE service";
/// The state in which a killed restore leaves a table.
const UNFINISHED: &str =
    "r.tableCreate('t', {data: {unfinished_restore: true}}).do(_ => r.table('t').insert({id: 1}))";

pub(super) struct Site {
    pub(super) folder: TempDir,
    pub(super) server: Server,
}

impl Site {
    pub(super) fn start(statements: &str) -> Self {
        let folder = TempDir::new().unwrap();
        let site = Self { server: start(&folder.path().join("data")), folder };
        site.notices(statements);
        site
    }

    pub(super) fn other(&self) -> Server {
        start(&self.folder.path().join("other"))
    }

    #[track_caller]
    pub(super) fn run(&self, server: &Server, words: &str) -> String {
        succeed(self.folder.path(), server, words)
    }

    #[track_caller]
    pub(super) fn fail(&self, server: &Server, words: &str) -> String {
        command(self.folder.path(), server, words).unwrap_err()
    }

    /// Runs statements that must succeed.
    pub(super) fn notices(&self, statements: &str) -> String {
        let notices = Arc::new(Mutex::new(String::new()));
        let noted = Arc::clone(&notices);
        let mut config = Config::new();
        config
            .host("127.0.0.1")
            .port(self.server.postgres_port().unwrap())
            .user("admin")
            .password("")
            .dbname("test");
        config.notice_callback(move |notice| noted.lock().unwrap().push_str(notice.message()));
        let mut client = config.connect(NoTls).unwrap();
        for statement in statements.split(';') {
            client.batch_execute(statement).unwrap_or_else(|error| panic!("{statement}: {error:?}"));
        }
        notices.lock().unwrap().clone()
    }

    /// Runs a task of the page Backups to its end, and returns the state of all backups.
    pub(super) fn backup_task(&self, request: &str) -> serde_json::Value {
        let port = self.server.http_port().unwrap();
        let begun = http(port, request);
        assert!(!begun.contains("error"), "{begun}");
        wait_for(|| http(port, "GET /api/backups/running"), |found| found.contains("error"));
        serde_json::from_str(&http(port, "GET /api/backups")).unwrap()
    }
}

#[test]
fn a_refused_foreign_key_costs_neither_rows_nor_other_keys() {
    let site = Site::start(
        "CREATE SCHEMA crm; CREATE TABLE crm.users (id int PRIMARY KEY); INSERT INTO crm.users VALUES (1), (2);
        CREATE TABLE t (id int PRIMARY KEY, buyer int REFERENCES crm.users ON DELETE CASCADE, parent int REFERENCES t);
        INSERT INTO t VALUES (1, 1, NULL), (2, 2, 2); BACKUP DATABASE public TO 'b'; DELETE FROM crm.users WHERE id = 1",
    );
    let restored =
        super::connect(&site.server, "admin", "test").batch_execute("RESTORE DATABASE saved FROM 'b'");
    let error = format!("{:?}", restored.unwrap_err());
    assert!(error.contains("foreign key `t_buyer_fkey` of table saved.t could not be set"), "{error}");
    assert_eq!(sql(&site.server, "SELECT count(*) FROM saved.t"), "2");
    assert_eq!(sql(&site.server, "INSERT INTO saved.t VALUES (3, 2, 9)"), "23503");
}

#[test]
fn a_view_follows_its_copy_or_keeps_its_rows() {
    let site = Site::start(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE u (id int PRIMARY KEY)",
    );
    let views = r#"[{into: 'v', query: "r.db('test').table('t').count()"}, {into: 'w', query: "r.table('t').merge(row => ({u: r.table('u').get(row('id'))}))"}]"#;
    reql(
        &site.server,
        &format!("r.table('t').config().update({{views: {views}}}).do(_ => r.table('w').sync())"),
    );
    site.notices(
        "BACKUP DATABASE test TO 'b'; RESTORE DATABASE copy FROM 'b'; INSERT INTO copy.t VALUES (2)",
    );
    assert_eq!(
        reql(
            &site.server,
            "r.db('copy').table('v').sync().do(_ => r.db('copy').table('v').get('all')('reduction'))"
        ),
        "2"
    );

    site.run(&site.server, "dump -e test -f d.tar.gz");
    let other = site.other();
    let said = site.fail(&other, "restore d.tar.gz -i test.t -i test.w");
    assert!(
        said.contains("without its view `v`") && said.contains("view `w` of table test.t could not be set"),
        "{said}"
    );
    assert_eq!(reql(&other, "r.table('w')('id').coerceTo('array')"), "[1]");
}

#[test]
fn force_leaves_no_view_or_rollup_stale() {
    let site = Site::start("CREATE TABLE u (id int PRIMARY KEY)");
    let run = |query: &str| reql(&site.server, query);
    let insert = |id: u32| run(&format!("r.table('t').insert({{id: {id}, ts: r.epochTime(1)}})"));
    run("r.tableCreate('t')");
    insert(1);
    run(r#"r.table('t').config().update({views: [{into: 'v', query: "r.table('t').count()"}]})"#);
    run("r.table('t').config().update({rollups: [{into: 'sums', time: 'ts', every: 60}]})");
    let counts = || {
        run("[r.table('v').sync(), r.table('sums').sync()]");
        run("[r.table('v').get('all')('reduction'), r.table('sums').sum('count')]")
    };
    assert_eq!(wait_for(counts, |found| found == "[1,1]"), "[1,1]");
    site.run(&site.server, "dump -e test -f d.tar.gz");

    // Both become plain tables, and miss a row.
    run("r.tableDrop('t')");
    site.run(&site.server, "restore d.tar.gz -i test.t");
    run("r.table('t').config().update({rollups: []})");
    insert(2);

    let all = "restore d.tar.gz --force -i test.t -i test.v -i test.sums";
    assert!(site.fail(&site.server, all).contains("test.v was saved as a live view of test.t"));
    run("r.tableDrop('v')");
    site.run(&site.server, all);
    insert(3);
    assert_eq!(wait_for(counts, |found| found == "[3,3]"), "[3,3]");
}

#[test]
fn an_interrupted_restore_is_finished_but_a_complete_table_keeps_its_settings() {
    let site = Site::start(
        "CREATE TABLE t (id int PRIMARY KEY CHECK (id > 0)); INSERT INTO t VALUES (1), (2); CREATE USER 'ann' WITH PASSWORD 'a long password' ROLE user",
    );
    reql(&site.server, "r.table('t').config().update({rules: {owner: 'author'}})");
    site.run(&site.server, "dump -f d.tar.gz");
    site.notices("BACKUP DATABASE test TO 'b'");
    let state = "r.table('t').config().do(t => [t.hasFields('rules'), t.hasFields('checks'), t.hasFields('data'), r.table('t').count()])";
    for finish in [&|| drop(site.run(&site.server, "restore d.tar.gz --force")), &|| {
        drop(site.notices("RESTORE DATABASE test FROM 'b'"))
    }] as [&dyn Fn(); 2]
    {
        reql(&site.server, &format!("r.tableDrop('t').do(_ => {UNFINISHED})"));
        finish();
        assert_eq!(reql(&site.server, state), "[true,true,false,2]");
    }
    reql(&site.server, "r.table('t').config().update({rules: null})");
    site.run(&site.server, "restore d.tar.gz --force");
    assert_eq!(sql(&site.server, "RESTORE DATABASE test FROM 'b'"), "42P04");
    assert_eq!(reql(&site.server, state), "[false,true,false,2]");
}

#[test]
fn force_finds_an_order_for_foreign_keys_and_refuses_a_tree() {
    let site = Site::start(
        "CREATE TABLE z (id serial PRIMARY KEY); CREATE TABLE a (id int PRIMARY KEY, z int REFERENCES z);
        INSERT INTO z DEFAULT VALUES; INSERT INTO a VALUES (1, 1); CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT z, count(*) FROM a GROUP BY z",
    );
    ask(&site.server, "tree", "PUT /a.json 1");
    site.run(&site.server, "dump -f d.tar.gz");
    site.notices("DELETE FROM a; DELETE FROM z; SELECT setval('z_id_seq', 7000)");
    assert!(site.fail(&site.server, "restore d.tar.gz --force").contains("belongs to a tree"));
    assert_eq!(sql(&site.server, "SELECT count(*) FROM z"), "0");
    site.run(&site.server, "restore d.tar.gz --force -i test");
    assert_eq!(sql(&site.server, "TABLE a; INSERT INTO z DEFAULT VALUES RETURNING id"), "1|1 7001");
    assert_eq!(wait_for(|| sql(&site.server, "TABLE m"), |found| found == "1|1"), "1|1");
}

#[test]
fn a_dump_saves_a_rollup_that_lacks_a_document() {
    let site = Site::start("CREATE TABLE u (id int PRIMARY KEY)");
    reql(&site.server, "r.tableCreate('t')");
    reql(&site.server, "r.table('t').insert([{ts: r.epochTime(1)}, {ts: 'yesterday'}])");
    reql(&site.server, "r.table('t').config().update({rollups: [{into: 'sums', time: 'ts', every: 60}]})");
    let status = || {
        reql(
            &site.server,
            "r.table('t').status()('rollups')(0).do(it => it('ready').and(it('skipped').eq(1)))",
        )
    };
    assert_eq!(wait_for(status, |found| found == "true"), "true");

    let refusal = site.fail(&site.server, "export -e test.sums");
    assert!(refusal.contains("is incomplete"), "{refusal}");
    reql(&site.server, "r.table('sums').sync()");
    site.run(&site.server, "dump -f outdated.tar.gz --read-outdated");
    site.run(&site.server, "dump -f d.tar.gz");

    let other = site.other();
    site.run(&other, "restore d.tar.gz -q");
    assert_eq!(reql(&other, "r.table('sums', {acceptIncomplete: true}).sum('count')"), "1");
    assert!(site.fail(&other, "export -e test.sums").contains("is incomplete"));
}

#[test]
fn denials_close_every_copy() {
    let site = Site::start(&format!(
        "{WORKER}; CREATE SCHEMA hr; CREATE TABLE hr.t (id int PRIMARY KEY); CREATE TABLE late (id int PRIMARY KEY)"
    ));
    reql(&site.server, "r.db('hr').grant('worker', {read: false})");
    site.run(&site.server, "dump -f d.tar.gz");
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.notices("BACKUP DATABASE public TO 'b'; REVOKE ALL ON late FROM worker; RESTORE DATABASE copy FROM 'b'; DROP SCHEMA hr CASCADE");
    site.backup_task(&format!(
        r#"POST /api/backups/sets/{set}/restore {{"table": "hr.t", "into": "test.beside"}}"#
    ));
    for table in ["copy.late", "beside"] {
        let query = format!("SELECT count(*) FROM {table}");
        assert_eq!(sql(&site.server, &query), "0");
        assert_ne!(ask(&site.server, "worker", &query), "0", "{table}");
    }
    site.notices("CREATE SCHEMA empty");
    site.backup_task(&format!(
        r#"POST /api/backups/sets/{set}/restore {{"table": "hr.t", "into": "empty.t"}}"#
    ));
    site.notices("CREATE TABLE empty.open (id int)");
    let count = |table| ask(&site.server, "worker", &format!("SELECT count(*) FROM empty.{table}"));
    assert!(count("t") != "0" && count("open") == "0");
    let other = site.other();
    assert!(site.run(&other, "restore d.tar.gz -q --without-users").contains("`worker` has a denial"));
    assert_eq!(sql(&other, WORKER), "42710");
    assert_eq!(sql(&other, "DROP USER 'worker' PURGE"), "");
    assert_eq!(sql(&other, &format!("DROP SCHEMA hr CASCADE; {WORKER}")), "");
    site.run(&other, "restore d.tar.gz -i hr");
    assert_eq!(sql(&other, "CREATE TABLE hr.new (id int)"), "");
    assert_ne!(ask(&other, "worker", "SELECT count(*) FROM hr.new"), "0");
}

#[test]
fn a_copy_of_a_view_stays_closed_like_its_source() {
    let site = Site::start(&format!(
        "{WORKER}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT id FROM t"
    ));
    site.notices("REVOKE ALL ON t FROM worker; BACKUP DATABASE test TO 'b'; RESTORE DATABASE copy FROM 'b'");
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.backup_task(&format!(
        r#"POST /api/backups/sets/{set}/restore {{"table": "test.m", "into": "test.beside"}}"#
    ));
    let count = |table| ask(&site.server, "worker", &format!("SELECT count(*) FROM {table}"));
    for table in ["m", "copy.m", "beside"] {
        assert_eq!(sql(&site.server, &format!("SELECT count(*) FROM {table}")), "1");
        assert_ne!(count(table), "1", "{table}");
    }

    // With its source, a view has no denial of its own.
    site.notices("GRANT SELECT ON copy.t TO worker");
    assert_eq!(count("copy.m"), "1");
}

#[test]
fn owners_come_back_unless_their_users_are_missing() {
    let site = Site::start(
        "CREATE USER dev PASSWORD 'a long password'; CREATE TABLE kept (id int); CREATE TABLE taken (id int);
        ALTER TABLE kept OWNER TO dev; ALTER TABLE taken OWNER TO dev;
        CREATE FUNCTION f() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT 1'; GRANT EXECUTE ON FUNCTION f TO dev",
    );
    site.run(&site.server, "schema pull");
    site.notices(
        "BACKUP DATABASE test TO 'b'; ALTER TABLE taken OWNER TO admin; RESTORE DATABASE copy FROM 'b'",
    );
    let owners = "SELECT tableowner FROM pg_tables WHERE schemaname = 'copy' ORDER BY tablename";
    assert_eq!(sql(&site.server, owners), "dev admin");

    let notices =
        site.notices("DROP SCHEMA copy CASCADE; DROP USER dev PURGE; RESTORE DATABASE copy FROM 'b'");
    assert!(notices.contains("the server lacks user `dev`"), "{notices}");
    site.notices("CREATE USER dev PASSWORD 'a long password'");
    assert_eq!(sql(&site.server, &format!("{owners}; SELECT copy.f()")), "admin admin 1");
    assert_eq!(ask(&site.server, "dev", "SELECT copy.f()"), "42501");

    for table in ["kept", "taken"] {
        std::fs::remove_file(site.folder.path().join(format!("schema/test/{table}.toml"))).unwrap();
    }
    let said = site.fail(&site.other(), "schema apply");
    assert!(said.contains("no user `dev`, who owns or may call a function"), "{said}");
}

#[test]
fn the_triggers_of_a_missing_user_are_reported() {
    let site = Site::start(
        "CREATE USER dev PASSWORD 'a long password'; CREATE TABLE t (id int); ALTER TABLE t OWNER TO dev",
    );
    sql(&site.server, "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS E'BEGIN RETURN NEW\\x3b END'");
    site.notices("GRANT EXECUTE ON FUNCTION f TO dev");
    ask(&site.server, "dev", "CREATE TRIGGER log BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()");
    site.notices("REVOKE EXECUTE ON FUNCTION f FROM dev; ALTER TABLE t OWNER TO admin");
    site.run(&site.server, "schema pull");
    let said = site.fail(&site.other(), "schema apply");
    assert!(said.contains("no user `dev`, who has created a trigger"), "{said}");

    let notices =
        site.notices("BACKUP DATABASE test TO 'b'; DROP USER dev PURGE; RESTORE DATABASE copy FROM 'b'");
    assert!(notices.contains("lacks user `dev`, who has created triggers of"), "{notices}");
}

#[test]
fn a_single_table_has_its_deleted_rows_and_its_counter() {
    let site = Site::start(
        "CREATE SHARED TABLE t (id serial PRIMARY KEY, at timestamptz); INSERT INTO t (at) VALUES ('2026-01-01 0:0:0.000001Z'), (NULL); DELETE FROM t WHERE id = 2",
    );
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.backup_task(&format!(
        r#"POST /api/backups/sets/{set}/restore {{"table": "test.t", "into": "test.old"}}"#
    ));
    let query = "SELECT at FROM old; SELECT id FROM old WHERE _deleted = true; INSERT INTO old DEFAULT VALUES RETURNING id > 2";
    assert_eq!(sql(&site.server, query), "2026-01-01 00:00:00.000001+00 2 t");
}

#[test]
fn expiry_can_be_paused() {
    let site = Site::start("SELECT 1");
    let expiring =
        "r.tableCreate('t', {ttl: {field: 'at', seconds: 3600}}).do(_ => r.table('t').insert({at: r.now()}))";
    reql(&site.server, expiring);
    site.run(&site.server, "dump -f d.tar.gz");
    let set = site.backup_task("POST /api/backups {}")["sets"][0]["name"].as_str().unwrap().to_owned();
    site.run(&site.server, "backup --into backups");
    let whole = restore_directory(site.folder.path(), "backups --data-dir whole --pause-expiry");
    assert!(whole.contains("table test.t is paused"), "{whole}");
    let paused = "[r.table('t').count(), r.table('t').info().hasFields('ttl')]";
    assert_eq!(reql(&start(&site.folder.path().join("whole")), paused), "[1,false]");
    site.notices("BACKUP DATABASE test TO 'b'; DROP TABLE t");
    let remedy = r#"table('t').config().update({"ttl":"#;
    assert!(site.notices("RESTORE DATABASE paused FROM 'b' PAUSE EXPIRY").contains(remedy));
    assert!(site.run(&site.server, "restore d.tar.gz --pause-expiry").contains(remedy));
    let restore = |fields: &str| {
        site.backup_task(&format!(r#"POST /api/backups/sets/{set}/restore {{"table": "test.t", {fields}}}"#))
    };
    assert_eq!(restore(r#""into": "test.old", "pause_expiry": true"#)["last"]["paused_ttl"]["seconds"], 3600);
    let expiring = "r.db('rethinkdb').table('table_config').hasFields('ttl').count()";
    assert_eq!(reql(&site.server, expiring), "0");

    site.notices("DROP TABLE t; RESTORE DATABASE resumed FROM 'b' RESUME EXPIRY");
    site.run(&site.server, "restore d.tar.gz --resume-expiry");
    restore(r#""into": "test.resumed", "pause_expiry": false"#);
    assert_eq!(reql(&site.server, expiring), "3");
}

#[test]
fn expiry_is_paused_if_it_would_delete_restored_documents() {
    let site = Site::start("SELECT 1");
    let create = "r.expr(['fresh', 'stale']).forEach(name => r.tableCreate(name, {ttl: {field: 'at', seconds: 3600}}))";
    reql(&site.server, create);
    reql(&site.server, "r.table('fresh').insert({at: r.now().sub(60)})");
    site.run(&site.server, "export -d saved");
    let expired = r#"[{"id": 1, "at": {"$reql_type$": "TIME", "epoch_time": 1, "timezone": "+00:00"}}]"#;
    std::fs::write(site.folder.path().join("saved/test/stale.json"), expired).unwrap();

    reql(&site.server, "[r.tableDrop('fresh'), r.tableDrop('stale')]");
    assert!(site.run(&site.server, "import -d saved").contains("table test.stale is paused"));
    let state = |name| format!("[r.table('{name}').count(), r.table('{name}').info().hasFields('ttl')]");
    assert_eq!(reql(&site.server, &state("fresh")), "[1,true]");
    assert_eq!(reql(&site.server, &state("stale")), "[1,false]");
}

#[test]
fn an_import_lets_identities_continue_beyond_its_numbers() {
    let site = Site::start("CREATE TABLE t (id bigserial PRIMARY KEY, n serial)");
    let next = "INSERT INTO t DEFAULT VALUES RETURNING id || '/' || n";
    std::fs::write(site.folder.path().join("t.csv"), "id,n\n7,1\n1,30\n").unwrap();
    site.run(&site.server, "import -f t.csv --table test.t --force");
    assert_eq!(sql(&site.server, next), "8/31");

    // A counter never goes back.
    let port = site.server.http_port().unwrap();
    http(port, r#"POST /api/tables/t/documents?name=t.json [{"id": 50, "n": 2}]"#);
    assert_eq!(sql(&site.server, next), "51/32");
}

#[test]
#[ignore = "long run"]
fn a_document_may_be_far_longer_as_text() {
    let site = Site::start(
        "CREATE TABLE t (id int PRIMARY KEY, v text[]); INSERT INTO t VALUES (1, ARRAY[repeat(chr(1), 23000000)])",
    );
    site.run(&site.server, "dump -f d.tar.gz");
    site.notices("DROP TABLE t");
    site.run(&site.server, "restore d.tar.gz");
    assert_eq!(sql(&site.server, "SELECT v[1] = repeat(chr(1), 23000000) FROM t"), "t");
}

#[test]
fn a_dump_shows_one_moment() {
    let site =
        Site::start("CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE b (id int PRIMARY KEY REFERENCES a)");
    let other = site.other();
    let is_done = AtomicBool::new(false);
    let counts = std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = super::connect(&site.server, "admin", "test");
            for key in (0..).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                client
                    .batch_execute(&format!("INSERT INTO a VALUES ({key}); INSERT INTO b VALUES ({key})"))
                    .unwrap();
            }
        });
        let dumps: Vec<_> = (0..5)
            .map(|n| command(site.folder.path(), &site.server, &format!("dump -f {n}.tar.gz")))
            .collect();
        is_done.store(true, Ordering::Relaxed);
        dumps.len()
    });
    for number in 0..counts {
        site.run(&other, &format!("restore {number}.tar.gz"));
        assert_eq!(
            sql(&other, "SELECT (SELECT count(*) FROM a) - (SELECT count(*) FROM b); DROP TABLE b, a"),
            "0"
        );
    }
}

#[test]
fn only_all_permissions_open_the_secrets() {
    let site =
        Site::start("CREATE USER 'dora' WITH PASSWORD 'a long password' ROLE dba; CREATE TABLE t (id int)");
    std::fs::write(site.folder.path().join("password"), "a long password").unwrap();
    reql(&site.server, "r.db('rethinkdb').grant('dora', {read: true, write: true})");
    let as_dora = "--user dora --password-file password";
    assert!(site.fail(&site.server, &format!("dump --users -e test {as_dora}")).contains("Only `admin`"));
    for query in ["get(['user','admin'])", "changes({includeInitial:true})", "insert({id:1})"] {
        let said = command(
            site.folder.path(),
            &site.server,
            &format!("query r.db('rethinkdb').table('secrets').{query} {as_dora}"),
        );
        assert!(said.unwrap_or_else(|said| said).contains("Only `admin`"), "{query}");
    }
    let replaced = "r.db('rethinkdb').table('secrets').get(['user', 'admin']).update({record: {has_password: true}})('errors')";
    assert_eq!(reql(&site.server, replaced), "1");
}

#[test]
fn a_user_who_cannot_deny_leaves_the_table_empty_for_one_who_can() {
    let site = Site::start(&format!(
        "{WORKER}; CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); REVOKE ALL ON t FROM worker; CREATE USER ops PASSWORD 'secret'"
    ));
    site.run(&site.server, "dump -f d.tar.gz");
    reql(
        &site.server,
        "[r.tableDrop('t'), r.db('test').grant('ops', {read: true, write: true, config: true})]",
    );
    std::fs::write(site.folder.path().join("password"), "secret").unwrap();
    let said = site.fail(&site.server, "restore d.tar.gz --user ops --password-file password");
    assert!(said.contains("table test.t: it was closed to user `worker`"), "{said}");
    assert_eq!(reql(&site.server, "r.table('t').count()"), "0");
    site.run(&site.server, "restore d.tar.gz --force");
    assert_eq!([sql(&site.server, "TABLE t"), ask(&site.server, "worker", "TABLE t")], ["1", "42501"]);
}

#[test]
fn a_damaged_dump_is_refused_before_the_first_write() {
    let site = Site::start("CREATE TABLE t (id int PRIMARY KEY)");
    site.run(&site.server, "dump -f d.tar.gz");
    site.notices("DROP TABLE t");
    let path = site.folder.path().join("d.tar.gz");
    let whole = std::fs::read(&path).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.len() - 8] ^= 1;
    for damaged in [&flipped, &whole[..whole.len() - 6]] {
        std::fs::write(&path, damaged).unwrap();
        assert!(site.fail(&site.server, "restore d.tar.gz").contains("is damaged or incomplete"));
    }
    assert_eq!(reql(&site.server, "r.tableList()"), "[]");
    std::fs::write(&path, [whole, vec![0; 512]].concat()).unwrap();
    site.run(&site.server, "restore d.tar.gz");
}

#[test]
fn schema_files_carry_unusual_names_and_never_leave_rows_uncomputed() {
    let table = r#"CREATE TABLE "a: b" (id int PRIMARY KEY, body text)"#;
    let site = Site::start(&format!(r#"{table}; CREATE UNIQUE INDEX by_hash ON "a: b" (md5(body))"#));
    site.run(&site.server, "schema pull");
    let other = site.other();
    site.run(&other, "schema apply");
    assert_eq!(sql(&other, r#"INSERT INTO "a: b" VALUES (1, 'x'), (2, 'x')"#), "23505");

    sql(&other, r#"INSERT INTO "a: b" VALUES (1, 'x')"#);
    site.notices(r#"ALTER TABLE "a: b" ADD twice int GENERATED ALWAYS AS (2 * id) STORED"#);
    site.run(&site.server, "schema pull");
    let said = site.fail(&other, "schema apply");
    assert!(said.contains("Only SQL can apply the generated column `twice`"), "{said}");

    sql(&other, r#"ALTER TABLE "a: b" ADD twice int GENERATED ALWAYS AS (2 * id) STORED"#);
    site.run(&other, "schema diff --check");
}

#[test]
fn triggers_fire_in_a_directory_without_a_server() {
    let site =
        Site::start("CREATE TABLE t (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (2 * id) STORED)");
    site.server.stop("TERM").unwrap();

    let query = "r.table('t').insert({id: 4}, {returnChanges: true})('changes')(0)('new_val')('twice')";
    let mut command = std::process::Command::new(photondb_test_support::server_binary());
    let output =
        command.args(["query", "--data-dir", "data", query]).current_dir(&site.folder).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "8\n", "{output:?}");
}

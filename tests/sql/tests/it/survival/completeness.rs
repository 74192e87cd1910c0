//! A logical copy has everything, or fails.

use super::restores::Site;
use super::{answer, ask, connect, reql, sql};

const EVENTS: &str = r#"CREATE TABLE events (id int PRIMARY KEY, body json, several json[]);
    INSERT INTO events VALUES (1, '{"z": 1.50, "a": 1, "a": [12345678901234567890, null]}', ARRAY['[ 1 ]', '2', NULL]::json[]),
        (2, ' null ', NULL), (3, NULL, '{}'), (4, '"text"', NULL), (5, '1.2345678901234567890e19', NULL)"#;

#[test]
fn json_columns_keep_their_texts() {
    let site = Site::start(EVENTS);
    let texts =
        |table: &str| format!("SELECT body::text, several::text, _doc::text FROM {table} ORDER BY id");
    let expected = sql(&site.server, &texts("events"));
    assert!(expected.starts_with(r#"{"z": 1.50, "a": 1, "a": "#), "{expected}");

    site.notices("BACKUP DATABASE test TO 'b'; RESTORE DATABASE copy FROM 'b'");
    assert_eq!(sql(&site.server, &texts("copy.events")), expected);

    site.run(&site.server, "dump -e test -f d.tar.gz");
    let other = site.other();
    for words in
        ["restore d.tar.gz", "restore d.tar.gz --force", "restore data/backups/b/dump.tar.gz --force"]
    {
        site.run(&other, words);
        assert_eq!(sql(&other, &texts("events")), expected, "{words}");
        sql(&other, "UPDATE events SET body = '[]'");
    }
}

#[test]
fn a_backup_does_not_leave_out_schemas() {
    let site = Site::start("CREATE DATABASE shop");
    let mut shop = connect(&site.server, "admin", "shop");
    assert_eq!(answer(&mut shop, "CREATE SCHEMA app; CREATE TABLE app.orders (id int)"), "");

    assert_eq!(answer(&mut shop, "BACKUP DATABASE shop TO 'all'"), "0A000");
    assert!(answer(&mut shop, "BACKUP DATABASE public TO 'own'").starts_with("shop|own|0|"));
    assert!(answer(&mut shop, "BACKUP DATABASE app TO 'app'").starts_with("app|app|1|"));
}

#[test]
fn a_reader_dumps_only_with_a_flag() {
    let site = Site::start(
        "CREATE TABLE pay (id int); CREATE USER saver PASSWORD 'secret'; GRANT SELECT ON pay TO saver;
        CREATE USER 'dora' WITH PASSWORD 'secret' ROLE dba",
    );
    std::fs::write(site.folder.path().join("password"), "secret").unwrap();

    for (user, flag) in [("saver", "--allow-incomplete"), ("dora", "--without-users")] {
        let dump = format!("dump -e test.pay -f {user}.tar.gz --user {user} --password-file password");
        let said = site.fail(&site.server, &dump);
        assert!(said.contains(flag), "{said}");
        assert!(!site.folder.path().join(format!("{user}.tar.gz")).exists());
        site.run(&site.server, &format!("{dump} {flag}"));
    }
}

#[test]
fn without_row_security_a_statement_has_all_rows_or_fails() {
    let site = Site::start(
        "CREATE USER TABLE notes (id int PRIMARY KEY); CREATE VIEW seen AS SELECT id FROM notes; CREATE TABLE posts (id int);
        CREATE USER 'ann' WITH PASSWORD 'a long password' ROLE user; INSERT INTO posts VALUES (1);
        CREATE FUNCTION counted() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM notes'",
    );
    reql(&site.server, "r.table('posts').config().update({rules: {owner: 'author'}})");
    let off =
        |user, statement: &str| ask(&site.server, user, &format!("SET row_security = off; {statement}"));

    for statement in [
        "TABLE notes",
        "SELECT * FROM notes WHERE id = 1",
        "TABLE seen",
        "SELECT counted()",
        "DELETE FROM notes",
        "INSERT INTO notes VALUES (1)",
        "CREATE TABLE copied AS SELECT id FROM notes",
        "EXECUTE AS USER 'ann' (SELECT * FROM posts)",
    ] {
        assert_eq!(off("sql", statement), "42501", "{statement}");
    }
    assert_eq!([off("sql", "TABLE posts"), off("ann", "TABLE posts")], ["1", "42501"]);
    assert_eq!(ask(&site.server, "ann", "TABLE posts"), "");
    assert_eq!(sql(&site.server, "SET synchronous_commit = remote_apply"), "0A000");
}

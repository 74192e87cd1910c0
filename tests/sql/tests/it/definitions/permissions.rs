//! Definitions need the permissions that they need in ReQL.

use photondb_sql::PhotonDb;

use super::{answer, connect, reql, run};

#[test]
fn each_statement_needs_its_permissions() {
    let database = PhotonDb::start();
    let server = &database.server;
    let admin = &mut database.connect();
    reql(server, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    run(
        admin,
        "CREATE TABLE t (id int PRIMARY KEY, a int); CREATE INDEX i ON t (a); INSERT INTO t VALUES (1, 1)",
    );
    let ann = &mut connect(server, "ann");
    let mut expect = |expected: &str, statements: &[&str]| {
        statements.iter().for_each(|statement| assert_eq!(answer(ann, statement), expected, "{statement}"));
    };
    expect(
        "42501",
        &[
            "CREATE TABLE u (a int)",
            "CREATE VIEW v AS SELECT 1",
            "DROP TABLE t",
            "DROP INDEX i",
            "DROP SCHEMA public CASCADE",
            "ALTER TABLE t ADD b int",
            "ALTER TABLE t RENAME TO u",
            "COMMENT ON TABLE t IS 'mine'",
            "CREATE INDEX ON t (a)",
        ],
    );
    reql(server, "r.db('test').grant('ann', {config: true})");
    expect("", &["CREATE TABLE u (a int)", "CREATE INDEX ON t (a)"]);
    expect(
        "42501",
        &[
            "CREATE SCHEMA s",
            "TABLE u",
            "GRANT SELECT ON t TO ann",
            "ALTER TABLE t ADD CHECK (a > 0)",
            "CREATE UNIQUE INDEX ON t ((a > 0))",
            "CREATE TABLE w (a int REFERENCES t)",
            "TRUNCATE t",
        ],
    );
    run(admin, "GRANT SELECT ON t TO ann");
    expect("42501", &["ALTER TABLE t DROP a", "INSERT INTO t VALUES (2)"]);
    run(admin, "GRANT INSERT, UPDATE ON t TO ann");
    expect("", &["ALTER TABLE t DROP a", "INSERT INTO t VALUES (2)"]);
    expect("42501", &["DELETE FROM t", "TRUNCATE t"]);
    run(admin, "GRANT ALL ON ALL TABLES IN SCHEMA public TO ann");
    expect("", &["TRUNCATE t", "TABLE t"]);

    // A denial outlives a rewrite, and extends to materialized views.
    reql(server, "r.db('test').grant('ann', {read: true, write: true})");
    run(admin, "REVOKE SELECT ON t FROM ann; ALTER TABLE t ADD b int DEFAULT 1; CREATE VIEW plain AS SELECT id FROM t;
        CREATE MATERIALIZED VIEW live WITH (live = true) AS SELECT id FROM t; CREATE MATERIALIZED VIEW refreshed AS TABLE t LIMIT 1");
    expect(
        "42501",
        &[
            "TABLE t",
            "TABLE plain",
            "TABLE live",
            "TABLE refreshed",
            "CREATE TABLE w AS SELECT id FROM t",
            "CREATE MATERIALIZED VIEW w AS SELECT id FROM t",
        ],
    );
    assert_eq!(answer(admin, "GRANT INSERT ON t TO ann"), "0A000");
    assert_eq!(answer(admin, "GRANT SELECT ON t TO nobody"), "42704");
}

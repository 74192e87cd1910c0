//! A materialized view is closed to those who may not read its tables.

use photondb_sql::PhotonDb;

use super::{answer, connect, reql, run};

const VIEWS: [&str; 5] = ["live", "snapshot", "through_view", "through_function", "second"];

#[test]
fn materialized_views_follow_their_tables() {
    let database = PhotonDb::start();
    let server = &database.server;
    let admin = &mut database.connect();
    reql(server, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false, role: 'service'})");
    run(
        admin,
        "CREATE TABLE pay (id int PRIMARY KEY); INSERT INTO pay VALUES (1); CREATE VIEW plain AS TABLE pay;
        CREATE FUNCTION top() RETURNS int LANGUAGE sql AS 'SELECT max(id) FROM pay';
        CREATE MATERIALIZED VIEW live WITH (live = true) AS SELECT id FROM pay;
        CREATE MATERIALIZED VIEW snapshot AS TABLE PAY LIMIT 1;
        CREATE MATERIALIZED VIEW through_view AS TABLE plain LIMIT 1;
        CREATE MATERIALIZED VIEW through_function AS SELECT top();
        CREATE MATERIALIZED VIEW second AS TABLE snapshot LIMIT 1",
    );
    let ann = &mut connect(server, "ann");
    let mut read_all = || VIEWS.map(|view| answer(ann, &format!("TABLE {view}")));
    assert_eq!(read_all(), ["1"; 5]);

    reql(server, "[r.table('pay').grant('ann', {read: false}), r.table('plain').grant('ann', {read: true})]");
    assert_eq!(read_all(), ["42501"; 5]);
    run(admin, "REFRESH MATERIALIZED VIEW snapshot");
    assert_eq!(read_all(), ["42501"; 5]);
    reql(server, "r.table('pay').grant('ann', {read: null})");
    assert_eq!(read_all(), ["1"; 5]);

    reql(server, "r.table('pay').grant('ann', {read: false})");
    run(admin, "GRANT SELECT ON snapshot TO ann; CREATE OR REPLACE VIEW plain AS SELECT 2 AS id");
    assert_eq!(read_all(), ["42501", "1", "42501", "42501", "1"]);
}

#[test]
fn the_owner_of_a_live_view_cannot_grant_what_was_revoked() {
    let database = PhotonDb::start();
    let admin = &mut database.connect();
    reql(&database.server, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    run(admin, "GRANT CREATE ON SCHEMA public TO ann");
    let ann = &mut connect(&database.server, "ann");
    run(
        ann,
        "CREATE TABLE pay (id int PRIMARY KEY); CREATE MATERIALIZED VIEW own WITH (live = true) AS SELECT id FROM pay",
    );

    run(admin, "ALTER TABLE pay OWNER TO admin");
    for statement in ["TABLE own", "GRANT SELECT ON own TO ann"] {
        assert_eq!(answer(ann, statement), "42501", "{statement}");
    }
}

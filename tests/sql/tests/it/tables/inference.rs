//! Statements mean the same whether or not a sample contains the one document that differs.

use photondb_sql::PhotonDb;
use serde_json::json;

use super::{check, columns, reql, restricted_user, set_rules, start_with};

/// The sample of the first table is complete. That of the second lacks the document with the id 1.
const SIZES: [usize; 2] = [3, 3000];

fn start(size: usize, change: &str) -> PhotonDb {
    let database = PhotonDb::start();
    reql(&database.server, "r.tableCreate('docs')");
    reql(
        &database.server,
        &format!("r.table('docs').insert(r.range({size}).map(id => ({{id: id, zip: 5}})))"),
    );
    check(&mut database.connect(), "SELECT * FROM docs WHERE id = 1 => 1,5");
    reql(&database.server, &format!("r.table('docs').get(1).update({change})"));
    database
}

#[test]
fn a_name_finds_a_rare_field() {
    for size in SIZES {
        let database = start(size, "{owner: 3}");
        check(
            &mut database.connect(),
            "SELECT id FROM docs WHERE owner = 3 => 1
            CREATE TABLE accounts (owner int)
            INSERT INTO accounts VALUES (1), (2), (3)
            SELECT owner FROM accounts WHERE owner IN (SELECT owner FROM (SELECT * FROM docs) AS d) => 3
            SELECT id FROM accounts NATURAL JOIN docs => 1
            SELECT id FROM accounts JOIN docs USING (owner) => 1
            SELECT zip AS owner FROM docs GROUP BY owner => error 42803
            SELECT nothing FROM docs => error 42703
            DELETE FROM accounts USING docs WHERE owner = 3 => error 42702
            DELETE FROM accounts WHERE owner IN (SELECT owner FROM docs) => count 1
            UPDATE docs SET owner = owner - 1 WHERE owner = 3 => count 1
            CREATE TABLE copy AS SELECT * FROM docs
            INSERT INTO copy SELECT * FROM docs WHERE id = 1
            SELECT sum(owner) FROM copy => 4",
        );
    }
}

#[test]
fn a_cached_plan_notices_a_field_that_hides_an_outer_column() {
    let database = start(3000, "{}");
    let query = "SELECT count(*) FROM generate_series(1, 3) AS n WHERE n IN (SELECT n FROM docs)";
    check(
        &mut database.connect(),
        &format!(
            "{query} => 3
        BEGIN
        UPDATE docs SET n = 2 WHERE id = 1
        {query} => 1
        ROLLBACK
        {query} => 3
        UPDATE docs SET n = 2 WHERE id = 1
        {query} => 1"
        ),
    );
}

#[test]
fn each_value_is_compared_by_its_own_type() {
    for size in SIZES {
        let database = start(size, "{zip: '90210'}");
        let client = &mut database.connect();
        check(client,
            "CREATE VIEW places AS SELECT id, zip FROM docs
            SELECT id FROM docs WHERE zip = '90210' => 1
            SELECT id FROM places WHERE zip IN ('90210', 'K1A') => 1
            SELECT id FROM docs WHERE zip = ANY ('{90210,K1A}') => 1
            SELECT id FROM docs WHERE zip IN (SELECT '90210') => 1
            SELECT id FROM docs WHERE zip::text = '90210' => 1
            SELECT id FROM docs WHERE CASE zip WHEN '90210' THEN true END => 1
            SELECT '90210' IN (SELECT zip FROM docs) => t
            SELECT zip = '5', zip = 5, zip < 9, zip = '5'::text FROM docs WHERE id < 2 ORDER BY id => t,t,t,f; f,f,NULL,f");
        for (zip, count) in [("90210", 1), ("K1A", 0), ("5", size - 1)] {
            let rows =
                client.query("SELECT id FROM docs WHERE $1 IS NULL OR zip = $1", &[&zip]).expect("it runs");
            assert_eq!(rows.len(), count, "{zip}");
        }
        check(
            client,
            "CREATE INDEX ON docs (zip)
            DELETE FROM docs WHERE zip = '90210' => count 1",
        );
    }
}

#[test]
fn a_number_among_strings_does_not_change_what_is_stored() {
    let database = PhotonDb::start();
    reql(&database.server, "r.tableCreate('docs')");
    reql(&database.server, "r.table('docs').insert([{id: 1, zip: 'K1A'}, {id: 2, zip: 5}])");
    check(
        &mut database.connect(),
        "INSERT INTO docs (id, zip) VALUES (3, '90210'), (4, '01234')
        UPDATE docs SET zip = '10001' WHERE zip LIKE 'K%' => count 1",
    );
    assert_eq!(
        reql(&database.server, "r.table('docs').orderBy('id')('zip')"),
        json!(["10001", 5, "90210", "01234"])
    );
}

#[test]
fn one_value_of_another_type_does_not_make_json_of_the_others() {
    for size in SIZES {
        let database = start(size, "{zip: '12'}");
        check(
            &mut database.connect(),
            r#"SELECT concat(zip, 'a'), format('%s', zip), zip || '3', zip || zip FROM docs WHERE id = 1 => 12a,12,123,1212
            SELECT sum(zip::int), max(zip::float8) FROM docs WHERE id < 2 => 17,12
            SELECT to_jsonb(zip)::text, jsonb_typeof(zip) FROM docs WHERE id = 1 => "12",string
            CREATE TABLE texts (id int, zip text)
            INSERT INTO texts SELECT * FROM docs WHERE id = 1 RETURNING zip => 12"#,
        );
    }
}

#[test]
fn a_rare_string_does_not_prevent_arithmetic() {
    let database = start(3000, "{zip: 'none', rare: 2}");
    check(
        &mut database.connect(),
        "SELECT zip - 1 FROM docs WHERE id = 0 => 4
        SELECT sum(zip), sum(rare) FROM docs => error 42804
        SELECT sum(zip) FROM docs WHERE id >= 2 => 14990
        SELECT id < 0 AS negative, sum(zip) FROM docs WHERE id >= 2 GROUP BY negative => f,14990",
    );
}

#[test]
fn a_division_does_not_depend_on_the_fractions_of_other_rows() {
    for change in ["{}", "{zip: 1.5}"] {
        check(
            &mut start(3, change).connect(),
            "SELECT zip / 2, (zip + 2) / 2, coalesce(zip, 0) / 2, 1 / zip FROM docs WHERE id = 0 => 2.5,3.5,2.5,0.2
            SELECT n / 2 FROM (SELECT max(zip) AS n FROM docs) AS d => 2.5
            SELECT (SELECT zip FROM docs WHERE id = 0) / 2, max(zip) OVER () / 2 FROM docs LIMIT 1 => 2.5,2.5
            SELECT zip::bigint / 2 FROM docs WHERE id = 0 => 2
            SELECT count(zip) / 2 FROM docs => 1
            UPDATE docs SET zip = zip / 2 WHERE id = 0 RETURNING zip => 2.5",
        );
    }
}

#[test]
fn a_read_under_rules_begins_again_with_the_value_that_its_sample_has_missed() {
    let database = start_with(&[]);
    let server = &database.server;
    reql(server, "r.tableCreate('docs')");
    reql(server, "r.table('docs').insert(r.range(1100).map(id => ({id: id, by: 'ann', zip: 'K1A'})))");
    reql(server, "r.table('docs').get(1099).update({zip: 90210})");
    set_rules(server, "docs", "{owner: 'by'}");
    check(
        &mut restricted_user(server, "ann"),
        "SELECT count(*) FROM docs WHERE zip IS NULL => 0
        SELECT id FROM docs WHERE zip = '90210' => 1099",
    );
}

#[test]
fn an_index_finds_the_values_of_a_mixed_field() {
    let database = start(3000, "{zip: '7'}");
    reql(&database.server, "r.table('docs').get(2).update({zip: 7})");
    reql(&database.server, "[r.table('docs').indexCreate('zip'), r.table('docs').indexWait()]");
    let rows_read = || {
        let query = "r.db('rethinkdb').table('stats').filter({table: 'docs'}).sum(row => row('query_engine')('read_docs_total'))";
        reql(&database.server, query).as_f64().expect("a number")
    };
    let client = &mut database.connect();
    for (test, ids) in [("= '7'", "1; 2"), ("= 7", "2"), ("IN ('7', 'K1A')", "1; 2")] {
        let before = rows_read();
        check(client, &format!("SELECT id FROM docs WHERE zip {test} ORDER BY id => {ids}"));
        assert!((1.0..3000.0).contains(&(rows_read() - before)), "{test}");
    }
}

#[test]
fn a_wildcard_has_a_rare_field_at_once() {
    let database = start(3000, "{rare: 2}");
    check(
        &mut database.connect(),
        "SELECT * FROM docs WHERE id = 1 => 1,2,5
        BEGIN
        UPDATE docs SET zip = 6 WHERE id = 1 RETURNING * => 1,2,6
        SELECT * FROM docs WHERE id = 1 => 1,2,6
        DELETE FROM docs WHERE id = 1
        SELECT * FROM docs WHERE id = 2 => 2,5
        ROLLBACK
        SELECT * FROM docs WHERE id = 2 => 2,NULL,5",
    );
}

#[test]
fn an_export_under_rules_has_all_visible_fields() {
    let database = start_with(&[]);
    let server = &database.server;
    reql(server, "r.tableCreate('docs')");
    reql(server, "r.table('docs').insert(r.range(1100).map(id => ({id: id, by: 'ann'})))");
    reql(
        server,
        "r.table('docs').insert([{id: 2000, by: 'ann', rare: 1}, {id: 2001, by: 'bob', hidden: 1}])",
    );
    set_rules(server, "docs", "{owner: 'by'}");
    assert_eq!(
        columns(&mut restricted_user(server, "ann"), "SELECT * FROM docs"),
        "id int8, by text, rare int8"
    );
}

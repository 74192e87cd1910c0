//! What happens to the values in existing rows when a column comes or goes.

use photondb_schema::{DataLoss, Files, SchemaError};

use crate::support::{Fixture, files, schema};

const TABLE: &str = "shop/t.toml";
const ROWS: &str = "r.db('shop').table('t').orderBy('id').coerceTo('array')";
/// SQL marks its tables in this way.
const OF_SQL: &str = "sql.infers_columns = false";

fn table(columns: &str, rest: &str) -> Files {
    files(&[(TABLE, &format!("columns = [{{ name = 'id', type = 'int' }}, {columns}]\n{rest}"))])
}

fn with_rows(files: &Files) -> Fixture {
    let fixture = Fixture::with(files);
    fixture.run("r.db('shop').table('t').insert([{id: 1, a: 5}, {id: 2, a: null}, {id: 3}])");
    fixture
}

/// Cuts a plan off after each of its queries, completes it, and compares the rows.
fn check_every_interruption(before: &Files, after: &Files, data_loss: DataLoss, expected: &str) {
    for queries in 0.. {
        let fixture = with_rows(before);
        let was_killed = fixture.apply_until_killed(after, data_loss, queries);
        fixture.apply(after, data_loss).unwrap_or_else(|error| panic!("after {queries} queries: {error}"));
        assert_eq!(fixture.json(ROWS), expected, "after {queries} queries");
        assert_eq!(fixture.pull(), schema(after).write());
        if !was_killed {
            assert!(queries >= 1, "{queries}");
            break;
        }
    }
}

#[test]
fn rows_get_the_default_of_a_new_column() {
    let columns = "{ name = 'a', type = 'int', default = 7 }, \
                   { name = 'b', type = 'jsonb', nullable = false, default = { c = [] } }";
    let expected =
        r#"[{"a":5,"b":{"c":[]},"id":1},{"a":null,"b":{"c":[]},"id":2},{"a":7,"b":{"c":[]},"id":3}]"#;
    check_every_interruption(&table("", ""), &table(columns, ""), DataLoss::Refused, expected);
}

#[test]
fn a_function_gives_each_row_its_own_default() {
    let fixture = with_rows(&table("", ""));
    let column = "{ name = 'u', type = 'uuid', nullable = false, default_function = '() => r.uuid()' }";
    fixture.apply(&table(column, ""), DataLoss::Refused).expect("applies");
    assert_eq!(fixture.json("r.db('shop').table('t')('u').distinct().count()"), "3");
}

#[test]
fn a_new_default_of_an_old_column_changes_no_row() {
    let fixture = with_rows(&table("{ name = 'a', type = 'int' }", ""));
    let rows = fixture.json(ROWS);
    fixture
        .apply(&table("{ name = 'a', type = 'int', default = 7 }", ""), DataLoss::Refused)
        .expect("applies");
    assert_eq!(fixture.json(ROWS), rows);
}

#[test]
fn a_default_that_only_sql_computes_is_refused_for_rows() {
    for options in [
        "type = 'serial'",
        "type = 'text', generator = 'ulid'",
        "type = 'int', default_function = '() => r.error(\"a sequence\")'",
    ] {
        let wanted = table(&format!("{{ name = 'n', {options} }}"), "durability = 'soft'");
        let fixture = with_rows(&table("", ""));
        let pulled = fixture.pull();
        let error = fixture.apply(&wanted, DataLoss::Allowed).expect_err(options);
        assert!(
            matches!(error, SchemaError::Check { .. }) && error.to_string().contains("ADD COLUMN"),
            "{error}"
        );
        assert_eq!(fixture.pull(), pulled);

        Fixture::with(&table("", "")).apply(&wanted, DataLoss::Refused).expect("applies without rows");
    }
}

#[test]
fn a_table_of_sql_loses_the_values_of_a_removed_column() {
    let before = table("{ name = 'a', type = 'int' }", OF_SQL);
    let after = table("", OF_SQL);
    let refused = with_rows(&before).apply(&after, DataLoss::Refused);
    assert!(matches!(refused, Err(SchemaError::LosesData(_))), "{refused:?}");
    check_every_interruption(&before, &after, DataLoss::Allowed, r#"[{"id":1},{"id":2},{"id":3}]"#);
}

#[test]
fn a_column_in_place_of_another_needs_the_flag_and_suggests_a_rename() {
    for rest in ["", OF_SQL] {
        let before = table("{ name = 'a', type = 'int' }", rest);
        let after = table("{ name = 'b', type = 'int' }", rest);
        let advice = "give `b` the key `renamed_from = \"a\"`";
        let error = with_rows(&before).apply(&after, DataLoss::Refused).expect_err("loses data");
        assert!(matches!(error, SchemaError::LosesData(_)) && error.to_string().contains(advice), "{error}");

        let sentences = schema(&after).possible_renames(&schema(&before));
        assert!(matches!(sentences.as_slice(), [only] if only.ends_with(advice)), "{sentences:?}");
    }
}

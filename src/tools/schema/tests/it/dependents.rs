//! SQL's views, triggers and enums, and the things that they need.

use photondb_schema::{DataLoss, Files, Schema, SchemaError};

use crate::support::{Fixture, files, no_sql, schema};

const TABLE: &str = "shop/t.toml";
const COLUMNS: &str = "columns = [{ name = 'a', type = 'int' }]";
const FUNCTION: (&str, &str) =
    ("shop/function-f.toml", "sql.functions = [{ result = 'trigger', body = 'BEGIN END' }]");

fn view(query: &str, is_materialized: bool) -> String {
    format!("sql.view = {{ query = '{query}', is_materialized = {is_materialized}, columns = [] }}")
}

#[test]
fn nothing_is_taken_from_its_dependents() {
    let trigger = "sql.triggers = [{ name = 'audit', function = { database = 'shop', name = 'f' } }]";
    let reading = view(r#"SELECT a FROM "shop".t"#, false);
    let reading_all = view(r#"SELECT * FROM "shop"."t""#, false);
    let calling = view("SELECT f(1)", false);
    let renamed = "columns = [{ name = 'b', renamed_from = 'a', type = 'int' }]";
    for (dependent, others, expected) in [
        (trigger, vec![(TABLE, COLUMNS)], "The trigger `audit`"),
        (calling.as_str(), vec![(TABLE, COLUMNS)], "needs shop.function-f"),
        (reading.as_str(), vec![FUNCTION], "needs shop.t"),
        (reading.as_str(), vec![FUNCTION, ("shop/u.toml", "renamed_from = 't'")], "needs shop.t"),
        (reading.as_str(), vec![FUNCTION, (TABLE, renamed)], "reads the column `a`"),
        (reading.as_str(), vec![FUNCTION, (TABLE, "")], "reads the column `a`"),
        (reading_all.as_str(), vec![FUNCTION, (TABLE, renamed)], "reads the column `a`"),
    ] {
        // A dependent counts even if its database has no files.
        for path in ["shop/v.toml", "other/v.toml"] {
            if dependent == calling && path.starts_with("other") {
                continue;
            }
            let fixture = Fixture::with(&files(&[FUNCTION, (TABLE, COLUMNS), (path, dependent)]));
            let mut wanted = files(&[&others[..], &[("shop.toml", ""), (path, dependent)]].concat());
            wanted.retain(|path, _| path.starts_with("shop"));

            let error = fixture.apply(&wanted, DataLoss::Allowed).expect_err(expected);
            assert!(
                matches!(error, SchemaError::Mistake(_)) && error.to_string().contains(expected),
                "{error}"
            );
        }
    }
}

#[test]
fn a_trigger_cannot_wait_for_a_column_that_does_not_exist() {
    let trigger = "{ name = 'audit', columns = ['b'], function = { database = '', name = 'f' } }";
    for (infers_columns, is_refused) in [(false, true), (true, false)] {
        let table = format!("{COLUMNS}\nsql.infers_columns = {infers_columns}\nsql.triggers = [{trigger}]");
        let plan = Fixture::new().plan(&files(&[FUNCTION, (TABLE, &table)]));
        let names_column = plan.as_ref().is_err_and(|error| error.to_string().contains("no column `b`"));
        assert_eq!((plan.is_err(), names_column), (is_refused, is_refused), "{plan:?}");
    }
}

#[test]
fn a_trigger_needs_a_function_that_is_made_for_triggers() {
    let table = "sql.triggers = [{ name = 'audit', function = { database = '', name = 'f' } }]";
    for (functions, is_refused) in [
        ("{ result = 'trigger' }", false),
        ("{ result = 'record', parameters = [{ name = 'a' }] }, { result = 'trigger' }", false),
        ("{ result = 'record' }", true),
        ("{ result = 'trigger', parameters = [{ name = 'a' }] }", true),
    ] {
        let functions = format!("sql.functions = [{functions}]");
        let plan = Fixture::new().plan(&files(&[(FUNCTION.0, &functions), (TABLE, table)]));
        let names_cause = plan.as_ref().is_err_and(|error| error.to_string().contains("result is `trigger`"));
        assert_eq!((plan.is_err(), names_cause), (is_refused, is_refused), "{functions}: {plan:?}");
    }
}

#[test]
fn a_view_that_follows_a_rename_is_accepted() {
    let before = view(r#"SELECT a FROM "shop".t"#, false);
    let after = view(r#"SELECT a FROM (SELECT "b" AS "a" FROM "shop"."t") AS "t""#, false);
    let renamed = "columns = [{ name = 'b', renamed_from = 'a', type = 'int' }]";
    let wanted = files(&[(TABLE, renamed), ("shop/v.toml", &after)]);

    let fixture = Fixture::with(&files(&[(TABLE, COLUMNS), ("shop/v.toml", &before)]));
    assert!(fixture.apply(&wanted, DataLoss::Refused).expect("applies") > 0);
}

#[test]
fn views_go_before_the_tables_that_they_read() {
    let inner = view(r#"SELECT a FROM "shop".t"#, false);
    let outer = view(r#"SELECT a FROM "shop".inner"#, false);
    let views = [("shop/inner.toml", inner.as_str()), ("shop/a.toml", outer.as_str())];
    let fixture = Fixture::with(&files(&[(TABLE, COLUMNS), views[0], views[1]]));

    let other_key = format!("primary_key = 'k'\n{COLUMNS}");
    let replaced = files(&[(TABLE, &other_key), views[0], views[1]]);
    fixture.apply(&replaced, DataLoss::Refused).expect("the views are created again");
    assert!(fixture.plan(&replaced).expect("a plan").steps.is_empty());

    fixture.apply(&files(&[("shop.toml", "")]), DataLoss::Allowed).expect("all are dropped");
    assert_eq!(fixture.json("r.db('shop').tableList()"), "[]");
}

#[test]
fn a_live_view_does_not_lose_a_column_that_it_filters_by() {
    let views = r#"views = [{ into = 'ones', query = 'r.table("t").filter({a: 1})' }]"#;
    let fixture = Fixture::with(&files(&[(TABLE, &format!("{COLUMNS}\n{views}"))]));
    let renamed = format!("columns = [{{ name = 'b', renamed_from = 'a', type = 'int' }}]\n{views}");
    let error = fixture.plan(&files(&[(TABLE, &renamed)])).expect_err("it is refused");
    assert!(error.to_string().contains("`views[0].query`: The column `a`"), "{error}");
}

#[test]
fn a_snapshot_of_all_columns_prevents_new_ones() {
    let wider = "columns = [{ name = 'a', type = 'int' }, { name = 'b', type = 'int' }]";
    for (query, is_refused) in [
        (r#"SELECT * FROM "shop".t"#, true),
        (r#"SELECT count(*) FROM "shop".t"#, false),
        (r#"SELECT * FROM (SELECT "a" AS "a" FROM "shop"."t") AS "t""#, false),
    ] {
        let snapshot = view(query, true);
        let fixture = Fixture::new();
        let before = files(&[(TABLE, COLUMNS), ("shop/v.toml", &snapshot)]);
        fixture.apply_with(&before, &mut |_, _| Ok(())).expect("applies");

        let plan = fixture.plan(&files(&[(TABLE, wider), ("shop/v.toml", &snapshot)]));
        assert_eq!(plan.is_err(), is_refused, "{query}: {plan:?}");
    }
}

#[test]
fn a_snapshot_is_filled_once_and_after_those_that_it_reads() {
    let first = view(r#"SELECT 1 FROM "shop".z"#, true);
    let wanted = files(&[("shop/a.toml", &first), ("shop/z.toml", &view("SELECT 1", true))]);
    let fixture = Fixture::new();
    let error = fixture.apply(&wanted, DataLoss::Refused).expect_err("has no SQL");
    assert!(matches!(error, SchemaError::Check { .. }) && fixture.pull().is_empty(), "{error}");

    // The second run finds out by itself that the first has not filled the views.
    let mut failing = |database: Option<&str>, sql: &str| database.map_or(Ok(()), |_| no_sql(database, sql));
    let error = fixture.apply_with(&wanted, &mut failing).expect_err("cannot refresh");
    assert!(error.to_string().contains("fill the materialized view"), "{error}");

    let mut statements = Vec::new();
    for _ in 0..2 {
        let mut recording = |_: Option<&str>, sql: &str| {
            statements.push(sql.to_owned());
            Ok(())
        };
        fixture.apply_with(&wanted, &mut recording).expect("applies");
    }
    let refresh = |name: &str| format!("REFRESH MATERIALIZED VIEW \"shop\".\"{name}\"");
    assert_eq!(statements, ["SELECT 1".to_owned(), refresh("z"), refresh("a")]);
    assert_eq!(fixture.pull(), schema(&wanted).write());
}

/// The files of a type and of a table that uses it, with the labels of the type, of the column and of its check.
fn enum_files([of_type, of_column, of_check]: [&str; 3]) -> Files {
    let note = |labels: &str| format!("enumeration = {{ oid = 9, name = 'mood', labels = [{labels}] }}");
    let function =
        format!("(_, row) => r.expr([row('s').default(null)]).setDifference([{of_check}, null]).isEmpty()");
    let table = format!(
        "columns = [{{ name = 's', type = 'text' }}]\nchecks = [{{ name = 'enum s', function = \"{function}\" }}]\n\
         sql.columns.s.{}",
        note(of_column)
    );
    files(&[("shop/mood.toml", &format!("sql.{}", note(of_type))), (TABLE, &table)])
}

const OLD_LABELS: &str = "'calm', 'keen'";
const NEW_LABELS: &str = "'calm', 'eager'";

#[test]
fn copies_of_an_enum_must_agree() {
    for (labels, line, expected) in [
        ([NEW_LABELS, OLD_LABELS, OLD_LABELS], 3, "shop/mood.toml:1"),
        ([OLD_LABELS, NEW_LABELS, NEW_LABELS], 3, "shop/mood.toml:1"),
        ([NEW_LABELS, NEW_LABELS, OLD_LABELS], 2, "The check `enum s`"),
    ] {
        let mistake = Schema::read(&enum_files(labels)).expect_err("disagrees");
        assert!(
            mistake.file == TABLE && mistake.line == line && mistake.message.contains(expected),
            "{mistake}"
        );
    }
}

#[test]
fn an_enum_keeps_the_labels_that_rows_have() {
    let fixture = Fixture::with(&enum_files([OLD_LABELS; 3]));
    fixture.run("r.db('shop').table('t').insert([{id: 1, s: 'keen'}, {id: 2}])");
    let pulled = fixture.pull();

    let mut without_type = pulled.clone();
    without_type.remove("shop/mood.toml");
    let error = fixture.apply(&without_type, DataLoss::Allowed).expect_err("is needed").to_string();
    assert!(error.contains("The column `s` needs shop.mood"), "{error}");

    let wanted = enum_files([NEW_LABELS; 3]);
    let error = fixture.apply(&wanted, DataLoss::Allowed).expect_err("has the label").to_string();
    assert!(error.contains("ALTER TYPE mood RENAME VALUE 'keen' TO 'eager'"), "{error}");
    assert_eq!(fixture.pull(), pulled);

    fixture.run("r.db('shop').table('t').get(1).update({s: 'calm'})");
    fixture.apply(&wanted, DataLoss::Refused).expect("applies");
}

#[test]
fn a_view_lets_go_of_a_column_before_that_changes() {
    let reading = view(r#"SELECT a FROM "shop".t"#, false);
    let other_type = "columns = [{ name = 'a', type = 'bigint' }]";
    let before = files(&[(TABLE, COLUMNS), ("shop/v.toml", &reading)]);

    let unchanged = files(&[(TABLE, other_type), ("shop/v.toml", &reading)]);
    let error = Fixture::with(&before).apply(&unchanged, DataLoss::Allowed).expect_err("the view reads it");
    assert!(
        matches!(error, SchemaError::Mistake(_)) && error.to_string().contains("another type"),
        "{error}"
    );

    for wanted in [
        files(&[(TABLE, other_type), ("shop/v.toml", &view(r#"SELECT a::int FROM "shop".t"#, false))]),
        files(&[(TABLE, ""), ("shop/v.toml", &view(r#"SELECT id FROM "shop".t"#, false))]),
        files(&[(TABLE, other_type)]),
    ] {
        let fixture = Fixture::with(&before);
        fixture.apply(&wanted, DataLoss::Allowed).expect("applies");
        assert!(fixture.plan(&wanted).expect("a plan").steps.is_empty());
    }
}

#[test]
fn rules_keep_the_tables_that_they_read() {
    let ruled =
        |read: &str| ("shop/a.toml", format!("rules.read = [{{ field = 'x', references = '{read}' }}]"));
    let apply = |(path, rules): (&str, String), others: &[(&str, &str)]| {
        let fixture = Fixture::with(&files(&[(TABLE, ""), (path, &ruled("t").1)]));
        fixture.apply(&files(&[others, &[(path, rules.as_str())]].concat()), DataLoss::Allowed)
    };

    let error = apply(ruled("t"), &[]).expect_err("the table is needed");
    assert!(error.to_string().contains("A rule needs shop.t"), "{error}");

    apply(ruled("t"), &[(TABLE, "primary_key = 'k'")]).expect("it is replaced");
    apply(ruled("u"), &[("shop/u.toml", "renamed_from = 't'")]).expect("it is renamed");
    apply(ruled("u"), &[("shop/u.toml", "")]).expect("it is dropped");
}

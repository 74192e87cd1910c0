//! Renaming and dropping columns, which the server does in one query.

use photondb_schema::{DataLoss, Files, SchemaError};

use crate::support::{Fixture, files, schema};

const TABLE: &str = "shop/t.toml";
const T: &str = "r.db('shop').table('t')";
const OF_SQL: &str = "sql.infers_columns = false";

/// A table whose column has a key, a check and a referrer. `column` is its name, and `rest` ends its entry.
fn constrained(column: &str, rest: &str, zip: &str) -> Files {
    let table = format!(
        "columns = [{{ name = '{column}', type = 'bigint'{rest} }}, {{ name = 'zip', type = '{zip}' }}]
         unique_keys = [{{ name = 'one', columns = ['{column}'] }}]
         checks = [{{ name = 'positive', function = 'row => row(\"{column}\").gt(0)' }}]
         indexes.half = {{ function = 'row => row(\"{column}\").default(0)', unique = true }}"
    );
    let referrer = format!("foreign_keys = [{{ columns = ['t'], table = 't', references = ['{column}'] }}]");
    files(&[(TABLE, &table), ("shop/u.toml", &referrer)])
}

fn filled() -> Fixture {
    let fixture = Fixture::with(&constrained("a", "", "int"));
    fixture.run(&format!("{T}.insert([{{id: 1, a: 1, zip: 7}}, {{id: 2, a: '9007199254740993'}}])"));
    fixture
}

fn refusal(fixture: &Fixture, write: &str) -> String {
    let summary = fixture.0.run(write).expect("runs").remove(0);
    summary.get("first_error").unwrap_or_else(|| panic!("{write} is accepted")).print()
}

#[test]
fn keys_and_checks_hold_at_every_interruption() {
    let after = constrained("b", ", renamed_from = 'a'", "int");
    for queries in 0.. {
        let fixture = filled();
        let was_killed = fixture.apply_until_killed(&after, DataLoss::Refused, queries);
        let column = if fixture.json(&format!("{T}.get(1).hasFields('b')")) == "true" { "b" } else { "a" };
        refusal(&fixture, &format!("{T}.insert({{{column}: 1}})"));
        refusal(&fixture, &format!("{T}.insert({{{column}: -1}})"));
        refusal(&fixture, "r.db('shop').table('u').insert({t: 5})");
        fixture.run("r.db('shop').table('u').insert({t: 1})");

        fixture.apply(&after, DataLoss::Refused).expect("continues");
        assert_eq!(fixture.pull(), schema(&after).write());
        assert_eq!(fixture.json(&format!("{T}.get(1)")), r#"{"b":1,"id":1,"zip":7}"#);
        if !was_killed {
            break;
        }
    }
}

#[test]
fn a_failure_names_what_is_not_in_force() {
    let fixture = filled();
    for _ in 0..2 {
        let applied = fixture.apply(&constrained("b", ", renamed_from = 'a'", "text"), DataLoss::Refused);
        let error = applied.expect_err("7 is no text").to_string();
        let named: Vec<_> = error.lines().filter_map(|line| line.strip_prefix("  not in force: ")).collect();
        assert_eq!(named, ["unique index `half` of shop.t"], "{error}");
    }
    refusal(&fixture, &format!("{T}.insert({{b: 1}})"));
}

#[test]
fn former_names_are_refused_until_they_are_forgotten() {
    let table = |columns: &str| files(&[(TABLE, &format!("columns = [{columns}]\n{OF_SQL}"))]);
    let fixture = Fixture::with(&table("{ name = 'a', type = 'int' }, { name = 'c', type = 'int' }"));
    fixture
        .apply(&table("{ name = 'b', renamed_from = 'a', type = 'int' }"), DataLoss::Allowed)
        .expect("applies");
    for name in ["a", "c"] {
        assert!(refusal(&fixture, &format!("{T}.insert({{{name}: 1}})")).contains("renamed or removed"));
    }

    fixture.run(&format!("{T}.config().update({{former_columns: ['c']}})"));
    fixture.run(&format!("{T}.insert({{a: 1}})"));
    assert_eq!(fixture.json(&format!("{T}.info()('former_columns')")), r#"["c"]"#);
}

#[test]
fn a_server_with_both_names_is_refused() {
    let both = "columns = [{ name = 'b', type = 'int' }, { name = 'a', type = 'int' }]";
    let renamed = files(&[(TABLE, "columns = [{ name = 'b', renamed_from = 'a', type = 'int' }]")]);
    let refused = Fixture::with(&files(&[(TABLE, both)])).apply(&renamed, DataLoss::Allowed);
    assert!(
        matches!(&refused, Err(SchemaError::Mistake(it)) if it.message.contains("has both")),
        "{refused:?}"
    );
}

#[test]
fn an_identity_continues_under_its_new_name() {
    let fixture = Fixture::with(&files(&[(TABLE, "columns = [{ name = 'a', type = 'serial' }]")]));
    fixture.run(&format!("{T}.insert({{id: 1}})"));
    let renamed = files(&[(TABLE, "columns = [{ name = 'b', renamed_from = 'a', type = 'serial' }]")]);
    fixture.apply(&renamed, DataLoss::Refused).expect("applies");
    fixture.run(&format!("{T}.insert({{id: 2}})"));
    assert_eq!(fixture.json(&format!("{T}.orderBy('id')('b')")), "[1,2]");
}

#[test]
fn an_update_that_is_refused_changes_nothing() {
    let fixture = filled();
    fixture.run(&format!("{T}.get(1).update({{loose: null}})"));
    fixture.run(&format!("{T}.config().update({{rules: {{owner: 'zip'}}}})"));
    let state = || (fixture.pull(), fixture.json(&format!("{T}.orderBy('id')")));
    let before = state();
    for (update, expected) in [
        ("renamed_columns: {x: 'y'}", "does not exist"),
        ("renamed_columns: {a: 'zip'}", "already exists"),
        ("renamed_columns: {a: 'id'}", "primary key"),
        ("renamed_columns: {a: 'loose'}", "already have"),
        ("renamed_columns: {a: 'b'}, dropped_columns: ['a']", "named twice"),
        ("renamed_columns: {zip: 'code'}", "used by the rules"),
        (
            "renamed_columns: {a: 'b'}, checks: [{name: 'small', function: 'row => row(\"b\").lt(5)'}]",
            "small",
        ),
        ("renamed_columns: ['a']", "Expected an object"),
        ("dropped_columns: ['a']", "belongs to a key"),
    ] {
        let message = refusal(&fixture, &format!("{T}.config().update({{{update}}})"));
        assert!(message.contains(expected), "{update}: {message}");
        assert_eq!(state(), before, "{update}");
    }
}

#[test]
fn a_rename_is_refused_while_a_function_reads_the_former_name() {
    let lookup = |name| {
        format!("rules.with.all = 'auth => r.table(\"t\").filter({{{name}: 1}})(\"id\").coerceTo(\"array\")'")
    };
    let body = |name| {
        let function =
            format!("body = 'SELECT count(*) FROM t WHERE {name} > 0', language = 'sql', result.value = 20");
        format!("primary_key = '_key'\nsql.functions = [{{ {function}, owner = 'admin' }}]")
    };
    let check =
        |name| format!("checks = [{{ name = 'c', function = 'row => row(\"{name}\").default(1).gt(0)' }}]");
    let index = |name| format!("indexes.i = {{ function = 'row => row(\"{name}\")' }}");
    let users: [(&str, &dyn Fn(&'static str) -> String); 5] = [
        (TABLE, &check),
        (TABLE, &index),
        (TABLE, &lookup),
        ("shop/u.toml", &lookup),
        ("shop/function-f.toml", &body),
    ];

    for (file, user) in users {
        let folder = |column: &str, read| {
            let (columns, user) = (format!("columns = [{{ {column}, type = 'int' }}]"), user(read));
            if file == TABLE {
                return files(&[(TABLE, &format!("{columns}\n{user}"))]);
            }
            files(&[(TABLE, &columns), (file, &user)])
        };
        let fixture = Fixture::with(&folder("name = 'a'", "a"));
        let renamed = "name = 'b', renamed_from = 'a'";
        let error = fixture.apply(&folder(renamed, "a"), DataLoss::Refused).expect_err(file).to_string();
        assert!(error.contains(file) && error.contains("is renamed to `b`"), "{error}");
        fixture.apply(&folder(renamed, "b"), DataLoss::Refused).expect("applies");
    }
}

#[test]
fn a_key_to_accounts_reaches_a_new_server() {
    let key = "foreign_keys = [{ columns = ['id'], db = 'photondb_auth', table = 'accounts', references = ['id'] }]";
    let fixture = Fixture::with(&files(&[(TABLE, key)]));
    refusal(&fixture, &format!("{T}.insert({{id: 'nobody'}})"));
}

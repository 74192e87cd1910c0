//! When row rules change, and what is said about them.

use photondb::{Datum, Term};
use photondb_catalog::{Permission, Scope};
use photondb_schema::{DataLoss, Files, Progress};

use crate::support::{Fixture, WithoutPauses, files, no_sql, schema};

const TABLE: &str = "shop/t.toml";
const RULES: &str = "r.db('shop').table('t').config()('rules').default(null)";

fn with_rows(text: &str) -> Fixture {
    let fixture = Fixture::with(&files(&[(TABLE, text), ("shop/a.toml", "")]));
    fixture.run(
        "r.expr(['a', 't']).forEach(name => r.db('shop').table(name).insert([{id: 1, n: 1}, {id: 2, n: 1}]))",
    );
    fixture
}

#[test]
fn a_failure_never_leaves_the_former_rules() {
    let failing = "indexes.n = { unique = true }";
    for (own, other, expected) in [("", failing, r#"{"owner":"n"}"#), (failing, "", r#"{"paused":true}"#)] {
        let fixture = with_rows("rules.read = true");
        let wanted = files(&[(TABLE, &format!("rules.owner = 'n'\n{own}")), ("shop/a.toml", other)]);
        let error = fixture.apply(&wanted, DataLoss::Refused).expect_err("has duplicates");
        assert!(error.to_string().contains("build index `n`"), "{error}");
        assert_eq!(fixture.json(RULES), expected);

        fixture
            .apply(&files(&[(TABLE, "rules.read = true"), ("shop/a.toml", "")]), DataLoss::Refused)
            .expect("returns");
        assert_eq!(fixture.json(RULES), r#"{"read":true}"#);
    }
}

#[test]
fn a_rule_cannot_keep_the_former_name_of_a_column() {
    let renamed = "columns = [{ name = 'm', renamed_from = 'n', type = 'int' }]";
    for (rules, is_refused) in [
        ("owner = 'n'", true),
        ("read = [{ field = 'n.deep', value = 1 }]", true),
        ("read = [{ where = '(auth, row) => row(\"n\").default(0).eq(0)' }]", true),
        ("update = '(auth, old, row) => old.hasFields(\"n\")'", true),
        ("read = [{ where = '(auth, row) => row(\"m\").eq(auth(\"n\"))' }]", false),
    ] {
        let fixture = with_rows("columns = [{ name = 'n', type = 'int' }]");
        let plan = fixture.plan(&files(&[(TABLE, &format!("{renamed}\nrules.{rules}"))]));
        let refusal = plan.err().map(|error| error.to_string());
        assert_eq!(refusal.is_some(), is_refused, "{rules}: {refusal:?}");
        assert!(refusal.is_none_or(|it| it.starts_with("shop/t.toml:2: ") && it.contains("renamed to `m`")));
    }
}

#[test]
fn warnings_of_the_server_are_reported() {
    let wanted = files(&[(TABLE, "rules.owner = 'author'")]);
    let warnings = with_rows("").apply_with(&wanted, &mut no_sql).expect("applies");
    assert!(matches!(warnings.as_slice(), [only] if only.contains("the field `author`")), "{warnings:?}");
}

#[test]
fn an_index_that_rules_read_can_be_missing_between_two_steps() {
    let reader = r#"rules.with.ids = "auth => r.table('a').getAll(1, {index: 'k'})('id')"
        rules.read = [{ field = 'id', auth = 'ids' }]"#;
    let index = "indexes.k = { function = \"row => row('n')\" }";
    let key = "unique_keys = [{ name = 'k', columns = ['id2'] }]";
    let other_key = "unique_keys = [{ name = 'k', columns = ['id3'] }]";
    for (before, after) in [(index, key), (key, other_key), (key, index)] {
        let [before, after] = [before, after].map(|text| files(&[(TABLE, reader), ("shop/a.toml", text)]));
        let fixture = Fixture::with(&before);
        let rules = fixture.json(RULES);
        fixture.apply(&after, DataLoss::Refused).unwrap_or_else(|error| panic!("{after:?}: {error}"));
        assert_eq!(fixture.json(RULES), rules);
    }
}

/// Calls `check` in the state after each query of a plan.
fn at_each_interruption(before: &Files, after: &Files, check: impl Fn(&Fixture, usize)) {
    for queries in 0.. {
        let fixture = Fixture::with(before);
        fixture.run("r.db('shop').table('t').insert({id: 1, n: 1})");
        fixture.run("r.db('shop').table('a').insert({id: 1})");
        let was_killed = fixture.apply_until_killed(after, DataLoss::Refused, queries);
        check(&fixture, queries);
        if !was_killed {
            return;
        }
    }
}

#[test]
fn a_restricted_user_sees_its_row_or_is_asked_to_wait() {
    let referring = "rules.read = [{ field = 'n', references = 'a' }]";
    let column = "columns = [{ name = 'n', type = 'int' }]\nrules.read = [{ field = 'n', value = 1 }]";
    let renamed = "columns = [{ name = 'm', renamed_from = 'n', type = 'int' }]\nrules.read = [{ field = 'm', value = 1 }]";
    let checked = "columns = [{ name = 'x', type = 'int' }]\nrules.read = [{ field = 'id', value = 1 }]";
    for states in [
        [(column, ""), (renamed, "")],
        [(referring, "rules.read = true"), (referring, checked)],
        [("rules.read = true", ""), (referring, "rules.read = true")],
    ] {
        let [before, after] = states.map(|(own, other)| files(&[(TABLE, own), ("shop/a.toml", other)]));
        at_each_interruption(&before, &after, |fixture, queries| {
            let auth = Datum::object([("uid", Datum::from("eve"))]);
            let query = Term::db("shop").table_of("t").count().start_with(&[("auth", auth.into())]);
            match fixture.0.query(&query).map(|mut rows| rows.next()) {
                Ok(Some(Ok(count))) => assert_eq!(count, Datum::Number(1.0), "{after:?} after {queries}"),
                other => assert!(
                    format!("{other:?}").contains("is paused"),
                    "{after:?} after {queries}: {other:?}"
                ),
            }
        });
    }
}

#[test]
fn a_permission_that_moves_between_a_database_and_its_table_never_ends() {
    let grant = "grants.ann = { read = true, write = true }";
    let [outer, inner] = [(grant, ""), ("", grant)]
        .map(|(database, table)| files(&[("shop.toml", database), (TABLE, table), ("shop/a.toml", "")]));
    for (before, after) in [(&outer, &inner), (&inner, &outer)] {
        at_each_interruption(before, after, |fixture, queries| {
            let state = fixture.0.state();
            let table = state.table("shop", "t").expect("exists");
            let grants = &state.user("ann").expect("exists").grants;
            assert!(
                grants.allows(Permission::Write, Scope::Table(table.database, table.id)),
                "after {queries}"
            );
        });
    }
}

#[test]
fn a_server_without_pauses_closes_the_table() {
    let fixture = with_rows("rules.read = true");
    let wanted = schema(&files(&[
        (TABLE, "rules.owner = 'n'\ncolumns = [{ name = 'n', type = 'int' }]"),
        ("shop/a.toml", ""),
    ]));
    let mut seen = Vec::new();
    let mut report = |progress: Progress<'_>| match progress {
        Progress::Warning(_, warning) => assert!(warning.contains("closed instead"), "{warning}"),
        _ => seen.push(fixture.json(RULES)),
    };
    photondb_schema::apply(
        &mut WithoutPauses(&fixture),
        &mut no_sql,
        &wanted,
        DataLoss::Refused,
        &mut report,
    )
    .expect("applies");
    assert_eq!(seen, [r#"{"read":true}"#, "null", "null"]);
    assert_eq!(fixture.json(RULES), r#"{"owner":"n"}"#);
}

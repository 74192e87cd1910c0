//! When row rules change, and what is said about them.

use photondb_schema::DataLoss;

use crate::support::{Fixture, files, no_sql};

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
    for (own, other, expected) in [("", failing, r#"{"owner":"n"}"#), (failing, "", "null")] {
        let fixture = with_rows("rules.read = true");
        let wanted = files(&[(TABLE, &format!("rules.owner = 'n'\n{own}")), ("shop/a.toml", other)]);
        let error = fixture.apply(&wanted, DataLoss::Refused).expect_err("has duplicates");
        assert!(error.to_string().contains("build index `n`"), "{error}");
        assert_eq!(fixture.json(RULES), expected);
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

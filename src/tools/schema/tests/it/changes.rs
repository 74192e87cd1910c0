//! Single changes: what they cost and destroy, and when they are refused.

use photondb_schema::{Cost, DataLoss, SchemaError};

use crate::support::{Fixture, files, schema, shown};

const TABLE: &str = "shop/t.toml";

fn with_rows(text: &str) -> Fixture {
    let fixture = Fixture::with(&files(&[(TABLE, text)]));
    fixture.run(
        "r.db('shop').table('t').insert([{id: 1, a: 1, at: r.now()}, {id: 2, a: 1, b: 2, at: r.now()}])",
    );
    fixture
}

#[test]
fn nothing_runs_if_a_step_loses_data() {
    for (before, path, after, loss) in [
        ("", "shop/other.toml", "", "the table with about 2 rows"),
        ("", TABLE, "primary_key = 'a'", "about 2 rows"),
        ("", TABLE, "ttl = { field = 'at', seconds = 900 }", "the rows that expire"),
        (
            "ttl = { field = 'at', seconds = 900 }",
            TABLE,
            "ttl = { field = 'at', seconds = 800 }",
            "the rows that expire",
        ),
        ("change_log = {}", TABLE, "", "entries of the change log"),
        (
            "",
            "shop/s.toml",
            "views = [{ into = 't', query = \"r.table('s').group('a').count()\" }]",
            "about 2 rows",
        ),
        (
            "",
            "shop/s.toml",
            "rollups = [{ into = 't', time = 'at', every = 60, fields = ['a'] }]",
            "about 2 rows",
        ),
    ] {
        let fixture = with_rows(before);
        let pulled = fixture.pull();
        let wanted = files(&[(path, after), ("shop/new.toml", "")]);
        let Err(SchemaError::LosesData(losses)) = fixture.apply(&wanted, DataLoss::Refused) else {
            panic!("{after}")
        };
        assert!(matches!(losses.as_slice(), [only] if only.ends_with(loss)), "{losses:?}");
        assert_eq!(fixture.pull(), pulled);

        fixture.apply(&wanted, DataLoss::Allowed).unwrap_or_else(|error| panic!("{after}: {error}"));
    }
}

#[test]
fn removed_columns_and_longer_lifetimes_lose_nothing() {
    let fixture =
        with_rows("columns = [{ name = 'a', type = 'int' }]\nttl = { field = 'at', seconds = 900 }");
    fixture
        .apply(&files(&[(TABLE, "ttl = { field = 'at', seconds = 901 }")]), DataLoss::Refused)
        .expect("applies");
    assert_eq!(fixture.json("r.db('shop').table('t').sum('a')"), "2");
}

#[test]
fn a_renamed_index_is_not_built_and_rules_stay_beside_a_new_column() {
    let fixture = with_rows("indexes.a = {}\nrules.owner = 'a'");
    let after = "indexes.x = { renamed_from = 'a', function = 'd => d.getField(\"a\")' }\nrules.owner = 'a'\n\
                 columns = [{ name = 'b', type = 'int' }]";
    let plan = fixture.plan(&files(&[(TABLE, after)])).expect("plans");
    let steps: Vec<_> = plan.steps.iter().map(|step| (step.action.as_str(), step.cost)).collect();
    assert_eq!(
        steps,
        [("rename index `a` to `x`", Cost::Immediate), ("change the declarations", Cost::Reads(2))]
    );
}

#[test]
fn refusals_name_their_line_and_change_nothing() {
    for (before, after, expected) in [
        ("", "\ngrants.eve.read = true", "shop/t.toml:2: The server has no user `eve`"),
        ("long_keys = true", "", "shop/t.toml:1: The server's table allows long keys"),
        (
            "",
            "\ncolumns = [{ name = 'b', type = 'int', nullable = false }]",
            "shop/t.toml:2: shop.t: change the declarations: ",
        ),
        ("", "\n\nindexes.a = { unique = true }", "shop/t.toml:3: shop.t: build index `a`: "),
        (
            "",
            "columns = [\n{ name = 'b', renamed_from = 'a', type = 'int' }]",
            "shop/t.toml:2: shop.t: check that no row has `b`",
        ),
        (
            "",
            "columns = [{ name = 'k', renamed_from = 'id', type = 'int' }]",
            "shop/t.toml:1: `id` belongs to the primary key",
        ),
    ] {
        let fixture = with_rows(before);
        let pulled = fixture.pull();
        let error = fixture.apply(&files(&[(TABLE, after)]), DataLoss::Allowed).expect_err(after).to_string();
        assert!(error.starts_with(expected), "{error}");
        assert_eq!(fixture.pull(), pulled);
    }
}

#[test]
fn a_renamed_column_keeps_microseconds() {
    let fixture = Fixture::with(&files(&[(TABLE, "columns = [{ name = 'a', type = 'timestamptz' }]")]));
    fixture.run("r.db('shop').table('t').insert([{id: 1, a: '2030-01-01T00:00:00.123456Z'}, {id: 2, a: null}, {id: 3}])");
    let rows = "r.db('shop').table('t').orderBy('id').coerceTo('array')";
    let before = fixture.json(rows);
    assert!(before.contains(".123456"), "{before}");

    let after = files(&[(TABLE, "columns = [{ name = 'b', renamed_from = 'a', type = 'timestamptz' }]")]);
    fixture.apply(&after, DataLoss::Refused).expect("applies");
    assert_eq!(fixture.json(rows), before.replace("\"a\"", "\"b\""));
}

#[test]
fn times_as_defaults_are_readable_and_exact() {
    let text = r#"columns = [
  { name = "a", type = "timestamptz", default = "2030-01-01T00:00:00.123456Z" },
  { name = "b", type = "timestamp[]", default = ["1969-12-31T23:59:59.25Z"] },
  { name = "c", type = "date", default = "2030-01-31" },
]
"#;
    assert_eq!(Fixture::with(&files(&[(TABLE, text)])).pull()[TABLE], text);
}

#[test]
fn functions_of_drivers_become_text_that_computes_the_same() {
    let deep = format!("d => d('a'){}", ".add(0.1234567891)".repeat(40));
    let functions = [
        deep.as_str(),
        "r.row('a').add(1)",
        "d => r.expr([1, 2]).map(x => r.expr([3]).map(y => x.mul(y).add(d('a'))))",
        "d => r.do(d('a'), 2, (x, y) => [x.sub(y), r.monday, 'quo\"te\\\\\\n'])",
        "d => r.expr([d]).filter({a: 1}, {default: true}).filter({id: 1}).count()",
        "d => d.merge({'b c': {x: d('a')}})('b c').keys().add([r.binary('hi'), r.time(2030, 1, 1, 'Z')])",
        "d => r.branch(d('a').lt(r.maxval).and(true).not(), r.error('no'), r.expr('abc').slice(0, 1, {rightBound: 'closed'}))",
    ];
    let source = with_rows("");
    for (position, function) in functions.iter().enumerate() {
        source.run(&format!("r.db('shop').table('t').indexCreate('i{position}', {function})"));
    }
    source.run("r.db('shop').table('t').indexWait()");

    let pulled = source.pull();
    let copy = with_rows(&pulled[TABLE]);
    assert_eq!(shown(&copy.pull()), shown(&pulled));
    assert!(source.plan(&pulled).expect("plans").steps.is_empty());
    for (position, function) in functions.iter().enumerate() {
        let keys = format!("r.db('shop').table('t').distinct({{index: 'i{position}'}}).coerceTo('array')");
        assert_ne!(source.json(&keys), "[]", "{function}");
        assert_eq!(copy.json(&keys), source.json(&keys));
    }
}

#[test]
fn functions_of_long_numbers_compute_with_numbers_and_stay_readable() {
    let text = r#"write_hook = '(context, old, row) => r.branch(row("p").gt(1), row, r.error("small"))'

columns = [
  { name = "n", type = "bigint" },
  { name = "p", type = "numeric" },
]

[indexes]
large = { function = 'row => row("p").gt(9)' }
sum = { function = 'row => row("n").add(row("p")).mul(2).div(4)' }
"#;
    let fixture = Fixture::with(&files(&[(TABLE, text)]));
    assert_eq!(fixture.pull()[TABLE], text);

    fixture.run("r.db('shop').table('t').insert([{id: 1, n: 1, p: '3'}, {id: 2, n: 1, p: '10'}], {ignoreWriteHook: true})");
    assert_eq!(
        fixture.json("r.db('shop').table('t').getAll(true, {index: 'large'})('id').coerceTo('array')"),
        "[2]"
    );
    assert_eq!(
        fixture.json("r.db('shop').table('t').getAll(2, {index: 'sum'})('id').coerceTo('array')"),
        "[1]"
    );
}

#[test]
fn a_pull_keeps_comments_and_declared_renames() {
    let earlier = files(&[
        ("shop.toml", "# Ours\n"),
        ("shop/same.toml", "# Why\r\ncolumns = [{ name = 'id', type = 'serial' }]\r\n"),
        (TABLE, "# Old\nrenamed_from = 's'\n"),
    ]);
    let fixture = Fixture::with(&earlier);
    fixture.run("r.db('shop').table('t').config().update({durability: 'soft'})");

    let mut expected = earlier.clone();
    expected.insert(TABLE.to_owned(), "renamed_from = \"s\"\ndurability = \"soft\"\n".to_owned());
    assert_eq!(fixture.describe().write_over(&schema(&earlier), &earlier), expected);
}

#[test]
fn only_what_has_files_is_changed() {
    let fixture = Fixture::with(&files(&[("shop.toml", "grants.ann.read = false"), ("other/t.toml", "")]));
    let mut expected = fixture.pull();
    expected.insert(TABLE.to_owned(), String::new());
    fixture.apply(&files(&[(TABLE, "")]), DataLoss::Allowed).expect("applies");
    assert_eq!(fixture.pull(), expected);
}

#[test]
fn names_are_safe_as_file_names() {
    let fixture = Fixture::new();
    let long = "x".repeat(300);
    for database in ["Aux", "shop", "SHOP"] {
        fixture.run(&format!("r.dbCreate('{database}')"));
    }
    for table in ["-rf", "Users", "users", "NUL", "com1", "camelCase", &long, &format!("{long}y")] {
        fixture.run(&format!("r.db('shop').tableCreate('{table}')"));
    }
    fixture.run("r.db('shop').table('users').indexCreate('../a.b \"é\"\\n')");

    let pulled = fixture.pull();
    let paths: Vec<_> = pulled.keys().map(|path| path.replace(&long[..100], "x")).collect();
    assert_eq!(
        paths.join(" "),
        "Aux~1.toml SHOP~1.toml shop~2.toml shop~2/-rf.toml shop~2/NUL~1.toml shop~2/Users~1.toml shop~2/camelCase.toml \
         shop~2/com1~1.toml shop~2/users~2.toml shop~2/x~1.toml shop~2/x~2.toml"
    );
    assert_eq!(Fixture::with(&pulled).pull(), pulled);
}

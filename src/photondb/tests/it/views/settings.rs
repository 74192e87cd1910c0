//! Creating, changing and removing views.

use super::{apply, open, set_views, synced};
use crate::embedded::{answer, update_config};

const COUNT: &str = "r.table('t').count()";

#[track_caller]
fn assert_mentions(found: &str, wanted: &str) {
    assert!(found.contains(wanted), "{wanted}: {found}");
}

#[test]
fn queries_that_cannot_be_views_are_refused() {
    let database = open(&["t", "u"]);
    apply(&database, "r.table('u').indexCreate('place', {geo: true})");
    for (query, reason) in [
        ("r.table('t').filter(", "can't be a view"),
        ("r.range(3)", "begins with `r.table`"),
        ("r.table('u').count()", "must begin with `r.table('t')`"),
        ("r.db('rethinkdb').table('t')", "tables of the database `test`"),
        ("r.table('t', {readMode: 'outdated'})", "without options"),
        ("r.table('t').limit(3)", "`limit` is not supported"),
        ("r.table('t').orderBy('a').count()", "`orderBy` is not supported"),
        ("r.table('t').delete()", "`delete` is not supported"),
        ("r.table('t').count().changes()", "`changes`"),
        ("r.table('t').filter(row => row('ts').gt(r.now()))", "`now` is not deterministic"),
        ("r.table('t').group(row => r.random()).count()", "`random` is not deterministic"),
        ("r.table('t').map(r.js('(function (row) { return row })'))", "`js` is not deterministic"),
        ("r.table('t').merge({n: r.table('u').count()})", "Other tables can only be read by"),
        ("r.table('t').sum(row => r.table('u').get(row('a'))('n'))", "Other tables can only be read by"),
        ("r.table('t').map(row => row('a').map(key => r.table('u').get(key)))", "can only depend on the row"),
        ("r.table('t').group('a')", "can only be used by `count`"),
        ("r.table('t').group('a').do(rows => rows.nth(0))", "can only be used by `count`"),
        (
            "r.table('t').group('a').do(rows => rows.count(row => row('n').gt(rows.avg('n'))))",
            "variables from outside",
        ),
        ("r.table('t').group({index: 'a'}).count()", "only option of `group`"),
        ("r.table('t').max({index: 'id'})", "instead of an index"),
        ("r.table('t').eqJoin('a', r.table('missing'))", "does not exist"),
        ("r.table('t').eqJoin('a', r.table('u'), {index: 'missing'})", "was not found"),
        ("r.table('t').eqJoin('a', r.table('u'), {index: 'place'})", "ordinary index"),
    ] {
        assert_mentions(&set_views(&database, "t", &[("v", query)]), reason);
    }
    for setting in ["1", "[1]", "[{into: 'v'}]", "[{into: 'v', query: 1}]"] {
        assert_mentions(&update_config(&database, "t", &format!("{{views: {setting}}}")), "`views` must be");
    }
    assert_mentions(
        &update_config(&database, "t", "{views: [{into: 'v', query: '', every: 1}]}"),
        "Unexpected key `every`",
    );
    assert_mentions(&set_views(&database, "t", &[("no name", COUNT)]), "invalid");
    assert_mentions(&set_views(&database, "t", &[("v", COUNT), ("v", COUNT)]), "second view");
    assert_eq!(answer(&database, "r.tableList()"), r#"["t","u"]"#);
}

#[test]
fn targets_must_be_free_and_outside_of_cycles() {
    let database = open(&["t", "u", "full"]);
    apply(&database, "r.table('full').insert({})");
    assert_mentions(&set_views(&database, "t", &[("full", COUNT)]), "needs an empty table");
    assert_mentions(&set_views(&database, "t", &[("u", "r.table('t')")]), "primary key `_key`");
    assert_mentions(&set_views(&database, "t", &[("t", COUNT)]), "depend on itself");
    assert_eq!(set_views(&database, "t", &[("v", COUNT)]), "");
    assert_mentions(&set_views(&database, "u", &[("v", "r.table('u').count()")]), "second view");
    assert_mentions(&set_views(&database, "v", &[("t", "r.table('v').count()")]), "depend on itself");
    assert_mentions(
        &set_views(&database, "u", &[("w", "r.table('u').eqJoin('a', r.table('v'))")]),
        "join another view",
    );
    let rollup = |source: &str, into: &str| {
        update_config(&database, source, &format!("{{rollups: [{{into: '{into}', time: 'ts', every: 1}}]}}"))
    };
    assert_mentions(&rollup("v", "t"), "depend on itself");
    assert_eq!(set_views(&database, "u", &[("groups", "r.table('u').group('a').count()")]), "");
    assert_mentions(&rollup("t", "groups"), "second view or rollup");
    assert_mentions(&update_config(&database, "v", "{ttl: {field: 'until'}}"), "can't have");
    assert_mentions(&answer(&database, "r.table('v').indexCreate('a', {unique: true})"), "can't have");
    assert_mentions(&answer(&database, "r.table('v').setWriteHook((c, a, b) => b)"), "can't have");
}

#[test]
fn a_changed_query_keeps_the_table() {
    let database = open(&["t"]);
    apply(&database, "r.table('t').insert([{a: 1, b: 2}, {a: 2, b: 2}])");
    assert_eq!(set_views(&database, "t", &[("v", "r.table('t').group('a').count()"), ("n", COUNT)]), "");
    assert_eq!(synced(&database, "v", "('id')"), "[1,2]");
    apply(&database, "r.table('v').indexCreate('reduction')");
    apply(&database, "r.table('v').indexWait()");
    let query = "r.db('test').table('t').group('b').count()";
    assert_eq!(set_views(&database, "t", &[("v", query), ("n", COUNT)]), "");
    assert_eq!(
        synced(&database, "v", ".orderBy({index: 'reduction'})"),
        r#"[{"group":2,"id":2,"reduction":2}]"#
    );
    assert_eq!(
        answer(&database, "r.table('t').config()('views')(0)"),
        format!(r#"{{"into":"v","query":"{query}"}}"#)
    );
    // Without its rule, it is an ordinary table.
    assert_eq!(update_config(&database, "t", "{views: null}"), "");
    apply(&database, "[r.table('t').delete(), r.table('v').insert({id: 3})]");
    assert_eq!(synced(&database, "v", "('id')"), "[2,3]");
    assert_eq!(
        answer(
            &database,
            "[r.table('t').config().hasFields('views'), r.table('v').status().hasFields('view')]"
        ),
        "[false,false]"
    );
}

#[test]
fn names_stay_valid_until_the_view_ends() {
    let database = open(&["u"]);
    apply(&database, "[r.dbCreate('other'), r.table('u').indexCreate('a'), r.table('u').indexCreate('b')]");
    let views = "[{into: 'v', query: `r.table('t').eqJoin('a', r.table('u'), {index: 'a'}).count()`}, {into: 'w', query: `r.table('t')`}]";
    apply(
        &database,
        &format!("r.db('rethinkdb').table('table_config').insert({{db: 'test', name: 't', views: {views}}})"),
    );
    for table in ["t", "u", "v"] {
        assert_mentions(&update_config(&database, table, "{name: 'new'}"), "The view `v` needs the table");
        assert_mentions(&update_config(&database, table, "{db: 'other'}"), "The view `v` needs the table");
    }
    assert_mentions(&answer(&database, "r.tableDrop('u')"), "The view `v` needs the table `u`");
    for change in ["indexDrop('a')", "indexRename('a', 'c')", "indexRename('b', 'a', {overwrite: true})"] {
        assert_mentions(
            &answer(&database, &format!("r.table('u').{change}")),
            "The view `v` needs the index `a`",
        );
    }
    apply(&database, "r.db('test').config().update({name: 'renamed'})");
    apply(&database, "r.db('renamed').config().update({name: 'test'})");
    apply(
        &database,
        "[r.table('t').insert({a: 1}), r.table('u').insert({a: 1}), r.table('u').indexDrop('b')]",
    );
    assert_eq!(synced(&database, "v", "('reduction')"), "[1]");
    apply(&database, "r.tableDrop('v')");
    assert_eq!(answer(&database, "r.table('t').config()('views')('into')"), r#"["w"]"#);
    apply(&database, "r.tableDrop('u')");
    assert_eq!(synced(&database, "w", ".count()"), "1");
    apply(&database, "r.tableDrop('t')");
    assert_eq!(answer(&database, "r.table('w').delete()('deleted')"), "1");
    assert_eq!(set_views(&database, "w", &[("n", "r.table('w').count()")]), "");
    apply(&database, "r.dbDrop('test')");
}

//! The terms and options of restricted principals. Each term is either tried here, or refused.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::Role;
use photondb_exec::{PreparedQuery, Principal};
use photondb_reql::{ErrorKind, GLOBAL_OPTARGS, TERMS, TermType};

use super::{Site, user};
use crate::support::{answer_text, answer_to, query_of};

const ANN: &str = "{uid: 'ann'}";

/// Queries that must answer as on a copy of the visible rows. `T` is the table, and `D` a time.
const OPEN: &[&str] = &[
    "[r.binary(r.expr('a').add('b')), {a: r.minval.lt(r.maxval)}, r.add(r.args([1, 2])), r.expr(1).do(n => n)]",
    "[r.branch(r.or(false, r.and(true, r.not(false))), 1, r.error('no')), r.expr(null).default(1).typeOf()]",
    "T('n').map(n => [n.eq(1), n.ne(1), n.le(1), n.gt(1), n.ge(1), n.sub(1).mul(2).div(1).mod(2)])",
    "T('n').map(n => n.floor().ceil().round().bitAnd(7).bitOr(1).bitXor(2).bitNot().bitSal(1).bitSar(1))",
    "[r.random().lt(1), r.uuid('a'), r.now().typeOf(), T.sample(9).count(), r.range(3).coerceTo('array')]",
    "[r.db('test').table('t').get(1), T.get(2), T.getAll(1, 2).count(), T.between(1, 9).count()]",
    "T.filter(r.row('n').gt(0)).concatMap(row => [row, row])",
    "T.orderBy(r.asc('n'), r.desc('id')).skip(1).limit(2).slice(0, 1).nth(0)",
    "[T('id').offsetsOf(3).coerceTo('array'), T.isEmpty(), T.union(T).count(), T.fold(0, (n, row) => n.add(1))]",
    "[T('n').reduce((a, b) => a.add(b)), T.sum('n'), T.avg('n'), T.min('n'), T.max('n'), T('id').contains(2)]",
    "[T('who').distinct().count(), T.group('who').count().ungroup()]",
    "[T.percentile(50, 'n'), T.correlation('id', 'n'), T.resample('id', 'n', 2), T.movingAverage('id', 'n', 2)]",
    "[T.rate('id', 'n'), T.fft('id', 'n')]",
    "[T.innerJoin(T, (a, b) => true).count(), T.outerJoin(T, (a, b) => true).count(), T.eqJoin('n', T).zip().count()]",
    "T.withFields('n').map(row => [row.getField('n'), row.keys(), row.values(), row.hasFields('n'), r.object('a', 1)])",
    "T.pluck('id', 'n').without('id').merge({n: r.literal(1)})",
    "r.expr([1]).append(2).prepend(3).difference([3]).setInsert(4).setIntersection([1, 4]).setUnion([5]).setDifference([5])",
    "r.expr([1]).insertAt(0, 2).deleteAt(0).changeAt(0, 3).spliceAt(0, [4])",
    "T('who').map(who => [who.match('a'), who.split('n'), who.upcase().downcase(), r.json(who.toJsonString())])",
    "r.format('{id}', T.get(1))",
    "[r.ISO8601(D.toISO8601()), r.epochTime(D.toEpochTime()), D.inTimezone('+01:00').timezone(), D.during(D, D)]",
    "[D.date(), D.timeOfDay(), D.year(), D.month(), D.day(), D.dayOfWeek(), D.dayOfYear(), D.hours(), D.minutes(), D.seconds()]",
    "[r.monday, r.tuesday, r.wednesday, r.thursday, r.friday, r.saturday, r.sunday, r.january, r.february, r.march]",
    "[r.april, r.may, r.june, r.july, r.august, r.september, r.october, r.november, r.december]",
    "[r.geojson(r.point(1, 1).toGeojson()).distance(r.point(1, 2)), r.line([0, 0], [0, 2], [2, 2]).fill().intersects(r.point(0, 0))]",
    "r.polygon([0, 0], [0, 3], [3, 3], [3, 0]).polygonSub(r.circle([1, 1], 10)).includes(r.point(2, 2))",
    "[T.getIntersecting(r.circle([0, 0], 10), {index: 'at'}).count(), T.getNearest(r.point(0, 0), {index: 'at'})]",
    "r.branch(true, 'the terms are open, whatever their functions', [r.call('f'), r.ask('f')])",
    "[T.update({n: 0}), T.replace(row => row.without('n')), T.delete()]",
    "r.expr([7, 9]).forEach(id => T.insert({id: id, who: 'ann'}))",
];

/// Queries whose outermost term is refused.
const REFUSED: &[&str] = &[
    "r.js('1')",
    "r.http('no address')",
    "T.info()",
    "r.dbCreate('d')",
    "r.dbDrop('test')",
    "r.dbList()",
    "r.tableCreate('u')",
    "r.tableDrop('t')",
    "r.tableList()",
    "T.config()",
    "T.status()",
    "T.wait()",
    "T.reconfigure({shards: 1, replicas: 1})",
    "T.rebalance()",
    "T.sync()",
    "T.grant('ann', {read: true})",
    "T.setWriteHook(null)",
    "T.getWriteHook()",
    "T.indexCreate('n')",
    "T.indexDrop('at')",
    "T.indexList()",
    "T.indexStatus()",
    "T.indexWait()",
    "T.indexRename('at', 'place')",
];

/// The options that are refused with any value. All others belong to terms that are tried, or to queries.
const REFUSED_OPTIONS: &str = "accept_incomplete attempts auth checks columns data dry_run emergency_repair \
    foreign_keys geo header identifier_format key_columns long_keys unique_keys \
    nonvoting_replica_tags overwrite page page_limit params partition primary_key primary_replica_tag redirects replicas \
    result_format return_vals shards sql table_type timeout ttl unique use_outdated verify wait_for";

fn expanded(query: &str) -> String {
    let mut text = String::new();
    for word in query.split_inclusive(|character: char| !character.is_ascii_alphanumeric()) {
        text += &match word.trim_end_matches(|character: char| !character.is_ascii_alphanumeric()) {
            "T" => word.replace('T', "r.table('t')"),
            "D" => word.replace('D', "r.time(2026, 3, 28, 'Z')"),
            _ => word.to_owned(),
        };
    }
    text
}

/// A table of which `ann` owns the odd rows. She also is a user with the role `user`.
fn site() -> Site {
    let rows = "r.range(1, 9).map(id => ({id: id, n: id.mul(3).mod(8), who: r.branch(id.mod(2).eq(1), 'ann', 'bob'), \
        at: r.point(0, 0)}))";
    let site = Site::with(rows, "{owner: 'who'}");
    site.index("t", "'at', {geo: true}");
    site.add_user("ann", Some(Role::User));
    site
}

fn as_ann(site: &Site, query: &str, options: &str) -> String {
    answer_text(site.run(Principal::embedded("ann"), &expanded(query), options))
}

#[track_caller]
fn assert_refused(answer: &str, what: &str) {
    assert!(
        answer.starts_with(&format!("{what} is not available to restricted users. @")),
        "{what}: {answer}"
    );
}

#[test]
fn each_term_is_tried_or_refused() {
    let trees = |queries: &[&str]| {
        queries.iter().map(|query| query_of(&expanded(query), "{}").ast).collect::<Vec<_>>()
    };
    let (open, refused) = (trees(OPEN), trees(REFUSED));
    for info in TERMS {
        // Literals are in every query, and changefeeds have tests of their own.
        let is_tried = matches!(info.term, TermType::Datum | TermType::Changes)
            || open.iter().any(|ast| ast.has(info.term));
        let is_refused = info.term == TermType::BetweenDeprecated
            || refused.iter().any(|ast| ast.term_type(ast.root()) == info.term);
        assert!(is_tried != is_refused, "`{}` must be in either `OPEN` or `REFUSED`", info.method);
    }
}

#[test]
fn open_terms_answer_as_on_a_copy() {
    let site = site();
    let copy = site.copy("{who: 'ann'}");
    copy.index("t", "'at', {geo: true}");
    for query in OPEN {
        assert_eq!(as_ann(&site, query, "{}"), copy.admin(&expanded(query)), "{query}");
    }
    assert_eq!(site.admin("r.table('t')('id')"), "[2,4,6,7,8,9]");
}

#[test]
fn missing_functions_look_like_closed_ones() {
    for query in ["r.call('f')", "r.ask('f', {a: 1})"] {
        let answer = as_ann(&site(), query, "{}");
        assert!(answer.starts_with("Function `test.f` does not exist, or `GRANT EXECUTE`"), "{answer}");
    }
}

#[test]
fn other_terms_are_refused_before_anything_runs() {
    let site = site();
    for query in REFUSED {
        let tree = query_of(&expanded(query), "{}").ast;
        let term = format!("`{}`", tree.term_type(tree.root()).info().method);
        assert_refused(&as_ann(&site, query, "{}"), &term);
        assert_refused(
            &site.ask(ANN, &expanded(&format!("[T.delete(), r.branch(false, {query}, 1)]"))),
            &term,
        );
    }
    // It has no text form.
    assert_refused(
        &answer_to(&site.executor, "ann", r#"[36,[[15,["t"]],null,null]]"#),
        "`betweenDeprecated`",
    );
    let delete = r#"[54,[[15,["t"]]]]"#;
    assert_refused(
        &as_ann(&site, "1", &format!(r#"{{"array_limit":[43,[[2,[{delete},[59,[]]]]]]}}"#)),
        "`dbList`",
    );
    assert_refused(&as_ann(&site, "T.changes().map(change => r.js('1'))", "{}"), "`js`");
    assert_refused(&as_ann(&site, "[T.delete(), T.status()]", r#"{"read_mode":"serializable"}"#), "`status`");
    assert_eq!(site.admin("r.table('t').count()"), "8");
    let error = site.run(user(ANN), "r.dbList()", "{}").err().unwrap().error;
    assert_eq!(error.kind, ErrorKind::Permission);
}

#[test]
fn options_are_listed() {
    let site = site();
    for name in GLOBAL_OPTARGS {
        let answer = as_ann(&site, "1", &format!(r#"{{"{name}":false}}"#));
        let is_refused =
            answer.contains("not available to restricted users") || *name == "auth" && answer != "1";
        assert_eq!(
            is_refused,
            REFUSED_OPTIONS.split(' ').any(|refused| refused == *name),
            "{name}: {answer}"
        );
    }
    for (query, options, what) in [
        ("T", r#"{"explain":true}"#, "`explain`"),
        ("T", r#"{"profile":true}"#, "The option `profile`"),
        ("T", r#"{"read_mode":"outdated"}"#, "The read mode `outdated`"),
        ("r.table('t', {readMode: r.expr('out').add('dated')})", "{}", "The read mode `outdated`"),
        ("r.table('t', {identifierFormat: 'uuid'})", "{}", "The option `identifier_format`"),
        ("T.delete({ignoreWriteHook: true})", "{}", "The option `ignore_write_hook`"),
        ("T.insert({})", r#"{"ignore_write_hook":true}"#, "The option `ignore_write_hook`"),
        ("T", r#"{"read_mode":{"transaction":"a"}}"#, "A transaction of several queries"),
    ] {
        assert_refused(&as_ann(&site, query, options), what);
    }
    assert!(site.run(user(ANN), "r.table('t')", r#"{"profile":true}"#).unwrap().profile.is_some());
    assert_refused(&answer_text(site.run(user(ANN), "r.table('t')", r#"{"explain":true}"#)), "`explain`");
}

#[test]
fn cached_plans_are_checked_for_each_principal() {
    let site = site();
    for (query, options, what) in [
        ("r.tableList()", "{}", "`tableList`"),
        ("r.tableList()", r#"{"read_mode":"serializable"}"#, "`tableList`"),
        ("r.table('t').count()", r#"{"identifier_format":"uuid"}"#, "The option `identifier_format`"),
        ("r.table('t').count()", r#"{"read_mode":"outdated"}"#, "The read mode `outdated`"),
    ] {
        let (plan, bindings) = PreparedQuery::new(&query_of(query, options), &[]).expect("a plan");
        let run = |user| {
            let principal = Principal::embedded(user);
            site.executor.run_prepared(&plan, bindings.clone(), principal, Cancel::default(), Arc::default())
        };
        assert!(run("admin").is_ok());
        assert_refused(&answer_text(run("ann")), what);
    }
}

#[test]
fn unknown_and_closed_tables_and_databases_look_alike() {
    let site = site();
    site.admin("[r.tableCreate('closed'), r.dbCreate('other'), r.db('other').tableCreate('t')]");
    let names = [
        ("test", "closed"),
        ("test", "tt"),
        ("other", "t"),
        ("tset", "t"),
        ("rethinkdb", "users"),
        ("rethinkdb", "transactions"),
    ];
    for (database, table) in names {
        let expected =
            format!("Table `{database}.{table}` does not exist, or has no rules that open it to you. @ [0]");
        for rest in ["typeOf()", "insert({})", "getAll(1, {index: 'none'})"] {
            assert_eq!(as_ann(&site, &format!("r.db('{database}').table('{table}').{rest}"), "{}"), expected);
            let option = format!(r#"{{"db":[14,["{database}"]]}}"#);
            assert_eq!(as_ann(&site, &format!("r.table('{table}').{rest}"), &option), expected);
        }
        assert_eq!(as_ann(&site, &format!("r.db('{database}').typeOf()"), "{}"), r#""DB""#);
    }
}

//! The permissions that each term needs for tables and databases.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use photondb_client::{ClientError, Connection, Options, Term};
use photondb_datum::{Datum, json};
use photondb_reql::text::TextQuery;
use photondb_reql::{ErrorKind, TERMS, TermType as T, encode_query};

use crate::support::Fixture;

/// The permissions on a table that a term needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Need {
    Nothing,
    Read,
    /// `read` and `write`.
    Write,
    Config,
    /// `read`, `write` and `config`.
    WriteAndConfig,
    /// Something that no permission on a table includes.
    More,
}

/// Granted permissions, and the needs that they satisfy.
const GRANTS: [(&[&str], &[Need]); 6] = [
    (&[], &[Need::Nothing]),
    (&["read"], &[Need::Nothing, Need::Read]),
    (&["write"], &[Need::Nothing]),
    (&["read", "write"], &[Need::Nothing, Need::Read, Need::Write]),
    (&["config"], &[Need::Nothing, Need::Config]),
    (
        &["read", "write", "config"],
        &[Need::Nothing, Need::Read, Need::Write, Need::Config, Need::WriteAndConfig],
    ),
];

fn call(term: T, arguments: &[Term]) -> Term {
    Term::call(term, arguments, &[])
}

fn point() -> Term {
    call(T::Point, &[0.into(), 0.into()])
}

/// Returns queries for each term that needs permissions; several if it depends on the arguments.
fn cases() -> Vec<(T, Term, Need)> {
    let (database, table) = (Term::db("test"), Term::db("test").table_of("t"));
    let row = table.get(1);
    let object = || Term::from(Datum::object([("a", Datum::from(1))]));
    let shards = [("shards", 1.into()), ("replicas", 1.into())];
    let hook = Term::function3(|_, _, new| new);
    let reads_a_table = Term::function(|_| table.count());
    let of = |term, rest: &[Term]| {
        let arguments: Vec<Term> = std::iter::once(table.clone()).chain(rest.iter().cloned()).collect();
        (term, call(term, &arguments))
    };
    let (read, write, config) = (Need::Read, Need::Write, Need::Config);
    let mut cases: Vec<(T, Term, Need)> = vec![
        (T::Table, table.clone(), read),
        (T::Get, row.clone(), read),
        (T::Changes, row.changes(), read),
        (T::Update, row.update(object()), write),
        (T::Replace, row.replace(Datum::Null), write),
        (T::Delete, row.delete(), write),
        // The function reads a table too.
        (T::Update, row.update(reads_a_table).option("non_atomic", true), write),
        (T::Insert, table.insert(object()).option("ignore_write_hook", true), Need::WriteAndConfig),
        (T::Update, row.update(object()).option("ignore_write_hook", true), Need::WriteAndConfig),
        (T::Delete, row.delete().option("ignore_write_hook", true), Need::WriteAndConfig),
        (T::Reconfigure, Term::call(T::Reconfigure, std::slice::from_ref(&table), &shards), config),
        (
            T::Reconfigure,
            Term::call(T::Reconfigure, std::slice::from_ref(&table), &shards).option("dry_run", true),
            config,
        ),
        (
            T::Reconfigure,
            Term::call(
                T::Reconfigure,
                std::slice::from_ref(&table),
                &[("emergency_repair", "unsafe_rollback".into())],
            ),
            config,
        ),
        (T::GetIntersecting, table_geo(&table, T::GetIntersecting), read),
        (T::GetNearest, table_geo(&table, T::GetNearest), read),
        (T::TableList, call(T::TableList, std::slice::from_ref(&database)), Need::Nothing),
        (T::TableCreate, call(T::TableCreate, &[database.clone(), "new".into()]), Need::More),
        (T::DbDrop, call(T::DbDrop, &["test".into()]), Need::More),
        (T::DbCreate, call(T::DbCreate, &["new".into()]), Need::More),
        (T::Config, call(T::Config, std::slice::from_ref(&database)), Need::More),
        (T::Rebalance, call(T::Rebalance, std::slice::from_ref(&database)), Need::More),
        (T::Wait, call(T::Wait, std::slice::from_ref(&database)), Need::Nothing),
    ];
    let on_table = [
        (of(T::Info, &[]), read),
        (of(T::TypeOf, &[]), Need::Nothing),
        (of(T::GetAll, &[1.into()]), read),
        (of(T::Between, &[1.into(), 2.into()]), read),
        (of(T::BetweenDeprecated, &[1.into(), 2.into()]), read),
        (of(T::Changes, &[]), read),
        (of(T::Count, &[]), read),
        (of(T::Insert, &[object()]), write),
        (of(T::Update, &[object()]), write),
        (of(T::Replace, &[Term::function(|old| old)]), write),
        (of(T::Delete, &[]), write),
        (of(T::Sync, &[]), write),
        (of(T::Config, &[]), config),
        (of(T::Status, &[]), Need::Nothing),
        (of(T::Wait, &[]), Need::Nothing),
        (of(T::Rebalance, &[]), config),
        (of(T::Grant, &["eve".into(), object()]), Need::More),
        (of(T::SetWriteHook, &[hook]), config),
        (of(T::SetWriteHook, &[Datum::Null.into()]), config),
        (of(T::GetWriteHook, &[]), config),
        (of(T::IndexCreate, &["new".into()]), config),
        (of(T::IndexRename, &["new".into(), "newer".into()]), config),
        (of(T::IndexDrop, &["newer".into()]), config),
        (of(T::IndexList, &[]), Need::Nothing),
        (of(T::IndexStatus, &[]), Need::Nothing),
        (of(T::IndexWait, &[]), Need::Nothing),
    ];
    cases.extend(on_table.into_iter().map(|((term, query), need)| (term, query, need)));
    // The last one, because it drops the table.
    cases.push((T::TableDrop, call(T::TableDrop, &[database, "t".into()]), config));
    cases
}

fn table_geo(table: &Term, term: T) -> Term {
    call(term, &[table.clone(), point()]).option("index", "where")
}

#[test]
fn terms_require_their_permissions() {
    let covered: BTreeSet<T> = cases().iter().map(|(term, _, _)| *term).collect();
    for info in TERMS {
        let touches = matches!(info.term.receiver(), Some("table" | "selection" | "database"));
        assert!(!touches || covered.contains(&info.term), "{} has no case", info.method);
    }
    for (granted, met) in GRANTS {
        let fixture = Fixture::start();
        prepare(&mut connect(&fixture, "admin"), granted);
        let mut ann = connect(&fixture, "ann");
        for (term, query, need) in cases() {
            let answer = run(&mut ann, &query);
            let denied = answer
                .as_ref()
                .is_err_and(|error| error.query().is_some_and(|error| error.kind == ErrorKind::Permission));
            assert_eq!(!denied, met.contains(&need), "{} {granted:?} {answer:?}", term.name());
        }
    }
}

#[test]
fn write_permission_reveals_no_documents() {
    let fixture = Fixture::start();
    let mut admin = connect(&fixture, "admin");
    prepare(&mut admin, &["write"]);
    let mut ann = connect(&fixture, "ann");
    let table = Term::db("test").table_of("t");
    let secret = Datum::object([("id", Datum::from(1))]);
    let error = run(&mut ann, &table.insert(secret).option("return_changes", "always")).expect_err("refused");
    let text = "User `ann` does not have the required `write` permission.";
    assert_eq!(error.query().map(|error| error.message.as_str()), Some(text));
}

/// Runs a query in text form. Returns its rows or its error as text.
fn ask(connection: &mut Connection, text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    match connection.run(&encode_query(&query.ast, query.ast.root(), &[])) {
        Ok(rows) => json::to_string(&Datum::array(rows)).expect("it can be written"),
        Err(error) => error.to_string(),
    }
}

/// A server on which `ann` has all permissions for two databases, but may only configure the table `test.t`.
fn with_closed_table() -> (Fixture, Connection, Connection) {
    let fixture = Fixture::start();
    let mut admin = connect(&fixture, "admin");
    prepare(&mut admin, &["config"]);
    for text in [
        "r.dbCreate('own')",
        "r.grant('ann', {read: true, write: true, config: true})",
        "r.db('test').grant('ann', {read: false, write: false})",
        "r.table('t').insert({id: 2, ts: r.epochTime(0)})",
    ] {
        fixture.database.run(text).expect(text);
    }
    let ann = connect(&fixture, "ann");
    (fixture, admin, ann)
}

#[test]
fn later_work_needs_the_permissions_for_doing_it_now() {
    let (_fixture, mut admin, mut ann) = with_closed_table();
    let rollup = "r.table('t').config().update({rollups: [{into: 'sums', time: 'ts', every: 1}]})";
    let expiry = "r.table('t').config().update({ttl: {field: 'until'}})";
    let unique = "r.table('t').indexCreate('probe', row => row('id').gt(1), {unique: true})";
    let mut expect = |text: &str, wanted: &str| {
        let found = ask(&mut ann, text);
        assert!(found.contains(wanted), "{text}: {found}");
    };
    expect(rollup, "required `read` permission");
    expect(unique, "required `read` permission");
    expect(expiry, "required `write` permission");
    expect("r.table('t').config().update({db: 'own'})", "required `read` permission");
    expect("r.table('t').indexCreate('ts', {unique: true})", "created");
    ask(&mut admin, "r.table('t').grant('ann', {read: true})");
    expect(unique, "created");
    expect(rollup, "required `write` permission");
    expect("r.table('t').config().update({db: 'own'})", "required `write` permission");
    ask(&mut admin, "r.db('test').grant('ann', {read: true, write: true})");
    expect(rollup, "\"replaced\":1");
    expect(expiry, "\"replaced\":1");
}

#[test]
fn rules_need_the_permissions_that_they_pass_on() {
    let (_fixture, mut admin, mut ann) = with_closed_table();
    ask(&mut admin, "r.db('own').tableCreate('open')");
    let mut expect = |table: &str, settings: &str, wanted: &str| {
        let found = ask(&mut ann, &format!("{table}.config().update({settings})"));
        assert!(found.contains(wanted), "{settings}: {found}");
    };
    let (closed, open) = ("r.table('t')", "r.db('own').table('open')");
    let reading = |table: &str| format!("{{rules: {{with: {{rows: `auth => {table}`}}}}}}");
    expect(closed, "{rules: {read: true}}", "required `read` permission");
    expect(open, &reading("r.db('test').table('t')"), "required `read` permission");
    expect(open, &reading("r.db('test').table('later')"), "required `read` permission");
    expect(open, &reading("r.table('t')"), "\"replaced\":1");
    // There, the same rules would read the closed table.
    expect(open, "{db: 'test'}", "required `read` permission");
    ask(&mut admin, "r.table('t').grant('ann', {read: true})");
    expect(closed, "{rules: {read: true}}", "required `write` permission");
    ask(&mut admin, "r.table('t').config().update({rules: {read: true}})");
    expect(closed, "{durability: 'soft'}", "\"replaced\":1");
    expect(closed, "{rules: null}", "\"replaced\":1");
}

#[test]
fn views_need_the_permissions_for_their_queries() {
    let (_fixture, mut admin, mut ann) = with_closed_table();
    ask(&mut admin, "[r.tableCreate('open'), r.tableCreate('empty')]");
    ask(&mut admin, "[r.db('test').grant('ann', {read: true}), r.table('t').grant('ann', {read: false})]");
    let view = |source: &str, into: &str, rest: &str| {
        let rule = format!("{{into: '{into}', query: `r.table('{source}'){rest}`}}");
        format!("r.table('{source}').config().update({{views: [{rule}]}})")
    };
    let mut expect = |text: &str, wanted: &str| {
        let found = ask(&mut ann, text);
        assert!(found.contains(wanted), "{text}: {found}");
    };
    expect(&view("t", "copy", ""), "required `read` permission");
    expect(&view("open", "copy", ".eqJoin('id', r.table('t'))"), "required `read` permission");
    expect(&view("open", "copy", ".map(row => r.table('t').get(1))"), "required `read` permission");
    expect(&view("open", "copy", ""), "required `write` permission");
    expect(&view("open", "empty", ".count()"), "required `write` permission");
    ask(&mut admin, "r.table('empty').grant('ann', {write: true})");
    expect(&view("open", "empty", ".count()"), "\"replaced\":1");
    // The view of another user is closed to those who may not read all of its tables.
    ask(&mut admin, &view("open", "copy", ".eqJoin('id', r.table('t'))"));
    expect("r.table('copy').count()", "required `read` permission");
    expect(&view("open", "copy", ".eqJoin('other', r.table('t'))"), "required `read` permission");
    ask(&mut admin, "r.table('copy').grant('ann', {read: true})");
    expect("r.table('copy').count()", "[0]");
    // The grant on the view holds for any query.
    ask(&mut admin, &view("open", "copy", ".eqJoin('other', r.table('t'))"));
    expect("r.table('copy').count()", "[0]");
}

/// The tables of [`with_derived_tables`] that have values of `test.t`.
const DERIVED: [&str; 4] = ["sums", "days", "total", "copy"];

/// A server on which `ann` may do anything with the database `test`. The table `t` has a rollup and a view, and each of
/// these has another.
fn with_derived_tables() -> (Fixture, Connection, Connection) {
    let (fixture, mut admin, ann) = with_closed_table();
    for text in [
        "r.db('test').grant('ann', {read: true, write: true})",
        "r.table('t').update({ts: r.epochTime(0)})",
        "r.table('t').config().update({rollups: [{into: 'sums', time: 'ts', every: 1}]})",
        "r.table('t').config().update({views: [{into: 'total', query: `r.table('t').count()`}]})",
        "r.table('total').config().update({views: [{into: 'copy', query: `r.table('total').count()`}]})",
    ] {
        assert!(!ask(&mut admin, text).contains("first_error"), "{text}");
    }
    wait_for_rows(&mut admin, "sums", 1);
    ask(&mut admin, "r.table('sums').config().update({rollups: [{into: 'days', time: 'ts', every: 86400}]})");
    wait_for_rows(&mut admin, "days", 1);
    (fixture, admin, ann)
}

fn wait_for_rows(admin: &mut Connection, table: &str, rows: usize) {
    let end = Instant::now() + Duration::from_secs(60);
    while ask(admin, &format!("r.table('{table}').count()")) != format!("[{rows}]") {
        assert!(Instant::now() < end, "`{table}` is not filled");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Those of [`DERIVED`] that a user is refused.
fn closed_tables(user: &mut Connection) -> Vec<&'static str> {
    let is_closed = |table: &&str| {
        ask(user, &format!("r.table('{table}').count()")).contains("required `read` permission")
    };
    DERIVED.into_iter().filter(is_closed).collect()
}

#[test]
fn rollups_and_views_follow_the_permissions_of_their_sources() {
    let (fixture, mut admin, mut ann) = with_derived_tables();
    assert!(closed_tables(&mut ann).is_empty());
    let mut follower = connect(&fixture, "ann");
    let mut feed = follower.cursor(&Term::db("test").table_of("days").changes().start()).expect("a feed");

    ask(&mut admin, "r.table('t').grant('ann', {read: false})");
    assert_eq!(closed_tables(&mut ann), DERIVED);
    assert!(feed.fetch().expect_err("it ends").to_string().contains("`read` permission"));
    let write = "r.table('sums').delete({returnChanges: true})";
    assert!(ask(&mut ann, write).contains("permission"));
    assert_eq!(ask(&mut admin, "r.table('days').info()('closed_to')"), r#"[["ann"]]"#);

    // A grant opens its table and what is derived from that.
    ask(&mut admin, "r.table('sums').grant('ann', {read: true})");
    assert_eq!(closed_tables(&mut ann), ["total", "copy"]);
    ask(&mut admin, "r.table('t').grant('ann', {read: null})");
    assert!(closed_tables(&mut ann).is_empty());
}

#[test]
fn rollups_and_views_stay_closed_without_their_source() {
    for change in ["r.table('t').config().update({rollups: null, views: null})", "r.tableDrop('t')"] {
        let (_fixture, mut admin, mut ann) = with_derived_tables();
        ask(&mut admin, "r.table('t').grant('ann', {read: false})");
        let changed = ask(&mut ann, change);
        assert!(changed.contains("\"replaced\":1") || changed.contains("tables_dropped"), "{changed}");
        assert_eq!(closed_tables(&mut ann), DERIVED, "{change}");
    }
}

#[test]
fn dropping_a_target_does_not_open_a_rollup() {
    let (_fixture, mut admin, mut ann) = with_derived_tables();
    ask(&mut admin, "r.table('t').grant('ann', {read: false})");
    assert!(ask(&mut ann, "r.tableDrop('sums')").contains("tables_dropped"));
    ask(&mut admin, "r.table('t').insert({ts: r.epochTime(1)})");
    wait_for_rows(&mut admin, "sums", 2);
    assert_eq!(closed_tables(&mut ann), DERIVED);
}

#[test]
fn the_function_of_an_index_needs_a_permission() {
    for (granted, is_shown) in [(&[][..], false), (&["read"], true), (&["config"], true)] {
        let fixture = Fixture::start();
        prepare(&mut connect(&fixture, "admin"), granted);
        let status = ask(&mut connect(&fixture, "ann"), "r.table('t').indexStatus()");
        assert_eq!(
            ["\"function\"", "\"query\""].map(|field| status.contains(field)),
            [is_shown; 2],
            "{status}"
        );
    }
}

fn connect(fixture: &Fixture, user: &str) -> Connection {
    Connection::open(&Options::new("127.0.0.1", fixture.port).with_user(user, "")).expect("connects")
}

/// Runs a query until its first batch, because changefeeds have no end.
fn run(connection: &mut Connection, query: &Term) -> Result<Vec<Datum>, ClientError> {
    let mut cursor = connection.cursor(&query.start())?;
    Ok(cursor.buffered().collect())
}

/// Creates a table with a document and a geospatial index, and a user with some permissions on it.
fn prepare(admin: &mut Connection, granted: &[&str]) {
    let table = Term::db("test").table_of("t");
    let users = Term::db("rethinkdb").table_of("users");
    let user = Datum::object([("id", Datum::from("ann")), ("password", Datum::Bool(false))]);
    let rights = Datum::object(granted.iter().map(|right| (*right, Datum::Bool(true))));
    for term in [
        Term::db("test").table_create("t"),
        table.insert(Datum::object([("id", 1)].map(|(name, id)| (name, Datum::from(id))))),
        call(T::IndexCreate, &[table.clone(), "where".into()]).option("geo", true),
        table.index_wait(),
        users.insert(user),
        call(T::Grant, &[table.clone(), "ann".into(), rights.into()]),
    ] {
        admin.run(&term.start()).unwrap_or_else(|error| panic!("{}: {error}", term.wire()));
    }
}

#[test]
fn a_table_can_be_dropped_without_reading_it() {
    let (fixture, ..) = with_closed_table();
    assert!(fixture.did("table drop test.t --yes -u ann").contains("Dropped"));
}

#[test]
fn config_on_a_table_suffices_to_rename_and_drop_it() {
    let fixture = Fixture::start();
    prepare(&mut connect(&fixture, "admin"), &["config"]);
    let mut ann = connect(&fixture, "ann");
    assert_eq!(ask(&mut ann, "r.table('t').config().update({name: 'u'})('replaced')"), "[1]");
    assert_eq!(ask(&mut ann, "r.table('u').config().delete()('deleted')"), "[1]");
}

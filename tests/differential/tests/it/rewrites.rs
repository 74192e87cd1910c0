//! The planner changes no answer: for `admin`, under row rules and in transactions, on one server and on partitions.
//! Nor does it read much more than the query as it is written.

use std::sync::atomic::{AtomicBool, Ordering};

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use photondb_differential::rewrites::{change, early, judge, setup};
use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_server::limits::QUERIES_PER_LESSON;
use photondb_test_support::{PartitionedCluster, Server, ServerOptions};

use crate::agreement::number;
use crate::rules::WIDE_LIMITS;

/// The rules hide a twentieth of the posts, and sometimes the one with unusual values.
const ACCESS: [&str; 3] = [
    "r.db('rethinkdb').table('users').insert({id: 'reader', password: false, role: 'user'})",
    r#"r.table('posts').config().update({rules: {read: [{where: '(auth, row) => row("score").gt(4)'}]}})"#,
    r#"r.table('users').config().update({rules: {read: [{where: '(auth, row) => row("age").ne(5)'}]}})"#,
];
const QUERIES_PER_CHANGE: u64 = 5;

fn connect(port: u16, user: &str) -> Connection {
    let options = Options { host: "127.0.0.1".to_owned(), port, user: user.to_owned(), ..Options::default() };
    Connection::open(&options).expect("a connection")
}

fn run(connection: &mut Connection, text: &str, options: &str) -> Result<String, String> {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    let term = String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text");
    let rows = connection.run(format!("[1,{term},{{{options}}}]").as_bytes());
    rows.map(|rows| Term::from(Datum::array(rows)).wire().to_owned()).map_err(|error| format!("{error:?}"))
}

fn compare(port: u16, first_seed: u64, count: u64) {
    let mut admin = connect(port, "admin");
    let write = |admin: &mut Connection, query: &str| {
        let summary = run(admin, query, "").expect(query);
        assert!(!summary.contains("first_error"), "{query}: {summary}");
    };
    setup().iter().map(String::as_str).chain(ACCESS).for_each(|query| write(&mut admin, query));
    let mut reader = connect(port, "reader");

    // The sizes of partitions are reported with a delay, and small tables are not planned.
    let is_planned = (0..300).any(|_| {
        std::thread::sleep(std::time::Duration::from_millis(100));
        let plan = run(&mut admin, "r.table('users').max('city')", r#""explain":true"#).expect("a plan");
        plan.contains("rewrites")
    });
    assert!(is_planned);

    let first = number("PHOTONDB_DIFFERENTIAL_FIRST_SEED").unwrap_or(first_seed);
    let count = number("PHOTONDB_DIFFERENTIAL_QUERIES").unwrap_or(count);
    let (mut answered, mut reports) = (0, Vec::new());
    for seed in first..first + count {
        write(&mut admin, &change(seed / QUERIES_PER_CHANGE));
        let (connection, mode) = match seed % 4 {
            0 => (&mut reader, "single"),
            1 => (&mut admin, "serializable"),
            _ => (&mut admin, "single"),
        };
        let options = |without: &str| format!(r#""read_mode":"{mode}","without_rewrites":{without}"#);
        match judge(seed, &mut |query, without| run(connection, query, &options(without))) {
            Ok(has_answer) => answered += u64::from(has_answer),
            Err(report) => reports.push(report),
        }
    }
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
    assert!(answered * 2 > count, "only {answered} of {count} queries had an answer");
}

#[test]
#[ignore = "long run"]
fn rewrites_change_no_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let options =
        ServerOptions { arguments: WIDE_LIMITS.map(String::from).to_vec(), ..ServerOptions::default() };
    let server = Server::start_with(folder.path(), &options).expect("a server");
    compare(server.port(), 0, photondb_sample::size(300, 10_000, "queries"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn rewrites_change_no_answer_on_partitions() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = PartitionedCluster::start(folder.path(), "key", &WIDE_LIMITS).expect("a cluster");
    compare(cluster.port(), 100_000, photondb_sample::size(16, 500, "queries"));
}

/// Two users who see different posts.
const TWO_READERS: [&str; 3] = [
    "r.db('rethinkdb').table('users').insert(r.expr(['ann', 'bob']).map(id => ({id: id, password: false, role: 'user'})))",
    r#"r.table('posts').config().update({rules: {read: [{where:
        '(auth, row) => r.branch(auth("uid").eq("ann"), row("views").ne(3), row("id").mod(7).ne(0))'}]}})"#,
    r#"r.table('users').config().update({rules: {read: [{where: '(auth, row) => row("age").ne(5)'}]}})"#,
];
const AS_WRITTEN: &str = r#""without_rewrites":true"#;
/// Documents that the planner may read in advance for any query.
const FREE_READS: u64 = 300;

/// A server with the skewed tables, and the connections of `admin` and the two readers.
fn skewed(folder: &std::path::Path) -> (Server, [Connection; 3]) {
    let options =
        ServerOptions { arguments: WIDE_LIMITS.map(String::from).to_vec(), ..ServerOptions::default() };
    let server = Server::start_with(folder, &options).expect("a server");
    let mut admin = connect(server.port(), "admin");
    for query in early::setup().iter().map(String::as_str).chain(TWO_READERS) {
        let summary = run(&mut admin, query, "").expect(query);
        assert!(!summary.contains("first_error"), "{query}: {summary}");
    }

    let mut users = ["admin", "ann", "bob"].map(|user| connect(server.port(), user));
    let counts = users.each_mut().map(|user| run(user, "r.table('posts').count()", "").expect("a count"));
    assert!(counts[0] != counts[1] && counts[1] != counts[2], "{counts:?}");
    (server, users)
}

fn documents_read(admin: &mut Connection) -> u64 {
    let query = "r.db('rethinkdb').table('stats').filter(row => row('id')(0).eq('table_server'))
        .sum(row => row('query_engine')('read_docs_total'))";
    let total = run(admin, query, "").expect("statistics");
    total.rsplit('[').next().and_then(|last| last.trim_end_matches(']').parse().ok()).expect(&total)
}

#[test]
fn rewrites_read_little_more_than_the_written_query() {
    let folder = tempfile::tempdir().expect("a folder");
    let (server, mut users) = skewed(folder.path());
    let mut admin = connect(server.port(), "admin");

    let first = number("PHOTONDB_DIFFERENTIAL_FIRST_SEED").unwrap_or(0);
    let count = number("PHOTONDB_DIFFERENTIAL_QUERIES").unwrap_or(photondb_sample::size(24, 2000, "queries"));
    let mut saved = 0;
    let mut reports = Vec::new();
    for seed in first..first + count {
        // Different users share the plan of a shape. The first query has to make it, and the second one finds it.
        for (turn, query) in early::queries(seed).iter().enumerate() {
            let user = &mut users[(seed as usize + turn) % 3];
            let [(expected, written), (found, planned)] = [AS_WRITTEN, ""].map(|options| {
                let before = documents_read(&mut admin);
                (run(user, query, options), documents_read(&mut admin) - before)
            });
            if found != expected || planned > 2 * written + FREE_READS {
                reports.push(format!(
                    "seed {seed}: {query}\nwritten {written}: {expected:?}\nplanned {planned}: {found:?}"
                ));
            }
            saved += u64::from(2 * planned < written);

            // A full cache admits only some new shapes.
            for _ in 0..if turn == 0 && planned < FREE_READS { QUERIES_PER_LESSON } else { 0 } {
                assert_eq!(run(user, query, ""), found, "seed {seed}: {query}");
            }
        }
    }
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
    assert!(saved * 10 >= count, "the planner saved work in only {saved} queries");
}

#[test]
fn rewrites_change_no_answer_while_indexes_are_dropped() {
    let folder = tempfile::tempdir().expect("a folder");
    let (server, mut users) = skewed(folder.path());
    let mut admin = connect(server.port(), "admin");
    let is_done = AtomicBool::new(false);

    let mut reports = Vec::new();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let indexes = early::UNNAMED_INDEXES.into_iter().cycle();
            for (name, options) in indexes.take_while(|_| !is_done.load(Ordering::Relaxed)) {
                for step in [
                    format!("indexDrop('{name}')"),
                    format!("indexCreate('{name}'{options})"),
                    "indexWait()".to_owned(),
                ] {
                    run(&mut admin, &format!("r.table('posts').{step}"), "").expect(&step);
                }
            }
        });
        for seed in 0..photondb_sample::size(12, 2000, "queries") {
            let [query, _] = early::queries(seed);
            let [expected, found] =
                [AS_WRITTEN, ""].map(|options| run(&mut users[seed as usize % 3], &query, options));
            if found != expected {
                reports.push(format!("seed {seed}: {query}\nexpected {expected:?}\nfound    {found:?}"));
            }
        }
        is_done.store(true, Ordering::Relaxed);
    });
    assert!(reports.is_empty(), "{}", reports.join("\n\n"));
}

//! The planner changes no answer: for `admin`, under row rules and in transactions, on one server and on partitions.

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use photondb_differential::rewrites::{change, judge, setup};
use photondb_reql::encode;
use photondb_reql::text::TextQuery;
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
fn rewrites_change_no_answer() {
    let folder = tempfile::tempdir().expect("a folder");
    let options =
        ServerOptions { arguments: WIDE_LIMITS.map(String::from).to_vec(), ..ServerOptions::default() };
    let server = Server::start_with(folder.path(), &options).expect("a server");
    compare(server.port(), 0, photondb_sample::size(300, 10_000, "queries"));
}

#[test]
#[ignore = "needs a cluster"]
fn rewrites_change_no_answer_on_partitions() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = PartitionedCluster::start(folder.path(), "key", &WIDE_LIMITS).expect("a cluster");
    compare(cluster.port(), 100_000, photondb_sample::size(16, 500, "queries"));
}

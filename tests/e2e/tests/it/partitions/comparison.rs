//! Random scripts of definitions, writes and savepoints give the same answers on a partitioned and on an ordinary table.

use fastrand::Rng;
use photondb_test_support::{Server, ServerOptions};
use postgres::{Client, NoTls, SimpleQueryMessage};

const SCRIPTS: u64 = 300;
const SAMPLE_SCRIPTS: u64 = 2;
const STATEMENTS: usize = 25;
const PLACEMENT: &str = "WITH (partition = 'key', shards = 2, replicas = 1)";

/// The rows and the count of a statement, or its SQLSTATE. Which duplicate a message quotes depends on the order of the groups.
type Answer = Result<Vec<String>, String>;

fn answer(client: &mut Client, statement: &str) -> Answer {
    let describe = |message| match message {
        SimpleQueryMessage::Row(row) => {
            Some(format!("{:?}", Vec::from_iter((0..row.len()).map(|at| row.get(at)))))
        }
        SimpleQueryMessage::CommandComplete(count) => Some(count.to_string()),
        _ => None,
    };
    match client.simple_query(statement) {
        Ok(messages) => Ok(messages.into_iter().filter_map(describe).collect()),
        Err(error) => Err(error.code().unwrap_or_else(|| panic!("{statement}: {error:?}")).code().to_owned()),
    }
}

/// Two sessions, each in a database of its own with a table `t`.
struct Pair {
    ordinary: Client,
    partitioned: Client,
    script: Vec<String>,
}

impl Pair {
    fn connect(server: &Server) -> Self {
        let port = server.postgres_port().expect("SQL is on");
        let connect = |database: &str| {
            let address = format!("host=127.0.0.1 port={port} user=admin dbname={database}");
            let mut client = Client::connect(&address, NoTls).expect("it connects");
            client.batch_execute("SET statement_timeout = '120s'").expect("a timeout");
            client
        };
        let mut ordinary = connect("test");
        ordinary.batch_execute("CREATE DATABASE parts").expect("a database");

        // It keeps the groups running from one script to the next.
        let mut partitioned = connect("parts");
        partitioned
            .batch_execute(&format!("CREATE TABLE anchor (id int PRIMARY KEY) {PLACEMENT}"))
            .expect("a table");
        Self { ordinary, partitioned, script: Vec::new() }
    }

    /// Returns whether the statement has succeeded.
    fn run(&mut self, statement: &str) -> bool {
        self.script.push(statement.to_owned());
        let expected = answer(&mut self.ordinary, statement);
        assert_eq!(answer(&mut self.partitioned, statement), expected, "after\n{}", self.script.join(";\n"));
        expected.is_ok()
    }

    fn begin_script(&mut self, seed: u64) {
        self.script = vec![format!("-- seed {seed}")];
        self.run("DROP TABLE IF EXISTS t, notes");

        let create = "CREATE TABLE t (id int PRIMARY KEY, a int, b int)";
        self.ordinary.batch_execute(create).expect("a table");
        self.partitioned.batch_execute(&format!("{create} {PLACEMENT}")).expect("a partitioned table");
        assert!(self.run("INSERT INTO t SELECT n, n, n % 3 FROM generate_series(1, 6) n"));
    }

    /// The columns besides `id`, which all hold numbers.
    fn columns(&mut self) -> Vec<String> {
        let statement = self.ordinary.prepare("SELECT * FROM t").expect("the table exists");
        statement
            .columns()
            .iter()
            .map(|column| column.name().to_owned())
            .filter(|name| name != "id")
            .collect()
    }
}

/// No write depends on the order in which it visits its rows.
fn random_statement(random: &mut Rng, columns: &[String], new_name: &str) -> String {
    let column = &columns[random.usize(..columns.len())];
    let (id, value) = (random.u8(1..10), random.u8(..8));
    let name = format!("k{}", random.u8(..2));
    match random.u8(..24) {
        0..3 => format!("INSERT INTO t (id, {column}) VALUES ({id}, {value})"),
        3..5 => format!("UPDATE t SET {column} = {value} WHERE id = {id}"),
        5 => format!("UPDATE t SET {column} = id + 10"),
        6 | 7 => format!("DELETE FROM t WHERE id = {id}"),
        8 => format!("DELETE FROM t WHERE {column} = {value}"),
        9 | 10 => format!("SELECT id FROM t WHERE {column} = {value} ORDER BY id"),
        11 => format!("CREATE INDEX {name}_index ON t ({column})"),
        12 | 13 => format!("CREATE UNIQUE INDEX {name}_index ON t ({column})"),
        14 => format!("DROP INDEX IF EXISTS {name}_index"),
        15 => format!("ALTER TABLE t ADD CONSTRAINT {name} UNIQUE ({column})"),
        16 => format!("ALTER TABLE t DROP CONSTRAINT IF EXISTS {name}"),
        17 => format!("ALTER TABLE t ADD {new_name} int DEFAULT {value}"),
        18 if columns.len() > 1 => format!("ALTER TABLE t DROP {column}"),
        18 | 19 => format!("ALTER TABLE t RENAME {column} TO {new_name}"),
        20 => format!("ALTER TABLE t ALTER {column} TYPE bigint USING {column} + 1"),
        21 => format!("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, {column})"),
        22 => "CREATE TABLE IF NOT EXISTS notes (id int PRIMARY KEY)".to_owned(),
        _ => "SELECT * FROM t ORDER BY t::text".to_owned(),
    }
}

fn run_script(pair: &mut Pair, seed: u64) {
    let mut random = Rng::with_seed(seed);
    pair.begin_script(seed);

    // The number of savepoints, while a transaction is open.
    let mut savepoints: Option<u8> = None;
    for number in 0..STATEMENTS {
        let control = match (savepoints, random.u8(..20)) {
            (None, 0..14) => Some(("BEGIN".to_owned(), Some(0))),
            (Some(count), 0..6) => Some((format!("SAVEPOINT s{count}"), Some(count + 1))),
            (Some(count @ 1..), 6..9) => {
                let kept = random.u8(..count);
                Some((format!("ROLLBACK TO s{kept}"), Some(kept + 1)))
            }
            (Some(_), 9..12) => Some(("COMMIT".to_owned(), None)),
            (Some(_), 12) => Some(("ROLLBACK".to_owned(), None)),
            _ => None,
        };
        if let Some((statement, next)) = control {
            assert!(pair.run(&statement), "{}", pair.script.join(";\n"));
            savepoints = next;
        }

        let statement = random_statement(&mut random, &pair.columns(), &format!("c{number}"));
        if !pair.run(&statement) {
            savepoints = savepoints.filter(|count| *count > 0);
            pair.run(
                &savepoints.map_or("ROLLBACK".to_owned(), |count| format!("ROLLBACK TO s{}", count - 1)),
            );
        }
    }

    pair.run("COMMIT");
    assert!(pair.run("SELECT * FROM t ORDER BY t::text"));
    assert!(pair.run("SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY indexname"));
}

/// A rollback removes new columns in the background. The next transaction of its session must not meet them.
fn check_write_after_rollback(pair: &mut Pair) {
    pair.begin_script(0);
    for client in [&mut pair.ordinary, &mut pair.partitioned] {
        client
            .batch_execute("BEGIN; ALTER TABLE t RENAME a TO c; ALTER TABLE t ADD d int DEFAULT 4")
            .expect("altered");
        client.batch_execute("ROLLBACK; BEGIN; DELETE FROM t WHERE id = 4").expect("deleted");
    }
    assert!(pair.run("SELECT * FROM t ORDER BY id") && pair.run("COMMIT"));
}

#[test]
fn a_partitioned_table_answers_like_an_ordinary_one() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["--postgres-port=0", "--cluster-timeout-factor=3"].map(str::to_owned).into();
    let options = ServerOptions { arguments, ..ServerOptions::default() };
    let (server, _) = Server::found_cluster(&folder.path().join("one"), &options).expect("a cluster");

    let mut pair = Pair::connect(&server);
    check_write_after_rollback(&mut pair);

    let first = photondb_sample::seed();
    for number in 0..photondb_sample::size(SAMPLE_SCRIPTS, SCRIPTS, "scripts") {
        run_script(&mut pair, first.wrapping_add(number));
    }
}

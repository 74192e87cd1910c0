//! Three sessions that take turns. Who waits, and what each one gets, is recorded from PostgreSQL.

use std::fmt::Write;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use photondb_sql::{PhotonDb, Postgres, is_blessing};
use postgres::Client;

use super::{run, state, try_run};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/interleavings.txt");

const TABLES: &str = "DROP TABLE IF EXISTS child, t; CREATE TABLE t (id int PRIMARY KEY, n int, word text UNIQUE);
    CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t); INSERT INTO t VALUES (1, 0, 'a'), (2, 0, 'b')";

/// A connection on a thread of its own.
struct Session {
    process_id: String,
    statements: Sender<String>,
    answers: Receiver<String>,
    is_waiting: bool,
}

impl Session {
    fn new(mut client: Client) -> Self {
        let process_id = run(&mut client, "SELECT pg_backend_pid()");
        let (statements, received) = channel::<String>();
        let (sender, answers) = channel();
        std::thread::spawn(move || {
            let answer =
                |sql: String| try_run(&mut client, &sql).unwrap_or_else(|error| state(&error).to_owned());
            received.into_iter().map(answer).try_for_each(|answer| sender.send(answer))
        });
        Self { process_id, statements, answers, is_waiting: false }
    }

    /// The answer to its statement, or `None` once that has been waiting for longer than the search for a deadlock takes.
    fn settle(&mut self, observer: &mut Client) -> Option<String> {
        let mut blocked_rounds = 0;
        while blocked_rounds < 2 {
            if let Ok(answer) =
                self.answers.recv_timeout(Duration::from_millis(if blocked_rounds > 0 { 50 } else { 2 }))
            {
                self.is_waiting = false;
                return Some(answer);
            }
            let is_blocked = run(observer, &format!("SELECT pg_blocking_pids({})", self.process_id)) != "{}";
            blocked_rounds = if is_blocked { blocked_rounds + 1 } else { 0 };
        }
        self.is_waiting = true;
        None
    }
}

struct Stage {
    observer: Client,
    sessions: [Session; 3],
    transcript: String,
}

impl Stage {
    fn new(connect: &dyn Fn() -> Client) -> Self {
        let mut observer = connect();
        run(&mut observer, TABLES);
        Self { observer, sessions: [(); 3].map(|()| Session::new(connect())), transcript: String::new() }
    }

    /// Notes a statement with its answer, and those of the sessions that it lets go on.
    fn step(&mut self, who: usize, sql: &str) {
        self.sessions[who].statements.send(sql.to_owned()).expect("the session runs");
        let answer = self.sessions[who].settle(&mut self.observer).unwrap_or("waits".to_owned());
        let mut line = format!("{who}> {sql} => {answer}");
        for other in (0..3).filter(|other| *other != who) {
            if let Some(answer) = self.sessions[other]
                .is_waiting
                .then(|| self.sessions[other].settle(&mut self.observer))
                .flatten()
            {
                write!(line, " [{other}: {answer}]").expect("written");
            }
        }
        writeln!(self.transcript, "{}", line.trim_end()).expect("written");
    }

    fn finish(mut self) -> String {
        assert!(self.sessions.iter().all(|session| !session.is_waiting), "{}", self.transcript);
        for session in &mut self.sessions {
            session
                .statements
                .send("ROLLBACK; SELECT pg_advisory_unlock_all()".to_owned())
                .expect("the session runs");
            session.settle(&mut self.observer);
        }
        self.transcript
    }
}

/// Runs each paragraph with new tables and sessions, and returns the text with the answers.
fn play(scripts: &str, connect: &dyn Fn() -> Client) -> String {
    let paragraph = |script: &str| {
        let mut stage = Stage::new(connect);
        for line in script.lines() {
            match line.split_once("> ").and_then(|(who, rest)| Some((who.parse().ok()?, rest))) {
                Some((who, rest)) => stage.step(who, rest.split(" =>").next().unwrap_or(rest)),
                None => writeln!(stage.transcript, "{line}").expect("written"),
            }
        }
        stage.finish()
    };
    scripts.split("\n\n").map(paragraph).collect::<Vec<_>>().join("\n")
}

fn connect_to(postgres: &Postgres) -> Client {
    let mut client = postgres.connect();
    run(&mut client, "SET deadlock_timeout = 5");
    client
}

#[test]
fn waits_and_answers_are_those_recorded_from_postgres() {
    let mut scripts = std::fs::read_to_string(SCRIPTS).expect("the scripts");
    if is_blessing() {
        let postgres = Postgres::start();
        scripts = play(&scripts, &|| connect_to(&postgres));
        std::fs::write(SCRIPTS, &scripts).expect("the file is writable");
    }
    let database = PhotonDb::start();
    let played = play(&scripts, &|| database.connect());
    let pairs = scripts.split("\n\n").zip(played.split("\n\n"));
    let different = pairs.filter(|(expected, found)| expected != found);
    assert_eq!(
        different.inspect(|(expected, found)| println!("{expected}\nbut found\n{found}\n")).count(),
        0
    );
}

/// Lets two sessions run random statements on single rows.
fn improvise(seed: u64, connect: &dyn Fn() -> Client) -> String {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut stage = Stage::new(connect);
    (0..2).for_each(|who| stage.step(who, "BEGIN; SAVEPOINT s"));
    for _ in 0..16 {
        let (id, amount, who) = (random.u8(1..4), random.u8(1..9), random.usize(0..2));
        let sql = match random.u8(0..11) {
            0 | 1 => format!("UPDATE t SET n = n + {amount} WHERE id = {id} RETURNING n"),
            2 => format!(
                "INSERT INTO t VALUES ({id}, {amount}) ON CONFLICT (id) DO UPDATE SET n = t.n + 1 RETURNING n"
            ),
            3 => format!("INSERT INTO t VALUES ({id}, {amount}) ON CONFLICT DO NOTHING RETURNING n"),
            4 => format!("SELECT n FROM t WHERE id = {id} FOR UPDATE"),
            5 => "SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED".to_owned(),
            6 => format!("SELECT n FROM t WHERE id = {id} FOR SHARE"),
            7 => "SELECT id, n FROM t ORDER BY id".to_owned(),
            8 => "ROLLBACK TO s".to_owned(),
            _ => "COMMIT; BEGIN; SAVEPOINT s".to_owned(),
        };
        stage.step(if stage.sessions[who].is_waiting { 1 - who } else { who }, &sql);
    }
    let first = usize::from(stage.sessions[0].is_waiting);
    [first, 1 - first].into_iter().for_each(|who| stage.step(who, "COMMIT"));
    stage.step(2, "SELECT id, n FROM t ORDER BY id");
    stage.finish()
}

#[test]
#[ignore = "long run; needs PostgreSQL"]
fn random_turns_agree_with_a_running_postgres() {
    let (database, postgres) = (PhotonDb::start(), Postgres::start());
    let first = photondb_sample::seed();
    let differs = |seed: &u64| {
        let (expected, found) =
            (improvise(*seed, &|| connect_to(&postgres)), improvise(*seed, &|| database.connect()));
        (expected != found).then(|| println!("seed {seed}\n{expected}\nbut found\n{found}")).is_some()
    };
    assert_eq!((0..100).map(|round| first.wrapping_add(round)).filter(differs).count(), 0);
}

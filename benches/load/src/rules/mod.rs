//! Measures what row rules, tokens and changefeeds cost, beside the same work without them and in PostgreSQL.

mod feeds;
mod paused_reader;
mod reads;
mod tokens;

use photondb_client::{Connection, Options, Term};
use photondb_datum::Datum;
use photondb_test_support::{Server, ServerOptions};
use tempfile::TempDir;

use crate::cost::{Case, Cost, check, medians};
use crate::error::LoadError;
use crate::postgres::Postgres;
use crate::process::Processes;
use crate::run::Plan;

/// The clients are one user, who needs more than a real one may use.
const LIMITS: [&str; 2] = ["--restricted-rate=100000000", "--restricted-concurrency=1000"];
const PASSWORD: &str = "the password of a benchmark";

/// A server with a table of notes, which belong to their authors.
struct Notes {
    server: Server,
    processes: Option<Processes>,
    _folder: TempDir,
}

fn notes() -> Term {
    Term::table("notes")
}

fn uid(user: u64) -> String {
    format!("u{user}")
}

impl Notes {
    /// Starts a server with some notes, whose authors take turns.
    fn start(count: u64, authors: u64) -> Result<Self, LoadError> {
        let folder = tempfile::tempdir()?;
        let options =
            ServerOptions { arguments: LIMITS.map(str::to_owned).to_vec(), http: true, ..Default::default() };
        let server = Server::start_with(&folder.path().join("data"), &options)?;
        let started = Self { processes: Processes::new(vec![server.process_id()]), server, _folder: folder };
        let mut connection = Connection::open(&started.options())?;
        connection.run(&Term::db("test").table_create("notes").start())?;
        let rules = Datum::object([("rules", Datum::object([("owner", Datum::from("author"))]))]);
        started
            .run(&system("table_config").filter(Term::object(&[("name", "notes".into())])).update(rules))?;
        let note = |id: u64| {
            let (author, text) = (uid(id % authors), format!("The text of note {id}"));
            Datum::object([
                ("id", Datum::Number(id as f64)),
                ("author", author.as_str().into()),
                ("text", text.as_str().into()),
            ])
        };
        for first in (0..count).step_by(1000) {
            let insert = notes().insert(Datum::array((first..count.min(first + 1000)).map(note)));
            check(&connection.run(&insert.option("durability", "soft").start())?)?;
        }
        Ok(started)
    }

    /// The options for connections of `admin`.
    fn options(&self) -> Options {
        Options::new("127.0.0.1", self.server.port())
    }

    fn run(&self, query: &Term) -> Result<(), LoadError> {
        check(&Connection::open(&self.options())?.run(&query.start())?)
    }

    /// Creates a user, and returns the options for its connections.
    fn add_user(&self, name: &str, role: &str) -> Result<Options, LoadError> {
        let user =
            [("id", name), ("password", PASSWORD), ("role", role)].map(|(field, text)| (field, text.into()));
        self.run(&system("users").insert(Term::object(&user)))?;
        Ok(self.options().with_user(name, PASSWORD))
    }
}

fn system(table: &str) -> Term {
    Term::db("rethinkdb").table_of(table)
}

/// Runs cases in turns, and prints their costs with the ratio of the first one to each other.
fn print_comparison(work: &str, cases: &[Case<'_>]) -> Result<(), LoadError> {
    let mut first = None;
    for ((name, _), Cost { per_second, cpu_us }) in cases.iter().zip(medians(cases)?) {
        let ratio = first.map_or_else(String::new, |first: f64| format!("{:>14.2}", first / cpu_us));
        println!("{:<52}{per_second:>14.0}{cpu_us:>12.1}{ratio}", format!("{work}, {name}"));
        first.get_or_insert(cpu_us);
    }
    Ok(())
}

fn print_heading() {
    println!("{:<52}{:>14}{:>12}{:>14}", "work", "operations/s", "CPU µs/op", "first / this");
}

/// Starts servers, and prints the costs of rules in reads, and of tokens.
pub fn compare(plan: &Plan, postgres: Option<&Postgres>) -> Result<(), LoadError> {
    print_heading();
    reads::compare(plan, postgres)?;
    tokens::compare(plan)
}

/// Starts servers, and prints the costs of changefeeds. `users` is the number of users who have one.
pub fn compare_feeds(plan: &Plan, users: u64) -> Result<(), LoadError> {
    print_heading();
    feeds::compare(plan, users)?;
    paused_reader::measure(plan.documents)
}

//! The databases whose rules are tested: in this process, or behind a driver port.

use std::sync::Arc;
use std::time::Duration;

use photondb::{Cursor, Database, RunError};
use photondb_client::{ClientError, Connection, Options, Term};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_reql::TermType;

use crate::judge::{Answer, answer};
use crate::world::{TABLES, table_creation};

/// The restricted user, who has no password.
pub const USER: &str = "ann";
/// Far longer than any change takes to arrive.
const PATIENCE: Duration = Duration::from_secs(60);

/// A database with the user [`USER`].
pub trait Subject {
    /// Runs a query as `admin`.
    fn administer(&mut self, term: &Term) -> Answer;

    /// Runs a query as the user.
    fn run(&mut self, term: &Term) -> Answer;

    /// Opens a changefeed as the user.
    fn follow(&mut self, term: &Term) -> Result<Box<dyn Feed + '_>, ReqlError>;

    /// Whether several groups store its tables.
    fn is_partitioned(&self) -> bool {
        false
    }
}

/// An open changefeed.
pub trait Feed {
    /// Runs a query as `admin`.
    fn administer(&mut self, term: &Term) -> Answer;

    /// The next row or the final error. Only waits if `is_expected`.
    fn next(&mut self, is_expected: bool) -> Option<Result<Datum, ReqlError>>;
}

/// Creates the tables and the user.
pub fn prepare(subject: &mut dyn Subject) -> Result<(), ReqlError> {
    let members = Term::table("members");
    let user = Term::object(&[("id", USER.into()), ("password", false.into()), ("role", "user".into())]);
    let more = [
        Term::db("test").table_create("members"),
        members.index_create("user"),
        members.index_wait(),
        Term::db("rethinkdb").table_of("users").insert(user),
    ];
    let mut steps = TABLES.into_iter().flat_map(table_creation).chain(more);
    steps.try_for_each(|term| subject.administer(&term).map(drop))
}

/// A database in this process.
#[derive(Clone)]
pub struct Embedded {
    /// The database.
    pub database: Arc<Database>,
    /// The user whose queries are compared.
    pub user: &'static str,
}

impl Subject for Embedded {
    fn administer(&mut self, term: &Term) -> Answer {
        answer(self.database.run(term.wire()))
    }

    fn run(&mut self, term: &Term) -> Answer {
        answer(self.database.session(self.user).and_then(|session| session.run(term.wire())))
    }

    fn follow(&mut self, term: &Term) -> Result<Box<dyn Feed + '_>, ReqlError> {
        let cursor = self.database.session(self.user).and_then(|session| session.query(term.wire()));
        Ok(Box::new((cursor.map_err(run_error)?, self)))
    }
}

impl Feed for (Cursor, &mut Embedded) {
    fn administer(&mut self, term: &Term) -> Answer {
        self.1.administer(term)
    }

    fn next(&mut self, is_expected: bool) -> Option<Result<Datum, ReqlError>> {
        let timeout = if is_expected { PATIENCE } else { Duration::ZERO };
        Some(self.0.next_within(timeout)?.map_err(run_error))
    }
}

fn run_error(error: RunError) -> ReqlError {
    answer(Err(error)).expect_err("an error stays one")
}

/// A server.
pub struct Remote {
    admin: Connection,
    port: u16,
    user_name: &'static str,
    /// Opened when the user exists.
    user: Option<Connection>,
    is_partitioned: bool,
}

impl Remote {
    /// Connects to a driver port of this machine.
    pub fn connect(port: u16) -> Result<Self, ReqlError> {
        Self::connect_as(port, USER)
    }

    /// The same with another user than [`USER`].
    pub fn connect_as(port: u16, user_name: &'static str) -> Result<Self, ReqlError> {
        Ok(Self { admin: connect(port, "admin")?, port, user_name, user: None, is_partitioned: false })
    }

    /// Declares that the server partitions its tables.
    pub fn partitioned(self) -> Self {
        Self { is_partitioned: true, ..self }
    }

    fn connections(&mut self) -> Result<(&mut Connection, &mut Connection), ReqlError> {
        let user = self.user.take().map_or_else(|| connect(self.port, self.user_name), Ok)?;
        Ok((&mut self.admin, self.user.insert(user)))
    }
}

fn connect(port: u16, user: &str) -> Result<Connection, ReqlError> {
    let (host, user) = ("127.0.0.1".to_owned(), user.to_owned());
    let options = Options { host, port, user, read_timeout: Some(PATIENCE), ..Options::default() };
    Connection::open(&options).map_err(client_error)
}

impl Subject for Remote {
    fn administer(&mut self, term: &Term) -> Answer {
        self.admin.run(&term.start()).map_err(client_error)
    }

    fn run(&mut self, term: &Term) -> Answer {
        self.connections()?.1.run(&term.start()).map_err(client_error)
    }

    fn follow(&mut self, term: &Term) -> Result<Box<dyn Feed + '_>, ReqlError> {
        let (admin, user) = self.connections()?;
        Ok(Box::new((user.cursor(&term.start()).map_err(client_error)?, admin)))
    }

    fn is_partitioned(&self) -> bool {
        self.is_partitioned
    }
}

impl Feed for (photondb_client::Cursor<'_>, &mut Connection) {
    fn administer(&mut self, term: &Term) -> Answer {
        self.1.run(&term.start()).map_err(client_error)
    }

    fn next(&mut self, is_expected: bool) -> Option<Result<Datum, ReqlError>> {
        match is_expected {
            true => Some(Iterator::next(&mut self.0)?.map_err(client_error)),
            // A row that arrives later is found in place of the next expected one.
            false => None,
        }
    }
}

fn client_error(error: ClientError) -> ReqlError {
    match error {
        ClientError::Query(error) => error,
        other => ReqlError::internal(other.to_string()),
    }
}

/// A query that replaces the rules of a table.
pub(super) fn set_rules(table: &str, rules: Datum) -> Term {
    let rules = Term::call(TermType::Literal, &[rules.into()], &[]);
    Term::call(TermType::Config, &[Term::table(table)], &[]).update(Term::object(&[("rules", rules)]))
}

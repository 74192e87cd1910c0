//! A database in memory that can be cut off, and shortcuts for schemas.

use std::cell::Cell;

use photondb::{Database, DatabaseOptions, Datum, RunError, Term};
use photondb_restore::{Cause, Server};
use photondb_schema::{DataLoss, Files, Plan, Progress, Schema, SchemaError, SqlRunner, default_databases};

pub struct Fixture(pub Database);

/// A client that dies when it has used up its queries, if they are counted.
struct Client<'a> {
    database: &'a Database,
    queries_left: &'a Cell<Option<usize>>,
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    message: String,
    cause: Cause,
}

impl Server for Client<'_> {
    type Error = Failure;

    fn run(&mut self, term: &Term) -> Result<Datum, Failure> {
        if self.queries_left.get() == Some(0) {
            return Err(Failure { message: "killed".to_owned(), cause: Cause::Fatal });
        }
        self.queries_left.set(self.queries_left.get().map(|left| left - 1));

        match self.database.run_term(term) {
            Ok(mut values) => Ok(values.remove(0)),
            Err(RunError::Query(error)) => {
                let cause = Cause::of_query(error.kind, error.reason);
                Err(Failure { message: error.message, cause })
            }
            Err(error) => panic!("{error}"),
        }
    }

    fn cause(error: &Failure) -> Cause {
        error.cause
    }

    fn refusal(message: String) -> Failure {
        Failure { message, cause: Cause::Other }
    }
}

impl Fixture {
    /// Has no databases, and the users `ann` and `bob`.
    pub fn new() -> Self {
        let fixture = Self(Database::open(&DatabaseOptions::in_memory()).expect("opens"));
        fixture.run("r.dbList().filter(name => name.eq('test')).forEach(name => r.dbDrop(name))");
        fixture.run("r.db('rethinkdb').table('users').insert([{id: 'ann', password: false}, {id: 'bob', password: false}])");
        fixture
    }

    pub fn with(files: &Files) -> Self {
        let fixture = Self::new();
        fixture.apply(files, DataLoss::Refused).unwrap_or_else(|error| panic!("{error}\n{}", shown(files)));
        fixture
    }

    #[track_caller]
    pub fn run(&self, query: &str) -> Datum {
        let value = self.0.run(query).unwrap_or_else(|error| panic!("{query}: {error}")).remove(0);
        assert_eq!(value.get("first_error"), None, "{query}");
        value
    }

    #[track_caller]
    pub fn json(&self, query: &str) -> String {
        photondb_datum::json::to_string(&self.run(query)).expect("is JSON")
    }

    pub fn plan(&self, files: &Files) -> Result<Plan, SchemaError<Failure>> {
        photondb_schema::plan(
            &mut Client { database: &self.0, queries_left: &Cell::new(None) },
            &schema(files),
        )
    }

    pub fn apply(&self, files: &Files, data_loss: DataLoss) -> Result<usize, SchemaError<Failure>> {
        let mut client = Client { database: &self.0, queries_left: &Cell::new(None) };
        photondb_schema::apply(&mut client, &mut no_sql, &schema(files), data_loss, &mut |_| {})
    }

    /// Applies files with a substitute for SQL, and returns the server's warnings.
    pub fn apply_with(
        &self,
        files: &Files,
        run_sql: &mut SqlRunner<'_, Failure>,
    ) -> Result<Vec<String>, SchemaError<Failure>> {
        let mut client = Client { database: &self.0, queries_left: &Cell::new(None) };
        let mut warnings = Vec::new();
        photondb_schema::apply(&mut client, run_sql, &schema(files), DataLoss::Allowed, &mut |progress| {
            if let Progress::Warning(_, warning) = progress {
                warnings.push(warning.to_owned());
            }
        })?;
        Ok(warnings)
    }

    /// Applies files until the steps have sent some queries. Returns whether that was before the last one.
    pub fn apply_until_killed(&self, files: &Files, data_loss: DataLoss, queries: usize) -> bool {
        let left = Cell::new(None);
        let mut client = Client { database: &self.0, queries_left: &left };
        let mut start_counting = |_: Progress<'_>| left.set(left.get().or(Some(queries)));
        match photondb_schema::apply(&mut client, &mut no_sql, &schema(files), data_loss, &mut start_counting)
        {
            Err(SchemaError::Step { error, .. } | SchemaError::Check { error, .. })
                if error.cause == Cause::Fatal =>
            {
                true
            }
            Ok(_) | Err(SchemaError::Server(Failure { cause: Cause::Fatal, .. })) => false,
            Err(error) => panic!("{error}\n{}", shown(files)),
        }
    }

    pub fn describe(&self) -> Schema {
        let mut client = Client { database: &self.0, queries_left: &Cell::new(None) };
        let databases = default_databases(&mut client).expect("lists");
        Schema::describe(&mut client, &databases).expect("describes")
    }

    pub fn describe_with_accounts(&self) -> Schema {
        let mut client = Client { database: &self.0, queries_left: &Cell::new(None) };
        self.describe().with_accounts(&mut client).expect("describes")
    }

    pub fn pull(&self) -> Files {
        self.describe().write()
    }
}

/// A server of the last release, which lacks pauses.
pub struct WithoutPauses<'a>(pub &'a Fixture);

impl Server for WithoutPauses<'_> {
    type Error = Failure;

    fn run(&mut self, term: &Term) -> Result<Datum, Failure> {
        if term.wire().contains("\"paused\"") {
            return Ok(Datum::object([("first_error", Datum::from("Unexpected key `paused`."))]));
        }
        Client { database: &self.0.0, queries_left: &Cell::new(None) }.run(term)
    }

    fn cause(error: &Failure) -> Cause {
        error.cause
    }

    fn refusal(message: String) -> Failure {
        Client::refusal(message)
    }
}

/// The database in memory has no SQL.
pub fn no_sql(_database: Option<&str>, _statement: &str) -> Result<(), Failure> {
    Err(Failure { message: "no SQL".to_owned(), cause: Cause::Other })
}

pub fn files(files: &[(&str, &str)]) -> Files {
    files.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect()
}

#[track_caller]
pub fn schema(files: &Files) -> Schema {
    Schema::read(files).unwrap_or_else(|mistake| panic!("{mistake}\n{}", shown(files)))
}

pub fn shown(files: &Files) -> String {
    files.iter().map(|(path, text)| format!("--- {path}\n{text}\n")).collect()
}

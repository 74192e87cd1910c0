//! Runs examples on a database with the sample tables.

use std::time::Duration;

use photondb::{Database, DatabaseOptions, Datum};
use photondb_datum::json;
use photondb_reql::text::TextQuery;
use photondb_reql::{GLOBAL_OPTARGS, TERMS, encode};

use crate::Error;
use crate::names::{camel_case, public};
use crate::source::{Example, Outcome};

/// How long the changefeed of an example may take for each change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);
/// Separates a query from the options of `run`.
const RUN_CALL: &str = ".run(conn, ";

/// A database with the tables of the examples.
pub(crate) struct Sample<'a> {
    setup: &'a [String],
    database: Database,
    is_changed: bool,
}

impl<'a> Sample<'a> {
    pub fn open(setup: &'a [String]) -> Result<Self, Error> {
        let database = Database::open(&DatabaseOptions::in_memory())?;
        let sample = Self { setup, database, is_changed: false };
        for query in setup {
            sample.answer(query)?;
        }
        Ok(sample)
    }

    /// Undoes the writes of earlier examples.
    pub fn restore(&mut self) -> Result<(), Error> {
        if self.is_changed {
            *self = Self::open(self.setup)?;
        }
        Ok(())
    }

    /// Runs an example. Returns the comment that follows it, if it has one.
    pub fn comment(&mut self, example: &Example) -> Result<Option<String>, Error> {
        let query = &example.query;
        self.wire(query)?;
        self.is_changed |=
            TERMS.iter().any(|info| info.effect.is_write() && query.contains(&format!(".{}(", info.method)));
        Ok(match &example.outcome {
            Outcome::Result => Some(self.answer(query)?),
            Outcome::Error => match self.answer(query) {
                Ok(result) => return Err(format!("expected an error, but the result is {result}").into()),
                Err(error) => {
                    Some(format!("Error: {}", error.to_string().lines().next().unwrap_or_default()))
                }
            },
            Outcome::Described(description) => Some(description.clone()),
            Outcome::NotRun => None,
        })
    }

    /// Runs a query and returns its result as JSON on one line.
    fn answer(&self, query: &str) -> Result<String, Error> {
        if query.contains(".changes(") {
            return Ok(json::to_string(&self.changes(query)?)?);
        }
        let rows = self.database.query(self.wire(query)?.as_bytes()).map_err(message)?;
        let is_sequence = rows.is_sequence();
        let mut rows = rows.collect::<Result<Vec<Datum>, _>>().map_err(message)?;
        let value = match rows.len() {
            1 if !is_sequence => rows.remove(0),
            _ => Datum::array(rows),
        };
        Ok(json::to_string(&value)?)
    }

    /// Converts a query, which may end in a call of `run` with options, to its wire form.
    fn wire(&self, query: &str) -> Result<String, Error> {
        let Some((query, options)) = query.strip_suffix(')').and_then(|rest| rest.split_once(RUN_CALL))
        else {
            return Ok(format!("[1,{}]", term(query)?));
        };
        let respell =
            |text: String, name: &str| text.replace(&format!("{}:", camel_case(name)), &format!("{name}:"));
        let options = public(GLOBAL_OPTARGS).fold(options.to_owned(), respell);
        // The options are sent as plain JSON, which is the result of their object.
        Ok(format!("[1,{},{}]", term(query)?, self.answer(&options)?))
    }

    /// Reads a changefeed that `limit` ends.
    fn changes(&self, query: &str) -> Result<Datum, Error> {
        let session = self.database.session("admin")?;
        let mut cursor = session.query(query).map_err(message)?;
        let changes = std::iter::from_fn(|| cursor.next_within(CHANGE_TIMEOUT));
        let changes = changes.collect::<Result<Vec<Datum>, _>>().map_err(message)?;
        if cursor.has_ended() { Ok(Datum::array(changes)) } else { Err("the changefeed does not end".into()) }
    }
}

fn message(error: photondb::RunError) -> String {
    match error {
        photondb::RunError::Query(error) => error.message,
        other => other.to_string(),
    }
}

/// Converts a query to the JSON form of drivers.
fn term(source: &str) -> Result<String, Error> {
    let text = TextQuery::parse(source).map_err(|error| error.render(source))?;
    Ok(String::from_utf8(encode(&text.ast, text.ast.root()))?)
}

//! Running the SQL within PL/pgSQL. Its variables become parameters.

use std::pin::Pin;
use std::sync::Arc;

use photondb_sql_plan::procedural::{Query, Source, Target};
use photondb_sql_plan::{Command, OutputColumn, Syntax};
use photondb_sql_value::budget::unlimited;
use photondb_sql_value::{Error, ErrorFields, Result, SqlState, Type, Value, to_text};

use super::{Interpreter, Typed};
use crate::reply::Reply;
use crate::request::Inputs;
use crate::session::Rows;
use crate::statement::Statement;

pub(in crate::session) fn inputs_of(values: Vec<Typed>) -> Inputs {
    let (parameters, types): (Vec<Value>, Vec<Type>) = values.into_iter().unzip();
    Inputs { declared: types.into(), parameters: parameters.into(), ..Inputs::default() }
}

/// A position in an inner text would mean nothing to the client.
fn without_position(error: Error) -> Error {
    Error::from(ErrorFields { position: None, ..ErrorFields::clone(&error) }).because(error.reason())
}

/// The rows of a statement, and the number of those that it has changed.
type Started = (Option<Rows>, u64);

impl Interpreter<'_> {
    /// The text of a query with parameters for its variables, except for the name at one position, and their values.
    fn with_parameters(&mut self, query: &Query, kept: Option<usize>) -> Result<(String, Vec<Typed>)> {
        let mut text = String::new();
        let mut values = Vec::new();
        let mut end = 0;
        for (_, (place, path)) in
            query.names.iter().enumerate().filter(|(position, _)| Some(*position) != kept)
        {
            if let Some(value) = self.find(path)? {
                values.push(value.clone());
                text.push_str(&format!("{}${}", &query.text[end..place.start], values.len()));
                end = place.end;
            }
        }
        Ok((text + &query.text[end..], values))
    }

    pub(super) async fn columns_of(&mut self, text: &str, types: &[Type]) -> Result<Vec<OutputColumn>> {
        let Some(statement) =
            self.session.parse_inner(text.to_owned()).await.map_err(without_position)?.pop()
        else {
            return Ok(Vec::new());
        };
        let description =
            self.session.describe_data(statement, &Arc::from(types)).await.map_err(without_position)?;
        Ok(description.columns.clone().unwrap_or_default())
    }

    /// Fails if a query would also be valid with a column in the place of a variable.
    async fn check_unambiguous(&mut self, query: &Query) -> Result<()> {
        let address = std::ptr::from_ref(query).addr();
        if !query.reads_tables || self.unambiguous.contains(&address) {
            return Ok(());
        }
        for (position, (_, path)) in query.names.iter().enumerate() {
            if self.find(path)?.is_none() {
                continue;
            }
            let (text, values) = self.with_parameters(query, Some(position))?;
            if self.columns_of(&text, &inputs_of(values).declared).await.is_ok() {
                let message = format!("column reference \"{}\" is ambiguous", path.join("."));
                return Err(Error::new(SqlState::AMBIGUOUS_COLUMN, message)
                    .with_detail("It could refer to either a PL/pgSQL variable or a table column."));
            }
        }
        self.unambiguous.insert(address);
        Ok(())
    }

    /// Runs one statement, and returns its rows, or else the number of those that it has changed.
    fn start<'b>(
        &'b mut self,
        statement: &'b Statement,
        inputs: Inputs,
    ) -> Pin<Box<dyn Future<Output = Result<Started>> + Send + 'b>> {
        Box::pin(async move {
            let session = &mut *self.session;
            let reply = match statement.syntax() {
                Syntax::Data(_) if !statement.effects().calls_own_function => {
                    session.run_data(statement.clone(), inputs, false).await
                }
                Syntax::Definition(_) => session.define(statement, false).await,
                Syntax::Command(
                    command @ (Command::Object(_)
                    | Command::Refresh(_)
                    | Command::Administer(_)
                    | Command::Set { .. }
                    | Command::Reset(_)
                    | Command::Show(_)
                    | Command::Lock(..)
                    | Command::SetConstraints(..)
                    | Command::Notify(..)
                    | Command::Listen(_)
                    | Command::Unlisten(_)
                    | Command::Explain { .. }
                    | Command::DropFunction(..)
                    | Command::Ignored(_)),
                ) => session.run_command(statement, command, inputs, false).await,
                _ => Err(Error::unsupported(format!("\"{:.40}\" in PL/pgSQL", statement.text()))),
            };
            Ok(match reply.map_err(without_position)? {
                Reply::Rows(rows) => (Some(rows), 0),
                Reply::Done(tag) => (None, tag.rows.unwrap_or_default()),
                Reply::CopyIn(_) | Reply::CopyOut(..) => return Err(Error::unsupported("COPY in PL/pgSQL")),
            })
        })
    }

    async fn open_query(&mut self, query: &Query) -> Result<(Option<Rows>, u64)> {
        self.check_unambiguous(query).await?;
        let (text, values) = self.with_parameters(query, None)?;
        self.open_text(text, values).await
    }

    async fn open_text(&mut self, text: String, values: Vec<Typed>) -> Result<(Option<Rows>, u64)> {
        let mut last = (None, 0);
        for statement in self.session.parse_inner(text).await.map_err(without_position)? {
            while let Some(rows) = &mut last.0
                && !self.session.next_rows(rows, usize::MAX).await?.is_empty()
            {}
            last = self.start(&statement, inputs_of(values.clone())).await?;
        }
        Ok(last)
    }

    pub(super) async fn open(&mut self, source: &Source) -> Result<(Option<Rows>, u64)> {
        let (text, arguments) = match source {
            Source::Static(query) => return self.open_query(query).await,
            Source::Dynamic(text, arguments) => (text, arguments),
        };
        let null =
            || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "query string argument of EXECUTE is null");
        let text = self.evaluate_text(text).await?.ok_or_else(null)?;
        let mut values = Vec::new();
        for argument in arguments {
            values.push(self.evaluate(argument).await?);
        }
        self.open_text(text, values).await
    }

    /// Reads all rows, and returns the first one with their number.
    async fn drain(&mut self, rows: &mut Rows) -> Result<(Option<Vec<Value>>, u64)> {
        let (mut first, mut count) = (None, 0);
        loop {
            let batch = self.session.next_rows(rows, usize::MAX).await?;
            count += batch.len() as u64;
            let Some(row) = batch.into_iter().next() else { return Ok((first, count)) };
            first.get_or_insert(row);
        }
    }

    async fn only_row(&mut self, rows: Option<Rows>) -> Result<Vec<Typed>> {
        let mut rows = rows.ok_or_else(|| Error::internal("an expression has returned no rows"))?;
        let (row, count) = self.drain(&mut rows).await?;
        if count > 1 {
            return Err(Error::new(SqlState::CARDINALITY_VIOLATION, "query returned more than one row"));
        }
        let values = row.into_iter().flatten().chain(std::iter::repeat(Value::Null));
        Ok(values.zip(rows.columns().iter().map(|column| column.ty)).collect())
    }

    pub(in crate::session) async fn first_row(
        &mut self,
        query: &Statement,
        inputs: Inputs,
    ) -> Result<Vec<Typed>> {
        let (rows, _) = self.start(query, inputs).await?;
        self.only_row(rows).await
    }

    pub(super) async fn evaluate(&mut self, query: &Query) -> Result<Typed> {
        let (rows, _) = self.open_query(query).await?;
        let values = self.only_row(rows).await?;
        let several = |values: Vec<_>| {
            Error::new(SqlState::SYNTAX_ERROR, format!("query returned {} columns", values.len()))
        };
        <[Typed; 1]>::try_from(values).map(|[value]| value).map_err(several)
    }

    /// `None` for null.
    pub(super) async fn evaluate_text(&mut self, query: &Query) -> Result<Option<String>> {
        let (value, ty) = self.evaluate(query).await?;
        (!value.is_null()).then(|| unlimited(|| to_text(&value, ty, self.session.environment()))).transpose()
    }

    pub(super) async fn run(
        &mut self,
        source: &Source,
        into: &[Target],
        is_strict: bool,
        discards: bool,
    ) -> Result<()> {
        let (rows, mut count) = self.open(source).await?;
        match rows {
            None if into.is_empty() => {}
            None => {
                return Err(Error::new(
                    SqlState::SYNTAX_ERROR,
                    "INTO used with a command that cannot return data",
                ));
            }
            Some(_) if into.is_empty() && !discards => {
                return Err(Error::new(SqlState::SYNTAX_ERROR, "query has no destination for result data")
                    .with_hint("If you want to discard the results of a SELECT, use PERFORM instead."));
            }
            Some(mut rows) => {
                let first;
                (first, count) = self.drain(&mut rows).await?;
                let is_write = !discards && matches!(&*rows.tag().command, "INSERT" | "UPDATE" | "DELETE");
                if is_strict && count == 0 {
                    return Err(Error::new(SqlState::NO_DATA_FOUND, "query returned no rows"));
                }
                if (is_strict || is_write) && count > 1 {
                    return Err(Error::new(SqlState::TOO_MANY_ROWS, "query returned more than one row"));
                }
                self.assign_row(into, rows.columns(), first)?;
            }
        }
        self.row_count = count;
        if matches!(source, Source::Static(query) if query.is_data) {
            self.set_found(count > 0);
        }
        Ok(())
    }
}

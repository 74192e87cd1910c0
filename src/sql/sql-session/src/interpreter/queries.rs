//! Running the SQL within a body.

use std::sync::Arc;

use photondb_sql_plan::procedural::{Query, Source, Target};
use photondb_sql_plan::{Language, OutputColumn, Syntax, ast};
use photondb_sql_value::{Error, Result, SqlState, Type, Value, to_text};

use super::context::statement_line;
use super::{Backend, Interpreter, Started, Typed};
use crate::request::Inputs;
use crate::statement::Statement;

pub(crate) fn inputs_of(values: Vec<Typed>) -> Inputs {
    let (parameters, types): (Vec<Value>, Vec<Type>) = values.into_iter().unzip();
    Inputs { declared: types.into(), parameters: parameters.into(), ..Inputs::default() }
}

/// Whether a statement is a query that writes nothing itself, and to which a `LIMIT` can be added.
fn is_unlimited_query(statement: &Statement) -> bool {
    let Syntax::Data(tree) = statement.syntax() else { return false };
    let ast::Statement::Query(query) = &**tree else { return false };
    let has_inner_clauses = matches!(*query.body, ast::SetExpr::Query(_));
    statement.effects().write.is_none()
        && query.limit_clause.is_none()
        && query.fetch.is_none()
        && !has_inner_clauses
}

impl<B: Backend> Interpreter<'_, B> {
    pub(super) async fn columns_of(&mut self, text: &str, types: &[Type]) -> Result<Vec<OutputColumn>> {
        let Some(statement) =
            self.backend.parse(text.to_owned()).await.map_err(Error::without_position)?.pop()
        else {
            return Ok(Vec::new());
        };
        let columns =
            self.backend.describe(statement, Arc::from(types)).await.map_err(Error::without_position)?;
        self.note_enums(&columns);
        Ok(columns)
    }

    /// The type of an expression, which is not evaluated.
    pub(crate) async fn type_of(&mut self, query: &Query) -> Result<Type> {
        let (text, values) = self.prepare(query)?;
        Ok(self
            .columns_of(&text, &inputs_of(values).declared)
            .await?
            .first()
            .map(|only| only.ty)
            .unwrap_or_default())
    }

    async fn start(&mut self, statement: &Statement, inputs: Inputs) -> Result<Started<B::Rows>> {
        self.backend.start(statement, inputs).await.map_err(Error::without_position)
    }

    /// Runs statements, and returns the last one with whether it writes. A query computes at most `rows_max` rows. The
    /// context of an error gets the line `shown`.
    pub(super) async fn open_text(
        &mut self,
        text: String,
        values: Vec<Typed>,
        rows_max: Option<usize>,
        shown: Option<String>,
    ) -> Result<(Started<B::Rows>, bool)> {
        self.announce(shown.clone());
        let opened = self.start_text(text, values, rows_max).await;
        if let Ok((Started::Rows(_, columns), _)) = &opened {
            self.note_enums(columns);
        }
        opened.map_err(|error| shown.iter().fold(error, |error, line| error.within(line)))
    }

    async fn start_text(
        &mut self,
        text: String,
        values: Vec<Typed>,
        rows_max: Option<usize>,
    ) -> Result<(Started<B::Rows>, bool)> {
        let mut statements = self.backend.parse(text).await.map_err(Error::without_position)?;
        // Further rows would be locked, and their functions called.
        if let Some(rows_max) = rows_max
            && let Some(query) = statements.pop_if(|last| is_unlimited_query(last))
        {
            let limited = format!("{}\nLIMIT {rows_max}", query.text());
            statements.extend(self.backend.parse(limited).await.map_err(Error::without_position)?);
        }

        let mut last = (Started::Done(0), false);
        for statement in statements {
            if let Started::Rows(rows, _) = &mut last.0 {
                self.drain(rows).await?;
            }
            let is_write = statement.effects().write.is_some_and(|command| command != "SELECT");
            last = (self.start(&statement, inputs_of(values.clone())).await?, is_write);
        }
        Ok(last)
    }

    async fn open_source(
        &mut self,
        source: &Source,
        rows_max: Option<usize>,
    ) -> Result<(Started<B::Rows>, bool)> {
        self.learn_enums().await?;
        let mut memory = self.reserve(0)?;
        let (shown, (text, values)) = match source {
            Source::Static(query) => (statement_line(&query.text), self.prepare(query)?),
            Source::Dynamic(text, arguments) => {
                let null = || {
                    Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "query string argument of EXECUTE is null")
                };
                let text = self.evaluate_text(text).await?.ok_or_else(null)?;
                memory.grow(text.len())?;

                let mut values = Vec::new();
                for argument in arguments {
                    let (value, ty) = self.evaluate(argument).await?;
                    memory.grow(value.size_bytes())?;
                    values.push((value, ty));
                }
                (statement_line(&text), self.prepare_dynamic(text, values)?)
            }
        };
        // The language SQL numbers its statements instead.
        let shown = (self.location.language == Language::Plpgsql).then_some(shown);
        self.open_text(text, values, rows_max, shown).await
    }

    pub(super) async fn open(
        &mut self,
        source: &Source,
        rows_max: Option<usize>,
    ) -> Result<Started<B::Rows>> {
        Ok(self.open_source(source, rows_max).await?.0)
    }

    /// Reads all rows, and returns the first one with their number.
    async fn drain(&mut self, rows: &mut B::Rows) -> Result<(Option<Vec<Value>>, u64)> {
        let (mut first, mut count) = (None, 0);
        loop {
            let batch = self.backend.next_rows(rows, usize::MAX).await?;
            count += batch.len() as u64;
            let Some(row) = batch.into_iter().next() else { return Ok((first, count)) };
            first.get_or_insert(row);
        }
    }

    async fn only_row(&mut self, started: Started<B::Rows>) -> Result<Vec<Typed>> {
        let Started::Rows(mut rows, columns) = started else {
            return Err(Error::internal("an expression has returned no rows"));
        };
        let (row, count) = self.drain(&mut rows).await?;
        if count > 1 {
            return Err(Error::new(SqlState::CARDINALITY_VIOLATION, "query returned more than one row"));
        }
        let values = row.into_iter().flatten().chain(std::iter::repeat(Value::Null));
        Ok(values.zip(columns.iter().map(|column| column.ty)).collect())
    }

    pub(crate) async fn first_row(&mut self, query: &Statement, inputs: Inputs) -> Result<Vec<Typed>> {
        let started = self.start(query, inputs).await?;
        self.only_row(started).await
    }

    pub(super) async fn evaluate(&mut self, query: &Query) -> Result<Typed> {
        self.learn_enums().await?;

        // A mere variable, as in `RETURN NEW`, needs no statement.
        if let [name] = &query.names[..]
            && &query.text[..name.start] == "SELECT "
            && let Some(place) = self.place(&name.path)
            && name.ends[place.length - 1] == query.text.len()
        {
            return Ok(self.read(place)?.typed());
        }

        let prepared = self.prepare(query)?;
        self.evaluate_prepared(prepared).await
    }

    pub(super) async fn evaluate_prepared(&mut self, (text, values): (String, Vec<Typed>)) -> Result<Typed> {
        let (started, _) = self.open_text(text, values, None, None).await?;
        let values = self.only_row(started).await?;
        let several = |values: Vec<_>| {
            Error::new(SqlState::SYNTAX_ERROR, format!("query returned {} columns", values.len()))
        };
        <[Typed; 1]>::try_from(values).map(|[value]| value).map_err(several)
    }

    /// `None` for null.
    pub(super) async fn evaluate_text(&mut self, query: &Query) -> Result<Option<String>> {
        let (value, ty) = self.evaluate(query).await?;
        if value.is_null() {
            return Ok(None);
        }
        self.limited(|| to_text(&value, ty, self.backend.environment())).map(Some)
    }

    pub(super) async fn run(
        &mut self,
        source: &Source,
        into: &[Target],
        is_strict: bool,
        discards: bool,
    ) -> Result<()> {
        // As in PostgreSQL, `EXECUTE` computes all rows. `STRICT` has to notice a second one.
        let takes_first_row = !into.is_empty() && matches!(source, Source::Static(_));
        let rows_max = takes_first_row.then_some(if is_strict { 2 } else { 1 });
        let count = match self.open_source(source, rows_max).await? {
            (Started::Done(count), _) if into.is_empty() => count,
            (Started::Done(_), _) => {
                return Err(Error::new(
                    SqlState::SYNTAX_ERROR,
                    "INTO used with a command that cannot return data",
                ));
            }
            (Started::Rows(..), _) if into.is_empty() && !discards => {
                return Err(Error::new(SqlState::SYNTAX_ERROR, "query has no destination for result data")
                    .with_hint("If you want to discard the results of a SELECT, use PERFORM instead."));
            }
            (Started::Rows(mut rows, columns), is_write) => {
                let (first, count) = self.drain(&mut rows).await?;
                if is_strict && count == 0 {
                    return Err(Error::new(SqlState::NO_DATA_FOUND, "query returned no rows"));
                }
                if (is_strict || is_write && !discards) && count > 1 {
                    return Err(Error::new(SqlState::TOO_MANY_ROWS, "query returned more than one row"));
                }
                self.assign_row(into, &columns, first)?;
                if takes_first_row && !is_write { count.min(1) } else { count }
            }
        };
        self.row_count = count;
        if matches!(source, Source::Static(query) if query.is_data) {
            self.set_found(count > 0);
        }
        Ok(())
    }
}

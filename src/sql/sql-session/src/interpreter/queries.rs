//! Running the SQL within a body. Its variables become parameters.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_sql_functions::quote_literal;
use photondb_sql_plan::procedural::{Name, NameConflict, Query, ROW_FUNCTION, Source, Target, Usage};
use photondb_sql_plan::{OutputColumn, Syntax, ast};
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Error, ErrorFields, Result, SqlState, Type, Value, to_text};

use super::variables::{Place, fields_of};
use super::{Backend, Content, Interpreter, RowKind, RowValue, Started, Typed};
use crate::request::Inputs;
use crate::statement::Statement;

/// For the address of each query of a body, the positions of those names that are both variables and columns. It holds for
/// as long as the body and the tables stay the same.
#[derive(Default)]
pub(crate) struct ColumnNames(Mutex<HashMap<usize, Arc<[usize]>>>);

/// The parameters of a query that is being written.
#[derive(Default)]
struct Parameters<'a> {
    values: Vec<Typed>,
    /// What stands for each variable. One that occurs twice must be the same expression, for `GROUP BY`.
    known: Vec<(Place<'a>, String)>,
}

impl Parameters<'_> {
    fn add(&mut self, value: Typed) -> String {
        match &value.0 {
            // The binder must know its fields.
            Value::Record(record) => {
                self.add_row(RowValue { fields: fields_of(record), kind: RowKind::Record, is_null: false })
            }
            _ => {
                self.values.push(value);
                format!("${}", self.values.len())
            }
        }
    }

    fn add_row(&mut self, row: RowValue) -> String {
        let fields = row
            .fields
            .into_iter()
            .map(|(name, value)| format!(", {}, {}", quote_literal(&name), self.add(value)));
        format!("\"{ROW_FUNCTION}\"({}{})", row.is_null, fields.collect::<String>())
    }
}

pub(crate) fn inputs_of(values: Vec<Typed>) -> Inputs {
    let (parameters, types): (Vec<Value>, Vec<Type>) = values.into_iter().unzip();
    Inputs { declared: types.into(), parameters: parameters.into(), ..Inputs::default() }
}

/// A position in an inner text would mean nothing to the client.
fn without_position(error: Error) -> Error {
    Error::from(ErrorFields { position: None, ..ErrorFields::clone(&error) }).because(error.reason())
}

fn aliased(value: &str, name: &str) -> String {
    format!("{value} AS \"{}\"", name.replace('"', "\"\""))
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

/// Whether the last word of a text begins a list in which names can have aliases.
fn is_in_select_list(before: &str) -> bool {
    let before = before.to_ascii_lowercase();
    before.rfind("select").max(before.rfind("returning")) > before.rfind("values").max(before.rfind("row"))
}

impl<B: Backend> Interpreter<'_, B> {
    /// The text of a query with parameters for its variables, except for the names at some positions, and their values.
    fn with_parameters(&self, query: &Query, kept: &[usize]) -> Result<(String, Vec<Typed>)> {
        self.limited(|| {
            let mut text = String::new();
            let mut parameters = Parameters::default();
            let mut end = 0;
            for (_, name) in query.names.iter().enumerate().filter(|(position, _)| !kept.contains(position)) {
                let Some(place) = self.place(&name.path) else { continue };
                let before = &query.text[..name.start];
                if let Some((replacement, name_end)) =
                    self.replacement(name, place, before, &mut parameters)?
                {
                    // Each mention of a row spells out all its fields.
                    check_room(text.len() + replacement.len() + size_of_val(&parameters.values[..]))?;
                    text.extend([&before[end..], &replacement]);
                    end = name_end;
                }
            }
            Ok((text + &query.text[end..], parameters.values))
        })
    }

    /// What stands for a name, and where the replaced text ends.
    fn replacement<'p>(
        &self,
        name: &Name,
        place: Place<'p>,
        before: &str,
        parameters: &mut Parameters<'p>,
    ) -> Result<Option<(String, usize)>> {
        if let Usage::Fields(wildcard) = &name.usage {
            let Content::Row(row) = self.read(place)? else { return Ok(None) };
            let has_aliases = is_in_select_list(before);
            let field = |(name, value): (String, Typed)| match parameters.add(value) {
                value if has_aliases => aliased(&value, &name),
                value => value,
            };
            return Ok(Some((
                row.fields.into_iter().map(field).collect::<Vec<_>>().join(", "),
                wildcard.end,
            )));
        }

        let value = match parameters.known.iter().find(|(known, _)| *known == place) {
            Some((_, value)) => value.clone(),
            None => {
                let value = match self.read(place)? {
                    Content::Row(row) => parameters.add_row(row),
                    other => parameters.add(other.typed()),
                };
                parameters.known.push((place, value.clone()));
                value
            }
        };
        let last = place.length - 1;
        let value = match name.usage {
            _ if place.length < name.path.len() => format!("({value})"),
            Usage::Column => aliased(&value, &name.path[last]),
            _ => value,
        };
        Ok(Some((value, name.ends[last])))
    }

    pub(super) async fn columns_of(&mut self, text: &str, types: &[Type]) -> Result<Vec<OutputColumn>> {
        let Some(statement) = self.backend.parse(text.to_owned()).await.map_err(without_position)?.pop()
        else {
            return Ok(Vec::new());
        };
        self.backend.describe(statement, Arc::from(types)).await.map_err(without_position)
    }

    /// The positions of the names that mean columns, although there are such variables.
    async fn column_names(&mut self, query: &Query) -> Result<Arc<[usize]>> {
        if !query.reads_tables || self.conflicts == NameConflict::UseVariable {
            return Ok(Arc::default());
        }
        let address = std::ptr::from_ref(query).addr();
        let known = self.column_names.0.lock().get(&address).cloned();
        if let Some(known) = known {
            return Ok(known);
        }

        let mut columns = Vec::new();
        for (position, name) in query.names.iter().enumerate() {
            if self.place(&name.path).is_none() || name.path[0].starts_with('$') {
                continue;
            }
            let (text, values) = self.with_parameters(query, &[position])?;
            match self.columns_of(&text, &inputs_of(values).declared).await {
                Err(error) if !self.backend.may_catch(&error) => return Err(error),
                Err(error)
                    if [SqlState::UNDEFINED_COLUMN, SqlState::UNDEFINED_TABLE].contains(&error.state()) => {}
                Err(_) if self.conflicts == NameConflict::Error => {}
                Ok(_) if self.conflicts == NameConflict::Error => {
                    let message = format!("column reference \"{}\" is ambiguous", name.path.join("."));
                    return Err(Error::new(SqlState::AMBIGUOUS_COLUMN, message)
                        .with_detail("It could refer to either a PL/pgSQL variable or a table column."));
                }
                _ => columns.push(position),
            }
        }

        // A table that this caller cannot find says nothing about the names for others.
        let columns = Arc::<[usize]>::from(columns);
        let (text, values) = self.with_parameters(query, &columns)?;
        self.columns_of(&text, &inputs_of(values).declared).await?;
        self.column_names.0.lock().insert(address, Arc::clone(&columns));
        Ok(columns)
    }

    /// The text that a query is run with, and the values of its parameters.
    pub(super) async fn prepare(&mut self, query: &Query) -> Result<(String, Vec<Typed>)> {
        let columns = self.column_names(query).await?;
        self.with_parameters(query, &columns)
    }

    /// The type of an expression, which is not evaluated.
    pub(crate) async fn type_of(&mut self, query: &Query) -> Result<Type> {
        let (text, values) = self.prepare(query).await?;
        Ok(self
            .columns_of(&text, &inputs_of(values).declared)
            .await?
            .first()
            .map(|only| only.ty)
            .unwrap_or_default())
    }

    async fn start(&mut self, statement: &Statement, inputs: Inputs) -> Result<Started<B::Rows>> {
        self.backend.start(statement, inputs).await.map_err(without_position)
    }

    /// Runs statements, and returns the last one with whether it writes. A query computes at most `rows_max` rows.
    async fn open_text(
        &mut self,
        text: String,
        values: Vec<Typed>,
        rows_max: Option<usize>,
    ) -> Result<(Started<B::Rows>, bool)> {
        let mut statements = self.backend.parse(text).await.map_err(without_position)?;
        // Further rows would be locked, and their functions called.
        if let Some(rows_max) = rows_max
            && let Some(query) = statements.pop_if(|last| is_unlimited_query(last))
        {
            let limited = format!("{}\nLIMIT {rows_max}", query.text());
            statements.extend(self.backend.parse(limited).await.map_err(without_position)?);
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
        let mut memory = self.reserve(0)?;
        let (text, values) = match source {
            Source::Static(query) => self.prepare(query).await?,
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
                self.limited(|| with_known_rows(&text, values))?
            }
        };
        self.open_text(text, values, rows_max).await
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
        // A mere variable, as in `RETURN NEW`, needs no statement.
        if let [name] = &query.names[..]
            && &query.text[..name.start] == "SELECT "
            && let Some(place) = self.place(&name.path)
            && name.ends[place.length - 1] == query.text.len()
        {
            return Ok(self.read(place)?.typed());
        }

        let (text, values) = self.prepare(query).await?;
        let (started, _) = self.open_text(text, values, None).await?;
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
                if into.is_empty() || is_write { count } else { count.min(1) }
            }
        };
        self.row_count = count;
        if matches!(source, Source::Static(query) if query.is_data) {
            self.set_found(count > 0);
        }
        Ok(())
    }
}

/// The text of `EXECUTE`, in which each argument that is a row has the form from which the binder knows its fields.
fn with_known_rows(text: &str, arguments: Vec<Typed>) -> Result<(String, Vec<Typed>)> {
    let mut parameters = Parameters { values: arguments.clone(), known: Vec::new() };
    let mut text = text.to_owned();
    for (number, argument) in (1..).zip(arguments).filter(|(_, (value, _))| matches!(value, Value::Record(_)))
    {
        let row = parameters.add(argument);
        text = text.replace(&format!("${number}.*"), &format!("(${number}).*"));

        let mention = format!("(${number})");
        check_room(text.matches(&mention).count().saturating_mul(row.len()))?;
        text = text.replace(&mention, &format!("({row})"));
    }
    Ok((text, parameters.values))
}

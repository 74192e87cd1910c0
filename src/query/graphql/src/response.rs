//! Writing the result of a query as the JSON of a response.

use std::sync::Arc;

use apollo_compiler::response::JsonMap;
use apollo_compiler::validation::Valid;
use apollo_compiler::{ExecutableDocument, Name};
use photondb_catalog::graphql::{ExposedField, scalar_name};
use photondb_datum::{Datum, DatumRef, Text, json};
use photondb_reql::{Backtrace, ErrorKind, ReqlError, TreeBudget};
use serde_json::{Value, json};

use crate::arguments::{entries, items};
use crate::batch::Joins;
use crate::error::{Error, Result, locate};
use crate::introspection::Introspection;
use crate::limits::{ERRORS_MAX, FIRST_MAX, RESPONSE_BYTES_MAX, ROWS_MAX};
use crate::order::Order;
use crate::row_limit::Extent;
use crate::rows::document_of;
use crate::scalars;

/// A field of the response.
pub(crate) struct Selected {
    pub(crate) key: Name,
    pub(crate) output: Output,
}

/// How a field follows from the value of its object. A *slot* is a position in that value, which is then an array.
pub(crate) enum Output {
    TypeName(Name),
    Introspection,
    Column(ExposedField),
    /// The document of a row, without some columns.
    Document(Vec<Text>),
    /// The number in a slot.
    Number(usize),
    /// The result of a function, which is a field of the object in a slot.
    Result(usize, ExposedField),
    /// The row or null in a slot.
    Row(usize, Vec<Selected>),
    /// The rows in a slot.
    Rows(usize, Vec<Selected>),
    /// An object with the value in a slot.
    Part(usize, Vec<Selected>),
    /// An object with the same value.
    Object(Vec<Selected>),
    /// The first so many rows of a page.
    Nodes(usize, Vec<Selected>),
    /// All rows of a list. It fails if they exceed the limit, because it could not show that it lacks some.
    AllNodes(Vec<Selected>),
    /// Whether a page has more rows than this.
    HasNextPage(usize),
    /// The cursor after at most so many rows.
    EndCursor(usize, Order),
}

/// Writes the responses of an operation.
pub struct Responder {
    pub(crate) fields: Vec<Selected>,
    /// The key of each root field that reads or writes, and where the query has its term.
    pub(crate) places: Vec<(Name, Backtrace)>,
    /// The slots of the root fields whose values are batches.
    pub(crate) batches: Vec<(usize, Extent, Joins)>,
    pub(crate) introspection: Option<Introspection>,
    pub(crate) document: Arc<Valid<ExecutableDocument>>,
}

impl Responder {
    /// The `path` and the `locations` of the root field in which the query has failed. `None` if the error concerns
    /// several, as that of a commit does.
    pub fn place_of(&self, error: &ReqlError) -> Option<(Value, Value)> {
        let (key, _) = match self.places.as_slice() {
            [only] => only,
            places => places.iter().find(|(_, place)| error.backtrace.starts_with(place))?,
        };
        Some((json!([key.as_str()]), locations(&self.document, key)))
    }

    /// The JSON with `data`, and with `errors` if values have the wrong type. Fails if it is too large.
    pub fn respond(&self, result: &Datum, budget: &dyn TreeBudget) -> Result<Vec<u8>> {
        let result = self.with_fetched_rows(result, budget)?;
        let mut writer = Writer {
            document: &self.document,
            introspected: self.introspection.as_ref().map(|it| it.execute(budget)).transpose()?,
            budget,
            out: Vec::with_capacity(256),
            taken_bytes: 0,
            rows: 0,
            path: Vec::new(),
            errors: Vec::new(),
        };
        writer.out.extend_from_slice(b"{\"data\":");
        writer.object(&self.fields, result.view())?;
        if !writer.errors.is_empty() {
            writer.out.extend_from_slice(b",\"errors\":");
            serde_json::to_writer(&mut writer.out, &writer.errors).map_err(internal)?;
        }
        writer.out.push(b'}');
        Ok(writer.out)
    }

    /// Replaces the batches of a result by their rows.
    fn with_fetched_rows(&self, result: &Datum, budget: &dyn TreeBudget) -> Result<Datum> {
        if self.batches.is_empty() {
            return Ok(result.clone());
        }

        let mut values = items(result);
        for (slot, extent, joins) in &self.batches {
            let value = values.get_mut(*slot).ok_or_else(|| internal("A root field has no value."))?;
            let rows = joins.rows(value, budget)?;
            *value = match extent {
                Extent::Row => rows.into_iter().next().unwrap_or(Datum::Null),
                Extent::List(_) | Extent::Written => rows.into(),
            };
        }
        Ok(values.into())
    }
}

fn locations(document: &ExecutableDocument, key: &Name) -> Value {
    let location = locate(&document.sources, key.location());
    location.into_iter().map(|(line, column)| json!({ "line": line, "column": column })).collect()
}

fn internal(error: impl ToString) -> Error {
    ReqlError::internal(error.to_string()).into()
}

struct Writer<'a> {
    document: &'a ExecutableDocument,
    introspected: Option<JsonMap>,
    budget: &'a dyn TreeBudget,
    out: Vec<u8>,
    taken_bytes: usize,
    rows: usize,
    /// The fields around the current one, each with the position in its list.
    path: Vec<(&'a Name, Option<usize>)>,
    errors: Vec<Value>,
}

impl<'a> Writer<'a> {
    fn object(&mut self, fields: &'a [Selected], value: DatumRef<'_>) -> Result<()> {
        self.out.push(b'{');
        let mut start: &[u8] = b"\"";
        for field in fields {
            self.out.extend_from_slice(start);
            self.out.extend_from_slice(field.key.as_bytes());
            self.out.extend_from_slice(b"\":");
            start = b",\"";
            self.field(field, value)?;
            self.check_size()?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn check_size(&mut self) -> Result<()> {
        if self.out.len() > RESPONSE_BYTES_MAX {
            return Err(Error::TooLarge(format!(
                "The response exceeds the limit of {RESPONSE_BYTES_MAX} bytes."
            )));
        }
        if self.out.capacity() > self.taken_bytes {
            self.budget.take(self.out.capacity() - self.taken_bytes)?;
            self.taken_bytes = self.out.capacity();
        }
        Ok(())
    }

    fn field(&mut self, Selected { key, output }: &'a Selected, value: DatumRef<'_>) -> Result<()> {
        let item = |slot: usize| value.as_array().and_then(|items| items.get(slot)).unwrap_or(DatumRef::Null);
        let length = || value.as_array().map_or(0, |rows| rows.len());
        match output {
            Output::Column(field) => self.column(key, field, document_of(value)),
            Output::TypeName(name) => self.json(DatumRef::String(name.as_bytes())),
            Output::Introspection => {
                let value = self.introspected.as_ref().and_then(|fields| fields.get(key.as_str()));
                serde_json::to_writer(&mut self.out, &value).map_err(internal)
            }
            Output::Document(hidden) if hidden.is_empty() => self.json(document_of(value)),
            Output::Document(hidden) => {
                let document = document_of(value).to_datum();
                let shown = entries(&document).filter(|(name, _)| !hidden.contains(name));
                self.json(Datum::object(shown).view())
            }
            Output::Result(slot, field) => self.column(key, field, item(*slot)),
            Output::Number(slot) => self.json(item(*slot)),
            Output::Row(slot, fields) => self.row((key, None), fields, item(*slot)),
            Output::Rows(slot, fields) => self.rows(key, fields, item(*slot), usize::MAX),
            Output::Part(slot, fields) => self.nested((key, None), fields, item(*slot)),
            Output::Object(fields) => self.nested((key, None), fields, value),
            Output::Nodes(first, fields) => self.rows(key, fields, value, *first),
            Output::AllNodes(_) if length() > FIRST_MAX => Err(Error::TooLarge(format!(
                "The list has more than {FIRST_MAX} rows. Give it `first`, or narrow `where`."
            ))),
            Output::AllNodes(fields) => self.rows(key, fields, value, FIRST_MAX),
            Output::HasNextPage(first) => self.json(DatumRef::Bool(length() > *first)),
            Output::EndCursor(first, order) => {
                let cursor = length()
                    .min(*first)
                    .checked_sub(1)
                    .and_then(|last| order.cursor(document_of(item(last))));
                self.json(cursor.map_or(Datum::Null, Datum::from).view())
            }
        }
    }

    fn json(&mut self, value: DatumRef<'_>) -> Result<()> {
        json::write_ref(value, &mut self.out).map_err(internal)
    }

    fn nested(
        &mut self,
        step: (&'a Name, Option<usize>),
        fields: &'a [Selected],
        value: DatumRef<'_>,
    ) -> Result<()> {
        self.path.push(step);
        self.object(fields, value)?;
        self.path.pop();
        Ok(())
    }

    fn row(
        &mut self,
        step: (&'a Name, Option<usize>),
        fields: &'a [Selected],
        row: DatumRef<'_>,
    ) -> Result<()> {
        if row.is_null() {
            return self.json(row);
        }
        self.rows += 1;
        if self.rows > ROWS_MAX { Err(Error::too_many_rows()) } else { self.nested(step, fields, row) }
    }

    fn rows(
        &mut self,
        key: &'a Name,
        fields: &'a [Selected],
        rows: DatumRef<'_>,
        length_max: usize,
    ) -> Result<()> {
        let rows = rows.as_array().ok_or_else(|| internal("A list is no array."))?;
        self.out.push(b'[');
        for (position, row) in rows.iter().take(length_max).enumerate() {
            if position > 0 {
                self.out.push(b',');
            }
            self.row((key, Some(position)), fields, row)?;
        }
        self.out.push(b']');
        Ok(())
    }

    fn column(&mut self, key: &Name, field: &ExposedField, document: DatumRef<'_>) -> Result<()> {
        let value = document.get(&field.column).unwrap_or(DatumRef::Null);
        let start = self.out.len();
        if (field.is_nullable || !value.is_null())
            && scalars::write(field.column_type, value, &mut self.out).is_some()
        {
            return Ok(());
        }
        self.out.truncate(start);
        let message = || {
            let list = if field.column_type.is_array { "a list of " } else { "" };
            let expected = scalar_name(field.column_type.scalar);
            format!(
                "Expected {list}{expected} in `{}`, but found {}.",
                field.name,
                value.to_datum().type_name()
            )
        };
        if !field.is_nullable {
            // Its declaration has changed while the query ran.
            return Err(ReqlError::logic(message()).into());
        }
        if self.errors.len() < ERRORS_MAX {
            self.report(key, &message())?;
        }
        self.json(DatumRef::Null)
    }

    fn report(&mut self, key: &Name, message: &str) -> Result<()> {
        let mut path = Vec::new();
        for (name, position) in self.path.iter().copied().chain([(key, None)]) {
            self.budget.take(2 * name.len())?;
            path.push(Value::from(name.as_str()));
            path.extend(position.map(Value::from));
        }
        let locations = locations(self.document, key);
        let extensions = json!({ "code": ErrorKind::QueryLogic.name() });
        self.errors.push(
            json!({ "message": message, "path": path, "locations": locations, "extensions": extensions }),
        );
        Ok(())
    }
}

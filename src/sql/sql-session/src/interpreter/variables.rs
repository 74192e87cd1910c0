//! Declaring, finding and assigning variables.

use std::sync::Arc;

use photondb_sql_plan::OutputColumn;
use photondb_sql_plan::procedural::{Shape, Target, Variable};
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{
    CastContext, Error, Kind, Record, Result, SqlState, Type, Value, cast, cast_context, parse_text, to_text,
};

use super::{Backend, Interpreter, Typed};

const RECORD: Type = Type::new(Kind::Record);

/// A variable.
pub(crate) struct Slot {
    name: String,
    /// The label of its block or loop, or the name of its function.
    label: Option<String>,
    pub(super) content: Content,
    is_constant: bool,
    is_required: bool,
    /// What it has added to the memory of its interpreter.
    bytes: usize,
}

/// What a variable holds.
#[derive(Clone)]
pub(crate) enum Content {
    Value(Typed),
    Row(RowValue),
    /// It is another name for the variable at a position.
    Alias(usize),
}

/// The value of a row variable.
#[derive(Clone)]
pub(crate) struct RowValue {
    pub(crate) fields: Vec<(String, Typed)>,
    pub(crate) kind: RowKind,
    /// Whether the row as a whole is null. Then all of its fields are, too.
    pub(crate) is_null: bool,
}

/// Which fields a row variable has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowKind {
    /// Always the same ones, with the same types.
    Declared,
    /// Those of the last row that was assigned to it.
    Record,
    /// Those of a document, of which so many are declared. Any other reads as null, and can be added.
    Document(usize),
}

/// What the first parts of a name mean.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Place<'a> {
    slot: usize,
    field: Option<&'a str>,
    /// The number of these parts.
    pub(super) length: usize,
}

impl Slot {
    pub(crate) fn new(name: &str, content: Content) -> Self {
        Self { name: name.to_owned(), label: None, content, is_constant: false, is_required: false, bytes: 0 }
    }

    pub(super) fn within(self, label: Option<&str>) -> Self {
        Self { label: label.map(str::to_owned), ..self }
    }

    pub(super) fn into_parts(self) -> (String, Content) {
        (self.name, self.content)
    }
}

impl Content {
    fn size_bytes(&self) -> usize {
        match self {
            Self::Value((value, _)) => value.size_bytes(),
            Self::Row(row) => {
                row.fields.iter().map(|(name, (value, _))| name.len() + value.size_bytes()).sum()
            }
            Self::Alias(_) => 0,
        }
    }

    /// It as one value.
    pub(super) fn typed(&self) -> Typed {
        match self {
            Self::Value(value) => value.clone(),
            Self::Row(row) => (row.value(), RECORD),
            Self::Alias(_) => Typed::default(),
        }
    }
}

impl RowValue {
    /// A row that is null.
    pub(crate) fn empty(fields: impl IntoIterator<Item = (String, Type)>, kind: RowKind) -> Self {
        Self {
            fields: fields.into_iter().map(|(name, ty)| (name, (Value::Null, ty))).collect(),
            kind,
            is_null: true,
        }
    }

    pub(crate) fn value(&self) -> Value {
        if self.is_null {
            return Value::Null;
        }
        let mut record = Record::default();
        for (name, (value, ty)) in &self.fields {
            record.names.push(name.clone());
            record.types.push(*ty);
            record.values.push(value.clone());
        }
        Value::Record(Arc::new(record))
    }
}

fn unknown_variable(path: &[String]) -> Error {
    Error::new(SqlState::SYNTAX_ERROR, format!("\"{}\" is not a known variable", path.join(".")))
}

/// The fields of a record, with their names.
pub(super) fn fields_of(record: &Record) -> Vec<(String, Typed)> {
    let values = record.values.iter().cloned().zip(record.types.iter().copied());
    record.names.iter().cloned().zip(values).collect()
}

impl<B: Backend> Interpreter<'_, B> {
    pub(crate) fn push(&mut self, mut slot: Slot) -> Result<()> {
        slot.bytes = size_of::<Slot>() + slot.content.size_bytes();
        self.memory.grow(slot.bytes)?;
        self.variables.push(slot);
        Ok(())
    }

    /// Ends the variables after the first ones.
    pub(super) fn keep_variables(&mut self, count: usize) {
        let first = count.min(self.variables.len());
        let ended_bytes: usize = self.variables.drain(first..).map(|slot| slot.bytes).sum();
        // Shrinking cannot fail.
        drop(self.memory.resize(self.memory.used_bytes() - ended_bytes));
    }

    pub(super) async fn declare(&mut self, variable: &Variable, label: Option<&str>) -> Result<()> {
        let default = match &variable.default {
            Some(query) => Some(self.evaluate(query).await?),
            None => None,
        };
        let content = match (&variable.shape, &default) {
            (Shape::Inferred, Some((_, ty))) => Content::Value((Value::Null, *ty)),
            (shape, _) => self.empty(shape).await?,
        };

        let slot = self.variables.len();
        self.push(Slot {
            is_required: variable.is_required,
            ..Slot::new(&variable.name, content).within(label)
        })?;
        default.map_or(Ok(()), |value| self.store(Place { slot, field: None, length: 1 }, value))?;
        self.variables[slot].is_constant = variable.is_constant;
        Ok(())
    }

    /// What a new variable holds.
    pub(super) async fn empty(&mut self, shape: &Shape) -> Result<Content> {
        let value = |columns: Vec<OutputColumn>| {
            Content::Value((Value::Null, columns.first().map(|only| only.ty).unwrap_or_default()))
        };
        let row = |columns: Vec<OutputColumn>| {
            Content::Row(RowValue::empty(
                columns.into_iter().map(|column| (column.name, column.ty)),
                RowKind::Declared,
            ))
        };
        match shape {
            Shape::Record | Shape::Inferred => Ok(Content::Row(RowValue::empty([], RowKind::Record))),
            Shape::Value(query) => self.columns_of(query, &[]).await.map(value),
            Shape::Row(query) => self.columns_of(query, &[]).await.map(row),
            Shape::Named(of_type, of_table) => match self.columns_of(of_type, &[]).await {
                Ok(columns) => Ok(value(columns)),
                Err(error) => self.columns_of(of_table, &[]).await.map(row).map_err(|_| error),
            },
            Shape::Alias(path) => self.whole_place(path).map(|place| Content::Alias(place.slot)),
            Shape::Like(path, of_column) => match (self.whole_place(path), of_column) {
                (Ok(place), _) => Ok(match self.read(place)? {
                    Content::Row(row) => Content::Row(RowValue::empty(
                        row.fields.into_iter().map(|(name, (_, ty))| (name, ty)),
                        row.kind,
                    )),
                    other => Content::Value((Value::Null, other.typed().1)),
                }),
                (Err(_), Some(query)) => self.columns_of(query, &[]).await.map(value),
                (Err(error), None) => Err(error),
            },
        }
    }

    /// The variable or the field that the beginning of a name means, if any.
    pub(super) fn place<'p>(&self, path: &'p [String]) -> Option<Place<'p>> {
        let find = |label: Option<&String>, name: &String| {
            let is_meant = |slot: &Slot| {
                slot.name == *name && label.is_none_or(|label| slot.label.as_ref() == Some(label))
            };
            let position = self.variables.iter().rposition(is_meant)?;
            Some(if let Content::Alias(other) = self.variables[position].content { other } else { position })
        };
        // A value has no fields, so such a name is a table with a column.
        let within = |slot: usize, length: usize| match (&self.variables[slot].content, path.get(length)) {
            (Content::Row(_), Some(field)) => Some(Place { slot, field: Some(field), length: length + 1 }),
            (_, None) => Some(Place { slot, field: None, length }),
            _ => None,
        };
        let plain = find(None, path.first()?).and_then(|slot| within(slot, 1));
        plain.or_else(|| within(find(path.first(), path.get(1)?)?, 2))
    }

    fn whole_place<'p>(&self, path: &'p [String]) -> Result<Place<'p>> {
        self.place(path).filter(|place| place.length == path.len()).ok_or_else(|| unknown_variable(path))
    }

    fn missing_field(&self, slot: usize, row: &RowValue, field: &str) -> Error {
        let name = &self.variables[slot].name;
        if row.kind == RowKind::Record && row.fields.is_empty() {
            return Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("record \"{name}\" is not assigned yet"),
            );
        }
        if ["tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"].contains(&field) {
            return Error::unsupported(format!("the system column {field}"));
        }
        Error::new(SqlState::UNDEFINED_COLUMN, format!("record \"{name}\" has no field \"{field}\""))
    }

    pub(super) fn read(&self, place: Place<'_>) -> Result<Content> {
        let content = &self.variables[place.slot].content;
        let (Content::Row(row), Some(field)) = (content, place.field) else { return Ok(content.clone()) };
        match row.fields.iter().find(|(name, _)| name == field) {
            Some((_, value)) => Ok(Content::Value(value.clone())),
            None if matches!(row.kind, RowKind::Document(_)) => {
                Ok(Content::Value((Value::Null, Kind::Unknown.into())))
            }
            None => Err(self.missing_field(place.slot, row, field)),
        }
    }

    /// Converts a value as an assignment does, or else by its text.
    pub(super) fn convert(&self, (value, from): Typed, to: Type) -> Result<Value> {
        if value.is_null() || from == to {
            return Ok(value);
        }
        let environment = self.backend.environment();
        self.limited(|| match cast_context(from, to) {
            Some(CastContext::Implicit | CastContext::Assignment) => {
                cast(value, from, to, CastContext::Assignment, environment)
            }
            _ => parse_text(&to_text(&value, from, environment)?, to, environment),
        })
    }

    pub(super) fn assign(&mut self, target: &[String], value: Typed) -> Result<()> {
        self.store(self.whole_place(target)?, value)
    }

    fn store(&mut self, Place { slot, field, .. }: Place<'_>, value: Typed) -> Result<()> {
        let Slot { name, content, is_constant, is_required, .. } = &self.variables[slot];
        if *is_constant {
            return Err(Error::new(
                SqlState::ERROR_IN_ASSIGNMENT,
                format!("variable \"{name}\" is declared CONSTANT"),
            ));
        }
        if *is_required && field.is_none() && value.0.is_null() {
            let message = format!("null value cannot be assigned to variable \"{name}\" declared NOT NULL");
            return Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
        }

        let content = match (content, field) {
            (Content::Row(row), Some(field)) => {
                Content::Row(self.with_field(slot, row.clone(), field, value)?)
            }
            (Content::Row(row), None) => Content::Row(match &value.0 {
                Value::Record(record) => self.with_fields(row, fields_of(record))?,
                Value::Null => {
                    RowValue::empty(row.fields.iter().map(|(name, (_, ty))| (name.clone(), *ty)), row.kind)
                }
                _ => return Err(Error::unsupported("assigning anything but a row to a row variable")),
            }),
            (other, _) => {
                let ty = other.typed().1;
                Content::Value((self.convert(value, ty)?, ty))
            }
        };

        let bytes = size_of::<Slot>() + content.size_bytes();
        let variable = &mut self.variables[slot];
        self.memory.resize(self.memory.used_bytes() - variable.bytes + bytes)?;
        variable.content = content;
        variable.bytes = bytes;
        Ok(())
    }

    fn with_field(&self, slot: usize, mut row: RowValue, field: &str, value: Typed) -> Result<RowValue> {
        match (row.fields.iter().position(|(name, _)| name == field), row.kind) {
            (Some(position), RowKind::Document(declared)) if position >= declared => {
                row.fields[position].1 = value
            }
            (Some(position), _) => {
                let (stored, ty) = &mut row.fields[position].1;
                *stored = self.convert(value, *ty)?;
            }
            (None, RowKind::Document(_)) => row.fields.push((field.to_owned(), value)),
            (None, _) => return Err(self.missing_field(slot, &row, field)),
        }
        Ok(RowValue { is_null: false, ..row })
    }

    /// A row after another one was assigned to it. Declared fields take the values by their positions.
    pub(super) fn with_fields(&self, row: &RowValue, given: Vec<(String, Typed)>) -> Result<RowValue> {
        let fields = match row.kind {
            RowKind::Declared => {
                let values =
                    given.into_iter().map(|(_, value)| value).chain(std::iter::repeat_with(Typed::default));
                // A conversion can make a value much larger, as the padding of `character(n)` does.
                let mut memory = Reservation::new(&self.budget);
                let convert = |((name, (_, ty)), value): (&(String, Typed), Typed)| {
                    let bytes_before = value.0.size_bytes();
                    let converted = self.convert(value, *ty)?;
                    memory.grow(converted.size_bytes().saturating_sub(bytes_before))?;
                    Ok((name.clone(), (converted, *ty)))
                };
                row.fields.iter().zip(values).map(convert).collect::<Result<_>>()?
            }
            RowKind::Record | RowKind::Document(_) => given,
        };
        Ok(RowValue { fields, kind: row.kind, is_null: false })
    }

    /// Sets an element of an array, which grows with nulls if necessary.
    pub(super) fn assign_element(&mut self, target: &[String], position: Typed, value: Typed) -> Result<()> {
        let (array, ty) = self.read(self.whole_place(target)?)?.typed();
        if !ty.is_array {
            return Err(Error::unsupported(format!("assigning to a part of a value of the type {ty}")));
        }
        let Value::Int(position) = self.convert(position, Kind::Int4.into())? else {
            return Err(Error::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "array subscript in assignment must not be null",
            ));
        };

        let mut elements = if let Value::Array(elements) = &array { elements.to_vec() } else { Vec::new() };
        if position < 1 || position > 1 && elements.is_empty() {
            return Err(Error::unsupported("an array that does not begin at 1"));
        }
        let length = elements.len().max(position as usize);
        let added_bytes = (length - elements.len()) * size_of::<Value>();
        drop(self.reserve(added_bytes)?);

        elements.resize(length, Value::Null);
        elements[position as usize - 1] = self.convert(value, ty.element())?;
        self.assign(target, (Value::Array(elements.into()), ty))
    }

    /// Assigns a row to one variable for rows, or else its values to several ones. Missing values are null.
    pub(super) fn assign_row(
        &mut self,
        targets: &[Target],
        columns: &[OutputColumn],
        row: Option<Vec<Value>>,
    ) -> Result<()> {
        let values = row.into_iter().flatten().chain(std::iter::repeat(Value::Null));
        let mut fields =
            columns.iter().zip(values).map(|(column, value)| (column.name.clone(), (value, column.ty)));
        if let [target] = targets
            && let place @ Place { field: None, .. } = self.whole_place(target)?
            && matches!(self.variables[place.slot].content, Content::Row(_))
        {
            let row = RowValue { fields: fields.collect(), kind: RowKind::Record, is_null: false };
            return self.store(place, (row.value(), RECORD));
        }
        targets.iter().try_for_each(|target| self.assign(target, fields.next().unwrap_or_default().1))
    }

    pub(super) fn set_found(&mut self, is_found: bool) {
        if let Some(Slot { content: Content::Value((value, _)), .. }) = self.variables.first_mut() {
            *value = Value::Bool(is_found);
        }
    }
}

//! Declaring, finding and assigning variables.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_sql_plan::OutputColumn;
use photondb_sql_plan::procedural::{Shape, Target, Variable};
use photondb_sql_value::budget::Reservation;
use photondb_sql_value::{
    CastContext, Error, Kind, Record, Result, SqlState, Type, Value, cast, cast_context, parse_text, to_text,
};

use super::cursors::CursorVariable;
use super::{Backend, Interpreter, TransitionTable, Typed};

const RECORD: Type = Type::new(Kind::Record);

/// A variable.
pub(crate) struct Slot {
    name: String,
    /// The label of its block or loop, or the name of its function.
    label: Option<String>,
    /// As it is stored. [`Slot::exact`] gives its value.
    pub(super) content: Content,
    /// The number of elements of each array that has room to grow, by its position in [`Content::find`].
    pub(super) lengths: BTreeMap<usize, usize>,
    pub(super) cursor: Option<CursorVariable>,
    is_constant: bool,
    is_required: bool,
    /// What it has added to the memory of its interpreter.
    pub(super) bytes: usize,
}

/// What a variable holds.
#[derive(Clone)]
pub(crate) enum Content {
    Value(Typed),
    Row(RowValue),
    /// It is another name for the variable at a position.
    Alias(usize),
    /// It is no variable, but a table that the statements of a trigger can read.
    Table(Arc<TransitionTable>),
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
    pub(super) slot: usize,
    pub(super) field: Option<&'a str>,
    /// The number of these parts.
    pub(super) length: usize,
}

impl Slot {
    pub(crate) fn new(name: &str, content: Content) -> Self {
        Self {
            name: name.to_owned(),
            label: None,
            content,
            lengths: BTreeMap::new(),
            cursor: None,
            is_constant: false,
            is_required: false,
            bytes: 0,
        }
    }

    pub(super) fn within(self, label: Option<&str>) -> Self {
        Self { label: label.map(str::to_owned), ..self }
    }

    pub(super) fn into_parts(self) -> (String, Content) {
        let content = self.exact();
        (self.name, content)
    }

    /// What it holds, without the room of its arrays.
    pub(super) fn exact(&self) -> Content {
        let mut content = self.content.clone();
        for position in self.lengths.keys() {
            if let Some(value) = content.value_mut(*position) {
                *value = self.exact_value(*position, value);
            }
        }
        content
    }

    /// The same for the value at a position.
    fn exact_value(&self, position: usize, (value, ty): &Typed) -> Typed {
        match (value, self.lengths.get(&position)) {
            (Value::Array(padded), Some(&length)) if length < padded.len() => {
                (Value::Array(padded[..length].into()), *ty)
            }
            _ => (value.clone(), *ty),
        }
    }

    pub(super) fn check_changeable(&self) -> Result<()> {
        if !self.is_constant {
            return Ok(());
        }
        Err(Error::new(
            SqlState::ERROR_IN_ASSIGNMENT,
            format!("variable \"{}\" is declared CONSTANT", self.name),
        ))
    }
}

impl Content {
    fn size_bytes(&self) -> usize {
        match self {
            Self::Value((value, _)) => value.size_bytes(),
            Self::Row(row) => {
                row.fields.iter().map(|(name, (value, _))| name.len() + value.size_bytes()).sum()
            }
            Self::Alias(_) | Self::Table(_) => 0,
        }
    }

    /// The value of a plain variable or of a field, with its position. That of a plain variable is 0.
    pub(super) fn find(&self, field: Option<&str>) -> Option<(usize, &Typed)> {
        match (self, field) {
            (Self::Value(value), None) => Some((0, value)),
            (Self::Row(row), Some(field)) => {
                let position = row.fields.iter().position(|(name, _)| name == field)?;
                Some((position, &row.fields[position].1))
            }
            _ => None,
        }
    }

    pub(super) fn value_mut(&mut self, position: usize) -> Option<&mut Typed> {
        match self {
            Self::Value(value) => Some(value),
            Self::Row(row) => row.fields.get_mut(position).map(|(_, value)| value),
            Self::Alias(_) | Self::Table(_) => None,
        }
    }

    /// It as one value.
    pub(super) fn typed(&self) -> Typed {
        match self {
            Self::Value(value) => value.clone(),
            Self::Row(row) => (row.value(), RECORD),
            Self::Alias(_) | Self::Table(_) => Typed::default(),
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

        if default.is_some() {
            self.learn_enums().await?;
        }

        let slot = self.variables.len();
        let cursor = match &variable.shape {
            Shape::Cursor(declaration) => Some(CursorVariable(declaration.clone())),
            _ => None,
        };
        self.push(Slot {
            cursor,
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
                Ok(columns) if columns.iter().all(|only| only.ty != RECORD) => Ok(value(columns)),
                Ok(_) => self.columns_of(of_table, &[]).await.map(row),
                Err(error) => self.columns_of(of_table, &[]).await.map(row).map_err(|_| error),
            },
            Shape::Cursor(_) => Ok(Content::Value((Value::Null, Kind::Text.into()))),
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
            let is_meant = |(position, slot): &(usize, &Slot)| {
                slot.name == *name
                    && label.is_none_or(|label| slot.label.as_ref() == Some(label))
                    && !self.hidden.contains(position)
                    && !matches!(slot.content, Content::Table(_))
            };
            let (position, _) = self.variables.iter().enumerate().rfind(is_meant)?;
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

    pub(super) fn transition_table(&self, name: &str) -> Option<&TransitionTable> {
        self.variables[..self.implicit_count].iter().find_map(|slot| match &slot.content {
            Content::Table(table) if slot.name == name => Some(&**table),
            _ => None,
        })
    }

    pub(super) fn is_tg_argv(&self, place: Place<'_>) -> bool {
        place.slot < self.implicit_count && self.variables[place.slot].name == "tg_argv"
    }

    pub(super) fn whole_place<'p>(&self, path: &'p [String]) -> Result<Place<'p>> {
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
        let slot = &self.variables[place.slot];
        let (Content::Row(row), Some(field)) = (&slot.content, place.field) else { return Ok(slot.exact()) };
        match slot.content.find(Some(field)) {
            Some((position, value)) => Ok(Content::Value(slot.exact_value(position, value))),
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
        let converted = self.limited(|| match cast_context(from, to) {
            Some(CastContext::Implicit | CastContext::Assignment) => {
                cast(value, from, to, CastContext::Assignment, environment)
            }
            _ => parse_text(&to_text(&value, from, environment)?, to, environment),
        })?;
        self.check_labels(&converted, to).map(|()| converted)
    }

    pub(super) fn assign(&mut self, target: &[String], value: Typed) -> Result<()> {
        self.store(self.whole_place(target)?, value)
    }

    fn store(&mut self, Place { slot, field, .. }: Place<'_>, value: Typed) -> Result<()> {
        self.variables[slot].check_changeable()?;
        let Slot { name, content, is_required, .. } = &self.variables[slot];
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

        // The other fields of a row stay as they are, and measuring an array takes as long as copying it.
        let variable = &mut self.variables[slot];
        let replaced = variable.content.find(field).zip(content.find(field));
        let bytes = match replaced {
            Some(((_, (old, _)), (_, (new, _)))) if field.is_some() => {
                variable.bytes + new.size_bytes() - old.size_bytes()
            }
            _ => size_of::<Slot>() + content.size_bytes(),
        };
        self.memory.resize(self.memory.used_bytes() - variable.bytes + bytes)?;
        match content.find(field) {
            Some((position, _)) => _ = variable.lengths.remove(&position),
            None => variable.lengths.clear(),
        }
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

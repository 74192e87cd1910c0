//! The values that a write gives to fields.

use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};
use photondb_sql_exec::{Evaluator, PreparedExpressions, Statistics};
use photondb_sql_plan::{Assignment, Column, Expr, Field, Table};
use photondb_sql_value::budget::check_room;
use photondb_sql_value::{Error, Kind, Result, SqlState, Type, Value, stored};

/// With more changed fields, unpacking a document costs less than copying it for each.
const REPACKED_FIELDS_MAX: usize = 3;

/// Where a value is written.
#[derive(Clone)]
pub(super) enum Slot {
    Column(Text, Type),
    /// A declared column whose decimals keep their trailing zeros. Those of the primary key do not, because rows are looked up by them.
    Digits(Text, Type),
    /// An inferred column of numbers or times. Without a declaration, large integers and infinities would look like strings.
    Inferred(Text, Type),
    /// An undeclared field of any type. Documents have only one null.
    Json(Text),
    Document,
}

impl Slot {
    pub(super) fn new(table: &Table, field: Field) -> Result<Self> {
        match field {
            Field::Column(position) => {
                let column = &table.columns[position];
                let name = column.name.as_str().into();
                let has_strings =
                    [Kind::Int8, Kind::Float8, Kind::Timestamptz].into_iter().any(|kind| column.ty.is(kind));
                Ok(if column.is_inferred && has_strings {
                    Self::Inferred(name, column.ty)
                } else if column.is_inferred && column.ty.is(Kind::Jsonb) {
                    Self::Json(name)
                } else if !column.is_inferred
                    && stored::keeps_digits(column.ty)
                    && !is_in_primary_key(table, position)
                {
                    Self::Digits(name, column.ty)
                } else {
                    Self::Column(name, column.ty)
                })
            }
            Field::Document => Ok(Self::Document),
            Field::Key | Field::Score => Err(Error::unsupported("writing a hidden column other than _doc")),
        }
    }
}

fn is_in_primary_key(table: &Table, column: usize) -> bool {
    table.indexes.iter().any(|index| index.stored_name.is_none() && index.columns.contains(&column))
}

/// The changes of one document, in their stored form.
#[derive(Clone, Default)]
pub(super) struct Patch {
    document: Option<Object>,
    fields: Vec<(Text, Datum)>,
    /// The memory of the values.
    pub(super) size_bytes: usize,
}

impl Patch {
    pub(super) fn set(&mut self, slot: &Slot, value: &Value) -> Result<()> {
        self.size_bytes += value.size_bytes();
        check_room(self.size_bytes)?;
        match slot {
            Slot::Column(name, ty) => self.fields.push((name.clone(), stored::to_datum(value, *ty)?)),
            Slot::Digits(name, ty) => self.fields.push((name.clone(), stored::to_written(value, *ty)?)),
            Slot::Inferred(name, ty) => match stored::to_datum(value, *ty)? {
                Datum::String(_) | Datum::Array(_) => {
                    let values =
                        if ty.is(Kind::Int8) { "integers beyond 2^53" } else { "NaN and infinities" };
                    return Err(Error::out_of_range(format_args!("undeclared field \"{name}\""))
                        .with_hint(format!("Declare it as {ty} to store {values}.")));
                }
                number => self.fields.push((name.clone(), number)),
            },
            Slot::Json(name) => {
                let value = stored::to_datum(value, Type::new(Kind::Jsonb))?;
                self.fields.push((
                    name.clone(),
                    if stored::is_json_null(value.view()) { Datum::Null } else { value },
                ));
            }
            Slot::Document => match stored::to_datum(value, Type::new(Kind::Jsonb))? {
                Datum::Object(document) if !document.is_pseudo() => self.document = Some(document),
                _ => return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, "_doc must be a JSON object")),
            },
        }
        Ok(())
    }

    /// The new version of a document, or a new document if `old` is null.
    pub(super) fn apply(self, old: &Datum) -> Object {
        let old = old.as_object();
        let fields = self.fields.into_iter().map(|(name, value)| match &value {
            Datum::Object(_) | Datum::Array(_) => field_with_old_types((name, value), old),
            _ => (name, value),
        });
        let document =
            self.document.map(|new| new.iter().map(|field| field_with_old_types(field, old)).collect());
        match document.or_else(|| old.map(photondb_table::with_written_digits)) {
            Some(base) if fields.len() <= REPACKED_FIELDS_MAX => {
                fields.fold(base, |base, (name, value)| base.repacked(&name, Some(value)))
            }
            Some(base) => base.merged_shallow(&fields.collect()),
            None => fields.collect(),
        }
    }
}

fn field_with_old_types((name, value): (Text, Datum), old: Option<&Object>) -> (Text, Datum) {
    let restored = with_old_types(value.clone(), old.and_then(|old| old.get(&name)));
    // The given value may have the text of a `json` column, which a rebuilt one lacks.
    if restored == value { (name, value) } else { (name, restored) }
}

/// Times and binary data are strings in `jsonb`. Those that an update leaves in their place keep their types.
fn with_old_types(new: Datum, old: Option<Datum>) -> Datum {
    match (&new, old) {
        (Datum::String(_), Some(old))
            if (old.is_time() || old.as_binary().is_some())
                && stored::json_from_datum(&old) == stored::json_from_datum(&new) =>
        {
            old
        }
        (Datum::Object(fields), Some(Datum::Object(old))) if !fields.is_pseudo() => {
            Datum::object(fields.iter().map(|field| field_with_old_types(field, Some(&old))))
        }
        (Datum::Array(items), Some(Datum::Array(old))) => Datum::array(
            items.iter().enumerate().map(|(position, item)| with_old_types(item, old.get(position))),
        ),
        _ => new,
    }
}

/// The clause `SET`, with an optional condition.
pub(super) struct Assignments {
    slots: Vec<Slot>,
    /// The value for each slot, and then the condition.
    pub(super) expressions: PreparedExpressions,
    has_condition: bool,
    /// The columns that are set to `DEFAULT`.
    pub(super) defaults: Vec<Text>,
    /// All columns that it sets.
    pub(super) columns: Arc<[Text]>,
    /// Whether the new document is just the old one with a patch, under the same key.
    pub(super) is_plain: bool,
}

/// The expressions of some assignments.
pub(super) fn values(assignments: &[Assignment]) -> impl Iterator<Item = &Expr> {
    assignments.iter().filter_map(|(_, value)| value.as_ref())
}

impl Assignments {
    pub(super) fn new(
        table: &Table,
        assignments: &[Assignment],
        condition: Option<&Expr>,
        input: &[Column],
        statistics: &dyn Statistics,
    ) -> Result<Self> {
        let mut slots = Vec::new();
        let mut defaults = Vec::new();
        for (field, value) in assignments {
            match (Slot::new(table, *field)?, value) {
                (slot, Some(_)) => slots.push(slot),
                (
                    Slot::Column(name, _)
                    | Slot::Digits(name, _)
                    | Slot::Inferred(name, _)
                    | Slot::Json(name),
                    None,
                ) => defaults.push(name),
                (Slot::Document, None) => return Err(Error::unsupported("SET _doc = DEFAULT")),
            }
        }
        let key = table.indexes.iter().find(|index| index.stored_name.is_none());
        let keeps_key = |(field, _): &Assignment| matches!(field, Field::Column(position) if key.is_none_or(|key| !key.columns.contains(position)));
        let expressions = values(assignments).chain(condition).cloned().collect();
        let name = |(field, _): &Assignment| match field {
            Field::Column(position) => Some(table.columns[*position].name.as_str().into()),
            _ => None,
        };
        Ok(Self {
            slots,
            columns: assignments.iter().filter_map(name).collect(),
            expressions: PreparedExpressions::new(expressions, input, statistics)?,
            has_condition: condition.is_some(),
            is_plain: defaults.is_empty() && assignments.iter().all(keeps_key),
            defaults,
        })
    }

    /// Whether a row meets the condition.
    pub(super) fn applies(&self, evaluator: &Evaluator, row: &[Value]) -> Result<bool> {
        Ok(!self.has_condition || evaluator.is_true(self.slots.len(), row)?)
    }

    pub(super) fn evaluate(&self, evaluator: &Evaluator, row: &[Value]) -> Result<Patch> {
        let mut patch = Patch::default();
        for (position, slot) in self.slots.iter().enumerate() {
            patch.set(slot, &evaluator.evaluate(position, row)?)?;
        }
        Ok(patch)
    }
}

//! Describes the keys of an index on declared values, or of one that SQL has created.

use std::sync::Arc;

use photondb_base::{IndexId, IndexKind};
use photondb_catalog::Table;
use photondb_datum::{Datum, Text};
use photondb_reql::index_function::IndexFunction;
use photondb_reql::{Ast, TermType as T};
use photondb_table::ReadOp;

use super::rewriter::Rewriter;
use super::shape::Shape;
use super::sql_keys::{KeyForm, KeyPart};
use crate::tables::TableStore;

/// A primary key or an index whose keys are not what a query writes.
pub(super) struct IndexKey {
    pub(super) table: Arc<Table>,
    /// `None` for the primary key.
    pub(super) id: Option<IndexId>,
    pub(super) name: Text,
    pub(super) value: KeyValue,
    pub(super) is_multi: bool,
    /// That of its keys, before any part is wrapped.
    pub(super) shape: Shape,
}

/// How an index finds the key of a row.
pub(super) enum KeyValue {
    /// Several form an array.
    Fields(Vec<Text>),
    /// With a function that was written in ReQL.
    Function,
    Sql(Box<SqlFunction>),
    /// Only SQL could evaluate it, so it has no entries.
    Empty,
}

pub(super) struct SqlFunction {
    pub(super) function: Ast,
    pub(super) form: KeyForm,
    /// Whether it raises an error for the values that ReQL cannot compute exactly. The index lacks these rows.
    pub(super) can_fail: bool,
}

/// What a plan assumes about an index.
#[derive(Clone)]
pub(crate) enum Probe {
    /// This search for integers below -2^53 finds nothing.
    NoEntries(ReadOp),
    /// This read has as many rows as its table.
    AllRows(ReadOp),
}

impl Probe {
    /// If the index cannot be read, neither can the query.
    pub(crate) fn holds(&self, shards: &TableStore) -> bool {
        match self {
            Self::NoEntries(read) => !shards.has_entries(read),
            Self::AllRows(read) => {
                let count = |read: &ReadOp| shards.unchecked().count(read).ok();
                count(read).zip(count(&ReadOp::all(read.table))).is_none_or(|(listed, all)| listed == all)
            }
        }
    }
}

/// Whether SQL has created an index of a table.
pub(super) fn has_sql_indexes(table: &Table) -> bool {
    table.declarations().sql_note("indexes").is_some()
}

impl KeyValue {
    fn new(table: &Arc<Table>, name: &Text, function: IndexFunction) -> Option<(Self, Shape)> {
        let row = Shape::of_rows(table);
        let listed =
            |mut parts: Vec<Shape>| if parts.len() == 1 { parts.remove(0) } else { Shape::tuple(parts) };
        if let Some(fields) = function.fields() {
            let shape = listed(fields.iter().map(|field| row.field(field)).collect());
            return Some((Self::Fields(fields), shape));
        }

        let function = function.function;
        let form = KeyForm::of(&function)?;
        let is_wrapped = form.parts.iter().any(|part| part.is_wrapped);
        // An index that ReQL has renamed has lost its note, but not its keys.
        let has_note =
            table.declarations().sql_note("indexes").is_some_and(|notes| notes.get(name).is_some());
        if form.parts.is_empty() && has_sql_indexes(table) {
            return Some((Self::Empty, Shape::Plain));
        }

        let is_sql = has_note || is_wrapped && has_sql_indexes(table);
        let shape = if is_sql && (is_wrapped || form.parts.iter().all(|part| part.field.is_some())) {
            let part = |part: &KeyPart| part.field.as_ref().map_or(Shape::Plain, |field| row.field(field));
            listed(form.parts.iter().map(part).collect())
        } else {
            let mut rewriter = Rewriter::new(&function, None, &[]);
            let result = rewriter.function(function.root(), std::slice::from_ref(&row)).ok()?.shape;
            let is_known = result.has_decimals() || result.has_spellings() && result.is_stored();
            if is_known { result } else { Shape::Plain }
        };
        if !is_sql {
            return Some((Self::Function, shape));
        }
        let can_fail = function.has(T::Error);
        Some((Self::Sql(Box::new(SqlFunction { function, form, can_fail })), shape))
    }
}

impl IndexKey {
    pub(super) fn new(table: &Arc<Table>, name: &Text) -> Option<Self> {
        let (id, is_multi, (value, shape)) = if *name == table.primary_key {
            (None, false, (KeyValue::Fields(vec![name.clone()]), Shape::of_rows(table).field(name)))
        } else {
            let index = table.indexes.get(name)?;
            let IndexKind::Ordered { multi, .. } = index.kind else { return None };
            (Some(index.id), multi, KeyValue::new(table, name, IndexFunction::decode(&index.function).ok()?)?)
        };
        let shape = if is_multi { shape.element() } else { shape };
        let index = Self { table: Arc::clone(table), id, name: name.clone(), value, is_multi, shape };
        (!index.shape.is_plain() || index.is_private()).then_some(index)
    }

    /// Whether its entries differ from what its definition in SQL describes.
    pub(super) fn is_private(&self) -> bool {
        match &self.value {
            KeyValue::Sql(sql) => sql.can_fail || self.is_wrapped(),
            other => matches!(other, KeyValue::Empty),
        }
    }

    pub(super) fn wrapped_places(&self) -> Datum {
        if let KeyValue::Sql(sql) = &self.value { sql.form.wrapped_places() } else { Datum::Null }
    }

    pub(super) fn is_wrapped(&self) -> bool {
        !self.wrapped_places().is_null()
    }

    /// Whether it indexes one column, which is an array of intervals.
    pub(super) fn has_interval_array(&self) -> bool {
        let KeyValue::Fields(fields) = &self.value else { return false };
        let [field] = &fields[..] else { return false };
        self.shape.has_intervals() && matches!(Shape::of_rows(&self.table).field(field), Shape::List(_))
    }

    /// Whether equal numbers may be different keys.
    pub(super) fn computes_decimals(&self) -> bool {
        let is_computed = match &self.value {
            KeyValue::Sql(sql) => {
                !self.is_wrapped() && sql.form.parts.iter().any(|part| part.field.is_none())
            }
            other => matches!(other, KeyValue::Function),
        };
        is_computed && self.shape.has_decimals()
    }
}

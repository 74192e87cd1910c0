//! The argument `orderBy`, and cursors.

use std::cmp::Ordering;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use photondb_datum::{Datum, DatumRef, Text, json};
use photondb_reql::{TermId, TermType as T};

use crate::arguments::{Arguments, entries, items};
use crate::condition::Condition;
use crate::error::{Error, Result};
use crate::limits::SORT_KEYS_MAX;
use crate::request::parse_json;
use crate::source::Source;
use crate::tree::Tree;

/// A total order of the rows of a table.
#[derive(Clone)]
pub(crate) struct Order {
    table: Text,
    /// The last is the primary key. As in an index, it has the direction of the one before, unless the client has named it.
    pub(crate) keys: Vec<SortKey>,
}

#[derive(Clone)]
pub(crate) struct SortKey {
    pub(crate) column: Text,
    pub(crate) is_descending: bool,
}

impl Order {
    pub(crate) fn read(source: &Source, arguments: &Arguments<'_>, value: &Datum) -> Result<Self> {
        let primary_key = &source.table().primary_key;
        let mut keys: Vec<SortKey> = Vec::new();
        for item in items(value) {
            arguments.count_condition()?;
            let mut named = entries(&item).filter(|(_, direction)| !direction.is_null());
            let Some((name, direction)) = named.next() else { continue };
            if named.next().is_some() {
                return Err(Error::invalid(
                    "The fields of an object have no order. Give `orderBy` a list, such as [{a: ASC}, {b: DESC}].",
                ));
            }
            let column = &source.field(&name)?.column;
            if keys.iter().all(|key| key.column != *column && key.column != *primary_key) {
                keys.push(SortKey {
                    column: column.clone(),
                    is_descending: direction.as_str() == Some("DESC"),
                });
            }
            if keys.len() > SORT_KEYS_MAX {
                return Err(Error::TooLarge(format!(
                    "`orderBy` exceeds the limit of {SORT_KEYS_MAX} fields."
                )));
            }
        }
        if keys.last().is_none_or(|last| last.column != *primary_key) {
            let is_descending = keys.last().is_some_and(|last| last.is_descending);
            keys.push(SortKey { column: primary_key.clone(), is_descending });
        }
        Ok(Self { table: source.table().name.clone(), keys })
    }

    /// Whether the rows of one value in an index have this order. Long numbers are stored as strings, which have another.
    pub(crate) fn is_that_of_stored_keys(&self, source: &Source) -> bool {
        let has_long_numbers = source
            .key_fields()
            .iter()
            .any(|field| field.is_declared && field.column_type.stores_numbers_as_strings());
        matches!(self.keys[..], [SortKey { is_descending: false, .. }]) && !has_long_numbers
    }

    /// Sorts without an index, with nulls last.
    pub(crate) fn sort(&self, tree: &Tree, source: &Source, rows: TermId) -> TermId {
        let mut arguments = vec![rows];
        for SortKey { column, is_descending } in &self.keys {
            let selector = if source.is_required(column) || *column == source.table().primary_key {
                tree.value(column.clone())
            } else {
                arguments.push(tree.term(T::Desc, [tree.function(|[row]| tree.has(row, column))]));
                tree.function(|[row]| tree.term(T::Default, [tree.field(row, column), tree.null()]))
            };
            arguments.push(if *is_descending { tree.term(T::Desc, [selector]) } else { selector });
        }
        tree.term(T::OrderBy, arguments)
    }

    /// Compares two documents as an index does.
    pub(crate) fn compare(&self, left: DatumRef<'_>, right: DatumRef<'_>) -> Ordering {
        let by_key = |key: &SortKey| {
            let [left, right] = [left, right].map(|row| row.get(&key.column).unwrap_or(DatumRef::Null));
            if key.is_descending { right.compare(left) } else { left.compare(right) }
        };
        self.keys.iter().map(by_key).find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    /// Ties a cursor to its table and order.
    fn signature(&self) -> Datum {
        let keys = self
            .keys
            .iter()
            .map(|key| format!("{}{}", if key.is_descending { '-' } else { '+' }, key.column));
        format!("{}{}", self.table, keys.collect::<String>()).into()
    }

    pub(crate) fn cursor(&self, document: DatumRef<'_>) -> Option<String> {
        let values =
            self.keys.iter().map(|key| document.get(&key.column).map_or(Datum::Null, DatumRef::to_datum));
        let text = json::to_string(&Datum::array(values.chain([self.signature()]))).ok()?;
        Some(URL_SAFE_NO_PAD.encode(text))
    }

    /// The value for each key.
    pub(crate) fn read_cursor(&self, cursor: &str) -> Result<Vec<Datum>> {
        let decoded = URL_SAFE_NO_PAD.decode(cursor).ok().and_then(|text| parse_json(&text).ok());
        let mut values = decoded.as_ref().map(items).unwrap_or_default();
        if values.pop() != Some(self.signature()) || values.len() != self.keys.len() {
            return Err(Error::invalid("`after` is no cursor of this list with this `orderBy`."));
        }
        Ok(values)
    }

    /// Holds for the rows that follow a cursor.
    pub(crate) fn after(&self, cursor: &[Datum]) -> Condition {
        let mut follows = Condition::Any(Vec::new());
        for (key, value) in self.keys.iter().zip(cursor).rev() {
            let compare = |relation| Condition::Compare(key.column.clone(), relation, value.clone());
            let is_null = Condition::Present(key.column.clone()).negated();
            follows = if value.is_null() {
                Condition::All(vec![is_null, follows])
            } else {
                let is_beyond = compare(if key.is_descending { T::Lt } else { T::Gt });
                Condition::Any(vec![is_beyond, is_null, Condition::All(vec![compare(T::Eq), follows])])
            };
        }
        follows
    }
}

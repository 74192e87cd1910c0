//! Answering from the entries of an index, if a program needs no other fields than these have.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::IndexKind;
use photondb_datum::{Datum, Text, key, packed};

use super::entry::FoundEntry;
use super::table::OpenIndex;
use crate::function::Program;

/// Where an entry has a field.
#[derive(Clone, Copy)]
enum Place {
    PrimaryKey,
    Value,
    /// In the value of a compound index.
    Item(usize),
}

/// The fields that a program needs.
#[derive(Clone)]
pub(crate) struct IndexFields(Arc<[(Text, Place)]>);

impl IndexFields {
    /// `None` if the program needs the documents.
    pub(crate) fn of(index: &OpenIndex, primary_key: &Text, program: &dyn Program) -> Option<Self> {
        let function = index.definition().ok()?.function.as_ref();
        let is_multi = !matches!(index.kind, IndexKind::Ordered { multi: false, .. });
        let place_of = |name: &str| {
            if name == primary_key.as_str() {
                Some(Place::PrimaryKey)
            } else if is_multi {
                None
            } else if function.field().is_some_and(|field| field.name().as_str() == name) {
                Some(Place::Value)
            } else {
                function.position_of_field(name).map(Place::Item)
            }
        };

        let needed = Cell::new(Vec::<(Text, Place)>::new());
        let is_answered = program.needs_only(&|name| {
            let Some(place) = place_of(name) else { return false };
            let mut fields = needed.take();
            if fields.iter().all(|(known, _)| known != name) {
                fields.push((name.clone(), place));
            }
            needed.set(fields);
            true
        });
        is_answered.then(|| Self(needed.take().into()))
    }

    /// A document with these fields of an entry that is not truncated. `None` if its key does not determine them exactly.
    pub(crate) fn document(&self, entry: &FoundEntry) -> Option<Bytes> {
        let mut value = None;
        let mut fields = Vec::with_capacity(self.0.len());
        for (name, place) in self.0.iter() {
            if value.is_none() && !matches!(place, Place::PrimaryKey) {
                value = key::decode(&entry.secondary()).ok();
            }
            let field = match place {
                Place::PrimaryKey => key::decode(&entry.primary()).ok()?,
                Place::Value => value.clone()?,
                Place::Item(position) => value.as_ref()?.as_array()?.get(*position)?,
            };
            fields.push((name.clone(), Some(field).filter(is_exact)?));
        }
        Some(packed::encode(&Datum::object(fields)))
    }
}

/// Keys have neither the zone of a time nor the sign of a zero.
fn is_exact(value: &Datum) -> bool {
    match value {
        Datum::Bool(_) | Datum::String(_) => true,
        Datum::Number(number) => *number != 0.0,
        _ => false,
    }
}

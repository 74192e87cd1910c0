//! The documents that the reader of a search may see. An index that ranks by statistics takes them from these alone, so
//! that the results reveal nothing about the others.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text};

use crate::index_method::IndexMethod;
use crate::read::NearestOp;

/// Maximum number of visible documents from which a search takes its statistics.
pub const VISIBLE_DOCUMENTS_MAX: usize = 5000;
/// The field of a query that carries them to the servers of partitions. No index reads it, so no user can set it.
const FIELD: &str = "$visible";

/// Visible documents, by their encoded primary keys in ascending order.
#[derive(Clone, Debug)]
pub enum VisibleDocuments {
    /// All of them.
    All(Arc<[Bytes]>),
    /// The first ones of too many.
    Sample(Arc<[Bytes]>),
}

impl VisibleDocuments {
    /// `keys` has all of them, or more than [`VISIBLE_DOCUMENTS_MAX`].
    pub(crate) fn new(mut keys: Vec<Bytes>) -> Self {
        if keys.len() <= VISIBLE_DOCUMENTS_MAX {
            return Self::All(keys.into());
        }
        keys.truncate(VISIBLE_DOCUMENTS_MAX);
        Self::Sample(keys.into())
    }
}

/// How a search finds the visible documents.
#[derive(Clone, Debug)]
pub enum Visibility {
    /// They are exactly those in the sets of its [`Source::Within`](crate::Source::Within).
    Sets,
    /// Their encoded primary keys in ascending order: all, or one more than [`VISIBLE_DOCUMENTS_MAX`].
    Keys(Vec<Bytes>),
}

impl NearestOp {
    /// Confines the statistics of the search to some documents. `method` is that of its index.
    pub fn confine(&mut self, method: &dyn IndexMethod, visibility: Visibility) {
        let value = match visibility {
            Visibility::Sets => Datum::Bool(true),
            Visibility::Keys(keys) => Datum::array(keys.into_iter().map(Datum::Binary)),
        };
        self.query = match self.query.as_object() {
            Some(fields) => Datum::Object(fields.clone().with(Text::from(FIELD), value)),
            None => {
                let plain = method.query_fields().first().map(|name| (*name, self.query.clone()));
                Datum::object(plain.into_iter().chain([(FIELD, value)]))
            }
        };
    }

    /// Takes what [`NearestOp::confine`] has added out of the query.
    pub(crate) fn take_visibility(&mut self) -> Option<Visibility> {
        let fields = self.query.as_object()?.clone();
        let value = fields.get(FIELD)?;
        self.query = Datum::Object(fields.without(FIELD));

        let Some(keys) = value.as_array() else { return Some(Visibility::Sets) };
        let key = |key| match key {
            Datum::Binary(key) => Some(key),
            _ => None,
        };
        Some(Visibility::Keys(keys.iter().filter_map(key).collect()))
    }
}

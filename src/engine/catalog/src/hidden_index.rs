//! The indexes that the server keeps for row rules and for columns of files.

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, TreeId};
use photondb_datum::{Datum, DatumRef, Text};
use photondb_table::IndexLayout;

use crate::codec::{uuid, whole};
use crate::error::CatalogError;
use crate::record::Fields;

/// The hidden index on a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenIndex {
    /// The field as it was written.
    pub field: Text,
    /// The index.
    pub id: IndexId,
    /// The tree of its entries.
    pub tree: TreeId,
    /// Whether the tree is complete.
    pub ready: bool,
}

impl HiddenIndex {
    pub(crate) fn new(field: Text, tree: TreeId, ready: bool) -> Self {
        // Numbers of trees are never used again, and are no random ids.
        Self { field, id: IndexId(tree.0.into()), tree, ready }
    }

    /// The index in the form that tables need.
    pub(crate) fn layout(&self, name: String, function: Bytes) -> IndexLayout {
        let kind = IndexKind::Ordered { multi: true, unique: false };
        IndexLayout { id: self.id, name: name.into(), tree: self.tree, kind, function, ready: self.ready }
    }

    /// The part of a table's record.
    pub(crate) fn record(&self) -> Datum {
        Datum::object([
            ("field", Datum::String(self.field.clone())),
            ("id", uuid(self.id.0)),
            ("ready", Datum::Bool(self.ready)),
            ("tree", whole(self.tree.0)),
        ])
    }

    /// Reads the result of [`HiddenIndex::record`].
    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self, CatalogError> {
        let fields = Fields::of(record);
        Ok(Self {
            field: fields.text("field")?,
            id: IndexId(fields.uuid("id")?),
            ready: fields.bool("ready")?,
            tree: TreeId(fields.whole("tree")?),
        })
    }
}

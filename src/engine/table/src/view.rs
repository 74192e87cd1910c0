//! Materialised views: tables that contain the result of a query over other tables.
//!
//! The evaluator turns the query into a [`ViewProgram`], which says what one document of the source contributes to the
//! view. The table of the view has a hidden index with its state, and each table that it reads has one with notes about
//! changed documents.

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, TableId, TreeId};
use photondb_datum::{Datum, Text, packed};

use crate::error::{RowError, TableError};
use crate::layout::IndexLayout;

/// The kind of the hidden index of a view's own table.
const STATE_KIND: &str = "view";
/// The kind of the hidden index of a table that a view reads.
const NOTES_KIND: &str = "view notes";

/// The group of a query that aggregates without `group`.
pub fn single_group() -> Datum {
    Datum::from("all")
}

/// What a view contains, and where its state is stored.
#[derive(Clone, Debug, PartialEq)]
pub struct ViewLayout {
    /// The query. Its form is only known to the evaluator.
    pub query: Text,
    /// The tree with the state of the view.
    pub tree: TreeId,
    /// The tables that the query reads, beginning with its source.
    pub inputs: Vec<ViewInput>,
}

/// A table that a view reads.
#[derive(Clone, Debug, PartialEq)]
pub struct ViewInput {
    /// The table.
    pub table: TableId,
    /// The tree with the notes about its changed documents.
    pub notes: TreeId,
    /// The names of the indexes in which the query looks up documents. One can be that of the primary key.
    pub indexes: Vec<Text>,
}

/// The query of a view, applied to one document of its source at a time.
pub trait ViewProgram: Send + Sync {
    /// The aggregates that each group has. Empty if the view consists of rows.
    fn aggregates(&self) -> &[Aggregate];

    /// Whether all values belong to the [`single_group`], which has a row even if there are none.
    fn has_single_group(&self) -> bool;

    /// Whether the query looks up documents.
    fn has_lookups(&self) -> bool;

    /// What the document with a primary key contributes to the view.
    fn evaluate(
        &self,
        key: &Datum,
        document: Datum,
        tables: &mut dyn ViewTables,
    ) -> Result<Contribution, ViewError>;

    /// The row of a group, given the results of its aggregates. `None` if the query drops the group.
    fn group_row(&self, group: Datum, results: Vec<Datum>) -> Result<Option<Datum>, ViewError>;
}

/// The tables that a view reads, all in the same state.
pub trait ViewTables {
    /// The documents with a key, and their primary keys. `input` is a position in [`ViewLayout::inputs`], and `index` one
    /// in [`ViewInput::indexes`], or `None` for the primary key.
    fn look_up(
        &mut self,
        input: usize,
        index: Option<usize>,
        key: &Datum,
    ) -> Result<Vec<(Datum, Datum)>, TableError>;
}

/// How the values of a group are combined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Aggregate {
    /// Their number.
    Count,
    /// The sum of numbers, rounded only once.
    Sum,
    /// The mean of numbers, or null.
    Average,
    /// The row with the lowest value, or null.
    Minimum,
    /// The row with the highest value, or null.
    Maximum,
}

impl Aggregate {
    /// Whether the result is one of the rows.
    pub fn is_extreme(self) -> bool {
        matches!(self, Self::Minimum | Self::Maximum)
    }
}

/// What a document of the source contributes to a view.
#[derive(Debug, Default)]
pub struct Contribution {
    /// Rows of the view, each after a value that no other row has.
    pub rows: Vec<(Datum, Datum)>,
    /// Values for the aggregates.
    pub values: Vec<GroupValue>,
}

/// A value for one aggregate of a group.
#[derive(Debug)]
pub struct GroupValue {
    /// The group.
    pub group: Datum,
    /// A position in [`ViewProgram::aggregates`].
    pub aggregate: usize,
    /// The number to add, or the value to compare.
    pub value: Datum,
    /// The result if this is the lowest or highest value.
    pub row: Datum,
}

/// Why a document or a group could not be evaluated.
#[derive(Debug)]
pub enum ViewError {
    /// The query fails for it, so the view leaves it out.
    Document(RowError),
    /// A table could not be read.
    Table(TableError),
}

impl ViewLayout {
    /// The id of a hidden index. Trees are never reused, so their numbers are unique.
    pub fn index_id(tree: TreeId) -> IndexId {
        IndexId(tree.0.into())
    }

    /// The hidden index of the view's own table.
    pub fn state_index(&self) -> IndexLayout {
        hidden_index(STATE_KIND, self.tree, packed::encode(&self.encode()))
    }

    /// The hidden index of a table that a view reads.
    pub fn notes_index(tree: TreeId) -> IndexLayout {
        hidden_index(NOTES_KIND, tree, Bytes::new())
    }

    /// The stored form.
    pub fn encode(&self) -> Datum {
        let tree = |tree: TreeId| Datum::Number(tree.0 as f64);
        let inputs = self.inputs.iter().map(|input| {
            Datum::object([
                ("table", Datum::Binary(Bytes::copy_from_slice(&input.table.0.to_be_bytes()))),
                ("notes", tree(input.notes)),
                ("indexes", Datum::array(input.indexes.iter().cloned().map(Datum::String))),
            ])
        });
        let query = Datum::String(self.query.clone());
        Datum::object([("query", query), ("tree", tree(self.tree)), ("inputs", Datum::array(inputs))])
    }

    /// The inverse of [`encode`](Self::encode). `None` for other values.
    pub fn decode(stored: &Datum) -> Option<Self> {
        let tree = |record: &Datum, name| Some(TreeId(record.get(name)?.as_number()? as u64));
        let input = |input: Datum| {
            let Datum::Binary(table) = input.get("table")? else { return None };
            let indexes = input.get("indexes")?;
            Some(ViewInput {
                table: TableId(u128::from_be_bytes(table.as_ref().try_into().ok()?)),
                notes: tree(&input, "notes")?,
                indexes: indexes
                    .as_array()?
                    .iter()
                    .map(|name| name.as_text().cloned())
                    .collect::<Option<_>>()?,
            })
        };
        let inputs: Vec<ViewInput> =
            stored.get("inputs")?.as_array()?.iter().map(input).collect::<Option<_>>()?;
        let query = stored.get("query")?.as_text()?.clone();
        Some(Self { query, tree: tree(stored, "tree")?, inputs }).filter(|view| !view.inputs.is_empty())
    }

    /// The view whose state an index contains. `None` for other indexes.
    pub(crate) fn from_index(index: &IndexLayout) -> Option<Self> {
        Self::decode(&has_kind(index, STATE_KIND).then(|| packed::decode(index.function.clone()).ok())??)
    }

    /// Whether an index contains the notes for a view.
    pub(crate) fn is_notes_index(index: &IndexLayout) -> bool {
        has_kind(index, NOTES_KIND)
    }
}

fn has_kind(index: &IndexLayout, kind: &str) -> bool {
    matches!(&index.kind, IndexKind::Named(name) if **name == *kind)
}

/// An index without entries of documents, which therefore needs no build.
fn hidden_index(kind: &'static str, tree: TreeId, function: Bytes) -> IndexLayout {
    let (id, name) = (ViewLayout::index_id(tree), Text::from_static(kind));
    IndexLayout { id, name, tree, kind: IndexKind::Named(kind.into()), function, ready: true }
}

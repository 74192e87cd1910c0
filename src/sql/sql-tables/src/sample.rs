//! The documents from which the columns of a table without declarations are inferred.

use std::collections::HashMap;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, Text, pseudo};
use photondb_exec::{StatementTable, StatementTables};
use photondb_sql_plan::{IndexKind, Table};
use photondb_sql_value::{Kind, Result, stored};
use photondb_table::{DatumRange, Direction, FieldCensus, FieldKinds, ReadOp, Source, VALUE_KINDS};

use crate::error::access_error;
use crate::read::{index_id, next_batch};

/// Number of evenly spaced documents in a sample.
const SAMPLE_ROWS: usize = 1000;
/// Maximum number of documents in a table that [`Coverage::Affordable`] reads whole.
const AFFORDABLE_ROWS_MAX: u64 = 100_000;
/// Maximum estimated size of such a table, in bytes.
const AFFORDABLE_BYTES_MAX: u64 = 64 << 20;
/// The types that a value can have. The first stands for null.
const KINDS: [Kind; VALUE_KINDS] = [
    Kind::Unknown,
    Kind::Text,
    Kind::Int8,
    Kind::Float8,
    Kind::Bool,
    Kind::Timestamptz,
    Kind::Bytea,
    Kind::Jsonb,
];

/// A value that a read has met in a column of another type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    pub(crate) field: Text,
    pub(crate) kind: Kind,
}

/// Which documents decide the columns of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Coverage {
    /// All, unless the table is large or is read under row rules. Then a sample does.
    Affordable,
    /// The same, but the fields in the sample keep the types that they have there.
    AffordableNames,
    /// All.
    Complete,
    /// The same, but the fields in the sample keep the types that they have there.
    CompleteNames,
}

impl Coverage {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Affordable, Self::AffordableNames, Self::Complete, Self::CompleteNames];

    /// Whether no field can be missed.
    pub fn has_all_names(self) -> bool {
        matches!(self, Self::Complete | Self::CompleteNames)
    }

    /// Whether a value in another document may change the type that a field has in the sample.
    fn widens(self, sampled: Kind, other: Kind) -> bool {
        match self {
            _ if (sampled, other) == (Kind::Int8, Kind::Float8) => true,
            // As JSON, these would be compared like strings.
            Self::Affordable => !matches!(sampled, Kind::Timestamptz | Kind::Bytea),
            Self::Complete => true,
            Self::AffordableNames | Self::CompleteNames => false,
        }
    }
}

/// Visible documents that show the fields of a table, and their types. `describe` infers columns and indexes from some of
/// them. `all_fields` is called if all documents count, and no row rules apply. Otherwise the `misfits` of earlier reads
/// complete the sample.
pub fn sample(
    handle: &StatementTables,
    id: TableId,
    coverage: Coverage,
    misfits: &[Misfit],
    describe: impl Fn(&[Datum]) -> Table,
    all_fields: impl FnOnce() -> Result<Arc<FieldKinds>>,
) -> Result<Vec<Datum>> {
    let table = handle.open(id).map_err(access_error)?;
    let mut documents = table.sample(SAMPLE_ROWS).map_err(access_error)?;
    let fields = if table.has_row_rules() {
        if coverage.has_all_names() { Some(Arc::new(visible_fields(&table)?)) } else { None }
    } else {
        let rows = table.count(Source::Primary(DatumRange::all())).map_err(access_error)?;
        if rows <= documents.len() as u64 {
            return Ok(documents);
        }
        if !table.config().indexes.is_empty() {
            add_ends_of_indexes(&table, &describe(&documents), &mut documents)?;
        }
        if coverage.has_all_names() || is_affordable(rows, &documents) { Some(all_fields()?) } else { None }
    };
    let others: Vec<(&Text, Kind)> = match &fields {
        Some(fields) => fields.iter().map(|(name, kind)| (name, KINDS[kind])).collect(),
        None => misfits.iter().map(|misfit| (&misfit.field, misfit.kind)).collect(),
    };
    if others.is_empty() {
        return Ok(documents);
    }

    let described = describe(&documents);
    let typed = described.columns.iter().filter(|column| !column.is_mixed);
    let sampled: HashMap<&str, Kind> = typed.map(|column| (column.name.as_str(), column.ty.kind)).collect();
    let mut memory = handle.row_memory();
    for (name, kind) in others {
        if sampled.get(name.as_str()).is_none_or(|sampled| coverage.widens(*sampled, kind)) {
            memory.grow(size_of::<Datum>() + name.len()).map_err(access_error)?;
            documents.push(Datum::object([(name.as_str(), example_of(kind))]));
        }
    }
    Ok(documents)
}

/// Finds the fields of all documents, and reads only those that have changed since an earlier census of the table.
pub fn update_census(handle: &StatementTables, id: TableId, earlier: &FieldCensus) -> Result<FieldCensus> {
    let table = handle.open(id).map_err(access_error)?;
    if table.config().partitioning.home.is_some() && !table.has_row_rules() {
        return visible_fields(&table).map(FieldCensus::from);
    }
    table.census(earlier, classify).map_err(access_error)
}

fn classify(value: &Datum) -> usize {
    stored::infer_type(value).and_then(|ty| KINDS.iter().position(|kind| *kind == ty.kind)).unwrap_or(0)
}

fn example_of(kind: Kind) -> Datum {
    match kind {
        Kind::Text => Datum::from(""),
        Kind::Int8 => Datum::Number(0.0),
        Kind::Float8 => Datum::Number(0.5),
        Kind::Bool => Datum::Bool(false),
        Kind::Timestamptz => pseudo::time(0.0, pseudo::TIME_ZONE_UTC),
        Kind::Bytea => Datum::Binary(Vec::new().into()),
        Kind::Jsonb => Datum::array([Datum::Null]),
        _ => Datum::Null,
    }
}

fn is_affordable(rows: u64, sample: &[Datum]) -> bool {
    let average_bytes = sample.iter().map(Datum::packed_bytes).sum::<usize>() / sample.len().max(1);
    rows <= AFFORDABLE_ROWS_MAX && rows * average_bytes as u64 <= AFFORDABLE_BYTES_MAX
}

/// A read through an index would not even meet the values of another type. They are at its ends, since it sorts by type.
fn add_ends_of_indexes(table: &StatementTable, described: &Table, documents: &mut Vec<Datum>) -> Result<()> {
    let ordered = described.indexes.iter().filter(|index| index.kind == IndexKind::Ordered);
    for index in ordered.filter_map(|index| index_id(table, index).ok()) {
        for direction in [Direction::Forward, Direction::Backward] {
            let source = Source::Index { index, ranges: vec![DatumRange::all()] };
            let op = ReadOp { direction, ..ReadOp::new(table.config().id, source) };
            let mut stream = table.read(op).map_err(access_error)?;
            let length = documents.len();
            while documents.len() == length && next_batch(stream.as_mut(), 1, documents)? {}
        }
    }
    Ok(())
}

/// Reads all visible documents.
fn visible_fields(table: &StatementTable) -> Result<FieldKinds> {
    let mut fields = FieldKinds::default();
    let mut stream = table.read(ReadOp::all(table.config().id)).map_err(access_error)?;
    let mut batch = Vec::new();
    let mut has_more = true;
    while has_more {
        batch.clear();
        has_more = next_batch(stream.as_mut(), usize::MAX, &mut batch)?;
        for (name, value) in batch.iter().filter_map(Datum::as_object).flat_map(|document| document.iter()) {
            fields.add(&name, classify(&value));
        }
    }
    Ok(fields)
}

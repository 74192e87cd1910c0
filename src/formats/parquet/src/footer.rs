//! Reads the footer of a file, and chooses types of Arrow that keep the stored values.

use std::slice::Iter;
use std::sync::Arc;

use arrow::datatypes::{DataType, FieldRef, Fields, Schema, TimeUnit};
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions};
use parquet::basic::{ConvertedType, Type as PhysicalType};
use parquet::errors::ParquetError;
use parquet::file::metadata::{FileMetaData, ParquetMetaData, ParquetStatisticsPolicy};
use parquet::file::reader::ChunkReader;
use parquet::schema::types::{ColumnDescPtr, SchemaDescriptor, Type, TypePtr};
use photondb_datum::Datum;

use crate::values::parse_json;

/// Length of the signature with which a file begins. No page can begin before its end.
const SIGNATURE_BYTES: i64 = 4;

/// The metadata of a file.
pub struct Footer {
    pub metadata: ArrowReaderMetadata,
    /// The primitive columns in depth-first order, with the meanings that Arrow's types lack, such as UUID.
    pub leaves: Vec<ColumnDescPtr>,
}

impl Footer {
    /// Reads the end of a file.
    pub fn read(file: &impl ChunkReader) -> Result<Self, ParquetError> {
        let mut metadata = ArrowReaderMetadata::load(file, without_statistics())?;
        let leaves = metadata.parquet_schema().columns().to_vec();
        if leaves.iter().any(|leaf| leaf.converted_type() == ConvertedType::INTERVAL) {
            let schema =
                SchemaDescriptor::new(with_raw_intervals(&metadata.parquet_schema().root_schema_ptr())?);
            metadata =
                ArrowReaderMetadata::load(file, without_statistics().with_parquet_schema(Arc::new(schema)))?;
        }
        let repaired = Arc::new(repaired(metadata.metadata())?);
        metadata = ArrowReaderMetadata::try_new(repaired, ArrowReaderOptions::new())?;
        let mut rest = leaves.iter();
        let fields: Fields =
            metadata.schema().fields().iter().map(|field| decoded_field(field, &mut rest)).collect();
        if fields != *metadata.schema().fields() {
            let options = ArrowReaderOptions::new().with_schema(Arc::new(Schema::new(fields)));
            metadata = ArrowReaderMetadata::try_new(Arc::clone(metadata.metadata()), options)?;
        }
        Ok(Self { metadata, leaves })
    }

    /// The items of an array in the JSON object that the writer has stored under a key.
    pub fn annotations(&self, key: &str, array: &str) -> Option<Vec<Datum>> {
        let entries = self.metadata.metadata().file_metadata().key_value_metadata()?;
        let text = entries.iter().find(|entry| entry.key == key)?.value.as_ref()?;
        Some(parse_json(text).ok()?.get(array)?.as_array()?.iter().collect())
    }
}

/// All rows are read, so statistics are of no use.
fn without_statistics() -> ArrowReaderOptions {
    ArrowReaderOptions::new()
        .with_column_stats_policy(ParquetStatisticsPolicy::SkipAll)
        .with_encoding_stats_policy(ParquetStatisticsPolicy::SkipAll)
        .with_size_stats_policy(ParquetStatisticsPolicy::SkipAll)
}

/// Corrects what some writers get wrong, and other readers ignore: the number of all rows, and the offset 0 for a
/// dictionary that does not exist.
fn repaired(metadata: &ParquetMetaData) -> Result<ParquetMetaData, ParquetError> {
    let mut groups = metadata.row_groups().to_vec();
    for chunk in groups.iter_mut().flat_map(|group| group.columns_mut()) {
        if chunk.dictionary_page_offset().is_some_and(|offset| offset < SIGNATURE_BYTES) {
            *chunk = chunk.clone().into_builder().set_dictionary_page_offset(None).build()?;
        }
    }
    let rows = groups
        .iter()
        .try_fold(0_i64, |rows, group| rows.checked_add(group.num_rows()).filter(|sum| *sum >= rows));
    let file = metadata.file_metadata();
    let rows = rows.filter(|rows| *rows >= file.num_rows());
    let file = FileMetaData::new(
        file.version(),
        rows.ok_or_else(|| ParquetError::General("its row groups lack some of its rows".to_owned()))?,
        file.created_by().map(str::to_owned),
        file.key_value_metadata().cloned(),
        file.schema_descr_ptr(),
        file.column_orders().cloned(),
    );
    Ok(ParquetMetaData::new(file, groups))
}

/// Removes the leaves of a field from the start of `leaves`, and returns them.
pub fn take_leaves<'a>(leaves: &mut &'a [ColumnDescPtr], kind: &DataType) -> &'a [ColumnDescPtr] {
    leaves.split_off(..leaf_count(kind)).unwrap_or_default()
}

fn leaf_count(kind: &DataType) -> usize {
    match kind {
        DataType::Struct(fields) => fields.iter().map(|field| leaf_count(field.data_type())).sum(),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _)
        | DataType::Map(item, _) => leaf_count(item.data_type()),
        _ => 1,
    }
}

/// Declares intervals as plain bytes, because Arrow's decoder drops their months.
fn with_raw_intervals(stored: &TypePtr) -> Result<TypePtr, ParquetError> {
    Ok(Arc::new(match stored.as_ref() {
        Type::GroupType { basic_info, fields } => Type::GroupType {
            basic_info: basic_info.clone(),
            fields: fields.iter().map(with_raw_intervals).collect::<Result<_, _>>()?,
        },
        Type::PrimitiveType { basic_info, physical_type, type_length, .. }
            if basic_info.converted_type() == ConvertedType::INTERVAL =>
        {
            Type::primitive_type_builder(basic_info.name(), *physical_type)
                .with_repetition(basic_info.repetition())
                .with_length(*type_length)
                .build()?
        }
        other => other.clone(),
    }))
}

/// Decodes Spark's old timestamps as microseconds, because nanoseconds end in 2262. Dictionaries are
/// decoded as their values, because the decoder can only build them for some types.
fn decoded_field(field: &FieldRef, leaves: &mut Iter<'_, ColumnDescPtr>) -> FieldRef {
    let mut convert = |inner| decoded_field(inner, leaves);
    let kind = match field.data_type() {
        DataType::Struct(fields) => DataType::Struct(fields.iter().map(convert).collect()),
        DataType::Map(entries, is_sorted) => DataType::Map(convert(entries), *is_sorted),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => DataType::List(convert(item)),
        other => match (leaves.next().map(|leaf| leaf.physical_type()), other) {
            (Some(PhysicalType::INT96), _) => DataType::Timestamp(TimeUnit::Microsecond, None),
            (_, DataType::Dictionary(_, values)) => values.as_ref().clone(),
            _ => other.clone(),
        },
    };
    Arc::new(field.as_ref().clone().with_data_type(kind))
}

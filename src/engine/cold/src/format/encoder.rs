//! Writing documents as a file.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::SerializedFileWriter;
use photondb_datum::packed::{self, Writer};
use photondb_datum::pseudo::REQL_TYPE;
use photondb_datum::{DatumRef, ObjectRef, json};
use photondb_table::Column;

use super::cells::Cells;
use super::footer::{GroupManifest, Manifest, byte_range, chunk_checksum};
use super::group::RowGroup;
use super::schema::Schema;
use crate::error::FileError;

/// A row group ends when its documents have this size. Reading one document decodes all of its group.
const GROUP_BYTES: usize = 1024 * 1024;
/// A row group of sparse documents ends earlier, because null cells take memory, too.
const GROUP_CELLS_MAX: usize = 512 * 1024;

/// The bytes of a file with these packed documents.
pub(crate) fn encode(documents: &[Bytes], declared: &[Column]) -> Result<Bytes, FileError> {
    let objects: Option<Vec<_>> =
        documents.iter().map(|bytes| packed::view(bytes).ok()?.as_object()).collect();
    let objects = objects.ok_or(FileError::Format)?;
    let schema = Schema::new(&objects, declared);
    // Without indexes of pages, the checksums cover everything but the first four bytes.
    let properties = WriterProperties::builder()
        .set_compression(Compression::ZSTD(ZstdLevel::default()))
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_offset_index_disabled(true)
        .build();
    let mut file =
        SerializedFileWriter::new(Vec::new(), Arc::new(schema.parquet_type()?), Arc::new(properties))?;
    let mut groups = Vec::new();
    let mut rows = documents.iter().zip(objects).peekable();
    while rows.peek().is_some() {
        let mut group = GroupEncoder::new(&schema);
        while let Some((bytes, object)) = rows.next_if(|_| !group.is_full()) {
            group.push(bytes, object);
        }
        groups.push(group.write(&mut file)?);
    }
    file.append_key_value_metadata(Manifest { fields: schema, groups }.encode()?);
    Ok(file.into_inner()?.into())
}

struct GroupEncoder<'a> {
    schema: &'a Schema,
    columns_by_name: HashMap<&'a [u8], usize>,
    columns: Vec<Cells>,
    incomplete: BTreeSet<usize>,
    documents: Vec<&'a Bytes>,
    bytes: usize,
}

impl<'a> GroupEncoder<'a> {
    fn new(schema: &'a Schema) -> Self {
        Self {
            schema,
            columns_by_name: schema.fields.iter().map(|field| field.name.as_bytes()).zip(0..).collect(),
            columns: schema.columns().map(|(_, kind)| Cells::new(kind.physical_type())).collect(),
            incomplete: BTreeSet::new(),
            documents: Vec::new(),
            bytes: 0,
        }
    }

    fn is_full(&self) -> bool {
        self.bytes >= GROUP_BYTES || self.documents.len() * self.columns.len() >= GROUP_CELLS_MAX
    }

    /// Appends a row to all columns but `_packed`.
    fn push(&mut self, document: &'a Bytes, object: ObjectRef<'_>) {
        let mut rest = Vec::new();
        for (name, value) in object.iter() {
            if let Some(&column) = self.columns_by_name.get(name) {
                let field = &self.schema.fields[column];
                if field.kind.encode(value, document, &mut self.columns[column])
                    || value.is_null() && field.is_always_present
                {
                    continue;
                }
                self.incomplete.insert(column);
            }
            append_member(name, value, &mut rest);
        }
        if !rest.is_empty() {
            rest.push(b'}');
            self.columns[self.schema.rest_column()].push_bytes(rest.into());
        }
        self.documents.push(document);
        self.bytes += document.len();
        for cells in &mut self.columns[..self.schema.packed_column()] {
            cells.pad(self.documents.len());
        }
    }

    /// Rebuilds each row as a reader would, and keeps the documents that come out differently.
    fn fill_packed(&mut self) {
        let group = RowGroup::new(self.schema, self.columns.iter().map(Some).collect());
        let mut writer = Writer::new();
        let differs = |row: &usize| {
            let document = self.documents[*row];
            // The fields of a pseudo-type are not read like those of an object.
            packed::field(document, REQL_TYPE).is_some()
                || group.document(*row, &mut writer).ok().as_ref() != Some(document)
        };
        let inexact: Vec<_> = (0..self.documents.len()).filter(differs).collect();
        if !inexact.is_empty() {
            self.incomplete.extend(0..self.schema.fields.len());
        }
        let packed = &mut self.columns[self.schema.packed_column()];
        for row in inexact {
            packed.pad(row);
            packed.push_bytes(self.documents[row].clone());
        }
        packed.pad(self.documents.len());
    }

    fn write(mut self, file: &mut SerializedFileWriter<Vec<u8>>) -> Result<GroupManifest, FileError> {
        self.fill_packed();
        let mut group = file.next_row_group()?;
        for cells in &self.columns {
            cells.write(group.next_column()?.ok_or(FileError::Format)?)?;
        }
        let metadata = group.close()?;
        file.flush()?;
        let checksums =
            metadata.columns().iter().map(|chunk| chunk_checksum(&file.inner()[byte_range(chunk)]));
        Ok(GroupManifest {
            checksums: checksums.collect(),
            incomplete: self.incomplete.into_iter().collect(),
        })
    }
}

/// Appends a field to an unfinished JSON object. A value without a JSON form is left to `_packed`.
fn append_member(name: &[u8], value: DatumRef<'_>, object: &mut Vec<u8>) {
    let start = object.len();
    object.push(if start == 0 { b'{' } else { b',' });
    json::write_string(&String::from_utf8_lossy(name), object);
    object.push(b':');
    if json::write_ref(value, object).is_err() {
        object.truncate(start);
    }
}

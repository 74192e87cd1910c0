//! The end of a file: Parquet's metadata, with our manifest in it.

use std::ops::Range;

use bytes::Bytes;
use parquet::file::metadata::{ColumnChunkMetaData, KeyValue, ParquetMetaData, ParquetMetaDataReader};
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_128;

use super::cells::Cells;
use super::schema::Schema;
use crate::error::FileError;

/// The key of the manifest in Parquet's metadata. It includes the version of the format.
const MANIFEST_KEY: &str = "photondb.1";
/// The length of the metadata, and `PAR1`.
const TRAILER_BYTES: usize = 8;

/// What a reader needs besides Parquet's metadata.
#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    pub(super) fields: Schema,
    pub(super) groups: Vec<GroupManifest>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct GroupManifest {
    /// For each column chunk.
    pub(super) checksums: Vec<u64>,
    /// The columns for which some row has its exact value only in `_rest` or `_packed`.
    pub(super) incomplete: Vec<usize>,
}

impl Manifest {
    pub(super) fn encode(&self) -> Result<KeyValue, FileError> {
        let text = serde_json::to_string(self).map_err(|_| FileError::Format)?;
        Ok(KeyValue::new(MANIFEST_KEY.to_owned(), text))
    }
}

/// A verified footer.
pub(crate) struct Footer {
    metadata: ParquetMetaData,
    manifest: Manifest,
    /// For each row group, the number of its rows and of all earlier ones.
    group_ends: Vec<u32>,
}

impl Footer {
    /// The size of the footer, according to the last bytes of a file.
    pub(crate) fn size_bytes(tail: &[u8]) -> Result<usize, FileError> {
        let length = tail.strip_suffix(b"PAR1").and_then(<[u8]>::last_chunk).ok_or(FileError::Damaged)?;
        Ok((u32::from_le_bytes(*length) as usize).saturating_add(TRAILER_BYTES))
    }

    /// The checksum of the footer with which these bytes end.
    pub(crate) fn checksum(tail: &[u8]) -> Result<u128, FileError> {
        metadata_bytes(tail).map(XxHash3_128::oneshot)
    }

    /// Parses the footer with which these bytes end, if it has the checksum.
    pub(crate) fn parse(tail: &[u8], checksum: u128) -> Result<Self, FileError> {
        if Self::checksum(tail)? != checksum {
            return Err(FileError::Damaged);
        }
        let metadata = ParquetMetaDataReader::decode_metadata(metadata_bytes(tail)?)?;
        let mut entries = metadata.file_metadata().key_value_metadata().into_iter().flatten();
        let manifest = entries
            .find(|entry| entry.key == MANIFEST_KEY)
            .and_then(|entry| serde_json::from_str(entry.value.as_ref()?).ok())
            .ok_or(FileError::Format)?;
        let ends = metadata.row_groups().iter().scan(0, |end, group| {
            *end += group.num_rows() as u32;
            Some(*end)
        });
        Ok(Self { group_ends: ends.collect(), metadata, manifest })
    }

    pub(crate) fn schema(&self) -> &Schema {
        &self.manifest.fields
    }

    /// The row group that contains a row, and all of its rows.
    pub(crate) fn group_of(&self, row: u32) -> Result<(usize, Range<u32>), FileError> {
        let group = self.group_ends.partition_point(|end| *end <= row);
        if group < self.group_ends.len() {
            Ok((group, self.rows_of(group)))
        } else {
            Err(FileError::NoRow(row))
        }
    }

    /// Whether a column chunk alone has the exact values of its field.
    pub(crate) fn is_complete(&self, group: usize, column: usize) -> bool {
        !self.manifest.groups[group].incomplete.contains(&column)
    }

    pub(crate) fn chunk_range(&self, group: usize, column: usize) -> Range<usize> {
        byte_range(self.metadata.row_group(group).column(column))
    }

    /// Verifies and decodes the bytes of a column chunk.
    pub(crate) fn decode_chunk(&self, group: usize, column: usize, bytes: Bytes) -> Result<Cells, FileError> {
        if !self.is_intact(group, column, &bytes) {
            return Err(FileError::Damaged);
        }
        Ok(Cells::read(self.metadata.row_group(group).column(column), bytes)?)
    }

    /// The rows of each group that has a damaged chunk in the content of the file.
    pub(crate) fn damaged_rows(&self, content: &[u8]) -> Vec<Range<u32>> {
        let is_intact = |group, column| {
            content
                .get(self.chunk_range(group, column))
                .is_some_and(|bytes| self.is_intact(group, column, bytes))
        };
        (0..self.group_ends.len())
            .filter(|group| !(0..self.schema().column_count()).all(|column| is_intact(*group, column)))
            .map(|group| self.rows_of(group))
            .collect()
    }

    fn is_intact(&self, group: usize, column: usize, bytes: &[u8]) -> bool {
        chunk_checksum(bytes) == self.manifest.groups[group].checksums[column]
    }

    fn rows_of(&self, group: usize) -> Range<u32> {
        let end = self.group_ends[group];
        end - self.metadata.row_group(group).num_rows() as u32..end
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.metadata.memory_size() + self.group_ends.len() * self.schema().column_count() * size_of::<u64>()
    }
}

fn metadata_bytes(tail: &[u8]) -> Result<&[u8], FileError> {
    let start = tail.len().checked_sub(Footer::size_bytes(tail)?).ok_or(FileError::Damaged)?;
    Ok(&tail[start..tail.len() - TRAILER_BYTES])
}

pub(super) fn byte_range(chunk: &ColumnChunkMetaData) -> Range<usize> {
    let (start, length) = chunk.byte_range();
    start as usize..(start + length) as usize
}

pub(super) fn chunk_checksum(bytes: &[u8]) -> u64 {
    XxHash3_128::oneshot(bytes) as u64
}

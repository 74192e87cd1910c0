//! Reading the parts of a file that some rows need, through the caches.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::column::Column;
use photondb_datum::packed::Writer;
use photondb_table::FieldPath;
use photondb_table::cold::{ColdFile, Depth};

use crate::cache::Cache;
use crate::error::FileError;
use crate::format::{Cells, FieldReader, Footer, RowGroup};
use crate::storage::Storage;

/// The limit of both caches together, until another one is set.
const CACHE_BYTES_DEFAULT: u64 = 256 * 1024 * 1024;
/// Footers take at most one of so many parts of the limit, and chunks what they leave.
const FOOTER_PARTS: u64 = 3;
/// The limit of the chunks changes in such steps, because the cache rounds its inner limits down with each change.
const LIMIT_STEP_BYTES: u64 = 2 * 1024 * 1024;
/// The first read of a file takes so much from its end, which includes most footers.
const TAIL_BYTES: usize = 128 * 1024;
/// So many row groups are requested from a storage together.
const GROUPS_PER_READ: usize = 16;

/// The caches of all storages. A file is identified by its checksum, which depends on all of its content.
pub(crate) struct Caches {
    /// By storage and file, so that the first read after a change of settings finds out whether they work.
    footers: Cache<(u64, u128), Footer>,
    /// By file, row group and column.
    chunks: Cache<(u128, usize, usize), Cells>,
}

impl Default for Caches {
    fn default() -> Self {
        let footer_bytes = CACHE_BYTES_DEFAULT / FOOTER_PARTS;
        Self { footers: Cache::new(footer_bytes), chunks: Cache::new(CACHE_BYTES_DEFAULT - footer_bytes) }
    }
}

impl Caches {
    /// Changes their common limit, and returns their memory.
    pub(crate) fn limit(&self, bytes_max: u64) -> u64 {
        let footer_bytes = self.footers.limit(bytes_max / FOOTER_PARTS);
        footer_bytes
            + self.chunks.limit(bytes_max.saturating_sub(footer_bytes.next_multiple_of(LIMIT_STEP_BYTES)))
    }
}

/// The requested rows of one row group.
struct Selection<'a> {
    group: usize,
    first_row: u32,
    rows: &'a [u32],
    /// In ascending order.
    columns: Vec<usize>,
}

impl Selection<'_> {
    fn rows_in_group(&self) -> impl Iterator<Item = usize> {
        self.rows.iter().map(|row| (row - self.first_row) as usize)
    }
}

/// For each column of a row group, its cells if they are needed.
type Chunks = Vec<Option<Arc<Cells>>>;

/// An open file.
pub(crate) struct FileReader<'a> {
    storage: &'a dyn Storage,
    caches: &'a Caches,
    file: &'a ColdFile,
    footer: Arc<Footer>,
}

impl<'a> FileReader<'a> {
    pub(crate) fn open(
        storage: &'a dyn Storage,
        storage_number: u64,
        caches: &'a Caches,
        file: &'a ColdFile,
    ) -> Result<Self, FileError> {
        let footer = match caches.footers.get(&(storage_number, file.checksum)) {
            Some(footer) => footer,
            None => {
                let footer = read_footer(storage, file)?;
                caches.footers.insert((storage_number, file.checksum), footer.memory_bytes(), footer)
            }
        };
        Ok(Self { storage, caches, file, footer })
    }

    pub(crate) fn documents(&self, rows: &[u32]) -> Result<Vec<Bytes>, FileError> {
        let selections = self.select(rows, |_| (0..self.footer.schema().column_count()).collect())?;
        let mut documents = Vec::with_capacity(rows.len());
        let mut writer = Writer::new();
        self.visit(&selections, |group, selection| {
            for row in selection.rows_in_group() {
                documents.push(group.document(row, &mut writer)?);
            }
            Ok(())
        })?;
        Ok(documents)
    }

    pub(crate) fn columns(
        &self,
        rows: &[u32],
        fields: &[&FieldPath],
    ) -> Result<Vec<Column<'static>>, FileError> {
        let mut readers: Vec<_> =
            fields.iter().map(|path| FieldReader::new(&self.footer, path, rows.len())).collect();
        let selections = self.select(rows, |group| {
            let mut columns: Vec<_> =
                readers.iter().flat_map(|reader| reader.columns(&self.footer, group)).collect();
            columns.sort_unstable();
            columns.dedup();
            columns
        })?;
        self.visit(&selections, |group, selection| {
            readers.iter_mut().try_for_each(|reader| reader.read(group, selection.rows_in_group()))
        })?;
        Ok(readers.into_iter().map(FieldReader::finish).collect())
    }

    /// Divides rows by their groups.
    fn select<'r>(
        &self,
        mut rows: &'r [u32],
        columns: impl Fn(usize) -> Vec<usize>,
    ) -> Result<Vec<Selection<'r>>, FileError> {
        let mut selections = Vec::new();
        while let Some(&row) = rows.first() {
            let (group, range) = self.footer.group_of(row)?;
            let (within, later) = rows.split_at(rows.iter().take_while(|row| range.contains(row)).count());
            selections.push(Selection {
                group,
                first_row: range.start,
                rows: within,
                columns: columns(group),
            });
            rows = later;
        }
        Ok(selections)
    }

    fn visit(
        &self,
        selections: &[Selection<'_>],
        mut visit: impl FnMut(&RowGroup<'_>, &Selection<'_>) -> Result<(), FileError>,
    ) -> Result<(), FileError> {
        for batch in selections.chunks(GROUPS_PER_READ) {
            for (selection, chunks) in batch.iter().zip(self.load(batch)?) {
                visit(
                    &RowGroup::new(self.footer.schema(), chunks.iter().map(Option::as_deref).collect()),
                    selection,
                )?;
            }
        }
        Ok(())
    }

    /// The chunks of each selection. Adjacent ones that are not cached are read as one range.
    fn load(&self, selections: &[Selection<'_>]) -> Result<Vec<Chunks>, FileError> {
        let mut loaded = vec![vec![None; self.footer.schema().column_count()]; selections.len()];
        let mut ranges: Vec<Range<usize>> = Vec::new();
        let mut misses = Vec::new();
        for (position, selection) in selections.iter().enumerate() {
            for &column in &selection.columns {
                loaded[position][column] =
                    self.caches.chunks.get(&(self.file.checksum, selection.group, column));
                if loaded[position][column].is_some() {
                    continue;
                }
                let range = self.footer.chunk_range(selection.group, column);
                match ranges.last_mut() {
                    Some(last) if last.end == range.start => last.end = range.end,
                    _ => ranges.push(range),
                }
                misses.push((position, column, ranges.len() - 1));
            }
        }
        if misses.is_empty() {
            return Ok(loaded);
        }
        let mut parts = self.storage.read_ranges(&self.file.path, self.file.bytes, &ranges)?;
        for (position, column, part) in misses {
            let group = selections[position].group;
            let bytes = parts[part].split_to(self.footer.chunk_range(group, column).len());
            let cells = self.footer.decode_chunk(group, column, bytes)?;
            let key = (self.file.checksum, group, column);
            loaded[position][column] = Some(self.caches.chunks.insert(key, cells.memory_bytes(), cells));
        }
        Ok(loaded)
    }
}

/// The rows of a file that fail their checksums. Fails if none can be read. Does not use the caches.
pub(crate) fn damaged_rows(
    storage: &dyn Storage,
    file: &ColdFile,
    depth: Depth,
) -> Result<Vec<Range<u32>>, FileError> {
    if depth == Depth::Footer {
        return read_footer(storage, file).map(|_| Vec::new());
    }
    let content = storage.read(&file.path, file.bytes as usize)?;
    if content.len() as u64 != file.bytes {
        return Err(FileError::Damaged);
    }
    Ok(Footer::parse(&content, file.checksum)?.damaged_rows(&content))
}

fn read_footer(storage: &dyn Storage, file: &ColdFile) -> Result<Footer, FileError> {
    let end = file.bytes as usize;
    let read_tail = |bytes: usize| {
        let range = end.checked_sub(bytes).ok_or(FileError::Damaged)?..end;
        storage.read_ranges(&file.path, file.bytes, &[range])?.pop().ok_or(FileError::Damaged)
    };
    let mut tail = read_tail(TAIL_BYTES.min(end))?;
    let footer_bytes = Footer::size_bytes(&tail)?;
    if footer_bytes > tail.len() {
        tail = read_tail(footer_bytes)?;
    }
    Footer::parse(&tail, file.checksum)
}

//! The rows of a spread collection: an ordered map from binary names to small documents, in the bucket's own table.
//!
//! A row has the primary key `["$member", collection, name]`. The first byte of its name says what it holds.

use std::ops::{Bound, Range};
use std::str::FromStr;

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef, ObjectBuilder, Text};
use photondb_server::procedures::{DatumRange, Direction, Flow};
use sha2::{Digest, Sha256};

use super::Keyspace;
use super::ids::bytes_of;
use super::limits::{ReplySize, spend};
use crate::reply::Reply;

const MEMBER_ROWS: &str = "$member";
/// What writing a row takes of the inline budget.
const WRITE_STEPS: usize = 16;

/// The rows of one collection, by its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Rows(pub(super) u64);

/// A range of names.
pub(super) type Names = Range<Vec<u8>>;

/// A row that has been read.
pub(crate) struct Row {
    pub(super) name: Vec<u8>,
    pub(super) document: Datum,
}

/// The error for rows that another protocol has changed, or that a restore has not finished.
pub(super) fn damaged() -> Reply {
    Reply::error("ERR the rows of this key do not match its document")
}

/// The names that begin with a prefix, whose first byte is a letter.
pub(super) fn with_prefix(prefix: &[u8]) -> Names {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX).unwrap_or(0);
    prefix.to_vec()..[&prefix[..last], &[prefix[last] + 1]].concat()
}

pub(super) fn all_names() -> Names {
    Vec::new()..vec![u8::MAX]
}

/// The first name after another.
pub(super) fn after(name: &[u8]) -> Vec<u8> {
    [name, &[0]].concat()
}

/// A name that ends with a text of the client. A text above `bytes_max` is cut, and followed by its hash.
pub(super) fn name_with(prefix: &[u8], text: &[u8], bytes_max: usize) -> Vec<u8> {
    if text.len() <= bytes_max {
        [prefix, text].concat()
    } else {
        [prefix, &text[..bytes_max], &Sha256::digest(text)[..]].concat()
    }
}

/// A field that is stored as text, because a double could not hold it.
pub(super) fn parsed<T: FromStr>(object: DatumRef<'_>, field: &str) -> Result<T, Reply> {
    object.get(field).and_then(DatumRef::as_str).and_then(|text| text.parse().ok()).ok_or_else(damaged)
}

impl Row {
    pub(super) fn field(&self, name: &str) -> Result<DatumRef<'_>, Reply> {
        self.document.view().get(name).ok_or_else(damaged)
    }

    pub(super) fn bytes(&self, field: &str) -> Result<Bytes, Reply> {
        bytes_of(self.field(field)?).map(Bytes::copy_from_slice).ok_or_else(damaged)
    }

    pub(super) fn parsed<T: FromStr>(&self, field: &str) -> Result<T, Reply> {
        parsed(self.document.view(), field)
    }

    /// The last bytes of its name.
    pub(super) fn suffix<const N: usize>(&self) -> Result<[u8; N], Reply> {
        self.name.last_chunk().copied().ok_or_else(damaged)
    }
}

impl Rows {
    pub(super) fn number(self) -> Datum {
        Datum::Number(self.0 as f64)
    }

    fn id(self, name: Vec<u8>) -> Datum {
        Datum::array([Text::from_static(MEMBER_ROWS).into(), self.number(), Datum::Binary(name.into())])
    }

    fn range(self, names: Names) -> DatumRange {
        DatumRange::new(Bound::Included(self.id(names.start)), Bound::Excluded(self.id(names.end)))
    }

    pub(super) fn get(self, keyspace: &mut Keyspace<'_>, name: Vec<u8>) -> Result<Option<Row>, Reply> {
        Ok(keyspace.document(&self.id(name.clone()))?.map(|document| Row { name, document }))
    }

    pub(super) fn put<const N: usize>(
        self,
        keyspace: &mut Keyspace<'_>,
        name: Vec<u8>,
        fields: [(&'static str, Datum); N],
    ) -> Result<(), Reply> {
        spend(WRITE_STEPS)?;
        let mut document = ObjectBuilder::with_capacity(N + 1);
        for (field, value) in fields {
            document.insert(Text::from_static(field), value);
        }
        keyspace.put_row(self.id(name), document)
    }

    /// Stores a row that may come from another collection.
    pub(super) fn put_copy(self, keyspace: &mut Keyspace<'_>, row: Row) -> Result<(), Reply> {
        spend(WRITE_STEPS)?;
        let fields = row.document.as_object().cloned().ok_or_else(damaged)?;
        keyspace.put_row(self.id(row.name), fields.into_builder())
    }

    pub(super) fn remove(self, keyspace: &mut Keyspace<'_>, name: Vec<u8>) -> Result<(), Reply> {
        spend(WRITE_STEPS)?;
        keyspace.delete_row(&self.id(name))
    }

    /// Removes the rows at some ranks within a range.
    pub(super) fn remove_range(
        self,
        keyspace: &mut Keyspace<'_>,
        names: Names,
        ranks: Range<usize>,
    ) -> Result<(), Reply> {
        for row in self.read(keyspace, names, Direction::Forward, ranks)? {
            self.remove(keyspace, row.name)?;
        }
        Ok(())
    }

    /// Copies such rows to another collection.
    pub(super) fn copy_range(
        self,
        keyspace: &mut Keyspace<'_>,
        names: Names,
        ranks: Range<usize>,
        destination: Self,
    ) -> Result<(), Reply> {
        for row in self.read(keyspace, names, Direction::Forward, ranks)? {
            destination.put_copy(keyspace, row)?;
        }
        Ok(())
    }

    /// Takes logarithmic time.
    pub(super) fn count(self, keyspace: &mut Keyspace<'_>, names: Names) -> Result<usize, Reply> {
        let Some(table) = keyspace.table()?.cloned() else { return Ok(0) };
        Ok(keyspace.documents.count(&table, self.range(names))? as usize)
    }

    /// Visits the rows at some ranks within a range. It reaches the first in logarithmic time.
    pub(super) fn scan(
        self,
        keyspace: &mut Keyspace<'_>,
        names: Names,
        direction: Direction,
        ranks: Range<usize>,
        mut visit: impl FnMut(Row) -> Result<Flow, Reply>,
    ) -> Result<(), Reply> {
        let Some(table) = keyspace.table()?.cloned().filter(|_| !names.is_empty()) else { return Ok(()) };
        let mut outcome = Ok(Flow::Continue);
        keyspace.documents.scan_ranks(&table, self.range(names), direction, ranks, |document| {
            let id = document.view().get(table.primary_key());
            let name = id.and_then(|id| bytes_of(id.as_array()?.get(2)?)).map(<[u8]>::to_vec);
            outcome = name.ok_or_else(damaged).and_then(|name| visit(Row { name, document }));
            *outcome.as_ref().unwrap_or(&Flow::Stop)
        })?;
        outcome.map(drop)
    }

    /// Collects what [`Rows::scan`] visits.
    pub(super) fn read(
        self,
        keyspace: &mut Keyspace<'_>,
        names: Names,
        direction: Direction,
        ranks: Range<usize>,
    ) -> Result<Vec<Row>, Reply> {
        self.read_as(keyspace, names, direction, ranks, Ok)
    }

    /// Like [`Rows::read`], and converts each row.
    pub(super) fn read_as<T>(
        self,
        keyspace: &mut Keyspace<'_>,
        names: Names,
        direction: Direction,
        ranks: Range<usize>,
        convert: impl Fn(Row) -> Result<T, Reply>,
    ) -> Result<Vec<T>, Reply> {
        let mut items = Vec::new();
        let mut size = ReplySize::default();
        self.scan(keyspace, names, direction, ranks, |row| {
            size.add(row.document.packed_bytes())?;
            items.push(convert(row)?);
            Ok(Flow::Continue)
        })?;
        Ok(items)
    }
}

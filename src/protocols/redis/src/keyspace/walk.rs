//! Visiting the keys of a bucket, in the order of their primary keys: binary ones, then strings.

use std::ops::Bound;

use photondb_datum::key::LONG_KEY_BYTES_MAX;
use photondb_datum::{Datum, DatumRef};
use photondb_server::procedures::{DatumRange, Direction, Flow};

use super::Keyspace;
use super::entry::Entry;
use super::ids::{bytes_of, key_of};
use super::limits::{EXACT_COUNT_MAX, PLAIN_KEY_BYTES_MAX};
use crate::reply::Reply;

/// This much of every key is in its primary key, even if it consists of zero bytes.
const PREFIX_BYTES_MAX: usize = PLAIN_KEY_BYTES_MAX / 2;

/// A document with a string or binary data as its primary key.
pub(crate) struct Visited<'a> {
    document: &'a Datum,
    id: DatumRef<'a>,
    now_ms: i64,
}

impl Visited<'_> {
    /// A copy of the primary key.
    pub(crate) fn id(&self) -> Datum {
        self.id.to_datum()
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.document.packed_bytes()
    }

    /// The key, even if it has expired. `None` if only ReQL can reach the document.
    pub(crate) fn key(&self) -> Option<&[u8]> {
        key_of(self.document.view(), self.id)
    }

    /// The key with its entry, if it exists.
    pub(crate) fn existing(&self) -> Option<(&[u8], Entry)> {
        self.key().zip(Entry::of(self.document.clone(), self.now_ms))
    }
}

/// For both types of primary keys: the bytes with which those of a prefix begin, and a range that starts with them.
fn ranges(prefix: &[u8]) -> [(&[u8], Datum, Bound<Datum>); 2] {
    let prefix = &prefix[..prefix.len().min(PREFIX_BYTES_MAX)];
    let text = prefix.utf8_chunks().next().and_then(|chunk| chunk.valid().split('\0').next()).unwrap_or("");
    let above_binary = Datum::Binary(vec![u8::MAX; LONG_KEY_BYTES_MAX].into());
    [
        (prefix, Datum::Binary(prefix.to_vec().into()), Bound::Excluded(above_binary)),
        (text.as_bytes(), Datum::from(text), Bound::Unbounded),
    ]
}

impl Keyspace<'_> {
    /// Visits at least the documents whose keys begin with a prefix, after a primary key. Returns whether `visit` stopped.
    pub(crate) fn walk(
        &mut self,
        prefix: &[u8],
        after: Option<&Datum>,
        mut visit: impl FnMut(&Visited<'_>) -> Result<Flow, Reply>,
    ) -> Result<Flow, Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok(Flow::Continue) };
        let now_ms = self.now_ms();
        for (prefix, first, right) in ranges(prefix) {
            let left = match after {
                Some(Datum::String(_)) if first.as_binary().is_some() => continue,
                Some(after) if *after >= first => Bound::Excluded(after.clone()),
                _ => Bound::Included(first),
            };
            let mut outcome = Ok(Flow::Continue);
            self.documents.scan(&table, DatumRange::new(left, right), Direction::Forward, |document| {
                let id = document.view().get(table.primary_key());
                let Some(id) = id.filter(|id| bytes_of(*id).is_some_and(|id| id.starts_with(prefix))) else {
                    return Flow::Stop;
                };
                outcome = visit(&Visited { document: &document, id, now_ms });
                *outcome.as_ref().unwrap_or(&Flow::Stop)
            })?;
            if outcome? == Flow::Stop {
                return Ok(Flow::Stop);
            }
        }
        Ok(Flow::Continue)
    }

    /// The number of keys, and of those with an expiry. In a large bucket, it includes those that have just expired.
    pub(crate) fn count_keys(&mut self) -> Result<(u64, u64), Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok((0, 0)) };
        let documents = self.count_documents()?;
        if documents > EXACT_COUNT_MAX {
            return Ok((documents, self.documents.count_expiring(&table)?.min(documents)));
        }
        let mut keys = 0;
        let mut expiring = 0;
        self.walk(b"", None, |visited| {
            if let Some((_, entry)) = visited.existing() {
                keys += 1;
                expiring += u64::from(entry.expires_at_ms.is_some());
            }
            Ok(Flow::Continue)
        })?;
        Ok((keys, expiring))
    }

    /// The number of documents that [`Keyspace::walk`] can visit. Does not read them.
    fn count_documents(&mut self) -> Result<u64, Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok(0) };
        let count =
            |(_, first, right)| self.documents.count(&table, DatumRange::new(Bound::Included(first), right));
        Ok(ranges(b"").into_iter().map(count).sum::<Result<u64, _>>()?)
    }
}

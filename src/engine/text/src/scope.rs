//! Reading an index as if it had only the entries of some documents.

use std::sync::Arc;

use bytes::Bytes;
use photondb_table::{IndexEntries, IndexReader, KeyRange, TableError};

use crate::layout::after_term;

/// The documents whose entries count.
#[derive(Clone)]
pub(crate) enum Scope {
    All,
    /// Those with these encoded primary keys, which ascend.
    Only(Arc<[Bytes]>),
}

impl Scope {
    /// The document and the payload of the next entry that counts, if it has this key.
    #[inline]
    pub(crate) fn next(
        &self,
        entries: &mut IndexEntries,
        key: &[u8],
    ) -> Result<Option<(Bytes, Bytes)>, TableError> {
        let Self::Only(documents) = self else { return entries.next_document_of(key) };
        while let Some((document, payload)) = entries.next_document_of(key)? {
            let Err(position) = documents.binary_search(&document) else {
                return Ok(Some((document, payload)));
            };
            let Some(next) = documents.get(position) else { break };
            entries.seek(key, next);
        }
        Ok(None)
    }

    /// Number of entries whose keys begin with a prefix.
    pub(crate) fn count(&self, index: &IndexReader<'_>, prefix: Vec<u8>) -> Result<u64, TableError> {
        match self {
            Self::All => index.count(&KeyRange::prefix(prefix)),
            Self::Only(_) => self.count_up_to(index, prefix, u64::MAX),
        }
    }

    /// Whether an entry counts whose key begins with a prefix. The index is known to have such a key.
    pub(crate) fn has_any(&self, index: &IndexReader<'_>, prefix: Vec<u8>) -> Result<bool, TableError> {
        match self {
            Self::All => Ok(true),
            Self::Only(_) => Ok(self.count_up_to(index, prefix, 1)? > 0),
        }
    }

    fn count_up_to(
        &self,
        index: &IndexReader<'_>,
        prefix: Vec<u8>,
        count_max: u64,
    ) -> Result<u64, TableError> {
        let mut entries = index.entries(KeyRange::prefix(prefix.clone()));
        let mut from = prefix;
        let mut count = 0;
        while count < count_max
            && let Some(key) = entries.key_from(&from)?
        {
            TableError::check_cancelled()?;
            entries.seek(&key, &[]);
            while count < count_max && self.next(&mut entries, &key)?.is_some() {
                count += 1;
            }
            from = after_term(&key);
        }
        Ok(count)
    }
}

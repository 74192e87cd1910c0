//! The messages between servers, in the byte form of tables.

use bytes::Bytes;
use photondb_base::TreeId;
use photondb_storage::stub::Stubbed;
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter};

use crate::key_set::KeySet;
use crate::retention::Span;

/// A message to another server.
pub(crate) enum Message {
    /// Needs no answer.
    Report(Report),
    /// Asks for the documents of stubs. The answer has an optional document for each.
    Fetch { tree: TreeId, stubs: Vec<Stubbed> },
    /// Asks for the next documents that no server has, beginning at a key of a tree.
    Wanted { tree: TreeId, start: Bytes },
    /// Offers documents for the stubs between two keys. The answer is the number of those that were stored.
    HandBack { tree: TreeId, keys: (Bytes, Option<Bytes>), documents: Vec<(Bytes, Bytes)> },
}

/// The state of a server.
#[derive(Clone, Debug)]
pub(crate) struct Report {
    /// The last change that it has applied durably.
    pub(crate) index: u64,
    /// The keys that can have stubs at that index, ordered by their trees. It has the documents of all others.
    pub(crate) stubs: Vec<(TreeId, KeySet)>,
    /// The indexes of its older snapshots.
    pub(crate) reading: Vec<Span>,
}

impl Report {
    /// The keys of a tree whose documents the server may lack.
    pub(crate) fn stubs(&self, tree: TreeId) -> KeySet {
        let found = self.stubs.binary_search_by_key(&tree, |(tree, _)| *tree);
        found.map_or_else(|_| KeySet::default(), |at| self.stubs[at].1.clone())
    }
}

impl ByteForm for KeySet {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        self.bounds().to_vec().write(out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Self::from_bounds(ByteForm::read(input)?).ok_or(ByteFormError::Malformed("keys are not in order"))
    }
}

impl ByteForm for Message {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        match self {
            Self::Report(Report { index, stubs, reading }) => {
                out.byte(0);
                index.write(out)?;
                stubs.write(out)?;
                reading.write(out)
            }
            Self::Fetch { tree, stubs } => {
                out.byte(1);
                tree.write(out)?;
                stubs.write(out)
            }
            Self::Wanted { tree, start } => {
                out.byte(3);
                tree.write(out)?;
                start.write(out)
            }
            Self::HandBack { tree, keys, documents } => {
                out.byte(4);
                tree.write(out)?;
                keys.write(out)?;
                documents.write(out)
            }
        }
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        match input.byte()? {
            0 => ByteForm::read(input)
                .map(|(index, stubs, reading)| Self::Report(Report { index, stubs, reading })),
            1 => ByteForm::read(input).map(|(tree, stubs)| Self::Fetch { tree, stubs }),
            // The last release asks for a scan with 2. Without an answer, it fetches the documents.
            3 => ByteForm::read(input).map(|(tree, start)| Self::Wanted { tree, start }),
            4 => {
                ByteForm::read(input).map(|(tree, keys, documents)| Self::HandBack { tree, keys, documents })
            }
            _ => Err(ByteFormError::Malformed("an unknown message")),
        }
    }
}

//! The tables of the workload. A row has a list of numbers and a balance, and an index has the lengths of the lists.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, TableId, TreeId};
use photondb_datum::{Datum, key, packed};
use photondb_storage::{Direction, Durability, KeyRange, Snapshot};
use photondb_table::{Evaluator, IndexFunction, IndexLayout, RowError, StoredRow, TableLayout, WriteHook};

use super::Result;

pub(super) const TABLES: [Table; 4] = [Table(0), Table(1), Table(2), Table(3)];
const KEYS_PER_TABLE: u64 = 6;
/// The keys of all tables are different, and lower than this.
pub(super) const KEYS: u64 = TABLES.len() as u64 * KEYS_PER_TABLE;
/// The tree of the root to which each change of a row there pushes its key.
pub(super) const CHANGE_LOG: TreeId = TreeId(21);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Table(pub(super) u64);

/// An absent row is the default one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Row {
    pub(super) list: Vec<u64>,
    pub(super) balance: i32,
}

pub(super) type Rows = BTreeMap<u64, Row>;

/// The ways to read a table.
#[derive(Clone, Debug)]
pub(super) enum Query {
    Keys(Vec<u64>),
    Range(Range<u64>),
    /// The rows whose lists have these lengths, according to the index.
    Lengths(Range<u64>),
}

impl Table {
    pub(super) fn of(key: u64) -> Self {
        Self(key / KEYS_PER_TABLE)
    }

    pub(super) fn keys(self) -> Range<u64> {
        self.0 * KEYS_PER_TABLE..(self.0 + 1) * KEYS_PER_TABLE
    }

    pub(super) fn id(self) -> TableId {
        TableId(u128::from(self.0) + 1)
    }

    pub(super) fn tree(self) -> TreeId {
        TreeId(30 + self.0)
    }

    fn index_tree(self) -> TreeId {
        TreeId(40 + self.0)
    }

    pub(super) fn layout(self) -> TableLayout {
        let index = IndexLayout {
            id: IndexId(self.id().0),
            name: "length".into(),
            tree: self.index_tree(),
            kind: IndexKind::PLAIN,
            function: Bytes::new(),
            ready: true,
        };
        TableLayout {
            id: self.id(),
            primary_key: "id".into(),
            long_keys: false,
            tree: self.tree(),
            durability: Durability::Hard,
            indexes: vec![index],
            write_hook: None,
            expiry: None,
            declarations: None,
            is_tiered: false,
            change_log: None,
            is_replica: false,
            partitions: None,
        }
    }

    /// The rows that a query finds in the trees of one group.
    pub(super) fn read(self, trees: &dyn Snapshot, query: &Query) -> Result<Rows> {
        let mut rows = Rows::new();
        match query {
            Query::Keys(keys) => {
                for key in keys {
                    rows.extend(trees.get(self.tree(), &stored_key(*key))?.map(decode_row));
                }
            }
            Query::Range(keys) => {
                let range = KeyRange::half_open(stored_key(keys.start), stored_key(keys.end));
                let mut cursor = trees.range(self.tree(), range, Direction::Forward);
                while let Some((_, document)) = cursor.next()? {
                    rows.extend([decode_row(document)]);
                }
            }
            Query::Lengths(lengths) => {
                let bound = |length| key::encode_secondary(&datum(length)).expect("a number is a key").bytes;
                let range = KeyRange::half_open(bound(lengths.start), bound(lengths.end));
                let mut cursor = trees.range(self.index_tree(), range, Direction::Forward);
                while let Some(entry) = cursor.next_key()? {
                    let primary = &entry[key::encoded_len(&entry).expect("an entry begins with its value")..];
                    let document =
                        trees.get(self.tree(), primary)?.expect("each entry of an index has its row");
                    rows.extend([decode_row(document)]);
                }
            }
        }
        Ok(rows)
    }
}

impl Row {
    pub(super) fn length(&self) -> u64 {
        self.list.len() as u64
    }

    pub(super) fn stored(&self, key: u64) -> StoredRow {
        let list = Datum::array(self.list.iter().copied().map(datum));
        let document = Datum::object([("id", datum(key)), ("list", list), ("balance", self.balance.into())]);
        (stored_key(key), Some(document))
    }
}

/// Adds the default row for each of some keys that has none.
pub(super) fn with_absent(mut rows: Rows, keys: Range<u64>) -> Rows {
    for key in keys {
        rows.entry(key).or_default();
    }
    rows
}

fn datum(number: u64) -> Datum {
    (number as u32).into()
}

pub(super) fn stored_key(key: u64) -> Bytes {
    key::encode_primary(&datum(key)).expect("a number is a key")
}

pub(super) fn decode_row(stored: Bytes) -> (u64, Row) {
    let decode = || {
        let document = packed::decode(stored).ok()?;
        let list = document.get("list")?;
        let list = list.as_array()?;
        let list = (0..).map_while(|at| Some(list.get(at)?.as_number()? as u64)).collect();
        let balance = document.get("balance")?.as_number()? as i32;
        Some((document.get("id")?.as_number()? as u64, Row { list, balance }))
    };
    decode().expect("a row is read as it was written")
}

/// The function of all indexes.
pub(super) struct ListLength;

impl IndexFunction for ListLength {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        Ok(document.get("list").and_then(|list| Some(datum(list.as_array()?.len() as u64))))
    }
}

impl Evaluator for ListLength {
    fn index_function(&self, _stored: &[u8]) -> Result<Arc<dyn IndexFunction>, RowError> {
        Ok(Arc::new(Self))
    }

    fn write_hook(&self, _stored: &[u8]) -> Result<Arc<dyn WriteHook>, RowError> {
        Err(RowError::new("The simulation has no write hooks."))
    }
}

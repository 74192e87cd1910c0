//! Small records that all servers of a cluster share: login sessions, audit events, delivered alerts, and notes on backups.
//!
//! They have a tree of their own, which is replicated like all others and which earlier versions ignore. A key is the
//! byte of its kind, the time of its creation and an id. So the oldest records of a kind are first, and are removed
//! when there are too many.

use bytes::Bytes;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, Engine, KeyRange, Snapshot, StorageError, TreeId};

/// The tree with the records.
pub const RECORDS: TreeId = TreeId(4);

/// A kind of record. The value is the first byte of its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RecordKind {
    /// The login session of a browser.
    Login = 1,
    /// A change in the audit log.
    AuditEvent = 2,
    /// A failed login in the audit log. These cannot displace the changes.
    FailedLogin = 3,
    /// An issue whose beginning was posted to the webhook. Its time is always 0. Single servers have these, too.
    Alert = 4,
    /// The result of the last trial restore. Its time is always 0.
    Trial = 5,
    /// A restore point, with its name as the id.
    RestorePoint = 6,
}

impl RecordKind {
    const ALL: [Self; 6] =
        [Self::Login, Self::AuditEvent, Self::FailedLogin, Self::Alert, Self::Trial, Self::RestorePoint];

    /// Maximum number of records.
    pub const fn count_max(self) -> usize {
        match self {
            Self::Login | Self::Alert => 10_000,
            Self::Trial => 1,
            Self::AuditEvent | Self::RestorePoint => 1000,
            Self::FailedLogin => 500,
        }
    }

    /// The key of a record that was created at a time, in milliseconds since 1970.
    pub fn key(self, created_ms: u64, id: &[u8]) -> Bytes {
        [&[self as u8][..], &created_ms.to_be_bytes(), id].concat().into()
    }

    /// The keys of the records that were created at or after a time.
    pub fn since(self, created_ms: u64) -> KeyRange {
        KeyRange::half_open(self.key(created_ms, &[]), Bytes::from(vec![self as u8 + 1]))
    }

    /// The values of all records, the oldest first.
    pub fn values(self, snapshot: &dyn Snapshot) -> Result<Vec<Bytes>, StorageError> {
        let mut cursor = snapshot.range(RECORDS, self.since(0), Direction::Forward);
        std::iter::from_fn(|| cursor.next().transpose()).map(|entry| Ok(entry?.1)).collect()
    }
}

/// A change of one record, with its key and its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecordChange {
    /// Adds or replaces a record.
    Insert(Bytes, Bytes),
    /// Replaces a record unless it has been deleted.
    Update(Bytes, Bytes),
    /// Deletes a record.
    Delete(Bytes),
}

impl RecordChange {
    /// The form in which servers exchange changes.
    pub fn encode(changes: &[Self]) -> Bytes {
        let binary = |bytes: &Bytes| Datum::Binary(bytes.clone());
        let change = |change: &Self| match change {
            Self::Insert(key, value) => Datum::array(["insert".into(), binary(key), binary(value)]),
            Self::Update(key, value) => Datum::array(["update".into(), binary(key), binary(value)]),
            Self::Delete(key) => Datum::array(["delete".into(), binary(key)]),
        };
        packed::encode(&Datum::array(changes.iter().map(change)))
    }

    /// Reads what [`RecordChange::encode`] returns.
    pub fn decode(bytes: Bytes) -> Option<Vec<Self>> {
        let change = |change: Datum| {
            let parts = change.as_array()?.to_vec();
            match (parts.first()?.as_str()?, &parts[1..]) {
                ("insert", [Datum::Binary(key), Datum::Binary(value)]) => {
                    Some(Self::Insert(key.clone(), value.clone()))
                }
                ("update", [Datum::Binary(key), Datum::Binary(value)]) => {
                    Some(Self::Update(key.clone(), value.clone()))
                }
                ("delete", [Datum::Binary(key)]) => Some(Self::Delete(key.clone())),
                _ => None,
            }
        };
        packed::decode(bytes).ok()?.as_array()?.to_vec().into_iter().map(change).collect()
    }
}

/// Applies changes on the leader, and waits until they are durable. Calls for one kind must not overlap. Blocks.
pub fn store(engine: &dyn Engine, changes: &[RecordChange]) -> Result<(), StorageError> {
    let snapshot = engine.snapshot();
    let mut batch = Batch::new();
    for kind in RecordKind::ALL {
        let is_new = |change: &&RecordChange| matches!(change, RecordChange::Insert(key, _) if key.first() == Some(&(kind as u8)));
        let count = snapshot.count(RECORDS, &kind.since(0))? as usize + changes.iter().filter(is_new).count();
        let mut oldest = snapshot.range(RECORDS, kind.since(0), Direction::Forward);
        for _ in kind.count_max()..count {
            let Some(key) = oldest.next_key()? else { break };
            batch.delete(RECORDS, key);
        }
    }
    for change in changes {
        match change {
            RecordChange::Update(key, _) if snapshot.get(RECORDS, key)?.is_none() => {}
            RecordChange::Insert(key, value) | RecordChange::Update(key, value) => {
                batch.put(RECORDS, key, value)
            }
            RecordChange::Delete(key) => batch.delete(RECORDS, key),
        }
    }
    if batch.is_empty() {
        return Ok(());
    }
    engine.wait_durable(engine.append(batch)?)
}

#[cfg(test)]
mod tests {
    use photondb_storage::MemoryEngine;

    use super::*;

    fn value(number: u64) -> Bytes {
        number.to_string().into()
    }

    #[test]
    fn the_oldest_records_of_a_kind_make_room() {
        let engine = MemoryEngine::new();
        let insert = |kind: RecordKind, time| RecordChange::Insert(kind.key(time, b"id"), value(time));
        store(&engine, &[insert(RecordKind::AuditEvent, 0)]).expect("stored");
        for round in 0..7 {
            let changes: Vec<_> =
                (0..100).map(|time| insert(RecordKind::FailedLogin, round * 100 + time)).collect();
            store(&engine, &changes).expect("stored");
        }
        let values = |kind: RecordKind| kind.values(engine.snapshot().as_ref()).expect("read");
        assert_eq!(values(RecordKind::FailedLogin), (200..700).map(value).collect::<Vec<_>>());
        assert_eq!(values(RecordKind::AuditEvent), [value(0)]);
    }

    #[test]
    fn an_update_does_not_revive_a_deleted_record() {
        let engine = MemoryEngine::new();
        let key = RecordKind::Login.key(5, b"id");
        let steps = [
            (RecordChange::Insert(key.clone(), value(1)), vec![value(1)]),
            (RecordChange::Update(key.clone(), value(2)), vec![value(2)]),
            (RecordChange::Delete(key.clone()), vec![]),
            (RecordChange::Update(key, value(3)), vec![]),
        ];
        for (change, expected) in steps {
            let received = RecordChange::decode(RecordChange::encode(&[change])).expect("changes");
            store(&engine, &received).expect("stored");
            assert_eq!(RecordKind::Login.values(engine.snapshot().as_ref()).expect("read"), expected);
        }
        assert_eq!(RecordChange::decode(Bytes::from_static(b"\xff\xff")), None);
    }
}

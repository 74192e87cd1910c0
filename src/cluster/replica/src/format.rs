//! The format of the stored log.
//!
//! Servers of neighbouring versions work together while a cluster is upgraded. So the format may only change
//! if the version before it can already read the new one, or converts it here.

use photondb_storage::{Batch, Direction, Engine, KeyRange, TreeId};
use protobuf::Message;

use crate::error::ReplicaError;
use crate::log_store::LogTrees;

/// An engine with several logs has no entries in these trees, but its format is there, too.
const ENTRIES: TreeId = LogTrees::ALONE.entries;
const STATE: TreeId = LogTrees::ALONE.state;
const FORMAT: &[u8] = b"format";
/// Entries consist of parts, whose keys begin with the index. In format 1, the index is the whole key.
const CURRENT: u8 = 2;
const INDEX_BYTES: usize = 8;
/// What follows the index in the key of an entry that has only one part.
const ONLY_PART: [u8; 5] = [0, 0, 0, 0, 1];
/// Approximate size of the changes that are written together.
const BATCH_BYTES: usize = 64 * 1024 * 1024;

/// The stored and sent form of a message of the Raft library.
pub(crate) fn encoded(message: &impl Message) -> Vec<u8> {
    message.write_to_bytes().expect("no field of these messages is required")
}

/// Converts the log of an earlier version. Must be called before a replica uses the engine of the log. It can
/// be interrupted and repeated.
pub fn upgrade_log(engine: &dyn Engine) -> Result<(), ReplicaError> {
    let snapshot = engine.snapshot();
    match snapshot.get(STATE, FORMAT)?.as_deref() {
        Some([CURRENT]) => return Ok(()),
        Some(_) => return Err(ReplicaError::Damaged("a newer version of PhotonDB has written it")),
        None => {}
    }
    let mut batch = Batch::new();
    let mut cursor = snapshot.range(ENTRIES, KeyRange::all(), Direction::Forward);
    while let Some((key, entry)) = cursor.next()? {
        if key.len() == INDEX_BYTES {
            batch.put(ENTRIES, [&key[..], &ONLY_PART].concat(), entry);
            batch.delete(ENTRIES, key);
        }
        if batch.bytes() >= BATCH_BYTES {
            engine.append(std::mem::take(&mut batch))?;
        }
    }
    batch.put(STATE, FORMAT, [CURRENT]);
    let position = engine.append(batch)?;
    Ok(engine.wait_durable(position)?)
}

#[cfg(test)]
mod tests {
    use photondb_storage::MemoryEngine;

    use super::*;

    /// The exception for `protobuf` in deny.toml relies on this.
    #[test]
    fn nested_groups_are_rejected_without_recursion() {
        // The start of a group in the unknown field 99.
        let nested = [0x9b, 0x06].repeat(1_000_000);
        assert!(raft::eraftpb::Message::parse_from_bytes(&nested).is_err());
    }

    #[test]
    fn logs_of_earlier_versions_are_converted() {
        let engine = MemoryEngine::new();
        let keys = || {
            let mut cursor = engine.snapshot().range(ENTRIES, KeyRange::all(), Direction::Forward);
            let entries = std::iter::from_fn(|| cursor.next().expect("readable"));
            entries.map(|(key, entry)| (key.to_vec(), entry.to_vec())).collect::<Vec<_>>()
        };
        let mut batch = Batch::new();
        let new_key = [&5_u64.to_be_bytes()[..], &ONLY_PART].concat();
        batch.put(ENTRIES, new_key.clone(), "five");
        batch.put(ENTRIES, 6_u64.to_be_bytes(), "six");
        engine.append(batch).expect("written");
        upgrade_log(&engine).expect("converted");
        let converted = [&6_u64.to_be_bytes()[..], &ONLY_PART].concat();
        let expected = vec![(new_key, b"five".to_vec()), (converted, b"six".to_vec())];
        assert_eq!(keys(), expected);
        upgrade_log(&engine).expect("already converted");

        let mut batch = Batch::new();
        batch.put(STATE, FORMAT, [CURRENT + 1]);
        engine.append(batch).expect("written");
        assert!(upgrade_log(&engine).expect_err("newer").to_string().contains("newer version"));
    }
}

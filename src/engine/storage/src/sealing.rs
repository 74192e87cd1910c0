//! The data key of an encrypted directory, and what is authenticated with slots and log records.

use std::borrow::Cow;
use std::path::Path;

use photondb_seal::{Key, KeyRing, OVERHEAD_BYTES};

use crate::disk::{Disk, RealDisk};
use crate::engine::Snapshot;
use crate::error::StorageError;
use crate::store::DATA;
use crate::superblock::Superblock;
use crate::view::View;

/// A checksum that matches rules out a torn write.
pub(crate) const ALTERED: &str = "the encrypted bytes were altered, or belong elsewhere";

/// The key of a data file and its log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DataKey {
    pub key: Key,
    /// As the superblock stores it.
    pub wrapped: Vec<u8>,
    /// The keys that have opened it.
    pub ring: KeyRing,
}

impl DataKey {
    pub(crate) fn random(ring: &KeyRing) -> Self {
        let key = Key::random();
        Self { key, wrapped: ring.wrap_key(&key), ring: ring.clone() }
    }

    /// Wraps it with the first key of its ring. Returns whether that is a change.
    pub(crate) fn rotate(&mut self) -> bool {
        let is_outdated = !self.ring.is_current(&self.wrapped);
        if is_outdated {
            self.wrapped = self.ring.wrap_key(&self.key);
        }
        is_outdated
    }
}

/// The keys of a snapshot's engine, if that is encrypted.
pub fn encryption_keys(snapshot: &dyn Snapshot) -> Option<KeyRing> {
    Some(View::behind(snapshot).store.as_ref()?.data_key.as_ref()?.ring.clone())
}

/// Fails if keys, or their absence, do not fit the data in a directory. Changes nothing, and ignores damage.
pub fn check_encryption_keys(directory: &Path, keys: Option<&KeyRing>) -> Result<(), StorageError> {
    check_key_file(keys, directory)?;
    if !directory.join(DATA).exists() {
        return Ok(());
    }
    let disk = RealDisk::locked(directory, keys, None, true)?;
    let file = disk.open(DATA).map_err(|error| StorageError::io(DATA, "open", error))?;
    match Superblock::find(&*file, disk.keys()) {
        Ok(_) | Err(StorageError::Corrupt { .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Fails if the file of some keys is inside a directory.
pub fn check_key_file(keys: Option<&KeyRing>, directory: &Path) -> Result<(), StorageError> {
    let checked = keys.map_or(Ok(()), |keys| keys.check_outside(directory));
    checked.map_err(|error| StorageError::io(&directory.display().to_string(), "use", error))
}

/// What a slot or a log record needs in addition to its content.
pub(crate) fn overhead_bytes(key: Option<&Key>) -> usize {
    if key.is_some() { OVERHEAD_BYTES } else { 0 }
}

/// The bytes that the slot at an offset stores for some content.
pub(crate) fn stored_slot<'a>(key: Option<&Key>, offset: u64, content: &'a [u8]) -> Cow<'a, [u8]> {
    key.map_or(Cow::Borrowed(content), |key| key.seal(&offset.to_le_bytes(), content).into())
}

/// The opposite of [`stored_slot`].
pub(crate) fn slot_content(key: Option<&Key>, offset: u64, stored: Vec<u8>) -> Option<Vec<u8>> {
    match key {
        Some(key) => key.open(&offset.to_le_bytes(), &stored),
        None => Some(stored),
    }
}

/// The context of a log record. Its length distinguishes it from those of slots and superblocks.
pub(crate) fn record_context(salt: u32, position: u64) -> [u8; 16] {
    (u128::from(salt) << 64 | u128::from(position)).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimulatedDisk;
    use crate::slab_map::pointer_to;
    use crate::store::read_checked;

    #[test]
    fn a_moved_slot_is_refused_although_its_checksum_matches() {
        let file = SimulatedDisk::new().create(DATA).unwrap();
        let key = Key::random();
        let stored = stored_slot(Some(&key), 8192, b"content");
        let [own, other] = [8192, 8704].map(|offset| {
            file.write_all_at(&stored, offset).unwrap();
            read_checked(&*file, Some(&key), &pointer_to(offset, &stored))
        });
        assert_eq!(own.unwrap(), "content");
        assert!(other.unwrap_err().to_string().contains(ALTERED));
    }
}

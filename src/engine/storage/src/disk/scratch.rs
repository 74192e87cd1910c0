//! A disk that keeps changes in memory, on top of one that is only read.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_seal::KeyRing;

use super::{Disk, DiskFile};

/// Size of the blocks in which changes are kept, in bytes.
const BLOCK_BYTES: u64 = 4096;

/// A disk on top of another one, which never changes.
pub(crate) struct ScratchDisk {
    below: Arc<dyn Disk>,
    /// Files that were opened, created or removed. `None` marks a removed file.
    files: Mutex<BTreeMap<String, Option<Arc<ScratchFile>>>>,
}

impl ScratchDisk {
    pub(crate) fn new(below: Arc<dyn Disk>) -> Self {
        Self { below, files: Mutex::default() }
    }
}

impl Disk for ScratchDisk {
    fn keys(&self) -> Option<&KeyRing> {
        self.below.keys()
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let mut files = self.files.lock();
        let file = match files.get(name) {
            Some(Some(file)) => Arc::clone(file),
            Some(None) => return Err(io::ErrorKind::NotFound.into()),
            None => {
                let below = self.below.open(name)?;
                let length = below.length()?;
                let state = State { length, below_length: length, blocks: BTreeMap::new() };
                let file = Arc::new(ScratchFile { below: Some(below), state: Mutex::new(state) });
                files.insert(name.to_owned(), Some(Arc::clone(&file)));
                file
            }
        };
        Ok(file)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = Arc::new(ScratchFile { below: None, state: Mutex::default() });
        self.files.lock().insert(name.to_owned(), Some(Arc::clone(&file)));
        Ok(file)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let files = self.files.lock();
        let below = self.below.list()?.into_iter().filter(|name| !files.contains_key(name));
        let here = files.iter().filter(|(_, file)| file.is_some()).map(|(name, _)| name.clone());
        Ok(below.chain(here).collect())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.open(name)?;
        self.files.lock().insert(name.to_owned(), None);
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.open(from)?;
        let mut files = self.files.lock();
        let file = files.insert(from.to_owned(), None).flatten();
        files.insert(to.to_owned(), file);
        Ok(())
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }
}

/// A file with some blocks in memory.
struct ScratchFile {
    below: Option<Arc<dyn DiskFile>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    length: u64,
    /// Length up to which the file below is valid, in bytes. After truncating and extending, the
    /// rest reads as zeros.
    below_length: u64,
    blocks: BTreeMap<u64, Vec<u8>>,
}

impl ScratchFile {
    /// Reads from the file below, with zeros after its end.
    fn read_below(&self, state: &State, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let there = state.below_length.saturating_sub(offset).min(buffer.len() as u64) as usize;
        let (there, after) = buffer.split_at_mut(there);
        after.fill(0);
        match &self.below {
            Some(below) if !there.is_empty() => below.read_exact_at(there, offset),
            _ => Ok(()),
        }
    }
}

/// Splits a range of a file at block boundaries: number of the block, offset in it, length.
fn pieces(offset: u64, length: usize) -> impl Iterator<Item = (u64, usize, usize)> {
    let end = offset + length as u64;
    let mut at = offset;
    std::iter::from_fn(move || {
        let (block, start) = (at / BLOCK_BYTES, at % BLOCK_BYTES);
        let length = (BLOCK_BYTES - start).min(end.saturating_sub(at));
        at += length;
        (length > 0).then_some((block, start as usize, length as usize))
    })
}

impl DiskFile for ScratchFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let state = self.state.lock();
        if offset + buffer.len() as u64 > state.length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.read_below(&state, buffer, offset)?;
        let mut rest = buffer;
        for (block, start, length) in pieces(offset, rest.len()) {
            let (piece, after) = std::mem::take(&mut rest).split_at_mut(length);
            if let Some(bytes) = state.blocks.get(&block).and_then(|block| block.get(start..start + length)) {
                piece.copy_from_slice(bytes);
            }
            rest = after;
        }
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        let mut rest = bytes;
        for (number, start, length) in pieces(offset, bytes.len()) {
            let (piece, after) = rest.split_at(length);
            let mut block = match state.blocks.remove(&number) {
                Some(block) => block,
                None => {
                    let mut block = vec![0; BLOCK_BYTES as usize];
                    self.read_below(&state, &mut block, number * BLOCK_BYTES)?;
                    block
                }
            };
            if let Some(place) = block.get_mut(start..start + length) {
                place.copy_from_slice(piece);
            }
            state.blocks.insert(number, block);
            rest = after;
        }
        state.length = state.length.max(offset + bytes.len() as u64);
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        Ok(self.state.lock().length)
    }

    fn set_length(&self, length: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        if length < state.length {
            state.below_length = state.below_length.min(length);
            state.blocks.split_off(&length.div_ceil(BLOCK_BYTES));
            let kept = (length % BLOCK_BYTES) as usize;
            if let Some(cut) = state.blocks.get_mut(&(length / BLOCK_BYTES)).and_then(|b| b.get_mut(kept..)) {
                cut.fill(0);
            }
        }
        state.length = length;
        Ok(())
    }

    fn punch_hole(&self, _offset: u64, _length: u64) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::SimulatedDisk;
    use photondb_base::{Random, SeededRandom};

    #[test]
    fn changes_do_not_affect_the_original() {
        let (below, twin) = (SimulatedDisk::new(), SimulatedDisk::new());
        let original: Vec<u8> = (0..20_000u32).map(|n| n as u8).collect();
        below.set_contents("file", original.clone());
        twin.set_contents("file", original.clone());
        let scratch = ScratchDisk::new(Arc::new(below.clone()));
        let (file, expected) = (scratch.open("file").unwrap(), twin.open("file").unwrap());
        let random = SeededRandom::new(7);
        for round in 0..500u32 {
            let (offset, length) = (random.below(30_000), random.below(9000));
            for file in [&file, &expected] {
                match round % 5 {
                    0 => file.set_length(offset).unwrap(),
                    _ => file.write_all_at(&vec![round as u8; length as usize], offset).unwrap(),
                }
            }
            let mut bytes = vec![0; file.length().unwrap() as usize];
            file.read_exact_at(&mut bytes, 0).unwrap();
            assert_eq!(Some(bytes), twin.contents("file"), "after round {round}");
            assert!(file.read_exact_at(&mut [0; 2], file.length().unwrap() - 1).is_err());
        }
        scratch.rename("file", "other").unwrap();
        scratch.create("new").unwrap();
        assert_eq!(scratch.list().unwrap(), ["new", "other"]);
        scratch.remove("other").unwrap();
        assert!(scratch.open("other").is_err() && scratch.open("file").is_err());
        assert_eq!(
            (below.list().unwrap(), below.contents("file")),
            (vec!["file".to_owned()], Some(original))
        );
    }
}

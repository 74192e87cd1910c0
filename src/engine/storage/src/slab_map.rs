//! The slab map on disk: which slots the trees of a superblock use.
//!
//! Pages of the map are stored in slots, too, and so describe themselves: writing one changes the
//! map and may make another page dirty. Therefore slots are allocated first, until no further page
//! becomes dirty, and only then are the pages written.

use bytes::Bytes;
use photondb_seal::Key;

use crate::disk::DiskFile;
use crate::error::StorageError;
use crate::pointer::read::array_at;
use crate::pointer::{POINTER_BYTES, Pointer};
use crate::sealing::{overhead_bytes, stored_slot};
use crate::slab::{
    CLASS_EXTENT, CLASS_EXTENT_BODY, CLASS_FREE, CLASS_UNITS, Slab, UNIT_BYTES, locate, old_slot_bytes,
};
use crate::space::Space;
use crate::store::{DATA, read_checked};
use crate::superblock::Superblock;

/// Number of slabs described by one page of the map.
pub(crate) const PAGE_SLABS: u32 = 128;
const SLAB_ENTRY_BYTES: usize = 17;
const PAGE_BYTES: usize = PAGE_SLABS as usize * SLAB_ENTRY_BYTES;

/// The position of the map on disk, and its last content.
#[derive(Clone, Debug, Default)]
pub(crate) struct SlabMap {
    pub directory: Option<Pointer>,
    pub pages: Vec<Option<Pointer>>,
    /// The last written content of each page.
    written: Vec<Vec<u8>>,
    key: Option<Key>,
}

/// A map that is about to be written. Its slots are allocated, but nothing refers to them yet.
pub(crate) struct Planned {
    pub map: SlabMap,
    /// Bytes to write, with their offsets.
    pub writes: Vec<(u64, Vec<u8>)>,
    /// Slots of the new map. They are freed if the checkpoint fails.
    pub taken: Vec<Pointer>,
    /// Slots of the old map.
    pub retired: Vec<Pointer>,
}

impl SlabMap {
    pub(crate) fn empty(key: Option<&Key>) -> Self {
        Self { key: key.copied(), ..Self::default() }
    }

    fn stored_bytes(&self, content_bytes: usize) -> u64 {
        (content_bytes + overhead_bytes(self.key.as_ref())) as u64
    }

    /// Reads the map that a superblock refers to.
    pub(crate) fn read(
        file: &dyn DiskFile,
        superblock: &Superblock,
    ) -> Result<(Self, Vec<Slab>), StorageError> {
        let Superblock { directory, slabs, .. } = *superblock;
        let key = superblock.key();
        let Some(pointer) = directory else { return Ok((Self::empty(key), Vec::new())) };
        let bytes = read_checked(file, key, &pointer)?;
        let malformed = |offset| StorageError::corrupt(DATA, offset, "the slab map is malformed");
        let (mut pages, mut written, mut table) = (Vec::new(), Vec::new(), Vec::new());
        for at in (0..bytes.len()).step_by(POINTER_BYTES) {
            let page = Pointer::decode(array_at(&bytes, at).ok_or_else(|| malformed(pointer.offset))?);
            let content = match &page {
                Some(page) => read_checked(file, key, page)?,
                None => Bytes::new(),
            };
            let remaining = slabs.saturating_sub(table.len() as u64).min(u64::from(PAGE_SLABS));
            decode_page(&content, remaining as usize, &mut table)
                .ok_or_else(|| malformed(page.map_or(pointer.offset, |page| page.offset)))?;
            pages.push(page);
            written.push(content.to_vec());
        }
        if table.len() as u64 != slabs {
            return Err(malformed(pointer.offset));
        }
        Ok((Self { directory, pages, written, key: key.copied() }, table))
    }

    /// The slots of the map itself.
    pub(crate) fn slots(&self) -> impl Iterator<Item = Pointer> {
        self.directory.into_iter().chain(self.pages.iter().flatten().copied())
    }

    /// Allocates slots for all changed pages and for the directory.
    pub(crate) fn plan(&self, space: &mut Space) -> Planned {
        // Pages for slabs after the end of a truncated file are dropped first.
        let mut base = self.clone();
        let kept = space.slab_count().div_ceil(PAGE_SLABS) as usize;
        let cut = base.pages.split_off(kept.min(base.pages.len()));
        base.written.truncate(kept);
        let cut: Vec<Pointer> = cut.into_iter().flatten().collect();
        for pointer in &cut {
            space.retire(pointer);
        }
        let mut planned = base.plan_pages(space);
        planned.retired.extend(cut);
        planned
    }

    fn plan_pages(&self, space: &mut Space) -> Planned {
        let mut planned = Planned {
            map: self.clone(),
            writes: Vec::new(),
            taken: Vec::new(),
            retired: self.directory.into_iter().collect(),
        };
        for pointer in &planned.retired {
            space.retire(pointer);
        }
        let mut moved: Vec<bool> = Vec::new();
        let mut directory = None;
        loop {
            let pages = space.slab_count().div_ceil(PAGE_SLABS) as usize;
            let directory_bytes = self.stored_bytes(pages * POINTER_BYTES);
            let mut is_stable = self.move_dirty_pages(space, &mut planned, &mut moved, pages);
            // The length of the directory depends on the number of pages, so its slot may have to
            // grow.
            let fits = directory.is_some_and(|(_, room): (u64, u64)| room >= directory_bytes);
            if !fits && pages > 0 {
                if let Some((offset, room)) = directory.take() {
                    let old = room_pointer(offset, room);
                    space.retire(&old);
                    space.release(&old);
                    planned.taken.retain(|taken| taken.offset != offset);
                }
                let offset = space.allocate(directory_bytes);
                let room = room_bytes(directory_bytes);
                directory = Some((offset, room));
                planned.taken.push(room_pointer(offset, room));
                is_stable = false;
            }
            if is_stable {
                break;
            }
        }
        self.fill(space, &mut planned, &moved, directory.map(|(offset, _)| offset));
        planned
    }

    /// Allocates new slots for pages whose content differs from what was written, and for those that would keep a mostly
    /// empty file long. Returns whether there were none.
    fn move_dirty_pages(
        &self,
        space: &mut Space,
        planned: &mut Planned,
        moved: &mut Vec<bool>,
        pages: usize,
    ) -> bool {
        let mut is_stable = true;
        moved.resize(pages.max(moved.len()), false);
        for page in 0..moved.len() {
            if moved.get(page).copied().unwrap_or(true) {
                continue;
            }
            let content = encode_page(space, page as u32);
            let same = self.written.get(page).map_or(content.is_empty(), |written| *written == content);
            let place = self.pages.get(page).and_then(|pointer| locate(pointer.as_ref()?.offset));
            let is_far = space.is_roomy()
                && place.is_some_and(|(slab, _)| slab >= space.slab_count() - space.free_slabs());
            if same && !is_far {
                continue;
            }
            is_stable = false;
            if let Some(moved) = moved.get_mut(page) {
                *moved = true;
            }
            if let Some(Some(old)) = self.pages.get(page) {
                space.retire(old);
                planned.retired.push(*old);
            }
            // The content may still change, but not the length.
            let offset = space.allocate(self.stored_bytes(PAGE_BYTES));
            let room = room_pointer(offset, self.stored_bytes(PAGE_BYTES));
            planned.taken.push(room);
            planned.map.pages.resize(planned.map.pages.len().max(page + 1), None);
            if let Some(place) = planned.map.pages.get_mut(page) {
                *place = Some(room);
            }
        }
        is_stable
    }

    /// Encodes the planned pages, when the allocation is final.
    fn fill(&self, space: &Space, planned: &mut Planned, moved: &[bool], directory: Option<u64>) {
        let pages = space.slab_count().div_ceil(PAGE_SLABS) as usize;
        planned.map.pages.resize(pages, None);
        planned.map.written.resize(pages, Vec::new());
        for (page, pointer) in planned.map.pages.iter_mut().enumerate() {
            if !moved.get(page).copied().unwrap_or(false) {
                continue;
            }
            let content = encode_page(space, page as u32);
            if let Some(place) = pointer {
                let stored = stored_slot(self.key.as_ref(), place.offset, &content);
                *place = pointer_to(place.offset, &stored);
                planned.writes.push((place.offset, stored.into_owned()));
            }
            if let Some(written) = planned.map.written.get_mut(page) {
                *written = content;
            }
        }
        let mut content = Vec::with_capacity(pages * POINTER_BYTES);
        for pointer in &planned.map.pages {
            content.extend_from_slice(&Pointer::encode_optional(pointer.as_ref()));
        }
        planned.map.directory = None;
        if let Some(offset) = directory {
            let stored = stored_slot(self.key.as_ref(), offset, &content);
            planned.map.directory = Some(pointer_to(offset, &stored));
            planned.writes.push((offset, stored.into_owned()));
        }
    }
}

/// The pointer for bytes that will be written at an offset.
pub(crate) fn pointer_to(offset: u64, bytes: &[u8]) -> Pointer {
    Pointer { offset, length: bytes.len() as u32, checksum: crc32c::crc32c(bytes), slots_below: false }
}

fn room_pointer(offset: u64, room: u64) -> Pointer {
    Pointer { offset, length: room as u32, checksum: 0, slots_below: false }
}

/// Size of the slot for `length` bytes.
fn room_bytes(length: u64) -> u64 {
    length.next_multiple_of(UNIT_BYTES)
}

/// Encodes a page of the map. Slabs that the newest trees do not use are free in it, even if
/// snapshots still read them, as are slabs after the end of the file.
fn encode_page(space: &Space, page: u32) -> Vec<u8> {
    let first = page * PAGE_SLABS;
    let mut out = Vec::with_capacity(PAGE_BYTES);
    for index in first..first + PAGE_SLABS {
        let slab = space.slab(index);
        let (class, bits) = match slab.class {
            _ if slab.live == 0 => (CLASS_FREE, 0),
            CLASS_EXTENT => (CLASS_EXTENT, u128::from(slab.extent_slabs)),
            CLASS_EXTENT_BODY => (CLASS_EXTENT_BODY, 0),
            class => (class, slab.live),
        };
        out.push(class);
        out.extend_from_slice(&bits.to_le_bytes());
    }
    out
}

/// Decodes a page that describes `slabs` slabs.
fn decode_page(bytes: &[u8], slabs: usize, table: &mut Vec<Slab>) -> Option<()> {
    if bytes.is_empty() {
        table.resize(table.len() + slabs, Slab::default());
        return Some(());
    }
    // Up to version 3, the last page ended with the file.
    if bytes.len() != PAGE_BYTES && bytes.len() != slabs * SLAB_ENTRY_BYTES {
        return None;
    }
    for entry in bytes.chunks_exact(SLAB_ENTRY_BYTES).take(slabs) {
        let class = *entry.first()?;
        let bits = u128::from_le_bytes(array_at(entry, 1)?);
        table.push(match class {
            CLASS_FREE => Slab::default(),
            CLASS_EXTENT => Slab { class, live: 1, busy: 1, extent_slabs: u32::try_from(bits).ok()? },
            CLASS_EXTENT_BODY => Slab { class, live: 1, busy: 1, extent_slabs: 0 },
            _ if class == CLASS_UNITS || old_slot_bytes(class).is_some() => {
                Slab { class, live: bits, busy: bits, extent_slabs: 0 }
            }
            _ => return None,
        });
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slab::SLAB_BYTES;

    #[test]
    fn an_unchanged_page_does_not_keep_the_file_long() {
        let mut space = Space::default();
        let length = 3 * u64::from(PAGE_SLABS) * SLAB_BYTES;
        let value = room_pointer(space.allocate(length), length);
        // The value still takes its space while the map without it is written.
        space.retire(&value);
        let first = SlabMap::default().plan(&mut space);
        space.release(&value);
        first.map.plan(&mut space).retired.iter().for_each(|pointer| space.release(pointer));
        space.truncate();
        assert_eq!(space.slab_count(), 1);
    }
}

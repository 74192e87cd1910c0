//! Allocation of space in the data file.
//!
//! Space is *live* if the newest trees use it. It is *busy* if it must not be allocated: it is
//! live, or a snapshot or the durable superblock still refers to it.

use std::collections::BTreeSet;
use std::ops::Range;

use photondb_base::{BrokenInvariant, invariant};

use crate::pointer::Pointer;
use crate::poison::Poison;
use crate::slab::{
    CLASS_EXTENT, CLASS_EXTENT_BODY, CLASS_FREE, Room, SLAB_BYTES, SLAB_UNITS, Slab, UNIT_BYTES, locate,
    slab_offset, unit_bits, units,
};

/// Allocates and frees space.
pub(crate) struct Space {
    slabs: Vec<Slab>,
    /// Slabs with free units, by the length of their longest free run. Lower slabs are used first,
    /// so that the end of the file becomes empty.
    partial: Vec<BTreeSet<u32>>,
    free: BTreeSet<u32>,
    /// Slabs that became free and can be returned to the file system.
    emptied: BTreeSet<u32>,
    /// Slabs that are being emptied. Nothing new is stored in them.
    closed: BTreeSet<u32>,
    live_bytes: u64,
    busy_bytes: u64,
    /// Set if space is given away that is in use. Whoever changes the file checks it first.
    pub poison: Poison,
}

impl Default for Space {
    fn default() -> Self {
        Self::from_slabs(Vec::new())
    }
}

impl Space {
    /// The space that a slab map describes.
    pub(crate) fn from_slabs(slabs: Vec<Slab>) -> Self {
        let mut space = Self {
            slabs,
            partial: vec![BTreeSet::new(); SLAB_UNITS as usize + 1],
            free: BTreeSet::new(),
            emptied: BTreeSet::new(),
            closed: BTreeSet::new(),
            live_bytes: 0,
            busy_bytes: 0,
            poison: Poison::default(),
        };
        for index in 0..space.slab_count() {
            let slab = space.slab(index);
            let bytes = slab.bytes(slab.live);
            space.live_bytes += bytes;
            space.busy_bytes += bytes;
            if slab.class == CLASS_FREE {
                space.free.insert(index);
            }
            space.offer(index, &slab);
        }
        space
    }

    pub(crate) fn with_poison(self, poison: Poison) -> Self {
        Self { poison, ..self }
    }

    pub(crate) fn slab_count(&self) -> u32 {
        self.slabs.len() as u32
    }

    pub(crate) fn free_slabs(&self) -> u32 {
        self.free.len() as u32
    }

    pub(crate) fn live_bytes(&self) -> u64 {
        self.live_bytes
    }

    pub(crate) fn busy_bytes(&self) -> u64 {
        self.busy_bytes
    }

    pub(crate) fn slab(&self, index: u32) -> Slab {
        self.slabs.get(index as usize).copied().unwrap_or_default()
    }

    /// Whether most of the file is unused. New content is then stored as close to the start as
    /// possible, so that the end of the file becomes empty.
    pub(crate) fn is_roomy(&self) -> bool {
        self.live_bytes < u64::from(self.slab_count()) * SLAB_BYTES / 2
    }

    /// Required length of the file in bytes.
    pub(crate) fn file_bytes(&self) -> u64 {
        slab_offset(self.slab_count())
    }

    /// Allocates `length` bytes. Returns their offset.
    pub(crate) fn allocate(&mut self, length: u64) -> u64 {
        match units(length) {
            Some(units) => self.allocate_units(units),
            None => self.allocate_extent(length),
        }
    }

    fn allocate_units(&mut self, units: u32) -> u64 {
        let index = self.slab_with(units).unwrap_or_else(|| {
            let index = self.take_free(1);
            self.set(index, Slab::of_units());
            index
        });
        let first = self.slab(index).fitting_run(units).unwrap_or(0);
        self.occupy(index, unit_bits(first, units));
        slab_offset(index) + u64::from(first) * UNIT_BYTES
    }

    /// A slab in use with a free run of at least `units` units. Prefers the shortest fitting run,
    /// so that long runs stay available.
    fn slab_with(&self, units: u32) -> Option<u32> {
        let fitting = self.partial.get(units as usize..)?;
        let mut firsts = fitting.iter().filter_map(BTreeSet::first).copied();
        if self.is_roomy() {
            let lowest = firsts.min();
            return lowest.filter(|lowest| self.free.first().is_none_or(|free| lowest < free));
        }
        firsts.next()
    }

    /// Allocates whole slabs, and units at the start of the slab after them.
    fn allocate_extent(&mut self, length: u64) -> u64 {
        let (whole, rest) = ((length / SLAB_BYTES) as u32, length % SLAB_BYTES);
        let rest = if rest == 0 { 0 } else { units(rest).unwrap_or(0) };
        let index = self.take_free(whole + u32::from(rest > 0));
        for body in index..index + whole {
            let (class, extent_slabs) =
                if body == index { (CLASS_EXTENT, whole) } else { (CLASS_EXTENT_BODY, 0) };
            self.set(body, Slab { class, extent_slabs, ..Slab::default() });
            self.occupy(body, 1);
        }
        if rest > 0 {
            self.set(index + whole, Slab::of_units());
            self.occupy(index + whole, unit_bits(0, rest));
        }
        slab_offset(index)
    }

    /// Marks units of a slab as live.
    fn occupy(&mut self, index: u32, bits: u128) {
        let mut slab = self.slab(index);
        if let Err(broken) = check_unused(index, slab.busy & bits) {
            self.poison.stop_for(broken);
        }

        self.withdraw(index, &slab);
        slab.busy |= bits;
        slab.live |= bits;
        self.offer(index, &slab);
        self.set(index, slab);
        let bytes = slab.bytes(bits);
        self.live_bytes += bytes;
        self.busy_bytes += bytes;
    }

    /// Takes consecutive free slabs, extending the file if there are none.
    fn take_free(&mut self, slabs: u32) -> u32 {
        let mut run: Range<u32> = 0..0;
        for index in &self.free {
            run = if *index == run.end && run.end > run.start {
                run.start..index + 1
            } else {
                *index..index + 1
            };
            if run.end - run.start == slabs {
                break;
            }
        }
        // A free run at the end of the file can be extended.
        let count = self.slab_count();
        let found = run.end - run.start == slabs;
        let start = match (found, run.end == count && run.end > run.start) {
            (true, _) | (false, true) => run.start,
            (false, false) => count,
        };
        for index in start..start + slabs {
            if let Err(broken) = check_unused(index, self.slab(index).busy) {
                self.poison.stop_for(broken);
            }

            self.free.remove(&index);
            self.emptied.remove(&index);
            if index >= self.slab_count() {
                self.slabs.push(Slab::default());
            }
        }
        start
    }

    /// Marks the space of a pointer as no longer live. It stays busy.
    pub(crate) fn retire(&mut self, pointer: &Pointer) {
        let Some(room) = self.room(pointer) else { return };
        for (index, bits) in room.parts() {
            let mut slab = self.slab(index);
            if slab.live & bits == 0 {
                return;
            }
            slab.live &= !bits;
            self.set(index, slab);
            self.live_bytes -= slab.bytes(bits);
        }
    }

    /// Frees the space of a pointer, to which nothing refers any more.
    pub(crate) fn release(&mut self, pointer: &Pointer) {
        let Some(room) = self.room(pointer) else { return };
        for (index, bits) in room.parts() {
            let mut slab = self.slab(index);
            if self.poison.enforce(check_unused(index, slab.live & bits)).is_err() {
                return;
            }

            debug_assert!(slab.busy & bits == bits);
            self.withdraw(index, &slab);
            self.busy_bytes -= slab.bytes(bits);
            slab.busy &= !bits;
            if slab.busy == 0 {
                slab = Slab::default();
                self.free.insert(index);
                self.emptied.insert(index);
                self.closed.remove(&index);
            }
            self.offer(index, &slab);
            self.set(index, slab);
        }
    }

    fn room(&self, pointer: &Pointer) -> Option<Room> {
        let (index, _) = locate(pointer.offset)?;
        self.slab(index).room(index, pointer)
    }

    /// End offset of the space that belongs to a pointer.
    pub(crate) fn room_end(&self, pointer: &Pointer) -> Option<u64> {
        self.room(pointer).map(|room| pointer.offset + room.bytes)
    }

    /// Stores nothing new in some slabs until they are free or [`Space::reopen`] is called.
    pub(crate) fn close(&mut self, slabs: impl Iterator<Item = u32>) {
        for index in slabs {
            self.withdraw(index, &self.slab(index));
            self.closed.insert(index);
        }
    }

    /// Allows the use of closed slabs again.
    pub(crate) fn reopen(&mut self) {
        for index in std::mem::take(&mut self.closed) {
            self.offer(index, &self.slab(index));
        }
    }

    /// Removes free slabs from the end of the file. Returns whether there were any.
    pub(crate) fn truncate(&mut self) -> bool {
        let before = self.slabs.len();
        while self.slabs.last().is_some_and(|slab| slab.class == CLASS_FREE) {
            self.slabs.pop();
            let index = self.slab_count();
            self.free.remove(&index);
            self.emptied.remove(&index);
        }
        self.slabs.len() < before
    }

    /// Runs of free slabs inside the file that have not been returned to the file system yet.
    pub(crate) fn take_emptied(&mut self) -> Vec<Range<u32>> {
        let mut runs: Vec<Range<u32>> = Vec::new();
        for index in std::mem::take(&mut self.emptied) {
            match runs.last_mut() {
                Some(run) if run.end == index => run.end += 1,
                _ => runs.push(index..index + 1),
            }
        }
        runs
    }

    fn set(&mut self, index: u32, slab: Slab) {
        if let Some(place) = self.slabs.get_mut(index as usize) {
            *place = slab;
        }
    }

    /// Lists a slab under the length of its longest free run.
    fn offer(&mut self, index: u32, slab: &Slab) {
        let run = slab.longest_run();
        if run > 0
            && !self.closed.contains(&index)
            && let Some(set) = self.partial.get_mut(run as usize)
        {
            set.insert(index);
        }
    }

    fn withdraw(&mut self, index: u32, slab: &Slab) {
        if let Some(set) = self.partial.get_mut(slab.longest_run() as usize) {
            set.remove(&index);
        }
    }
}

fn check_unused(slab: u32, used_bits: u128) -> Result<(), BrokenInvariant> {
    invariant!(used_bits == 0, "only unused space is allocated or freed, not {used_bits:#x} of slab {slab}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use photondb_base::{Random, SeededRandom};

    fn pointer(offset: u64, length: u64) -> Pointer {
        Pointer { offset, length: length as u32, checksum: 0, slots_below: false }
    }

    #[test]
    fn allocations_do_not_overlap_and_are_freed() {
        let random = SeededRandom::new(7);
        let mut space = Space::default();
        let mut live: Vec<(u64, u64)> = Vec::new();
        for _ in 0..20_000 {
            if random.below(5) < 3 || live.is_empty() {
                let length =
                    if random.below(20) == 0 { random.below(400_000) } else { random.below(20_000) } + 1;
                live.push((space.allocate(length), length));
            } else {
                let (offset, length) = live.swap_remove(random.below(live.len() as u64) as usize);
                space.retire(&pointer(offset, length));
                space.release(&pointer(offset, length));
            }
        }
        live.sort_unstable();
        for pair in live.windows(2) {
            assert!(pair[0].0 + pair[0].1 <= pair[1].0);
        }
        for (offset, length) in live {
            assert!(offset.is_multiple_of(512) && offset + length <= space.file_bytes());
            space.retire(&pointer(offset, length));
            space.release(&pointer(offset, length));
        }
        assert_eq!((space.live_bytes(), space.busy_bytes()), (0, 0));
        assert!(space.truncate());
        assert_eq!(space.slab_count(), 0);
    }

    #[test]
    fn a_full_slab_in_the_lists_of_free_space_is_noticed() {
        let mistakes: [fn(&mut Space) -> bool; 2] =
            [|space| space.free.insert(0), |space| space.partial[1].insert(0)];
        for plant in mistakes {
            let mut space = Space::default();
            space.allocate(SLAB_BYTES);
            assert!(plant(&mut space) && space.poison.check().is_ok());

            space.allocate(100);
            assert!(space.poison.broken().unwrap().promise().contains("of slab 0"));
        }
    }

    #[test]
    fn retired_slots_are_not_reused() {
        let mut space = Space::default();
        let first = space.allocate(100);
        space.retire(&pointer(first, 100));
        assert_ne!(space.allocate(100), first);
        space.release(&pointer(first, 100));
        assert_eq!(space.allocate(100), first);
    }

    #[test]
    fn gaps_are_filled_before_another_slab_is_begun() {
        let mut space = Space::default();
        let slots: Vec<u64> = (0..32).map(|_| space.allocate(4096)).collect();
        assert_eq!(space.slab_count(), 2);
        for freed in [slots[3], slots[4], slots[20]] {
            space.retire(&pointer(freed, 4096));
            space.release(&pointer(freed, 4096));
        }
        // Uses the shortest gap that is long enough.
        assert_eq!(space.allocate(2000), slots[20]);
        assert_eq!(space.allocate(8192), slots[3]);
        assert_eq!(space.allocate(2048), slots[20] + 2048);
        assert_eq!(space.allocate(512), slab_offset(2));
    }

    #[test]
    fn closed_slabs_get_no_allocations() {
        let mut space = Space::default();
        let slots: Vec<u64> = (0..32).map(|_| space.allocate(4096)).collect();
        space.retire(&pointer(slots[0], 4096));
        space.close([0].into_iter());
        space.release(&pointer(slots[0], 4096));
        assert_eq!(space.allocate(4096), slab_offset(2));
        space.reopen();
        assert_eq!(space.allocate(4096), slots[0]);
    }

    #[test]
    fn last_slab_of_a_large_value_is_shared() {
        let mut space = Space::default();
        let long = space.allocate(100_000);
        let other = space.allocate(20_000);
        assert_eq!((space.slab_count(), other), (2, long + 100_000u64.next_multiple_of(512)));
        space.retire(&pointer(long, 100_000));
        space.release(&pointer(long, 100_000));
        assert_eq!((space.free_slabs(), space.busy_bytes()), (1, 20_480));
    }
}

//! The reserve: the last space on a disk, which is kept for leaving it.
//!
//! Deleting needs space before it frees any, for the log and for the pages that the next checkpoint writes. So batches
//! that add data are refused while a reserve is left, and batches that remove data may use it. *Room* is the free space
//! of the disk, less what the changes in memory will need.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use photondb_base::{LogPosition, inline_budget};

use crate::batch::Batch;
use crate::compaction::compact;
use crate::error::StorageError;
use crate::page::NODE_BYTES_MAX;
use crate::shared::Shared;
use crate::slab::SLAB_BYTES;

/// The largest reserve in bytes.
const RESERVE_BYTES_MAX: u64 = 256 << 20;
/// On a small disk, the reserve is its size divided by this.
const RESERVE_PARTS: u64 = 8;
/// A full disk stays full until its room exceeds the reserve by this part of it. Otherwise, writes would cause one
/// checkpoint after the other for a few bytes each.
const MARGIN_PARTS: u64 = 8;
/// The disk is measured again after at most this many bytes, because other programs may fill it, too.
const CREDIT_BYTES_MAX: u64 = 32 << 20;
/// What an operation can add to the next checkpoint besides its own bytes: a leaf, and a share of the nodes above it.
const OPERATION_BYTES: u64 = NODE_BYTES_MAX as u64 * 3 / 2;
/// A batch should need at most the room divided by this.
const BATCH_PARTS: u64 = 4;
/// Batches are never asked to be shorter than this.
const OPERATIONS_MIN: usize = 16;

/// What an engine does about the last space on its disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReservePolicy {
    /// It writes until the disk is full.
    #[default]
    Ignore,
    /// It frees what it can, and reports a full disk in [`Headroom`], but refuses nothing. For replicas, which must
    /// apply what the cluster has committed.
    Report,
    /// It also refuses batches that add data.
    Enforce,
}

/// What a batch is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Purpose {
    /// It adds or changes data, and must leave the reserve alone.
    #[default]
    Adding,
    /// It changes settings or prepares deletions, and may use half of the reserve.
    Maintaining,
    /// It removes data, and may use all of the reserve.
    Freeing,
}

/// What the space on the disk allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Headroom {
    /// Whether only the reserve is left. Then snapshots
    /// should be short-lived, because they keep deleted pages from being reused.
    pub is_full: bool,
    /// Whether at least half of the reserve is left.
    pub has_half: bool,
    /// Work that can be divided should use batches of at most this many operations, so that a checkpoint can store each.
    pub operations_max: usize,
}

impl Headroom {
    /// The headroom of an engine that does not watch its disk.
    pub const UNLIMITED: Self = Self { is_full: false, has_half: true, operations_max: usize::MAX };

    /// Whether a batch with a purpose should be appended.
    pub fn allows(self, purpose: Purpose) -> bool {
        match purpose {
            Purpose::Adding => !self.is_full,
            Purpose::Maintaining => self.has_half,
            Purpose::Freeing => true,
        }
    }

    /// The error for a batch that was refused because only the reserve is left.
    pub fn refusal() -> StorageError {
        let file =
            "the data directory; the remaining space is reserved for deleting documents and dropping tables";
        StorageError::Full { file: file.to_owned(), operation: "add data to" }
    }
}

/// What a batch needs.
#[derive(Clone, Copy)]
pub(crate) struct Demand {
    /// For its record in the log, and for its values in the data file.
    own_bytes: u64,
    /// For the pages that it changes, at most.
    page_bytes: u64,
    purpose: Purpose,
}

impl Demand {
    pub(crate) fn new(batch: &Batch) -> Self {
        Self {
            own_bytes: 2 * batch.bytes() as u64,
            page_bytes: batch.len() as u64 * OPERATION_BYTES,
            purpose: batch.purpose(),
        }
    }
}

/// A measurement of the disk, in bytes.
#[derive(Clone, Copy)]
struct Gauge {
    room: u64,
    reserve: u64,
}

impl Gauge {
    /// Whether there is enough room to count as no longer full.
    fn is_clear(self) -> bool {
        self.room >= self.reserve + self.reserve / MARGIN_PARTS
    }
}

/// The state of the reserve of an engine.
pub(crate) struct Reserve {
    /// Bytes that can be used before the disk has to be measured again. Only changed while appending.
    credit: AtomicU64,
    is_full: AtomicBool,
    has_half: AtomicBool,
    operations_max: AtomicUsize,
    /// Held while space is freed.
    relief: Mutex<Relief>,
}

/// The state after space was last freed. Trying again is useless until it changes.
#[derive(Default)]
struct Relief {
    position: Option<LogPosition>,
    /// The used bytes of the data file when a compaction last freed too little.
    compacted_bytes: u64,
}

impl Default for Reserve {
    fn default() -> Self {
        Self {
            credit: AtomicU64::new(0),
            is_full: AtomicBool::new(false),
            has_half: AtomicBool::new(true),
            operations_max: AtomicUsize::new(usize::MAX),
            relief: Mutex::default(),
        }
    }
}

impl Reserve {
    pub(crate) fn headroom(&self) -> Headroom {
        Headroom {
            is_full: self.is_full(),
            has_half: self.has_half.load(Ordering::Relaxed),
            operations_max: self.operations_max.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.is_full.load(Ordering::Relaxed)
    }

    /// Notes what a batch has used.
    pub(crate) fn spend(&self, bytes: u64) {
        self.credit.store(self.credit.load(Ordering::Relaxed).saturating_sub(bytes), Ordering::Relaxed);
    }

    /// Whether a batch can be appended now. If not, the caller calls [`Reserve::relieve`] and asks again with
    /// `is_relieved`, which gives a final answer. Only one thread may call this at a time.
    #[inline]
    pub(crate) fn admit(
        &self,
        shared: &Shared,
        demand: Demand,
        is_relieved: bool,
    ) -> Result<bool, StorageError> {
        if demand.own_bytes + demand.page_bytes <= self.credit.load(Ordering::Relaxed) {
            return Ok(true);
        }
        self.admit_by_measuring(shared, demand, is_relieved)
    }

    #[cold]
    fn admit_by_measuring(
        &self,
        shared: &Shared,
        demand: Demand,
        is_relieved: bool,
    ) -> Result<bool, StorageError> {
        let Some(gauge @ Gauge { room, reserve }) = self.measure(shared) else {
            self.credit.store(CREDIT_BYTES_MAX, Ordering::Relaxed);
            return Ok(true);
        };
        let surplus =
            room.checked_sub(reserve + demand.own_bytes).filter(|_| !self.is_full() || gauge.is_clear());
        self.credit.store((surplus.unwrap_or(0) / 2).min(CREDIT_BYTES_MAX), Ordering::Relaxed);
        if surplus.is_some() {
            self.is_full.store(false, Ordering::Relaxed);
            return Ok(true);
        }
        let is_enforced = shared.options.reserve == ReservePolicy::Enforce;
        let needed = demand.own_bytes + demand.page_bytes.min(reserve / BATCH_PARTS);
        let fits_upper_half = room >= reserve / 2 + needed;
        match demand.purpose {
            Purpose::Adding if is_enforced && !is_relieved => Ok(false),
            _ if !is_relieved => Ok(self.is_full() && fits_upper_half),
            _ if !is_enforced => Ok(true),
            Purpose::Maintaining if fits_upper_half => Ok(true),
            Purpose::Adding | Purpose::Maintaining => Err(Headroom::refusal()),
            Purpose::Freeing if room >= needed => Ok(true),
            // Without the room for its checkpoint, even a deletion would leave the engine stuck.
            Purpose::Freeing => Err(StorageError::Full {
                file: "the changes of a deletion".to_owned(),
                operation: "find room for",
            }),
        }
    }

    /// Frees as much space as is needed to leave the reserve, or all that it can, and notes whether the disk is full. It
    /// compacts the data file only if `may_compact`, which can take long.
    pub(crate) fn relieve(&self, shared: &Shared, may_compact: bool) -> Result<(), StorageError> {
        inline_budget::before_waiting()?;
        let mut last = self.relief.lock();
        let result = self.free_space(shared, &mut last, may_compact);
        self.is_full.store(!self.is_clear(shared), Ordering::Relaxed);
        // The batch may still fit, and a full disk is the reason for the caller's answer anyway.
        result.or_else(|error| if error.is_full() { Ok(()) } else { Err(error) })
    }

    fn free_space(&self, shared: &Shared, last: &mut Relief, may_compact: bool) -> Result<(), StorageError> {
        let position = shared.applied();
        if last.position != Some(position) || shared.has_unfreed_slots() {
            shared.log.shrink()?;
            shared.checkpoint()?;
            last.position = Some(position);
            shared.log.shrink()?;
        }
        if !self.is_clear(shared) {
            // The next backup then has to be a full one.
            let checkpoint = shared.checkpointer.lock().superblock.position;
            shared.log.remove_before(checkpoint.0, 0);
            shared.log.shrink()?;
        }
        let Some(gauge) = self.measure(shared).filter(|gauge| !gauge.is_clear()) else { return Ok(()) };
        let has_changed =
            shared.slot_bytes_used().abs_diff(last.compacted_bytes) > gauge.reserve / MARGIN_PARTS;
        if may_compact && has_changed && shared.is_compaction_due() {
            compact(shared, || !self.is_clear(shared) && !shared.control.is_stopping())?;
            if !self.is_clear(shared) {
                last.compacted_bytes = shared.slot_bytes_used();
            }
        }
        Ok(())
    }

    /// Whether a compaction can move more before a checkpoint has to store what it has moved.
    pub(crate) fn allows_moving(&self, shared: &Shared) -> bool {
        self.measure(shared).is_none_or(|gauge| gauge.room > shared.dirty_total())
    }

    fn is_clear(&self, shared: &Shared) -> bool {
        self.measure(shared).is_none_or(|gauge| gauge.is_clear())
    }

    /// `None` if the engine does not watch its disk.
    fn measure(&self, shared: &Shared) -> Option<Gauge> {
        if shared.options.reserve == ReservePolicy::Ignore {
            return None;
        }
        let space = shared.options.disk.space()?;
        let dirty_bytes = shared.dirty_total();
        // The log cannot use the inside of the data file, so at least half of the room must be outside.
        let reusable_bytes = reusable_bytes(shared).min(space.available_bytes);
        let room = (space.available_bytes + reusable_bytes).saturating_sub(dirty_bytes);
        // No deletion rewrites more than there is, so little data needs only a small reserve.
        let own_bytes = shared.slot_bytes_used() + dirty_bytes + shared.log.size().1;
        let reserve = RESERVE_BYTES_MAX.min(space.total_bytes / RESERVE_PARTS).min(own_bytes);
        let operations = usize::try_from(room / BATCH_PARTS / OPERATION_BYTES).unwrap_or(usize::MAX);
        self.operations_max.store(operations.max(OPERATIONS_MIN), Ordering::Relaxed);
        self.has_half.store(room >= reserve / 2, Ordering::Relaxed);
        Some(Gauge { room, reserve })
    }
}

/// The size of the free slabs that the file system still counts as used, because it cannot punch holes.
fn reusable_bytes(shared: &Shared) -> u64 {
    let usage = shared.usage();
    let allocated_bytes = shared.store.file().allocated_bytes().unwrap_or(0);
    allocated_bytes.saturating_sub(usage.slabs_used() * SLAB_BYTES).min(usage.slabs_free * SLAB_BYTES)
}

//! A change as all channels of its table share it, so that it is kept and counted once.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::Datum;
use photondb_table::{Change, IndexValues};

use crate::gauge::{ALLOCATION_BYTES, Charge, Gauge};
use crate::spill::{Extent, WeakExtent};

/// A change that at least one channel holds.
pub(crate) struct SharedChange {
    pub(crate) change: Arc<Change>,
    /// The copy for slow readers, once one is needed.
    copy: OnceLock<Arc<Self>>,
    origin: Origin,
    /// Its record in a temporary file, once a channel has spilled it. The copy takes this over.
    spilled: Mutex<WeakExtent>,
    charge: Charge,
}

/// Where the documents of a change come from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Writer,
    Copy,
    /// One channel has read them for itself.
    File,
}

impl SharedChange {
    /// A change that was read from a temporary file.
    pub(crate) fn loaded(change: Change, extent: &Extent, gauge: &Arc<Gauge>) -> Arc<Self> {
        let spilled = Mutex::new(extent.downgrade());
        Arc::new(Self { origin: Origin::File, spilled, ..Self::charged(Arc::new(change), gauge) })
    }

    pub(crate) fn is_loaded(&self) -> bool {
        self.origin == Origin::File
    }

    pub(crate) fn new(change: Arc<Change>, gauge: &Arc<Gauge>) -> Arc<Self> {
        Arc::new(Self::charged(change, gauge))
    }

    fn charged(change: Arc<Change>, gauge: &Arc<Gauge>) -> Self {
        let index_values = change.index_values.iter().flat_map(|values| values.old.iter().chain(&values.new));
        let values = change.old.iter().chain(&change.new).chain(index_values);
        let bytes = size_of::<Self>()
            + size_of::<Change>()
            + 3 * ALLOCATION_BYTES
            + change.key.len()
            + change.index_values.len() * size_of::<IndexValues>()
            + values.map(datum_bytes).sum::<usize>();
        let charge = Charge::new(gauge, bytes);
        Self { change, copy: OnceLock::new(), origin: Origin::Writer, spilled: Mutex::default(), charge }
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.charge.bytes()
    }

    /// Its record in a temporary file, if it has one.
    pub(crate) fn extent(&self) -> Option<Extent> {
        self.spilled().lock().upgrade()
    }

    pub(crate) fn set_extent(&self, extent: &Extent) {
        *self.spilled().lock() = extent.downgrade();
    }

    fn spilled(&self) -> &Mutex<WeakExtent> {
        self.copy.get().map_or(&self.spilled, |copy| &copy.spilled)
    }

    /// A copy with its own documents. Those of a change may be slices of much larger pages, which
    /// should not be kept in memory for a slow reader.
    pub(crate) fn compacted(self: &Arc<Self>) -> Arc<Self> {
        if self.origin != Origin::Writer {
            return Arc::clone(self);
        }

        let copied = || {
            let change = &self.change;
            let change = Change {
                table: change.table,
                log: change.log,
                position: change.position,
                key: Bytes::copy_from_slice(&change.key),
                old: change.old.as_ref().map(copy),
                new: change.new.as_ref().map(copy),
                index_values: change.index_values.iter().map(copy_values).collect(),
            };
            let spilled = Mutex::new(self.spilled.lock().clone());
            Arc::new(Self {
                origin: Origin::Copy,
                spilled,
                ..Self::charged(Arc::new(change), self.charge.gauge())
            })
        };
        Arc::clone(self.copy.get_or_init(copied))
    }
}

/// Memory use of a value in bytes.
pub(crate) fn datum_bytes(datum: &Datum) -> usize {
    datum.memory_bytes() + ALLOCATION_BYTES
}

fn copy_values(values: &IndexValues) -> IndexValues {
    let copied = |values: &[Datum]| values.iter().map(copy).collect();
    IndexValues { index: values.index, old: copied(&values.old), new: copied(&values.new) }
}

/// A copy of a value that shares no memory.
pub(crate) fn copy(datum: &Datum) -> Datum {
    datum.view().to_datum()
}

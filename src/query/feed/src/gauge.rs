//! Accounts for the memory that feeds hold for their readers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// What the allocator and a reference count add to an allocation, in bytes.
pub(crate) const ALLOCATION_BYTES: usize = 32;

/// The memory of all changes and rows that are kept for readers, and its limit.
#[derive(Debug)]
pub(crate) struct Gauge {
    bytes: AtomicUsize,
    bytes_max: AtomicUsize,
}

impl Gauge {
    pub(crate) fn new(bytes_max: usize) -> Self {
        Self { bytes: AtomicUsize::new(0), bytes_max: AtomicUsize::new(bytes_max) }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn set_bytes_max(&self, bytes_max: usize) {
        self.bytes_max.store(bytes_max, Ordering::Relaxed);
    }

    pub(crate) fn is_half_full(&self) -> bool {
        self.bytes() > self.bytes_max.load(Ordering::Relaxed) / 2
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes() > self.bytes_max.load(Ordering::Relaxed)
    }
}

/// Memory that a gauge counts until this is dropped.
pub(crate) struct Charge {
    gauge: Arc<Gauge>,
    bytes: usize,
}

impl Charge {
    pub(crate) fn new(gauge: &Arc<Gauge>, bytes: usize) -> Self {
        gauge.bytes.fetch_add(bytes, Ordering::Relaxed);
        Self { gauge: Arc::clone(gauge), bytes }
    }

    pub(crate) fn gauge(&self) -> &Arc<Gauge> {
        &self.gauge
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn set(&mut self, bytes: usize) {
        if bytes != self.bytes() {
            *self = Self::new(&self.gauge, bytes);
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.gauge.bytes.fetch_sub(self.bytes(), Ordering::Relaxed);
    }
}

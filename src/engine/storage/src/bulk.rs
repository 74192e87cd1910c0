//! Bulk values, such as the parts of a file. Most are written once and read seldom, so they pass through memory without
//! displacing pages.

use std::collections::VecDeque;

use parking_lot::Mutex;

/// The size from which a value is bulk.
pub(crate) const BULK_BYTES_MIN: usize = 128 * 1024;
/// So many unwritten bytes of bulk values are worth a checkpoint.
pub(crate) const CHECKPOINT_BULK_BYTES: u64 = 8 * 1024 * 1024;
/// A longer run of reads, such as the download of a large file, is never cached.
const RECENT_READS_MAX: usize = 1024;

/// The offsets of the bulk values that were last read from the disk.
#[derive(Default)]
pub(crate) struct RecentReads(Mutex<VecDeque<u64>>);

impl RecentReads {
    /// Notes a read, and returns whether it repeats a recent one.
    pub(crate) fn repeats(&self, offset: u64) -> bool {
        let mut offsets = self.0.lock();
        if offsets.contains(&offset) {
            return true;
        }

        if offsets.len() == RECENT_READS_MAX {
            offsets.pop_front();
        }
        offsets.push_back(offset);
        false
    }
}

//! Reads the next few parts of a large table at once. Their rows keep their order, so results do not depend on timing.

use std::collections::VecDeque;
use std::sync::LazyLock;
use std::thread;

use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_sql_value::{Error, Result};
use tokio::sync::Semaphore;

use super::delivery::BatchReader;
use crate::columnar::Batch;
use crate::scope::Scope;
use crate::stream::{BATCH_ROWS, Chunk, Source};

/// Reading a part takes much longer than starting a thread.
pub(super) const PART_ROWS: u64 = 16_384;
/// A part is read ahead until its batches have this size.
const PART_BYTES_MAX: usize = 2 << 20;
/// A scan reads ahead only while its statement has this many times the memory for that.
const HEADROOM_FACTOR: usize = 4;
/// More threads would only wait for the operators above the scan.
const THREADS_MAX: usize = 16;

/// A permit for each core but one. All statements share them.
static HELPERS: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(thread::available_parallelism().map_or(0, |cores| cores.get() - 1)));

struct Part {
    /// `None` at the end.
    reader: Option<BatchReader>,
    ready: VecDeque<Result<Batch>>,
}

impl Part {
    /// Reads at least one batch. An error counts only if the rows before it are not enough.
    fn fill(&mut self, bytes_max: usize) {
        let mut bytes = 0;
        while bytes <= bytes_max
            && let Some(reader) = &mut self.reader
        {
            let batch = reader.next(BATCH_ROWS).transpose();
            match &batch {
                Some(Ok(batch)) => bytes += batch.expanded_bytes().max(BATCH_ROWS),
                _ => self.reader = None,
            }
            self.ready.extend(batch);
        }
    }
}

pub(super) fn read_parts(readers: impl Iterator<Item = BatchReader>, scope: &Scope) -> Source {
    let mut parts: VecDeque<_> =
        readers.map(|reader| Part { reader: Some(reader), ready: VecDeque::new() }).collect();
    let mut memory = scope.reservation();
    // The first part is read alone, because a limit may need little of it.
    let mut is_long = false;
    Box::new(move |_| {
        while let Some(part) = parts.front_mut() {
            if let Some(batch) = part.ready.pop_front() {
                return Ok(Some(Chunk::Batch(batch?)));
            }
            if part.reader.is_none() {
                parts.pop_front();
                is_long = true;
                continue;
            }
            let mut permits = Vec::new();
            while is_long
                && permits.len() + 1 < THREADS_MAX.min(parts.len())
                && let Ok(permit) = HELPERS.try_acquire()
                && memory.resize(HEADROOM_FACTOR * (permits.len() + 2) * PART_BYTES_MAX).is_ok()
            {
                permits.push(permit);
            }
            fill_together(&mut parts.make_contiguous()[..=permits.len()])?;
            let ahead = parts.iter().take(THREADS_MAX).flat_map(|part| &part.ready).skip(1);
            memory.resize(ahead.flatten().map(Batch::expanded_bytes).sum())?;
        }
        Ok(None)
    })
}

fn fill_together(parts: &mut [Part]) -> Result<()> {
    let Some((first, others)) = parts.split_first_mut() else { return Ok(()) };
    thread::scope(|scope| {
        let unread = others.iter_mut().filter(|part| part.ready.is_empty() && part.reader.is_some());
        // A part whose thread cannot start is read later.
        let helpers: Vec<_> = unread
            .flat_map(|part| {
                let builder = thread::Builder::new().name("part".to_owned()).stack_size(THREAD_STACK_BYTES);
                builder.spawn_scoped(scope, || part.fill(PART_BYTES_MAX))
            })
            .collect();
        first.fill(if helpers.is_empty() { 0 } else { PART_BYTES_MAX });
        helpers
            .into_iter()
            .try_for_each(|helper| helper.join().map_err(|_| Error::internal("a scan has crashed")))
    })
}

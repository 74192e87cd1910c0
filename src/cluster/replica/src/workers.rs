//! The threads of a replica that wait for its disk.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::{Duration, Instant};

use photondb_storage::{Engine, LogPosition, StorageError};

use crate::apply::{Applied, Applier, Committed};
use crate::driver::send;
use crate::error::ReplicaError;
use crate::replica::{Finder, Input, Links, Shared};
use crate::save::Save;

/// Pause before writing is tried again while the disk is full.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Interval at which applied entries are synced to disk. The Raft log keeps them until then. Longer intervals make
/// longer syncs, which delay those of the Raft log on the same disk.
const SYNC_PERIOD: Duration = Duration::from_millis(250);

/// The position of an applied entry in the engine's log, and its index.
pub(crate) type Unsynced = (LogPosition, u64);

/// Stores the Raft log.
pub(crate) struct SaveWorker {
    pub(crate) log: Arc<dyn Engine>,
    pub(crate) links: Arc<dyn Links>,
    pub(crate) inputs: Sender<Input>,
    pub(crate) shared: Arc<Shared>,
}

impl SaveWorker {
    /// Works until the sender is dropped, or an engine fails.
    pub(crate) fn run(self, saves: &Receiver<Save>) {
        while let Ok(first) = saves.recv() {
            // All that has arrived meanwhile shares a sync.
            let saves: Vec<Save> = std::iter::once(first).chain(saves.try_iter()).collect();
            let write = || {
                let positions = saves.iter().map(|save| save.write(self.log.as_ref()));
                let written: Vec<LogPosition> = positions.collect::<Result<_, _>>()?;
                let promised = saves.iter().rposition(|save| save.number.is_some());
                promised.map_or(Ok(()), |last| self.log.wait_durable(written[last]))
            };
            if until_space(&self.shared, Finder::Log, &self.inputs, || Ok(write()?)).is_none() {
                return;
            }
            for save in saves {
                if let Some(number) = save.number {
                    // First, because an answer to the messages must not arrive before this.
                    drop(self.inputs.send(Input::Saved(number)));
                }
                send(self.links.as_ref(), save.messages);
            }
        }
    }
}

/// Applies committed entries.
pub(crate) struct ApplyWorker {
    pub(crate) applier: Applier,
    pub(crate) syncs: Sender<Unsynced>,
    pub(crate) inputs: Sender<Input>,
    pub(crate) shared: Arc<Shared>,
}

impl ApplyWorker {
    /// Works until the sender is dropped, or an engine fails.
    pub(crate) fn run(mut self, committed: &Receiver<Vec<Committed>>) {
        // The last applied entry, if it may not be durable yet.
        let mut unsynced: Option<Unsynced> = None;
        let mut synced_at = Instant::now();
        loop {
            match committed.recv_timeout(if unsynced.is_some() { SYNC_PERIOD } else { Duration::MAX }) {
                Ok(entries) => {
                    let mut last: Option<Applied> = None;
                    for entry in entries {
                        let apply = || self.applier.apply(&entry);
                        let Some(applied) = until_space(&self.shared, Finder::Data, &self.inputs, apply)
                        else {
                            return;
                        };
                        unsynced = Some((applied.position, applied.id.index));
                        if let Some(number) = applied.proposal {
                            self.shared.proposals.finish(number, Ok(applied.position));
                        }
                        // One message for all of them, because each would wake the other thread.
                        last = Some(match last.take() {
                            Some(earlier) => applied.after(earlier),
                            None => applied,
                        });
                    }
                    last.into_iter().for_each(|last| drop(self.inputs.send(Input::Applied(last))));
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            if synced_at.elapsed() >= SYNC_PERIOD
                && let Some(last) = unsynced.take()
            {
                // The other thread has reported its failure.
                let Ok(()) = self.syncs.send(last) else { return };
                synced_at = Instant::now();
            }
        }
    }
}

/// Syncs applied entries. Runs separately, so that writers do not wait for these syncs.
pub(crate) struct SyncWorker {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) inputs: Sender<Input>,
    pub(crate) shared: Arc<Shared>,
}

impl SyncWorker {
    /// Works until the sender is dropped, or the engine fails.
    pub(crate) fn run(self, syncs: &Receiver<Unsynced>) {
        while let Ok(first) = syncs.recv() {
            let (position, index) = syncs.try_iter().last().unwrap_or(first);
            let sync = || Ok(self.engine.wait_durable(position)?);
            if until_space(&self.shared, Finder::Sync, &self.inputs, sync).is_none() {
                return;
            }
            drop(self.inputs.send(Input::AppliedDurably(index)));
        }
    }
}

/// Repeats work while the disk is full. Returns `None` if it fails for another reason, which ends the
/// replica.
fn until_space<T>(
    shared: &Shared,
    finder: Finder,
    inputs: &Sender<Input>,
    mut work: impl FnMut() -> Result<T, ReplicaError>,
) -> Option<T> {
    let mut is_full = false;
    loop {
        match work() {
            Ok(done) => {
                if is_full {
                    tracing::info!("there is space on the disk again");
                    drop(inputs.send(Input::Full(shared.note_full(finder, None))));
                }
                return Some(done);
            }
            Err(ReplicaError::Storage(error @ StorageError::Full { .. })) => {
                if !std::mem::replace(&mut is_full, true) {
                    tracing::error!(%error, "this server stores no changes until there is space");
                }
                // The receiver has ended if the replica was stopped.
                inputs.send(Input::Full(shared.note_full(finder, Some(error)))).ok()?;
                thread::sleep(RETRY_PAUSE);
            }
            Err(error) => {
                tracing::error!(%error, "a replicated change cannot be stored");
                drop(inputs.send(Input::Failed));
                return None;
            }
        }
    }
}

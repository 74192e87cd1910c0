//! The Raft logs of this server's groups. They share one engine, so that one sync serves all of them.
//!
//! Releases before cluster level 4 kept each log in the folder of its group. Such a log moves
//! into the shared engine when its replica is next opened.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use photondb_base::GroupId;
use photondb_protocol::encoded;
use photondb_replica::{LogStore, LogTrees, upgrade_log};
use photondb_storage::{Batch, Direction, Engine, KeyRange, Statistics, StorageError};
use photondb_table::TableError;

use crate::Result;
use crate::host::Host;
use crate::host::files::GroupFiles;
use crate::host::hosted::failure;

/// The key with the epoch and the number of the member to which a shared log belongs.
const MEMBER: &[u8] = b"member";
/// What the error names for a replica whose own files are intact.
const LOST_FILE: &str = "groups/shared";
/// Approximate size of the batches in which a log is moved.
const MOVED_BYTES: usize = 1 << 20;

/// A member of a group. A server that is removed and added again is another one, and so is one after a repair.
#[derive(Clone, Copy)]
pub(super) struct Membership {
    pub(super) group: GroupId,
    pub(super) epoch: u64,
    pub(super) number: u64,
}

/// The shared engine. It is open while a log in it is.
#[derive(Default)]
pub(crate) struct SharedLogs {
    open: Mutex<Option<SharedEngine>>,
}

struct SharedEngine {
    store: LogStore,
    users: usize,
}

/// A log in use.
pub(crate) struct OpenLog {
    pub(super) store: LogStore,
    /// `None` if the log has an engine of its own.
    shared: Option<(Arc<SharedLogs>, GroupFiles)>,
    is_closed: AtomicBool,
}

/// Whether an engine cannot be opened because of what its files contain.
pub(super) fn is_damage(error: &TableError) -> bool {
    matches!(error, TableError::Storage(StorageError::Corrupt { .. } | StorageError::LogMissing { .. }))
}

/// Whether a replica with intact data cannot be opened, because its log is damaged or missing.
pub(super) fn is_lost_log(error: &TableError) -> bool {
    matches!(error, TableError::Storage(StorageError::Corrupt { file, .. }) if file == LOST_FILE)
}

/// The error that [`is_lost_log`] recognises.
pub(super) fn lost_log() -> TableError {
    let detail = "the Raft log of this replica is damaged, missing or older than its data";
    StorageError::corrupt(LOST_FILE, 0, detail).into()
}

impl OpenLog {
    /// Opens or creates the log of a member. Those that this server has had as other members of the group are removed.
    pub(super) fn open(host: &Host, files: &GroupFiles, member: Membership) -> Result<Self> {
        let log = Self::open_shared(host, member.group)?;
        let identity = encoded(&(member.epoch, member.number));
        let state = log.store.trees().state;
        let is_moving_in = files.has_log(member.epoch, member.number);
        if files.has_lost_log() && !is_moving_in {
            return Err(lost_log());
        }

        // A log that is in place is not written to, so that its replica also starts on a full disk.
        if is_moving_in || log.engine().snapshot().get(state, MEMBER)?.as_ref() != Some(&identity) {
            log.clear()?;
            if is_moving_in {
                log.copy_from(&Self::open_alone(host, files, member)?)?;
            }
            let mut batch = Batch::new();
            batch.put(state, MEMBER, identity);
            log.engine().append(batch)?;
        }

        // A node takes what it finds for durable, also if an earlier one has left it in the open engine.
        log.engine().wait_durable(log.engine().applied())?;
        files.remove_logs(None)?;
        Ok(log)
    }

    /// Removes the log of a group, which must be closed.
    pub(super) fn remove(host: &Host, files: &GroupFiles, group: GroupId) -> Result<()> {
        if GroupFiles::shared(&host.folder).exists() {
            Self::open_shared(host, group)?.clear()?;
        }
        files.remove_logs(None)
    }

    fn open_alone(host: &Host, files: &GroupFiles, member: Membership) -> Result<Self> {
        let engine = host.peers.env.open_engine(&files.log(member.epoch, member.number)?)?;
        upgrade_log(engine.as_ref()).map_err(failure)?;
        Ok(Self { store: LogStore::new(engine), shared: None, is_closed: AtomicBool::new(false) })
    }

    fn open_shared(host: &Host, group: GroupId) -> Result<Self> {
        let mut open = host.logs.open.lock();
        let engine = match &mut *open {
            Some(engine) => engine,
            closed => closed.insert(SharedEngine { store: LogStore::new(open_or_replace(host)?), users: 0 }),
        };
        engine.users += 1;

        Ok(Self {
            store: engine.store.beside(LogTrees::numbered(group.0)),
            shared: Some((Arc::clone(&host.logs), GroupFiles::shared(&host.folder))),
            is_closed: AtomicBool::new(false),
        })
    }

    pub(crate) fn statistics(&self) -> Statistics {
        self.engine().statistics()
    }

    pub(super) fn engine(&self) -> &dyn Engine {
        self.store.engine().as_ref()
    }

    fn clear(&self) -> Result<()> {
        let mut batch = Batch::new();
        batch.drop_tree(self.store.trees().entries);
        batch.drop_tree(self.store.trees().state);
        Ok(self.engine().wait_durable(self.engine().append(batch)?)?)
    }

    /// Copies another log into this empty one. After a crash, the other one still counts.
    fn copy_from(&self, other: &Self) -> Result<()> {
        let from = other.store.trees();
        let to = self.store.trees();
        let snapshot = other.engine().snapshot();
        let mut batch = Batch::new();
        for (source, target) in [(from.entries, to.entries), (from.state, to.state)] {
            let mut cursor = snapshot.range(source, KeyRange::all(), Direction::Forward);
            while let Some((key, value)) = cursor.next()? {
                batch.put(target, key, value);
                if batch.bytes() >= MOVED_BYTES {
                    self.engine().append(std::mem::take(&mut batch))?;
                }
            }
        }
        Ok(self.engine().append(batch).map(drop)?)
    }

    /// Closes the engine, unless other logs use it. No replica may use this one any more.
    pub(super) fn close(&self) -> Result<()> {
        if self.is_closed.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        let Some((logs, files)) = &self.shared else { return close_engine(self.engine()) };

        // The lock keeps others from opening the files before they are closed.
        let mut open = logs.open.lock();
        if let Some(engine) = open.as_mut().filter(|engine| engine.users > 1) {
            engine.users -= 1;
            return Ok(());
        }
        *open = None;

        let is_unused = groups_in(self.engine()).is_ok_and(|groups| groups.is_empty());
        close_engine(self.engine())?;
        if is_unused { files.remove_all() } else { Ok(()) }
    }
}

impl Drop for OpenLog {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::warn!(%error, "the Raft log of a partition was not closed cleanly");
        }
    }
}

pub(super) fn close_engine(engine: &dyn Engine) -> Result<()> {
    Ok(engine.checkpoint().and(engine.shut_down())?)
}

/// The groups that have a log in the shared engine.
fn groups_in(engine: &dyn Engine) -> Result<Vec<GroupId>> {
    let trees = engine.snapshot().trees()?;
    // The first trees only have the format.
    let mut groups: Vec<GroupId> = trees
        .into_iter()
        .filter_map(|(tree, _)| LogTrees::number_of(tree))
        .filter(|group| *group > 0)
        .map(GroupId)
        .collect();
    groups.dedup();
    Ok(groups)
}

/// Opens the shared engine. A damaged one is set aside, and then each replica is treated as if its own log were damaged.
fn open_or_replace(host: &Host) -> Result<Arc<dyn Engine>> {
    match open_engine(host) {
        Err(error) if is_damage(&error) => {
            tracing::error!(%error, "the Raft log of the partitions is damaged. Those with other replicas are copied again");
            // First, because a replica must never take a new log for the one that it has written.
            for group in GroupFiles::list(&host.folder) {
                GroupFiles::new(&host.folder, group).note_lost_log()?;
            }
            GroupFiles::shared(&host.folder).set_aside()?;
            open_engine(host)
        }
        opened => opened,
    }
}

fn open_engine(host: &Host) -> Result<Arc<dyn Engine>> {
    let engine = host.peers.env.open_engine(&GroupFiles::shared(&host.folder).shared_log()?)?;
    upgrade_log(engine.as_ref()).map_err(failure)?;

    // A crash can leave the log of a group that was removed. A missing folder alone does not prove that: it may be put back.
    let stored = GroupFiles::list(&host.folder);
    let directory = host.peers.directory();
    let is_removed = |group: &GroupId| directory.is_gone(*group) && !stored.contains(group);
    let mut batch = Batch::new();
    for group in groups_in(engine.as_ref())?.into_iter().filter(is_removed) {
        batch.drop_tree(LogTrees::numbered(group.0).entries);
        batch.drop_tree(LogTrees::numbered(group.0).state);
    }
    if !batch.is_empty() {
        engine.append(batch)?;
    }
    Ok(engine)
}

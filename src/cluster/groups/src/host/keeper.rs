//! The thread that looks after one group on this server: it founds, copies, opens and removes its replica.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use photondb_catalog::ServerId;
use photondb_protocol::records::{EPOCH, PROGRESS};
use photondb_protocol::{Answer, Declined, encoded};
use photondb_replica::{Repair, Replica, begin_log};
use photondb_storage::{Batch, Engine, KeyRange};
use photondb_table::TableError;

use crate::Result;
use crate::calls::Target;
use crate::gossip::GroupReport;
use crate::groups::Groups;
use crate::host::files::GroupFiles;
use crate::host::hosted::Hosted;
use crate::host::logs::{Membership, OpenLog, close_engine, is_damage, is_lost_log};
use crate::message::Request;
use crate::router::view::View;

use super::hosted::{failure, member};

/// Interval of a replica's maintenance.
const MAINTENANCE_PERIOD: Duration = Duration::from_millis(400);
/// Pause after an error.
const RETRY_PAUSE: Duration = Duration::from_secs(3);

pub(crate) struct Keeper {
    id: u64,
    files: GroupFiles,
    hosted: RwLock<Option<Arc<Hosted>>>,
    /// Locked while the files are changed.
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    /// The last term in which the running replica has led.
    last_term: u64,
    maintained_at: Option<Instant>,
    failed_at: Option<Instant>,
    /// Whether the data cannot be used, and waits for a copy.
    is_void: bool,
    /// Whether the log is void, too.
    is_damaged: bool,
    /// Whether only the log was lost. A repair then continues with the data.
    is_data_intact: bool,
    /// Whether the data may have writes that the leader lacks.
    may_have_own_writes: bool,
    has_ended: bool,
}

impl Keeper {
    /// The keeper of a group, which is started if there is none.
    pub(crate) fn of(groups: &Arc<Groups>, id: u64) -> Arc<Self> {
        let start = || {
            let keeper = Arc::new(Self {
                id,
                files: GroupFiles::new(&groups.folder, id),
                hosted: RwLock::default(),
                progress: Mutex::default(),
            });
            let running = Arc::clone(&keeper);
            groups.spawn("group", move |groups| running.run(groups));
            keeper
        };
        Arc::clone(groups.keepers.write().entry(id).or_insert_with(start))
    }

    pub(crate) fn hosted(&self) -> Option<Arc<Hosted>> {
        self.hosted.read().clone()
    }

    fn run(&self, groups: &Arc<Groups>) {
        while !groups.is_stopped() {
            let mut progress = self.progress.lock();
            if progress.failed_at.is_none_or(|failed| failed.elapsed() > RETRY_PAUSE)
                && let Err(error) = self.round(groups, &mut progress)
            {
                tracing::warn!(group = self.id, %error, "the replica of a partition has a problem; trying again");
                progress.failed_at = self.hosted().is_none().then(Instant::now);
            }
            if progress.has_ended {
                groups.keepers.write().remove(&self.id);
                return;
            }
            drop(progress);
            groups.next_round();
        }
        let _alone = self.progress.lock();
        self.close(groups);
    }

    fn round(&self, groups: &Arc<Groups>, progress: &mut Progress) -> Result<()> {
        let directory = groups.directory();
        if directory.is_gone(self.id) {
            return self.remove(groups, progress);
        }
        let Some(config) = directory.config(self.id) else { return Ok(()) };
        if config.tables.is_empty() && self.hosted().is_none() {
            // A retired group is not worth a copy.
            return self.remove(groups, progress);
        }
        if self.hosted().is_none() && !progress.is_void {
            self.open(groups, progress)?;
        }
        let elected = groups
            .replicas(self.id)
            .into_iter()
            .rfind(|(server, report)| report.is_elected && *server != groups.own);
        let Some(hosted) = self.hosted() else {
            return match elected {
                Some((leader, _)) if config.shard.replicas.contains(&groups.own) => {
                    self.copy(groups, leader, progress)
                }
                Some(_) => self.remove(groups, progress),
                None => Ok(()),
            };
        };
        let has_removed = |report: &GroupReport| {
            report.epoch == hosted.epoch
                && hosted.number <= report.last_number
                && report.members.iter().all(|member| member.number != hosted.number)
        };
        // A shared log can only be opened again when all its replicas have closed it, also the idle ones.
        let has_failed =
            hosted.links.has_failed.load(Ordering::Acquire) || hosted.log.engine().poison().check().is_err();
        progress.is_damaged = has_failed && hosted.replica.status().has_diverged;
        // A repair has continued without this replica, if the group has a later epoch.
        progress.may_have_own_writes = progress.is_damaged || hosted.epoch < config.epoch;
        progress.is_void =
            progress.may_have_own_writes || elected.as_ref().is_some_and(|(_, report)| has_removed(report));
        if progress.is_void || has_failed {
            progress.failed_at = has_failed.then(Instant::now);
            self.close(groups);
            return Ok(());
        }
        if let Some((leader, _)) = elected
            && hosted.links.is_behind.swap(false, Ordering::AcqRel)
        {
            return self.copy(groups, leader, progress);
        }
        hosted.follow_role(groups, &mut progress.last_term)?;
        // What fails here is tried again in a later round, or by the next leader.
        if progress.maintained_at.is_none_or(|last| last.elapsed() >= MAINTENANCE_PERIOD) {
            progress.maintained_at = Some(Instant::now());
            drop(hosted.maintain(groups, &config.shard));
        }
        // This thread must not wait for what only its own maintenance can end.
        if let Some(term) = hosted.term()
            && !term.participant.lock().is_held_up(crate::blocking::now())
        {
            drop(term.follow(groups, &directory));
        }
        Ok(())
    }

    fn open(&self, groups: &Arc<Groups>, progress: &mut Progress) -> Result<()> {
        let opened = Hosted::open(groups, self.id, &self.files);
        let is_damaged = opened.as_ref().is_err_and(is_damage);
        *progress = Progress {
            is_void: is_damaged || matches!(opened, Ok(None)),
            is_damaged,
            is_data_intact: opened.as_ref().is_err_and(is_lost_log),
            ..Progress::default()
        };
        if progress.is_data_intact {
            tracing::error!(
                group = self.id,
                "the replica of a partition has lost its Raft log, and may lack acknowledged writes. It waits for a copy from a leader. Without other replicas, put the folder `groups/shared` back, or give up these writes with `reconfigure({{emergencyRepair: 'unsafe_rollback'}})`"
            );
        }
        *self.hosted.write() = opened?.map(Arc::new);
        Ok(())
    }

    /// Whether the replica cannot start with its files. Only a person may then decide to continue with them.
    pub(crate) fn is_damaged(&self, groups: &Arc<Groups>) -> bool {
        let progress = &mut *self.progress.lock();
        if progress.has_ended || groups.is_stopped() {
            return true;
        }

        let is_untried = self.hosted().is_none() && !progress.is_void;
        is_untried && self.open(groups, progress).is_err() || progress.is_damaged
    }

    fn close(&self, groups: &Groups) {
        let Some(hosted) = self.hosted.write().take() else { return };
        hosted.stop();
        groups.kept.retain(|_, _, group| group != self.id);

        // On a full disk, applying an entry may only end when its engine is closed.
        if groups.env.disk_full().is_none() {
            hosted.replica.shut_down();
        }
        let data_closed = close_engine(hosted.store.disk.as_ref());
        hosted.replica.shut_down();
        if let Err(error) = data_closed.and(hosted.log.close()) {
            tracing::warn!(group = self.id, %error, "the files of a partition were not closed cleanly");
        }
    }

    fn remove(&self, groups: &Groups, progress: &mut Progress) -> Result<()> {
        self.close(groups);
        if progress.may_have_own_writes {
            self.files.set_aside()?;
        }
        self.files.remove_all()?;
        OpenLog::remove(groups, &self.files, self.id)?;
        progress.has_ended = true;
        Ok(())
    }

    /// Joins the group, and takes the trees of its leader. A running replica votes until they are complete.
    fn copy(&self, groups: &Arc<Groups>, leader: ServerId, progress: &mut Progress) -> Result<()> {
        if groups.call::<()>(self.id, Target::Server(leader), &Request::Join).is_err() {
            return Ok(());
        }
        let copy = groups.env.open_engine(&self.files.new_copy()?)?;
        let copied = copy_trees(&View::of_replica(groups, leader), self.id, copy.as_ref());
        copy.shut_down()?;
        let index = copied?;
        if self.hosted().is_some_and(|hosted| hosted.store.newest().index >= index) {
            return self.files.new_copy().map(drop);
        }
        self.close(groups);
        if progress.may_have_own_writes {
            self.files.set_aside()?;
        }
        if progress.is_damaged {
            OpenLog::remove(groups, &self.files, self.id)?;
        }
        self.files.use_copy()?;
        self.open(groups, progress)
    }

    /// Makes this server the only member, with the data that it has. Does nothing if it has reached the epoch.
    pub(super) fn found(&self, groups: &Arc<Groups>, epoch: u64, may_be_empty: bool) -> Answer<()> {
        groups.load_directory();
        let progress = &mut *self.progress.lock();
        if progress.has_ended || groups.is_stopped() {
            return Err(Declined::Retry);
        }
        if self.hosted().is_none() && !progress.is_void {
            self.open(groups, progress)?;
        }
        let has_usable_data =
            self.files.data().is_some() && (!progress.is_damaged || progress.is_data_intact);
        let mut batch = Batch::new();
        batch.put(PROGRESS, EPOCH, encoded(&epoch));
        match self.hosted() {
            Some(hosted) if hosted.epoch >= epoch => return Ok(()),
            Some(hosted) => {
                hosted.stop();
                hosted.replica.shut_down();
                let repaired = repair(&hosted, batch);
                self.close(groups);
                self.begin_log(groups, Membership { group: self.id, epoch, number: repaired? })?;
            }
            None if !may_be_empty && !has_usable_data => {
                return Err(TableError::unavailable("The last replica of the partition is damaged.").into());
            }
            None => {
                // The trees of another member, which were gathered before a repair of the root, or own ones without a log.
                let gathered = self.files.data().filter(|_| epoch > 0 && has_usable_data);
                if gathered.is_none() && self.files.data().is_some() {
                    self.files.set_aside()?;
                }
                OpenLog::remove(groups, &self.files, self.id)?;
                let disk =
                    groups.env.open_engine(&gathered.clone().map_or_else(|| self.files.new_copy(), Ok)?)?;
                let log =
                    OpenLog::open(groups, &self.files, Membership { group: self.id, epoch, number: 1 })?;
                disk.append(batch)?;
                Replica::found(disk.as_ref(), log.engine(), log.store.trees(), member(groups.own))
                    .map_err(failure)?;
                disk.shut_down()?;
                log.close()?;
                if gathered.is_none() {
                    self.files.use_copy()?;
                }
            }
        }
        self.open(groups, progress)?;
        groups.wake();
        Ok(())
    }

    /// Gives a repaired replica the log of its new membership. The only voter does not start without one.
    fn begin_log(&self, groups: &Groups, membership: Membership) -> Result<()> {
        let Some(path) = self.files.data() else { return Ok(()) };
        let disk = groups.env.open_engine(&path)?;
        let log = OpenLog::open(groups, &self.files, membership)?;
        begin_log(disk.as_ref(), log.engine(), log.store.trees()).map_err(failure)?;
        disk.shut_down()?;
        log.close()
    }
}

impl Groups {
    /// Copies the groups that only other connected servers have, because these stop after a repair of the root. Blocks.
    pub fn gather(self: &Arc<Self>) -> Result<()> {
        for group in self.directory().groups.keys().filter(|group| self.hosted(**group).is_none()) {
            let Some((server, _)) = self.leader(*group).or_else(|| self.replicas(*group).pop()) else {
                continue;
            };
            let files = GroupFiles::new(&self.folder, *group);
            let copy = self.env.open_engine(&files.new_copy()?)?;
            copy_trees(&View::of_replica(self, server), *group, copy.as_ref())
                .and(copy.shut_down().map_err(TableError::from))?;
            files.use_copy()?;
        }
        Ok(())
    }

    /// Whether a folder of groups has the trees of one.
    pub fn is_stored(folder: &std::path::Path, group: u64) -> bool {
        GroupFiles::new(folder, group).data().is_some()
    }
}

/// Stores the next epoch, and removes the other members of a stopped replica. Returns its new number.
fn repair(hosted: &Hosted, epoch: Batch) -> Result<u64> {
    let disk = &hosted.store.disk;
    disk.append(epoch)?;
    let new_number = Replica::members_in(disk.as_ref()).map_err(failure)?.last_number + 1;
    Repair { old_number: hosted.number, new_number, address: String::new() }
        .run(disk, hosted.log.engine(), hosted.log.store.trees())
        .map_err(failure)?;
    Ok(new_number)
}

/// Returns the index of the last entry in the copy.
fn copy_trees(view: &View, group: u64, copy: &dyn Engine) -> Result<u64> {
    for (tree, _) in view.trees(group, None)? {
        let mut rest = KeyRange::all();
        while let entries @ [_, ..] = &view.entries(group, tree, &mut rest)?[..] {
            let mut batch = Batch::new();
            entries.iter().for_each(|(key, value)| batch.put(tree, key, value));
            copy.commit(batch)?;
        }
    }
    copy.checkpoint()?;
    Ok(Replica::index_of(copy.snapshot().as_ref())?)
}

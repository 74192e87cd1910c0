//! The thread that looks after one group on this server: it founds, copies, opens and removes its replica.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use photondb_base::GroupId;
use photondb_base::progress::{Subject, Work, WorkKind};
use photondb_catalog::ServerId;
use photondb_protocol::records::{EPOCH, PROGRESS};
use photondb_protocol::{Answer, Declined, encoded};
use photondb_replica::{Repair, Replica, begin_log};
use photondb_storage::{Batch, Engine, KeyRange};
use photondb_table::{TableError, Tables};

use crate::Result;
use crate::calls::Target;
use crate::gossip::{GroupReport, MemberReport};
use crate::host::Host;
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
/// After so many failed rounds in a row, another server should get the replica.
const FAILURES_MAX: u32 = 3;
/// How long a replica that has left its group stays open for the reads that have begun in it.
const LEAVING_TIME_MAX: Duration = Duration::from_secs(3600);

pub(crate) struct Keeper {
    id: GroupId,
    files: GroupFiles,
    hosted: RwLock<Option<Arc<Hosted>>>,
    /// A replica that its group has removed, and since when. Cursors and snapshots still use it.
    leaving: RwLock<Option<(Arc<Hosted>, Instant)>>,
    /// The rounds that have failed since a replica has last run.
    failures: AtomicU32,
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
    /// Set from the first attempt to copy the group until the replica runs.
    copying: Option<Copying>,
    has_ended: bool,
}

struct Copying {
    work: Work,
    /// The most entries that an attempt has copied. Copying them again is no progress.
    entries_max: usize,
}

impl Keeper {
    /// The keeper of a group, which is started if there is none.
    pub(crate) fn of(host: &Arc<Host>, id: GroupId) -> Arc<Self> {
        let start = || {
            let keeper = Arc::new(Self {
                id,
                files: GroupFiles::new(&host.folder, id),
                hosted: RwLock::default(),
                leaving: RwLock::default(),
                failures: AtomicU32::new(0),
                progress: Mutex::default(),
            });
            let running = Arc::clone(&keeper);
            let own = Arc::clone(host);
            host.peers.spawn("group", move |_| running.run(&own));
            keeper
        };
        Arc::clone(host.keepers.write().entry(id).or_insert_with(start))
    }

    pub(crate) fn hosted(&self) -> Option<Arc<Hosted>> {
        self.hosted.read().clone()
    }

    pub(super) fn hosted_or_leaving(&self) -> Option<Arc<Hosted>> {
        self.hosted().or_else(|| self.leaving.read().as_ref().map(|(hosted, _)| Arc::clone(hosted)))
    }

    /// Whether the replica keeps failing to be copied or opened.
    pub(crate) fn is_failing(&self) -> bool {
        self.failures.load(Ordering::Relaxed) >= FAILURES_MAX
    }

    /// Whether the replica has stopped, because it has committed entries that its leader lacks.
    pub(crate) fn has_diverged(&self) -> bool {
        self.hosted().is_none() && self.files.divergence().is_some()
    }

    fn run(&self, host: &Arc<Host>) {
        while !host.peers.is_stopped() {
            let mut progress = self.progress.lock();
            if progress.failed_at.is_none_or(|failed| failed.elapsed() > RETRY_PAUSE)
                && let Err(error) = self.round(host, &mut progress)
            {
                tracing::warn!(group = self.id.0, %error, "the replica of a partition has a problem; trying again");
                progress.failed_at = self.hosted().is_none().then(Instant::now);
                self.failures.fetch_add(1, Ordering::Relaxed);
            }
            if self.hosted().is_some() {
                self.failures.store(0, Ordering::Relaxed);
                progress.copying = None;
            }
            if progress.has_ended {
                host.keepers.write().remove(&self.id);
                return;
            }
            drop(progress);
            host.peers.next_round();
        }
        let _alone = self.progress.lock();
        self.close(host);
    }

    fn round(&self, host: &Arc<Host>, progress: &mut Progress) -> Result<()> {
        let directory = host.peers.directory();
        if directory.is_gone(self.id) {
            return self.remove(host, progress);
        }
        let Some(config) = directory.config(self.id) else { return Ok(()) };
        if config.tables.is_empty() && self.hosted().is_none() {
            // A retired group is not worth a copy.
            return self.remove(host, progress);
        }
        let is_wanted = config.shard.replicas.contains(&host.peers.own);
        if self.hosted().is_none() {
            // Only a person may choose between two histories, with a repair or by removing these files.
            let has_diverged = self.files.divergence().is_some_and(|epoch| epoch >= config.epoch);
            if has_diverged || !is_wanted && self.is_still_read(host) {
                return Ok(());
            }
            self.close(host);
            if !progress.is_void {
                self.open(host, progress)?;
            }
        }

        let elected = host
            .peers
            .replicas(self.id)
            .into_iter()
            .rfind(|(server, report)| report.is_elected && *server != host.peers.own);
        let Some(hosted) = self.hosted() else {
            return match elected {
                Some((leader, report)) if is_wanted => self.copy(host, leader, &report, progress),
                Some(_) => self.remove(host, progress),
                None => {
                    progress.copying.iter().for_each(|it| it.work.waits_for("a leader of the group"));
                    Ok(())
                }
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
        if has_failed && hosted.replica.status().has_diverged {
            self.close(host);
            return self.files.note_divergence(hosted.epoch);
        }

        // A repair has continued without this replica, if the group has a later epoch.
        progress.may_have_own_writes = hosted.epoch < config.epoch;
        let is_removed = elected.as_ref().is_some_and(|(_, report)| has_removed(report));
        progress.is_void = progress.may_have_own_writes || is_removed;
        if progress.may_have_own_writes || has_failed {
            progress.failed_at = has_failed.then(Instant::now);
            self.close(host);
            return Ok(());
        }
        if is_removed {
            // In this order, a read finds the replica at any time.
            *self.leaving.write() = Some((Arc::clone(&hosted), Instant::now()));
            *self.hosted.write() = None;
            hosted.stop_replicating();
            return Ok(());
        }

        hosted.follow_inquiry(host);
        if let Some((leader, report)) = elected
            && hosted.links.is_behind.swap(false, Ordering::AcqRel)
        {
            return self.copy(host, leader, &report, progress);
        }
        hosted.follow_role(host, &mut progress.last_term)?;
        // What fails here is tried again in a later round, or by the next leader.
        if progress.maintained_at.is_none_or(|last| last.elapsed() >= MAINTENANCE_PERIOD) {
            progress.maintained_at = Some(Instant::now());
            drop(hosted.maintain(host, config));
        }
        // This thread must not wait for what only its own maintenance can end.
        if let Some(term) = hosted.term()
            && !term.participant.lock().is_held_up(crate::blocking::now())
        {
            drop(term.follow(&host.peers, &directory));
        }
        Ok(())
    }

    /// Whether a replica that has left its group has to stay open.
    fn is_still_read(&self, host: &Host) -> bool {
        self.leaving.read().as_ref().is_some_and(|(hosted, since)| {
            // The other replicas could not open a failed log again.
            let is_healthy = hosted.log.engine().poison().check().is_ok();
            is_healthy && since.elapsed() < LEAVING_TIME_MAX && host.kept.has_any_of(self.id)
        })
    }

    fn open(&self, host: &Arc<Host>, progress: &mut Progress) -> Result<()> {
        let opened = Hosted::open(host, self.id, &self.files);
        let is_damaged = opened.as_ref().is_err_and(is_damage);
        *progress = Progress {
            is_void: is_damaged || matches!(opened, Ok(None)),
            is_damaged,
            is_data_intact: opened.as_ref().is_err_and(is_lost_log),
            ..Progress::default()
        };
        if progress.is_data_intact {
            tracing::error!(
                group = self.id.0,
                "the replica of a partition has lost its Raft log, and may lack acknowledged writes. It waits for a copy from a leader. Without other replicas, put the folder `groups/shared` back, or give up these writes with `reconfigure({{emergencyRepair: 'unsafe_rollback'}})`"
            );
        }
        *self.hosted.write() = opened?.map(Arc::new);
        Ok(())
    }

    /// Whether the replica cannot start with its files. Only a person may then decide to continue with them.
    pub(crate) fn is_damaged(&self, host: &Arc<Host>) -> bool {
        let progress = &mut *self.progress.lock();
        if progress.has_ended || host.peers.is_stopped() {
            return true;
        }

        let is_untried = self.hosted().is_none() && !progress.is_void;
        is_untried && self.open(host, progress).is_err() || progress.is_damaged
    }

    fn close(&self, host: &Host) {
        let leaving = self.leaving.write().take().map(|(hosted, _)| hosted);
        let Some(hosted) = self.hosted.write().take().or(leaving) else { return };
        hosted.stop();
        host.kept.retain(|_, _, group| group != self.id);

        // On a full disk, applying an entry may only end when its engine is closed.
        if host.peers.env.disk_full().is_none() {
            hosted.replica.shut_down();
        }
        let data_closed = close_engine(hosted.store.disk.as_ref());
        hosted.replica.shut_down();
        if let Err(error) = data_closed.and(hosted.log.close()) {
            tracing::warn!(group = self.id.0, %error, "the files of a partition were not closed cleanly");
        }
    }

    /// Must precede the removal of the data, which may be the only copy of a write.
    fn save_own_writes(&self, progress: &Progress) -> Result<()> {
        if progress.may_have_own_writes || self.files.divergence().is_some() {
            self.files.set_aside()?;
        }
        Ok(())
    }

    fn remove(&self, host: &Host, progress: &mut Progress) -> Result<()> {
        self.close(host);
        self.save_own_writes(progress)?;
        host.inquiry.lock().exempt(self.id);
        self.files.remove_all()?;
        OpenLog::remove(host, &self.files, self.id)?;
        progress.has_ended = true;
        Ok(())
    }

    /// Joins the group, and takes the trees of its leader. A running replica votes until they are complete.
    fn copy(
        &self,
        host: &Arc<Host>,
        leader: ServerId,
        report: &GroupReport,
        progress: &mut Progress,
    ) -> Result<()> {
        let copying = match &mut progress.copying {
            Some(copying) => copying,
            none => none.insert(self.begin_copying(host, report)?),
        };
        if host.peers.call::<()>(self.id, Target::Server(leader), &Request::Join).is_err() {
            copying.work.waits_for("the leader of the group to add this server");
            return Ok(());
        }
        let index = self.fill_copy(host, leader, copying).inspect_err(|error| {
            copying.work.waits_for(format_args!("an attempt to succeed; the last one has failed: {error}"));
            // An unfinished copy could keep the disk full.
            drop(self.files.new_copy());
        })?;

        if self.hosted().is_some_and(|hosted| hosted.store.newest().index >= index) {
            return self.files.new_copy().map(drop);
        }
        self.close(host);
        self.save_own_writes(progress)?;
        if progress.is_damaged {
            OpenLog::remove(host, &self.files, self.id)?;
        }
        self.files.use_copy()?;
        self.open(host, progress)
    }

    fn begin_copying(&self, host: &Host, leader: &GroupReport) -> Result<Copying> {
        let is_missing = |member: &MemberReport| member.votes && !member.is_ready;
        let kind = if leader.members.iter().any(is_missing) { WorkKind::Healing } else { WorkKind::Move };
        let work = host.peers.root_tables()?.tracker().begin(kind, Subject::Group(self.id));
        Ok(Copying { work, entries_max: 0 })
    }

    /// Returns the index of the last entry in the copy.
    fn fill_copy(&self, host: &Host, leader: ServerId, copying: &mut Copying) -> Result<u64> {
        let _entered = copying.work.enter();
        let copy = host.peers.env.open_engine(&self.files.new_copy()?)?;
        let copied = copy_trees(&View::of_replica(&host.peers, leader), self.id, copy.as_ref(), |entries| {
            if entries > copying.entries_max {
                copying.entries_max = entries;
                copying.work.advance();
            }
        });
        copy.shut_down()?;
        copied
    }

    /// Makes this server the only member, with the data that it has. Does nothing if it has reached the epoch.
    pub(super) fn found(&self, host: &Arc<Host>, epoch: u64, may_be_empty: bool) -> Answer<()> {
        host.peers.load_directory();
        let progress = &mut *self.progress.lock();
        if progress.has_ended || host.peers.is_stopped() {
            return Err(Declined::Retry);
        }
        if self.hosted().is_none() && !progress.is_void {
            self.open(host, progress)?;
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
                self.close(host);
                self.begin_log(host, Membership { group: self.id, epoch, number: repaired? })?;
            }
            None if !may_be_empty && !has_usable_data => {
                return Err(TableError::unavailable("The last replica of the partition is damaged.").into());
            }
            None => {
                self.close(host);
                // The trees of another member, which were gathered before a repair of the root, or own ones without a log.
                let gathered = self.files.data().filter(|_| epoch > 0 && has_usable_data);
                if gathered.is_none() && self.files.data().is_some() {
                    self.files.set_aside()?;
                }
                self.files.forget_divergence()?;
                OpenLog::remove(host, &self.files, self.id)?;
                let disk = host
                    .peers
                    .env
                    .open_engine(&gathered.clone().map_or_else(|| self.files.new_copy(), Ok)?)?;
                let log = OpenLog::open(host, &self.files, Membership { group: self.id, epoch, number: 1 })?;
                disk.append(batch)?;
                Replica::found(disk.as_ref(), log.engine(), log.store.trees(), member(host.peers.own))
                    .map_err(failure)?;
                disk.shut_down()?;
                log.close()?;
                if gathered.is_none() {
                    self.files.use_copy()?;
                }
            }
        }

        // Whoever has asked for the repair accepts what these files lack.
        host.inquiry.lock().exempt(self.id);
        self.files.forget_divergence()?;
        self.open(host, progress)?;
        host.peers.wake();
        Ok(())
    }

    /// Gives a repaired replica the log of its new membership. The only voter does not start without one.
    fn begin_log(&self, host: &Host, membership: Membership) -> Result<()> {
        let Some(path) = self.files.data() else { return Ok(()) };
        let disk = host.peers.env.open_engine(&path)?;
        let log = OpenLog::open(host, &self.files, membership)?;
        begin_log(disk.as_ref(), log.engine(), log.store.trees()).map_err(failure)?;
        disk.shut_down()?;
        log.close()
    }
}

impl Host {
    /// Copies the groups that only other connected servers have.
    pub(crate) fn gather(&self) -> Result<()> {
        for group in self.peers.directory().groups.keys().filter(|group| self.hosted(**group).is_none()) {
            let Some((server, _)) = self.peers.leader(*group).or_else(|| self.peers.replicas(*group).pop())
            else {
                continue;
            };
            let files = GroupFiles::new(&self.folder, *group);
            let copy = self.peers.env.open_engine(&files.new_copy()?)?;
            copy_trees(&View::of_replica(&self.peers, server), *group, copy.as_ref(), drop)
                .and(copy.shut_down().map_err(TableError::from))?;
            if files.divergence().is_some() {
                files.set_aside()?;
            }
            files.use_copy()?;
        }
        Ok(())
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

/// Returns the index of the last entry of the log in the copy. `note_copied` receives the number of the trees' entries so far.
fn copy_trees(
    view: &View,
    group: GroupId,
    copy: &dyn Engine,
    mut note_copied: impl FnMut(usize),
) -> Result<u64> {
    let mut count = 0;
    for (tree, _) in view.trees(group, None)? {
        let mut rest = KeyRange::all();
        while let entries @ [_, ..] = &view.entries(group, tree, &mut rest)?[..] {
            let mut batch = Batch::new();
            entries.iter().for_each(|(key, value)| batch.put(tree, key, value));
            copy.commit(batch)?;
            count += entries.len();
            note_copied(count);
        }
    }
    copy.checkpoint()?;
    Ok(Replica::index_of(copy.snapshot().as_ref())?)
}

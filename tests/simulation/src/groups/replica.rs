//! A server's replica of one group: a real node and its engines, with tasks in place of its threads.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::error::Error;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{GroupId, ManualClock};
use photondb_protocol::leader::Leader;
use photondb_protocol::{Answer, Declined, Participant, Pin, ViewId};
use photondb_replica::{Applier, Committed, FollowedEngine, Node, Refusal, ReplicaError, Role, Save, Status};
use photondb_storage::commit_time::stamp;
use photondb_storage::{Batch, Engine, ReadSet, StorageError};
use photondb_table::TableError;
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, ConfChangeType, Entry, EntryType};
use uuid::Uuid;

use super::Result;
use super::backup::Follower;
use super::executor::Signal;
use super::host::Host;
use super::proposals::Proposals;
use super::store::Store;
use super::term::Term;
use crate::server::{Process, Server, open};
use crate::world::{RETRY_US, SYNC_US, member};

pub(super) struct Replica {
    pub(super) host: Rc<Host>,
    pub(super) group: GroupId,
    pub(super) store: Store,
    /// Notified after each applied entry, confirmation, change of the role, and outcome of a proposal.
    pub(super) progressed: Signal,
    pub(super) pins: RefCell<BTreeMap<ViewId, Rc<Pin>>>,
    node: RefCell<Node>,
    term: RefCell<Option<Rc<Term>>>,
    proposals: RefCell<Proposals>,
    saves: RefCell<Vec<Save>>,
    committed: RefCell<VecDeque<Committed>>,
    has_work: Signal,
    confirmed: Cell<u64>,
    /// How many of its tasks wait for space on the disk.
    lacking_space: Cell<u32>,
}

/// Where a replica stores its last applied entry.
const LAST_APPLIED: (photondb_base::TreeId, &[u8]) = (photondb_base::TreeId(1), b"applied");

/// Writes the state of a group that all its members have joined.
pub(super) fn found(
    disks: &Server,
    clock: &Arc<ManualClock>,
    members: &[u64],
    mut content: Batch,
) -> Result<(), Box<dyn Error>> {
    let engine = open(&disks.data, clock)?;
    let log = open(&disks.log, clock)?;
    photondb_replica::Replica::found(
        engine.as_ref(),
        log.as_ref(),
        photondb_replica::LogTrees::ALONE,
        member(Uuid::from_u128(1)),
    )?;

    let mut changes = vec![(ConfChangeType::RemoveNode, 1)];
    for &server in members {
        changes.extend([(ConfChangeType::AddLearnerNode, server), (ConfChangeType::AddNode, server)]);
    }

    // They all count as the first entry, after which the log begins.
    let (tree, key) = LAST_APPLIED;
    content.put(tree, key, engine.snapshot().get(tree, key)?.ok_or("no entry is applied")?);

    let mut applier = Applier::open(Arc::clone(&engine))?;
    for (index, (change_type, node_id)) in (2..).zip(changes) {
        let member = member(Uuid::from_u128(node_id.into()));
        let context = format!("{}\t{}\t{}", member.id, member.name, member.address).into();
        let data =
            ConfChange { change_type, node_id, context, ..ConfChange::default() }.write_to_bytes()?.into();
        let entry =
            Entry { entry_type: EntryType::EntryConfChange, index, term: 1, data, ..Entry::default() };
        applier.apply(&entry.into())?;
    }
    Ok(engine.wait_durable(engine.append(content)?)?)
}

fn disk_full() -> StorageError {
    StorageError::Full { file: "the log".to_owned(), operation: "write" }
}

impl Replica {
    pub(super) fn start(
        host: &Rc<Host>,
        group: GroupId,
        process: Process,
    ) -> Result<Rc<Self>, Box<dyn Error>> {
        let Process { node, engine, log, .. } = process;
        let follower = Follower::new(group);
        let followed = FollowedEngine::new(Arc::clone(&engine));
        followed.set_read_replica(Some(Arc::clone(&follower) as _));
        let mut applier = Applier::open(Arc::new(followed))?;

        let replica = Rc::new(Self {
            host: Rc::clone(host),
            group,
            store: Store::open(Arc::clone(&engine), &host.world.clock)?,
            progressed: Signal::default(),
            pins: RefCell::default(),
            node: RefCell::new(node),
            term: RefCell::default(),
            proposals: RefCell::default(),
            saves: RefCell::default(),
            committed: RefCell::default(),
            has_work: Signal::default(),
            confirmed: Cell::new(0),
            lacking_space: Cell::new(0),
        });

        replica.repeat(async move |replica| replica.save(log.as_ref()).await);
        replica.repeat(async move |replica| replica.sync(engine.as_ref()).await);
        replica.repeat(async |replica| replica.follow_role().await);
        replica.repeat(async move |replica| replica.apply(&mut applier, &follower).await);
        Ok(replica)
    }

    fn repeat(self: &Rc<Self>, mut work: impl AsyncFnMut(&Rc<Self>) -> Result<(), Box<dyn Error>> + 'static) {
        let replica = Rc::clone(self);
        self.host.spawn(async move {
            loop {
                if let Err(error) = work(&replica).await {
                    return replica.fail(&error.to_string());
                }
            }
        });
    }

    pub(super) fn fail(&self, error: &str) {
        self.host
            .world
            .fail(format!("group {} has stopped at server {}: {error}", self.group, self.host.number));
    }

    pub(super) fn term(&self) -> Answer<Rc<Term>> {
        self.term.borrow().clone().ok_or(Declined::Retry)
    }

    pub(super) fn end_term(&self) {
        if let Some(term) = self.term.take() {
            term.update(Participant::end);
        }
    }

    pub(super) fn pin(&self, view: ViewId) -> Result<Rc<Pin>> {
        self.pins.borrow().get(&view).cloned().ok_or(TableError::Conflict)
    }

    /// Releases the states and reservations of some views.
    pub(super) fn release(&self, has_ended: impl Fn(ViewId) -> bool) {
        self.pins.borrow_mut().retain(|view, _| !has_ended(*view));
        if let Ok(term) = self.term() {
            term.update(|participant| participant.end_reservations(has_ended));
        }
    }

    pub(super) fn status(&self) -> Status {
        self.node.borrow().status()
    }

    pub(super) fn is_full(&self) -> bool {
        self.lacking_space.get() > 0
    }

    /// The term in which the node leads. [`Replica::term`] follows it a little later.
    pub(super) fn leading_term(&self) -> Option<u64> {
        if let Role::Leader { term } = self.node.borrow().role() { Some(term) } else { None }
    }

    /// Calls the node, and carries out what it decides.
    pub(super) fn drive<T>(&self, call: impl FnOnce(&mut Node) -> T) -> T {
        let result = call(&mut self.node.borrow_mut());
        if let Err(error) = self.advance() {
            self.fail(&error.to_string());
        }
        result
    }

    fn advance(&self) -> Result<(), ReplicaError> {
        let executor = &self.host.world.executor;
        let ready = self.node.borrow_mut().ready()?;
        if ready.role.is_some() || ready.abandons_proposals {
            self.proposals.borrow_mut().abandon();
            executor.notify(&self.progressed);
        }
        if let Some(confirmed) = ready.confirmed {
            self.confirmed.set(confirmed);
            executor.notify(&self.progressed);
        }

        for (to, message) in &ready.messages {
            self.host.send_raft(*to, self.group, message);
        }
        if !ready.saves.is_empty() || !ready.committed.is_empty() {
            self.saves.borrow_mut().extend(ready.saves);
            self.committed.borrow_mut().extend(ready.committed);
            executor.notify(&self.has_work);
        }
        Ok(())
    }

    /// Whether no leader after a term has accepted writes so far.
    pub(super) async fn confirm(&self, term: u64) -> bool {
        let lease = self.node.borrow().lease();
        let is_leading = || self.leading_term() == Some(term);
        if is_leading() && lease.until <= self.host.now() {
            let number = self.drive(Node::confirm);
            let is_over = || self.confirmed.get() >= number || !is_leading();
            self.host.world.executor.wait(&self.progressed, is_over).await;
        }
        is_leading()
    }

    /// Logs a batch, and waits until it is applied. Returns false instead if an earlier one changes something in `reads`.
    pub(super) async fn append_if(&self, term: u64, batch: Batch, mut reads: ReadSet) -> Result<bool> {
        let world = &self.host.world;
        if self.is_full() {
            return Err(disk_full().into());
        }

        let conflict = self.proposals.borrow().find_conflict(world, &reads);
        if let Some(outcome) = conflict {
            world.executor.wait(&self.progressed, || outcome.get().is_some()).await;
            return Ok(false);
        }
        if !reads.validate(self.store.newest().trees.as_ref())? {
            return Ok(false);
        }

        let is_first = !self.proposals.borrow().has_new();
        let outcome = self.proposals.borrow_mut().add(world, term, batch)?;
        if is_first {
            // Others join it meanwhile.
            world.sleep_up_to(Duration::from_millis(8)).await;
            self.propose();
        }

        world.executor.wait(&self.progressed, || outcome.get().is_some()).await;
        outcome.get().cloned().transpose()?;
        Ok(true)
    }

    fn propose(&self) {
        let new = self.proposals.borrow_mut().take();
        let clock = ManualClock::default();
        clock.advance_us(self.host.world.now_us() + self.host.skew_us.get());
        for mut proposal in new {
            proposal.batches.extend_from_slice(&stamp(&clock).seal().unwrap_or_default());
            let error =
                match self.drive(|node| node.propose(proposal.term, proposal.number, proposal.batches)) {
                    Ok(()) => continue,
                    Err(Refusal::Full) if self.is_full() => disk_full(),
                    Err(_) => StorageError::LeadershipLost,
                };
            self.proposals.borrow_mut().finish(proposal.number, &Err(error));
            self.host.world.executor.notify(&self.progressed);
        }
    }

    /// Repeats some work while the disk is full.
    async fn with_space<T>(
        &self,
        mut work: impl FnMut() -> Result<T, ReplicaError>,
    ) -> Result<T, ReplicaError> {
        let is_full =
            |result: &Result<T, _>| matches!(result, Err(ReplicaError::Storage(StorageError::Full { .. })));
        let mut result = work();
        if !is_full(&result) {
            return result;
        }

        self.host.world.summary.borrow_mut().full_disks += 1;
        self.lacking_space.update(|count| count + 1);
        self.drive(|node| node.set_full(true));
        while is_full(&result) {
            self.host.sleep(Duration::from_micros(RETRY_US)).await;
            result = work();
        }
        self.lacking_space.update(|count| count - 1);
        self.drive(|node| node.set_full(self.is_full()));
        result
    }

    async fn save(&self, log: &dyn Engine) -> Result<(), Box<dyn Error>> {
        let world = &self.host.world;
        world.executor.wait(&self.has_work, || !self.saves.borrow().is_empty()).await;
        let saves = self.saves.take();
        for save in &saves {
            self.with_space(|| Ok(save.write(log)?)).await?;
        }

        world.sleep_up_to(Duration::from_millis(2)).await;
        self.with_space(|| Ok(log.wait_durable(log.applied())?)).await?;

        self.drive(|node| saves.iter().filter_map(|save| save.number).for_each(|number| node.saved(number)));
        for (to, message) in saves.iter().flat_map(|save| &save.messages) {
            self.host.send_raft(*to, self.group, message);
        }
        Ok(())
    }

    async fn apply(&self, applier: &mut Applier, follower: &Follower) -> Result<(), Box<dyn Error>> {
        let world = &self.host.world;
        world.executor.wait(&self.has_work, || !self.committed.borrow().is_empty()).await;
        world.sleep_up_to(Duration::from_micros(300)).await;

        let entry = self.committed.borrow_mut().pop_front().ok_or("the committed entry is gone")?;
        let applied = self.with_space(|| applier.apply(&entry)).await?;
        let before = self.store.newest().trees;
        self.store.on_applied(self.host.now())?;
        follower.report(
            &mut world.backup.borrow_mut(),
            before.as_ref(),
            self.store.newest().trees.as_ref(),
        )?;

        if let Some(number) = applied.proposal {
            self.proposals.borrow_mut().finish(number, &Ok(()));
        }
        self.drive(|node| node.applied(applied));
        world.executor.notify(&self.progressed);
        Ok(())
    }

    async fn sync(&self, engine: &dyn Engine) -> Result<(), Box<dyn Error>> {
        self.host.sleep(Duration::from_micros(SYNC_US)).await;
        let index = self.store.newest().index;
        self.with_space(|| Ok(engine.wait_durable(engine.applied())?)).await?;
        self.drive(|node| node.applied_durably(index));
        Ok(())
    }

    async fn follow_role(self: &Rc<Self>) -> Result<(), Box<dyn Error>> {
        let world = &self.host.world;
        let served = self.term().ok().map(|term| term.number);
        world.executor.wait(&self.progressed, || self.leading_term() != served).await;

        // Until a server notices the change, requests still reach the old term.
        world.sleep_up_to(Duration::from_millis(100)).await;
        self.end_term();
        world.note(self.host.number, format_args!("leads group {} in {:?}", self.group, self.leading_term()));

        if let Some(number) = self.leading_term() {
            self.term.replace(Some(Term::begin(self, number)?));
            self.host.gossip();
        }
        Ok(())
    }
}

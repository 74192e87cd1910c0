//! Carries the requests of a view to the simulated groups.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::DerefMut;
use std::rc::Rc;
use std::sync::Arc;

use photondb_base::{BrokenInvariant, GroupId, TableId};
use photondb_catalog::ServerId;
use photondb_protocol::leader::{self, Changes, Reads};
use photondb_protocol::session::{GroupRead, Keeping, Part, PinRequest, Reply, Session, Shared, Target};
use photondb_protocol::{Answer, BarrierRequest, CommitId, Pin, Preparation, ViewId, Vote};
use photondb_router::Access;
use photondb_storage::{Fork, Snapshot};
use photondb_table::TableError;

use super::calls::Address;
use super::catalog::Catalog;
use super::executor::join_all;
use super::host::{Host, server_id, server_number};
use super::replica::Replica;
use super::tables::{Query, Rows, TABLES, Table};
use super::world::GROUPS;
use super::{GroupMistake, Result};

pub(super) struct HostSession {
    pub(super) host: Rc<Host>,
    pub(super) id: ViewId,
    keeping: Keeping,
    /// The servers that keep its states.
    keepers: RefCell<BTreeSet<u64>>,
}

/// The result of a query.
#[derive(Default)]
pub(super) struct Found {
    pub(super) rows: Rows,
    /// For the judge: the other rows of the same states, if an index was used. They do not count as read.
    pub(super) passed_over: Rows,
}

impl HostSession {
    /// The session from which views open theirs.
    pub(super) fn origin(host: &Rc<Host>) -> Self {
        Self::new(host, Keeping::Nothing)
    }

    fn new(host: &Rc<Host>, keeping: Keeping) -> Self {
        let id = ViewId { server: server_id(host.number), number: host.world.executor.next_number() };
        host.views.borrow_mut().insert(id.number);
        Self { host: Rc::clone(host), id, keeping, keepers: RefCell::default() }
    }

    fn catalog(&self, root: &dyn Snapshot) -> Result<Catalog> {
        if self.host.world.makes(GroupMistake::ReadNewestHome) {
            self.host.catalog()
        } else {
            Catalog::load(root)
        }
    }

    async fn read_group(&self, read: GroupRead<'_, (Table, Query)>) -> Result<(ServerId, Reply<Found>)> {
        let GroupRead { group, target, pin: request, table, query } = read;
        let query = query.cloned();
        let (id, keeping) = (self.id, self.keeping);
        let server = if let Target::Server(server) = target { Some(server_number(server)) } else { None };

        let answer = self.host.call(Address { group, server }, Access::AtLeader, async move |replica| {
            let pin = match &request {
                Some(request) => {
                    let version = table.map_or(0, |table| table.version);
                    new_pin(&replica, id, keeping, request, version).await?
                }
                None => replica.pin(id)?,
            };
            if let Some(table) = table {
                pin.state.records.served(table.id)?;
            }

            let fork = pin.fork.clone().unwrap_or_else(|| Fork::new(pin.trees()));
            let result = query.as_ref().map(|(table, query)| find(&fork, *table, query)).transpose()?;
            let hides_moves = replica.host.world.makes(GroupMistake::IgnoreLaterMoves);
            let reply = Reply {
                index: pin.state.index,
                is_in_doubt: pin.is_in_doubt && !replica.host.world.makes(GroupMistake::IgnoreDoubt),
                catalog: if hides_moves { 0 } else { pin.state.records.catalog },
                result: result.unwrap_or_default(),
            };
            Ok((replica.host.number, reply))
        });
        let (server, reply) = answer.await?;

        self.host.world.note(
            self.host.number,
            format_args!(
                "view {} reads group {group} at entry {} of server {server}",
                id.number, reply.index
            ),
        );
        self.keepers.borrow_mut().insert(server);
        Ok((server_id(server), reply))
    }

    /// Sends a part of a transaction to the server that keeps its reads.
    async fn send_part<T: 'static>(
        &self,
        part: Part,
        access: Access,
        step: impl AsyncFn(&Replica, Changes<'_>) -> Answer<T> + 'static,
    ) -> Result<T> {
        let view = self.id;
        let Part { group, keeper, tables, .. } = part;
        let passes_fences = part.passes_fences
            || tables.is_empty() && self.host.world.makes(GroupMistake::PassFencesWithReads);

        let answer = self.host.call(at(group, keeper), access, async move |replica| {
            let pin = replica.pin(view)?;
            step(&replica, Changes { view, pin: &pin, tables: &tables, passes_fences }).await
        });
        answer.await
    }
}

fn at(group: GroupId, keeper: ServerId) -> Address {
    Address { group, server: Some(server_number(keeper)) }
}

/// `version` is that of the table which is read, in the numbers of the catalog.
async fn new_pin(
    replica: &Replica,
    view: ViewId,
    keeping: Keeping,
    request: &PinRequest,
    version: u64,
) -> Answer<Rc<Pin>> {
    let pin = match &request.cut {
        None => Pin::of(replica.store.newest()),
        Some(cut) => {
            let term = replica.term()?;
            term.catch_up(request.catalog.max(version)).await?;
            leader::pin(&*term, view, cut, &request.decisions).await?
        }
    };
    let pin = Rc::new(if request.records_reads { pin.recording_reads() } else { pin });
    if keeping == Keeping::Nothing {
        return Ok(pin);
    }

    // The slower of two sendings must not replace a state that has been read.
    Ok(Rc::clone(replica.pins.borrow_mut().entry(view).or_insert(pin)))
}

pub(super) fn find(fork: &Fork, table: Table, query: &Query) -> Result<Found> {
    let mut rows = table.read(fork.snapshot().as_ref(), query)?;
    let Query::Lengths(lengths) = query else { return Ok(Found { rows, passed_over: Rows::new() }) };

    // The index also has the token.
    rows.retain(|key, _| table.keys().contains(key));
    let all = table.read(fork.base().as_ref(), &Query::Range(table.keys()))?;
    let (matching, passed_over): (Rows, Rows) =
        all.into_iter().partition(|(_, row)| lengths.contains(&row.length()));
    assert_eq!(rows, matching, "an index agrees with the rows of its state");
    Ok(Found { rows, passed_over })
}

/// Panics where a server could deadlock.
#[derive(Default)]
pub(super) struct Borrowed<T>(std::cell::RefCell<T>);

impl<T: Default> Shared<T> for Borrowed<T> {
    fn lock(&self) -> impl DerefMut<Target = T> {
        self.0.borrow_mut()
    }
}

impl Session for HostSession {
    type Query = (Table, Query);
    type Output = Found;
    type Shared<T: Default> = Borrowed<T>;

    fn open(&self, keeping: Keeping) -> Self {
        Self::new(&self.host, keeping)
    }

    fn newest_root(&self) -> Arc<dyn Snapshot> {
        self.host.root().store.newest().trees
    }

    fn newest_catalog(&self) -> u64 {
        self.host.catalog().map_or(0, |catalog| catalog.version)
    }

    fn catalog_in(&self, root: &dyn Snapshot) -> Result<u64> {
        Ok(self.catalog(root)?.version)
    }

    fn home_in(&self, root: &dyn Snapshot, id: TableId) -> Result<Vec<GroupId>> {
        let table = TABLES.into_iter().find(|table| table.id() == id).ok_or(TableError::NoTable(id))?;
        Ok(self.catalog(root)?.home(table).groups.clone())
    }

    fn ticket(&self) -> u64 {
        self.host.world.now_us() + self.host.skew_us.get()
    }

    async fn catch_up(&self) -> bool {
        self.host.current_root().await.is_ok()
    }

    async fn wait_for_root(&self) -> Result<()> {
        self.host.current_root().await.map(drop)
    }

    async fn read(&self, reads: Vec<GroupRead<'_, (Table, Query)>>) -> Vec<Result<(ServerId, Reply<Found>)>> {
        join_all(reads.into_iter().map(|read| self.read_group(read))).await
    }

    async fn set_barriers(
        &self,
        groups: &BTreeSet<GroupId>,
        catalog: u64,
        request: BarrierRequest,
    ) -> Vec<Result<(ServerId, u64)>> {
        let id = self.id;
        let set = |group: &GroupId| {
            self.host.ask(*group, async move |replica| {
                let term = replica.term()?;
                term.catch_up(catalog).await?;
                Ok((server_id(replica.host.number), leader::set_barrier(&*term, id, request).await?))
            })
        };
        join_all(groups.iter().map(set)).await
    }

    async fn pause(&self, groups: &BTreeSet<GroupId>) -> Vec<Result<(ServerId, ())>> {
        let id = self.id;
        let pause = |group: &GroupId| {
            self.host.ask(*group, async move |replica| {
                leader::pause(&*replica.term()?, id);
                Ok((server_id(replica.host.number), ()))
            })
        };
        join_all(groups.iter().map(pause)).await
    }

    fn end_holds(&self, server: ServerId) {
        let id = self.id;
        let abandon = move |holder: Rc<Host>| {
            for term in GROUPS.into_iter().filter_map(|group| holder.replica(group)?.term().ok()) {
                leader::abandon(&*term, id);
            }
        };
        self.host.send(server_number(server), Box::new(abandon));
    }

    async fn validate(&self, keepers: &[(GroupId, ServerId)], which: Reads) -> Vec<Result<bool>> {
        let id = self.id;
        let validate = |&(group, keeper): &(GroupId, ServerId)| {
            self.host.call(at(group, keeper), Access::AtLeader, async move |replica| {
                leader::validate(&*replica.term()?, id, &*replica.pin(id)?, which).await
            })
        };
        self.host.world.summary.borrow_mut().validations += u64::from(which == Reads::All);
        join_all(keepers.iter().map(validate)).await
    }

    async fn commit(&self, part: Part) -> Result<()> {
        self.send_part(part, Access::Write, async |replica, changes| {
            leader::commit(&*replica.term()?, &changes).await
        })
        .await
    }

    async fn prepare(
        &self,
        parts: Vec<Part>,
        commit: CommitId,
        preparation: Preparation,
    ) -> Vec<Result<Vote>> {
        // A lost vote leaves nothing unknown, because the commit is then never decided.
        let prepare = |part| {
            self.send_part(part, Access::AtLeader, async move |replica, changes| {
                leader::prepare(&*replica.term()?, commit, &changes, preparation).await
            })
        };
        join_all(parts.into_iter().map(prepare)).await
    }

    fn give_up(&self, broken: BrokenInvariant) -> TableError {
        self.host.world.fail(broken.to_string());
        TableError::Cancelled
    }
}

impl Drop for HostSession {
    fn drop(&mut self) {
        let id = self.id;
        self.host.views.borrow_mut().remove(&id.number);
        for server in self.keepers.take() {
            let release = move |keeper: Rc<Host>| {
                for replica in GROUPS.into_iter().filter_map(|group| keeper.replica(group)) {
                    replica.release(|view| view == id);
                }
            };
            self.host.send(server, Box::new(release));
        }
    }
}

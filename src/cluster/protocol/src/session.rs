//! What the steps of a [view](crate::view) need from the server that runs it.

use std::collections::BTreeSet;
use std::ops::DerefMut;
use std::sync::Arc;

use photondb_base::{BrokenInvariant, GroupId, TableId};
use photondb_catalog::ServerId;
use photondb_storage::Snapshot;
use photondb_table::{StoredRow, TableError};

use crate::leader::Reads;
use crate::{BarrierRequest, CommitId, Cut, Decisions, Preparation, Result, TableVersion, Vote};

/// A value that the reads of one view share. No step keeps it locked while it waits.
pub trait Shared<T>: Default {
    /// Gives access to it.
    fn lock(&self) -> impl DerefMut<Target = T>;
}

/// The way of one view to the root and the groups. The groups keep its states under one id, until it is dropped.
///
/// Methods with several requests send them at the same time, and return one result for each, in their order.
pub trait Session: Sized {
    /// What a group is asked about a table.
    type Query;
    /// What it answers.
    type Output;
    /// How the reads of a view share its notes.
    type Shared<T: Default>: Shared<T>;

    /// The session of another view on the same server.
    fn open(&self, keeping: Keeping) -> Self;

    /// The newest trees of this server's replica of the root.
    fn newest_root(&self) -> Arc<dyn Snapshot>;

    /// The version of the newest catalog that the queries of this server use.
    fn newest_catalog(&self) -> u64;

    /// The version of the catalog in a snapshot of the root.
    fn catalog_in(&self, root: &dyn Snapshot) -> Result<u64>;

    /// The groups of a table there. Empty if it is not partitioned.
    fn home_in(&self, root: &dyn Snapshot, table: TableId) -> Result<Vec<GroupId>>;

    /// Any number. Readers wait least if it rises with the time on all servers.
    fn ticket(&self) -> u64;

    /// Waits briefly until this server has all changes that the root has now. Returns whether it has.
    async fn catch_up(&self) -> bool;

    /// The same through an election.
    async fn wait_for_root(&self) -> Result<()>;

    /// Runs queries in groups, which first [pin](crate::leader::pin) a state if they are asked to.
    async fn read(
        &self,
        reads: Vec<GroupRead<'_, Self::Query>>,
    ) -> Vec<Result<(ServerId, Reply<Self::Output>)>>;

    /// Asks the leaders of some groups to follow a catalog, and to [set a barrier](crate::leader::set_barrier).
    async fn set_barriers(
        &self,
        groups: &BTreeSet<GroupId>,
        catalog: u64,
        request: BarrierRequest,
    ) -> Vec<Result<(ServerId, u64)>>;

    /// Asks them to [pause](crate::leader::pause).
    async fn pause(&self, groups: &BTreeSet<GroupId>) -> Vec<Result<(ServerId, ())>>;

    /// Asks a server to [abandon](crate::leader::abandon) the view in all its groups. Does not wait.
    fn end_holds(&self, server: ServerId);

    /// Asks the servers that keep the states of some groups to [validate](crate::leader::validate) them.
    async fn validate(&self, keepers: &[(GroupId, ServerId)], which: Reads) -> Vec<Result<bool>>;

    /// Asks a group to [commit](crate::leader::commit). The request is sent once.
    async fn commit(&self, part: Part) -> Result<()>;

    /// Asks some groups to [prepare](crate::leader::prepare) a joint commit.
    async fn prepare(
        &self,
        parts: Vec<Part>,
        commit: CommitId,
        preparation: Preparation,
    ) -> Vec<Result<Vote>>;

    /// Reports a mistake of our own, and returns the error of the query. No stored state is in doubt, so nothing stops.
    fn give_up(&self, broken: BrokenInvariant) -> TableError;
}

/// Whether the groups keep the states that a view has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keeping {
    /// It is read once.
    Nothing,
    /// Until its session is dropped.
    States,
}

/// Where a request goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The leader of its group.
    Leader,
    /// This server if it has a replica, or else any.
    Nearest,
    /// One server, because it keeps something. If it does not answer or declines, the error is a conflict.
    Server(ServerId),
}

/// A request of a view to one group.
pub struct GroupRead<'a, Q> {
    /// The group.
    pub group: GroupId,
    /// Its server.
    pub target: Target,
    /// `None` if the view has a state of this group.
    pub pin: Option<PinRequest>,
    /// The table that the state must have.
    pub table: Option<TableVersion>,
    /// `None` if the group is only pinned.
    pub query: Option<&'a Q>,
}

/// Which state of a group a view wants.
#[derive(Clone, Debug)]
pub struct PinRequest {
    /// `None` for whatever the replica has applied.
    pub cut: Option<Cut>,
    /// Those in the view's snapshot of the root.
    pub decisions: Decisions,
    /// The version of the catalog that the group must have followed.
    pub catalog: u64,
    /// Whether the reads will be validated.
    pub records_reads: bool,
}

/// The answer to a [`GroupRead`].
pub struct Reply<T> {
    /// The index of the state that was read.
    pub index: u64,
    /// See [`Pin::is_in_doubt`](crate::Pin::is_in_doubt).
    pub is_in_doubt: bool,
    /// The version of the catalog from which that state has its tables.
    pub catalog: u64,
    /// The result of the query.
    pub result: T,
}

/// The part of a transaction in one group.
pub struct Part {
    /// The group.
    pub group: GroupId,
    /// The server that keeps what the transaction has read there.
    pub keeper: ServerId,
    /// What it writes.
    pub tables: Vec<(TableVersion, Vec<StoredRow>)>,
    /// Whether it has set the fences itself.
    pub passes_fences: bool,
}

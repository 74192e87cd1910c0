//! Provides the steps of views and commits in `photondb-protocol` with the root and the calls of this server.

use std::collections::BTreeSet;
use std::ops::DerefMut;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, GroupId, TableId};
use photondb_catalog::{ServerId, stored_partitions, stored_version};
use photondb_protocol::leader::Reads;
use photondb_protocol::session::{GroupRead, Keeping, Part, PinRequest, Reply, Session, Shared};
use photondb_protocol::{BarrierRequest, CommitId, Cut, Decisions, Preparation, Vote, encoded};
use photondb_router::LEADER_TIMEOUT;
use photondb_storage::Snapshot;
use photondb_table::{ByteForm, TableError};

use crate::Result;
use crate::blocking::now;
use crate::calls::{Call, Target};
use crate::directory::failure;
use crate::environment::Lane;
use crate::message::{CommitRequest, Frame, Freshness, Pinning, Query, ReadReply, ReadRequest, Request};
use crate::peers::{Lease, Peers};

pub(crate) struct ServerSession {
    pub(super) peers: Arc<Peers>,
    /// The term of the root in which its commits are those of the leader.
    root_term: Option<u64>,
    /// `None` if the groups keep nothing.
    lease: Option<Lease>,
}

impl ServerSession {
    /// The session from which views open theirs.
    pub(super) fn origin(peers: &Arc<Peers>, root_term: Option<u64>) -> Self {
        Self { peers: Arc::clone(peers), root_term, lease: None }
    }

    fn id(&self) -> u64 {
        self.lease.as_ref().map_or(0, |lease| lease.id)
    }

    fn call_leaders<T: ByteForm>(
        &self,
        groups: &BTreeSet<GroupId>,
        request: &Request,
    ) -> Vec<Result<(ServerId, T)>> {
        let calls: Vec<_> = groups.iter().map(|group| Call::new(*group, Target::Leader, request)).collect();
        self.peers.call_all(&calls)
    }

    fn results<T: ByteForm>(&self, calls: &[Call]) -> Vec<Result<T>> {
        self.peers.call_all::<T>(calls).into_iter().map(|result| Ok(result?.1)).collect()
    }

    fn read_request(&self, read: &GroupRead<'_, Query>) -> ReadRequest {
        ReadRequest {
            view: self.lease.as_ref().map(|lease| lease.id),
            pinning: read.pin.as_ref().map(pinning),
            table: read.table,
            query: encoded(read.query.unwrap_or(&Query::Nothing)),
        }
    }

    fn read_at_cuts(&self, reads: Vec<GroupRead<'_, Query>>) -> Vec<Result<(ServerId, ReadReply)>> {
        let call = |read: GroupRead<'_, Query>| {
            let request = self.read_request(&read);
            let (cut, decisions) = match read.pin {
                Some(PinRequest { cut: Some(cut), decisions, .. }) => (cut, decisions),
                // A group that is pinned already ignores both.
                _ => (Cut::Newest, Decisions::default()),
            };
            Call::new(read.group, read.target, &Request::ReadAt((request, cut, decisions)))
        };
        self.peers.call_all(&reads.into_iter().map(call).collect::<Vec<_>>())
    }

    fn read_without_cuts(&self, reads: &[GroupRead<'_, Query>]) -> Vec<Result<(ServerId, ReadReply)>> {
        let call = |read: &GroupRead<'_, Query>| {
            Call::new(read.group, read.target, &Request::Read(self.read_request(read)))
        };
        let convert =
            |(server, (index, result))| (server, ReadReply { index, is_in_doubt: false, catalog: 0, result });
        let replies = self.peers.call_all::<(u64, Bytes)>(&reads.iter().map(call).collect::<Vec<_>>());
        replies.into_iter().map(|reply| reply.map(convert)).collect()
    }

    /// With `preparing`, the rows are only prepared.
    fn commit_call(&self, part: Part, preparing: Option<(CommitId, Preparation)>) -> Call {
        let Part { group, keeper, tables, passes_fences } = part;
        let joint = preparing.map(|(commit, _)| commit);
        let request = CommitRequest { view: self.id(), tables, joint, passes_fences };
        let request = match preparing {
            None => Request::Commit(request),
            Some((_, preparation)) => Request::Prepare((request, preparation)),
        };
        Call::new(group, Target::Server(keeper), &request).in_root_term(self.root_term)
    }
}

fn pinning(pin: &PinRequest) -> Pinning {
    let freshness = match pin.cut {
        None => Freshness::Outdated,
        Some(Cut::Reserving(_)) => Freshness::Held,
        Some(_) => Freshness::Current,
    };
    let decided =
        matches!(pin.cut, Some(Cut::AtDecision | Cut::LoggedAtDecision)).then_some(pin.decisions.through);
    Pinning { freshness, decided, catalog: pin.catalog, records_reads: pin.records_reads }
}

/// The parts of a query may read on several threads.
#[derive(Default)]
pub(crate) struct Locked<T>(parking_lot::Mutex<T>);

impl<T: Default> Shared<T> for Locked<T> {
    fn lock(&self) -> impl DerefMut<Target = T> {
        self.0.lock()
    }
}

impl Session for ServerSession {
    type Query = Query;
    /// In its byte form.
    type Output = Bytes;
    type Shared<T: Default> = Locked<T>;

    fn open(&self, keeping: Keeping) -> Self {
        let lease = (keeping == Keeping::States).then(|| self.peers.lease());
        Self { peers: Arc::clone(&self.peers), root_term: self.root_term, lease }
    }

    fn newest_root(&self) -> Arc<dyn Snapshot> {
        self.peers.env.root_snapshot()
    }

    fn newest_catalog(&self) -> u64 {
        self.peers.env.catalog_version()
    }

    fn catalog_in(&self, root: &dyn Snapshot) -> Result<u64> {
        stored_version(root).map_err(failure)
    }

    fn home_in(&self, root: &dyn Snapshot, table: TableId) -> Result<Vec<GroupId>> {
        let home = stored_partitions(root, table).map_err(failure)?;
        Ok(home.iter().flat_map(|home| home.groups()).collect())
    }

    fn ticket(&self) -> u64 {
        SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_micros() as u64)
    }

    async fn catch_up(&self) -> bool {
        self.peers.catch_up_with_root()
    }

    async fn wait_for_root(&self) -> Result<()> {
        let begun = now();
        while !self.peers.catch_up_with_root() {
            TableError::check_cancelled()?;
            if self.peers.is_stopped() || now() - begun > LEADER_TIMEOUT {
                return Err(TableError::unavailable(
                    "Cannot perform read: the cluster has no leader. Run the query again.",
                ));
            }
        }
        Ok(())
    }

    async fn read(&self, reads: Vec<GroupRead<'_, Query>>) -> Vec<Result<(ServerId, Reply<Bytes>)>> {
        let has_cuts = reads.iter().any(|read| read.pin.as_ref().is_some_and(|pin| pin.cut.is_some()));
        let replies = if has_cuts { self.read_at_cuts(reads) } else { self.read_without_cuts(&reads) };
        if let Some(lease) = &self.lease {
            lease.holders.lock().extend(replies.iter().flatten().map(|(server, _)| *server));
        }

        let convert = |(server, ReadReply { index, is_in_doubt, catalog, result })| {
            (server, Reply { index, is_in_doubt, catalog, result })
        };
        replies.into_iter().map(|reply| reply.map(convert)).collect()
    }

    async fn set_barriers(
        &self,
        groups: &BTreeSet<GroupId>,
        catalog: u64,
        request: BarrierRequest,
    ) -> Vec<Result<(ServerId, u64)>> {
        self.call_leaders(groups, &Request::Barrier((self.id(), catalog, request)))
    }

    async fn pause(&self, groups: &BTreeSet<GroupId>) -> Vec<Result<(ServerId, ())>> {
        self.call_leaders(groups, &Request::Pause(self.id()))
    }

    fn end_holds(&self, server: ServerId) {
        self.peers.send(server, Lane::Calls, Frame::EndHolds(self.id()));
    }

    async fn validate(&self, keepers: &[(GroupId, ServerId)], which: Reads) -> Vec<Result<bool>> {
        let request = Request::Validate((self.id(), which == Reads::New));
        let call =
            |&(group, keeper): &(GroupId, ServerId)| Call::new(group, Target::Server(keeper), &request);
        self.results(&keepers.iter().map(call).collect::<Vec<_>>())
    }

    async fn commit(&self, part: Part) -> Result<()> {
        self.results(&[self.commit_call(part, None)]).swap_remove(0)
    }

    async fn prepare(
        &self,
        parts: Vec<Part>,
        commit: CommitId,
        preparation: Preparation,
    ) -> Vec<Result<Vote>> {
        let calls: Vec<_> =
            parts.into_iter().map(|part| self.commit_call(part, Some((commit, preparation)))).collect();
        self.results(&calls)
    }

    fn give_up(&self, broken: BrokenInvariant) -> TableError {
        tracing::error!(%broken, "a query on partitions is given up");
        TableError::unavailable(format!("Cannot perform read: {broken}."))
    }
}

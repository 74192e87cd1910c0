//! Applying committed entries to the engine.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{BrokenInvariant, invariant};
use photondb_storage::{Batch, Engine, LogPosition, Operation, Snapshot, StorageError, TreeId};
use protobuf::Message as _;
use raft::eraftpb::{ConfChange, Entry, EntryType};
use uuid::Uuid;

use crate::error::ReplicaError;
use crate::log::EntryId;
use crate::member::Members;

/// The tree of the replicated engine with the entries below.
const STATE: TreeId = TreeId(1);
/// The key of the last applied entry. It is written in the same batch as the effects of that entry.
const APPLIED: &[u8] = b"applied";
/// The key of the list of servers.
const MEMBERS: &[u8] = b"members";
/// The key of the cluster's id.
const CLUSTER: &[u8] = b"cluster";

/// The id of the cluster to which some data belongs. Clusters that an earlier version has founded have none at first.
pub fn cluster_id(snapshot: &dyn Snapshot) -> Result<Option<Uuid>, StorageError> {
    Ok(snapshot.get(STATE, CLUSTER)?.and_then(|id| Uuid::from_slice(&id).ok()))
}

/// Gives a cluster a new id. `engine` is the replicated one of its leader, or that of the server that founds it.
pub fn assign_cluster_id(engine: &dyn Engine) -> Result<Uuid, StorageError> {
    let (id, mut batch) = (Uuid::new_v4(), Batch::new());
    batch.put(STATE, CLUSTER, id.as_bytes());
    engine.wait_durable(engine.append(batch)?).map(|()| id)
}

/// Whether the data of a server says that it was removed from its cluster.
pub fn is_removed(engine: &dyn Engine, number: u64) -> Result<bool, ReplicaError> {
    Ok(read(engine)?.is_some_and(|(_, members)| members.has_removed(number)))
}

/// Reads the last applied entry and the members. `None` if the engine does not belong to a cluster.
pub(crate) fn read(engine: &dyn Engine) -> Result<Option<(EntryId, Members)>, ReplicaError> {
    let snapshot = engine.snapshot();
    let Some(applied) = read_applied(snapshot.as_ref())? else { return Ok(None) };
    let members = snapshot.get(STATE, MEMBERS)?.unwrap_or_default();
    let members =
        Members::decode(&members).ok_or(ReplicaError::Damaged("the list of members is unreadable"))?;
    Ok(Some((applied, members)))
}

/// Reads the last applied entry. `None` if the engine does not belong to a cluster.
pub(crate) fn read_applied(snapshot: &dyn Snapshot) -> Result<Option<EntryId>, StorageError> {
    let Some(applied) = snapshot.get(STATE, APPLIED)? else { return Ok(None) };
    let detail = "the position of the last replicated change is unreadable";
    let damaged = || StorageError::Corrupt { file: "the data".to_owned(), offset: 0, detail };
    EntryId::decode(&applied).map(Some).ok_or_else(damaged)
}

/// The index of the entry whose application an operation records, if it does.
pub fn applied_index(operation: &Operation) -> Option<u64> {
    match operation {
        Operation::Put { tree: STATE, key, value } if key == APPLIED => Some(EntryId::decode(value)?.index),
        _ => None,
    }
}

/// Writes the state of a new cluster.
pub(crate) fn begin(engine: &dyn Engine, applied: EntryId, members: &Members) -> Result<(), ReplicaError> {
    let mut batch = Batch::new();
    batch.put(STATE, APPLIED, applied.encode());
    batch.put(STATE, MEMBERS, members.encode());
    let position = engine.append(batch)?;
    Ok(engine.wait_durable(position)?)
}

/// An entry that a majority of the servers has stored.
#[derive(Clone, Debug)]
pub struct Committed {
    id: EntryId,
    is_batch: bool,
    data: Bytes,
    proposal: Option<[u8; 16]>,
}

impl Committed {
    /// The size of its batch.
    pub(crate) fn bytes(&self) -> usize {
        self.data.len()
    }
}

impl From<Entry> for Committed {
    fn from(entry: Entry) -> Self {
        Self {
            id: EntryId { index: entry.index, term: entry.term },
            is_batch: entry.entry_type == EntryType::EntryNormal,
            proposal: entry.context.as_ref().try_into().ok(),
            data: entry.data,
        }
    }
}

/// What applying an entry has changed.
#[derive(Clone, Debug)]
pub struct Applied {
    /// The entry.
    pub id: EntryId,
    /// Size of its batch.
    pub bytes: usize,
    /// The position in the log of the engine.
    pub position: LogPosition,
    /// The number with which its batch was proposed.
    pub proposal: Option<[u8; 16]>,
    /// The new list of servers, if the entry has changed it.
    pub members: Option<Members>,
}

impl Applied {
    /// Combines this with what earlier entries have changed.
    pub(crate) fn after(self, earlier: Self) -> Self {
        Self { bytes: self.bytes + earlier.bytes, members: self.members.or(earlier.members), ..self }
    }
}

/// Applies committed entries in their order.
pub struct Applier {
    engine: Arc<dyn Engine>,
    members: Members,
    /// The index of the last applied entry.
    index: u64,
}

impl Applier {
    /// Continues after the last entry that the engine contains.
    pub fn open(engine: Arc<dyn Engine>) -> Result<Self, ReplicaError> {
        let (applied, members) =
            read(engine.as_ref())?.ok_or(ReplicaError::Damaged("the list of members is missing"))?;
        Ok(Self { engine, members, index: applied.index })
    }

    /// Applies the next entry. If that fails, it has changed nothing and can be repeated.
    pub fn apply(&mut self, entry: &Committed) -> Result<Applied, ReplicaError> {
        self.engine.poison().enforce(self.check_is_next(entry.id.index))?;
        self.apply_after_gap(entry)
    }

    fn check_is_next(&self, index: u64) -> Result<(), BrokenInvariant> {
        invariant!(index == self.index + 1, "the applied entry {index} directly follows {}", self.index);
        Ok(())
    }

    /// The same for a repair, which leaves out the changes of members.
    pub(crate) fn apply_after_gap(&mut self, entry: &Committed) -> Result<Applied, ReplicaError> {
        let Committed { id, is_batch, data, proposal } = entry;
        let mut members = None;
        let mut batch = match is_batch {
            true if data.is_empty() => Batch::new(),
            // The server that proposed the batch has checked it. Without its changes, the data of this
            // server would differ from the others.
            true => Batch::unseal(data).ok_or(ReplicaError::Damaged("a replicated change is unreadable"))?,
            false => {
                let change = ConfChange::parse_from_carllerche_bytes(data);
                let change =
                    change.map_err(|_| ReplicaError::Damaged("a change of servers is unreadable"))?;
                let changed = members.insert(self.members.clone());
                changed.change(&change);
                let mut batch = Batch::new();
                batch.put(STATE, MEMBERS, changed.encode());
                batch
            }
        };
        batch.put(STATE, APPLIED, id.encode());
        let position = self.engine.append(batch)?;
        self.index = id.index;
        if let Some(members) = &members {
            self.members.clone_from(members);
        }
        Ok(Applied { id: *id, bytes: data.len(), position, proposal: *proposal, members })
    }
}

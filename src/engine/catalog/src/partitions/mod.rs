//! Which Raft groups have the rows of a table.
//!
//! Users only set `partition` and `shards`. The leader of the cluster compares them with the table's *home*, and takes the
//! [steps](PartitionStep) that lead there. Tables of a database with the same shards share a set of groups,
//! and so do those of different databases once a server has many.

mod automatic;
mod checks;
mod fitting;
mod gathering;
mod regrouping;
mod replicas;
mod servers;
mod steps;

use std::sync::Arc;

use photondb_base::{GroupId, GroupRange, TableId};
use photondb_datum::{Datum, DatumRef};
use photondb_storage::{Snapshot, TreeId};
use photondb_table::{Arrival, PartitionBy, PartitionLayout};

pub use self::automatic::{AutomaticSharding, implied_partition};
pub(crate) use self::automatic::{add_replicas, set_automatic};
pub(crate) use self::checks::{check, check_branch};
pub use self::gathering::{CatalogChange, PartitionedTrees, gather_partitions, gather_rows};
pub use self::regrouping::Regrouping;
pub(crate) use self::replicas::{move_replicas, rebalance};
pub use self::steps::PartitionStep;
pub(crate) use self::steps::{adopt_sets, apply, set_pending};
use crate::codec::FORMAT_VERSION_PARTITIONS;
use crate::command::Edit;
use crate::record::Fields;
use crate::{CatalogError, Index, ServerId, ShardConfig, State, Table, codec};

type Result<T> = std::result::Result<T, CatalogError>;

/// Has an entry once a table has had the setting. Until then, followers need not load the metadata to look for groups.
const MARKER: TreeId = TreeId(14);

/// Whether a table has ever had the setting `partition`.
pub fn may_have_partitions(snapshot: &dyn Snapshot) -> bool {
    !matches!(snapshot.get(MARKER, b"used"), Ok(None))
}

/// The groups that have the rows of a table in a snapshot of the root, if any.
pub fn stored_partitions(
    snapshot: &dyn Snapshot,
    table: photondb_base::TableId,
) -> Result<Option<PartitionLayout>> {
    Ok(codec::get_table(snapshot, table)?.and_then(|table| table.partitioning.layout()))
}

/// The [version](State::version) of the catalog in a snapshot of the root.
pub fn stored_version(snapshot: &dyn Snapshot) -> Result<u64> {
    Ok(crate::load::header(snapshot)?.map_or(0, |state| state.version()))
}

/// The catalog in a snapshot of the root, without what only a running server knows.
pub fn stored_state(snapshot: &dyn Snapshot) -> Result<Option<State>> {
    crate::load::load(snapshot)
}

/// How a table is partitioned, and how it should be.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Partitioning {
    /// The setting `partition`.
    pub by: Option<PartitionBy>,
    /// The number of shards that was asked for, if the table has fewer groups. These shards share the groups in turn.
    pub listed: Option<usize>,
    /// The groups that have its rows. `None` for the root.
    pub home: Option<Arc<GroupSet>>,
    /// The move that is under way.
    pub moving: Option<Move>,
    /// Rises with each change of the table, while it has a home or moves.
    pub version: u64,
    /// The move that has brought it to its home. `None` if it was created there, or if its feeds could not follow.
    pub arrival: Option<Arrival>,
    /// The indexes that the transaction which holds the table has added. Only the groups have them, until it commits.
    pub pending: Vec<Arc<Index>>,
}

/// The groups of a table, one for each shard.
#[derive(Clone, Debug, PartialEq)]
pub struct GroupSet {
    /// What is hashed. Other tables of the same groups may differ in this.
    pub by: PartitionBy,
    /// The id of the first group. The others have the next ones.
    pub first: GroupId,
    /// The servers of each group.
    pub shards: Vec<ShardConfig>,
    /// How often each group was repaired. Replicas from before a repair are void.
    pub epochs: Vec<u64>,
}

/// The copying of a table to another place.
#[derive(Clone, Debug, PartialEq)]
pub struct Move {
    /// `None` for the root.
    pub target: Option<Arc<GroupSet>>,
    /// Distinguishes it from earlier attempts, whose rows the target discards.
    pub attempt: u64,
}

impl GroupSet {
    /// The ids of the groups.
    pub fn groups(&self) -> GroupRange {
        GroupRange::new(self.first, self.shards.len() as u64)
    }

    /// What a table of this version needs to find its rows.
    pub fn layout(&self, version: u64) -> PartitionLayout {
        PartitionLayout {
            by: self.by,
            first: self.first,
            count: self.shards.len() as u64,
            version,
            arrival: None,
        }
    }

    fn record(&self) -> Datum {
        Datum::object([
            ("by", self.by.name().into()),
            ("epochs", Datum::array(self.epochs.iter().map(|epoch| Datum::Number(*epoch as f64)))),
            ("first", Datum::Number(self.first.0 as f64)),
            ("shards", Datum::array(self.shards.iter().map(codec::shard_record))),
        ])
    }

    fn read(record: DatumRef<'_>) -> Result<Arc<Self>> {
        let fields = Fields::of(record);
        let epochs: Vec<_> =
            fields.items("epochs")?.filter_map(|epoch| Some(epoch.as_number()? as u64)).collect();
        let shards: Vec<_> = fields
            .items("shards")?
            .map(|shard| codec::read_shard(&Fields::of(shard)))
            .collect::<Result<_>>()?;
        if shards.is_empty() || shards.len() != epochs.len() {
            return Err(CatalogError::Damaged("epochs"));
        }
        Ok(Arc::new(Self {
            by: read_by(fields.field("by")?)?,
            first: GroupId(fields.whole("first")?),
            shards,
            epochs,
        }))
    }
}

fn read_by(name: DatumRef<'_>) -> Result<PartitionBy> {
    PartitionBy::parse(&name.to_datum()).ok().flatten().ok_or(CatalogError::Damaged("partition"))
}

impl Partitioning {
    /// Whether the table is partitioned, should be, or is on its way.
    pub fn is_used(&self) -> bool {
        self.by.is_some() || self.home.is_some() || self.moving.is_some()
    }

    /// The groups to which it moves.
    pub fn target(&self) -> Option<&Arc<GroupSet>> {
        self.moving.as_ref()?.target.as_ref()
    }

    /// Its home and its target.
    pub fn sets(&self) -> impl Iterator<Item = &Arc<GroupSet>> {
        self.home.iter().chain(self.target())
    }

    /// What is needed to find its rows, unless they are in the root.
    pub fn layout(&self) -> Option<PartitionLayout> {
        self.home.as_ref().map(|home| PartitionLayout { arrival: self.arrival, ..home.layout(self.version) })
    }

    pub(crate) fn record(&self) -> Option<Datum> {
        let arrival = |Arrival { attempt, source }| {
            Datum::object([("attempt", codec::whole(attempt)), ("source", codec::whole(source.0))])
        };
        let pending = || Datum::array(self.pending.iter().map(|index| codec::index_record(index)));
        let fields = || {
            [
                self.arrival.map(|it| ("arrival", arrival(it))),
                self.moving.as_ref().map(|moving| ("attempt", Datum::Number(moving.attempt as f64))),
                self.by.map(|by| ("by", by.name().into())),
                self.home.as_ref().map(|home| ("home", home.record())),
                self.listed.map(|count| ("listed", codec::whole(count as u64))),
                (!self.pending.is_empty()).then(|| ("pending", pending())),
                self.target().map(|target| ("target", target.record())),
                Some(("version", Datum::Number(self.version as f64))),
            ]
        };
        self.is_used().then(|| Datum::object(fields().into_iter().flatten()))
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self> {
        let fields = Fields::of(record);
        let target = fields.find("target").map(GroupSet::read).transpose()?;
        let attempt = fields.find("attempt").map(|_| fields.whole("attempt")).transpose()?;
        let arrival = |record| {
            let fields = Fields::of(record);
            Ok::<_, CatalogError>(Arrival {
                attempt: fields.whole("attempt")?,
                source: GroupId(fields.whole("source")?),
            })
        };
        let mut pending = Vec::new();
        if fields.find("pending").is_some() {
            for record in fields.items("pending")? {
                pending.push(codec::read_index(&Fields::of(record))?.1);
            }
        }

        Ok(Self {
            arrival: fields.find("arrival").map(arrival).transpose()?,
            pending,
            listed: fields
                .find("listed")
                .map(|_| fields.whole("listed"))
                .transpose()?
                .map(|count| count as usize),
            by: fields.find("by").map(read_by).transpose()?,
            home: fields.find("home").map(GroupSet::read).transpose()?,
            moving: attempt.map(|attempt| Move { target, attempt }),
            version: fields.whole("version")?,
        })
    }

    /// Called whenever the table is stored.
    pub(crate) fn note_change(&mut self, state: &State) {
        self.version = if self.sets().next().is_some() { self.version.max(state.version) + 1 } else { 0 };
    }
}

/// Changes the setting `partition`.
pub(crate) fn set(edit: &mut Edit, table: &mut Table, by: Option<PartitionBy>) -> Result<()> {
    table.partitioning.by = by;
    if by.is_some() {
        edit.state.require_format(FORMAT_VERSION_PARTITIONS);
        edit.batch.put(MARKER, b"used", []);
    }
    Ok(())
}

/// Gives a table its shards, after its setting `partition`.
pub(crate) fn set_shards(edit: &mut Edit, table: &mut Table, shards: Vec<ShardConfig>) -> Result<()> {
    crate::placement::check_shards(&shards)?;
    edit.state.fit_shards(table, shards);
    if table.partitioning.listed.is_some() {
        edit.state.require_format(codec::FORMAT_VERSION_SHARED_GROUPS);
    }
    crate::shard_maps::follow_servers(edit, table)
}

impl State {
    /// The tables that are partitioned, should be, or are on their way.
    pub fn partitioned_tables(&self) -> impl Iterator<Item = &Arc<Table>> {
        self.unsettled_tables().filter(|table| table.partitioning.is_used())
    }

    /// Whether the rows of a table are in groups of their own.
    pub fn is_partitioned(&self, table: TableId) -> bool {
        self.is_member && self.table_by_id(table).is_some_and(|table| table.partitioning.home.is_some())
    }

    /// Whether a table of a cluster is not yet in the groups that its settings name.
    pub fn is_moving(&self, table: &Table) -> bool {
        let Partitioning { by, home, moving, .. } = &table.partitioning;
        self.is_member
            && (moving.is_some()
                || home.as_ref().map(|home| (home.by, home.shards.clone()))
                    != by.map(|by| (by, self.wanted_shards(table, &[]))))
    }

    /// Whether the id of a group has been handed out. If no table has it then, it is gone for good.
    pub fn has_allocated(&self, group: GroupId) -> bool {
        group.0 < self.next_tree
    }

    /// The shards of a table without the servers that are gone or `leaving`, unless no voter would remain.
    pub fn wanted_shards(&self, table: &Table, leaving: &[ServerId]) -> Vec<ShardConfig> {
        let stays = |server: &ServerId| self.server_by_id(*server).is_some() && !leaving.contains(server);
        let shards = self.placement(table).into_iter().map(|mut shard| {
            if shard.voting().any(|server| stays(&server)) {
                shard.replicas.retain(stays);
                shard.nonvoting.retain(stays);
            }
            let primary = shard.primary;
            shard.with_primary(primary)
        });
        shards.collect()
    }
}

//! Automatic sharding: the setting with which shards are partitions, and the cluster places their replicas by itself.

use std::sync::Arc;
use std::time::Duration;

use photondb_datum::{Datum, DatumRef};
use photondb_table::PartitionBy;

use super::Result;
use super::checks::{GROUPS_PER_SERVER_MAX, is_root_database};
use super::servers::DEFAULT_REPLICAS;
use crate::catalog::{Applied, CatalogEditor};
use crate::codec::FORMAT_VERSION_ORDINARY_PARTITIONS;
use crate::command::{Command, Edit};
use crate::placement::SHARDS_MAX;
use crate::tables::store;
use crate::{CatalogError, Server, State, Table};

const HEAL_AFTER: &str = "heal_after_secs";
const DEFAULT_SHARDS: &str = "default_shards";
/// A server that restarts or changes its pod is back long before.
const HEAL_AFTER_DEFAULT: Duration = Duration::from_secs(300);
/// After a shorter absence, the other servers may not even have noticed it.
const HEAL_AFTER_SECONDS_MIN: f64 = 5.0;

/// The settings of automatic sharding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AutomaticSharding {
    /// For how long a server must be gone before its replicas are rebuilt on others.
    pub heal_after: Duration,
    /// The partitions of a new table that names no number of shards. With `None`, such a table is in the root.
    pub default_shards: Option<usize>,
}

impl Default for AutomaticSharding {
    fn default() -> Self {
        Self { heal_after: HEAL_AFTER_DEFAULT, default_shards: None }
    }
}

impl AutomaticSharding {
    /// Reads the fields that [`AutomaticSharding::describe`] returns. Missing ones have their defaults. The error is a sentence.
    pub fn parse(fields: &Datum) -> std::result::Result<Self, String> {
        let mut parsed = Self::default();
        for (name, value) in fields.as_object().iter().flat_map(|fields| fields.iter()) {
            match name.as_str() {
                HEAL_AFTER => parsed.heal_after = parse_delay(&value)?,
                DEFAULT_SHARDS if value.is_null() => {}
                DEFAULT_SHARDS => parsed.default_shards = Some(parse_shards(&value)?),
                _ => {
                    return Err(format!(
                        "Unexpected key `{name}`: automatic sharding has `{HEAL_AFTER}` and `{DEFAULT_SHARDS}`."
                    ));
                }
            }
        }
        Ok(parsed)
    }

    /// Its fields in `cluster_config`, and its stored form.
    pub fn describe(self) -> Datum {
        Datum::object([
            (DEFAULT_SHARDS, self.default_shards.map_or(Datum::Null, |count| Datum::Number(count as f64))),
            (HEAL_AFTER, Datum::Number(self.heal_after.as_secs_f64())),
        ])
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self> {
        Self::parse(&record.to_datum()).map_err(|_| CatalogError::Damaged("sharding"))
    }
}

fn parse_delay(value: &Datum) -> std::result::Result<Duration, String> {
    let seconds = value.as_number().filter(|seconds| *seconds >= HEAL_AFTER_SECONDS_MIN);
    seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()).ok_or_else(|| {
        format!(
            "`{HEAL_AFTER}` must be a number of seconds, at least {HEAL_AFTER_SECONDS_MIN}; got {}.",
            value.print()
        )
    })
}

fn parse_shards(value: &Datum) -> std::result::Result<usize, String> {
    let is_valid = |count: &f64| count.fract() == 0.0 && (1.0..=SHARDS_MAX as f64).contains(count);
    value.as_number().filter(is_valid).map(|count| count as usize).ok_or_else(|| {
        format!(
            "`{DEFAULT_SHARDS}` must be null, or a whole number from 1 to {SHARDS_MAX}; got {}.",
            value.print()
        )
    })
}

impl State {
    /// The settings of automatic sharding, if it is on.
    pub fn automatic_sharding(&self) -> Option<AutomaticSharding> {
        self.sharding
    }

    /// The number of partitions for a new table of a database that names none.
    pub fn default_shards(&self, database: &str) -> Option<usize> {
        self.sharding?.default_shards.filter(|_| !is_root_database(database))
    }
}

/// What is hashed if a table is partitioned without naming that.
pub fn implied_partition(is_per_user: bool) -> PartitionBy {
    if is_per_user { PartitionBy::Prefix } else { PartitionBy::Key }
}

impl CatalogEditor<'_> {
    /// Turns automatic sharding on, or off with `None`. Existing tables keep their kind of shards.
    pub fn set_sharding(&self, sharding: Option<AutomaticSharding>) -> Result<Applied<()>> {
        Ok(self.execute(Command::SetSharding(sharding))?.map(|_, _| ()))
    }
}

pub(crate) fn set_automatic(edit: &mut Edit, sharding: Option<AutomaticSharding>) -> Result<()> {
    if sharding.is_some() {
        edit.state.require_format(FORMAT_VERSION_ORDINARY_PARTITIONS);
    }
    let default_shards = |sharding: Option<AutomaticSharding>| sharding?.default_shards;
    if let Some(shards) =
        default_shards(sharding).filter(|new| Some(*new) != default_shards(edit.state.sharding))
    {
        check_default_shards(&edit.state, shards)?;
    }

    edit.state.sharding = sharding;
    Ok(())
}

/// Refuses a default with which no table could be created.
fn check_default_shards(state: &State, shards: usize) -> Result<()> {
    let servers = state.servers().count();
    let shards_max = GROUPS_PER_SERVER_MAX * servers / servers.min(DEFAULT_REPLICAS);
    if shards > shards_max {
        return Err(CatalogError::Partitions(format!(
            "`{DEFAULT_SHARDS}` can be at most {shards_max} in this cluster, because a server can have {GROUPS_PER_SERVER_MAX} Raft groups."
        )));
    }
    Ok(())
}

/// Gives a server that is about to be added a replica of each table that had too few servers for the default.
///
/// Such a table is on all servers. Balancing would otherwise spread its only copy, which any failure would then break.
pub(crate) fn add_replicas(edit: &mut Edit, newcomer: &Server) {
    let state = &edit.state;
    if state.sharding.is_none() || state.servers().count() >= DEFAULT_REPLICAS {
        return;
    }

    let grows = |table: &&Arc<Table>| {
        let is_everywhere = table.shards.iter().all(|shard| {
            shard.replicas.len() < DEFAULT_REPLICAS
                && state.servers().all(|server| shard.replicas.contains(&server.id))
        });
        table.partitioning.by.is_some() && is_everywhere && state.may_store(table, newcomer)
    };
    let tables: Vec<_> = state.tables().filter(grows).cloned().collect();
    for table in tables {
        let mut table = Arc::unwrap_or_clone(table);
        for shard in &mut table.shards {
            shard.replicas.push(newcomer.id);
            shard.sort();
        }
        store(edit, table);
    }
}

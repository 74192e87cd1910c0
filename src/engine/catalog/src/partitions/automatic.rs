//! Automatic sharding: the setting with which the cluster heals, balances and splits partitions by itself.

use std::sync::Arc;
use std::time::Duration;

use photondb_datum::{Datum, DatumRef};
use photondb_table::PartitionBy;

use super::Result;
use super::checks::is_root_database;
use super::servers::DEFAULT_REPLICAS;
use crate::catalog::{Applied, CatalogEditor};
use crate::codec::FORMAT_VERSION_ORDINARY_PARTITIONS;
use crate::command::{Command, Edit};
use crate::placement::SHARDS_MAX;
use crate::tables::store;
use crate::{CatalogError, Server, State, Table};

const HEAL_AFTER: &str = "heal_after_secs";
const DEFAULT_SHARDS: &str = "default_shards";
const SPLIT_ABOVE: &str = "split_above_mb";
/// Healing copies a whole partition, so this limits the time for which a group lacks a replica.
const SPLIT_ABOVE_BYTES_DEFAULT: u64 = 8 << 30;
const MEGABYTE: f64 = (1 << 20) as f64;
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
    /// The average size of its partitions above which a table gets twice as many. With `None`, it never does.
    pub split_above_bytes: Option<u64>,
}

impl Default for AutomaticSharding {
    fn default() -> Self {
        Self {
            heal_after: HEAL_AFTER_DEFAULT,
            default_shards: None,
            split_above_bytes: Some(SPLIT_ABOVE_BYTES_DEFAULT),
        }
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
                SPLIT_ABOVE if value.is_null() => parsed.split_above_bytes = None,
                SPLIT_ABOVE => parsed.split_above_bytes = Some(parse_size(&value)?),
                _ => {
                    return Err(format!(
                        "Unexpected key `{name}`: automatic sharding has `{HEAL_AFTER}`, `{DEFAULT_SHARDS}` and `{SPLIT_ABOVE}`."
                    ));
                }
            }
        }
        Ok(parsed)
    }

    /// Its fields in `cluster_config`.
    pub fn describe(self) -> Datum {
        Datum::object(self.fields())
    }

    /// Its stored form. The last release refuses unknown fields, so the one that it lacks is left out if it has its default.
    pub(crate) fn record(self) -> Datum {
        let is_default = self.split_above_bytes == Some(SPLIT_ABOVE_BYTES_DEFAULT);
        Datum::object(self.fields().into_iter().filter(|(name, _)| *name != SPLIT_ABOVE || !is_default))
    }

    fn fields(self) -> [(&'static str, Datum); 3] {
        [
            (DEFAULT_SHARDS, self.default_shards.map_or(Datum::Null, |count| Datum::Number(count as f64))),
            (HEAL_AFTER, Datum::Number(self.heal_after.as_secs_f64())),
            (
                SPLIT_ABOVE,
                self.split_above_bytes.map_or(Datum::Null, |bytes| Datum::Number(bytes as f64 / MEGABYTE)),
            ),
        ]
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

fn parse_size(value: &Datum) -> std::result::Result<u64, String> {
    let bytes = value.as_number().map(|megabytes| (megabytes * MEGABYTE) as u64);
    bytes.filter(|bytes| *bytes > 0).ok_or_else(|| {
        format!("`{SPLIT_ABOVE}` must be null, or a positive number of megabytes; got {}.", value.print())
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
    /// Turns automatic sharding on, or off with `None`.
    pub fn set_sharding(&self, sharding: Option<AutomaticSharding>) -> Result<Applied<()>> {
        Ok(self.execute(Command::SetSharding(sharding))?.map(|_, _| ()))
    }
}

pub(crate) fn set_automatic(edit: &mut Edit, sharding: Option<AutomaticSharding>) -> Result<()> {
    if sharding.is_some() {
        edit.state.require_format(FORMAT_VERSION_ORDINARY_PARTITIONS);
    }
    if sharding.is_some_and(|sharding| sharding.split_above_bytes != Some(SPLIT_ABOVE_BYTES_DEFAULT)) {
        if !edit.state.is_upgraded() {
            let message = format!("`{SPLIT_ABOVE}` can be set when the upgrade of the cluster is finished.");
            return Err(CatalogError::Partitions(message));
        }
        edit.state.require_format(crate::codec::FORMAT_VERSION_SHARED_GROUPS);
    }

    edit.state.sharding = sharding;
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

//! `reconfigure` and `rebalance`

use std::sync::Arc;

use photondb_catalog::{Permission, Scope, ShardConfig, Table, TableEdit};
use photondb_datum::{Datum, Text};
use photondb_table::PartitionBy;

use super::{Placement, Target, change, described_table, special, system_row};
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::is_true;
use crate::value::Value;

/// Writes the same configuration again, which has no effect.
const RECOMMIT: &str = "_debug_recommit";
/// Repairs shards that have lost some of their replicas.
const ROLL_BACK: &str = "unsafe_rollback";
/// Also erases the documents of shards that have lost all of them, and those of lost cold files.
const ERASE: &str = "unsafe_rollback_or_erase";

const NOT_BROKEN: &str = "This table doesn't need to be repaired.";

/// The effects of a term on tables. For a database without tables, the summary is empty.
#[derive(Default)]
struct Outcome {
    config_changes: Vec<Datum>,
    status_changes: Vec<Datum>,
    count: usize,
    warnings: Vec<Datum>,
}

pub(crate) fn reconfigure(call: &Invocation<'_>) -> Result<Value> {
    let target = Target::of(call, "reconfigure")?;
    let dry_run = call.option_datum("dry_run")?.is_some_and(|dry_run| is_true(&dry_run));
    if let Some(value) = call.option("emergency_repair")? {
        let site = value.site;
        let mode = value.into_datum()?;
        if !mode.is_null() {
            let mode = crate::value::text(&mode).map_err(|error| error.at(site))?;
            return repair(call, &target, &mode, dry_run, site);
        }
    }
    for option in ["shards", "replicas"] {
        if call.option(option)?.is_none() {
            return Err(EvalError::logic(format!("Missing required argument `{option}`.")));
        }
    }
    let placement = Placement::from_options(call)?;
    if target.is_special() {
        return Err(special("configure the tables in it"));
    }
    let tables = target.tables(&call.env.query()?.catalog())?;
    target.check_config(call, &tables)?;
    let catalog = &call.env.query()?.services.catalog;
    let mut outcome = Outcome::default();
    for table in &tables {
        let state = catalog.state();
        let replicas = placement.replicas_or(1);
        let count = placement.shards.unwrap_or(1);
        let partition =
            placement.partition.unwrap_or_else(|| state.partition_for(table, count, replicas.names_tags()));
        let shards = match partition {
            Some(_) => state.place_partitions(table.database, Some(table), count, &replicas)?,
            None => catalog.shards(Some(table), count, &replicas)?,
        };
        outcome.place(call, table, (shards, partition), dry_run)?;
    }
    call.answer(outcome.describe("reconfigured"))
}

fn repair(
    call: &Invocation<'_>,
    target: &Target,
    mode: &Text,
    dry_run: bool,
    site: photondb_reql::TermId,
) -> Result<Value> {
    if ![RECOMMIT, ROLL_BACK, ERASE].contains(&mode.as_str()) {
        return Err(EvalError::logic(
            "`emergency_repair` should be \"unsafe_rollback\" or \"unsafe_rollback_or_erase\"",
        )
        .at(site));
    }
    for option in ["nonvoting_replica_tags", "partition", "primary_replica_tag", "replicas", "shards"] {
        if call.option(option)?.is_some() {
            return Err(EvalError::logic(
                "In emergency repair mode, you can't specify shards, replicas, etc.",
            ));
        }
    }
    if matches!(target, Target::Database(_)) {
        return Err(EvalError::logic(
            "Can't emergency repair an entire database at once; instead you should run `reconfigure()` on each table \
             individually.",
        ));
    }
    if target.is_special() {
        return Err(special("configure the tables in it"));
    }
    let tables = target.tables(&call.env.query()?.catalog())?;
    target.check_config(call, &tables)?;
    let query = call.env.query()?;
    let is_majority_lost = query.catalog().is_majority_lost();
    if is_majority_lost && !dry_run && mode.as_str() != RECOMMIT {
        // It affects all tables.
        query.check_permission(Permission::Config, Scope::Global)?;
        query.services.system_tables.repair_cluster(mode.as_str() == ERASE)?;
        // This database only reads. After this kind of error, the gateway passes the query on to the leader.
        return Err(EvalError::failed(format!(
            "The cluster has a leader again.{}",
            photondb_reql::RUN_AGAIN
        )));
    }
    // Without a majority, all tables are unavailable. Scripts repair each of them, although the first repair is enough.
    let is_affected = is_majority_lost || query.services.system_tables.is_cluster_repaired();
    let mut outcome = Outcome::default();
    for table in &tables {
        let state = query.catalog();
        if state.is_partitioned(table.id) && mode.as_str() != RECOMMIT && !is_majority_lost {
            if !dry_run && state.shares_groups_across_databases(table) {
                query.check_permission(Permission::Config, Scope::Global)?;
            }
            if !query.services.system_tables.repair_partitions(table, mode.as_str() == ERASE, dry_run)?
                && !is_affected
            {
                return Err(EvalError::failed(NOT_BROKEN));
            }
            outcome.place(
                call,
                table,
                (table.for_each_shard(&table.shards), table.partitioning.by),
                dry_run,
            )?;
            continue;
        }
        let is_lost = mode.as_str() != RECOMMIT && query.services.system_tables.has_lost_documents(table)?;
        let shards = match mode.as_str() {
            RECOMMIT => state.listed_shards(table),
            ROLL_BACK if is_lost && table.is_tiered => {
                return Err(EvalError::failed(
                    "Some documents of this table are in lost cold files, or in shards without available replicas. To \
                     continue without them, repeat the repair with `unsafe_rollback_or_erase`. They are lost for good then.",
                ));
            }
            ROLL_BACK if is_lost => {
                return Err(EvalError::failed(
                    "One or more shards of this table have no available replicas. To continue without their documents, \
                     repeat the repair with `unsafe_rollback_or_erase`. They are lost for good then, even if their \
                     servers return.",
                ));
            }
            _ => state
                .repaired_placement(table, query.services.tables.rows_to_place(table.id)?)
                .or_else(|| (is_affected || is_lost).then(|| state.listed_shards(table)))
                .ok_or_else(|| EvalError::failed(NOT_BROKEN))?,
        };
        if is_lost && !dry_run {
            query.services.system_tables.erase_lost_documents(table, &query.principal)?;
        }
        outcome.place(call, table, (shards, table.partitioning.by), dry_run)?;
    }
    call.answer(outcome.describe("repaired"))
}

pub(crate) fn rebalance(call: &Invocation<'_>) -> Result<Value> {
    let target = Target::of(call, "rebalance")?;
    if target.is_special() {
        return Err(special("rebalance the tables in it"));
    }
    let tables = target.tables(&call.env.query()?.catalog())?;
    target.check_config(call, &tables)?;

    let query = call.env.query()?;
    let before = query.catalog();
    let mut outcome = Outcome::default();
    for table in &tables {
        let rebalanced = if before.is_partitioned(table.id) {
            let moving = before.rebalanced_with(table);
            for other in &moving {
                query.check_permission(Permission::Config, Scope::Table(other.database, other.id))?;
            }

            // A cluster that balances by itself has done that already. Scripts for RethinkDB expect the table to be counted.
            !moving.is_empty() || before.automatic_sharding().is_some()
        } else {
            // Nothing has to move. RethinkDB counts a table if it has a document for each shard.
            query.services.tables.rows_to_place(table.id)? >= table.shards.len() as u64
        };

        let old_status = status(call, table)?;
        if rebalanced && before.is_partitioned(table.id) {
            query.wrote(query.edit_catalog().rebalance_table(table.id)?.position);
        }
        outcome.status_changes.push(change(old_status, status_after(call, table, rebalanced)?));
        outcome.count += usize::from(rebalanced);
    }
    call.answer(outcome.describe("rebalanced"))
}

fn status(call: &Invocation<'_>, table: &Table) -> Result<Datum> {
    system_row(call, "table_status", Datum::string(table.id.to_string()), false)?.into_datum()
}

/// The status of a table directly after its shards were changed.
fn status_after(call: &Invocation<'_>, table: &Table, moved: bool) -> Result<Datum> {
    let row = status(call, table)?;
    Ok(match (&row, row.get("status")) {
        (Datum::Object(row), Some(Datum::Object(status))) if moved => {
            let status = status.with(Text::from("all_replicas_ready"), Datum::Bool(false));
            Datum::Object(row.clone().with(Text::from("status"), Datum::Object(status)))
        }
        _ => row,
    })
}

impl Outcome {
    /// Places the shards of a table on other servers, or only describes that.
    fn place(
        &mut self,
        call: &Invocation<'_>,
        table: &Arc<Table>,
        (shards, by): (Vec<ShardConfig>, Option<PartitionBy>),
        dry_run: bool,
    ) -> Result<()> {
        let old = described_table(call, Some(table))?;
        let state = call.env.query()?.catalog();
        let mut planned = Table::clone(table);
        planned.partitioning.by = by;
        state.fit_shards(&mut planned, shards.clone());
        if dry_run {
            self.config_changes.push(change(old, described_table(call, Some(&Arc::new(planned)))?));
            return Ok(());
        }

        let reason = state.whole_copy_reason(&planned);
        self.warnings.extend(reason.map(|reason| Datum::string(format!("Table `{}`: {reason}", table.name))));
        let moved = !ShardConfig::have_same_servers(&state.placement(table), &planned.shards);
        let old_status = status(call, table)?;
        let edit = TableEdit { shards: Some(shards), partition: Some(by), ..TableEdit::default() };
        let applied = call.env.query()?.edit_catalog().configure_table(table.id, edit)?;
        call.env.query()?.wrote(applied.position);
        self.config_changes.push(change(old, described_table(call, applied.outcome.new.as_ref())?));
        self.status_changes.push(change(old_status, status_after(call, table, moved)?));
        self.count += 1;
        Ok(())
    }

    fn describe(self, verb: &str) -> Datum {
        let mut fields = Vec::new();
        if !self.config_changes.is_empty() {
            fields.push(("config_changes", Datum::array(self.config_changes)));
        }
        if !self.status_changes.is_empty() {
            fields.push(("status_changes", Datum::array(self.status_changes)));
        }
        if !fields.is_empty() {
            fields.push((verb, Datum::Number(self.count as f64)));
        }
        if !self.warnings.is_empty() {
            fields.push(("warnings", Datum::array(self.warnings)));
        }
        Datum::object(fields)
    }
}

//! Lets a query read one moment, although its rows are in several Raft groups.

use photondb_exec::StatementTables;
use photondb_sql_exec::FixedKey;
use photondb_sql_tables::access_error;
use photondb_sql_value::Result;
use photondb_table::{PartitionBy, ReadScope};

use super::plans::{Operation, Plan};

impl Plan {
    pub(super) fn uses_partitions(&self) -> bool {
        self.used.iter().any(|used| used.stored.partitioning.home.is_some())
    }

    /// Must precede its run. A write needs no moment, because its commit validates what it has read.
    pub(super) fn take_moment(&self, handle: &StatementTables) -> Result<()> {
        let Operation::Query(query) = &self.operation else { return Ok(()) };
        if !self.uses_partitions() {
            return Ok(());
        }

        // A query of one group neither delays the others, nor needs them.
        if let [used] = &self.used[..]
            && let Some(home) = &used.stored.partitioning.home
            && let Some(fixed) = query.single_scan()
        {
            if fixed == FixedKey::Whole {
                return Ok(());
            }
            let has_one_prefix = fixed == FixedKey::FirstColumn || used.stored.declarations().is_per_user();
            if home.shards.len() == 1 || home.by == PartitionBy::Prefix && has_one_prefix {
                return handle.take_moment(ReadScope::OneGroup).map_err(access_error);
            }
        }

        let tables: Vec<_> = self.used.iter().map(|used| used.stored.id).collect();
        handle.take_moment(ReadScope::Tables(&tables)).map_err(access_error)
    }
}

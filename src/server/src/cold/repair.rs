//! Giving up the documents of lost files, and refusing to lose files that a server still has.

use std::ops::Bound;
use std::path::PathBuf;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{Principal, ServerId, State, Table};
use photondb_table::cold::{ColdError, Depth, Ledger, Losses, StoreLocation};

use super::verification::check_cancelled;
use super::{ColdTier, TierError, WAIT_INTERVAL};

/// Number of lost documents that are erased together.
const ERASED_KEYS: usize = 100_000;

impl ColdTier {
    /// Deletes the documents of a table whose files are missing or damaged, and returns their number. Those in the intact
    /// parts of a damaged file become hot. The caller has checked the permissions.
    pub fn give_up_lost_files(
        &self,
        table: &Table,
        author: &Principal,
        cancel: &Cancel,
    ) -> Result<u64, TierError> {
        let erased = if table.is_tiered { self.erase_lost_documents(table, author, cancel)? } else { 0 };
        // They are built anew, and until then, queries cannot use them and duplicates may go unnoticed.
        while erased > 0 && self.builds_indexes(table.id) {
            check_cancelled(cancel)?;
            std::thread::sleep(WAIT_INTERVAL);
        }
        Ok(erased)
    }

    fn builds_indexes(&self, table: TableId) -> bool {
        let state = self.catalog.state();
        let mut indexes = state.table_by_id(table).into_iter().flat_map(|table| table.indexes.values());
        indexes.any(|index| {
            !index.ready
                && self.shards.index_progress(table, index.id).is_ok_and(|progress| progress.error.is_none())
        })
    }

    fn erase_lost_documents(
        &self,
        table: &Table,
        author: &Principal,
        cancel: &Cancel,
    ) -> Result<u64, TierError> {
        let _definitions = self.definitions.read();
        let _turn = self.wait_for_turn(table.tree, cancel)?;
        let is_cancelled = || cancel.is_cancelled();
        let files = self.files(table.tree, &is_cancelled)?;
        files.subtract_dead_rows()?;
        let losses = self.losses(table.tree, None, cancel)?;
        if losses.is_empty() {
            return Ok(0);
        }
        self.check_lost_everywhere(table, &losses)?;
        self.mover(table, files)?.salvage(&losses)?;
        let mut start = Bound::Unbounded;
        let mut erased = 0;
        loop {
            let keys = files.lost_keys(&losses, start, ERASED_KEYS)?;
            let Some(last) = keys.last() else { break };
            start = Bound::Excluded(last.clone());
            erased += keys.len() as u64;
            drop(self.catalog.edit_as(author).erase_cold_documents(table.id, keys)?);
        }
        files.subtract_dead_rows()?;
        self.engine.wait_durable(self.engine.applied())?;
        self.lost.lock().retain(|(tree, _), _| *tree != table.tree);
        self.problems.lock().remove(&table.tree);
        tracing::warn!(table = %table.name, erased, "documents whose cold files are lost were erased");
        Ok(erased)
    }

    /// A directory in which a table has files, but which does not exist. Its disk may only be unmounted.
    pub fn absent_directory(&self, table: &Table) -> Result<Option<PathBuf>, TierError> {
        let snapshot = self.engine.snapshot();
        for record in Ledger(table.tree).live_files(snapshot.as_ref(), 0) {
            let store = self.storages()?.named(snapshot.as_ref(), &record?.storage)?;
            if let StoreLocation::Directory(path) = store.location()
                && !path.exists()
            {
                return Ok(Some(path.clone()));
            }
        }
        Ok(None)
    }

    /// Fails if a connected member has, or may have, a file that this server lacks.
    fn check_lost_everywhere(&self, table: &Table, losses: &Losses) -> Result<(), TierError> {
        let state = self.catalog.state();
        self.check_members(&state)?;
        let snapshot = self.engine.snapshot();
        let mut numbers = Vec::new();
        for (number, _) in losses.iter().filter(|(_, loss)| loss.rows.is_none()) {
            if let Some(record) = Ledger(table.tree).live_file(snapshot.as_ref(), *number)?
                && self.is_in_directory(snapshot.as_ref(), &record)?
            {
                numbers.push(*number);
            }
        }
        for holders in self.holders(&state, table.tree, &numbers) {
            if let Some(server) = holders.known.first() {
                let name = name_of(&state, *server);
                let advice = "Copy them to a storage root that all servers share";
                return Err(ColdError(format!(
                    "server `{name}` has cold files that the leader lacks. {advice}"
                ))
                .into());
            }
            if let Some(server) = holders.possible.iter().find(|server| state.is_connected(**server)) {
                let name = name_of(&state, *server);
                return Err(
                    ColdError(format!("server `{name}` has not said whether it has the lost files")).into()
                );
            }
        }
        Ok(())
    }

    /// Fails if some members would take the only copy of a file with them. Object stores stay, so only directories count.
    pub fn check_removal(&self, leaving: &[ServerId]) -> Result<(), TierError> {
        let state = self.catalog.state();
        let snapshot = self.engine.snapshot();
        for table in state.tiered_tables() {
            let mut absent = Vec::new();
            for record in Ledger(table.tree).live_files(snapshot.as_ref(), 0) {
                let record = record?;
                let store = self.storages()?.named(snapshot.as_ref(), &record.storage)?;
                if matches!(store.location(), StoreLocation::Directory(_))
                    && store.verify(&record.file, Depth::Footer) != Ok(None)
                {
                    absent.push(record);
                }
            }
            if !absent.is_empty() {
                self.check_members(&state)?;
            }
            let numbers: Vec<u32> = absent.iter().map(|record| record.number).collect();
            for (record, holders) in absent.iter().zip(self.holders(&state, table.tree, &numbers)) {
                let is_kept = holders.known.iter().any(|server| !leaving.contains(server));
                let holder =
                    holders.known.iter().chain(&holders.possible).find(|server| leaving.contains(server));
                let Some(holder) = holder.filter(|_| !is_kept) else { continue };
                return Err(ColdError(format!(
                    "Only server `{}` may have some cold files of the table `{}.{}`, such as `{}` of storage `{}`. Copy them to a `--storage-root` that all servers share. If they are lost, give up their documents with `reconfigure({{emergencyRepair: 'unsafe_rollback_or_erase'}})`.",
                    name_of(&state, *holder),
                    state.database_name(table),
                    table.name,
                    record.file.path,
                    record.storage
                ))
                .into());
            }
        }
        Ok(())
    }
}

fn name_of(state: &State, server: ServerId) -> String {
    state.member(server).map_or_else(|| server.to_string(), |member| member.name.to_string())
}

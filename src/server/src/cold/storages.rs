//! Creating, changing, testing and dropping storages.

use std::path::Path;
use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::{CatalogError, Principal};
use photondb_datum::Text;
use photondb_table::cold::{ColdError, ColdStore, Depth, Ledger, StorageDefinition};

use super::verification::{check_cancelled, summary};
use super::{ColdTier, TierError};

/// The name of a server, and whether it can use a storage.
pub(super) type Reach = (Text, Result<(), ColdError>);

/// The condition of a storage, as one server sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StorageHealth {
    /// The name of the server.
    pub server: Text,
    /// `healthy`, `unreachable` or `damaged`.
    pub status: &'static str,
    /// Why it is not healthy.
    pub error: Option<String>,
}

impl ColdTier {
    /// The directory below which storages of the kind `filesystem` are.
    pub fn storage_root(&self) -> Option<&Path> {
        self.storages().ok()?.root()
    }

    /// Opens a storage that need not be in the catalog. The caller has checked the permissions.
    pub fn open_store(&self, storage: &StorageDefinition) -> Result<Arc<dyn ColdStore>, TierError> {
        Ok(self.storages()?.open(storage)?)
    }

    /// Adds a storage, or replaces the built-in one.
    pub fn create_storage(&self, author: &Principal, storage: StorageDefinition) -> Result<(), TierError> {
        self.check_administrator(author)?;
        let _alone = self.definitions.write();
        if self.catalog.state().defines_storage(&storage.name) {
            return Err(CatalogError::StorageExists(storage.name.to_string()).into());
        }
        self.put_storage(author, storage)
    }

    /// Changes a storage. If it gets another place, its files must have been copied there.
    pub fn alter_storage(&self, author: &Principal, storage: StorageDefinition) -> Result<(), TierError> {
        self.check_administrator(author)?;
        let _alone = self.definitions.write();
        self.definition(&storage.name)?;
        self.put_storage(author, storage)
    }

    /// Removes a storage that no table uses, after deleting the files of dropped tables.
    pub fn drop_storage(&self, author: &Principal, name: &str) -> Result<(), TierError> {
        self.check_administrator(author)?;
        let _alone = self.definitions.write();
        let state = self.catalog.state();
        let has_files = |ledger: Ledger| ledger.has_files_in(self.engine.snapshot().as_ref(), name);
        let ledgers = Ledger::all(self.engine.snapshot().as_ref())?;
        for ledger in ledgers {
            if !has_files(ledger)? {
                continue;
            }
            let files = self.files(ledger.0, &|| false)?;
            let table = state.tiered_tables().find(|table| table.tree == ledger.0);
            if table.is_none() {
                files.retire_all()?;
            }
            self.delete_retired(files)?;
            if has_files(ledger)? {
                let waiting = format!(
                    "Storage `{name}` has files of a dropped table that a query or a server may still read."
                );
                let table = table.ok_or(ColdError(waiting))?;
                let table = format!("{}.{}", state.database_name(table), table.name);
                return Err(CatalogError::StorageInUse { storage: name.to_owned(), table }.into());
            }
        }
        Ok(self.engine.wait_durable(self.catalog.edit_as(author).drop_storage(name)?.position)?)
    }

    /// Writes a probe, lets each server read it, and verifies all files.
    pub fn check_storage(
        &self,
        author: &Principal,
        name: &str,
        cancel: &Cancel,
    ) -> Result<Vec<StorageHealth>, TierError> {
        self.check_administrator(author)?;
        let storage = self.definition(name)?;
        let mut shared = self.shared.lock();
        shared.remove(name);
        let results = self.probe(&self.catalog.state(), &storage);
        drop(shared);
        let is_reached = results.iter().any(|result| result.reach.1.is_ok());
        let of_files = match is_reached.then(|| self.damage_of(name, cancel)) {
            None | Some(Ok(None)) => ("healthy", None),
            Some(Ok(damage)) => ("damaged", damage),
            Some(Err(TierError::Cold(error))) => ("unreachable", Some(error.0)),
            Some(Err(error)) => return Err(error),
        };
        let health = |(server, reached): Reach| {
            let (status, error) =
                reached.map_or_else(|error| ("unreachable", Some(error.0)), |()| of_files.clone());
            StorageHealth { server, status, error }
        };
        Ok(results.into_iter().map(|result| health(result.reach)).collect())
    }

    /// Describes the missing and damaged files of a storage.
    fn damage_of(&self, storage: &str, cancel: &Cancel) -> Result<Option<String>, TierError> {
        let mut losses = Vec::new();
        for table in self.catalog.state().tiered_tables() {
            losses.extend(self.losses(table.tree, Some(storage), cancel)?.into_values());
        }
        Ok(losses.first().map(|first| summary(&first.reason, losses.len())))
    }

    fn definition(&self, name: &str) -> Result<Arc<StorageDefinition>, CatalogError> {
        self.catalog.state().storage(name).cloned().ok_or_else(|| CatalogError::NoStorage(name.to_owned()))
    }

    fn check_administrator(&self, author: &Principal) -> Result<(), TierError> {
        let denied =
            || TierError::Denied("Only `admin` and the roles `dba` and `system` may manage storages.".into());
        self.catalog.state().manages_credentials(author).then_some(()).ok_or_else(denied)
    }

    fn put_storage(&self, author: &Principal, storage: StorageDefinition) -> Result<(), TierError> {
        if let Ok(old) = self.definition(&storage.name) {
            self.check_move(&old, &storage)?;
        }
        Ok(self.engine.wait_durable(self.catalog.edit_as(author).put_storage(storage)?.position)?)
    }

    /// Fails if a storage gets another location that lacks an intact copy of any of its files.
    fn check_move(&self, old: &StorageDefinition, new: &StorageDefinition) -> Result<(), TierError> {
        // The catalog refuses a definition that cannot be opened.
        let Ok(store) = self.open_store(new) else { return Ok(()) };
        if self.open_store(old).is_ok_and(|old| old.location() == store.location()) {
            return Ok(());
        }
        let cancel = Cancel::current().unwrap_or_default();
        let snapshot = self.engine.snapshot();
        for table in self.catalog.state().tiered_tables() {
            for record in Ledger(table.tree).live_files(snapshot.as_ref(), 0) {
                let record = record?;
                check_cancelled(&cancel)?;
                if record.storage != new.name {
                    continue;
                }
                let verified = store.verify(&record.file, Depth::Content);
                if let Some(error) = verified.map_or_else(Some, |loss| loss.map(|loss| loss.reason)) {
                    let name = &new.name;
                    return Err(ColdError(format!(
                        "Storage `{name}` has files, which must be copied to its new path first: {error}"
                    ))
                    .into());
                }
            }
        }
        Ok(())
    }
}

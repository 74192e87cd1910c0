//! A transaction with definitions. It calls its branch and its fork in the same order as a session of SQL.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexKind, Scheduler, TableId};
use photondb_catalog::{
    BranchSavepoint, Catalog, CatalogBranch, CatalogError, Command, IndexOptions, Principal, Table,
    TableOptions,
};
use photondb_table::{RebaseError, Savepoint, Shards, TableError, Transaction};

use super::rows::{Model, deletion, document, upsert};
use super::{DATABASE, Result, ensure, without_waiting};

pub(super) struct Session {
    branch: CatalogBranch,
    fork: Transaction,
    /// The tables that it has locked, as it should see them.
    pub(super) tables: BTreeMap<String, Model>,
    pub(super) savepoints: Vec<Point>,
}

#[derive(Clone)]
pub(super) struct Point {
    definitions: BranchSavepoint,
    rows: Savepoint,
    tables: BTreeMap<String, Model>,
}

impl Session {
    pub(super) fn begin(catalog: &Arc<Catalog>) -> Self {
        let branch = CatalogBranch::new(catalog);
        let fork = Arc::clone(branch.tables()).begin().expect("local tables have transactions");
        Self { branch, fork, tables: BTreeMap::new(), savepoints: Vec::new() }
    }

    /// Moves to the newest definitions and rows. Returns false if its own rows violate a new unique index.
    fn try_advance(&mut self) -> Result<bool> {
        self.branch.refresh()?;
        match self.fork.rebase(Some(self.branch.tables()), false) {
            Ok(next) => self.fork = next,
            Err(RebaseError::Refused(..)) => return Ok(false),
            Err(error) => return Err(format!("a transaction cannot go on: {error:?}").into()),
        }
        Ok(true)
    }

    pub(super) fn advance(&mut self) -> Result<()> {
        ensure(self.try_advance()?, || "rows that were accepted are refused later".to_owned())
    }

    pub(super) fn point(&self) -> Point {
        Point {
            definitions: self.branch.savepoint(),
            rows: self.fork.savepoint(),
            tables: self.tables.clone(),
        }
    }

    pub(super) fn roll_back_to(&mut self, point: Point) -> Result<()> {
        self.branch.roll_back_to(point.definitions)?;
        self.fork.roll_back_to(point.rows);
        self.tables = point.tables;
        self.advance()
    }

    fn table(&self, name: &str) -> Result<Arc<Table>> {
        Ok(Arc::clone(self.branch.catalog().state().table(DATABASE, name)?))
    }

    fn model(&mut self, name: &str) -> &mut Model {
        self.tables.get_mut(name).expect("a statement locks its table first")
    }

    /// No other session has locked the table, so none may still hold it.
    fn hold(&mut self, name: &str) -> Result<TableId> {
        let id = self.table(name)?.id;
        without_waiting("a definition", || self.branch.hold(&[id]))?;
        self.advance().map(|()| id)
    }

    /// Returns whether the row was accepted.
    pub(super) fn put(&mut self, name: &str, key: u32, value: u32) -> Result<bool> {
        let summary = self.fork.write(upsert(self.table(name)?.id, vec![document(key, value)]))?;
        let is_accepted = summary.errors == 0;

        let model = self.model(name);
        ensure(is_accepted != model.refuses(key, value), || {
            format!(
                "a unique index of {name} does not hold: {model:?} answers {key} with {value} by {summary:?}"
            )
        })?;
        model.rows.extend(is_accepted.then_some((key, value)));
        Ok(is_accepted)
    }

    pub(super) fn delete(&mut self, name: &str, key: u32) -> Result<()> {
        let summary = self.fork.write(deletion(self.table(name)?.id, key))?;
        let had_row = self.model(name).rows.remove(&key).is_some();
        ensure(summary.deleted == u64::from(had_row), || {
            format!("deleting {key} of {name} gives {summary:?}")
        })
    }

    pub(super) fn create_table(&mut self, name: &str) -> Result<()> {
        drop(self.branch.catalog().edit().create_table(DATABASE, name, TableOptions::default())?);
        self.tables.insert(name.to_owned(), Model::default());
        self.advance()
    }

    /// Returns whether the index was built. If not, the statement has to be undone.
    pub(super) fn create_index(&mut self, name: &str, index: &str, unique: bool) -> Result<bool> {
        let table = self.hold(name)?;
        let kind = IndexKind::Ordered { multi: false, unique };
        let options = IndexOptions { name: index.into(), kind, function: Bytes::new(), query: index.into() };
        let id = self.branch.catalog().edit().create_index(table, options)?.outcome.id;
        Scheduler::current().finish_jobs();

        let progress = self.branch.tables().index_progress(table, id)?;
        let is_built = progress.ready && self.try_advance()?;
        let model = self.model(name);
        ensure(is_built != (unique && model.has_duplicates()), || {
            format!("the build of {index} on {name} with {model:?} ends with {progress:?}")
        })?;
        model.indexes.insert(index.to_owned(), unique);
        Ok(is_built)
    }

    pub(super) fn drop_index(&mut self, name: &str) -> Result<()> {
        let table = self.hold(name)?;
        if let Some((index, _)) = self.model(name).indexes.pop_first() {
            drop(self.branch.catalog().edit().drop_index(table, &index)?);
        }
        self.advance()
    }

    /// Replaces a table by a copy without indexes, as a change of its primary key does.
    pub(super) fn rewrite(&mut self, name: &str) -> Result<()> {
        self.hold(name)?;
        let original = self.table(name)?;
        let catalog = Arc::clone(self.branch.catalog());
        let id = catalog.new_table_id();
        let options = TableOptions {
            partition: original.partitioning.by,
            placement: Some(original.shards.clone()),
            ..TableOptions::default()
        };
        catalog.edit().stage_table(id, DATABASE, options, Some(original.id))?;

        let model = self.model(name);
        *model = Model { stored_rows: model.rows.clone(), rows: model.rows.clone(), ..Model::default() };
        let documents = model.rows.iter().map(|(key, value)| document(*key, *value)).collect();
        self.branch.tables().write(upsert(id, documents))?;

        let publish = Command::PublishTable { id, name: name.into(), replaced: Some(original.id) };
        catalog.edit().execute_all(vec![publish])?;
        self.advance()
    }

    /// Returns the tables as others should see them from now on.
    pub(super) fn commit(mut self) -> Result<BTreeMap<String, Model>> {
        self.advance()?;
        if self.branch.has_changes() {
            without_waiting("a commit", || self.branch.commit(&Principal::embedded_admin(), &self.fork))?;
        } else {
            without_waiting("a commit", || self.fork.commit().map_err(CatalogError::from))?;
            self.branch.abandon();
        }

        self.tables.values_mut().for_each(|model| model.stored_rows = model.rows.clone());
        Ok(self.tables)
    }

    pub(super) fn roll_back(self) {
        self.branch.abandon();
    }

    /// Checks that the groups have each index that it relies on, and that the root has none of their rows.
    pub(super) fn check(
        &self,
        stored: &Catalog,
        root_rows: impl Fn(&Table) -> Result<u64, TableError>,
    ) -> Result<()> {
        let state = stored.state();
        for name in self.tables.keys() {
            let own = self.table(name)?;
            if own.partitioning.by.is_none() {
                continue;
            }
            ensure(root_rows(&own)? == 0, || {
                format!("rows of the partitioned table {name} are in the root")
            })?;

            let served = state.table_by_id(own.id).ok_or_else(|| format!("{name} has no groups"))?;
            for index in own.indexes.values() {
                let mut in_groups = served.indexes.values().chain(&served.partitioning.pending);
                ensure(in_groups.any(|known| known.id == index.id), || {
                    format!("the index {} of an open transaction was withdrawn from {name}", index.name)
                })?;
            }
        }
        Ok(())
    }
}

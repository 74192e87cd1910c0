//! Staged tables, which are filled before anyone can see them.
//!
//! A staged table has a name that no query can use. One command gives it its real name, perhaps in the place of another
//! table. Until then nothing depends on it, so after a crash or a failover it is simply dropped.

use photondb_base::{DatabaseId, IndexId, TableId};
use photondb_datum::Text;
use photondb_table::{TableError, Tables};

use crate::catalog::{Catalog, CatalogEditor};
use crate::command::{Command, Edit, TableChoice};
use crate::error::CatalogError;
use crate::model::Table;
use crate::names::check_sql_table_name;
use crate::permissions::Scope;
use crate::rules::Rules;

use crate::tables::{self, TableEdit, TableOptions};
use crate::{users, views};

type Result<T> = std::result::Result<T, CatalogError>;

/// Begins the names of staged tables, and no valid name.
const PREFIX: char = '~';

pub(crate) fn is_staged(name: &str) -> bool {
    name.starts_with(PREFIX)
}

impl CatalogEditor<'_> {
    /// Creates a staged table, which may be the copy of an `original`. The caller must [publish](Command::PublishTable) or drop it.
    ///
    /// The copy of a partitioned table is in its groups when this returns, also in a branch, so its rows never reach the root.
    pub fn stage_table(
        &self,
        id: TableId,
        database: &str,
        options: TableOptions,
        original: Option<TableId>,
    ) -> Result<()> {
        let stays_partitioned = options.partition.is_some();
        let creation = |database| Command::CreateTable {
            id,
            database,
            name: format!("{PREFIX}{id}").into(),
            options: Box::new(options),
            expiry: IndexId(id.0),
            rollups: Vec::new(),
        };

        let pending = self.catalog.pending.as_ref();
        let stored = pending.map_or_else(|| self.catalog.state(), |pending| pending.base());
        let partitioned = original.filter(|original| stays_partitioned && stored.is_partitioned(*original));
        let Some(original) = partitioned.and_then(|original| stored.table_by_id(original)) else {
            return self.execute(creation(database.into())).map(drop);
        };

        // A branch may know the database by another name, or have moved the original.
        let creation = creation(stored.database_name(original));
        match pending {
            Some(pending) => pending.stage(self.catalog, id, creation)?,
            None => drop(self.execute(creation)?),
        }
        if self.catalog.state().is_partitioned(id) {
            return Ok(());
        }

        // If this fails, the end of the branch or the next leader drops it.
        drop(self.drop_table_by_id(id));
        TableError::check_cancelled()?;
        Err(TableError::unavailable("The partitions for a copy of the table are not available.").into())
    }
}

impl Catalog {
    /// The open tables that follow this metadata.
    pub fn tables(&self) -> &dyn Tables {
        self.tables.as_ref()
    }

    /// Drops the staged tables that a stopped server or a former leader has left.
    pub(crate) fn drop_staged_tables(&self) {
        let state = self.state();
        for entry in state.tables.unsettled().filter(|entry| is_staged(&entry.name)) {
            if let Err(error) = self.edit().drop_table_by_id(entry.id) {
                tracing::warn!(table = %entry.id, %error, "an unfinished copy of a table stays until a restart");
            }
        }
    }
}

/// Gives a staged table its name. It inherits the grants, the rules, the write hook, the expiry, the timers, the flush policy,
/// the merge rules, `graphql` and the views of the table that it replaces. A change log begins anew.
pub(crate) fn publish(edit: &mut Edit, id: TableId, name: Text, replaced: Option<TableId>) -> Result<()> {
    check_sql_table_name(&name)?;
    let find = |edit: &Edit, id| edit.state.table_by_id(id).cloned().ok_or(CatalogError::TableGone);
    let mut table = Table { name, ..Table::clone(&*find(edit, id)?) };
    let mut settings = TableEdit::default();
    let mut dependents = Vec::new();
    if let Some(old) = replaced.map(|old| find(edit, old)).transpose()? {
        dependents = views::take_dependents(edit, &old)?;
        copy_grants(edit, old.database, old.id, id);
        tables::remove(edit, &TableChoice::Id(old.id))?;
        table.database = old.database;
        table.inherit_former_columns(&old);
        table.write_hook.clone_from(&old.write_hook);
        table.graphql.clone_from(&old.graphql);
        if table.shards == old.shards {
            table.partitioning.listed = old.partitioning.listed;
        }
        table.durability = old.durability;
        table.write_acks = old.write_acks;
        table.data = old.data.clone();
        settings.cold = Some(table.cold.clone().or_else(|| old.cold.clone()));
        settings.sync.change_log = Some(old.sync.retention());
        settings.sync.merge = Some(old.sync.merge.clone());
        settings.ttl = Some(old.expiry.as_ref().map(|expiry| expiry.ttl.clone()));
        settings.timers.rule = Some(old.timers.rule.clone());
        settings.timers.is_paused = Some(old.timers.is_paused);
        let rules =
            old.rules.as_ref().map(|stored| Rules::parse(&stored.rules.describe(), &table.primary_key));
        settings.rules = rules.transpose().map_err(|error| CatalogError::Declarations(error.to_string()))?;
    }
    let database = edit.state.database_name(&table);
    if edit.state.table(&database, &table.name).is_ok() {
        return Err(tables::exists(&database, &table.name));
    }
    tables::store(edit, table);
    tables::configure(edit, id, settings, IndexId(id.0), &[], 0)?;
    for mut view in dependents {
        view.inputs.iter_mut().filter(|input| Some(input.0) == replaced).for_each(|input| input.0 = id);
        views::add(edit, &view)?;
    }
    Ok(())
}

fn copy_grants(edit: &mut Edit, database: DatabaseId, from: TableId, to: TableId) {
    users::edit_grants(edit, |grants| {
        let granted = grants.at(Scope::Table(database, from));
        grants.set(Scope::Table(database, to), granted);
        !granted.is_empty()
    });
}

//! The links that foreign keys make between tables, and the changes that declarations prevent.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_table::{DeclarationLayout, ForeignKey, Referrer};

use super::{Result, invalid};
use crate::codec::FORMAT_VERSION_DECLARATIONS;
use crate::command::Edit;
use crate::model::Table;
use crate::rollup_targets::{named, writer_of};
use crate::state::State;
use crate::tables;

/// Updates the referrers of all tables whose foreign keys, or the names of whose referring tables, a command has changed.
pub(crate) fn link(old: &State, edit: &mut Edit) {
    if edit.state.format_version < FORMAT_VERSION_DECLARATIONS {
        return;
    }
    let mut changes = Vec::new();
    for (before, after) in old.changed_tables(&edit.state) {
        let (former, now) = (referrers_from(before), referrers_from(after));
        if let Some(table) = before.or(after).filter(|_| former != now) {
            let targets: BTreeSet<TableId> =
                former.iter().chain(&now).map(|referrer| referrer.key.table).collect();
            changes.push((table.id, targets, now));
        }
    }
    for (source, targets, referrers) in changes {
        for id in targets {
            let Some(mut target) = edit.state.table_by_id(id).map(|target| Table::clone(target)) else {
                continue;
            };
            target.change_declared(|layout| {
                layout.referrers.retain(|referrer| referrer.table != source);
                layout
                    .referrers
                    .extend(referrers.iter().filter(|referrer| referrer.key.table == id).cloned());
            });
            tables::store(edit, target);
        }
    }
}

/// The foreign keys of a table, each once.
fn referrers_from(table: Option<&Arc<Table>>) -> Vec<Referrer> {
    let Some(table) = table else { return Vec::new() };
    let mut referrers: Vec<Referrer> = Vec::new();
    for key in table.declared.iter().flat_map(|declared| declared.foreign_keys()) {
        // Until a change of its actions is confirmed, the current ones apply.
        let is_same = |known: &ForeignKey| {
            (known.table, &known.columns, &known.references) == (key.table, &key.columns, &key.references)
        };
        if !referrers.iter().any(|known| is_same(&known.key)) {
            referrers.push(Referrer { table: table.id, table_name: table.name.clone(), key: key.clone() });
        }
    }
    referrers
}

impl State {
    /// Whether the metadata has a format in which tables can have triggers.
    pub fn may_have_triggers(&self) -> bool {
        self.format_version >= crate::codec::FORMAT_VERSION_ROUTINES
    }

    /// Whether a write to a table can need SQL for triggers or constraints: its own, or those of a table that the actions of foreign keys reach.
    pub fn may_fire_triggers(&self, table: &Table) -> bool {
        if !self.may_have_triggers() || table.sync.is_replica {
            return false;
        }

        let mut reached = vec![table.id];
        let mut next = 0;
        while let Some(id) = reached.get(next) {
            next += 1;
            let Some(declared) = self.table_by_id(*id).and_then(|table| table.declared.as_ref()) else {
                continue;
            };
            if declared.runs_sql() {
                return true;
            }
            for referrer in &declared.referrers {
                let actions = [referrer.key.on_delete, referrer.key.on_update];
                if actions != [photondb_table::ReferentialAction::Restrict; 2]
                    && !reached.contains(&referrer.table)
                {
                    reached.push(referrer.table);
                }
            }
        }
        false
    }
}

/// Checks the tables that a command has changed against all declarations.
pub(crate) fn check(old: &State, new: &State) -> Result<()> {
    if new.format_version < FORMAT_VERSION_DECLARATIONS {
        return Ok(());
    }
    for (before, after) in old.changed_tables(new) {
        let Some(table) = after else {
            before.map_or(Ok(()), |dropped| check_dropped(new, dropped))?;
            continue;
        };
        for rollup in &table.rollups {
            let target = named(new, table.database, &rollup.rule.into)?;
            target
                .filter(|target| target.declared.as_ref().is_some_and(|declared| declared.concerns_writes()))
                .map_or(Ok(()), |target| Err(computed(target)))?;
        }
        let Some(declared) = &table.declared else { continue };
        let is_computed = table.view.is_some() || writer_of(new, table.database, None, &table.name).is_some();
        if is_computed && declared.concerns_writes() {
            return Err(computed(table));
        }
        if let Some(key) = declared.foreign_keys().find(|key| new.table_by_id(key.table).is_none()) {
            return Err(invalid(format!("The table that foreign key `{}` refers to was dropped.", key.name)));
        }
        if let Some(name) = declared.leftovers.iter().find(|name| declared.current.column(name).is_some()) {
            return Err(invalid(format!(
                "Field `{name}` can't be declared until it has been removed from all documents."
            )));
        }
        check_referrers(table, declared)?;
        before.map_or(Ok(()), |before| check_indexes(before, table, declared))?;
    }
    Ok(())
}

fn check_dropped(state: &State, table: &Table) -> Result<()> {
    let mut referrers = table.declared.iter().flat_map(|declared| &declared.referrers);
    let still_refers = |referrer: &&Referrer| {
        referrers_from(state.table_by_id(referrer.table)).iter().any(|other| other.key.table == table.id)
    };
    match referrers.find(still_refers) {
        Some(referrer) => Err(invalid(format!(
            "Table `{}` can't be dropped, because {} refers to it. Remove that key, or drop its table first.",
            table.name,
            described(referrer)
        ))),
        None => Ok(()),
    }
}

fn check_referrers(table: &Table, declared: &DeclarationLayout) -> Result<()> {
    for referrer in &declared.referrers {
        let (name, key) = (&table.name, described(referrer));
        if table.expiry.is_some() {
            return Err(invalid(format!("Table `{name}` can't have a `ttl` while {key} refers to it.")));
        }
        // Keys within a table were checked against their own declarations.
        let columns = &referrer.key.references;
        if referrer.table != table.id
            && !declared.in_force().all(|known| known.is_key(&table.primary_key, columns))
        {
            return Err(invalid(format!(
                "Table `{name}` needs a primary key or one of its `unique_keys` on the columns that {key} refers to."
            )));
        }
    }
    Ok(())
}

/// Fails if a command about indexes has dropped or replaced that of a key.
fn check_indexes(old: &Table, new: &Table, declared: &DeclarationLayout) -> Result<()> {
    if old.proposal != new.proposal || old.declarations() != new.declarations() {
        return Ok(());
    }
    let function = |table: &Table, name| table.indexes.get(name).map(|index| index.function.clone());
    let mut indexes = declared.in_force().flat_map(|declarations| declarations.indexes(&new.primary_key));
    match indexes.find(|index| function(old, index.name) != function(new, index.name)) {
        Some(index) => Err(invalid(format!(
            "Index `{}` belongs to a key of table `{}`. Remove that from `{}` first.",
            index.name,
            new.name,
            if index.is_unique { "unique_keys" } else { "foreign_keys" }
        ))),
        None => Ok(()),
    }
}

fn described(referrer: &Referrer) -> String {
    format!("foreign key `{}` of table `{}`", referrer.key.name, referrer.table_name)
}

fn computed(table: &Table) -> crate::error::CatalogError {
    invalid(format!(
        "Table `{}` can't contain a view or a rollup, and also have declarations or be referred to by a foreign key.",
        table.name
    ))
}

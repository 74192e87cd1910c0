//! Creating and removing views, and the changes of other tables that they prevent.
//!
//! A command changes the table of a view and all tables that it reads together. The names in its query always stand for
//! these tables, because none of them can be renamed or moved.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::{IndexId, TableId};
use photondb_storage::KeyRange;
use photondb_table::{ViewInput, ViewLayout};

use crate::catalog::{Catalog, new_uuid};
use crate::codec::FORMAT_VERSION_VIEWS;
use crate::command::Edit;
use crate::error::CatalogError;
use crate::model::Table;
use crate::rollup_targets::{named, writer_of};
use crate::state::State;
use crate::tables::{self, TableOptions};
use crate::view::{DependentView, ViewDefinition, ViewRule, ViewRuleError};

type Result<T> = std::result::Result<T, CatalogError>;

impl Catalog {
    /// An unused id for a table.
    pub fn new_table_id(&self) -> TableId {
        TableId(new_uuid(self.random.as_ref()))
    }
}

impl Table {
    /// The views whose source it is.
    pub fn views(&self) -> impl Iterator<Item = &DependentView> {
        self.dependents.iter().filter(|view| view.is_source)
    }

    /// The definition of the view that it contains.
    pub fn view_definition(&self) -> Option<ViewDefinition> {
        let view = self.view.as_ref()?;
        Some(ViewDefinition {
            rule: ViewRule { into: self.name.clone(), query: view.query.clone() },
            target: self.id,
            primary_key: self.primary_key.clone(),
            inputs: view.inputs.iter().map(|input| (input.table, input.indexes.clone())).collect(),
        })
    }
}

/// Sets the views of a stored table. Those that do not change keep their state.
pub(crate) fn set(edit: &mut Edit, source: TableId, views: Vec<ViewDefinition>) -> Result<()> {
    let former: Vec<DependentView> = find(edit, source)?.views().cloned().collect();
    let is_same =
        |old: &DependentView, new: &ViewDefinition| old.rule == new.rule && old.target == new.target;
    for old in former.iter().filter(|old| !views.iter().any(|new| is_same(old, new))) {
        remove(edit, old.target)?;
    }
    for new in views.iter().filter(|new| !former.iter().any(|old| is_same(old, new))) {
        match edit.state.table_by_id(new.target).cloned() {
            None => create_target(edit, source, new)?,
            Some(target) => {
                check_target(edit, &target, new, former.iter().any(|old| old.target == target.id))?
            }
        }
        add(edit, new)?;
    }
    if views.is_empty() {
        return Ok(());
    }
    change(edit, source, |table| {
        table.dependents.sort_by_key(|view| views.iter().position(|new| new.target == view.target));
    })
}

/// Turns a new table into a view, beside the others of its source.
pub(crate) fn start(edit: &mut Edit, view: &ViewDefinition) -> Result<()> {
    let source = find(edit, view.inputs.first().ok_or(CatalogError::TableGone)?.0)?;
    // The setting must stay within its limits.
    let rules = source.views().map(|known| &known.rule).chain([&view.rule]);
    ViewRule::parse_all(&photondb_datum::Datum::array(rules.map(ViewRule::describe)))?;
    add(edit, view)
}

fn create_target(edit: &mut Edit, source: TableId, view: &ViewDefinition) -> Result<()> {
    let source = find(edit, source)?;
    let options = TableOptions { primary_key: view.primary_key.clone(), ..TableOptions::default() };
    let database = edit.state.database_name(&source);
    tables::create(edit, view.target, &database, view.rule.into.clone(), options, IndexId(0), &[])?;
    Ok(())
}

/// Checks an existing table for a view. It may only have rows if these are from the view that is replaced.
fn check_target(edit: &Edit, target: &Table, view: &ViewDefinition, is_replaced: bool) -> Result<()> {
    let name = target.name.to_string();
    if view.inputs.iter().any(|(input, _)| *input == target.id) {
        Err(ViewRuleError::Cycle(name).into())
    } else if target.view.is_some() {
        Err(ViewRuleError::TargetTaken(name).into())
    } else if !is_replaced && edit.engine.snapshot().count(target.tree, &KeyRange::all())? > 0 {
        Err(ViewRuleError::TargetNotEmpty(name).into())
    } else if target.primary_key != view.primary_key {
        Err(ViewRuleError::TargetKey { table: name, key: view.primary_key.to_string() }.into())
    } else {
        Ok(())
    }
}

/// Turns an existing table into a view.
pub(crate) fn add(edit: &mut Edit, view: &ViewDefinition) -> Result<()> {
    let mut inputs = Vec::new();
    for (table, indexes) in &view.inputs {
        let input = find(edit, *table)?;
        for name in indexes.iter().filter(|name| **name != input.primary_key) {
            if !edit.state.index(&input, name)?.kind.is_ordered() {
                return Err(ViewRuleError::IndexKind(name.to_string()).into());
            }
        }
        let notes = edit.new_tree();
        let is_source = inputs.is_empty();
        let dependent = DependentView { rule: view.rule.clone(), target: view.target, notes, is_source };
        change(edit, *table, |table| table.dependents.push(dependent))?;
        inputs.push(ViewInput { table: *table, notes, indexes: indexes.clone() });
    }
    edit.state.require_format(FORMAT_VERSION_VIEWS);
    let layout = ViewLayout { query: view.rule.query.clone(), tree: edit.new_tree(), inputs };
    change(edit, view.target, |table| table.view = Some(layout))
}

/// Turns a view into an ordinary table with the rows that it has.
fn remove(edit: &mut Edit, target: TableId) -> Result<()> {
    let Some(view) = find(edit, target)?.view.clone() else { return Ok(()) };
    edit.batch.drop_tree(view.tree);
    for input in &view.inputs {
        edit.batch.drop_tree(input.notes);
        change(edit, input.table, |table| table.dependents.retain(|view| view.target != target))?;
    }
    change(edit, target, |table| table.view = None)
}

/// Removes the view that a table contains, and those whose source it is, before it is dropped. Fails if a view joins it.
pub(crate) fn detach(edit: &mut Edit, table: &Table) -> Result<()> {
    if let Some(view) = table.dependents.iter().find(|view| !view.is_source) {
        return Err(in_use(&view.rule.into, "the table", &table.name));
    }
    table.views().map(|view| view.target).chain([table.id]).try_for_each(|target| remove(edit, target))
}

/// Removes the views that read a table, and returns their definitions. Their tables keep their rows.
pub(crate) fn take_dependents(edit: &mut Edit, table: &Table) -> Result<Vec<ViewDefinition>> {
    let mut views = Vec::new();
    for dependent in &table.dependents {
        views.extend(find(edit, dependent.target)?.view_definition());
        remove(edit, dependent.target)?;
    }
    Ok(views)
}

/// Computes the views of a table from the start, after its documents have changed without notes.
pub(crate) fn restart(edit: &mut Edit, table: TableId) -> Result<()> {
    let targets: Vec<TableId> = find(edit, table)?.dependents.iter().map(|view| view.target).collect();
    for target in targets.into_iter().chain([table]) {
        if let Some(view) = find(edit, target)?.view_definition() {
            remove(edit, target)?;
            add(edit, &view)?;
        }
    }
    Ok(())
}

/// Checks the tables that a command has changed against all views.
pub(crate) fn check(old: &State, new: &State) -> Result<()> {
    if new.format_version < FORMAT_VERSION_VIEWS {
        return Ok(());
    }
    let mut has_new_paths = false;
    for (before, after) in old.changed_tables(new) {
        let Some(after) = after else { continue };
        check_settings(after)?;
        if let Some(before) = before {
            check_names(new, before, after)?;
        }
        has_new_paths |= before
            .is_none_or(|before| before.view != after.view || before.rollups != after.rollups)
            && (after.view.is_some() || !after.rollups.is_empty());
    }
    if has_new_paths { new.unsettled_tables().try_for_each(|table| check_inputs(new, table)) } else { Ok(()) }
}

fn check_settings(table: &Table) -> Result<()> {
    let has_unique = || table.indexes.values().any(|index| index.kind.is_unique());
    if table.view.is_some() && (table.expiry.is_some() || table.write_hook.is_some() || has_unique()) {
        return Err(ViewRuleError::TargetSetting(table.name.to_string()).into());
    }
    Ok(())
}

/// Fails if a table or an index has lost the name by which a view knows it.
fn check_names(state: &State, old: &Table, new: &Table) -> Result<()> {
    let is_renamed = old.name != new.name || old.database != new.database;
    if is_renamed && new.view.is_some() {
        return Err(in_use(&old.name, "the table", &old.name));
    }
    for dependent in new.dependents.iter().filter(|view| old.dependents.contains(view)) {
        if is_renamed {
            return Err(in_use(&dependent.rule.into, "the table", &old.name));
        }
        let view = state.table_by_id(dependent.target).and_then(|target| target.view.as_ref());
        let inputs = view.iter().flat_map(|view| &view.inputs).filter(|input| input.table == new.id);
        let index = |table: &Table, name| {
            table.indexes.get(name).map(|index| (index.kind.clone(), index.function.clone()))
        };
        let mut names = inputs.flat_map(|input| &input.indexes);
        if let Some(name) = names.find(|name| index(old, *name) != index(new, *name)) {
            return Err(in_use(&dependent.rule.into, "the index", name));
        }
    }
    Ok(())
}

/// If a table is a view, checks what it reads, and that nothing else writes to it.
fn check_inputs(state: &State, table: &Table) -> Result<()> {
    let Some(view) = &table.view else { return Ok(()) };
    let name = || table.name.to_string();
    if writer_of(state, table.database, None, &table.name).is_some() {
        return Err(ViewRuleError::TargetTaken(name()).into());
    }
    let (mut reached, mut next) = (BTreeSet::new(), vec![table.id]);
    while let Some(id) = next.pop() {
        let Some(current) = state.table_by_id(id).filter(|_| reached.insert(id)) else { continue };
        next.extend(current.dependents.iter().map(|view| view.target));
        for rollup in &current.rollups {
            next.extend(named(state, current.database, &rollup.rule.into)?.map(|target| target.id));
        }
    }
    if view.inputs.iter().any(|input| reached.contains(&input.table)) {
        return Err(ViewRuleError::Cycle(name()).into());
    }
    let is_view =
        |input: &ViewInput| state.table_by_id(input.table).is_some_and(|input| input.view.is_some());
    if view.inputs.len() > 1 && view.inputs.iter().any(is_view) {
        return Err(ViewRuleError::JoinedView(name()).into());
    }
    Ok(())
}

fn in_use(view: &str, kind: &str, name: &str) -> CatalogError {
    ViewRuleError::InUse { view: view.to_owned(), what: format!("{kind} `{name}`") }.into()
}

fn find(edit: &Edit, table: TableId) -> Result<Arc<Table>> {
    edit.state.table_by_id(table).cloned().ok_or(CatalogError::TableGone)
}

fn change(edit: &mut Edit, id: TableId, change: impl FnOnce(&mut Table)) -> Result<()> {
    let mut table = Table::clone(&*find(edit, id)?);
    change(&mut table);
    tables::store(edit, table);
    Ok(())
}

//! `CREATE`, `ALTER` and `DROP TRIGGER`, and enabling and disabling triggers.

use std::sync::Arc;

use photondb_catalog::{AUTH_DATABASE, Permission, Principal, Scope, State, Table, is_temporary_database};
use photondb_sql_plan::ast::{self, AlterTableOperation as Operation};
use photondb_sql_plan::procedural::parse_condition;
use photondb_sql_plan::{
    ObjectName, RoutineType, TableName, Timing, Trigger, TriggerChange, TriggerEvent, TriggerState,
    VectorTrigger, identifier,
};
use photondb_sql_value::{Error, Result, SqlState};

use crate::change::Change;
use crate::describe::{describe, table_oid};
use crate::draft::repeated_column;
use crate::lookup::{RelationKind, skippable};
use crate::notes::Notes;
use crate::routines::{check_execute, relative};

fn no_trigger(table: &Table, name: &str) -> Error {
    Error::new(
        SqlState::UNDEFINED_OBJECT,
        format!("trigger \"{name}\" for table \"{}\" does not exist", table.name),
    )
}

fn check_unused(table: &Table, triggers: &[Trigger], name: &str) -> Result<()> {
    if triggers.iter().all(|trigger| trigger.name != name) {
        return Ok(());
    }
    let message = format!("trigger \"{name}\" for relation \"{}\" already exists", table.name);
    Err(Error::new(SqlState::DUPLICATE_OBJECT, message))
}

/// Finds the function of a new trigger, and returns its name as the table stores it.
fn trigger_function(
    change: &Change<'_>,
    table: &Table,
    name: &TableName,
    trigger: &Trigger,
) -> Result<ObjectName> {
    let host = change.host;
    let state = change.state;
    let routines = host.schema().routines(None, name);
    let Some(routine) = routines.iter().find(|routine| routine.inputs().next().is_none()) else {
        return built_in_function(&describe(state, table, &[]), name, trigger);
    };
    if routine.result != RoutineType::Trigger {
        let message = format!("function {name} must return type trigger");
        return Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    }
    check_execute(state, host.principal(), routine)?;

    let database = state.database_name(table);
    let function = ObjectName { database: routine.place.database.clone(), name: routine.place.name.clone() };
    Ok(if is_temporary_database(&database) { function } else { relative(state, &database, function) })
}

fn built_in_function(
    table: &photondb_sql_plan::Table,
    name: &TableName,
    trigger: &Trigger,
) -> Result<ObjectName> {
    let Some(function) = ObjectName::of_built_in(name) else {
        if name.name == "suppress_redundant_updates_trigger" {
            return Err(Error::unsupported(format!("the trigger function {name}()"))
                .with_hint("Write it in PL/pgSQL."));
        }
        return Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("function {name}() does not exist")));
    };
    // Earlier versions could not run it, but they cannot have a column for its vector either.
    VectorTrigger::new(&Trigger { function: function.clone(), ..trigger.clone() }, table)?;
    Ok(function)
}

pub(super) fn create(
    change: &mut Change<'_>,
    table: &TableName,
    function: &TableName,
    trigger: &Trigger,
    replaces: bool,
) -> Result<()> {
    let (host, state) = (change.host, change.state);
    let table = change.lookup().any_relation(table)?;
    if RelationKind::from_table(&table) == RelationKind::View {
        return Err(Error::unsupported("a trigger on a view"));
    }
    RelationKind::Table.check(&table)?;
    change.lookup().require(&table, &[Permission::Config])?;
    if trigger.old_table.is_some() || trigger.new_table.is_some() {
        check_transition_tables(state, &table)?;
    }
    // Logins rely on their writes being stored as they are, and no file of a schema describes these tables.
    if state.database_name(&table) == *AUTH_DATABASE {
        return Err(Error::unsupported("a trigger on a table with credentials").with_hint(
            "Let the application call a function after each login, which adds the rows for current_user().",
        ));
    }

    let author = author(state, host.principal(), &table)?;
    let function = trigger_function(change, &table, function, trigger)?;
    if let Some(condition) = &trigger.condition {
        let described = describe(state, &table, &[]);
        check_rows_of_condition(trigger, condition)?;
        check_generated_in_condition(trigger, condition, &described)?;
    }

    let draft = change.alter(&table)?;
    for (position, column) in trigger.columns.iter().enumerate() {
        draft.position(column)?;
        if trigger.columns[..position].contains(column) {
            return Err(repeated_column(column));
        }
    }

    let mut condition = trigger.condition.clone();
    if let Some(text) = &mut condition
        && let Ok(written) = photondb_sql_plan::parse_expression(text)
        && let absolute = draft.with_bound_calls(&draft.absolute(&written))?
        && absolute != written
    {
        *text = absolute.to_string();
    }

    if let Some(condition) = &condition {
        host.check_condition(&describe(state, &table, &[]), condition)?;
    }

    let triggers = &mut draft.notes.triggers;
    let comment = triggers.iter().find(|old| old.name == trigger.name).and_then(|old| old.comment.clone());
    triggers.retain(|old| !replaces || old.name != trigger.name);
    check_unused(&table, triggers, &trigger.name)?;
    triggers.push(Trigger { function, author, comment, condition, ..trigger.clone() });
    triggers.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(())
}

/// The [author](Trigger::author) of a new trigger.
fn author(state: &State, principal: &Principal, table: &Table) -> Result<Option<String>> {
    if state.has_all_permissions(principal) {
        return Ok(None);
    }
    if state.is_upgraded() {
        return Ok(Some(principal.user().to_string()));
    }

    // An earlier version would lose the name. A trigger without one counts as that of the table's owner.
    let owner = state.owner_of(Scope::Table(table.database, table.id));
    if owner.is_some_and(|owner| owner.name == *principal.user()) {
        return Ok(None);
    }
    Err(Error::unsupported("a trigger on the table of another user during an upgrade").with_hint(
        "Finish the upgrade of all servers first, or let its owner or an administrator create the trigger.",
    ))
}

fn check_transition_tables(state: &State, table: &Table) -> Result<()> {
    // An earlier version would run the trigger without them.
    if !state.is_upgraded() {
        return Err(Error::unsupported("a trigger with transition tables during an upgrade")
            .with_hint("Finish the upgrade of all servers first."));
    }
    if table.declarations().columns.is_empty() {
        return Err(Error::unsupported(
            "a trigger with transition tables on a table without declared columns",
        )
        .with_hint("Declare the columns that it reads, or use FOR EACH ROW with NEW and OLD."));
    }
    Ok(())
}

/// Fails if a condition reads a version of the row that its trigger does not always have.
fn check_rows_of_condition(trigger: &Trigger, condition: &str) -> Result<()> {
    let names = parse_condition(condition)?.names;
    for (row, event) in [("old", TriggerEvent::Insert), ("new", TriggerEvent::Delete)] {
        let is_missing = !trigger.is_for_rows || trigger.events.contains(&event);
        if is_missing && names.iter().any(|name| name.path[0] == row) {
            let kind = if trigger.is_for_rows { event.keyword() } else { "statement" };
            let message =
                format!("{kind} trigger's WHEN condition cannot reference {} values", row.to_uppercase());
            return Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
        }
    }
    Ok(())
}

/// Generated columns are only computed after the triggers before a row.
fn check_generated_in_condition(
    trigger: &Trigger,
    condition: &str,
    table: &photondb_sql_plan::Table,
) -> Result<()> {
    let generated = || table.columns.iter().filter(|column| column.generated.is_some());
    let reads_generated = |path: &[String]| match path {
        [row] => row == "new" && generated().next().is_some(),
        [row, field, ..] => row == "new" && generated().any(|column| column.name == *field),
        [] => false,
    };
    if trigger.timing == Timing::Before
        && parse_condition(condition)?.names.iter().any(|name| reads_generated(&name.path))
    {
        let message = "BEFORE trigger's WHEN condition cannot reference NEW generated columns";
        return Err(Error::new(SqlState::INVALID_OBJECT_DEFINITION, message));
    }
    Ok(())
}

pub(super) fn alter(
    change: &mut Change<'_>,
    table: &TableName,
    name: &str,
    edit: &TriggerChange,
) -> Result<()> {
    let find = |table: Arc<Table>| {
        let position = Notes::read(&table).triggers.iter().position(|trigger| trigger.name == name);
        position.ok_or_else(|| no_trigger(&table, name)).map(|position| (table, position))
    };
    let may_skip = matches!(edit, TriggerChange::Drop { if_exists: true });
    let found = change.lookup().any_relation(table).and_then(find);
    let Some((table, position)) = skippable(change.host, may_skip, found)? else { return Ok(()) };

    let triggers = &mut change.alter(&table)?.notes.triggers;
    match edit {
        TriggerChange::Drop { .. } => _ = triggers.remove(position),
        TriggerChange::Comment(text) => triggers[position].comment.clone_from(text),
        TriggerChange::Rename(new) => {
            check_unused(&table, triggers, new)?;
            triggers[position].name.clone_from(new);
            triggers.sort_by(|a, b| a.name.cmp(&b.name));
        }
    }
    Ok(())
}

/// The trigger that a clause of `ALTER TABLE` enables or disables, with its new state.
pub(super) fn switched(operation: &Operation) -> Option<(&ast::Ident, TriggerState)> {
    match operation {
        Operation::EnableTrigger { name } => Some((name, TriggerState::Enabled)),
        Operation::DisableTrigger { name } => Some((name, TriggerState::Disabled)),
        Operation::EnableReplicaTrigger { name } => Some((name, TriggerState::Replica)),
        Operation::EnableAlwaysTrigger { name } => Some((name, TriggerState::Always)),
        _ => None,
    }
}

/// Changes the state of one trigger, or of all. PostgreSQL's clients disable `ALL` to load rows in any order, because that
/// includes the foreign keys. For these, it only concerns the session.
pub(super) fn switch(
    change: &mut Change<'_>,
    table: &Arc<Table>,
    name: &ast::Ident,
    state: TriggerState,
) -> Result<()> {
    change.lookup().require(table, &[Permission::Config])?;
    let is_keyword = |word: &str| name.quote_style.is_none() && identifier(name) == word;
    if is_keyword("all") {
        if state == TriggerState::Disabled {
            change.host.notice(
                "the foreign keys of all tables are now checked when this session commits".to_owned(),
            );
        }
        change.host.switch_triggers(table_oid(table), state != TriggerState::Disabled)?;
    }

    let is_any = is_keyword("all") || is_keyword("user");
    let is_meant = |trigger: &Trigger| is_any || trigger.name == identifier(name);
    if Notes::read(table).triggers.iter().any(is_meant) {
        let triggers = change.alter(table)?.notes.triggers.iter_mut();
        triggers.filter(|trigger| is_meant(trigger)).for_each(|trigger| trigger.state = state);
    } else if !is_any {
        return Err(no_trigger(table, &identifier(name)));
    }
    Ok(())
}

//! The setting `rules` of `table_config`.
//!
//! Rules let others read and write a table, and read further tables on their behalf. The user who sets them needs the
//! permissions to do the same by hand.

use std::collections::BTreeSet;

use photondb_catalog::{Database, Permission, Rules, RulesError, Scope, State, Table};
use photondb_datum::{Datum, Text};
use photondb_exec::{SystemWrite, check_rules};
use photondb_reql::ReqlError;

use super::table_permissions::require;

/// Parses the rules in a row. If they are new, or will apply in another database, checks their functions and the
/// permissions of the user. `table` is the table before the write, and `database` is where it will be.
pub(super) fn define_rules(
    state: &State,
    write: &SystemWrite<'_>,
    table: Option<&Table>,
    database: &Database,
    primary_key: &str,
    rules: &Datum,
) -> Result<Option<Rules>, ReqlError> {
    let invalid = |error: RulesError| ReqlError::op_failed(error.to_string());
    let Some(rules) = Rules::parse(rules, primary_key).map_err(invalid)? else { return Ok(None) };
    if table.is_some_and(|table| table.database == database.id && stored_rules(table) == Some(&rules)) {
        return Ok(Some(rules));
    }
    let scope = table.map_or(Scope::Database(database.id), |table| Scope::Table(table.database, table.id));
    for permission in [Permission::Read, Permission::Write, Permission::Delete] {
        require(state, write, permission, scope)?;
    }
    for read in check_rules(&rules).map_err(invalid)? {
        // A dump is restored table by table, so those that the rules read may follow later.
        let scope = match state.database(read.database.as_ref().unwrap_or(&database.name)) {
            Ok(parent) => state
                .table_in(parent, &read.name)
                .map_or(Scope::Database(parent.id), |table| Scope::Table(parent.id, table.id)),
            Err(_) => Scope::Global,
        };
        require(state, write, Permission::Read, scope)?;
    }

    let name = write.new.get("name").and_then(|name| name.as_text().cloned()).unwrap_or_default();
    check_references(state, &rules, &database.name, &mut vec![format!("{}.{name}", database.name)])
        .map_err(invalid)?;
    Ok(Some(rules))
}

/// Fails if references lead in a circle, or through too many tables. `path` has the tables so far, and ends with that
/// of `rules`.
fn check_references(
    state: &State,
    rules: &Rules,
    database: &Text,
    path: &mut Vec<String>,
) -> Result<(), RulesError> {
    let targets: BTreeSet<_> = rules
        .referenced_tables()
        .map(|table| (table.database.as_ref().unwrap_or(database), &table.name))
        .collect();
    for (database, name) in targets {
        let full_name = format!("{database}.{name}");
        if path.contains(&full_name) {
            let problem =
                format!("References must not lead in a circle, but these lead back to `{full_name}`.");
            return Err(RulesError::new("read", problem));
        }
        if path.len() > Rules::REFERENCE_DEPTH_MAX {
            let problem = format!("At most {} references can follow each other.", Rules::REFERENCE_DEPTH_MAX);
            return Err(RulesError::new("read", problem));
        }

        if let Some(next) = state.table(database, name).ok().and_then(|table| stored_rules(table)) {
            path.push(full_name);
            check_references(state, next, database, path)?;
            path.pop();
        }
    }
    Ok(())
}

/// The rules that a table has.
pub(super) fn stored_rules(table: &Table) -> Option<&Rules> {
    table.rules.as_ref().map(|stored| stored.rules.as_ref())
}

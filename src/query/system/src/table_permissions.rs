//! What the settings of a table require besides the permission `config`.
//!
//! The server carries out rollups and expiry later, on behalf of the user who has set them up. That user needs the
//! permissions to do the same work by hand.

use photondb_base::DatabaseId;
use photondb_catalog::{CatalogError, NameKind, Permission, Scope, State, Table, check_name};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;
use photondb_table::{ReadOp, RollupRule};

use super::{Sources, refused};

/// The primary key of the tables that rollups create.
const PRIMARY_KEY: &str = "id";

/// Fails if the user of a write lacks a permission.
pub(super) fn require(
    state: &State,
    write: &SystemWrite<'_>,
    permission: Permission,
    scope: Scope,
) -> Result<(), ReqlError> {
    state.check_access(write.principal, permission, scope).map_err(|error| refused(&error))
}

/// Checks that moving a table to another database does not give the user access to its documents.
pub(super) fn check_move(
    state: &State,
    write: &SystemWrite<'_>,
    table: &Table,
    database: DatabaseId,
) -> Result<(), ReqlError> {
    require(state, write, Permission::Config, Scope::Database(database))?;
    let scope = Scope::Table(table.database, table.id);
    let mut inherited = [Permission::Read, Permission::Write].into_iter().filter(|permission| {
        // Permissions on the table itself move with it.
        let own = state.user(write.principal.user()).and_then(|user| user.grants.at(scope).get(*permission));
        own.is_none() && state.allows(write.principal.user(), *permission, Scope::Database(database))
    });
    inherited.try_for_each(|permission| require(state, write, permission, scope))
}

/// Checks the new and changed rules among `rules`: the user must be allowed to read their source, and to write to their
/// targets or create them. A target must be empty, unless the rule resumes it. `table` is the source, if it exists, and `database` is where it
/// will be.
pub(super) fn check_rollups(
    sources: &Sources,
    state: &State,
    write: &SystemWrite<'_>,
    database: DatabaseId,
    table: Option<&Table>,
    rules: &[RollupRule],
) -> Result<(), ReqlError> {
    let Some(parent) = state.database_by_id(database) else { return Ok(()) };
    let known = table.filter(|table| table.database == database).map_or(&[][..], |table| &table.rollups);
    let source = table.map_or(Scope::Database(database), |table| Scope::Table(table.database, table.id));
    for rule in rules.iter().filter(|rule| known.iter().all(|rollup| rollup.rule != **rule)) {
        check_name(NameKind::Table, &rule.into).map_err(|error| refused(&error))?;
        require(state, write, Permission::Read, source)?;
        state
            .check_rollup_name(database, table.map(|table| table.id), &rule.into)
            .map_err(|error| refused(&error))?;
        match state.table_in(parent, &rule.into) {
            Ok(target) => {
                require(state, write, Permission::Write, Scope::Table(database, target.id))?;
                check_target(sources, target, rule)?;
            }
            Err(CatalogError::NoTable { .. }) => {
                require(state, write, Permission::Config, Scope::Database(database))?;
                require(state, write, Permission::Write, Scope::Database(database))?;
            }
            Err(error) => return Err(refused(&error)),
        }
    }
    Ok(())
}

fn check_target(sources: &Sources, target: &Table, rule: &RollupRule) -> Result<(), ReqlError> {
    let rows = sources.shards.count(&ReadOp::all(target.id));
    let rows = rows.map_err(|error| ReqlError::op_failed(error.to_string()))?;
    if (rows > 0 && !rule.resume) || target.primary_key.as_str() != PRIMARY_KEY {
        return Err(ReqlError::op_failed(format!(
            "A new or changed rollup needs an empty table with the primary key `{PRIMARY_KEY}`, which `{}` is not. If \
             `into` names a new table, it is created. `resume: true` continues the results of the same rule.",
            target.name
        )));
    }
    Ok(())
}

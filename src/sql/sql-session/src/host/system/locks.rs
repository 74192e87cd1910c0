//! Who has which locks, and who waits for whom.

use photondb_catalog::Permission;
use photondb_sql_exec::Row;
use photondb_sql_plan::Table;
use photondb_sql_schema::table_oid;
use photondb_sql_value::{Result, Value};

use crate::host::Host;
use crate::host::locks::{Holder, LockStatus, Target};
use crate::host::names::Names;

/// All locks for those who may read the jobs of others. Other users see those of their own session.
pub(super) fn visible(names: &Names) -> Result<Vec<LockStatus>> {
    let mut locks = Host::of(&names.leading_database()?).locks.list();
    if !names.may_administer(Permission::Read, "jobs") {
        locks.retain(|status| status.holder.process_id == names.facts.process_id);
    }
    Ok(locks)
}

/// The job of a holder's transaction, or else its session.
pub(super) fn describe(holder: &Holder) -> String {
    holder.transaction.map_or_else(|| format!("session {}", holder.process_id), |id| id.to_string())
}

/// `pg_blocking_pids`
pub(in crate::host) fn blocking(names: &Names, process_id: i64) -> Result<Value> {
    let waits =
        visible(names)?.into_iter().filter(|status| i64::from(status.holder.process_id) == process_id);
    let blockers = waits.filter_map(|status| status.wait).flat_map(|(_, blockers)| blockers);
    let mut ids: Vec<_> = blockers.map(|holder| holder.process_id).collect();
    ids.sort_unstable();
    ids.dedup();
    Ok(Value::Array(ids.into_iter().map(|id| Value::Int(id.into())).collect()))
}

/// The rows of `pg_locks`. As in PostgreSQL, a lock on a row is only listed while it is waited for.
pub(in crate::host) fn rows(names: &Names, table: &Table) -> Result<Vec<Row>> {
    let mut rows = Vec::new();
    for LockStatus { lock, holder, wait } in visible(names)? {
        let (kind, stored, database) = match lock.target {
            Target::Table(id) => ("relation", names.state.table_by_id(id), None),
            Target::Row(id, _) => ("tuple", names.state.table_by_id(id), None),
            Target::Name(database, _) => ("object", None, database),
            Target::Advisory(database, ..) => ("advisory", None, Some(database)),
        };
        let database =
            database.or(stored.map(|table| table.database)).and_then(|id| names.state.database_by_id(id));
        for mode in lock.mode_names() {
            let value = |column: &str| match (column, lock.target) {
                ("locktype", _) => Some(Value::text(kind)),
                ("database", _) => {
                    Some(Value::Int(photondb_sql_catalog::database_oid(&database?.name).into()))
                }
                ("relation", _) => Some(Value::Int(table_oid(stored?).into())),
                ("classid", Target::Advisory(_, key, _)) => Some(Value::Int(key >> 32 & 0xffff_ffff)),
                ("objid", Target::Advisory(_, key, _)) => Some(Value::Int(key & 0xffff_ffff)),
                ("objsubid", Target::Advisory(.., is_pair)) => Some(Value::Int(1 + i64::from(is_pair))),
                ("pid", _) => Some(Value::Int(holder.process_id.into())),
                ("mode", _) => Some(Value::text(mode)),
                ("granted", _) => Some(Value::Bool(wait.is_none())),
                ("fastpath", _) => Some(Value::Bool(false)),
                _ => None,
            };
            rows.push(
                table.columns.iter().map(|column| value(&column.name).unwrap_or(Value::Null)).collect(),
            );
        }
    }
    Ok(rows)
}

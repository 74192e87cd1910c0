//! The saved queries of dropped users.

use std::sync::Weak;

use photondb_base::Cancel;
use photondb_catalog::{SAVED_QUERIES_DATABASE, SAVED_QUERIES_TABLE};
use photondb_reql::ReqlError;

use super::store::run_here;
use crate::system::Sources;

/// Deletes the private queries of a user, so that a new user of its name does not inherit them. Others may still need the
/// shared ones. Blocks.
pub(crate) fn delete_private_queries_of(sources: &Sources, user: &str) -> Result<(), ReqlError> {
    if sources.catalog.state().table(SAVED_QUERIES_DATABASE, SAVED_QUERIES_TABLE).is_err() {
        return Ok(());
    }
    let Some(executor) = sources.executor.get().and_then(Weak::upgrade) else { return Ok(()) };

    let delete = "(db, table, user) => r.db(db).table(table).filter({owner: user, shared: false}).delete()";
    let arguments = [SAVED_QUERIES_DATABASE.into(), SAVED_QUERIES_TABLE.into(), user.into()];
    run_here(&executor, sources.engine.as_ref(), delete, &arguments, &Cancel::default()).map(drop)
}

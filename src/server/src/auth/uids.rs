//! Rules know a database user by its name, so a new one must not be named like an account.

use photondb_catalog::{APP, AUTH_DATABASE};
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use uuid::Uuid;

use super::account_auth::stored_row;
use super::{ACCOUNTS, PROVIDERS};
use crate::system::Sources;

/// Whether a name has the form of the uids that the server assigns, or that providers with a prefix do.
pub fn has_form_of_uid(name: &str) -> bool {
    name.contains(':') || Uuid::try_parse(name).is_ok_and(|id| id.to_string() == name)
}

/// Whether a name is, or may be, the uid of an account. A server without credentials has none, and so takes all the names
/// that RethinkDB does. Blocks.
pub fn is_uid_of_account(sources: &Sources, name: &str) -> Result<bool, ReqlError> {
    let state = sources.catalog.state();
    if has_form_of_uid(name) {
        return Ok(state.database(AUTH_DATABASE).is_ok());
    }
    Ok(user_of_account(sources, name)?.is_some())
}

/// The database user as which a stored account acts. `None` if there is no such account. Blocks.
pub fn user_of_account(sources: &Sources, uid: &str) -> Result<Option<Text>, ReqlError> {
    let state = sources.catalog.state();
    let read = |table, key: Datum| {
        stored_row(&state, sources.shards.as_ref(), table, &key)
            .map_err(|error| ReqlError::op_failed(error.to_string()))
    };
    let Some(account) = read(ACCOUNTS, Datum::string(uid))? else { return Ok(None) };
    let provider = read(PROVIDERS, account.get("provider").unwrap_or(Datum::Null))?;
    let mut rows = [Some(account), provider].into_iter().flatten();
    Ok(Some(rows.find_map(|row| row.get("user")?.as_text().cloned()).unwrap_or_else(|| APP.into())))
}

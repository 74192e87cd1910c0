//! Temporary databases, each of which holds the temporary tables of one SQL session.
//!
//! Such a database has a name that ReQL cannot use, and that contains its owner. It ends with the process or the leader's term.

use crate::catalog::Catalog;
use crate::permissions::Scope;
use crate::state::State;

const PREFIX: &str = "pg_temp_";
/// Precedes the owner, and occurs in no valid name.
const SEPARATOR: char = '$';

/// The name of a user's temporary database with a random number.
pub fn temporary_database_name(number: u64, owner: &str) -> String {
    format!("{PREFIX}{number}{SEPARATOR}{owner}")
}

/// Whether a database with this name is temporary.
pub fn is_temporary_database(name: &str) -> bool {
    owner(name).is_some()
}

fn owner(database: &str) -> Option<&str> {
    Some(database.strip_prefix(PREFIX)?.split_once(SEPARATOR)?.1)
}

impl State {
    /// The user who has all permissions in a scope, if that is in a temporary database.
    pub(crate) fn temporary_owner(&self, scope: Scope) -> Option<&str> {
        let (Scope::Database(id) | Scope::Table(id, _)) = scope else { return None };
        owner(&self.database_by_id(id)?.name)
    }
}

impl Catalog {
    /// Drops the temporary databases that a stopped server or a former leader has left.
    pub(crate) fn drop_temporary_databases(&self) {
        for database in self.state().databases().filter(|database| is_temporary_database(&database.name)) {
            if let Err(error) = self.edit().drop_database_by_id(database.id) {
                tracing::warn!(database = %database.name, %error, "temporary tables stay until a restart");
            }
        }
    }
}

//! `secrets`: the users with the hashes of their passwords, and the storages with their credentials. Dumps read it, and
//! restores insert users into it.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{CatalogError, Principal, User};
use photondb_datum::{Datum, Text};
use photondb_exec::SystemWrite;
use photondb_reql::{ErrorKind, ReqlError};

use super::{Sources, SystemTable};
use crate::auth::is_uid_of_account;

const NAME: &str = "secrets";

pub(super) struct Secrets(pub(super) Arc<Sources>);

/// Fails if a table is this one or `destinations`, unless its reader has all permissions. No grant opens it, and no changefeed, which has
/// no `reader`.
pub(super) fn check_reader(
    sources: &Sources,
    table: &str,
    reader: Option<&Principal>,
) -> Result<(), ReqlError> {
    let has_secrets = [NAME, "destinations"].contains(&table);
    if has_secrets && reader.is_some_and(Principal::hides_credentials) {
        return Err(ReqlError::permission(CatalogError::HiddenCredentials.to_string()));
    }
    if !has_secrets || reader.is_some_and(|reader| sources.catalog.state().has_all_permissions(reader)) {
        return Ok(());
    }
    Err(ReqlError::new(
        ErrorKind::Permission,
        format!(
            "Only `admin` and the role `system` may use `rethinkdb.{table}`, with their passwords and without changefeeds."
        ),
    ))
}

fn key(kind: &str, name: &Text) -> Datum {
    Datum::array([kind.into(), Datum::String(name.clone())])
}

impl SystemTable for Secrets {
    fn name(&self) -> &'static str {
        NAME
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        let users = state.users().map(|user| (key("user", &user.name), user.export()));
        let storages = state.storages().map(|storage| (key("storage", &storage.name), storage.encode()));
        Ok(users
            .chain(storages)
            .map(|(id, record)| Datum::object([("id", id), ("record", record)]))
            .collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        check_reader(&self.0, NAME, Some(write.principal))?;
        let user = write.new.get("record").as_ref().and_then(User::import);
        let Some(user) = user.filter(|user| write.old.is_null() && *write.key == key("user", &user.name))
        else {
            return Err(ReqlError::op_failed(
                "`rethinkdb.secrets` only accepts the unchanged row of a user whom this server does not have.",
            ));
        };
        if is_uid_of_account(&self.0, &user.name)? {
            return Err(ReqlError::op_failed(format!(
                "The user name `{}` is reserved for an account.",
                user.name
            )));
        }
        let editor = self.0.catalog.edit_as(write.principal);
        self.0.wait_until_durable(editor.replace_users(vec![(None, user)])).map(drop)
    }
}

//! `users`: user accounts.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{ITERATIONS_MAX, Password, Principal, Role, UserSettings};
use photondb_datum::pseudo::epoch_time;
use photondb_datum::{Datum, Object, Text};
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;

use super::{Sources, SystemTable};
use crate::auth::{
    delete_credentials_of, delete_private_queries_of, erase_user_table_rows, is_uid_of_account, now_ms,
};

/// The end of the year 9999.
const DELETED_AT_SECONDS_MAX: f64 = 253_402_300_799.0;

pub(super) struct Users(pub(super) Arc<Sources>);

/// The change of a password.
enum PasswordEdit {
    Keep,
    Set { text: Text, iterations: Option<u32> },
}

impl SystemTable for Users {
    fn name(&self) -> &'static str {
        "users"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(self.0.catalog.state().users().map(|user| user.describe()).collect())
    }

    fn row(&self, key: &Datum, _format: IdentifierFormat) -> Result<Datum, ReqlError> {
        let state = self.0.catalog.state();
        let user = key.as_str().and_then(|name| state.user(name));
        Ok(user.map_or(Datum::Null, |user| user.describe()))
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        let Some(name) = write.key.as_str().filter(|_| !write.key_is_generated) else {
            return Err(ReqlError::op_failed(format!(
                "Expected a username as the primary key, got {}.",
                write.key.print()
            )));
        };
        if name.is_empty() {
            return Err(ReqlError::op_failed("Empty username"));
        }
        let catalog = &self.0.catalog;
        if write.new.is_null() {
            return self.remove(name, write.principal);
        }
        let old = catalog.state().user(name).cloned();
        if old.is_none() && is_uid_of_account(&self.0, name)? {
            return Err(ReqlError::op_failed(format!(
                "The user name `{name}` is reserved: the uids of accounts, UUIDs and names with a colon belong to accounts."
            )));
        }
        let password = parse(write.new, old.as_ref().is_some_and(|user| user.has_password))?;
        let password = match &password {
            PasswordEdit::Keep => None,
            PasswordEdit::Set { text, iterations } => Some(Password { text, iterations: *iterations }),
        };
        let (role, deleted_at_ms) = (parse_role(write.new)?, parse_deleted_at(write.new)?);
        // Such a name would look like another one. Earlier versions have accepted it, so a restore may have to reserve it.
        if old.is_none() && deleted_at_ms.is_none() && name.trim() != name {
            return Err(ReqlError::op_failed("A user name cannot begin or end with white space."));
        }
        let disconnects = parse_disconnect(write.new)?;
        let editor = catalog.edit_as(write.principal);
        if password.is_some() || old.is_none_or(|old| (old.role, old.deleted_at_ms) != (role, deleted_at_ms))
        {
            self.0
                .wait_until_durable(editor.put_user(name, UserSettings { password, role, deleted_at_ms }))?;
        }
        // This comes last, so that no client reconnects with the old password.
        if disconnects {
            self.0.wait_until_durable(editor.disconnect_user(name, now_ms()))?;
        }
        Ok(())
    }
}

impl Users {
    /// The name stays taken, without a login, until its rows in USER tables are gone.
    fn remove(&self, name: &str, author: &Principal) -> Result<(), ReqlError> {
        let editor = self.0.catalog.edit_as(author);
        let state = self.0.catalog.state();
        if let Some(user) = state.user(name).filter(|_| state.has_rules()) {
            let deleted_at_ms = Some(user.deleted_at_ms.unwrap_or_else(now_ms));
            let settings = UserSettings { password: None, role: user.role, deleted_at_ms };
            self.0.wait_until_durable(editor.put_user(name, settings))?;
            erase_user_table_rows(&self.0, &user.name)?;
        }
        self.0.wait_until_durable(editor.drop_user(name))?;
        delete_credentials_of(&self.0, name)?;
        delete_private_queries_of(&self.0, name)
    }
}

fn parse_disconnect(row: &Datum) -> Result<bool, ReqlError> {
    match row.get("disconnect") {
        None => Ok(false),
        Some(Datum::Bool(disconnects)) => Ok(disconnects),
        Some(other) => {
            Err(ReqlError::op_failed(format!("Expected a boolean for `disconnect`, got {}.", other.print())))
        }
    }
}

fn parse_deleted_at(row: &Datum) -> Result<Option<u64>, ReqlError> {
    let Some(time) = row.get("deleted_at").filter(|time| !time.is_null()) else { return Ok(None) };
    let seconds = time.as_object().filter(|_| time.is_time()).map(epoch_time);
    match seconds.filter(|seconds| (0.0..=DELETED_AT_SECONDS_MAX).contains(seconds)) {
        Some(seconds) => Ok(Some((seconds * 1000.0).round() as u64)),
        None => Err(ReqlError::op_failed(format!(
            "Expected `deleted_at` to be null or a time in the years 1970 to 9999, got {}.",
            time.print()
        ))),
    }
}

fn parse_role(row: &Datum) -> Result<Option<Role>, ReqlError> {
    let Datum::Object(fields) = row else { return Ok(None) };
    let Some(role) = fields.get("role").filter(|role| !role.is_null()) else { return Ok(None) };
    role.as_str().and_then(Role::parse).map(Some).ok_or_else(|| {
        ReqlError::op_failed(format!(
            "Expected `role` to be \"user\", \"service\", \"dba\", \"system\" or null, got {}.",
            role.print()
        ))
    })
}

fn parse(row: &Datum, has_password: bool) -> Result<PasswordEdit, ReqlError> {
    let Datum::Object(fields) = row else {
        return Err(ReqlError::op_failed(format!("Expected an object, got {}.", row.print())));
    };
    let Some(password) = fields.get("password") else {
        return Err(ReqlError::op_failed("Expected a field named `password`."));
    };
    refuse_others(fields, &["id", "password", "role", "deleted_at", "disconnect"])?;
    match &password {
        Datum::Bool(false) => Ok(PasswordEdit::Set { text: Text::default(), iterations: None }),
        // A row that was read can be written back.
        Datum::Bool(true) if has_password => Ok(PasswordEdit::Keep),
        Datum::Bool(true) => Err(ReqlError::op_failed(
            "Expected an object or string to set the password, or `false` to keep it unset, got true.",
        )),
        Datum::String(text) => Ok(PasswordEdit::Set { text: text.clone(), iterations: None }),
        Datum::Object(object) if object.pseudo_type().is_none() => parse_object(object),
        other => Err(ReqlError::op_failed(format!(
            "Expected an object, string or boolean for `password`, got {}.",
            other.print()
        ))),
    }
}

/// Reads a password and its number of hash iterations.
fn parse_object(object: &Object) -> Result<PasswordEdit, ReqlError> {
    let missing = |name: &str| ReqlError::op_failed(format!("Expected a field named `{name}`."));
    let iterations = match object.get("iterations").ok_or_else(|| missing("iterations"))? {
        Datum::Number(n) if n >= 1.0 && n <= f64::from(ITERATIONS_MAX) && n.fract() == 0.0 => n as u32,
        Datum::Number(n) if n > f64::from(ITERATIONS_MAX) => {
            return Err(ReqlError::op_failed(format!(
                "Expected `iterations` to be at most {ITERATIONS_MAX}, got {}.",
                Datum::Number(n).print()
            )));
        }
        other => {
            return Err(ReqlError::op_failed(format!(
                "Expected `iterations` to be an integer greater than zero, got {}.",
                other.print()
            )));
        }
    };
    let text = match object.get("password").ok_or_else(|| missing("password"))? {
        Datum::String(text) => text,
        other => {
            return Err(ReqlError::op_failed(format!(
                "Expected `password` to be a string, got {}.",
                other.print()
            )));
        }
    };
    refuse_others(object, &["password", "iterations"])?;
    Ok(PasswordEdit::Set { text, iterations: Some(iterations) })
}

fn refuse_others(object: &Object, known: &[&str]) -> Result<(), ReqlError> {
    let names = object.iter().map(|(name, _)| name.to_string());
    let others: Vec<String> = names.filter(|name| !known.contains(&name.as_str())).collect();
    if others.is_empty() {
        return Ok(());
    }
    Err(ReqlError::op_failed(format!("Unexpected key(s) `{}`.", others.join("`, `"))))
}

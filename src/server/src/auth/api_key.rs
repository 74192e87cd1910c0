//! API keys: their text `pdb_<id>_<secret>`, and their rows in the table `keys`.

use std::sync::Weak;

use bytes::Bytes;
use photondb_accounts::{SECOND_FACTOR, SECOND_FACTOR_AT};
use photondb_base::Cancel;
use photondb_catalog::{
    APP, AUTH_DATABASE, CredentialLimits, KeyScope, Principal, Role, SYSTEM_DATABASE, State,
};
use photondb_datum::pseudo::{epoch_time, time};
use photondb_datum::{Datum, Text};
use photondb_frames::QueryError;
use photondb_reql::ReqlError;
use photondb_scram::ScramCredentials;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;
use thiserror::Error;

use super::port_key::ID_PREFIX;
use super::store::{AuthStore, FACTORS, KEYS, run_here};
use super::{now_ms, random_bytes};
use crate::system::Sources;

const PREFIX: &str = "pdb_";
const ID_BYTES: usize = 8;
const SECRET_BYTES: usize = 32;
/// The secret is random, so more rounds would not make it harder to guess.
const ITERATIONS: u32 = 1;
const NAME_BYTES_MAX: usize = 256;
const AUTH_BYTES_MAX: usize = 8 * 1024;
/// The fields of a key that are no secret.
const PUBLIC_FIELDS: [&str; 8] =
    ["id", "name", "user", "scope", "databases", "expires_at", "auth", "created_at"];

/// The settings of a new key.
#[derive(Clone, Debug)]
pub struct NewKey {
    /// What it is for.
    pub name: Option<Text>,
    /// The user whose permissions it has at most.
    pub user: Text,
    /// What it may do with documents.
    pub scope: KeyScope,
    /// The names of the databases that it may use. `None` for all ordinary ones.
    pub databases: Option<Vec<Text>>,
    /// When it expires, in milliseconds since 1970.
    pub expires_at_ms: Option<u64>,
    /// What row rules receive: an object with `uid` and claims.
    pub auth: Option<Datum>,
}

/// Why keys cannot be managed.
#[derive(Debug, Error)]
pub enum KeyError {
    /// The principal may not do this.
    #[error("{0}")]
    Forbidden(String),
    /// The settings of a key are invalid.
    #[error("{0}")]
    Invalid(String),
    /// Reading or writing has failed.
    #[error("{}", .0.message)]
    Query(QueryError),
}

impl From<QueryError> for KeyError {
    fn from(error: QueryError) -> Self {
        Self::Query(error)
    }
}

impl From<ReqlError> for KeyError {
    fn from(error: ReqlError) -> Self {
        Self::Query(error.into())
    }
}

/// The id in a key, or in the user name `pdb_<id>` under which drivers send it.
pub fn key_id(text: &str) -> Option<&str> {
    let (id, rest) = text.strip_prefix(PREFIX)?.split_at_checked(2 * ID_BYTES)?;
    (id.bytes().all(|byte| byte.is_ascii_hexdigit()) && (rest.is_empty() || rest.starts_with('_')))
        .then_some(id)
}

/// Deletes the keys and the second factor of a user that has been dropped, so that a new user of its name does not inherit
/// them. Blocks.
pub(crate) fn delete_credentials_of(sources: &Sources, user: &str) -> Result<(), ReqlError> {
    let Some(executor) = sources.executor.get().and_then(Weak::upgrade) else { return Ok(()) };
    let deletions = [
        (KEYS, "user => r.table('keys').filter({user: user}).delete()"),
        (FACTORS, "user => r.table('factors').filter({id: user}).delete()"),
    ];
    for (table, delete) in deletions {
        if sources.catalog.state().table(AUTH_DATABASE, table).is_ok() {
            run_here(&executor, sources.engine.as_ref(), delete, &[user.into()], &Cancel::default())?;
        }
    }
    Ok(())
}

/// A key as logins need it.
#[derive(Clone, PartialEq)]
pub(super) struct StoredKey {
    pub(super) user: Text,
    pub(super) limits: CredentialLimits,
    pub(super) expires_at_ms: Option<u64>,
    pub(super) auth: Option<Datum>,
    pub(super) verifier: ScramCredentials,
    sha256: [u8; 32],
}

impl StoredKey {
    /// `None` if the row is malformed, so that a mistake in it never widens the key.
    pub(super) fn from_row(row: &Datum) -> Option<Self> {
        let optional = |field| row.get(field).filter(|value| !value.is_null());
        let databases = match optional("databases") {
            Some(names) => {
                Some(names.as_array()?.iter().map(|name| name.as_text().cloned()).collect::<Option<_>>()?)
            }
            None => None,
        };
        let expires_at_ms = match optional("expires_at") {
            Some(at) => Some((epoch_time(at.as_object().filter(|_| at.is_time())?) * 1000.0).round() as u64),
            None => None,
        };
        let auth = optional("auth");
        if auth.as_ref().is_some_and(|auth| !auth.is_plain_object()) {
            return None;
        }
        let scope = KeyScope::parse(row.get("scope")?.as_str()?)?;
        Some(Self {
            user: row.get("user")?.as_text()?.clone(),
            limits: CredentialLimits { scope, databases, is_restricted: row.get("restricted")?.as_bool()? },
            expires_at_ms,
            auth,
            verifier: ScramCredentials {
                salt: binary_field(row, "salt")?,
                iterations: ITERATIONS,
                stored_key: binary_field(row, "stored_key")?,
                server_key: binary_field(row, "server_key")?,
                prepared: None,
            },
            sha256: binary_field(row, "sha256")?,
        })
    }

    /// Whether this is the row of a key.
    pub(super) fn matches(&self, key: &str) -> bool {
        Sha256::digest(key).ct_eq(&self.sha256).into()
    }
}

fn binary_field<const N: usize>(row: &Datum, field: &str) -> Option<[u8; N]> {
    row.get(field)?.as_binary()?[..].try_into().ok()
}

impl NewKey {
    /// Checks the settings. Returns whether the key is subject to row rules.
    fn check(&self, state: &State, author: &Principal) -> Result<bool, KeyError> {
        let invalid = |message: String| Err(KeyError::Invalid(message));
        let user = &self.user;
        if user.as_str() != APP && state.active_user(user).is_none() {
            return invalid(format!("There is no user `{user}`."));
        }
        if state.is_privileged(user) && !state.has_all_permissions(author) {
            return Err(KeyError::Forbidden(format!(
                "Only `admin` and the role `system` may create keys for `{user}`."
            )));
        }
        if self.name.as_ref().is_some_and(|name| name.len() > NAME_BYTES_MAX) {
            return invalid(format!("`name` is longer than {NAME_BYTES_MAX} bytes."));
        }
        if self.databases.as_ref().is_some_and(Vec::is_empty) {
            return invalid("`databases` is empty. Leave it out to allow all databases.".to_owned());
        }
        for name in self.databases.iter().flatten() {
            if [SYSTEM_DATABASE, AUTH_DATABASE].contains(&name.as_str()) {
                return invalid(format!("A key cannot use the database `{name}`."));
            }
            state.database(name).map_err(|error| KeyError::Invalid(error.to_string()))?;
        }
        if self.expires_at_ms.is_some_and(|expiry| expiry <= now_ms()) {
            return invalid("`expires_at` is in the past.".to_owned());
        }
        let is_restricted = user.as_str() == APP || state.role(user) == Some(Role::User);
        let Some(auth) = &self.auth else { return Ok(is_restricted) };
        if !is_restricted {
            return invalid(format!(
                "`auth` needs a user with the role `user`: row rules do not apply to `{user}`."
            ));
        }
        if !auth.is_plain_object()
            || auth.get("uid").as_ref().and_then(Datum::as_str).is_none_or(str::is_empty)
        {
            return invalid("`auth` must be an object whose `uid` is a string that is not empty.".to_owned());
        }
        if let Some(name) =
            [SECOND_FACTOR, SECOND_FACTOR_AT].into_iter().find(|name| auth.get(name).is_some())
        {
            return invalid(format!("`auth` cannot have `{name}`, which only a code sets."));
        }
        if auth.packed_bytes() > AUTH_BYTES_MAX {
            return invalid(format!("`auth` is larger than {AUTH_BYTES_MAX} bytes."));
        }
        Ok(true)
    }

    /// Returns the text of a new key, and its row.
    fn generate(self, is_restricted: bool) -> (String, Datum) {
        let id = hex::encode(random_bytes::<ID_BYTES>());
        let key = format!("{PREFIX}{id}_{}", hex::encode(random_bytes::<SECRET_BYTES>()));
        let verifier = ScramCredentials::derive(&key, random_bytes(), ITERATIONS);
        let binary = |bytes: &[u8]| Datum::Binary(Bytes::copy_from_slice(bytes));
        let utc = |ms: u64| time(ms as f64 / 1000.0, "+00:00");
        let names = |names: Vec<Text>| Datum::array(names.into_iter().map(Datum::String));
        let row = Datum::object([
            ("id", Datum::string(id)),
            ("name", self.name.map_or(Datum::Null, Datum::String)),
            ("user", Datum::String(self.user)),
            ("scope", self.scope.name().into()),
            ("databases", self.databases.map_or(Datum::Null, names)),
            ("expires_at", self.expires_at_ms.map_or(Datum::Null, utc)),
            ("auth", self.auth.unwrap_or(Datum::Null)),
            ("created_at", utc(now_ms())),
            ("restricted", Datum::Bool(is_restricted)),
            ("sha256", binary(&Sha256::digest(&key))),
            ("salt", binary(&verifier.salt)),
            ("stored_key", binary(&verifier.stored_key)),
            ("server_key", binary(&verifier.server_key)),
        ]);
        (key, row)
    }
}

fn public_part(row: &Datum) -> Datum {
    Datum::object(PUBLIC_FIELDS.map(|field| (field, row.get(field).unwrap_or(Datum::Null))))
}

impl AuthStore {
    /// Fails unless a principal may manage keys.
    pub fn check_key_manager(&self, principal: &Principal) -> Result<(), KeyError> {
        if self.database()?.catalog.state().manages_credentials(principal) {
            return Ok(());
        }
        let message =
            "Only `admin` and the roles `dba` and `system` may manage API keys, with their passwords.";
        Err(KeyError::Forbidden(message.to_owned()))
    }

    /// Creates a key. Returns its text, which is not stored, and the fields of its row that are no secret.
    pub async fn create_key(
        &self,
        author: &Principal,
        settings: NewKey,
    ) -> Result<(String, Datum), KeyError> {
        self.check_key_manager(author)?;
        let is_restricted = settings.check(&self.database()?.catalog.state(), author)?;
        self.ensure().await?;
        let what = format!("for `{}` with the scope `{}`", settings.user, settings.scope.name());
        let (key, row) = settings.generate(is_restricted);
        self.write("row => r.table('keys').insert(row)", std::slice::from_ref(&row)).await?;
        let text = format!("The API key `{}` was created {what}.", key_id(&key).unwrap_or_default());
        self.context()?.process.audit.note(author, "key", text);
        Ok((key, public_part(&row)))
    }

    /// Returns keys without their secrets, in the order of their ids and after one of them.
    pub async fn list_keys(
        &self,
        reader: &Principal,
        after: &str,
        limit: u32,
    ) -> Result<Vec<Datum>, KeyError> {
        self.check_key_manager(reader)?;
        if !self.has_keys()? {
            return Ok(Vec::new());
        }
        let page = "(after, end, limit) => r.table('keys').between(after, end, {leftBound: 'open'})\
                    .orderBy({index: 'id'}).limit(limit).coerceTo('array')";
        let rows = self.run(page, &[after.into(), ID_PREFIX.into(), limit.into()]).await?;
        Ok(rows.as_array().into_iter().flat_map(|rows| rows.iter()).map(|row| public_part(&row)).collect())
    }

    /// Revokes a key. Returns whether it existed.
    pub async fn delete_key(&self, author: &Principal, id: &str) -> Result<bool, KeyError> {
        self.check_key_manager(author)?;
        if self.get(KEYS, id).await?.is_none() {
            return Ok(false);
        }
        let summary = self.write("id => r.table('keys').get(id).delete()", &[id.into()]).await?;
        let is_deleted = summary.get("deleted") == Some(Datum::from(1));
        if is_deleted {
            self.context()?.process.audit.note(author, "key", format!("The API key `{id}` was revoked."));
        }
        Ok(is_deleted)
    }

    pub(super) fn has_keys(&self) -> Result<bool, ReqlError> {
        Ok(self.database()?.catalog.state().table(AUTH_DATABASE, KEYS).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generated() -> (String, Datum) {
        let databases = Some(vec!["shop".into()]);
        let (user, scope) = ("ann".into(), KeyScope::Readonly);
        NewKey { name: None, user, scope, databases, expires_at_ms: Some(1234), auth: None }.generate(false)
    }

    #[test]
    fn a_row_verifies_only_its_key_and_does_not_contain_it() {
        let ((key, row), (other, _)) = (generated(), generated());
        let stored = StoredKey::from_row(&row).expect("a key");
        assert!(stored.matches(&key) && stored.verifier.verify(&key));
        assert!(!stored.matches(&other) && !stored.verifier.verify(&other));
        assert_eq!((stored.expires_at_ms, stored.limits.databases), (Some(1234), Some(vec!["shop".into()])));
        assert_eq!(key_id(&key), row.get("id").as_ref().and_then(Datum::as_str));
        assert!(!row.print().contains(&key[key.len() - 2 * SECRET_BYTES..]));
    }

    #[test]
    fn malformed_rows_are_no_keys() {
        let Datum::Object(row) = generated().1 else { panic!("no object") };
        for field in ["user", "scope", "databases", "expires_at", "auth", "restricted", "sha256", "salt"] {
            let changed = Datum::Object(row.clone().with(field.into(), Datum::array([Datum::from(1)])));
            assert!(StoredKey::from_row(&changed).is_none(), "{field}");
        }
    }

    #[test]
    fn ids_are_found() {
        let id = "0123456789abcdef";
        assert_eq!([key_id(&format!("pdb_{id}")), key_id(&format!("pdb_{id}_x"))], [Some(id); 2]);
        for text in
            ["", "pdb_", "pdb_ann", "pdb_0123456789abcdeé", "pdb_0123456789abcdef0", "PDB_0123456789abcdef"]
        {
            assert_eq!(key_id(text), None, "{text}");
        }
    }
}

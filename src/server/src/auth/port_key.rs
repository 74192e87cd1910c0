//! Port keys: keys that are valid for one protocol and one database, and whose text the clients choose.
//!
//! The master key of a protocol is a setting of each server. Its holder manages the other keys, which are rows of the table
//! `keys`, so that they are replicated and revoked like API keys. These rows contain the text, because it can be listed.

use std::collections::HashMap;

use bytes::Bytes;
use parking_lot::RwLock;
use photondb_catalog::{CredentialLimits, KeyScope, Principal};
use photondb_datum::{Datum, Text, packed};
use photondb_frames::QueryError;
use photondb_reql::ReqlError;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::store::KEYS;
use crate::access::ClientPlace;
use crate::context::Context;
use crate::procedures::Call;
use crate::protocol::LoginError;

/// The name of the call that manages port keys at the leader. Without a request, it only confirms the caller's login.
pub(crate) const PORT_KEYS: &str = "port_keys";
/// The start of the ids of their rows. It sorts after the ids of API keys.
pub(super) const ID_PREFIX: &str = "port:";

/// A key as a client has presented it.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct PortKey {
    pub(crate) protocol: Text,
    pub(crate) text: Text,
}

/// What the holder of a master key can do with the other keys of its protocol.
#[derive(Clone, Copy)]
pub enum PortKeyAction<'a> {
    /// Nothing. The result is `null`.
    Check,
    /// Creates a key or changes its scope. The result is `null`.
    Put(&'a str, KeyScope),
    /// Removes a key. The result is whether it existed.
    Remove(&'a str),
    /// The result is an array of objects with `key` and `scope`.
    List,
}

/// The hash of each protocol's master key, and the database that its keys may use.
#[derive(Default)]
pub(crate) struct MasterKeys(RwLock<HashMap<&'static str, ([u8; 32], &'static str)>>);

impl MasterKeys {
    pub(crate) fn set(&self, protocol: &'static str, database: &'static str, key: &str) {
        self.0.write().insert(protocol, (Sha256::digest(key).into(), database));
    }

    /// The database of a key, if it is a master key.
    pub(crate) fn database_of(&self, key: &PortKey) -> Option<&'static str> {
        let (known, database) = *self.0.read().get(key.protocol.as_str())?;
        let is_same = bool::from(Sha256::digest(key.text.as_bytes()).ct_eq(&known));
        (is_same && !key.text.is_empty()).then_some(database)
    }
}

impl PortKey {
    /// The id of its row. Because it is a hash, the time of a search reveals nothing about other keys.
    pub(super) fn id(&self) -> String {
        format!("{ID_PREFIX}{}:{}", self.protocol, hex::encode(Sha256::digest(self.text.as_bytes())))
    }

    /// What it allows. `None` if it does not exist, or its row is malformed.
    pub(super) async fn limits(&self, context: &Context) -> Result<Option<CredentialLimits>, ReqlError> {
        let limits = |scope, database| CredentialLimits {
            scope,
            databases: Some(vec![database]),
            is_restricted: false,
        };
        if let Some(database) = context.logins.master_keys.database_of(self) {
            return Ok(Some(limits(KeyScope::ReadWriteDelete, database.into())));
        }
        Ok(context.auth.get(KEYS, &self.id()).await?.and_then(|row| {
            Some(limits(
                KeyScope::parse(row.get("scope")?.as_str()?)?,
                row.get("database")?.as_text()?.clone(),
            ))
        }))
    }

    /// The call with which the holder of this key takes an action.
    pub(crate) fn call(&self, action: PortKeyAction<'_>) -> Call {
        let (name, key, scope) = match action {
            PortKeyAction::Check => ("check", "", ""),
            PortKeyAction::Put(key, scope) => ("put", key, scope.name()),
            PortKeyAction::Remove(key) => ("remove", key, ""),
            PortKeyAction::List => ("list", "", ""),
        };
        let parts = [self.protocol.as_str(), self.text.as_str(), name, key, scope];
        let request = packed::encode(&Datum::array(parts.map(Datum::from)));
        match action {
            PortKeyAction::Check | PortKeyAction::List => Call::at_leader(PORT_KEYS, request),
            _ => Call::writing(PORT_KEYS, Text::from_static(PORT_KEYS), request),
        }
    }
}

/// Answers a call of [`PORT_KEYS`] with a packed value. The reply is empty if the caller has no master key.
pub(crate) async fn answer_call(
    context: &Context,
    principal: &Principal,
    request: Bytes,
) -> Result<Bytes, QueryError> {
    if request.is_empty() {
        // A proxy has no settings for access.
        if let Some(client) = principal.client() {
            let allowed = context.access.check_network(|options| &options.http_networks, client.ip());
            let allowed = allowed.map_err(|error| LoginError::Refused(error.to_string()));
            let allowed = allowed.and_then(|()| context.logins.check_place(ClientPlace::of(client.ip())));
            return Ok(allowed.err().map(|error| error.to_string().into()).unwrap_or_default());
        }
        return Ok(Bytes::new());
    }
    let [protocol, text, action, key, scope] = read_request(request).ok_or_else(malformed)?;
    let master = PortKey { protocol: protocol.clone(), text };
    let Some(database) = context.logins.master_keys.database_of(&master) else { return Ok(Bytes::new()) };
    let key = PortKey { protocol, text: key };
    let (auth, protocol) = (&context.auth, &key.protocol);
    let result = match action.as_str() {
        "put" => {
            let scope = KeyScope::parse(&scope).ok_or_else(malformed)?.name();
            let id = key.id();
            let fields = [("id", &*id), ("key", key.text.as_str()), ("scope", scope), ("database", database)];
            let row = Datum::object(fields.map(|(name, value)| (name, Datum::from(value))));
            auth.ensure().await?;
            auth.write("row => r.table('keys').insert(row, {conflict: 'replace'})", &[row]).await?;
            let text = format!("A key of the port `{protocol}` has got the scope `{scope}`.");
            context.process.audit.note(principal, "key", text);
            Datum::Null
        }
        "remove" if auth.has_keys()? => {
            let summary = auth.write("id => r.table('keys').get(id).delete()", &[key.id().into()]).await?;
            let is_deleted = summary.get("deleted") == Some(Datum::from(1));
            if is_deleted {
                let text = format!("A key of the port `{protocol}` was revoked.");
                context.process.audit.note(principal, "key", text);
            }
            Datum::Bool(is_deleted)
        }
        "remove" => Datum::Bool(false),
        "list" if auth.has_keys()? => {
            let bounds = [':', ';'].map(|end| Datum::from(format!("{ID_PREFIX}{protocol}{end}")));
            auth.run("(start, end) => r.table('keys').between(start, end).pluck('key', 'scope')", &bounds)
                .await?
        }
        "list" => Datum::array([]),
        "check" => Datum::Null,
        _ => return Err(malformed().into()),
    };
    Ok(packed::encode(&result))
}

fn read_request(request: Bytes) -> Option<[Text; 5]> {
    let parts = packed::decode(request).ok()?;
    let texts: Option<Vec<Text>> = parts.as_array()?.iter().map(|part| part.as_text().cloned()).collect();
    texts?.try_into().ok()
}

fn malformed() -> ReqlError {
    ReqlError::client("Expected an action on the keys of a port.")
}

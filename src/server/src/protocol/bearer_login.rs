//! Logins with API keys and tokens, in the forms in which the protocols carry them.

use std::net::{IpAddr, SocketAddr};

use photondb_catalog::{ADMIN, State};
use photondb_scram::ScramCredentials;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::identity::{Identity, Proof};
use super::login::{LoginError, Logins, Password};
use super::port_login::refused;
use crate::access::ClientPlace;
use crate::auth::{
    SessionLease, Subject, TOKEN_BYTES_MAX, TokenRefusal, USER_DELETED, is_token, key_id, random_bytes,
};

impl Logins {
    /// Checks an API key or a token.
    pub async fn log_in_bearer(&self, text: &str, client: SocketAddr) -> Result<Identity, LoginError> {
        if text.len() > TOKEN_BYTES_MAX {
            return Err(TokenRefusal::Invalid.into());
        }
        self.backend.catch_up_credentials().await;
        self.check_place(ClientPlace::of(client.ip()))?;
        self.check_bearer(text, client.ip()).await
    }

    /// For a token that a protocol has issued and verified: an identity like that of a key of `app` with this uid. Other
    /// servers do not accept it.
    pub async fn log_in_as_uid(
        &self,
        token: &str,
        uid: &str,
        expires_at_ms: u64,
    ) -> Result<Identity, LoginError> {
        Ok(self.bearers.check_port_token(token, uid, expires_at_ms).await?)
    }

    /// A cached credential is accepted even from a throttled address: it is too long to be guessed.
    pub(super) async fn check_bearer(&self, text: &str, client: IpAddr) -> Result<Identity, LoginError> {
        if let Some(identity) = self.bearers.recall(text) {
            return Ok(identity);
        }
        // Failures are counted for each credential, so a client that repeats an old one locks no others out.
        let name = if key_id(text).is_some() { loggable_name(text) } else { token_name(text) };
        self.check_allowed(client, &name)?;
        let checked = self.bearers.check(text).await;
        if matches!(checked, Err(TokenRefusal::Invalid)) {
            tracing::warn!(%client, user = name, "an invalid key or token");
            self.note_failure(client, &name);
        }
        Ok(checked?)
    }

    /// For a driver's handshake: if its user name is a token or `pdb_<id>`, returns the identity that it has once it
    /// has proved the password for the verifier. `None` for other names, and for keys that do not exist.
    pub async fn find_bearer(
        &self,
        user: &str,
        client: IpAddr,
    ) -> Result<Option<(Identity, ScramCredentials)>, LoginError> {
        if self.state().is_none_or(|state| state.user(user).is_some()) {
            return Ok(None);
        }
        if is_token(user) {
            let identity = self.check_bearer(user, client).await?;
            return Ok(Some((identity, ScramCredentials::derive("", random_bytes(), 1))));
        }
        let Some(id) = key_id(user) else { return Ok(None) };
        self.check_allowed(client, user)?;
        match self.bearers.find_key(id).await {
            Ok(found) => Ok(Some(found)),
            Err(TokenRefusal::Invalid) => Ok(None),
            Err(refusal) => Err(refusal.into()),
        }
    }

    /// Checks the identity in a ticket. Returns it with the rights that its key or token has now.
    pub async fn resume(&self, claimed: &Identity) -> Result<Identity, LoginError> {
        match claimed.proof() {
            Proof::Password(_) if self.holds(claimed) => Ok(claimed.clone()),
            Proof::Password(_) => Err(LoginError::Credential(format!(
                "The user `{}` was removed or has a new password. Connect again.",
                claimed.user()
            ))),
            Proof::Token(token) => match self.bearers.recall(token) {
                Some(identity) => Ok(identity),
                None => Ok(self.bearers.check(token).await?),
            },
            Proof::PortKey(key) => self.bearers.check_port_key(key).await.map_err(refused),
            Proof::Internal(database) => self.resume_internal(database),
            Proof::Key { id, fingerprint } => {
                let (identity, verifier) = self.bearers.find_key(id).await?;
                let is_same = bool::from(verifier.fingerprint().ct_eq(fingerprint));
                if is_same { Ok(identity) } else { Err(TokenRefusal::Invalid.into()) }
            }
        }
    }

    /// Returns the lease for a new session. That of a password ends when the user is deleted or disconnected.
    pub fn lease(&self, identity: &Identity) -> SessionLease {
        if let Some(lease) = identity.lease() {
            return SessionLease::new(lease.clone());
        }
        let user = identity.user();
        if identity.is_trusted() && user.as_str() == ADMIN {
            return SessionLease::default();
        }
        let lease = self.revocations.lease([Subject::User(user.clone())], None);
        // A proxy knows no users. There, the members end the queries of a deleted one.
        if self.state().is_some_and(|state| state.active_user(user).is_none()) {
            lease.end(USER_DELETED);
        }
        SessionLease::new(lease)
    }
}

impl<'a> Password<'a> {
    /// The key or token that a client has sent in place of a user and a password. The names of users take precedence.
    pub(super) fn bearer(self, state: &State) -> Option<&'a str> {
        let Self { user, password } = self;
        let bearer = match key_id(user) {
            Some(_) if password.is_empty() => user,
            Some(id) if key_id(password) == Some(id) => password,
            None if is_token(user) && password.is_empty() => user,
            _ => return None,
        };
        state.user(user).is_none().then_some(bearer)
    }
}

/// The name under which a login is logged and counted: without the secret of a key, and a hash in place of a token.
pub fn loggable_name(user: &str) -> String {
    match key_id(user) {
        Some(id) => format!("pdb_{id}"),
        // Clients may send more than the token, such as `Bearer` before it.
        None if user.contains("eyJ") && user.contains('.') || user.contains("pdb_") && user.len() > 64 => {
            token_name(user)
        }
        None => user.to_owned(),
    }
}

fn token_name(token: &str) -> String {
    let digest = Sha256::digest(token);
    format!("token {:08x}", u32::from_be_bytes([digest[0], digest[1], digest[2], digest[3]]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_in_logs_have_no_secrets() {
        let key = format!("pdb_0123456789abcdef_{}", "5".repeat(64));
        assert_eq!(loggable_name(&key), "pdb_0123456789abcdef");
        for secret in ["eyJhbGciOiJub25lIn0.e30.", "Bearer eyJhbGciOiJub25lIn0.e30.", &format!(" {key}")] {
            let name = loggable_name(secret);
            assert!(name.starts_with("token ") && name.len() == 14, "{name}");
            assert_eq!(loggable_name(&name), name);
        }
        assert_eq!(["ann", "pdb_ann"].map(loggable_name), ["ann", "pdb_ann"]);
    }
}

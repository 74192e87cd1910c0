//! Logins with SCRAM-SHA-256, for protocols whose clients name their user before the exchange.

use std::net::SocketAddr;

use photondb_scram::{ClientFirst, ITERATIONS_DEFAULT, ScramCredentials, ServerExchange};

use super::bearer_login::loggable_name;
use super::identity::Identity;
use super::login::{LOGIN_TEXT_BYTES_MAX, LoginError, Logins, Password};
use crate::access::ClientPlace;
use crate::auth::{key_id, random_bytes};
use crate::box_future::BoxFuture;

/// Carries the messages of SCRAM to and from a client.
pub trait ScramClient: Send {
    /// Sends a challenge, and returns the response. The first challenge is empty. `None` if the client gives up.
    fn respond<'a>(&'a mut self, challenge: &'a str) -> BoxFuture<'a, Option<String>>;
}

/// The result of a login with SCRAM.
pub struct ScramLogin {
    /// Who has logged in.
    pub identity: Identity,
    /// The last message for the client. `None` if the user has no password, so that there was no exchange.
    pub server_final: Option<String>,
}

impl Logins {
    /// Has a client prove the password of a user, if it has one. The user may also be `pdb_<id>`, whose password is the API key.
    pub async fn log_in_with_scram(
        &self,
        user: &str,
        address: SocketAddr,
        client: &mut dyn ScramClient,
    ) -> Result<ScramLogin, LoginError> {
        if user.len() > LOGIN_TEXT_BYTES_MAX {
            return Err(LoginError::Wrong);
        }
        self.backend.catch_up_credentials().await;
        let Some(state) = self.state() else {
            return self.backend.scram_at_peer(user, address, client).await;
        };
        self.check_place(ClientPlace::of(address.ip()))?;
        self.check_allowed(address.ip(), user)?;
        let known = match state.active_user(user) {
            Some(known) if !known.has_password => {
                let identity = self.log_in(Password { user, password: "" }, address).await?;
                return Ok(ScramLogin { identity, server_final: None });
            }
            Some(known) => Identity::current(&state, user).zip(Some(known.credentials.clone())),
            None if key_id(user).is_some() => self.find_bearer(user, address.ip()).await?,
            None => None,
        };
        drop(state);
        let (identity, credentials) = known.unzip();
        // Clients give up here to ask for the password, so this is no failed attempt.
        let first = client.respond("").await.ok_or(LoginError::Wrong)?;
        let first = ClientFirst::parse_for_user(&first, user)
            .map_err(|error| LoginError::Credential(format!("SCRAM: {error}.")))?;
        let credentials = credentials.unwrap_or_else(|| self.decoy(user));
        let exchange = ServerExchange::begin(first, Some(credentials), &random_bytes());
        let last = client.respond(exchange.server_first()).await.ok_or(LoginError::Wrong)?;
        // Attempts at the same time must not learn more than attempts in a row.
        self.check_allowed(address.ip(), user)?;
        match (exchange.finish(&last), identity) {
            (Ok(server_final), Some(identity)) if self.holds(&identity) => {
                Ok(ScramLogin { identity, server_final: Some(server_final) })
            }
            _ => {
                tracing::warn!(client = %address.ip(), user = loggable_name(user), "a wrong password");
                self.note_failure(address.ip(), user);
                Err(LoginError::Wrong)
            }
        }
    }

    /// Credentials for an unknown user. Their salt stays the same, like that of a user who exists.
    fn decoy(&self, user: &str) -> ScramCredentials {
        let print = self.print("", user);
        let salt = std::array::from_fn(|index| print[index]);
        ScramCredentials {
            salt,
            iterations: ITERATIONS_DEFAULT,
            stored_key: random_bytes(),
            server_key: random_bytes(),
            prepared: None,
        }
    }
}

//! Authentication of requests.

use std::sync::{Arc, OnceLock};

use axum::extract::FromRequestParts;
use axum::http::Method;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use photondb_accounts::Raise;
use photondb_datum::Text;
use photondb_reql::ReqlError;
use photondb_server::access::ConnectionCount;
use photondb_server::protocol::{ClientQuery, ClientSession, Identity, Logins, Password, Principal};
use photondb_web::{bearer, text};

use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::idempotency_header::{idempotency_key, with_key};
use crate::origin::{check_name, check_origin};
use crate::route_access;
use crate::sessions::has_all_factors;
use crate::transaction_header::RequestTransaction;

/// The header with the CSRF token of a session.
pub(crate) const CSRF_HEADER: &str = "x-csrf-token";

/// The authenticated user of a request. Extracting it rejects other requests before their body is
/// read.
#[derive(Clone)]
pub(crate) struct Caller {
    pub identity: Identity,
    /// The session's CSRF token, if the user was authenticated by a cookie.
    pub csrf: Option<String>,
    /// The code with which that session began.
    pub raise: Option<Raise>,
    pub peer: Peer,
    /// The transaction to which the queries of the request belong.
    pub transaction: Option<RequestTransaction>,
    /// The key with which its write happens once.
    pub idempotency_key: Option<Text>,
}

/// The user of a request for the access log, set after authentication.
#[derive(Clone, Default)]
pub(crate) struct KnownUser(pub Arc<OnceLock<Text>>);

impl Caller {
    /// Returns a session that runs queries as this user.
    pub(crate) fn session(&self, shared: &Shared) -> ClientSession {
        self.peer.session(&shared.server, &self.identity)
    }

    /// Counts a WebSocket or an event stream as a connection of this user.
    pub(crate) fn count_connection(&self, shared: &Shared) -> Result<ConnectionCount, HttpError> {
        shared.context.access.admit_user(self.user()).map_err(|error| HttpError::from(&error))
    }

    /// Makes a query part of the request's transaction, if there is one. An idempotency key makes one, too.
    pub(crate) fn in_transaction(&self, query: ClientQuery) -> Result<ClientQuery, ReqlError> {
        let query = with_key(query, self.idempotency_key.as_ref())?;
        match self.transaction {
            Some(transaction) => transaction.include(query),
            None => Ok(query),
        }
    }

    pub(crate) fn principal(&self) -> Principal {
        self.identity.principal(self.peer.client)
    }

    pub(crate) fn user(&self) -> &Text {
        self.identity.user()
    }

    /// Authenticates a request, and checks that its route is open to the principal.
    pub(crate) async fn identify(parts: &Parts, shared: &Shared) -> Result<Self, HttpError> {
        let caller = Self::authenticate(parts, shared).await?;
        route_access::check(&shared.metadata(), &caller.principal(), &parts.method, parts.uri.path())?;
        Ok(caller)
    }

    /// Authenticates a request by a key, a token, a password or a cookie. While `admin` has no password, requests
    /// without any are accepted as `admin` if they come from an allowed page.
    async fn authenticate(parts: &Parts, shared: &Shared) -> Result<Self, HttpError> {
        let peer = Peer::of_request(&parts.extensions)?;
        let logins = &shared.context.logins;
        let (options, sessions) = (&shared.endpoint.options, &shared.endpoint.sessions);
        let client = peer.client;
        let caller = |identity, csrf| Self {
            identity,
            csrf,
            raise: None,
            peer,
            transaction: None,
            idempotency_key: None,
        };
        // Browsers never add this header on their own, so the page's origin does not matter.
        if let Some(bearer) = bearer(&parts.headers) {
            return Ok(caller(logins.log_in_bearer(bearer, client).await?, None));
        }
        if let Some(header) = parts.headers.get(AUTHORIZATION) {
            if !options.trusts_all() {
                check_origin(parts, options)?;
            }
            let (user, password) = header.to_str().ok().and_then(basic).ok_or_else(|| {
                HttpError::unauthorized("Expected credentials of the scheme Basic (user and password) or Bearer (an API key or a token).")
            })?;
            let password = Password { user: &user, password: &password };
            let identity = match is_account(shared, &user).await {
                true => Box::pin(logins.log_in_account(&shared.context.accounts, password, client)).await?,
                false => logins.log_in(password, client).await?,
            };
            if identity.is_password() {
                check_sender(parts, shared)?;
                if !has_all_factors(&shared.context, &identity, None).await? {
                    return Err(HttpError::second_factor_required(
                        "This user has a second factor, so its password alone does not open the HTTP port. Send an API \
                         key, or a token from POST /v1/api/auth/login with `code`. Commands take these with --token-file.",
                    ));
                }
            }
            return Ok(caller(identity, None));
        }
        check_origin(parts, options)?;
        if let Some(session) = sessions.find(&parts.headers).await? {
            let is_harmless = matches!(parts.method, Method::GET | Method::HEAD);
            let token = text(&parts.headers, CSRF_HEADER).unwrap_or_default();
            if !is_harmless && !session.has_csrf(token) {
                return Err(HttpError::forbidden(format!(
                    "A request with a session cookie needs the session's token in {CSRF_HEADER}; GET /api/session returns it."
                )));
            }
            return Ok(Self {
                raise: session.raise,
                ..caller(session.identity, Some(session.cookie.csrf()))
            });
        }
        let Ok(identity) = logins.without_password(client).await else {
            return Err(HttpError::unauthorized(
                "Log in with POST /api/login, or send user and password with each request (HTTP Basic).",
            ));
        };
        check_sender(parts, shared)?;
        Ok(caller(identity, None))
    }
}

impl FromRequestParts<Arc<Shared>> for Caller {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let caller = Self::identify(parts, shared).await?;
        if let Some(known) = parts.extensions.get::<KnownUser>() {
            // A request may be authenticated twice, always as the same user.
            drop(known.0.set(caller.user().clone()));
        }
        Ok(Self {
            transaction: RequestTransaction::of(parts)?,
            idempotency_key: idempotency_key(parts)?,
            ..caller
        })
    }
}

/// Follows a login with a password, or with none. While `admin` has none, any web page and any client of a reverse proxy could
/// have sent it.
pub(crate) fn check_sender(parts: &Parts, shared: &Shared) -> Result<(), HttpError> {
    if Logins::required(&shared.metadata()) {
        return Ok(());
    }

    // A follower may have learnt only during the login that the password was removed.
    shared.context.logins.check_place(Peer::of_request(&parts.extensions)?.place(&parts.headers))?;
    check_origin(parts, &shared.endpoint.options)?;
    check_name(parts, &shared.endpoint.options)
}

/// Follows the right password of a database user who begins a session.
pub(crate) async fn check_code(
    shared: &Shared,
    identity: &Identity,
    code: Option<&str>,
) -> Result<Option<Raise>, HttpError> {
    if code.is_none() && has_all_factors(&shared.context, identity, None).await? {
        return Ok(None);
    }
    Ok(shared.context.accounts.admit_user(identity.user(), code).await?)
}

/// Whether the name in a login is the e-mail address of an account. The names of database users take precedence.
pub(crate) async fn is_account(shared: &Shared, name: &str) -> bool {
    if !name.contains('@') {
        return false;
    }
    shared.context.backend.catch_up_credentials().await;
    shared.metadata().user(name).is_none()
}

/// Parses the user and the password of an `Authorization` header.
fn basic(header: &str) -> Option<(String, String)> {
    let (scheme, value) = header.split_once(' ')?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let text = String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_read() {
        assert_eq!(basic("Basic YWRtaW46YTpi"), Some(("admin".into(), "a:b".into())));
        assert_eq!(basic("basic  YWRtaW46"), Some(("admin".into(), String::new())));
        for bad in ["Basic", "Basic !", "Bearer YWRtaW46", "Basic YWRtaW4=", "Basic /w=="] {
            assert_eq!(basic(bad), None, "{bad}");
        }
    }
}

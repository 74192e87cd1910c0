//! `/v1/api/auth`: tokens for database users and for accounts. No route looks at cookies to issue or end them.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::http::request::Parts;
use chrono::{DateTime, SecondsFormat};
use photondb_accounts::{Grant, SESSION_MS, Tokens};
use photondb_catalog::{Principal, Role, State as CatalogState};
use photondb_server::auth::now_ms;
use photondb_server::protocol::Password;
use photondb_web::bearer;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::accounts::JsonBody;
use crate::body;
use crate::caller::{Caller, check_code, is_account};
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::AUTH_BODY_BYTES_MAX;
use crate::origin::{check_name, check_origin};

type Answer = Result<Json<Value>, HttpError>;

/// The beginning of all refresh tokens.
const REFRESH_PREFIX: &str = "pdr_";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Credentials {
    #[serde(alias = "username")]
    user: String,
    #[serde(default)]
    password: String,
    /// For a database user with a second factor.
    code: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Refresh {
    refresh_token: Option<String>,
}

/// Exchanges the password of a database user or of an account for tokens.
pub(super) async fn log_in(
    State(shared): State<Arc<Shared>>,
    parts: Parts,
    JsonBody(Credentials { user, password, code }): JsonBody<Credentials>,
) -> Answer {
    let client = Peer::of_request(&parts.extensions)?.client;
    let context = &shared.context;
    let tokens = if is_account(&shared, &user).await {
        if code.is_some() {
            return Err(HttpError::bad_request(
                "An account logs in first, and then posts its `code` to /api/auth/me/second-factor/verify.",
            ));
        }
        context.accounts.log_in(Grant::Password { email: user, password }, client.ip()).await?
    } else {
        // As for HTTP Basic. An empty password is known to every page.
        let options = &shared.endpoint.options;
        if password.is_empty() || !options.trusts_all() {
            check_origin(&parts, options)?;
        }
        if password.is_empty() {
            check_name(&parts, options)?;
        }
        let identity = context.logins.log_in(Password { user: &user, password: &password }, client).await?;
        let version = identity.password_version().ok_or_else(|| {
            HttpError::bad_request("An API key or token needs no login. Send it with each request (Bearer).")
        })?;
        let raise = check_code(&shared, &identity, code.as_deref()).await?;
        context.accounts.begin_user_session(identity.user(), version, raise).await?
    };
    describe_tokens(&shared, &parts, tokens).await
}

/// Exchanges a refresh token for the next tokens.
pub(super) async fn refresh(State(shared): State<Arc<Shared>>, parts: Parts, body: Body) -> Answer {
    let client = Peer::of_request(&parts.extensions)?.client;
    let refresh_token = refresh_token(&parts, body)
        .await?
        .ok_or_else(|| HttpError::unauthorized("Send the refresh token, as `refresh_token` or as Bearer."))?;
    let tokens = shared.context.accounts.log_in(Grant::RefreshToken { refresh_token }, client.ip()).await?;
    describe_tokens(&shared, &parts, tokens).await
}

/// Ends the session of a refresh token, or else that of the access token.
pub(super) async fn log_out(State(shared): State<Arc<Shared>>, mut parts: Parts, body: Body) -> Answer {
    let accounts = &shared.context.accounts;
    let no_session =
        || HttpError::bad_request("Send a refresh token, or an access token that this server has issued.");
    match refresh_token(&parts, body).await? {
        Some(token) => accounts.log_out(&token).await?,
        None if bearer(&parts.headers).is_some() => {
            let caller = Caller::from_request_parts(&mut parts, &shared).await?;
            accounts.end_session(caller.identity.session().ok_or_else(no_session)?).await?;
        }
        None => return Err(no_session()),
    }
    Ok(Json(json!({ "message": "The session has ended." })))
}

/// Describes the caller.
pub(super) async fn me(State(shared): State<Arc<Shared>>, caller: Caller) -> Answer {
    Ok(Json(json!({ "user": describe_user(&shared, &caller.principal()).await? })))
}

async fn refresh_token(parts: &Parts, body: Body) -> Result<Option<String>, HttpError> {
    let bytes = body::read_at_most(&parts.headers, body, AUTH_BODY_BYTES_MAX).await?;
    let request = if bytes.is_empty() { Refresh::default() } else { body::json(&parts.headers, &bytes)? };
    let in_header = bearer(&parts.headers).filter(|token| token.starts_with(REFRESH_PREFIX));
    Ok(request.refresh_token.or(in_header.map(str::to_owned)))
}

async fn describe_tokens(shared: &Shared, parts: &Parts, tokens: Tokens) -> Answer {
    let client = Peer::of_request(&parts.extensions)?.client;
    let identity = shared.context.logins.log_in_bearer(&tokens.access_token, client).await?;
    Ok(Json(json!({
        "user": describe_user(shared, &identity.principal(client)).await?,
        "access_token": tokens.access_token,
        "refresh_token": tokens.refresh_token,
        "expires_in": tokens.expires_in,
        "expires_at": iso_time(identity.expires_at_ms()),
        "refresh_expires_at": iso_time(Some(now_ms() + SESSION_MS)),
    })))
}

async fn describe_user(shared: &Shared, principal: &Principal) -> Result<Value, HttpError> {
    let uid = principal.uid().ok_or_else(|| HttpError::unauthorized("No user is logged in."))?;
    let state = shared.metadata();
    let (email, created_at_ms, updated_at_ms) = match state.user(&uid).filter(|_| uid == *principal.user()) {
        Some(user) => {
            let profile = &user.profile;
            (profile.email.as_deref().map(str::to_owned), profile.created_at_ms, profile.updated_at_ms)
        }
        None => {
            let accounts = &shared.context.accounts;
            let provider = principal.auth().get("provider").and_then(|provider| provider.as_text().cloned());
            let email = accounts.email_of(&uid, provider.as_deref().unwrap_or_default()).await?;
            (email.map(|(email, _)| email), accounts.created_at_ms(&uid).await?, None)
        }
    };
    Ok(json!({
        "id": uid.as_str(),
        "role": role(&state, principal),
        "email": email,
        "created_at": iso_time(created_at_ms),
        "updated_at": iso_time(updated_at_ms),
    }))
}

/// The name of a principal's role. A user who has only grants has none.
pub(super) fn role(state: &CatalogState, principal: &Principal) -> Option<&'static str> {
    let role = if state.is_restricted(principal) { Some(Role::User) } else { state.role(principal.user()) };
    role.map(Role::name)
}

fn iso_time(time_ms: Option<u64>) -> Option<String> {
    let time = DateTime::from_timestamp_millis(time_ms?.try_into().ok()?)?;
    Some(time.to_rfc3339_opts(SecondsFormat::Millis, true))
}

//! The routes with which the users of an application log in and out. None of them looks at cookies.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::header::AUTHORIZATION;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Redirect, Response};
use photondb_accounts::{
    BrowserLogin, Callback, Grant, MailRequest, Object, Proof, SECOND_FACTOR, SECOND_FACTOR_AT, Signup,
    Tokens, User,
};
use photondb_web::called;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{JsonBody, accepted, client_of};
use crate::body;
use crate::caller::Caller;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::QueryParameters;
use crate::limits::AUTH_BODY_BYTES_MAX;

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Logout {
    refresh_token: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Confirmation {
    code: String,
    password: Option<String>,
}

pub(super) async fn sign_up(
    State(shared): State<Arc<Shared>>,
    parts: Parts,
    JsonBody(signup): JsonBody<Signup>,
) -> Result<Response, HttpError> {
    let tokens = shared.context.accounts.sign_up(signup, client_of(&parts)?).await?;
    Ok(tokens.map_or_else(accepted, |tokens| (StatusCode::CREATED, Json(tokens)).into_response()))
}

pub(super) async fn verify(
    State(shared): State<Arc<Shared>>,
    mut parts: Parts,
    JsonBody(Confirmation { code, password }): JsonBody<Confirmation>,
) -> Result<Json<Value>, HttpError> {
    // A password does as well as a session, so a token that has expired is no reason to refuse one.
    let mut session = None;
    if parts.headers.contains_key(AUTHORIZATION)
        && let Ok(caller) = Caller::from_request_parts(&mut parts, &shared).await
    {
        session = caller.identity.session().map(ToString::to_string);
    }

    let proof = Proof { password, session, client: Peer::of_request(&parts.extensions)?.client.ip() };
    Ok(Json(json!({ "email": shared.context.accounts.confirm_address(&code, proof).await? })))
}

pub(super) async fn request_reset(
    State(shared): State<Arc<Shared>>,
    parts: Parts,
    JsonBody(request): JsonBody<MailRequest>,
) -> Result<Response, HttpError> {
    shared.context.accounts.request_reset(request, client_of(&parts)?).await?;
    Ok(accepted())
}

pub(super) async fn request_login_link(
    State(shared): State<Arc<Shared>>,
    parts: Parts,
    JsonBody(request): JsonBody<MailRequest>,
) -> Result<Response, HttpError> {
    shared.context.accounts.request_login_link(request, client_of(&parts)?).await?;
    Ok(accepted())
}

pub(super) async fn token(
    State(shared): State<Arc<Shared>>,
    parts: Parts,
    JsonBody(grant): JsonBody<Grant>,
) -> Result<Json<Tokens>, HttpError> {
    Ok(Json(shared.context.accounts.log_in(grant, client_of(&parts)?).await?))
}

/// Ends the session of a refresh token, or else that of the access token.
pub(super) async fn log_out(
    State(shared): State<Arc<Shared>>,
    request: Request<Body>,
) -> Result<StatusCode, HttpError> {
    let (mut parts, body) = request.into_parts();
    let bytes = body::read_at_most(&parts.headers, body, AUTH_BODY_BYTES_MAX).await?;
    let logout = if bytes.is_empty() { Logout::default() } else { body::json(&parts.headers, &bytes)? };
    let accounts = &shared.context.accounts;
    let no_session =
        || HttpError::bad_request("Send `refresh_token`, or an access token that this server has issued.");
    match logout.refresh_token {
        Some(refresh_token) => accounts.log_out(&refresh_token).await?,
        None if parts.headers.contains_key(AUTHORIZATION) => {
            let caller = Caller::from_request_parts(&mut parts, &shared).await?;
            accounts.end_session(caller.identity.session().ok_or_else(no_session)?).await?;
        }
        None => return Err(no_session()),
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Describes the caller as row rules see it, with the address of its account.
pub(super) async fn me(State(shared): State<Arc<Shared>>, caller: Caller) -> Result<Json<User>, HttpError> {
    let auth = photondb_datum::json::to_string(&caller.principal().auth()).unwrap_or_default();
    let mut claims: Object = serde_json::from_str(&auth).unwrap_or_default();
    let second_factor = claims.remove(SECOND_FACTOR).as_ref().and_then(Value::as_bool);
    claims.remove(SECOND_FACTOR_AT);
    let mut take = |name| claims.remove(name).as_ref().and_then(Value::as_str).map(str::to_owned);
    let (uid, provider) =
        take("uid").zip(take("provider")).ok_or_else(|| HttpError::unauthorized("No user is logged in."))?;
    let (email, is_verified) = shared.context.accounts.email_of(&uid, &provider).await?.unzip();
    Ok(Json(User { uid, provider, email, email_verified: is_verified == Some(true), second_factor, claims }))
}

pub(super) async fn jwks(State(shared): State<Arc<Shared>>) -> Result<Json<Value>, HttpError> {
    Ok(Json(shared.context.accounts.jwks().await?))
}

/// Sends the browser to a provider.
pub(super) async fn authorize(
    State(shared): State<Arc<Shared>>,
    QueryParameters(login): QueryParameters<BrowserLogin>,
    parts: Parts,
) -> Result<Redirect, HttpError> {
    let scheme = if Peer::of_request(&parts.extensions)?.is_secure { "https" } else { "http" };
    // A forged host name leads nowhere, because providers redirect only to registered URLs.
    let host = called(&parts).ok_or_else(|| HttpError::bad_request("The request has no header `Host`."))?;
    Ok(Redirect::to(
        &shared.context.accounts.begin_browser_login(login, &format!("{scheme}://{host}")).await?,
    ))
}

/// Sends the browser from a provider back to the application.
pub(super) async fn callback(
    State(shared): State<Arc<Shared>>,
    QueryParameters(callback): QueryParameters<Callback>,
) -> Result<Redirect, HttpError> {
    Ok(Redirect::to(&shared.context.accounts.finish_browser_login(callback).await?))
}

/// The same for `response_mode=form_post`. The form comes from the provider's origin, and its signed `state` protects it.
pub(super) async fn posted_callback(
    State(shared): State<Arc<Shared>>,
    request: Request<Body>,
) -> Result<Redirect, HttpError> {
    let (parts, body) = request.into_parts();
    let form = body::read_at_most(&parts.headers, body, AUTH_BODY_BYTES_MAX).await?;
    Ok(Redirect::to(&shared.context.accounts.finish_browser_login(Callback::from_form(&form)?).await?))
}

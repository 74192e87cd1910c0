//! `/api/auth/me/…`: what users do with their own accounts.

use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequest, FromRequestParts, Request, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use photondb_accounts::{NewAddress, NewInvitation, PasswordChange, SessionList, Tokens, User};
use photondb_datum::Text;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{JsonBody, accepted, client_of};
use crate::body;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;
use crate::limits::AUTH_BODY_BYTES_MAX;

type Server = State<Arc<Shared>>;

/// A caller with a session.
pub(super) struct Owner {
    session: Text,
    caller: Caller,
}

impl FromRequestParts<Arc<Shared>> for Owner {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let caller = Caller::from_request_parts(parts, shared).await?;
        let message = "This needs an access token that this server has issued to an account. Exchange the token of a provider \
                       with the grant `id_token`.";
        let session = caller.identity.session().cloned().ok_or_else(|| HttpError::forbidden(message))?;
        Ok(Self { session, caller })
    }
}

impl Owner {
    fn address(&self) -> std::net::IpAddr {
        self.caller.peer.client.ip()
    }

    fn note(&self, shared: &Shared, event: &str) {
        let principal = self.caller.principal();
        let uid = principal.uid().unwrap_or_default();
        shared.context.process.audit.note(&principal, "account", format!("Account `{uid}` {event}."));
    }
}

/// A small JSON body that may be left out.
pub(super) struct OptionalBody<T>(pub T);

impl<S: Sync, T: DeserializeOwned + Default> FromRequest<S> for OptionalBody<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, _: &S) -> Result<Self, HttpError> {
        let (parts, body) = request.into_parts();
        let bytes = body::read_at_most(&parts.headers, body, AUTH_BODY_BYTES_MAX).await?;
        if bytes.is_empty() { Ok(Self(T::default())) } else { body::json(&parts.headers, &bytes).map(Self) }
    }
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Link {
    redirect_uri: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Deletion {
    password: Option<String>,
}

pub(super) async fn change_password(
    State(shared): Server,
    owner: Owner,
    parts: Parts,
    JsonBody(change): JsonBody<PasswordChange>,
) -> Result<Json<Tokens>, HttpError> {
    let tokens = shared.context.accounts.change_password(&owner.session, change, client_of(&parts)?).await?;
    owner.note(&shared, "has changed its password");
    Ok(Json(tokens))
}

pub(super) async fn change_address(
    State(shared): Server,
    owner: Owner,
    parts: Parts,
    JsonBody(new): JsonBody<NewAddress>,
) -> Result<Response, HttpError> {
    let user = shared.context.accounts.change_address(&owner.session, new, client_of(&parts)?).await?;
    owner.note(&shared, "has asked for another address");
    Ok(user_or_accepted(user))
}

pub(super) async fn sign_up(
    State(shared): Server,
    owner: Owner,
    parts: Parts,
    JsonBody(new): JsonBody<NewAddress>,
) -> Result<Response, HttpError> {
    Ok(user_or_accepted(
        shared.context.accounts.sign_up_guest(&owner.session, new, client_of(&parts)?).await?,
    ))
}

fn user_or_accepted(user: Option<User>) -> Response {
    user.map_or_else(accepted, |user| Json(user).into_response())
}

pub(super) async fn request_verification(
    State(shared): Server,
    owner: Owner,
    parts: Parts,
    OptionalBody(link): OptionalBody<Link>,
) -> Result<Response, HttpError> {
    shared
        .context
        .accounts
        .request_verification(&owner.session, link.redirect_uri, client_of(&parts)?)
        .await?;
    Ok(accepted())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OwnLanguage {
    language: String,
}

pub(super) async fn set_language(
    State(shared): Server,
    owner: Owner,
    JsonBody(own): JsonBody<OwnLanguage>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.set_own_language(&owner.session, &own.language).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn invite(
    State(shared): Server,
    owner: Owner,
    parts: Parts,
    JsonBody(new): JsonBody<NewInvitation>,
) -> Result<Response, HttpError> {
    shared.context.accounts.invite_as_member(&owner.session, new, client_of(&parts)?).await?;
    owner.note(&shared, "has invited somebody");
    Ok(accepted())
}

pub(super) async fn sessions(State(shared): Server, owner: Owner) -> Result<Json<SessionList>, HttpError> {
    Ok(Json(shared.context.accounts.own_sessions(&owner.session).await?))
}

pub(super) async fn end_session(
    State(shared): Server,
    owner: Owner,
    PathParameters(id): PathParameters<String>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.end_own_session(&owner.session, &id).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn end_other_sessions(State(shared): Server, owner: Owner) -> Result<StatusCode, HttpError> {
    shared.context.accounts.end_other_sessions(&owner.session).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub(super) async fn delete(
    State(shared): Server,
    owner: Owner,
    OptionalBody(deletion): OptionalBody<Deletion>,
) -> Result<Response, HttpError> {
    let is_erased =
        shared.context.accounts.delete_own(&owner.session, deletion.password, owner.address()).await?;
    owner.note(&shared, "has deleted itself");
    Ok(if is_erased { StatusCode::NO_CONTENT.into_response() } else { accepted() })
}

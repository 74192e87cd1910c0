//! `/api/auth/me/second-factor`: the second factor of an account, or of a database user.

use std::sync::Arc;

use axum::Json;
use axum::extract::{FromRequestParts, State};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use photondb_accounts::{FactorView, Holder, NewFactor, Raise};
use photondb_server::auth::now_ms;
use photondb_server::protocol::{LoginError, Logins, Password};
use photondb_web::bearer;
use serde::Deserialize;

use super::JsonBody;
use super::own_account::OptionalBody;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::login::cookies_of;

type Server = State<Arc<Shared>>;

/// A caller who can have a second factor.
pub(super) struct FactorOwner(Caller);

impl FromRequestParts<Arc<Shared>> for FactorOwner {
    type Rejection = HttpError;

    async fn from_request_parts(parts: &mut Parts, shared: &Arc<Shared>) -> Result<Self, HttpError> {
        let caller = Caller::from_request_parts(parts, shared).await?;

        // All requests with the same password share a session, so a code would raise that of anyone who knows it.
        let has_own_session = caller.identity.session().is_some()
            && caller.principal().limits().is_some()
            && bearer(&parts.headers).is_some();
        let is_trusted_user =
            caller.identity.is_password() && !shared.metadata().is_restricted(&caller.principal());
        if !has_own_session && !is_trusted_user {
            return Err(HttpError::forbidden(
                "This needs an access token that this server has issued to an account, sent as Bearer, or the password or the cookie of \
                 a database user who is not restricted.",
            ));
        }
        Ok(Self(caller))
    }
}

impl FactorOwner {
    fn holder(&self) -> Holder<'_> {
        match self.0.identity.session() {
            Some(session) => Holder::Session(session),
            None => Holder::User { name: self.0.user(), raise: self.0.raise },
        }
    }

    fn note(&self, shared: &Shared, event: &str) {
        let principal = self.0.principal();
        let uid = principal.uid().unwrap_or_default();
        let who = if self.0.identity.is_password() { "User" } else { "Account" };
        shared.context.process.audit.note(&principal, "account", format!("{who} `{uid}` {event}."));
    }

    /// A cookie may have been left in a browser.
    async fn check_password(&self, shared: &Shared, password: Option<&str>) -> Result<(), HttpError> {
        let state = shared.metadata();
        let user = self.0.user();
        if !Logins::required(&state) || !state.user(user).is_some_and(|user| user.has_password) {
            let message = "A second factor is of no use until you and `admin` have passwords.";
            return Err(HttpError::new(StatusCode::CONFLICT, "Conflict", message));
        }

        let password = password.ok_or_else(|| HttpError::bad_request("This needs your `password`."))?;
        match shared.context.logins.log_in(Password { user, password }, self.0.peer.client).await {
            Ok(_) => Ok(()),
            Err(LoginError::Wrong) => Err(HttpError::forbidden("The password is wrong.")),
            Err(error) => Err(error.into()),
        }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Code {
    code: String,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct OptionalCode {
    code: Option<String>,
}

pub(super) async fn describe(
    State(shared): Server,
    owner: FactorOwner,
) -> Result<Json<FactorView>, HttpError> {
    Ok(Json(shared.context.accounts.second_factor(owner.holder()).await?))
}

pub(super) async fn enrol(
    State(shared): Server,
    owner: FactorOwner,
    parts: Parts,
    OptionalBody(new): OptionalBody<NewFactor>,
) -> Result<Response, HttpError> {
    let FactorOwner(caller) = &owner;
    if caller.identity.is_password() {
        owner.check_password(&shared, new.password.as_deref()).await?;
    }
    let enrolment = shared.context.accounts.enrol(owner.holder(), new, caller.peer.client.ip()).await?;
    if caller.csrf.is_none() {
        return Ok(Json(enrolment).into_response());
    }

    // The first code ends all logins without one. This browser gets the secret, so its login is to outlast that.
    let raise = Raise { factor: enrolment.serial, at_ms: now_ms() };
    let session = shared.endpoint.sessions.begin(caller.identity.clone(), Some(raise)).await?;
    Ok((cookies_of(&session, &parts, &caller.peer), Json(enrolment)).into_response())
}

pub(super) async fn verify(
    State(shared): Server,
    owner: FactorOwner,
    JsonBody(Code { code }): JsonBody<Code>,
) -> Result<Json<FactorView>, HttpError> {
    let view = shared.context.accounts.verify_second_factor(owner.holder(), &code).await?;
    if view.has_new_codes() {
        owner.note(&shared, "has set up a second factor");
    }
    Ok(Json(view))
}

pub(super) async fn renew_recovery_codes(
    State(shared): Server,
    owner: FactorOwner,
    OptionalBody(OptionalCode { code }): OptionalBody<OptionalCode>,
) -> Result<Json<FactorView>, HttpError> {
    let view = shared.context.accounts.renew_recovery_codes(owner.holder(), code.as_deref()).await?;
    owner.note(&shared, "has replaced its recovery codes");
    Ok(Json(view))
}

pub(super) async fn remove(
    State(shared): Server,
    owner: FactorOwner,
    OptionalBody(OptionalCode { code }): OptionalBody<OptionalCode>,
) -> Result<StatusCode, HttpError> {
    shared.context.accounts.remove_own_factor(owner.holder(), code.as_deref()).await?;
    owner.note(&shared, "has removed its second factor");
    Ok(StatusCode::NO_CONTENT)
}

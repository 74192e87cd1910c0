//! `/api/auth`: accounts, their tokens, and identity providers.

mod administration;
mod logins;
mod mail;
mod own_account;
mod second_factor;

use std::sync::Arc;

use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use axum::http::header::{ACCEPT_LANGUAGE, USER_AGENT};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post, put};
use axum::{Json, Router};
use photondb_accounts::{AccountError, Client};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::body;
use crate::connection::Peer;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::AUTH_BODY_BYTES_MAX;

pub(crate) fn routes() -> Router<Arc<Shared>> {
    use administration as admin;
    Router::new()
        .route("/api/auth/signup", post(logins::sign_up))
        .route("/api/auth/token", post(logins::token))
        .route("/api/auth/logout", post(logins::log_out))
        .route("/api/auth/me", get(logins::me))
        .route("/api/auth/verify", post(logins::verify))
        .route("/api/auth/password-reset", post(logins::request_reset))
        .route("/api/auth/login-link", post(logins::request_login_link))
        .route("/api/auth/me/language", post(own_account::set_language))
        .route("/api/auth/me/invitations", post(own_account::invite))
        .route("/api/auth/me/password", post(own_account::change_password))
        .route("/api/auth/me/email", post(own_account::change_address))
        .route("/api/auth/me/verification", post(own_account::request_verification))
        .route("/api/auth/me/signup", post(own_account::sign_up))
        .route("/api/auth/me/sessions", get(own_account::sessions).delete(own_account::end_other_sessions))
        .route("/api/auth/me/sessions/{id}", delete(own_account::end_session))
        .route("/api/auth/me/second-factor", get(second_factor::describe).post(second_factor::enrol))
        .route("/api/auth/me/second-factor/verify", post(second_factor::verify))
        .route("/api/auth/me/second-factor/recovery-codes", post(second_factor::renew_recovery_codes))
        .route("/api/auth/me/second-factor/remove", post(second_factor::remove))
        .route("/api/auth/me/delete", post(own_account::delete))
        .route("/api/auth/jwks", get(logins::jwks))
        .route("/api/auth/authorize", get(logins::authorize))
        .route("/api/auth/callback", get(logins::callback).post(logins::posted_callback))
        .route("/api/auth/accounts", get(admin::list).post(admin::create))
        .route("/api/auth/accounts/{uid}", get(admin::account).patch(admin::change).delete(admin::delete))
        .route("/api/auth/accounts/{uid}/restore", post(admin::restore))
        .route("/api/auth/accounts/{uid}/reset-code", post(admin::reset_code))
        .route("/api/auth/accounts/{uid}/sessions", delete(admin::end_sessions))
        .route("/api/auth/accounts/{uid}/second-factor", delete(admin::remove_second_factor))
        .route("/api/auth/import", post(admin::import))
        .route("/api/auth/mail", get(mail::status))
        .route("/api/auth/mail/preview", post(mail::preview))
        .route("/api/auth/mail/test", post(mail::send_test))
        .route("/api/auth/mail/templates", get(mail::templates))
        .route(
            "/api/auth/mail/templates/{kind}/{language}",
            put(mail::set_template).delete(mail::remove_template),
        )
        .route("/api/auth/invitations", get(mail::invitations).post(mail::invite))
        .route("/api/auth/invitations/{id}", delete(mail::revoke_invitation))
        .route("/api/auth/providers", get(admin::providers))
        .route("/api/auth/providers/{name}", put(admin::set_provider).delete(admin::remove_provider))
        .route("/api/auth/settings", get(admin::settings).patch(admin::change_settings))
        .route("/api/auth/signing-keys", post(admin::rotate_signing_key))
}

fn client_of(parts: &Parts) -> Result<Client, HttpError> {
    let user_agent = parts.headers.get(USER_AGENT).and_then(|value| value.to_str().ok());
    let languages = parts.headers.get(ACCEPT_LANGUAGE).and_then(|value| value.to_str().ok());
    Ok(Client::new(Peer::of_request(&parts.extensions)?.client.ip(), user_agent)
        .accepting(languages.unwrap_or_default()))
}

/// The answer to a request that is not finished yet, which tells nothing else.
fn accepted() -> Response {
    (StatusCode::ACCEPTED, Json(json!({}))).into_response()
}

/// A small JSON body.
pub(crate) struct JsonBody<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for JsonBody<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, _: &S) -> Result<Self, HttpError> {
        let (parts, body) = request.into_parts();
        let bytes = body::read_at_most(&parts.headers, body, AUTH_BODY_BYTES_MAX).await?;
        body::json(&parts.headers, &bytes).map(Self)
    }
}

impl From<AccountError> for HttpError {
    fn from(error: AccountError) -> Self {
        let message = error.to_string();
        match error {
            AccountError::Invalid(_) => Self::bad_request(message),
            AccountError::Refused(_) | AccountError::Revoked(_) | AccountError::Expired => {
                Self::unauthorized(message)
            }
            AccountError::Forbidden(_) => Self::forbidden(message),
            AccountError::CodeRequired => Self::second_factor_required(message),
            AccountError::NotFound(_) => Self::not_found(message),
            AccountError::Conflict(_) => Self::new(StatusCode::CONFLICT, "Conflict", message),
            AccountError::TooMany(seconds) => {
                Self::new(StatusCode::TOO_MANY_REQUESTS, "TooManyLogins", message).retry_after(seconds)
            }
            AccountError::Unavailable(_) => Self::busy(message, 1),
        }
    }
}

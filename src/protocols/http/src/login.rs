//! `/api/session`, `/api/login` and `/api/logout`.

use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::{IntoResponse, IntoResponseParts, Response};
use photondb_catalog::{Principal, Role, State as CatalogState};
use photondb_datum::Datum;
use photondb_server::permissions_of;
use photondb_server::protocol::{Logins, Password};
use photondb_web::called;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::body;
use crate::caller::{Caller, check_code, check_sender};
use crate::connection::Peer;
use crate::cookies::set_cookies;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::origin::check_origin;
use crate::sessions::Session;

/// The request body of a login.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Credentials {
    user: String,
    #[serde(default)]
    password: String,
    /// For a user with a second factor.
    code: Option<String>,
}

/// Returns the user of the request, if it is authenticated, with permissions and the CSRF token.
pub(crate) async fn session(State(shared): State<Arc<Shared>>, request: Request) -> Json<Value> {
    let (parts, _) = request.into_parts();
    let caller = Caller::identify(&parts, &shared).await.ok();
    let principal = caller.as_ref().map(Caller::principal);
    Json(describe(&shared, principal.as_ref(), caller.as_ref().and_then(|caller| caller.csrf.as_deref())))
}

/// Starts a session after checking the password.
pub(crate) async fn log_in(
    State(shared): State<Arc<Shared>>,
    request: Request,
) -> Result<Response, HttpError> {
    let (parts, body) = request.into_parts();
    // Otherwise, a page of another origin could log in its visitor as a user of its choice.
    check_origin(&parts, &shared.endpoint.options)?;
    let Credentials { user, password, code } = credentials(&parts.headers, body).await?;
    let peer = Peer::of_request(&parts.extensions)?;
    let identity =
        shared.context.logins.log_in(Password { user: &user, password: &password }, peer.client).await?;
    if !identity.is_password() {
        return Err(HttpError::bad_request(
            "An API key or token gets no cookie. Send it with each request (Bearer).",
        ));
    }
    check_sender(&parts, &shared)?;
    let raise = check_code(&shared, &identity, code.as_deref()).await?;
    let session = shared.endpoint.sessions.begin(identity, raise).await?;
    let answer =
        describe(&shared, Some(&session.identity.principal(peer.client)), Some(&session.cookie.csrf()));
    Ok((cookies_of(&session, &parts, &peer), Json(answer)).into_response())
}

/// The headers that give a browser the cookie of a session.
pub(crate) fn cookies_of(session: &Session, parts: &Parts, peer: &Peer) -> impl IntoResponseParts + use<> {
    set_cookies(Some(&session.cookie), port(parts, peer.is_secure), peer.is_secure)
}

/// Ends the session of the cookie, if any.
pub(crate) async fn log_out(
    State(shared): State<Arc<Shared>>,
    request: Request,
) -> Result<Response, HttpError> {
    let (parts, _) = request.into_parts();
    check_origin(&parts, &shared.endpoint.options)?;
    if shared.endpoint.sessions.find(&parts.headers).await?.is_some() {
        Caller::identify(&parts, &shared).await?;
        shared.endpoint.sessions.end(&parts.headers).await;
    }
    let is_secure = parts.extensions.get::<Peer>().is_some_and(|peer| peer.is_secure);
    let cookies = set_cookies(None, port(&parts, is_secure), is_secure);
    Ok((cookies, Json(describe(&shared, None, None))).into_response())
}

/// The port under which the client reaches this server.
fn port(parts: &Parts, is_secure: bool) -> u16 {
    let default = if is_secure { 443 } else { 80 };
    called(parts).and_then(|authority| authority.port_u16()).unwrap_or(default)
}

/// Maximum size of the body of a login, which anyone can send. JSON may escape each character of a name and a password.
const CREDENTIALS_BYTES_MAX: usize = 64 * 1024;

async fn credentials(headers: &HeaderMap, body: Body) -> Result<Credentials, HttpError> {
    let bytes = body::read_at_most(headers, body, CREDENTIALS_BYTES_MAX).await?;
    body::json(headers, &bytes)
}

fn describe(shared: &Shared, principal: Option<&Principal>, csrf: Option<&str>) -> Value {
    let user = principal.map(|principal| principal.user().as_str());
    let state = shared.metadata();
    let server = state.server();
    let mut answer = json!({
        "user": user,
        "login_required": Logins::required(&state),
        "server": {
            "name": server.name.as_str(),
            "id": server.id.to_string(),
            "version": env!("CARGO_PKG_VERSION"),
        },
    });
    if let Some(csrf) = csrf {
        answer["csrf"] = json!(csrf);
    }
    let Some(principal) = principal else { return answer };
    let is_restricted = state.is_restricted(principal);
    let role = if is_restricted {
        Some(Role::User)
    } else {
        state.user(principal.user()).and_then(|user| user.role)
    };
    if let Some(role) = role {
        answer["role"] = json!(role.name());
    }
    if !is_restricted {
        for (protocol, open) in shared.context.process.ports.read().iter() {
            answer["ports"][*protocol] = json!({ "port": open.port, "tls": open.uses_tls });
        }
    }
    // Grants name tables, which may be closed to a key, a token or a restricted user.
    let sees_grants = !is_restricted && principal.limits().is_none();
    answer["permissions"] = if sees_grants { permissions(&state, principal.user()) } else { json!([]) };
    answer
}

/// Returns the user's own rows of the table `permissions`, which most users cannot read.
fn permissions(state: &CatalogState, user: &str) -> Value {
    let rows = Datum::array(permissions_of(state, user));
    let text = photondb_datum::json::to_string(&rows).unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_else(|_| json!([]))
}

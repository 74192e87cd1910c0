//! Which routes are open to restricted principals, and to pages of any origin. Whatever is not listed is closed.

use axum::http::Method;
use photondb_catalog::{Principal, State};

use crate::error::HttpError;

/// The routes that restricted principals may use. Each runs queries under row rules, or is about their own login.
const RESTRICTED: &[(Method, &str)] = &[
    (Method::POST, "/api/query"),
    (Method::GET, "/api/graphql/{db}"),
    (Method::POST, "/api/graphql/{db}"),
    (Method::POST, "/v1/api/sql"),
    (Method::POST, "/api/sql"),
    (Method::GET, "/v1/ws"),
    (Method::GET, "/ws"),
    (Method::GET, "/v1/api/auth/me"),
    (Method::POST, "/v1/api/auth/logout"),
    (Method::GET, "/api/cursors/{id}"),
    (Method::DELETE, "/api/cursors/{id}"),
    (Method::GET, "/api/ws"),
    (Method::GET, "/api/sync"),
    (Method::GET, "/api/changes"),
    (Method::GET, "/api/tables/{table}/documents"),
    (Method::POST, "/api/tables/{table}/documents"),
    (Method::GET, "/api/tables/{table}/documents/{id}"),
    (Method::PUT, "/api/tables/{table}/documents/{id}"),
    (Method::PATCH, "/api/tables/{table}/documents/{id}"),
    (Method::DELETE, "/api/tables/{table}/documents/{id}"),
    (Method::GET, "/api/databases/{db}/tables/{table}/documents"),
    (Method::POST, "/api/databases/{db}/tables/{table}/documents"),
    (Method::GET, "/api/databases/{db}/tables/{table}/documents/{id}"),
    (Method::PUT, "/api/databases/{db}/tables/{table}/documents/{id}"),
    (Method::PATCH, "/api/databases/{db}/tables/{table}/documents/{id}"),
    (Method::DELETE, "/api/databases/{db}/tables/{table}/documents/{id}"),
    (Method::POST, "/api/databases/{db}/hooks/{function}"),
    (Method::POST, "/api/files"),
    (Method::POST, "/api/files/urls"),
    (Method::GET, "/api/files/{id}"),
    (Method::HEAD, "/api/files/{id}"),
    (Method::GET, "/api/files/uploads/{id}"),
    (Method::HEAD, "/api/files/uploads/{id}"),
    (Method::PATCH, "/api/files/uploads/{id}"),
    (Method::DELETE, "/api/files/uploads/{id}"),
    (Method::GET, "/api/session"),
    (Method::POST, "/api/logout"),
    (Method::GET, "/api/auth/me"),
    (Method::POST, "/api/auth/me/password"),
    (Method::POST, "/api/auth/me/email"),
    (Method::POST, "/api/auth/me/verification"),
    (Method::POST, "/api/auth/me/signup"),
    (Method::GET, "/api/auth/me/sessions"),
    (Method::DELETE, "/api/auth/me/sessions"),
    (Method::DELETE, "/api/auth/me/sessions/{id}"),
    (Method::POST, "/api/auth/me/delete"),
    (Method::POST, "/api/auth/me/language"),
    (Method::POST, "/api/auth/me/invitations"),
    (Method::GET, "/api/auth/me/second-factor"),
    (Method::POST, "/api/auth/me/second-factor"),
    (Method::POST, "/api/auth/me/second-factor/verify"),
    (Method::POST, "/api/auth/me/second-factor/recovery-codes"),
    (Method::POST, "/api/auth/me/second-factor/remove"),
    (Method::POST, "/api/auth/verify"),
    (Method::POST, "/api/auth/logout"),
];

/// The paths that use no credential of the browser, so that pages of any origin may call them.
const PUBLIC: &[&str] = &[
    "/api/auth/signup",
    "/api/auth/token",
    "/api/auth/verify",
    "/api/auth/password-reset",
    "/api/auth/login-link",
    "/api/auth/logout",
    "/api/auth/jwks",
    "/v1/api/auth/login",
    "/v1/api/auth/refresh",
    "/v1/api/auth/logout",
    "/v1/api/healthcheck",
];

/// The routes that act under the name of a user, beyond what a key or token of that user may do.
const PASSWORD_ONLY_PREFIX: &str = "/api/saved-queries";

/// Fails if a route is closed to a principal, whatever permissions it has.
pub(crate) fn check(
    state: &State,
    principal: &Principal,
    method: &Method,
    path: &str,
) -> Result<(), HttpError> {
    if state.is_restricted(principal) && !is_open_to_restricted(method, path) {
        return Err(HttpError::forbidden(format!("{method} {path} is closed to restricted users.")));
    }
    if principal.limits().is_some() && path.starts_with(PASSWORD_ONLY_PREFIX) {
        return Err(HttpError::forbidden(
            "Saved queries need a password; they are closed to API keys and tokens.",
        ));
    }
    Ok(())
}

/// Whether restricted principals may use a route.
pub(crate) fn is_open_to_restricted(method: &Method, path: &str) -> bool {
    RESTRICTED.iter().any(|(allowed, pattern)| allowed == method && matches(pattern, path))
}

/// Whether pages of any origin may call a path.
pub(crate) fn is_public(path: &str) -> bool {
    PUBLIC.contains(&path)
}

/// Compares a path with a pattern, in which a name in braces stands for one segment.
pub(crate) fn matches(pattern: &str, path: &str) -> bool {
    let mut segments = path.split('/');
    let is_next = |expected: &str| {
        segments.next().is_some_and(|segment| expected.starts_with('{') || expected == segment)
    };
    pattern.split('/').all(is_next) && segments.next().is_none()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_routes_match() {
        assert!(is_open_to_restricted(&Method::DELETE, "/api/cursors/7"));
        for path in
            ["/api/cursors", "/api/cursors/7/more", "/api/cursors/../backups", "/api/ws/", "/api/query", ""]
        {
            assert!(!is_open_to_restricted(&Method::GET, path), "{path}");
        }
    }
}

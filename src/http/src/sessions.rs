//! Login sessions of browsers.

use std::collections::{BTreeSet, HashMap};
use std::time::Instant;

use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::AppendHeaders;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::Mutex;
use photondb_server::protocol::Identity;
use subtle::ConstantTimeEq;
use uuid::Uuid;

use crate::error::HttpError;
use crate::limits::{SESSION_AGE_MAX, SESSION_CONFIRMED_MAX, SESSION_IDLE_MAX, SESSIONS_MAX};

/// The name of the cookie. Browsers send a host's cookies to all its ports. So that several servers
/// on one host do not overwrite each other's cookie, there is a second one whose name ends with the
/// port.
const COOKIE_NAME: &str = "photondb_session";

/// Maximum number of cookies of a request that are confirmed.
const CONFIRMED_AT_ONCE_MAX: usize = 8;

/// The login sessions.
#[derive(Default)]
pub(crate) struct Sessions {
    open: Mutex<HashMap<String, Session>>,
}

/// A login session.
#[derive(Clone)]
pub(crate) struct Session {
    pub identity: Identity,
    /// The token that requests with side effects must contain. A page of another origin can make
    /// the browser send the cookie, but does not know this token.
    pub csrf: String,
    began: Instant,
    used: Instant,
    /// When the server that has begun the session last confirmed it.
    confirmed: Instant,
}

impl Session {
    /// Whether this is the session's token.
    pub(crate) fn has_csrf(&self, token: &str) -> bool {
        self.csrf.as_bytes().ct_eq(token.as_bytes()).into()
    }

    fn is_over(&self, now: Instant) -> bool {
        now.duration_since(self.used) > SESSION_IDLE_MAX || now.duration_since(self.began) > SESSION_AGE_MAX
    }
}

impl Sessions {
    /// Starts a session. Returns it with the value of its cookie.
    pub(crate) fn begin(&self, identity: Identity) -> Result<(String, Session), HttpError> {
        let now = Instant::now();
        let session = Session { identity, csrf: secret(), began: now, used: now, confirmed: now };
        let mut open = self.open.lock();
        if open.len() >= SESSIONS_MAX {
            open.retain(|_, session| !session.is_over(now));
        }
        if open.len() >= SESSIONS_MAX {
            return Err(HttpError::busy(format!("Too many users are logged in (over {SESSIONS_MAX})."), 60));
        }
        let key = secret();
        open.insert(key.clone(), session.clone());
        Ok((key, session))
    }

    /// Returns the cookies of a request that another server of the cluster has to confirm. Each needs a request of its
    /// own, because some may belong to unrelated servers on the same host and must not become valid here. Returns none if
    /// one of the sessions was confirmed recently.
    pub(crate) fn unconfirmed(&self, headers: &HeaderMap) -> Vec<HeaderValue> {
        let keys: BTreeSet<&str> = cookies(headers).collect();
        let open = self.open.lock();
        let is_recent = |session: &Session| session.confirmed.elapsed() < SESSION_CONFIRMED_MAX;
        if keys.iter().any(|key| open.get(*key).is_some_and(is_recent)) {
            return Vec::new();
        }
        let cookie = |key| HeaderValue::from_str(&format!("{COOKIE_NAME}={key}")).ok();
        keys.into_iter().filter_map(cookie).take(CONFIRMED_AT_ONCE_MAX).collect()
    }

    /// Stores the session of a request's only cookie, which another server of the cluster has begun.
    pub(crate) fn take_over(&self, headers: &HeaderMap, identity: &Identity, csrf: &str) {
        let now = Instant::now();
        let mut open = self.open.lock();
        if open.len() >= SESSIONS_MAX {
            open.retain(|_, session| !session.is_over(now));
        }
        for key in cookies(headers) {
            let session = Session {
                identity: identity.clone(),
                csrf: csrf.to_owned(),
                began: now,
                used: now,
                confirmed: now,
            };
            if open.len() < SESSIONS_MAX || open.contains_key(key) {
                open.insert(key.to_owned(), session);
            }
        }
    }

    /// Number of sessions.
    pub(crate) fn len(&self) -> usize {
        self.open.lock().len()
    }

    /// Returns the session of a request's cookie.
    pub(crate) fn find(&self, headers: &HeaderMap) -> Option<Session> {
        let now = Instant::now();
        let mut open = self.open.lock();
        let key = cookies(headers).find(|key| open.contains_key(*key))?;
        let session = open.get_mut(key).filter(|session| !session.is_over(now))?;
        session.used = now;
        Some(session.clone())
    }

    /// Ends the session of a request's cookie.
    pub(crate) fn end(&self, headers: &HeaderMap) {
        let mut open = self.open.lock();
        for key in cookies(headers) {
            open.remove(key);
        }
    }

    pub(crate) fn sweep(&self, now: Instant) {
        self.open.lock().retain(|_, session| !session.is_over(now));
    }
}

/// Returns the headers that set the session's cookies, or delete them if `key` is empty. `port` is
/// the port that the browser uses, which may belong to a proxy.
pub(crate) fn set_cookies(key: &str, port: u16, is_secure: bool) -> AppendHeaders<[(HeaderName, String); 2]> {
    let secure = if is_secure { "; Secure" } else { "" };
    let age = if key.is_empty() { 0 } else { SESSION_AGE_MAX.as_secs() };
    let cookie = |name: String| {
        let cookie = format!("{name}={key}; Path=/; HttpOnly; SameSite=Strict; Max-Age={age}{secure}");
        (SET_COOKIE, cookie)
    };
    AppendHeaders([cookie(COOKIE_NAME.to_owned()), cookie(format!("{COOKIE_NAME}_{port}"))])
}

/// Returns the values of this server's cookies, and of those of other servers on the same host.
fn cookies(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    headers
        .get_all(COOKIE)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|line| line.split(';'))
        .filter_map(|pair| pair.trim().strip_prefix(COOKIE_NAME)?.split_once('='))
        .map(|(_, key)| key)
}

/// Returns a random string that cannot be guessed.
fn secret() -> String {
    let mut bytes = [0; 32];
    bytes[..16].copy_from_slice(Uuid::new_v4().as_bytes());
    bytes[16..].copy_from_slice(Uuid::new_v4().as_bytes());
    URL_SAFE_NO_PAD.encode(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_cookie_is_confirmed_on_its_own() {
        let cookies = |text: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(COOKIE, HeaderValue::from_static(text));
            Sessions::default().unconfirmed(&headers)
        };
        let confirmed =
            cookies("photondb_session=b; theme=dark; photondb_session_8080=a; photondb_session_81=b");
        assert_eq!(confirmed, ["photondb_session=a", "photondb_session=b"]);
        assert!(cookies("theme=dark").is_empty());
    }
}

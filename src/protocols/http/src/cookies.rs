//! The cookies of login sessions.

use axum::http::header::{COOKIE, SET_COOKIE};
use axum::http::{HeaderMap, HeaderName};
use axum::response::AppendHeaders;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use photondb_server::records::RecordKind;
use sha2::{Digest, Sha256};
use uuid::Uuid;

use crate::limits::SESSION_AGE_MAX;

/// The name of the cookie. Browsers send a host's cookies to all its ports. So that several servers
/// on one host do not overwrite each other's cookie, there is a second one whose name ends with the
/// port.
const COOKIE_NAME: &str = "photondb_session";
/// Maximum number of a request's cookies that are looked up.
const COOKIES_MAX: usize = 64;
const SECRET_BYTES: usize = 32;

/// The value of a cookie. Servers keep only its hash, so their files and backups cannot be used to log in.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Cookie {
    /// When the session began, in milliseconds since 1970.
    pub began_ms: u64,
    secret: [u8; SECRET_BYTES],
}

impl Cookie {
    /// A cookie that cannot be guessed.
    pub(crate) fn new(began_ms: u64) -> Self {
        let mut secret = [0; SECRET_BYTES];
        secret[..16].copy_from_slice(Uuid::new_v4().as_bytes());
        secret[16..].copy_from_slice(Uuid::new_v4().as_bytes());
        Self { began_ms, secret }
    }

    /// The cookies of a request. Some may belong to other servers on the same host.
    pub(crate) fn all(headers: &HeaderMap) -> Vec<Self> {
        let lines = headers.get_all(COOKIE).iter().filter_map(|value| value.to_str().ok());
        let pairs = lines.flat_map(|line| line.split(';'));
        let ours = pairs.filter_map(|pair| pair.trim().strip_prefix(COOKIE_NAME)?.split_once('='));
        let mut cookies: Vec<Self> =
            ours.filter_map(|(_, text)| Self::parse(text)).take(COOKIES_MAX).collect();
        cookies.dedup();
        cookies
    }

    fn parse(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (began_ms, secret) = bytes.split_first_chunk()?;
        Some(Self { began_ms: u64::from_be_bytes(*began_ms), secret: secret.try_into().ok()? })
    }

    fn text(&self) -> String {
        URL_SAFE_NO_PAD.encode([&self.began_ms.to_be_bytes()[..], &self.secret].concat())
    }

    /// The key under which the session is kept.
    pub(crate) fn key(&self) -> Bytes {
        RecordKind::Login.key(self.began_ms, &self.derive("session"))
    }

    /// The token that requests with side effects must contain. A page of another origin can make
    /// the browser send the cookie, but cannot read it.
    pub(crate) fn csrf(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.derive("csrf"))
    }

    fn derive(&self, purpose: &str) -> [u8; 32] {
        Sha256::new().chain_update(purpose).chain_update(self.secret).finalize().into()
    }
}

/// Returns the headers that set the session's cookies, or delete them. `port` is the port that the browser uses, which
/// may belong to a proxy.
pub(crate) fn set_cookies(
    cookie: Option<&Cookie>,
    port: u16,
    is_secure: bool,
) -> AppendHeaders<[(HeaderName, String); 2]> {
    let secure = if is_secure { "; Secure" } else { "" };
    let (value, age) = cookie.map_or((String::new(), 0), |cookie| (cookie.text(), SESSION_AGE_MAX.as_secs()));
    let header = |name: String| {
        (SET_COOKIE, format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict; Max-Age={age}{secure}"))
    };
    AppendHeaders([header(COOKIE_NAME.to_owned()), header(format!("{COOKIE_NAME}_{port}"))])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_cookies_of_sessions_are_read() {
        let (first, second) = (Cookie::new(1), Cookie::new(2));
        let (a, b) = (first.text(), second.text());
        let line = format!(
            "photondb_session={a}; photondb_session_80={a}; theme={b}; photondb_session_81=x; photondb_session_82={b}; photondb_session={a}A"
        );
        let headers = HeaderMap::from_iter([(COOKIE, line.parse().expect("a header"))]);
        assert!(Cookie::all(&headers) == [first.clone(), second.clone()]);
        assert!(first.key() < second.key() && first.csrf() != second.csrf());
    }
}

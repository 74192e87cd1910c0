//! Single headers of a request.

use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Version};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::WebError;

/// The keys of tus's header `Upload-Metadata` that have a value. That is `None` unless it is UTF-8 in Base64.
pub fn upload_metadata(header: &str) -> impl Iterator<Item = (&str, Option<String>)> {
    let decode = |value| String::from_utf8(STANDARD.decode(value).ok()?).ok();
    let pairs = header.split(',').filter_map(|pair| pair.trim().split_once(' '));
    pairs.map(move |(key, value)| (key, decode(value)))
}

/// Returns a header as text.
pub fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

/// The key or token in the `Authorization` header.
pub fn bearer(headers: &HeaderMap) -> Option<&str> {
    let (scheme, value) = text(headers, AUTHORIZATION.as_str())?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| value.trim())
}

/// Returns the host name and port to which the client sent the request.
pub fn called(parts: &Parts) -> Option<Authority> {
    // HTTP/2 sends them with the path instead of in a header.
    parts.uri.authority().cloned().or_else(|| text(&parts.headers, HOST.as_str())?.parse().ok())
}

/// Rejects requests without exactly one valid `Host` header, as HTTP/1.1 requires. Otherwise, a
/// proxy might understand another host than this server does.
pub fn check_host(version: Version, headers: &HeaderMap) -> Result<(), WebError> {
    let mut hosts = headers.get_all(HOST).iter();
    let is_valid = |host: &HeaderValue| {
        host.to_str()
            .is_ok_and(|host| host.is_empty() || !host.contains('@') && host.parse::<Authority>().is_ok())
    };
    Err(WebError::Host(match (hosts.next(), hosts.next()) {
        (None, _) if version == Version::HTTP_11 => "The request has no header `Host`.",
        (Some(_), Some(_)) => "The request has more than one header `Host`.",
        (Some(host), None) if !is_valid(host) => "The header `Host` contains no host name.",
        _ => return Ok(()),
    }))
}

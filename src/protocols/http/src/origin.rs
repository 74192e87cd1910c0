//! Protection against requests from pages of other origins.
//!
//! A browser sends requests for any page that it shows, including to this server. Two checks
//! prevent malicious pages from using that: the `Origin` of a request must be the server's own,
//! and, while no password is required, the host name in the request must be an IP address or a name
//! that belongs to this server.

use std::net::IpAddr;

use axum::extract::Request;
use axum::http::header::{HOST, ORIGIN};
use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Version};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::error::HttpError;
use crate::options::HttpOptions;

/// Returns the host name and port to which the client sent the request.
pub(crate) fn called(parts: &Parts) -> Option<Authority> {
    // HTTP/2 sends them with the path instead of in a header.
    parts.uri.authority().cloned().or_else(|| text(&parts.headers, HOST.as_str())?.parse().ok())
}

/// Rejects requests without exactly one valid `Host` header, as HTTP/1.1 requires. Otherwise, a
/// proxy might understand another host than this server does.
pub(crate) async fn check_host(request: Request, next: Next) -> Response {
    let mut hosts = request.headers().get_all(HOST).iter();
    let is_valid = |host: &HeaderValue| {
        host.to_str()
            .is_ok_and(|host| host.is_empty() || !host.contains('@') && host.parse::<Authority>().is_ok())
    };
    let problem = match (hosts.next(), hosts.next()) {
        (None, _) if request.version() == Version::HTTP_11 => "The request has no header `Host`.",
        (Some(_), Some(_)) => "The request has more than one header `Host`.",
        (Some(host), None) if !is_valid(host) => "The header `Host` contains no host name.",
        _ => return next.run(request).await,
    };
    HttpError::bad_request(problem).into_response()
}

/// Rejects requests from pages of other origins.
pub(crate) fn check_origin(parts: &Parts, options: &HttpOptions) -> Result<(), HttpError> {
    let Some(origin) = text(&parts.headers, ORIGIN.as_str()) else {
        // Browsers omit the origin for some requests, but then send this header.
        return match text(&parts.headers, "sec-fetch-site") {
            None | Some("same-origin" | "none") => Ok(()),
            Some(_) => Err(foreign()),
        };
    };
    let authority = origin.split_once("://").and_then(|(_, rest)| rest.parse::<Authority>().ok());
    let is_own = authority.is_some_and(|origin| {
        called(parts).is_some_and(|own| own.as_str().eq_ignore_ascii_case(origin.as_str()))
    });
    if is_own || options.trusts(origin) { Ok(()) } else { Err(foreign()) }
}

/// Rejects requests to a host name that does not belong to this server.
pub(crate) fn check_name(parts: &Parts, options: &HttpOptions) -> Result<(), HttpError> {
    let name = called(parts);
    let name = name.as_ref().map_or("", |authority| authority.host());
    let is_known = |known: &String| known.eq_ignore_ascii_case(name);
    if is_local_name(name) || options.host_names.iter().any(is_known) {
        return Ok(());
    }
    Err(HttpError::forbidden(format!(
        "The host name `{name}` is not allowed. While `admin` has no password, this server can only be reached by its addresses, as `localhost`, and under names set with --http-host-name. Otherwise, any web page could access it through a visitor's browser. Set the name there, set a password, or use the address of the server."
    )))
}

fn is_local_name(name: &str) -> bool {
    let bare = name.trim_start_matches('[').trim_end_matches(']');
    let lower = name.to_ascii_lowercase();
    bare.parse::<IpAddr>().is_ok() || lower == "localhost" || lower.ends_with(".localhost")
}

fn foreign() -> HttpError {
    HttpError::forbidden("This request comes from a page of another origin. To allow the origin, set --cors.")
}

/// Returns a header as text.
pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

#[cfg(test)]
mod tests {
    use axum::http::Request;

    use super::*;

    fn parts(headers: &[(&str, &str)]) -> Parts {
        let mut request = Request::builder().uri("/api/query");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).expect("a request").into_parts().0
    }

    #[test]
    fn only_own_and_allowed_origins_are_accepted() {
        let options =
            HttpOptions { cors_origins: vec!["https://app.example.com".into()], ..Default::default() };
        let host = ("host", "127.0.0.1:8080");
        let allowed: &[&[(&str, &str)]] = &[
            &[host],
            &[host, ("origin", "http://127.0.0.1:8080")],
            &[host, ("origin", "https://app.example.com")],
            &[host, ("sec-fetch-site", "none")],
        ];
        for headers in allowed {
            assert!(check_origin(&parts(headers), &options).is_ok(), "{headers:?}");
        }
        let refused: &[&[(&str, &str)]] = &[
            &[host, ("origin", "http://127.0.0.1:8081")],
            &[host, ("origin", "http://evil.example")],
            &[host, ("origin", "null")],
            &[host, ("sec-fetch-site", "cross-site")],
            &[("origin", "http://evil.example")],
        ];
        for headers in refused {
            assert!(check_origin(&parts(headers), &options).is_err(), "{headers:?}");
        }
    }

    #[test]
    fn foreign_host_names_are_refused() {
        let options = HttpOptions { host_names: vec!["db.internal".into()], ..Default::default() };
        for host in
            ["127.0.0.1:8080", "[::1]:80", "localhost", "LOCALHOST:1", "x.localhost", "DB.internal:8080"]
        {
            assert!(check_name(&parts(&[("host", host)]), &options).is_ok(), "{host}");
        }
        for host in ["evil.example:8080", "localhost.evil.example", "127.0.0.1.evil.example", ""] {
            assert!(check_name(&parts(&[("host", host)]), &options).is_err(), "{host}");
        }
    }
}

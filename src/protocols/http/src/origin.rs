//! Protection against requests from pages of other origins.
//!
//! A browser sends requests for any page that it shows, including to this server. Two checks
//! prevent malicious pages from using that: the `Origin` of a request must be the server's own,
//! and, while no password is required, the host name in the request must be an IP address or a name
//! that belongs to this server.

use axum::http::header::ORIGIN;
use axum::http::request::Parts;
use axum::http::uri::Authority;
use photondb_web::{called, is_local_name, text};

use crate::error::HttpError;
use crate::options::HttpOptions;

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

fn foreign() -> HttpError {
    HttpError::forbidden("This request comes from a page of another origin. To allow the origin, set --cors.")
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

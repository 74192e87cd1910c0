//! Requests through proxies, and refusing private addresses.

use std::sync::Arc;

use crate::support::{Reply, WebServer, answer, get, ok};
use photondb_base::{Cancel, SeededRandom};
use photondb_exec::{FetchError, Fetcher};
use photondb_fetch::{HttpFetcher, ProxySettings};

fn fetcher(variables: &[(&str, String)]) -> HttpFetcher {
    let proxies = ProxySettings::read(|name| {
        variables.iter().find(|(other, _)| *other == name).map(|(_, value)| value.clone())
    });
    HttpFetcher::new(Arc::new(SeededRandom::new(5))).with_proxies(proxies)
}

#[test]
fn requests_to_a_proxy_contain_the_full_url() {
    let proxy = WebServer::start(|seen| ok(seen.target.as_bytes()));
    let variables = [("http_proxy", format!("http://me:se%20cret@127.0.0.1:{}", proxy.port))];
    let mut session = fetcher(&variables).open(Cancel::default());
    // Only the proxy resolves the host name. The second request may use the same connection.
    for path in ["/a?b=1", "/c"] {
        let url = format!("http://somewhere.invalid:81{path}");
        let response = session.fetch(&get(&url)).expect("an answer");
        assert_eq!(String::from_utf8_lossy(&response.body), url);
    }
    let seen = &proxy.seen()[0];
    assert_eq!((seen.method.as_str(), seen.header("host")), ("GET", Some("somewhere.invalid:81")));
    assert_eq!(seen.header("proxy-authorization"), Some("Basic bWU6c2UgY3JldA=="));
}

#[test]
fn redirects_can_bypass_the_proxy() {
    let server = WebServer::start(|_| ok(b"direct"));
    let location = format!("Location: {}", server.url("/there"));
    let proxy = WebServer::start(move |_| answer("302 Found", &[&location], b""));
    let variables =
        [("http_proxy", format!("127.0.0.1:{}", proxy.port)), ("no_proxy", "127.0.0.0/8".to_owned())];
    let response = fetcher(&variables).open(Cancel::default()).fetch(&get("http://somewhere.invalid/"));
    assert_eq!(response.expect("an answer").body, b"direct");
    assert_eq!(server.seen()[0].target, "/there");
}

#[test]
fn secure_requests_go_through_a_tunnel() {
    let proxy = WebServer::start(|_| Reply::SendAndClose(b"HTTP/1.1 403 Forbidden\r\n\r\n".to_vec()));
    let variables = [("https_proxy", format!("127.0.0.1:{}", proxy.port))];
    assert!(fetcher(&variables).open(Cancel::default()).fetch(&get("https://somewhere.invalid/")).is_err());
    let seen = &proxy.seen()[0];
    assert_eq!((seen.method.as_str(), seen.target.as_str()), ("CONNECT", "somewhere.invalid:443"));
}

#[test]
fn private_addresses_can_be_refused() {
    let server = WebServer::start(|_| ok(b"secret"));
    let fetch = |fetcher: HttpFetcher, url: &str| fetcher.open(Cancel::default()).fetch(&get(url));
    let guarded = |variables: &[(&str, String)]| {
        let fetcher = fetcher(variables);
        fetcher.set_public_only(true);
        fetcher
    };
    let (by_number, by_name) = (server.url("/"), format!("http://localhost:{}/", server.port));
    assert!(fetch(fetcher(&[]), &by_number).is_ok());
    assert_eq!(fetch(guarded(&[]), &by_number), Err(FetchError::PrivateAddress));
    assert_eq!(fetch(guarded(&[]), &by_name), Err(FetchError::PrivateAddress));
    // The proxy itself may have a private address, but cannot be used to reach others.
    let location = format!("Location: {}", server.url("/"));
    let proxy = WebServer::start(move |_| answer("302 Found", &[&location], b""));
    let variables = [("http_proxy", format!("127.0.0.1:{}", proxy.port))];
    assert_eq!(fetch(guarded(&variables), &by_number), Err(FetchError::PrivateAddress));
    assert_eq!(fetch(guarded(&variables), "http://somewhere.invalid/"), Err(FetchError::PrivateAddress));
    assert_eq!((server.seen().len(), proxy.seen().len()), (1, 1));
}

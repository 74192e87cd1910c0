//! Proxy settings from environment variables, interpreted like libcurl does.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::IpNet;
use ureq::{Proxy, ProxyProtocol};

use crate::address::{Address, given_port};

/// The port of a proxy if its URL contains none.
const PORT_DEFAULT: u16 = 1080;
const SECURE_PORT_DEFAULT: u16 = 443;

/// Which requests go through a proxy.
#[derive(Clone, Debug, Default)]
pub struct ProxySettings {
    http: Option<ProxyServer>,
    https: Option<ProxyServer>,
    exceptions: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ProxyServer {
    secure: bool,
    host: String,
    port: u16,
    user: Option<(String, String)>,
}

/// How a request reaches its server.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Route {
    Direct,
    /// A request with the full URL to a proxy.
    Forward(Forward),
    /// A connection to the server through a proxy (`CONNECT`).
    Tunnel(Proxy),
}

/// A proxy for unencrypted requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Forward {
    /// `http://host:port`
    pub(crate) url: String,
    /// The value of `Proxy-Authorization`.
    pub(crate) authorization: Option<String>,
}

impl ProxySettings {
    /// The settings of this process: `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy`, in
    /// lower or upper case. Only `http_proxy` must be in lower case, because web servers pass a
    /// `Proxy` header to CGI programs as `HTTP_PROXY`.
    pub fn from_environment() -> Self {
        Self::read(|name| std::env::var(name).ok())
    }

    /// The same from other variables.
    pub fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        let first =
            |names: &[&str]| names.iter().find_map(|name| variable(name).filter(|value| !value.is_empty()));
        let all = first(&["all_proxy", "ALL_PROXY"]);
        let server =
            |own: Option<String>| own.or_else(|| all.clone()).and_then(|url| ProxyServer::parse(&url));
        let exceptions = first(&["no_proxy", "NO_PROXY"]).unwrap_or_default();
        let exceptions = exceptions.split([',', ' ']).filter(|host| !host.is_empty());
        Self {
            http: server(first(&["http_proxy"])),
            https: server(first(&["https_proxy", "HTTPS_PROXY"])),
            exceptions: exceptions.map(str::to_ascii_lowercase).collect(),
        }
    }

    /// The route to a server.
    pub(crate) fn route(&self, address: &Address) -> Route {
        let proxy = if address.is_secure() { &self.https } else { &self.http };
        match proxy {
            Some(proxy) if !self.is_exception(address.host()) => proxy.route(address.is_secure()),
            _ => Route::Direct,
        }
    }

    fn is_exception(&self, host: &str) -> bool {
        if self.exceptions.iter().any(|exception| exception == "*") {
            return true;
        }
        let bare = host.trim_start_matches('[').trim_end_matches(']').trim_end_matches('.');
        match bare.parse::<IpAddr>() {
            Ok(address) => self.exceptions.iter().any(|exception| has_address(exception, address)),
            Err(_) => self.exceptions.iter().any(|exception| has_name(exception, bare)),
        }
    }
}

/// Whether an entry of `no_proxy` matches a host name: the name itself, or a domain that contains
/// it.
fn has_name(exception: &str, name: &str) -> bool {
    let domain = exception.trim_start_matches('.').trim_end_matches('.');
    let Some(rest) = name.strip_suffix(domain) else { return false };
    !domain.is_empty() && (rest.is_empty() || rest.ends_with('.'))
}

/// Whether an entry of `no_proxy` matches an address: the address itself, or a network such as
/// `10.0.0.0/8`.
fn has_address(exception: &str, address: IpAddr) -> bool {
    let exception = exception.trim_start_matches('[').trim_end_matches(']');
    let network = exception.parse().or_else(|_| exception.parse::<IpAddr>().map(IpNet::from));
    network.is_ok_and(|network| network.contains(&address))
}

impl ProxyServer {
    /// Parses the URL of a proxy. The default scheme is `http`. Returns `None` for proxies with
    /// other protocols, which are not supported.
    fn parse(url: &str) -> Option<Self> {
        let address = Address::parse(url).ok()?;
        let secure = address.is_secure();
        let port = given_port(url).unwrap_or(if secure { SECURE_PORT_DEFAULT } else { PORT_DEFAULT });
        Some(Self { secure, host: address.host().to_owned(), port, user: address.user() })
    }

    fn route(&self, to_secure: bool) -> Route {
        if !self.secure && !to_secure {
            let basic = |(user, password): &(String, String)| {
                format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
            };
            return Route::Forward(Forward {
                url: format!("http://{}:{}", self.host, self.port),
                authorization: self.user.as_ref().map(basic),
            });
        }
        let protocol = if self.secure { ProxyProtocol::Https } else { ProxyProtocol::Http };
        let mut proxy = Proxy::builder(protocol).host(&self.host).port(self.port);
        if let Some((user, password)) = &self.user {
            proxy = proxy.username(user).password(password);
        }
        proxy.build().map_or(Route::Direct, Route::Tunnel)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(variables: &[(&str, &str)]) -> ProxySettings {
        ProxySettings::read(|name| {
            variables.iter().find(|(other, _)| *other == name).map(|(_, value)| (*value).to_owned())
        })
    }

    /// The route of a request: `-` for a direct one, the URL of a proxy, or `CONNECT` and its host.
    fn way(settings: &ProxySettings, url: &str) -> String {
        let address = Address::parse(url).unwrap_or_else(|error| panic!("{url}: {error}"));
        match settings.route(&address) {
            Route::Direct => "-".to_owned(),
            Route::Forward(forward) => forward.url,
            Route::Tunnel(proxy) => format!("CONNECT {}:{}", proxy.host(), proxy.port()),
        }
    }

    #[test]
    fn each_protocol_has_its_proxy_variable() {
        for (variables, http, https) in [
            (&[][..], "-", "-"),
            (&[("http_proxy", "http://p:1")], "http://p:1", "-"),
            (&[("HTTP_PROXY", "http://p:1")], "-", "-"),
            (&[("https_proxy", "http://p:1")], "-", "CONNECT p:1"),
            (&[("HTTPS_PROXY", "p:1")], "-", "CONNECT p:1"),
            (&[("all_proxy", "p")], "http://p:1080", "CONNECT p:1080"),
            (&[("ALL_PROXY", "p:1"), ("http_proxy", "q:2")], "http://q:2", "CONNECT p:1"),
            (&[("ALL_PROXY", "socks5://p:1"), ("http_proxy", "q:2")], "http://q:2", "-"),
            (&[("http_proxy", ""), ("all_proxy", "p:1")], "http://p:1", "CONNECT p:1"),
            (&[("http_proxy", "http://p:80")], "http://p:80", "-"),
            (&[("http_proxy", "https://p")], "CONNECT p:443", "-"),
        ] {
            let settings = settings(variables);
            assert_eq!(way(&settings, "http://example.org/"), http, "{variables:?}");
            assert_eq!(way(&settings, "https://example.org/"), https, "{variables:?}");
        }
    }

    #[test]
    fn no_proxy_accepts_domains_and_networks() {
        for (exceptions, host, is_exception) in [
            ("*", "example.org", true),
            ("example.org", "example.org", true),
            ("example.org", "www.Example.org", true),
            (".example.org", "example.org", true),
            ("example.org", "notexample.org", false),
            ("www.example.org", "example.org", false),
            ("a.test, example.org", "example.org", true),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("127.0.0.1", "127.0.0.1", true),
            ("0.1", "127.0.0.1", false),
            ("::1", "[::1]", true),
            ("fd00::/8", "[fd12::1]", true),
            ("[::1]", "[::2]", false),
        ] {
            let settings = settings(&[("http_proxy", "p:1"), ("no_proxy", exceptions)]);
            let expected = if is_exception { "-" } else { "http://p:1" };
            assert_eq!(way(&settings, &format!("http://{host}/")), expected, "{exceptions}: {host}");
        }
    }
}

//! Options of the HTTP endpoint.

/// Options of the HTTP endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpOptions {
    /// Host names under which browsers reach the server, in addition to IP addresses and
    /// `localhost`. While `admin` has no password, requests to any other host name are rejected.
    /// Otherwise, a malicious site could let its own name resolve to this server's address and use
    /// the browser to access it (DNS rebinding).
    pub host_names: Vec<String>,
    /// Origins whose pages may send requests, such as `https://app.example.com`; `*` allows all,
    /// and `http://localhost:*` any port of a host. Authentication is still required.
    pub cors_origins: Vec<String>,
}

impl HttpOptions {
    /// Whether the origin is listed.
    pub(crate) fn trusts(&self, origin: &str) -> bool {
        let is_port = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
        let without_port =
            origin.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(origin, |(host, _)| host);
        self.cors_origins.iter().map(|known| known.trim_end_matches('/')).any(|known| {
            match known.strip_suffix(":*") {
                Some(host) => host.eq_ignore_ascii_case(without_port),
                None => known.eq_ignore_ascii_case(origin),
            }
        })
    }

    /// Whether all origins are allowed.
    pub(crate) fn trusts_all(&self) -> bool {
        self.cors_origins.iter().any(|known| known == "*")
    }
}

//! The address that a member announces to its peers, and the port on which it listens for them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::num::NonZeroU16;
use std::path::Path;

use photondb_mesh::{ClusterError, MemberFiles};
use photondb_seal::KeyRing;

const MALFORMED: &str =
    "expected a host name or an address, and optionally a port, such as db1, db1:29015 or [fd00::1]:29015";

/// A host, and possibly a port. Addresses of IPv6 are in brackets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostAndPort {
    pub host: String,
    pub port: Option<u16>,
}

impl HostAndPort {
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if let Ok(ip) = text.parse::<Ipv6Addr>() {
            return Self::parse(&format!("[{ip}]"));
        }
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse::<NonZeroU16>().map_err(|_| MALFORMED)?.get())),
            None => (text, None),
        };
        let parsed = Self { host: host.to_owned(), port };
        let is_name = !host.is_empty()
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        match parsed.ip() {
            Some(ip) if ip.is_unspecified() => Err("other servers cannot connect to this address"),
            None if !is_name => Err(MALFORMED),
            _ => Ok(parsed),
        }
    }

    fn ip(&self) -> Option<IpAddr> {
        match self.host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']')?.parse::<Ipv6Addr>().ok().map(IpAddr::from),
            None => self.host.parse::<Ipv4Addr>().ok().map(IpAddr::from),
        }
    }
}

/// Checks the value of `--canonical-address`.
pub fn parse_canonical(text: &str) -> Result<String, &'static str> {
    HostAndPort::parse(text).map(|_| text.to_owned())
}

/// Checks an address that needs a port.
pub fn parse_address(text: &str) -> Result<String, &'static str> {
    let parsed = HostAndPort::parse(text).ok().filter(|parsed| parsed.port.is_some());
    parsed.map(|_| text.to_owned()).ok_or("expected a host and a port, such as db1:29015")
}

/// The addresses of a member's last start.
pub struct LastStart {
    announced: HostAndPort,
    /// What `--bind` and `--cluster-port` gave.
    listening: HostAndPort,
}

impl LastStart {
    /// `None` unless the directory belongs to a cluster. A requested repair may have given it another address.
    pub fn read(directory: &Path, keys: Option<&KeyRing>) -> Result<Option<Self>, ClusterError> {
        let Some(files) = MemberFiles::read(directory, keys)? else { return Ok(None) };
        let moved =
            MemberFiles::requested_repair(directory)?.filter(|repair| repair.address != files.address);
        let listening = MemberFiles::listening(directory).filter(|_| moved.is_none());
        let announced = moved.map_or(files.address, |repair| repair.address);
        Ok(Some(Self::new(&announced, listening.as_deref().unwrap_or(&announced))))
    }

    fn new(announced: &str, listening: &str) -> Self {
        // Earlier versions have stored any text as the host.
        let split = |address: &str| {
            let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
            HostAndPort { host: host.to_owned(), port: port.parse().ok() }
        };
        Self { announced: split(announced), listening: split(listening) }
    }

    /// The port on which it has listened.
    pub fn port(&self) -> Option<u16> {
        self.listening.port
    }
}

/// The host at which other machines reach a server that listens on some addresses, or else this machine.
pub fn listening_host(addresses: &[IpAddr]) -> String {
    let specific = || addresses.iter().filter(|ip| !ip.is_unspecified());
    let local = || specific().next().filter(|_| !addresses.iter().any(IpAddr::is_unspecified));
    match specific().find(|ip| !ip.is_loopback()).or_else(local) {
        Some(IpAddr::V6(ip)) => format!("[{ip}]"),
        Some(ip) => ip.to_string(),
        None => Ipv4Addr::LOCALHOST.to_string(),
    }
}

/// The address to announce. What the options do not change stays as at the last start.
pub fn announced(
    canonical: Option<HostAndPort>,
    addresses: &[IpAddr],
    port: u16,
    last: Option<&LastStart>,
) -> String {
    let kept_port = last.filter(|last| last.port() == Some(port)).and_then(|last| last.announced.port);
    match (canonical, last) {
        (Some(canonical), _) => format!("{}:{}", canonical.host, canonical.port.unwrap_or(port)),
        (None, Some(last)) => format!("{}:{}", kept_host(addresses, last), kept_port.unwrap_or(port)),
        (None, None) => format!("{}:{port}", listening_host(addresses)),
    }
}

/// The host of the last start, unless that came from `--bind`, and the server listens elsewhere now.
fn kept_host(addresses: &[IpAddr], last: &LastStart) -> String {
    let is_listening = |ip: &IpAddr| addresses.iter().any(|own| own == ip || own.is_unspecified());
    let Some(old) =
        last.announced.ip().filter(|ip| last.announced.host == last.listening.host && !is_listening(ip))
    else {
        return last.announced.host.clone();
    };
    if !old.is_loopback() && addresses.iter().all(IpAddr::is_loopback) {
        // Other machines would try to reach themselves.
        tracing::warn!("the other servers cannot reach this one at {old}: set --bind or --canonical-address");
        return last.announced.host.clone();
    }
    listening_host(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_read_with_and_without_ports() {
        for (text, host, port) in [
            ("db-1.example", "db-1.example", None),
            ("db1:7", "db1", Some(7)),
            ("10.0.0.1:29015", "10.0.0.1", Some(29015)),
            ("fd00::1", "[fd00::1]", None),
            ("[fd00::1]", "[fd00::1]", None),
            ("[fd00::1]:7", "[fd00::1]", Some(7)),
        ] {
            assert_eq!(HostAndPort::parse(text), Ok(HostAndPort { host: host.to_owned(), port }), "{text}");
        }
        for text in [
            "",
            ":7",
            "db1:",
            "db1:0",
            "db1:70000",
            "db1:7:7",
            "db 1",
            "http://db1",
            "[db1]",
            "0.0.0.0",
            "::",
        ] {
            assert!(HostAndPort::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_changed_options_change_the_address() {
        // The canonical address, the addresses and the port now; what was announced and listened on before; the result.
        for (canonical, bound, port, last, expected) in [
            (None, "127.0.0.1 10.0.0.1", 1, None, "10.0.0.1:1"),
            (None, "127.0.0.5", 1, None, "127.0.0.5:1"),
            (Some("db:2"), "0.0.0.0", 1, None, "db:2"),
            (None, "0.0.0.0", 1, Some(("db:2", "127.0.0.1:1")), "db:2"),
            (None, "0.0.0.0", 3, Some(("db:2", "127.0.0.1:1")), "db:3"),
            (Some("new"), "0.0.0.0", 1, Some(("db:2", "127.0.0.1:1")), "new:1"),
            (None, "10.0.0.2", 1, Some(("10.0.0.1:1", "10.0.0.1:1")), "10.0.0.2:1"),
            (None, "10.0.0.2", 1, Some(("1.2.3.4:1", "10.0.0.1:1")), "1.2.3.4:1"),
            (None, "127.0.0.1 10.0.0.2", 1, Some(("127.0.0.1:1", "127.0.0.1:1")), "127.0.0.1:1"),
            (None, "127.0.0.1", 1, Some(("10.0.0.1:1", "10.0.0.1:1")), "10.0.0.1:1"),
        ] {
            let canonical = canonical.map(|text| HostAndPort::parse(text).expect("an address"));
            let bound: Vec<IpAddr> = bound.split(' ').map(|ip| ip.parse().expect("an address")).collect();
            let last = last.map(|(announced, listening)| LastStart::new(announced, listening));
            assert_eq!(announced(canonical, &bound, port, last.as_ref()), expected);
        }
    }
}

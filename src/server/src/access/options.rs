//! The configuration of access limits.

use std::fmt::Display;
use std::net::IpAddr;
use std::str::FromStr;

use super::network::Network;

/// Who may connect, and how many connections and queries a client or a user may have. By default,
/// there are no limits, but other machines may only connect while `admin` has a password.
#[derive(Clone, Debug, Default)]
pub struct AccessOptions {
    /// The networks from which drivers may connect; empty for all.
    pub driver_networks: Vec<Network>,
    /// The networks from which clients of other protocols may connect; empty for all.
    pub http_networks: Vec<Network>,
    /// Whether other machines may connect while `admin` has no password. Everyone who reaches a port is then `admin`.
    pub allows_remote_admin_without_password: bool,
    /// Maximum number of open connections of an address, for all protocols together.
    pub connections_per_address: Vec<Limit<Network>>,
    /// Maximum number of open driver connections of a user.
    pub connections_per_user: Vec<Limit<String>>,
    /// Maximum number of queries per second from an address.
    pub queries_per_address: Vec<Limit<Network>>,
    /// Maximum number of queries per second of a user.
    pub queries_per_user: Vec<Limit<String>>,
}

/// A limit for everyone, or for a subject such as a user or a network. As text, it is a number, or the
/// subject and a number: `100`, `ann=5`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limit<S> {
    /// To whom the limit applies. `None` for all that have no limit of their own.
    pub subject: Option<S>,
    /// The maximum; 0 for no limit.
    pub max: u32,
}

impl<S: FromStr<Err: Display>> FromStr for Limit<S> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (subject, max) = match text.rsplit_once('=') {
            Some((subject, max)) => (Some(subject), max),
            None => (None, text),
        };
        let max =
            max.trim().parse().map_err(|_| format!("`{text}` is not a number such as 100, or NAME=100"))?;
        let subject = subject.map(|subject| subject.trim().parse()).transpose();
        Ok(Self { subject: subject.map_err(|error: S::Err| error.to_string())?, max })
    }
}

/// Returns the limit for a user; `None` if there is none.
pub(super) fn limit_of_user(limits: &[Limit<String>], user: &str) -> Option<u32> {
    let own = limits.iter().rfind(|limit| limit.subject.as_deref() == Some(user));
    effective(own.or_else(|| general(limits)))
}

/// Returns the limit for an address, which is that of the smallest network that contains it.
pub(super) fn limit_of_address(limits: &[Limit<Network>], address: IpAddr) -> Option<u32> {
    let networks = limits.iter().filter_map(|limit| Some((limit.subject.as_ref()?, limit)));
    let own = networks
        .filter(|(network, _)| network.contains(address))
        .max_by_key(|(network, _)| network.prefix_bits())
        .map(|(_, limit)| limit);
    effective(own.or_else(|| general(limits)))
}

fn general<S>(limits: &[Limit<S>]) -> Option<&Limit<S>> {
    limits.iter().rfind(|limit| limit.subject.is_none())
}

fn effective<S>(limit: Option<&Limit<S>>) -> Option<u32> {
    limit.map(|limit| limit.max).filter(|max| *max > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits<S: FromStr<Err: Display>>(texts: &[&str]) -> Vec<Limit<S>> {
        texts.iter().map(|text| text.parse().expect(text)).collect()
    }

    #[test]
    fn the_closest_limit_applies() {
        let users = limits::<String>(&["100", "ann=5", "a=b=7", "admin=0"]);
        for (user, expected) in [("bob", Some(100)), ("ann", Some(5)), ("a=b", Some(7)), ("admin", None)] {
            assert_eq!(limit_of_user(&users, user), expected, "{user}");
        }
        let addresses = limits::<Network>(&["10.0.0.0/8=50", "10.1.0.0/16=60", "9", "::1=0"]);
        for (address, expected) in
            [("10.2.0.1", Some(50)), ("::ffff:10.1.0.1", Some(60)), ("11.0.0.1", Some(9)), ("::1", None)]
        {
            assert_eq!(limit_of_address(&addresses, address.parse().expect(address)), expected, "{address}");
        }
        assert_eq!(limit_of_user(&limits(&["ann=5"]), "bob"), None);
    }

    #[test]
    fn invalid_limits_are_rejected() {
        for text in ["", "many", "ann=", "ann=many", "-1"] {
            assert!(text.parse::<Limit<String>>().is_err(), "{text}");
        }
        let error = "here=5".parse::<Limit<Network>>().expect_err("no network");
        assert!(error.contains("`here` is not an address"), "{error}");
    }
}

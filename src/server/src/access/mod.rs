//! Limits on who may connect, and on the connections and queries of each client and user.
//!
//! A refused client receives the reason in the form of its protocol. Without limits, connections and
//! queries are not counted.

mod network;
mod options;
mod place;
mod restricted;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_exec::client_network;
use photondb_reql::{Reason, ReqlError};
use thiserror::Error;

pub use network::Network;
pub use options::{AccessOptions, Limit};
pub use place::ClientPlace;
pub use restricted::{message_bytes_max, request_too_large};

use crate::auth::INTERNAL_CLIENT;
use crate::listener::AllowedNetworks;
use crate::metrics::Count;
use options::{limit_of_address, limit_of_user};

/// Unused counters are removed when there are at least this many.
const COUNTERS_MAX: usize = 10_000;
/// Minimum time between log messages about refused clients.
const WARNING_PERIOD: Duration = Duration::from_secs(10);

/// Why a client was refused.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum AccessError {
    /// The address does not belong to an allowed network.
    #[error("This server does not accept connections from {0}.")]
    Network(IpAddr),
    /// The client is not on this machine, and `admin` has no password.
    #[error(
        "The user `admin` has no password, so this server accepts only clients on its own machine, and none behind a reverse proxy. Run `photondb user passwd admin` there, or start the server with --initial-password-file FILE."
    )]
    NoPassword,
    /// The client or the user has too many connections.
    #[error("Too many connections: {subject} may have {max}. Close some, or share them.")]
    Connections {
        /// The address or the user.
        subject: String,
        /// The limit.
        max: u32,
    },
    /// The client or the user has sent too many queries in the last second.
    #[error("Too many queries: {subject} may run {max} per second. Try again in a second.")]
    Queries {
        /// The address or the user.
        subject: String,
        /// The limit.
        max: u32,
    },
}

/// Checks the limits.
#[derive(Debug, Default)]
pub struct Access {
    options: AccessOptions,
    limits_connections: bool,
    limits_queries: bool,
    usage: Mutex<Counters>,
    turns: restricted::Turns,
    warned_at: Mutex<Option<Instant>>,
    /// Number of refused connections.
    pub refused_connections: Count,
    /// Number of refused queries.
    pub refused_queries: Count,
}

/// Whose connections and queries are counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Subject {
    Address(IpAddr),
    User(Text),
    /// A restricted user.
    Uid(Text),
    /// The restricted clients of an address that have no `uid`.
    Visitor(IpAddr),
    /// One of these at a protocol that has a rate of its own.
    AtProtocol(&'static str, Box<Subject>),
}

#[derive(Debug, Default)]
struct Counters {
    of: HashMap<Subject, Usage>,
    /// Number of counters at which unused ones will be removed again.
    sweep_at: usize,
}

#[derive(Clone, Copy, Debug)]
struct Usage {
    connections: u32,
    /// Number of queries that can run now. Grows by the limit every second, up to the limit.
    queries_left: f64,
    counted_at: Instant,
}

/// Counts a connection until it is dropped.
#[derive(Debug, Default)]
pub struct ConnectionCount(Option<(Arc<Access>, Subject)>);

impl Access {
    /// Creates the counters for these limits.
    pub fn new(options: AccessOptions) -> Self {
        Self {
            limits_connections: !options.connections_per_address.is_empty()
                || !options.connections_per_user.is_empty(),
            limits_queries: !options.queries_per_address.is_empty() || !options.queries_per_user.is_empty(),
            options,
            ..Self::default()
        }
    }

    /// Checks whether a client belongs to the networks of a listener.
    pub fn check_network(&self, networks: AllowedNetworks, client: IpAddr) -> Result<(), AccessError> {
        let networks = networks(&self.options);
        if !networks.is_empty() && !networks.iter().any(|network| network.contains(client)) {
            return Err(self.refused(AccessError::Network(client.to_canonical())));
        }
        Ok(())
    }

    /// Checks whether a client may open a connection, and counts it.
    pub fn connect(
        self: &Arc<Self>,
        networks: AllowedNetworks,
        client: IpAddr,
    ) -> Result<ConnectionCount, AccessError> {
        self.check_network(networks, client)?;
        match limit_of_address(&self.options.connections_per_address, client) {
            Some(max) => self.count_connection(Subject::Address(client_network(client)), max),
            None => Ok(ConnectionCount::default()),
        }
    }

    /// Returns an error if a user has as many connections as allowed.
    pub fn check_connections(&self, user: &str) -> Result<(), AccessError> {
        if !self.limits_connections {
            return Ok(());
        }
        let Some(max) = limit_of_user(&self.options.connections_per_user, user) else { return Ok(()) };
        let subject = Subject::User(user.into());
        let connections = self.usage.lock().of.get(&subject).map_or(0, |usage| usage.connections);
        match connections < max {
            true => Ok(()),
            false => Err(self.refused(AccessError::Connections { subject: subject.describe(), max })),
        }
    }

    /// Counts a connection of a user, unless the user has as many as allowed.
    pub fn admit_user(self: &Arc<Self>, user: &str) -> Result<ConnectionCount, AccessError> {
        match limit_of_user(&self.options.connections_per_user, user) {
            Some(max) => self.count_connection(Subject::User(user.into()), max),
            None => Ok(ConnectionCount::default()),
        }
    }

    /// Counts an upload of a restricted user, unless the user has `max` of them.
    pub fn admit_upload(self: &Arc<Self>, uid: Text, max: u32) -> Result<ConnectionCount, AccessError> {
        self.count_connection(Subject::AtProtocol("uploads", Box::new(Subject::Uid(uid))), max)
    }

    /// Counts a connection of a user whom [`Access::check_connections`] has admitted.
    pub fn connect_user(self: &Arc<Self>, user: &str) -> ConnectionCount {
        match limit_of_user(&self.options.connections_per_user, user) {
            // The limit was checked during the login, whose result has already been sent.
            Some(_) => self.count_connection(Subject::User(user.into()), u32::MAX).unwrap_or_default(),
            None => ConnectionCount::default(),
        }
    }

    /// Counts a query. Returns an error if the user or the client has sent too many.
    pub(crate) fn check_query(&self, principal: &Principal) -> Result<(), ReqlError> {
        if !self.limits_queries || principal.client() == Some(INTERNAL_CLIENT) {
            return Ok(());
        }
        let client = principal.client().map(|client| client.ip());
        self.count_query(principal.user(), client, Instant::now()).map_err(|error| {
            self.refused_queries.add(1);
            ReqlError::resource_limit(error.to_string()).because(Reason::RateLimited)
        })
    }

    fn count_query(&self, user: &Text, client: Option<IpAddr>, now: Instant) -> Result<(), AccessError> {
        let of_user = limit_of_user(&self.options.queries_per_user, user);
        let of_address = |client| {
            let max = limit_of_address(&self.options.queries_per_address, client)?;
            Some((Subject::Address(client_network(client)), max))
        };
        let limits = [of_user.map(|max| (Subject::User(user.clone()), max)), client.and_then(of_address)];
        let mut usage = self.usage.lock();
        // Check both before counting, so that a refused query does not use up the other limit.
        for (subject, max) in limits.iter().flatten() {
            if usage.get(subject, now).refill(*max, now) < 1.0 {
                return Err(AccessError::Queries { subject: subject.describe(), max: *max });
            }
        }
        for (subject, _) in limits.iter().flatten() {
            usage.get(subject, now).queries_left -= 1.0;
        }
        Ok(())
    }

    fn count_connection(
        self: &Arc<Self>,
        subject: Subject,
        max: u32,
    ) -> Result<ConnectionCount, AccessError> {
        let mut usage = self.usage.lock();
        let counter = usage.get(&subject, Instant::now());
        if counter.connections >= max {
            drop(usage);
            return Err(self.refused(AccessError::Connections { subject: subject.describe(), max }));
        }
        counter.connections += 1;
        Ok(ConnectionCount(Some((Arc::clone(self), subject))))
    }

    /// Counts and logs a refused connection.
    fn refused(&self, error: AccessError) -> AccessError {
        self.refused_connections.add(1);
        let mut warned_at = self.warned_at.lock();
        if warned_at.is_none_or(|at| at.elapsed() >= WARNING_PERIOD) {
            *warned_at = Some(Instant::now());
            tracing::warn!("a connection was refused: {error}");
        }
        error
    }
}

impl Subject {
    fn describe(&self) -> String {
        match self {
            Self::Address(IpAddr::V6(network)) => format!("the network {network}/64"),
            Self::Address(address) | Self::Visitor(address) => format!("the address {address}"),
            Self::User(user) | Self::Uid(user) => format!("the user `{user}`"),
            Self::AtProtocol(_, subject) => subject.describe(),
        }
    }
}

impl Counters {
    fn get(&mut self, subject: &Subject, now: Instant) -> &mut Usage {
        if self.of.len() >= self.sweep_at.max(COUNTERS_MAX) {
            let is_used = |usage: &Usage| now.duration_since(usage.counted_at) < Duration::from_secs(1);
            self.of.retain(|_, usage| usage.connections > 0 || is_used(usage));
            self.sweep_at = self.of.len() * 2;
        }
        let new = Usage { connections: 0, queries_left: f64::INFINITY, counted_at: now };
        self.of.entry(subject.clone()).or_insert(new)
    }
}

impl Usage {
    /// Adds the queries that have become possible, and returns their number.
    fn refill(&mut self, max: u32, now: Instant) -> f64 {
        let added = now.duration_since(self.counted_at).as_secs_f64() * f64::from(max);
        self.counted_at = now;
        self.queries_left = (self.queries_left + added).min(f64::from(max));
        self.queries_left
    }
}

impl Drop for ConnectionCount {
    fn drop(&mut self) {
        if let Some((access, subject)) = &self.0
            && let Some(usage) = access.usage.lock().of.get_mut(subject)
        {
            usage.connections = usage.connections.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DRIVER: AllowedNetworks = |options| &options.driver_networks;
    const HTTP: AllowedNetworks = |options| &options.http_networks;

    fn address(text: &str) -> IpAddr {
        text.parse().expect("an address")
    }

    fn limit<S>(max: u32) -> Vec<Limit<S>> {
        vec![Limit { subject: None, max }]
    }

    #[test]
    fn only_listed_networks_may_connect() {
        let networks = |text: &str| vec![text.parse().expect("a network")];
        let options = AccessOptions {
            driver_networks: networks("10.0.0.0/8"),
            http_networks: networks("::1"),
            ..AccessOptions::default()
        };
        let access = Arc::new(Access::new(options));
        let may = |port, client| access.connect(port, address(client)).is_ok();
        assert!(may(DRIVER, "10.0.0.1") && may(DRIVER, "::ffff:10.0.0.1"));
        assert!(!may(DRIVER, "::1") && may(HTTP, "::1"));
        let error = access.connect(HTTP, address("::ffff:10.0.0.1")).expect_err("not listed");
        assert_eq!(error.to_string(), "This server does not accept connections from 10.0.0.1.");
        assert_eq!(access.refused_connections.get(), 2);
    }

    #[test]
    fn connections_are_counted_until_they_end() {
        let options = AccessOptions {
            connections_per_address: limit(2),
            connections_per_user: limit(1),
            ..AccessOptions::default()
        };
        let access = Arc::new(Access::new(options));
        let connect = |client| access.connect(DRIVER, address(client));
        let (first, _second) = (connect("2001:db8::1").expect("room"), connect("2001:db8::2").expect("room"));
        let error = connect("2001:db8::3").expect_err("full").to_string();
        assert!(error.contains("the network 2001:db8::/64 may have 2"), "{error}");
        assert!(connect("2001:db8:0:1::").is_ok());
        drop(first);
        assert!(connect("2001:db8::3").is_ok());

        let user = access.connect_user("ann");
        assert!(access.check_connections("bob").is_ok());
        let error = access.check_connections("ann").expect_err("full").to_string();
        assert!(error.contains("the user `ann` may have 1"), "{error}");
        drop(user);
        assert!(access.check_connections("ann").is_ok());
    }

    #[test]
    fn queries_are_limited_per_second() {
        let options = AccessOptions {
            queries_per_address: limit(10),
            queries_per_user: limit(4),
            ..AccessOptions::default()
        };
        let access = Access::new(options);
        let now = Instant::now();
        let run = |user: &str, at| access.count_query(&user.into(), Some(address("10.0.0.1")), at);
        let count = |user: &str, at| (0..20).filter(|_| run(user, at).is_ok()).count();
        assert_eq!((count("ann", now), count("bob", now), count("eve", now)), (4, 4, 2));
        let error = run("ann", now).expect_err("too many").to_string();
        assert!(error.starts_with("Too many queries: the user `ann` may run 4 per second"), "{error}");
        let later = now + Duration::from_millis(500);
        assert_eq!((count("ann", later), count("bob", later), count("eve", later)), (2, 2, 1));
        let much_later = now + Duration::from_secs(60);
        assert_eq!(count("ann", much_later), 4, "unused queries are not saved");
    }

    #[test]
    fn unused_counters_are_removed() {
        let options = AccessOptions { queries_per_address: limit(10), ..AccessOptions::default() };
        let access = Access::new(options);
        let now = Instant::now();
        for number in 0..COUNTERS_MAX as u32 * 3 {
            let at = now + Duration::from_millis(number.into());
            let client = IpAddr::from(number.to_be_bytes());
            access.count_query(&"ann".into(), Some(client), at).expect("one query");
            assert!(access.usage.lock().of.len() <= COUNTERS_MAX);
        }
    }
}

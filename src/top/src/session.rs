//! A connection that moves to another server of the cluster when its own is lost.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use photondb_client::{ClientError, Connection, Options, Term};
use photondb_datum::Datum;

use crate::text::{field, plain};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longer than a server waits for an election.
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// The driver port of a server of the cluster.
#[derive(Clone, PartialEq)]
struct MemberAddress {
    id: Datum,
    host: String,
    port: u16,
}

/// A connection, and what is needed to replace it.
pub struct Session {
    options: Options,
    connection: Option<Connection>,
    /// The host and port of the last connection.
    address: String,
    members: Arc<Mutex<Vec<MemberAddress>>>,
}

impl Session {
    /// Continues a connection that was opened with these options. Fails if its socket is broken.
    pub fn new(connection: Connection, options: Options) -> Result<Self, ClientError> {
        connection.set_read_timeout(Some(READ_TIMEOUT))?;
        Ok(Self {
            address: address_of(&options),
            options: Options { connect_timeout: CONNECT_TIMEOUT, ..options.with_read_timeout(READ_TIMEOUT) },
            connection: Some(connection),
            members: Arc::default(),
        })
    }

    /// Another session with the same cluster, which connects at its first query.
    pub(crate) fn fork(&self) -> Self {
        Self {
            options: self.options.clone(),
            connection: None,
            address: self.address.clone(),
            members: Arc::clone(&self.members),
        }
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Learns the addresses in the rows of `server_status`.
    pub(crate) fn learn_members(&self, servers: &[Datum]) {
        let mut members = self.members.lock().unwrap_or_else(PoisonError::into_inner);
        for server in servers {
            let id = field(server, &["id"]);
            let Some(port) = field(server, &["network", "reql_port"]).as_number() else { continue };
            members.retain(|member| member.id != id);
            for address in field(server, &["network", "canonical_addresses"]).as_array().into_iter().flatten()
            {
                let host = plain(&field(&address, &["host"]));
                // The loopback address of another machine would lead to this one.
                if servers.len() > 1 && (!is_local(&host) || is_local(&self.options.host)) {
                    members.insert(0, MemberAddress { id: id.clone(), host, port: port as u16 });
                }
            }
        }
    }

    /// The rows of a query, which is repeated once if the connection turns out to be lost.
    pub(crate) fn rows(&mut self, term: &Term) -> Result<Vec<Datum>, ClientError> {
        let was_connected = self.connection.is_some();
        match self.attempt(term) {
            Err(error) if was_connected && error.query().is_none() => self.attempt(term),
            result => result,
        }
    }

    /// Like [`Session::rows`], for a single value.
    pub(crate) fn value(&mut self, term: &Term) -> Result<Datum, ClientError> {
        Ok(self.rows(term)?.pop().unwrap_or(Datum::Null))
    }

    fn attempt(&mut self, term: &Term) -> Result<Vec<Datum>, ClientError> {
        let mut connection = self.connection.take().map_or_else(|| self.connect(), Ok)?;
        let result = connection.run(&term.start());
        if matches!(result, Ok(_) | Err(ClientError::Query(_))) {
            self.connection = Some(connection);
        }
        result
    }

    /// Tries the user's address, and then the other servers. The error is that of the first.
    fn connect(&mut self) -> Result<Connection, ClientError> {
        self.address = address_of(&self.options);
        Connection::open(&self.options).or_else(|error| {
            let members = self.members.lock().unwrap_or_else(PoisonError::into_inner).clone();
            members.into_iter().find_map(|member| self.connect_to(member)).ok_or(error)
        })
    }

    fn connect_to(&mut self, MemberAddress { id, host, port }: MemberAddress) -> Option<Connection> {
        let options = Options { host, port, ..self.options.clone() };
        let mut connection = Connection::open(&options).ok()?;
        // Behind a tunnel, the same address can belong to another database.
        connection.server_info().ok().filter(|info| field(info, &["id"]) == id)?;
        self.address = address_of(&options);
        Some(connection)
    }
}

fn address_of(Options { host, port, .. }: &Options) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

fn is_local(host: &str) -> bool {
    host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback() || ip.is_unspecified())
}

//! What the other end of a connection may do, according to its certificate.

use std::time::{Duration, SystemTime};

use photondb_tls::Trust;
use quinn::Connection;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::server::danger::ClientCertVerifier;

use crate::certificates::PROXY_NAME;
use crate::credentials::Credentials;
use crate::error::ClusterError;
use crate::mesh::kind;
use crate::relay::RelayKind;

/// Far longer than any certificate of a member or a join token is valid.
const YEAR: Duration = Duration::from_hours(365 * 24);

/// The role of a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerRole {
    /// A server of the cluster, one that joins it, or a command that uses the directory of a server.
    Member,
    /// May only list the servers, and relay clients, who have to log in.
    Proxy,
}

impl PeerRole {
    /// Whether the peer may open a stream of a kind.
    pub(crate) fn may_open(self, stream_kind: u8) -> bool {
        self == Self::Member || stream_kind == kind::CALLS || RelayKind::from_byte(stream_kind).is_some()
    }
}

/// Reads roles from certificates that a handshake has verified.
pub(crate) struct RoleReader {
    /// The cluster's own authority. `None` if certificates are provided, whose lifetimes mean nothing.
    own_authority: Option<Trust>,
}

impl RoleReader {
    pub(crate) fn new(credentials: &Credentials) -> Result<Self, ClusterError> {
        let own_authority = match credentials {
            Credentials::Token(identity) | Credentials::Member(identity, _) => {
                Some(Trust::new(identity.keys().authorities).map_err(ClusterError::certificate)?)
            }
            Credentials::Provided(_) => None,
        };
        Ok(Self { own_authority })
    }

    /// The role of the other end of a connection.
    pub(crate) fn peer_role(&self, connection: &Connection) -> PeerRole {
        let chain = connection
            .peer_identity()
            .and_then(|chain| chain.downcast::<Vec<CertificateDer<'static>>>().ok());
        let certificate = chain.as_ref().and_then(|chain| chain.first());
        certificate.map_or(PeerRole::Proxy, |certificate| self.role(certificate, SystemTime::now()))
    }

    fn role(&self, certificate: &CertificateDer<'_>, now: SystemTime) -> PeerRole {
        let name = ServerName::try_from(PROXY_NAME).expect("a valid host name");
        let parsed = ParsedCertificate::try_from(certificate);
        let is_named = parsed.and_then(|parsed| verify_server_name(&parsed, &name)).is_ok();
        if is_named || self.is_long_lived(certificate, now) { PeerRole::Proxy } else { PeerRole::Member }
    }

    /// The proxy tokens of earlier versions state no role, but only they are valid for years.
    fn is_long_lived(&self, certificate: &CertificateDer<'_>, now: SystemTime) -> bool {
        let Some(authority) = &self.own_authority else { return false };
        [now - YEAR, now + YEAR].into_iter().any(|time| {
            let time = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
            authority.verify_client_cert(certificate, &[], UnixTime::since_unix_epoch(time)).is_ok()
        })
    }
}

#[cfg(test)]
mod tests;

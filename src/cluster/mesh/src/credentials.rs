//! How a server proves that it belongs to a cluster, and which other servers it trusts.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use photondb_tls::{TlsFiles, Trust, read_certificates, read_key};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use sha2::{Digest, Sha256};

use crate::certificates::{Authority, Identity, NAME, RENEWAL_AGE};
use crate::error::ClusterError;

/// The application protocol (ALPN).
const PROTOCOL: &[u8] = b"photondb/1";
/// Separates the key for resets from other uses of a server's key.
const RESET_PURPOSE: &str = "photondb cluster reset 1\0";
/// A new connection reads the certificate files again if they were last read this long ago.
const RELOAD_PERIOD: Duration = Duration::from_secs(1);

/// PEM files that an administrator provides for the connections between servers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterCertificate {
    /// The server's certificate, followed by its intermediate certificates.
    pub certificate: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The authorities. Every certificate that one of them has signed gives access to all data.
    pub authorities: PathBuf,
}

impl ClusterCertificate {
    fn read(&self) -> Result<Keys, ClusterError> {
        let Self { certificate, key, authorities } = self.clone();
        TlsFiles { certificate, key, client_authorities: Some(authorities) }.check()?;
        let keys = Keys {
            authorities: read_certificates(&self.authorities)?,
            chain: read_certificates(&self.certificate)?,
            key: read_key(&self.key)?,
        };
        // Otherwise, the mistake would only appear as failed handshakes in the logs of other servers.
        keys.verify(UnixTime::now()).map_err(|error| {
            ClusterError::certificate(format!(
                "{} must be signed by an authority in {}, and be valid for both servers and clients ({error})",
                self.certificate.display(),
                self.authorities.display()
            ))
        })?;
        Ok(keys)
    }
}

/// Where the certificate of a server comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Credentials {
    /// A token contains it. It cannot be renewed.
    Token(Identity),
    /// The server has the key of the cluster's own authority, and renews the certificate itself.
    Member(Identity, Authority),
    /// It is in files, which may be replaced while the server runs.
    Provided(ClusterCertificate),
}

impl Credentials {
    /// Checks that the certificate can be used now.
    pub fn check(&self) -> Result<(), ClusterError> {
        self.keys(SystemTime::now()).map(drop)
    }

    /// The authority with which this server can admit others.
    pub fn authority(&self) -> Option<&Authority> {
        match self {
            Self::Member(_, authority) => Some(authority),
            Self::Token(_) | Self::Provided(_) => None,
        }
    }

    /// The credentials of a member that has got a secret. If it is a new one, they work with both authorities.
    pub fn adopting(&self, secret: &str) -> Result<Self, ClusterError> {
        let Self::Member(identity, authority) = self else { return Ok(self.clone()) };
        Ok(Self::Member(identity.clone(), authority.with_successor(Authority::of_secret(secret)?)))
    }

    /// The result of [`Credentials::adopting`] without the old authority.
    pub fn adopted(&self) -> Result<Self, ClusterError> {
        let Self::Member(identity, authority) = self else { return Ok(self.clone()) };
        let newest = authority.successor().unwrap_or(authority);
        Ok(Self::Member(newest.renew(identity, SystemTime::now())?, newest.clone()))
    }

    /// The newest certificate.
    pub(crate) fn keys(&self, now: SystemTime) -> Result<Keys, ClusterError> {
        match self {
            Self::Token(identity) => Ok(identity.keys()),
            Self::Member(identity, authority) => authority.keys(identity, now),
            Self::Provided(files) => files.read(),
        }
    }

    /// How long the result of [`Credentials::keys`] is used.
    fn period(&self) -> Duration {
        match self {
            Self::Token(_) | Self::Member(..) => RENEWAL_AGE,
            Self::Provided(_) => RELOAD_PERIOD,
        }
    }
}

/// A certificate with its key, and the trusted authorities.
pub(crate) struct Keys {
    pub(crate) authorities: Vec<CertificateDer<'static>>,
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) key: PrivateKeyDer<'static>,
}

impl Keys {
    /// A key that only this server knows, and keeps. It authenticates the loss of earlier connections.
    pub(crate) fn reset_key(&self) -> [u8; 32] {
        Sha256::new().chain_update(RESET_PURPOSE).chain_update(self.key.secret_der()).finalize().into()
    }

    /// Servers may have any host name and address.
    fn trust(&self) -> Result<Arc<Trust>, rustls::Error> {
        Ok(Arc::new(Trust::new(self.authorities.clone())?.for_any_name()))
    }

    /// Checks the certificate as other servers do.
    fn verify(&self, now: UnixTime) -> Result<(), rustls::Error> {
        let (own, others) = self.chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        let (trust, name) = (self.trust()?, ServerName::try_from(NAME).expect("a valid host name"));
        trust.verify_server_cert(own, others, &name, &[], now)?;
        trust.verify_client_cert(own, others, now).map(drop)
    }

    pub(crate) fn server_config(&self) -> Result<quinn::ServerConfig, ClusterError> {
        let build = || {
            rustls::ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
                .with_protocol_versions(&[&rustls::version::TLS13])?
                .with_client_cert_verifier(self.trust()?)
                .with_single_cert(self.chain.clone(), self.key.clone_key())
        };
        let mut tls = build().map_err(ClusterError::certificate)?;
        tls.alpn_protocols = vec![PROTOCOL.to_vec()];
        let crypto = QuicServerConfig::try_from(tls).map_err(ClusterError::certificate)?;
        Ok(quinn::ServerConfig::with_crypto(Arc::new(crypto)))
    }

    pub(crate) fn client_config(&self) -> Result<quinn::ClientConfig, ClusterError> {
        let build = || {
            rustls::ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
                .with_protocol_versions(&[&rustls::version::TLS13])?
                .dangerous()
                .with_custom_certificate_verifier(self.trust()?)
                .with_client_auth_cert(self.chain.clone(), self.key.clone_key())
        };
        let mut tls = build().map_err(ClusterError::certificate)?;
        tls.alpn_protocols = vec![PROTOCOL.to_vec()];
        let crypto = QuicClientConfig::try_from(tls).map_err(ClusterError::certificate)?;
        Ok(quinn::ClientConfig::new(Arc::new(crypto)))
    }
}

/// A TLS configuration that follows the renewals of a certificate. Open connections do not need them.
pub(crate) struct Renewed<T> {
    credentials: Mutex<Credentials>,
    build: fn(&Keys) -> Result<T, ClusterError>,
    /// The last usable configuration, and the time of the last attempt to renew it. Certificates expire by the system's
    /// clock, which can be set.
    last: Mutex<(T, SystemTime)>,
}

impl<T: Clone> Renewed<T> {
    pub(crate) fn new(
        credentials: &Credentials,
        build: fn(&Keys) -> Result<T, ClusterError>,
    ) -> Result<Arc<Self>, ClusterError> {
        let now = SystemTime::now();
        let last = Mutex::new((build(&credentials.keys(now)?)?, now));
        Ok(Arc::new(Self { credentials: Mutex::new(credentials.clone()), build, last }))
    }

    pub(crate) fn credentials(&self) -> Credentials {
        self.credentials.lock().clone()
    }

    /// Uses other credentials for new connections.
    pub(crate) fn replace(&self, credentials: &Credentials) -> Result<(), ClusterError> {
        let now = SystemTime::now();
        let config = (self.build)(&credentials.keys(now)?)?;

        let mut current = self.credentials.lock();
        current.clone_from(credentials);
        *self.last.lock() = (config, now);
        Ok(())
    }

    /// The configuration for a new connection.
    pub(crate) fn current(&self) -> T {
        self.at(SystemTime::now())
    }

    fn at(&self, now: SystemTime) -> T {
        let credentials = self.credentials.lock();
        let (config, renewed_at) = &mut *self.last.lock();
        if !now.duration_since(*renewed_at).is_ok_and(|age| age < credentials.period()) {
            *renewed_at = now;
            match credentials.keys(now).and_then(|keys| (self.build)(&keys)) {
                Ok(renewed) => *config = renewed,
                // The certificate and its key may be replaced one after the other.
                Err(error) => tracing::warn!(%error, "the previous certificate of the cluster stays in use"),
            }
        }
        config.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::MEMBER_VALID;

    const DAY: Duration = Duration::from_hours(24);

    fn is_accepted(keys: &Keys, time: SystemTime) -> bool {
        let time = time.duration_since(SystemTime::UNIX_EPOCH).expect("after 1970");
        keys.verify(UnixTime::since_unix_epoch(time)).is_ok()
    }

    fn renewed(credentials: &Credentials) -> Arc<Renewed<Arc<Keys>>> {
        let copy = |Keys { authorities, chain, key }: &Keys| {
            Ok(Arc::new(Keys {
                authorities: authorities.clone(),
                chain: chain.clone(),
                key: key.clone_key(),
            }))
        };
        Renewed::new(credentials, copy).expect("usable")
    }

    #[test]
    fn members_renew_their_certificates_at_half_their_life() {
        let member = renewed(&Authority::create().and_then(Authority::into_credentials).expect("a member"));
        let start = SystemTime::now();
        let first = member.at(start);
        assert!(!is_accepted(&first, start + MEMBER_VALID + DAY));
        let (mut last, mut renewals) = (Arc::clone(&first), Vec::new());
        for day in 1..=200 {
            let now = start + day * DAY;
            let keys = member.at(now);
            // The clock of the other server may differ.
            let difference = RENEWAL_AGE - DAY;
            assert!([now - difference, now, now + difference].iter().all(|time| is_accepted(&keys, *time)));
            if keys.chain != last.chain {
                renewals.push(day);
            }
            last = keys;
        }
        assert_eq!(renewals, [45, 90, 135, 180]);
        assert_eq!(last.reset_key(), first.reset_key());
        assert!(is_accepted(&member.at(start), start), "the clock was set back");
    }

    #[test]
    fn a_member_that_adopts_a_secret_works_with_both_authorities() {
        let secret = "a new secret that is long enough for this";
        let old = Authority::create().and_then(Authority::into_credentials).expect("a member");
        let new = Authority::of_secret(secret).and_then(Authority::into_credentials).expect("a member");
        let adopting = old.adopting(secret).expect("usable");
        let adopted = adopting.adopted().expect("usable");

        let now = SystemTime::now();
        let trusts = |verifier: &Credentials, peer: &Credentials| {
            let authorities = verifier.keys(now).expect("keys").authorities;
            is_accepted(&Keys { authorities, ..peer.keys(now).expect("keys") }, now)
        };
        for other in [&old, &new, &adopting, &adopted] {
            assert!(trusts(&adopting, other) && trusts(other, &adopting));
        }
        assert!(trusts(&adopted, &new) && !trusts(&adopted, &old));

        // A crash has left the new key beside the old certificate.
        let Credentials::Member(identity, _) = &old else { panic!("a member") };
        let key = new.authority().expect("an authority").key_text();
        let loaded = Credentials::Member(identity.clone(), Authority::load(identity, &key).expect("usable"));
        assert!(trusts(&loaded, &new) && trusts(&new, &loaded) && !trusts(&loaded, &old));
    }

    #[test]
    fn only_members_replace_an_expired_certificate() {
        let (authority, now) = (Authority::create().expect("an authority"), SystemTime::now());
        let issued = authority.member().expect("a certificate");
        let expired = authority.renew(&issued, now - 400 * DAY).expect("a certificate");
        assert!(!is_accepted(&renewed(&Credentials::Token(expired.clone())).current(), now));
        assert!(is_accepted(&renewed(&Credentials::Member(expired, authority)).current(), now));
    }
}

//! How a server proves that it belongs to a cluster, and which other servers it trusts.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_tls::{TlsFiles, Trust, read_certificates, read_key};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use sha2::{Digest, Sha256};

use crate::certificates::{Identity, NAME};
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
        keys.verify().map_err(|error| {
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
    /// The cluster's own authority has issued it.
    Issued(Identity),
    /// It is in files, which may be replaced while the server runs.
    Provided(ClusterCertificate),
}

impl Credentials {
    /// Checks that the certificate can be used now.
    pub fn check(&self) -> Result<(), ClusterError> {
        self.keys().map(drop)
    }

    pub(crate) fn keys(&self) -> Result<Keys, ClusterError> {
        match self {
            Self::Issued(identity) => Ok(identity.keys()),
            Self::Provided(files) => files.read(),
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
    fn verify(&self) -> Result<(), rustls::Error> {
        let (own, others) = self.chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
        let (trust, name) = (self.trust()?, ServerName::try_from(NAME).expect("a valid host name"));
        trust.verify_server_cert(own, others, &name, &[], UnixTime::now())?;
        trust.verify_client_cert(own, others, UnixTime::now()).map(drop)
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

/// A TLS configuration that follows the renewals of certificate files.
pub(crate) struct Renewed<T> {
    credentials: Credentials,
    build: fn(&Keys) -> Result<T, ClusterError>,
    /// The last usable configuration, and when the files were last read.
    last: Mutex<(T, Instant)>,
}

impl<T: Clone> Renewed<T> {
    pub(crate) fn new(
        credentials: &Credentials,
        build: fn(&Keys) -> Result<T, ClusterError>,
    ) -> Result<Arc<Self>, ClusterError> {
        let last = Mutex::new((build(&credentials.keys()?)?, Instant::now()));
        Ok(Arc::new(Self { credentials: credentials.clone(), build, last }))
    }

    /// The configuration for a new connection.
    pub(crate) fn current(&self) -> T {
        let (config, read_at) = &mut *self.last.lock();
        if let Credentials::Provided(files) = &self.credentials
            && read_at.elapsed() >= RELOAD_PERIOD
        {
            *read_at = Instant::now();
            match files.read().and_then(|keys| (self.build)(&keys)) {
                Ok(renewed) => *config = renewed,
                // The certificate and its key may be replaced one after the other.
                Err(error) => tracing::warn!(%error, "the previous certificate of the cluster stays in use"),
            }
        }
        config.clone()
    }
}

//! Certificates and keys in PEM files.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier;
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::{CertificateError, InconsistentKeys, RootCertStore, ServerConfig};
use thiserror::Error;

/// The PEM files of a protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The server's certificate, followed by its intermediate certificates.
    pub certificate: PathBuf,
    /// The private key of the certificate.
    pub key: PathBuf,
    /// The authorities of client certificates. `None` if clients need no certificate.
    pub client_authorities: Option<PathBuf>,
}

/// An error in certificate or key files.
#[derive(Debug, Error)]
pub enum TlsError {
    /// A file cannot be read.
    #[error("cannot read {}: {source}", .path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A file is not in the PEM format.
    #[error("{} is not a PEM file: {source}", .path.display())]
    Pem {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: pem::Error,
    },
    /// A file contains no certificate.
    #[error("{} contains no certificate (a section `BEGIN CERTIFICATE`)", .0.display())]
    NoCertificate(PathBuf),
    /// A file contains no private key.
    #[error("{} contains no private key (a section `BEGIN PRIVATE KEY`, without a password)", .0.display())]
    NoKey(PathBuf),
    /// The key does not belong to the certificate.
    #[error("the key in {} does not belong to the certificate in {}", .key.display(), .certificate.display())]
    Mismatch {
        /// The file with the certificate.
        certificate: PathBuf,
        /// The file with the key.
        key: PathBuf,
    },
    /// The certificate has expired.
    #[error("the certificate in {} has expired", .0.display())]
    Expired(PathBuf),
    /// The certificate is not valid yet.
    #[error("the certificate in {} is not valid yet", .0.display())]
    NotYetValid(PathBuf),
    /// The contents of a file are not supported.
    #[error("{} cannot be used: {reason}", .path.display())]
    Unusable {
        /// The file.
        path: PathBuf,
        /// The cause.
        reason: String,
    },
}

impl TlsFiles {
    /// Checks that the files can be used now.
    pub fn check(&self) -> Result<(), TlsError> {
        self.load(&[]).map(drop)
    }

    /// Loads the files for connections that use one of `protocols`, the preferred one first.
    pub fn load(&self, protocols: &[&[u8]]) -> Result<ServerConfig, TlsError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let chain = read_certificates(&self.certificate)?;
        let key = read_key(&self.key)?;
        check_time(&self.certificate, &chain, &provider)?;
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable(&self.certificate, &error))?;
        let builder = match &self.client_authorities {
            None => builder.with_no_client_auth(),
            Some(path) => {
                let roots = Arc::new(authorities(path)?);
                let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider).build();
                builder.with_client_cert_verifier(verifier.map_err(|error| unusable(path, &error))?)
            }
        };
        let mut config = builder.with_single_cert(chain, key).map_err(|error| match error {
            rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => {
                TlsError::Mismatch { certificate: self.certificate.clone(), key: self.key.clone() }
            }
            rustls::Error::InvalidCertificate(_) => unusable(&self.certificate, &error),
            error => unusable(&self.key, &error),
        })?;
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        Ok(config)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    let bytes = std::fs::read(path).map_err(|source| TlsError::Read { path: path.to_owned(), source })?;
    // Some editors begin a file with a byte order mark, which would hide the first section.
    Ok(encoding_rs::UTF_8.decode(&bytes).0.as_bytes().to_vec())
}

/// Reads the first private key of a PEM file.
pub fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(&read(path)?).map_err(|source| match source {
        pem::Error::NoItemsFound => TlsError::NoKey(path.to_owned()),
        source => TlsError::Pem { path: path.to_owned(), source },
    })
}

/// Reads all certificates of a PEM file. There must be at least one.
pub fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let bytes = read(path)?;
    let chain: Vec<_> = CertificateDer::pem_slice_iter(&bytes)
        .collect::<Result<_, _>>()
        .map_err(|source| TlsError::Pem { path: path.to_owned(), source })?;
    if chain.is_empty() { Err(TlsError::NoCertificate(path.to_owned())) } else { Ok(chain) }
}

fn authorities(path: &Path) -> Result<RootCertStore, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in read_certificates(path)? {
        roots.add(certificate).map_err(|error| unusable(path, &error))?;
    }
    Ok(roots)
}

/// Returns an error if the certificate has expired or is not valid yet. Otherwise, every client
/// would reject it later with a less helpful message.
fn check_time(
    path: &Path,
    chain: &[CertificateDer<'_>],
    provider: &Arc<CryptoProvider>,
) -> Result<(), TlsError> {
    let Some(certificate) = chain.first() else { return Ok(()) };
    let mut roots = RootCertStore::empty();
    roots.add(certificate.clone().into_owned()).map_err(|error| unusable(path, &error))?;
    let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::clone(provider))
        .build()
        .map_err(|error| TlsError::Unusable { path: path.to_owned(), reason: error.to_string() })?;
    let Ok(name) = ServerName::try_from("localhost") else { return Ok(()) };
    // The verifier checks the time first. Other errors do not matter here, because clients decide
    // which issuers and names they accept.
    match verifier.verify_server_cert(certificate, &[], &name, &[], UnixTime::now()) {
        Err(rustls::Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        )) => Err(TlsError::Expired(path.to_owned())),
        Err(rustls::Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        )) => Err(TlsError::NotYetValid(path.to_owned())),
        _ => Ok(()),
    }
}

/// When the first of the certificates in a file expires, in seconds since 1970. `None` if the file cannot be used.
pub fn expiry_seconds(path: &Path) -> Option<u64> {
    let roots = Arc::new(authorities(path).ok()?);
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = WebPkiServerVerifier::builder_with_provider(roots, provider).build().ok()?;
    let name = ServerName::try_from("localhost").ok()?;
    // The verifier reveals the date only in the error for a later time.
    let end_of_time = UnixTime::since_unix_epoch(Duration::MAX);
    let dates = read_certificates(path).ok()?.into_iter().filter_map(|certificate| {
        match verifier.verify_server_cert(&certificate, &[], &name, &[], end_of_time) {
            Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
                not_after, ..
            })) => Some(not_after.as_secs()),
            _ => None,
        }
    });
    dates.min()
}

fn unusable(path: &Path, reason: &dyn std::fmt::Display) -> TlsError {
    TlsError::Unusable { path: path.to_owned(), reason: reason.to_string() }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    /// Creates a certificate that expires at the end of a year, and its key.
    fn made(last_year: i32) -> (String, String) {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(["localhost".to_owned()]).expect("a name");
        params.not_after = date_time_ymd(last_year, 12, 31);
        (params.self_signed(&key).expect("a certificate").pem(), key.serialize_pem())
    }

    fn load(certificate: &str, key: &str, authorities: Option<&str>) -> Result<ServerConfig, String> {
        let folder = tempfile::tempdir().expect("a folder");
        let put = |name: &str, text: &str| {
            let path = folder.path().join(name);
            std::fs::write(&path, text).expect("written");
            path
        };
        let files = TlsFiles {
            certificate: put("cert.pem", certificate),
            key: put("key.pem", key),
            client_authorities: authorities.map(|text| put("ca.pem", text)),
        };
        let folder = format!("{}/", folder.path().display());
        files.load(&[b"h2"]).map_err(|error| error.to_string().replace(&folder, ""))
    }

    #[test]
    fn valid_files_are_accepted() {
        let (certificate, key) = made(4000);
        let config = load(&certificate, &key, Some(&certificate)).expect("good files");
        assert_eq!(config.alpn_protocols, [b"h2".to_vec()]);
        // The certificates and the key may be in one file.
        let both = format!("{key}{certificate}{certificate}");
        load(&both, &both, None).expect("good files");
        let edited = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
        load(&edited(&certificate), &edited(&key), None).expect("good files");
    }

    #[test]
    fn bad_files_are_named() {
        let (certificate, key) = made(4000);
        let (expired, expired_key) = made(2020);
        let (_, other_key) = made(4000);
        let broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        for (certificate, key, authorities, expected) in [
            ("", key.as_str(), None, "cert.pem contains no certificate"),
            (&certificate, "", None, "key.pem contains no private key"),
            (&certificate, &certificate, None, "key.pem contains no private key"),
            (
                &certificate,
                &other_key,
                None,
                "the key in key.pem does not belong to the certificate in cert.pem",
            ),
            (&expired, &expired_key, None, "the certificate in cert.pem has expired"),
            (&certificate, &key, Some(""), "ca.pem contains no certificate"),
            (&certificate, &key, Some(broken), "ca.pem cannot be used"),
            (broken, &key, None, "cert.pem cannot be used"),
            ("-----BEGIN CERTIFICATE-----\nAAAA", &key, None, "cert.pem is not a PEM file"),
        ] {
            let error = load(certificate, key, authorities).expect_err(expected);
            assert!(error.starts_with(expected), "{error}\nbut expected: {expected}");
        }
        let files = TlsFiles {
            certificate: "/nowhere/cert.pem".into(),
            key: "/nowhere/key.pem".into(),
            client_authorities: None,
        };
        let error = files.load(&[]).expect_err("there is no such file").to_string();
        assert!(error.starts_with("cannot read /nowhere/cert.pem: "), "{error}");
    }
}

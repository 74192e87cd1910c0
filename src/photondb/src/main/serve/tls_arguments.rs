//! The server's TLS options.

use std::path::PathBuf;

use clap::Args;
use photondb::{ClusterCertificate, TlsFiles};
use thiserror::Error;

/// The PEM files with certificates, common to all ports or separate ones for each.
#[derive(Debug, Args)]
#[command(next_help_heading = "TLS")]
pub struct TlsArguments {
    /// Serve all clients over TLS with this certificate, followed by its intermediate certificates
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TLS_CERT")]
    tls_cert: Option<PathBuf>,

    /// The private key of the certificate, without a password
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TLS_KEY")]
    tls_key: Option<PathBuf>,

    /// Accept only clients with a certificate of one of these authorities
    #[arg(long, value_name = "FILE", env = "PHOTONDB_TLS_CA")]
    tls_ca: Option<PathBuf>,

    /// Like --tls-cert, for the driver port only
    #[arg(long, value_name = "FILE", env = "PHOTONDB_DRIVER_TLS_CERT")]
    driver_tls_cert: Option<PathBuf>,

    /// Like --tls-key, for the driver port only
    #[arg(long, value_name = "FILE", env = "PHOTONDB_DRIVER_TLS_KEY")]
    driver_tls_key: Option<PathBuf>,

    /// Like --tls-ca, for the driver port only
    #[arg(long, value_name = "FILE", env = "PHOTONDB_DRIVER_TLS_CA")]
    driver_tls_ca: Option<PathBuf>,

    /// Like --tls-cert, for the HTTP port only
    #[arg(long, value_name = "FILE", env = "PHOTONDB_HTTP_TLS_CERT")]
    http_tls_cert: Option<PathBuf>,

    /// Like --tls-key, for the HTTP port only
    #[arg(long, value_name = "FILE", env = "PHOTONDB_HTTP_TLS_KEY")]
    http_tls_key: Option<PathBuf>,

    /// Use this certificate between the servers of a cluster, instead of one that the cluster issues. Replaces tokens
    #[arg(long, value_name = "FILE", env = "PHOTONDB_CLUSTER_TLS_CERT")]
    pub cluster_tls_cert: Option<PathBuf>,

    /// The private key of --cluster-tls-cert
    #[arg(long, value_name = "FILE", env = "PHOTONDB_CLUSTER_TLS_KEY")]
    cluster_tls_key: Option<PathBuf>,

    /// The authorities of the cluster. Every certificate that they sign gives access to all data
    #[arg(long, value_name = "FILE", env = "PHOTONDB_CLUSTER_TLS_CA")]
    cluster_tls_ca: Option<PathBuf>,
}

/// A mistake in the options for certificates between servers.
#[derive(Debug, Error)]
pub enum ClusterTlsError {
    #[error("--cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca must be used together")]
    Incomplete,
    #[error("--cluster-tls-cert replaces --join-token and --cluster-secret; use only one of them")]
    Ambiguous,
}

/// A certificate without a key or the reverse. Checked here because the rules of the command line
/// do not apply to values of the configuration file.
#[derive(Debug, Error)]
#[error(
    "TLS of the {port} port needs a certificate and its key: --tls-cert and --tls-key, or --{port}-tls-cert and \
     --{port}-tls-key"
)]
pub struct IncompleteTls {
    port: &'static str,
}

impl TlsArguments {
    /// Returns the files of the driver port; `None` without TLS.
    pub fn driver_files(&self) -> Result<Option<TlsFiles>, IncompleteTls> {
        let authorities = self.driver_tls_ca.as_ref();
        self.files("driver", self.driver_tls_cert.as_ref(), self.driver_tls_key.as_ref(), authorities)
    }

    /// Returns the files of the HTTP port; `None` without TLS.
    pub fn http_files(&self) -> Result<Option<TlsFiles>, IncompleteTls> {
        self.files("http", self.http_tls_cert.as_ref(), self.http_tls_key.as_ref(), None)
    }

    /// Returns the files for connections between servers; `None` if the cluster issues its own certificates.
    pub fn cluster_files(
        &self,
        has_token_or_secret: bool,
    ) -> Result<Option<ClusterCertificate>, ClusterTlsError> {
        match (self.cluster_tls_cert.clone(), self.cluster_tls_key.clone(), self.cluster_tls_ca.clone()) {
            (None, None, None) => Ok(None),
            _ if has_token_or_secret => Err(ClusterTlsError::Ambiguous),
            (Some(certificate), Some(key), Some(authorities)) => {
                Ok(Some(ClusterCertificate { certificate, key, authorities }))
            }
            _ => Err(ClusterTlsError::Incomplete),
        }
    }

    fn files(
        &self,
        port: &'static str,
        certificate: Option<&PathBuf>,
        key: Option<&PathBuf>,
        authorities: Option<&PathBuf>,
    ) -> Result<Option<TlsFiles>, IncompleteTls> {
        let certificate = certificate.or(self.tls_cert.as_ref()).cloned();
        let key = key.or(self.tls_key.as_ref()).cloned();
        let client_authorities = authorities.or(self.tls_ca.as_ref()).cloned();
        match (certificate, key) {
            (Some(certificate), Some(key)) => Ok(Some(TlsFiles { certificate, key, client_authorities })),
            (None, None) if client_authorities.is_none() => Ok(None),
            _ => Err(IncompleteTls { port }),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::command_line::CommandLine;

    /// Returns the files of both ports.
    fn parse(arguments: &str) -> Result<[Option<TlsFiles>; 2], IncompleteTls> {
        let words = std::iter::once("photondb").chain(arguments.split_whitespace());
        let tls = CommandLine::parse_from(words).serve.tls;
        Ok([tls.driver_files()?, tls.http_files()?])
    }

    fn files(certificate: &str, key: &str, authorities: Option<&str>) -> Option<TlsFiles> {
        let client_authorities = authorities.map(PathBuf::from);
        Some(TlsFiles { certificate: certificate.into(), key: key.into(), client_authorities })
    }

    #[test]
    fn files_can_be_set_for_each_port() {
        for (arguments, driver, http) in [
            ("", None, None),
            (
                "--tls-cert c --tls-key k --tls-ca a --http-tls-cert hc --http-tls-key hk",
                files("c", "k", Some("a")),
                files("hc", "hk", Some("a")),
            ),
            ("--driver-tls-cert c --driver-tls-key k --driver-tls-ca a", files("c", "k", Some("a")), None),
            ("--http-tls-cert c --http-tls-key k", None, files("c", "k", None)),
        ] {
            assert_eq!(parse(arguments).expect("whole pairs"), [driver, http], "{arguments}");
        }
    }

    #[test]
    fn certificate_without_a_key_is_refused() {
        let halves = ["tls-cert", "tls-key", "tls-ca", "driver-tls-ca", "driver-tls-cert", "http-tls-key"];
        for flag in halves {
            let error = parse(&format!("--{flag} file")).expect_err(flag).to_string();
            assert!(error.contains("--tls-cert and --tls-key"), "{error}");
        }
    }
}

//! The byte stream of a connection, with or without TLS.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;

use photondb_tls::Trust;
use rustls::client::WantsClientCert;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::{self, PemObject};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, ConfigBuilder, Error, StreamOwned};

use crate::{ClientCertificate, ClientError, Options};

/// The byte stream of a connection.
pub(crate) enum Stream {
    Plain(TcpStream),
    Encrypted(Box<StreamOwned<ClientConnection, TcpStream>>),
}

impl Stream {
    /// Enables TLS on a socket if the options require it. The TLS handshake takes place with the
    /// first transfer.
    pub(crate) fn new(socket: TcpStream, options: &Options) -> Result<Self, ClientError> {
        let Some(path) = &options.trusted_certificates else { return Ok(Self::Plain(socket)) };
        let config = config(path, options.client_certificate.as_ref())?;
        let name =
            ServerName::try_from(options.host.clone()).map_err(|error| unusable(path)(error.to_string()))?;
        let session = ClientConnection::new(Arc::new(config), name).map_err(io::Error::other)?;
        Ok(Self::Encrypted(Box::new(StreamOwned::new(session, socket))))
    }

    /// The underlying socket.
    pub(crate) fn socket(&self) -> &TcpStream {
        match self {
            Self::Plain(socket) => socket,
            Self::Encrypted(stream) => stream.get_ref(),
        }
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.read(buffer),
            Self::Encrypted(stream) => stream.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.write(bytes),
            Self::Encrypted(stream) => stream.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(socket) => socket.flush(),
            Self::Encrypted(stream) => stream.flush(),
        }
    }
}

fn config(trusted: &Path, own: Option<&ClientCertificate>) -> Result<ClientConfig, ClientError> {
    let builder = trusting(trusted).map_err(unusable(trusted))?;
    let Some(ClientCertificate { certificate, key: key_path }) = own else {
        return Ok(builder.with_no_client_auth());
    };
    let chain = certificates(certificate).map_err(unusable(certificate))?;
    let key = private_key(key_path).map_err(unusable(key_path))?;
    builder.with_client_auth_cert(chain, key).map_err(|error| match error {
        Error::InconsistentKeys(_) => {
            unusable(key_path)(format!("it is not the key of {}", certificate.display()))
        }
        error => unusable(certificate)(error.to_string()),
    })
}

fn unusable(path: &Path) -> impl Fn(String) -> ClientError {
    move |reason| ClientError::Certificates { path: path.to_owned(), reason }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
    let certificates: Vec<_> = CertificateDer::pem_slice_iter(&bytes)
        .collect::<Result<_, _>>()
        .map_err(|error| format!("it is not a PEM file: {error}"))?;
    if certificates.is_empty() {
        return Err("it contains no certificate (a section `BEGIN CERTIFICATE`)".to_owned());
    }
    Ok(certificates)
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let bytes = std::fs::read(path).map_err(|error| error.to_string())?;
    PrivateKeyDer::from_pem_slice(&bytes).map_err(|error| match error {
        pem::Error::NoItemsFound => {
            "it contains no private key (a section `BEGIN PRIVATE KEY`, without a password)".to_owned()
        }
        error => format!("it is not a PEM file: {error}"),
    })
}

/// A TLS configuration that trusts the certificates in a file. The caller adds the client
/// certificate.
fn trusting(path: &Path) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, String> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let trust = Trust::new(certificates(path)?).map_err(|error| error.to_string())?;
    Ok(ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|error| error.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(trust)))
}

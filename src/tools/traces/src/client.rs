//! The HTTP client of the exporter.

use std::sync::Arc;

use async_trait::async_trait;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use parking_lot::Mutex;
use prost::Message;
use ureq::Agent;
use ureq::tls::{Certificate, ClientCert, PemItem, PrivateKey, RootCerts, TlsConfig, TlsProvider, parse_pem};

use crate::error::TracesError;
use crate::settings::{Settings, Variable, Variables};

/// Maximum size of a collector's response.
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// Sends requests to the collector. It blocks the exporter's thread, so its futures are ready at once.
#[derive(Debug)]
pub(crate) struct CollectorClient {
    agent: Agent,
    /// OpenTelemetry's exporter tells its caller neither why a request has failed, nor that spans were rejected.
    problem: Mutex<Option<Problem>>,
}

/// What was wrong with a request.
#[derive(Debug)]
pub(crate) enum Problem {
    /// It has failed for this reason.
    Failed(String),
    /// The collector has accepted all but so many spans.
    Rejected(usize),
}

impl CollectorClient {
    pub(crate) fn new(settings: &Settings, variables: Variables<'_>) -> Result<Self, TracesError> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut tls =
            TlsConfig::builder().provider(TlsProvider::Rustls).unversioned_rustls_crypto_provider(provider);
        if settings.endpoint.scheme_str() == Some("https") {
            tls = tls.root_certs(authorities(variables)?).client_cert(client_certificate(variables)?);
        }

        // A proxy or a redirect would take the headers, with their credentials, to another host than the named one.
        let config = Agent::config_builder()
            .tls_config(tls.build())
            .proxy(None)
            .max_redirects(0)
            .max_redirects_will_error(false)
            .http_status_as_error(false)
            .timeout_global(settings.timeout)
            .build();
        Ok(Self { agent: config.into(), problem: Mutex::default() })
    }

    /// What was wrong with the last request.
    pub(crate) fn take_problem(&self) -> Option<Problem> {
        self.problem.lock().take()
    }

    fn send(&self, request: Request<Bytes>) -> Result<Response<Bytes>, ureq::Error> {
        let (head, body) = request.into_parts();
        let (head, mut body) = self.agent.run(Request::from_parts(head, &body[..]))?.into_parts();
        let body = body.with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
        Ok(Response::from_parts(head, body.into()))
    }
}

#[async_trait]
impl HttpClient for CollectorClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let response = self.send(request);
        *self.problem.lock() = match &response {
            Ok(response) => problem_of(response),
            Err(error) => Some(Problem::Failed(reason(error))),
        };
        Ok(response?)
    }
}

/// The text of a response is left out, because it may repeat a header.
fn problem_of(response: &Response<Bytes>) -> Option<Problem> {
    if !response.status().is_success() {
        return Some(Problem::Failed(format!("the collector answers {}", response.status())));
    }
    let partial = ExportTraceServiceResponse::decode(&response.body()[..]).ok()?.partial_success?;
    let rejected = usize::try_from(partial.rejected_spans).ok()?;
    (rejected > 0).then_some(Problem::Rejected(rejected))
}

fn reason(error: &ureq::Error) -> String {
    match error {
        ureq::Error::Timeout(_) => "the collector does not answer in time".to_owned(),
        ureq::Error::Protocol(_) => {
            "the answer is not HTTP/1.1; this may be the collector's port for gRPC".to_owned()
        }
        ureq::Error::Io(error) => error.to_string(),
        // Its text quotes the URL.
        ureq::Error::BadUri(_) => "the endpoint is no valid URL".to_owned(),
        other => other.to_string(),
    }
}

/// Those of the file that a variable names, or else those of the system.
fn authorities(variables: Variables<'_>) -> Result<RootCerts, TracesError> {
    if let Some(file) = variables.of_exporter("CERTIFICATE") {
        return Ok(RootCerts::new_with_certs(&certificates(&file)?));
    }
    let found = rustls_native_certs::load_native_certs().certs;
    let found: Vec<_> = found.iter().map(|der| Certificate::from_der(der).to_owned()).collect();
    Ok(RootCerts::new_with_certs(&found))
}

fn client_certificate(variables: Variables<'_>) -> Result<Option<ClientCert>, TracesError> {
    match (variables.of_exporter("CLIENT_CERTIFICATE"), variables.of_exporter("CLIENT_KEY")) {
        (None, None) => Ok(None),
        (Some(chain), Some(key)) => {
            let private = PrivateKey::from_pem(&read(&key)?).map_err(|error| unusable(&key, error))?;
            Ok(Some(ClientCert::new_with_certs(&certificates(&chain)?, private)))
        }
        (Some(alone), None) | (None, Some(alone)) => {
            Err(unusable(&alone, "a client needs a certificate and a key"))
        }
    }
}

fn certificates(file: &Variable) -> Result<Vec<Certificate<'static>>, TracesError> {
    let mut certificates = Vec::new();
    for item in parse_pem(&read(file)?) {
        if let PemItem::Certificate(certificate) = item.map_err(|error| unusable(file, error))? {
            certificates.push(certificate);
        }
    }
    if certificates.is_empty() {
        Err(unusable(file, "the file has no certificate in PEM"))
    } else {
        Ok(certificates)
    }
}

fn read(file: &Variable) -> Result<Vec<u8>, TracesError> {
    std::fs::read(&file.value).map_err(|error| unusable(file, format!("cannot read {}: {error}", file.value)))
}

fn unusable(file: &Variable, reason: impl ToString) -> TracesError {
    TracesError::Certificate { variable: file.name.clone(), reason: reason.to_string() }
}

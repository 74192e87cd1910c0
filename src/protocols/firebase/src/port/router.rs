//! Checks the sender of a request, passes it to its transport, and adds the headers that all responses have.

use std::sync::Arc;

use axum::extract::Request;
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, CACHE_CONTROL,
    CONNECTION, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_server::access::{AccessError, ClientPlace};
use photondb_web::{called, check_host, is_forwarded};

use super::{Client, Port, emulator, namespace};
use crate::TreeError;
use crate::parameters::Parameters;
use crate::rest::{self, RULES_PATH, error_response, refusal};
use crate::socket;

/// The headers of all responses that do not set them.
const HEADERS: [(HeaderName, &str); 4] = [
    (ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
    (ACCESS_CONTROL_EXPOSE_HEADERS, "ETag, Retry-After"),
    (CACHE_CONTROL, "no-store"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
];

pub(super) async fn respond(port: Arc<Port>, mut client: Client, request: Request) -> Response {
    let (head, body) = request.into_parts();
    if let Some(mut response) = check_sender(&port, &client, &head).await {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        return response;
    }
    let mut response = if head.method == Method::OPTIONS {
        preflight(&head)
    } else {
        match locate(&port, &mut client, &head).await {
            Ok(parameters) => match head.uri.path() {
                "/.ws" => socket::websocket(port, client, head, &parameters).await,
                "/.lp" => socket::long_poll(port, client, &head).await,
                _ => rest::respond(&port, &client, &head, &parameters, body).await,
            },
            Err(error) => error_response(&error),
        }
    };
    for (name, value) in HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

/// The response for a client that may not use the port.
async fn check_sender(port: &Port, client: &Client, head: &Parts) -> Option<Response> {
    if let Some(error) = client.permit.refusal() {
        let is_closed = matches!(error, AccessError::Network(_));
        let status = if is_closed { StatusCode::FORBIDDEN } else { StatusCode::TOO_MANY_REQUESTS };
        return Some(refusal(status, &error.to_string()));
    }
    let place = if is_forwarded(&head.headers) {
        ClientPlace::Elsewhere
    } else {
        ClientPlace::of(client.address.ip())
    };
    if let Err(error) = port.server.context.logins.admit(place).await {
        return Some(refusal(StatusCode::FORBIDDEN, &error.to_string()));
    }
    if let Err(error) = check_host(head.version, &head.headers) {
        return Some(refusal(StatusCode::BAD_REQUEST, &error.to_string()));
    }
    let reason = port.options.is_emulator.then(|| emulator::refusal(head, &port.options)).flatten()?;
    Some(refusal(StatusCode::FORBIDDEN, reason))
}

/// Sets the host and the namespace of a client.
async fn locate(port: &Port, client: &mut Client, head: &Parts) -> Result<Parameters, TreeError> {
    let parameters = Parameters::parse(head.uri.query().unwrap_or_default())?;
    let host = called(head);
    let name = host.as_ref().map_or("", |host| host.host());
    let may_create = port.options.is_emulator || head.uri.path() == RULES_PATH && head.method != Method::GET;
    client.namespace = namespace::resolve(&port.trees, name, parameters.get("ns"), may_create).await?;
    client.host = host.map(|host| host.to_string()).unwrap_or_default();
    Ok(parameters)
}

fn preflight(head: &Parts) -> Response {
    let headers = [(ACCESS_CONTROL_ALLOW_METHODS, rest::METHODS), (ACCESS_CONTROL_MAX_AGE, "3600")];
    let mut response = (StatusCode::NO_CONTENT, headers).into_response();
    if let Some(wanted) = head.headers.get(ACCESS_CONTROL_REQUEST_HEADERS) {
        response.headers_mut().insert(ACCESS_CONTROL_ALLOW_HEADERS, wanted.clone());
    }
    response
}

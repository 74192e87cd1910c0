//! The requests of a build with GraphQL.

mod failure;
mod runner;
mod socket;
mod subscription;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{FromRequestParts, Request as HttpRequest, State};
use axum::http::header::{ALLOW, CACHE_CONTROL, CONTENT_TYPE, UPGRADE};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_datum::{Datum, Text};
use photondb_graphql::limits::REQUEST_BYTES_MAX;
use photondb_graphql::{OperationKind, Request, parse_json};

use self::failure::Failure;
use self::runner::{Prepared, Runner};
use super::refusal;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};
use crate::idempotency_header::with_key;
use crate::{body, negotiation};

const JSON: &str = "application/json";
/// The media type whose status shows whether an operation has run.
const GRAPHQL_JSON: &str = "application/graphql-response+json";

pub(super) async fn get(State(shared): State<Arc<Shared>>, mut parts: Parts) -> Response {
    let answering = async {
        if parts.headers.get(UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket")) {
            return socket::open(shared, parts).await;
        }
        let (runner, _) = identify(shared, &mut parts).await?;
        let QueryParameters::<BTreeMap<String, String>>(given) =
            QueryParameters::from_request_parts(&mut parts, &()).await?;
        let mut parameters = Vec::new();
        for (name, text) in given {
            let is_json = matches!(name.as_str(), "variables" | "extensions");
            if !text.is_empty() {
                parameters.push((name, if is_json { parse_json(text.as_bytes())? } else { text.into() }));
            }
        }
        answer(&runner, &parts, &Datum::object(parameters), None).await
    };
    answering.await.unwrap_or_else(refusal)
}

pub(super) async fn post(State(shared): State<Arc<Shared>>, request: HttpRequest) -> Response {
    let (mut parts, body) = request.into_parts();
    let answering = async {
        let (runner, key) = identify(shared, &mut parts).await?;
        let bytes = match runner.session.restricted_limits().map(|limits| limits.request_bytes_max) {
            Some(max) if max < REQUEST_BYTES_MAX => {
                body::read_within(&parts.headers, body, Some(max)).await?
            }
            _ => body::read_at_most(&parts.headers, body, REQUEST_BYTES_MAX).await?,
        };
        body::check_json(&parts.headers)?;
        answer(&runner, &parts, &runner.parse(bytes).await?, key).await
    };
    answering.await.unwrap_or_else(refusal)
}

/// Returns the runner for the user of a request, and its idempotency key.
async fn identify(shared: Arc<Shared>, parts: &mut Parts) -> Result<(Runner, Option<Text>), HttpError> {
    let caller = Caller::from_request_parts(parts, &shared).await?;
    let session = caller.session(&shared);
    Ok((Runner { shared, session, database: database(parts).await? }, caller.idempotency_key))
}

async fn database(parts: &mut Parts) -> Result<Arc<str>, HttpError> {
    Ok(PathParameters::<String>::from_request_parts(parts, &()).await?.0.into())
}

async fn answer(
    runner: &Runner,
    parts: &Parts,
    parameters: &Datum,
    key: Option<Text>,
) -> Result<Response, HttpError> {
    let is_strict = negotiation::preferred(&parts.headers, &[JSON, GRAPHQL_JSON]) == GRAPHQL_JSON;
    let mut response = match runner.prepare(&Request::read(parameters)?).await {
        Err(failure) => failure.into_response(is_strict),
        Ok(prepared) => match prepared.kind {
            OperationKind::Subscription(_) => {
                let message = "A subscription needs a WebSocket at this path, with the subprotocol graphql-transport-ws.";
                Failure::from(HttpError::bad_request(message)).into_response(is_strict)
            }
            OperationKind::Mutation if parts.method != Method::POST => {
                let error =
                    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, "BadRequest", "A mutation needs POST.");
                ([(ALLOW, "POST")], refusal(error)).into_response()
            }
            _ => {
                let query = with_key(prepared.query, key.as_ref())?;
                match runner.execute(Prepared { query, ..prepared }).await {
                    Ok(json) => Response::new(json.into()),
                    Err(failure) => failure.into_response(is_strict),
                }
            }
        },
    };
    let media_type = if is_strict {
        "application/graphql-response+json; charset=utf-8"
    } else {
        "application/json; charset=utf-8"
    };
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Ok(response)
}

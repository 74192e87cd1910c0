//! `POST /api/databases/DB/hooks/FUNCTION`: the webhooks of other services, as calls of a stored function.
//!
//! The function gets the bytes that the sender has signed, and checks the signature itself. The route grants nothing: it is
//! a `call` with the rights of the request's login, usually those of a visitor.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{FromRequestParts, Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::{IntoResponse, Response};
use backon::{ExponentialBuilder, Retryable};
use photondb_datum::{Datum, json, pseudo};
use photondb_reql::{Ast, Reason, ReqlError, TermType};
use photondb_server::protocol::{ClientQuery, QueryAnswer};
use serde::Deserialize;
use tokio::time::sleep;

use crate::body;
use crate::caller::{CSRF_HEADER, Caller};
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::{PathParameters, QueryParameters};

/// Other writers never wait for a visitor, so calls that change the same row can keep undoing each other. Many senders do not
/// repeat a request, and most wait for ten seconds.
const PAUSES_AFTER_CONFLICTS: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(10))
    .with_max_delay(Duration::from_millis(500))
    .with_max_times(12)
    .with_jitter();

/// Other parameters are ignored, because senders add their own.
#[derive(Deserialize)]
pub(crate) struct Parameters {
    key: Option<String>,
}

pub(crate) async fn receive(
    State(shared): State<Arc<Shared>>,
    PathParameters((database, function)): PathParameters<(String, String)>,
    QueryParameters(Parameters { key }): QueryParameters<Parameters>,
    request: Request,
) -> Result<Response, HttpError> {
    let (mut parts, content) = request.into_parts();
    let mut headers = parts.headers.clone();
    let caller = match key {
        Some(key) => visitor(&shared, parts, &key).await?,
        None => {
            // The owner of the function must not learn the caller's credentials.
            headers.remove(AUTHORIZATION);
            Caller::from_request_parts(&mut parts, &shared).await?
        }
    };
    headers.remove(COOKIE);
    headers.remove(CSRF_HEADER);

    let session = caller.session(&shared);
    let limits = session.restricted_limits();

    // The call has the body in Base64, and must fit into a request together with the headers.
    let bytes_max = limits.map(|limits| limits.request_bytes_max / 3 * 2);
    let content = body::read_within(&headers, content, bytes_max).await?;

    let attempt = || async {
        let name = format!("{database}.{function}");
        let content = content.clone();
        let headers = headers.clone();
        let encode = move || call(name, content, &headers);
        session.run(shared.context.on_worker(session.principal(), limits, encode).await??).await
    };
    let repeated =
        attempt.retry(PAUSES_AFTER_CONFLICTS).sleep(sleep).when(|error| error.reason == Reason::Conflict);

    let result = match repeated.await?.answer {
        QueryAnswer::Atom(result) => result,
        QueryAnswer::Rows(..) | QueryAnswer::Feed(_) => {
            return Err(ReqlError::internal("A call has no value.").into());
        }
    };
    let text = json::to_string(&result).map_err(|error| ReqlError::internal(error.to_string()))?;
    Ok(([(CONTENT_TYPE, "application/json")], text).into_response())
}

/// Most senders can only be given a URL. That gets into logs, so it may only have a key that can be published.
async fn visitor(shared: &Arc<Shared>, mut parts: Parts, key: &str) -> Result<Caller, HttpError> {
    let credential = HeaderValue::try_from(format!("Bearer {key}"));
    let credential = credential.map_err(|_| HttpError::unauthorized("The key is not valid."))?;
    parts.headers = HeaderMap::from_iter([(AUTHORIZATION, credential)]);

    let caller = Caller::from_request_parts(&mut parts, shared).await?;
    if caller.principal().uid().is_some() {
        return Err(HttpError::forbidden(
            "A URL can only have a key of the user `app` without `auth`, which is no secret.",
        ));
    }
    Ok(caller)
}

fn call(function: String, content: Bytes, headers: &HeaderMap) -> Result<ClientQuery, ReqlError> {
    // A header of this name would turn the object into another type.
    let names = headers.keys().filter(|name| name.as_str() != pseudo::REQL_TYPE);
    let fields = names.map(|name| {
        let values: Vec<_> =
            headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes())).collect();
        (name.as_str(), Datum::string(values.join(", ")))
    });

    let mut ast = Ast::default();
    let arguments = [Datum::string(function), Datum::array([Datum::Binary(content), Datum::object(fields)])];
    let arguments = arguments.into_iter().map(|argument| ast.add_constant(argument)).collect();
    let root = ast.add_term(TermType::Call, arguments, Default::default());
    ast.set_root(root);
    ClientQuery::with_options(ast, [], false, None)
}

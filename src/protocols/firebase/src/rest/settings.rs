//! The routes that name no node: rules, tokens, and the link to the admin interface.

use axum::body::Body;
use axum::http::StatusCode;
use axum::http::uri::Authority;
use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use photondb_datum::Datum;
use photondb_tree::rules::{Rules, Warning};

use super::request::{Output, flag, invalid};
use super::response::{quoted, refusal};
use super::work;
use crate::TreeError;
use crate::limits::{INLINE_BYTES_MAX, SETTINGS_BYTES_MAX};
use crate::parameters::Parameters;
use crate::port::{Client, Port};
use crate::service::Caller;

const NOT_IN_NAMESPACES: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

pub(super) async fn rules(
    caller: &Caller,
    parameters: &Parameters,
    output: &Output,
) -> Result<Response, TreeError> {
    let mut text = caller.rules().await?;
    if parameters.get("format").is_some() {
        let strict =
            work::run(caller, false, move || Rules::parse(&text).map(|rules| rules.strict_text())).await?;
        text =
            strict.map_err(|error| TreeError::Internal(format!("The stored rules are invalid: {error}")))?;
    }
    Ok(output.respond(StatusCode::OK, None, || text))
}

pub(super) async fn set_rules(
    caller: &Caller,
    parameters: &Parameters,
    output: &Output,
    body: &mut Body,
) -> Result<Response, TreeError> {
    let is_dry_run = flag(parameters, "dryRun")?;
    if !caller.is_administrator() {
        return Err(TreeError::Denied);
    }
    let bytes = work::read(caller, body, SETTINGS_BYTES_MAX).await?;
    let text = str::from_utf8(&bytes).map_err(|_| invalid("The rules are not valid UTF-8."))?;
    let warnings = caller.set_rules(text, is_dry_run).await?;
    let describe = |Warning { message, line, column }| quoted(&format!("{line}:{column}: {message}"));
    let warnings: Vec<String> = warnings.into_iter().map(describe).collect();
    Ok(output.respond(StatusCode::OK, None, || match warnings.is_empty() {
        true => r#"{"status":"ok"}"#.to_owned(),
        false => format!(r#"{{"status":"ok","warnings":[{}]}}"#, warnings.join(",")),
    }))
}

pub(super) async fn token(caller: &Caller, output: &Output, body: &mut Body) -> Result<Response, TreeError> {
    let user = work::parse_object(&work::read(caller, body, INLINE_BYTES_MAX).await?)?;
    let (Some(Datum::String(uid)), email @ (Datum::Null | Datum::String(_))) =
        (user.get("uid"), user.get("email").unwrap_or(Datum::Null))
    else {
        return Err(invalid("Expected an object with the string uid, and optionally the string email."));
    };
    let grants_nothing = |value: &Datum| match value {
        Datum::Array(items) => items.is_empty(),
        other => matches!(other, Datum::Null | Datum::Bool(false)),
    };
    let mut names = user.as_object().into_iter().flat_map(|fields| fields.keys());
    if names
        .any(|name| !matches!(name.as_str(), "uid" | "email") && !user.get(&name).iter().all(grants_nothing))
    {
        return Err(invalid(
            "This token can only have a uid and an email. For roles, admin or other claims, use an account with claims.",
        ));
    }
    let token = caller.mint_token(&uid, email.as_str()).await?;
    Ok(output.respond(StatusCode::OK, None, || format!("{{\"token\":{}}}", quoted(&token))))
}

/// The HTTP port has the same certificate, so it has the same scheme.
pub(super) fn page(port: &Port, client: &Client) -> Response {
    let Some(http_port) = port.server.context.process.listeners.read().http_port else {
        return refusal(StatusCode::NOT_FOUND, "The admin interface of this server is switched off.");
    };
    let host = client.host.parse::<Authority>();
    let host = host.as_ref().map_or("localhost", Authority::host);
    let scheme = if client.is_secure { "https" } else { "http" };
    let namespace = utf8_percent_encode(&client.namespace, NOT_IN_NAMESPACES);
    Redirect::temporary(&format!("{scheme}://{host}:{http_port}/_admin/#/trees/{namespace}")).into_response()
}

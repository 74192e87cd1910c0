//! The messages that the WebSockets of SQL receive.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::error::HttpError;
use crate::limits::{QUERIES_PER_SOCKET_MAX, SUBSCRIPTION_ID_BYTES_MAX};

/// A message of a client.
pub(super) enum ClientMessage {
    /// Without a token, the client is the user that the request for the socket has.
    Authenticate(Option<String>),
    /// The ids and the JSON objects of subscriptions.
    Subscribe(Vec<(Arc<str>, String)>),
    NextBatch(String),
    Unsubscribe(String),
    /// It is answered if it has an id.
    Ping(Option<u64>),
}

#[derive(Deserialize)]
struct Fields<'a> {
    #[serde(rename = "type")]
    kind: Option<String>,
    method: Option<String>,
    token: Option<String>,
    #[serde(borrow)]
    subscription: Option<&'a RawValue>,
    #[serde(borrow)]
    subscriptions: Option<Vec<&'a RawValue>>,
    #[serde(alias = "query_id")]
    subscription_id: Option<String>,
    id: Option<u64>,
}

#[derive(Deserialize)]
struct SubscriptionId {
    #[serde(alias = "query_id")]
    id: String,
}

impl ClientMessage {
    pub(super) fn parse(text: &str) -> Result<Self, HttpError> {
        let fields: Fields<'_> = serde_json::from_str(text).map_err(invalid)?;
        let id = || required(fields.subscription_id, "subscription_id");
        match (fields.kind.as_deref(), fields.subscriptions) {
            (None | Some("subscribe"), Some(list)) if list.len() > QUERIES_PER_SOCKET_MAX => {
                Err(invalid(format!("it has more than {QUERIES_PER_SOCKET_MAX} subscriptions")))
            }
            (None | Some("subscribe"), Some(list)) => {
                list.into_iter().map(subscription).collect::<Result<_, _>>().map(Self::Subscribe)
            }
            (Some("subscribe"), None) => {
                Ok(Self::Subscribe(vec![subscription(required(fields.subscription, "subscription")?)?]))
            }
            (Some("authenticate"), _) => match fields.method.as_deref() {
                None | Some("jwt") => Ok(Self::Authenticate(Some(required(fields.token, "token")?))),
                Some("request") => Ok(Self::Authenticate(None)),
                Some(_) => Err(invalid("`method` must be `jwt` or `request`")),
            },
            (Some("next_batch"), _) => id().map(Self::NextBatch),
            (Some("unsubscribe"), _) => id().map(Self::Unsubscribe),
            (Some("ping"), _) => Ok(Self::Ping(fields.id)),
            _ => Err(invalid(
                "`type` must be `authenticate`, `subscribe`, `next_batch`, `unsubscribe` or `ping`",
            )),
        }
    }
}

fn subscription(json: &RawValue) -> Result<(Arc<str>, String), HttpError> {
    let SubscriptionId { id } = serde_json::from_str(json.get()).map_err(invalid)?;
    if id.is_empty() || id.len() > SUBSCRIPTION_ID_BYTES_MAX || id.contains(char::is_control) {
        return Err(invalid(format!(
            "an id has 1 to {SUBSCRIPTION_ID_BYTES_MAX} bytes, and no control characters"
        )));
    }
    Ok((id.into(), json.get().to_owned()))
}

fn required<T>(value: Option<T>, name: &str) -> Result<T, HttpError> {
    value.ok_or_else(|| invalid(format!("`{name}` is missing")))
}

fn invalid(reason: impl std::fmt::Display) -> HttpError {
    HttpError::bad_request(format!("The message is invalid: {reason}."))
}

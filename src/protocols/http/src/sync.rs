//! `/api/sync`: the WebSocket of replicas. It passes their messages to [`photondb_server::sync`].

use std::sync::Arc;

use axum::extract::State;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::ws::{WebSocketUpgrade, close_code};
use axum::http::request::Parts;
use axum::response::Response;
use photondb_server::sync::{SyncOutput, SyncRequest, serve};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{self, Sender};

use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::live::ClientMessage;
use crate::socket::{Client, End, FirstMessage, Protocol, own_login};

/// A replica has at most one `push` and one `follow` without an answer.
const REQUESTS_MAX: usize = 2;

pub(crate) async fn open(
    State(shared): State<Arc<Shared>>,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
    parts: Parts,
) -> Result<Response, HttpError> {
    let request = own_login::request(shared, parts).await?;
    let bytes_max = request.bytes_max;
    Ok(request.accept(upgrade, move |client, out| {
        let (requests, received) = mpsc::channel(REQUESTS_MAX);
        tokio::spawn(serve(client.session.clone(), bytes_max, received, out));
        Connection { requests }
    }))
}

struct Connection {
    requests: Sender<SyncRequest>,
}

impl Protocol for Connection {
    type Outgoing = SyncOutput;

    const LOGIN_MESSAGE: &'static str = own_login::MESSAGE;

    fn read_first(text: &str) -> FirstMessage {
        own_login::read_first(text)
    }

    fn accepted(client: &Client) -> String {
        own_login::accepted(client)
    }

    async fn receive(&mut self, client: &mut Client, text: &str) -> Result<Vec<String>, End> {
        match own_login::read_short(text) {
            Some(ClientMessage::Auth(token)) => {
                client.renew(&token).await?;
                Ok(vec![Self::accepted(client)])
            }
            Some(ClientMessage::Ping) => Ok(vec![r#"{"type":"pong"}"#.to_owned()]),
            _ => {
                client.check_login()?;
                match self
                    .requests
                    .try_send(SyncRequest { session: client.session.clone(), text: text.to_owned() })
                {
                    Err(TrySendError::Full(_)) => {
                        Err(End::Ours(close_code::POLICY, "Too many messages wait for an answer."))
                    }
                    Ok(()) | Err(TrySendError::Closed(_)) => Ok(Vec::new()),
                }
            }
        }
    }

    fn deliver(&mut self, _client: &Client, output: SyncOutput) -> Result<Vec<String>, End> {
        match output {
            SyncOutput::Message(text) => Ok(vec![text]),
            SyncOutput::End => Err(End::Ours(close_code::AGAIN, "The last message has the reason.")),
        }
    }
}

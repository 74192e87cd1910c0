//! `/api/sync`: the WebSocket of replicas. It passes their messages to [`photondb_server::sync`].

use std::sync::Arc;

use axum::extract::State;
use axum::extract::ws::close_code;
use axum::http::request::Parts;
use axum::response::Response;
use photondb_server::sync::{SyncRequest, serve};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::mpsc::{self, Sender};

use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::live::ClientMessage;
use crate::socket::{Client, End, FirstMessage, Protocol, Started, Upgrade, own_login};

/// A replica has at most one `push` and one `follow` without an answer.
const REQUESTS_MAX: usize = 2;

pub(crate) async fn open(State(shared): State<Arc<Shared>>, mut parts: Parts) -> Result<Response, HttpError> {
    let upgrade = Upgrade::of(&mut parts).await;
    let request = own_login::request(shared, parts).await?;
    let bytes_max = request.bytes_max;
    Ok(request.accept(upgrade, move |client, started| {
        let (requests, received) = mpsc::channel(REQUESTS_MAX);
        started.add(|_| serve(client.session.clone(), bytes_max, received, client.out.clone()));
        Connection { requests }
    }))
}

struct Connection {
    requests: Sender<SyncRequest>,
}

impl Protocol for Connection {
    type Ended = ();

    const LOGIN_MESSAGE: &'static str = own_login::MESSAGE;

    fn read_first(text: &str) -> FirstMessage {
        own_login::read_first(text)
    }

    fn accepted(client: &Client) -> String {
        own_login::accepted(client)
    }

    async fn receive(&mut self, client: &mut Client, text: &str, _: &mut Started<()>) -> Result<(), End> {
        match own_login::read_short(text) {
            Some(ClientMessage::Auth(token)) => {
                client.renew(&token).await?;
                client.out.push([Self::accepted(client)]);
            }
            Some(ClientMessage::Ping) => client.out.push([r#"{"type":"pong"}"#.to_owned()]),
            _ => {
                client.check_login()?;
                let request = SyncRequest { session: client.session.clone(), text: text.to_owned() };
                if let Err(TrySendError::Full(_)) = self.requests.try_send(request) {
                    return Err(End::Ours(close_code::POLICY, "Too many messages wait for an answer."));
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, _client: &Client, (): ()) -> Result<(), End> {
        Err(End::Ours(close_code::AGAIN, "The last message has the reason."))
    }
}

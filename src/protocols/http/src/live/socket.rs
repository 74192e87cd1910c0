//! The WebSocket for queries and changefeeds.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use axum::extract::State;
use axum::extract::ws::close_code;
use axum::http::request::Parts;
use axum::response::Response;
use futures_util::future::AbortHandle;
use photondb_server::access::request_too_large;
use photondb_server::limits::INLINE_QUERY_BYTES_MAX;
use tokio::sync::Semaphore;

use super::message::{self, ClientMessage, QueryMessage, TableMessage};
use super::socket_query::{Decoding, Ended, SocketQuery};
use super::table_request::TableRequest;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{QUERIES_PER_SOCKET_MAX, SOCKET_REQUESTS_MAX};
use crate::socket::{Client, End, FirstMessage, NEW_PASSWORD, Protocol, Started, Upgrade, own_login};

/// `/api/ws`
pub(crate) async fn open(State(shared): State<Arc<Shared>>, mut parts: Parts) -> Result<Response, HttpError> {
    let upgrade = Upgrade::of(&mut parts).await;
    let request = own_login::request(shared, parts).await?;
    Ok(request.accept(upgrade, |_, _| Connection { queries: HashMap::new() }))
}

/// The state of one WebSocket. Feeds that it has not cancelled are kept for a while after it.
struct Connection {
    /// The queries by the client's ids.
    queries: HashMap<u64, Running>,
}

struct Running {
    cancel: AbortHandle,
    /// Counts the requests for more rows. A feed drops it.
    requests: Weak<Semaphore>,
}

impl Protocol for Connection {
    type Ended = Ended;

    const LOGIN_MESSAGE: &'static str = own_login::MESSAGE;
    const PASSWORD_CLOSE_CODE: u16 = close_code::POLICY;

    fn read_first(text: &str) -> FirstMessage {
        own_login::read_first(text)
    }

    fn accepted(client: &Client) -> String {
        own_login::accepted(client)
    }

    async fn receive(
        &mut self,
        client: &mut Client,
        text: &str,
        started: &mut Started<Ended>,
    ) -> Result<(), End> {
        let answer = match ClientMessage::parse(text) {
            Err(error) => Some(message::error(None, &error)),
            Ok(ClientMessage::Auth(token)) => {
                client.renew(&token).await?;
                Some(Self::accepted(client))
            }
            Ok(ClientMessage::Ping) => Some("{\"type\":\"pong\"}".to_owned()),
            Ok(ClientMessage::More(id)) => {
                self.request_more(id).err().map(|error| message::error(Some(id), &error))
            }
            Ok(ClientMessage::Cancel(id)) => self.queries.remove(&id).map(|query| {
                query.cancel.abort();
                message::done(id)
            }),
            Ok(ClientMessage::Describe(message)) => {
                self.start_for_table(client, message, TableRequest::describe, started)
            }
            Ok(ClientMessage::Presence(message)) => {
                self.start_for_table(client, message, TableRequest::attend, started)
            }
            Ok(ClientMessage::Query(query)) => {
                let id = query.id;
                self.start(client, query, text.len(), started)
                    .await
                    .err()
                    .map(|error| message::error(Some(id), &error))
            }
        };
        client.out.push(answer);
        Ok(())
    }

    fn finish(&mut self, client: &Client, Ended { id, last_message }: Ended) -> Result<(), End> {
        if self.queries.remove(&id).is_some() {
            client.out.push([last_message]);
        }
        Ok(())
    }

    fn cancel(&mut self) {
        self.queries.values().for_each(|query| query.cancel.abort());
    }
}

impl Connection {
    async fn start(
        &mut self,
        client: &mut Client,
        QueryMessage { id, request, resume, restart }: QueryMessage,
        bytes: usize,
        started: &mut Started<Ended>,
    ) -> Result<(), HttpError> {
        self.admit(client, id)?;
        let limits = client.session.restricted_limits();
        if let Some(bytes_max) = limits.map(|limits| limits.request_bytes_max).filter(|max| bytes > *max) {
            return Err(HttpError::too_large(request_too_large(bytes_max).message));
        }

        let decoding = if bytes > INLINE_QUERY_BYTES_MAX {
            Decoding::OnWorker(request)
        } else {
            Decoding::Done(Box::new(request.prepare(&client.shared.context.parse_budget().within(limits))?))
        };
        if matches!(&decoding, Decoding::Done(prepared) if prepared.query.has_changes()) {
            client.wait_to_join().await;
        }

        let requests = Arc::new(Semaphore::new(0));
        let requested = Arc::downgrade(&requests);
        let cancel = started.add(|cancel| {
            let query = SocketQuery {
                id,
                shared: Arc::clone(&client.shared),
                session: client.session.clone(),
                out: client.out.clone(),
                requests,
                cancel: cancel.clone(),
                resume,
                restart,
            };
            query.run(decoding)
        });
        self.queries.insert(id, Running { cancel, requests: requested });
        Ok(())
    }

    /// Returns the error message if the request is refused at once.
    fn start_for_table<F: Future<Output = Result<(), HttpError>> + Send + 'static>(
        &mut self,
        client: &Client,
        message: TableMessage,
        answer: fn(TableRequest) -> F,
        started: &mut Started<Ended>,
    ) -> Option<String> {
        let id = message.id;
        if let Err(error) = self.admit(client, id) {
            return Some(message::error(Some(id), &error));
        }

        let answering =
            answer(TableRequest { message, session: client.session.clone(), out: client.out.clone() });
        let cancel = started.add(|_| async move { Ended::with(id, answering.await) });
        self.queries.insert(id, Running { cancel, requests: Weak::new() });
        None
    }

    /// Fails unless the client may begin another request with this id.
    fn admit(&self, client: &Client, id: u64) -> Result<(), HttpError> {
        if self.queries.contains_key(&id) {
            return Err(HttpError::bad_request(format!("A query with the id {id} is already open.")));
        }
        if self.queries.len() >= QUERIES_PER_SOCKET_MAX {
            return Err(HttpError::bad_request(format!(
                "Too many queries are open (over {QUERIES_PER_SOCKET_MAX})."
            )));
        }
        if client.shared.has_new_password(client.session.identity()) {
            return Err(HttpError::unauthorized(NEW_PASSWORD));
        }
        Ok(())
    }

    /// Asks a query for its next rows. Requests for a query that has just ended are ignored.
    fn request_more(&self, id: u64) -> Result<(), HttpError> {
        let Some(requests) = self.queries.get(&id).and_then(|query| query.requests.upgrade()) else {
            return Ok(());
        };
        if requests.available_permits() >= SOCKET_REQUESTS_MAX {
            let why = format!("Too many requests for one query are waiting (over {SOCKET_REQUESTS_MAX}).");
            return Err(HttpError::bad_request(why));
        }
        requests.add_permits(1);
        Ok(())
    }
}

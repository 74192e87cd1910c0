//! A subscription of the command line: one endless result, whose parts the client asks for.

use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;

use photondb_server::protocol::{ClientSession, MessageQueue};
use photondb_server::sql_text::{SqlForm, SqlSubscriber};
use photondb_sql_value::Error;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::text::json::{Failure, write_with_array};

/// A running subscription. Dropping it ends it.
pub(in crate::text) struct PolledSubscription {
    messages: MessageQueue,
    task: JoinSet<Result<Infallible, Failure>>,
    as_text: bool,
}

/// A message in the form of `/ws`.
#[derive(Deserialize)]
struct Message<'a> {
    #[serde(borrow, rename = "type")]
    kind: &'a RawValue,
    data: &'a RawValue,
}

impl PolledSubscription {
    pub(in crate::text) fn start(client: ClientSession, definition: String, as_text: bool) -> Self {
        let messages = MessageQueue::default();
        let subscriber = SqlSubscriber {
            form: SqlForm::Unversioned,
            connection_id: Uuid::new_v4().simple().to_string().into(),
            id: "shell".into(),
            number: 1,
            definition,
            next_batch: Arc::default(),
            workers: Arc::new(Semaphore::new(1)),
            out: messages.clone(),
        };
        let mut task = JoinSet::new();
        task.spawn(super::run(client, subscriber));
        Self { messages, task, as_text }
    }

    /// Waits for the next part of the result. The first one follows the start at once, even without rows.
    pub(in crate::text) async fn next_part(&mut self) -> Result<Vec<u8>, Failure> {
        let texts = tokio::select! {
            biased;
            texts = poll_fn(|context| self.messages.poll_take(context)) => texts,
            ended = self.task.join_next() => match (self.messages.take(), ended) {
                (None, Some(Ok(Err(failure)))) => return Err(failure),
                // Its last messages come first.
                (Some(texts), Some(Ok(ended))) => {
                    self.task.spawn(async { ended });
                    texts
                }
                _ => return Err(Error::internal("the subscription has crashed").into()),
            },
        };
        let mut rows = Vec::with_capacity(texts.len());
        for text in &texts {
            let Message { kind, data } =
                serde_json::from_str(text).map_err(|error| Error::internal(error.to_string()))?;
            rows.push(match self.as_text {
                true => format!("[{kind},{}]", json!(data.get())),
                false => format!("[{kind},{data}]"),
            });
        }
        let fields = json!({
            "schema": [{ "name": "change", "data_type": "text" }, { "name": "row", "data_type": "json" }],
            "row_count": rows.len(),
            "is_partial": true,
        });
        let mut part = Vec::new();
        write_with_array(&fields, "rows", rows.join(",").as_bytes(), &mut part);
        Ok(part)
    }
}

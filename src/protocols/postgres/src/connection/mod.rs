//! A connection after its login: the loop over its messages, and simple queries.

mod copy;
mod extended;
mod portals;
mod results;

use std::collections::HashSet;
use std::convert::Infallible;
use std::pin::pin;
use std::time::Instant;

use photondb_postgres_wire::messages::response::{
    self, EmptyQueryResponse, NotificationResponse, ReadyForQuery,
};
use photondb_postgres_wire::messages::startup::{BackendKeyData, ParameterStatus, SecretKey};
use photondb_postgres_wire::{Formats, Frame, Request, Severity};
use photondb_server::metrics::QueryKind;
use photondb_span::{Span, is_on, parent_in_comment};
use photondb_sql_session::{Settings, SqlSession, TransactionStatus};
use photondb_sql_value::{Error, SqlState};
use tokio::task::coop::consume_budget;
use tokio::time::timeout;

use self::portals::Portals;
use self::results::{Progress, describe_columns};
use crate::cancellation::CancelKey;
use crate::failure::{Failure, Outcome};
use crate::limits::MESSAGE_BYTES_MAX;
use crate::listener::Port;
use crate::opening::Client;
use crate::transport::Transport;

pub(crate) struct Connection<'a> {
    port: &'a Port,
    client: &'a Client,
    transport: &'a mut Transport,
    session: SqlSession,
    portals: Portals,
    /// The names of prepared statements without a command. The session keeps all others.
    empty_statements: HashSet<String>,
    /// The settings that were reported to the client.
    reported: Option<Settings>,
    /// When the current message or statement began.
    began: Instant,
}

impl<'a> Connection<'a> {
    pub(crate) fn new(
        port: &'a Port,
        client: &'a Client,
        transport: &'a mut Transport,
        session: SqlSession,
    ) -> Self {
        Self {
            port,
            client,
            transport,
            session,
            portals: Portals::default(),
            empty_statements: HashSet::new(),
            reported: None,
            began: Instant::now(),
        }
    }

    /// Serves the client, and returns why the connection ends.
    pub(crate) async fn serve(mut self) -> Failure {
        let registration =
            self.port.cancel_keys.register(self.session.process_id(), self.session.canceller());
        let Err(end) = self.answer_all(registration.key).await;
        end
    }

    async fn answer_all(&mut self, key: CancelKey) -> Outcome<Infallible> {
        self.report_settings()?;
        self.transport.output.send(&BackendKeyData::new(key.process_id, SecretKey::I32(key.secret)))?;
        self.announce_ready()?;
        let mut skips_to_sync = false;
        loop {
            let frame = self.receive().await?;
            if skips_to_sync && !matches!(frame.tag, b'S' | b'X') {
                continue;
            }
            let ends_round_trip = matches!(frame.tag, b'Q' | b'S' | b'F');
            self.began = Instant::now();
            let outcome = self.answer(frame).await;
            skips_to_sync = outcome.is_err() && !ends_round_trip;
            self.report(outcome)?;
            if ends_round_trip {
                self.portals.end_round_trip(self.session.status());
                let outcome = self.transport.watch(pin!(self.session.sync())).await;
                self.report(outcome)?;
                self.announce_ready()?;
            }
            if self.transport.is_full() {
                self.transport.flush().await?;
            }
        }
    }

    fn message_bytes_max(&self) -> usize {
        self.session.message_bytes_max().map_or(MESSAGE_BYTES_MAX, |bytes| bytes.min(MESSAGE_BYTES_MAX))
    }

    async fn receive(&mut self) -> Outcome<Frame> {
        // A long pipeline must not keep other connections from this thread.
        consume_budget().await;
        let Some(limit) = self.session.idle_timeout() else { return self.receive_or_notify().await };
        Box::pin(timeout(limit, self.receive_or_notify())).await.map_err(|_| {
            Failure::fatal(
                SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
                "the transaction was idle for too long",
            )
        })?
    }

    /// Waits for the next message, and sends notifications meanwhile.
    async fn receive_or_notify(&mut self) -> Outcome<Frame> {
        let bytes_max = self.message_bytes_max();
        loop {
            let notification = tokio::select! {
                biased;
                notification = self.session.next_notification() => notification.map_err(Failure::Fatal)?,
                frame = self.transport.receive(bytes_max) => return frame,
            };
            let message = NotificationResponse::new(
                notification.process_id,
                notification.channel,
                notification.payload,
            );
            self.transport.output.send(&message)?;
            if self.transport.is_full() {
                self.transport.flush().await?;
            }
        }
    }

    async fn answer(&mut self, frame: Frame) -> Outcome {
        match frame.into_request()? {
            Request::Query(text) => {
                let span = commented_span(&text);
                span.around(pin!(self.query(&text))).await
            }
            Request::Parse(parse) => self.parse(parse).await,
            Request::Bind(bind) => Ok(self.bind(bind)?),
            Request::Describe(target) => Ok(self.describe(&target)?),
            Request::Execute(execute) => self.execute(execute).await,
            Request::Close(target) => Ok(self.close(&target)?),
            Request::Flush if self.transport.is_sync_next() => Ok(()),
            Request::Flush => self.transport.flush().await,
            Request::Terminate => Err(Failure::Closed),
            // A client goes on sending until it sees that its copy has failed.
            Request::CopyData(_) | Request::CopyDone | Request::CopyFail(_) | Request::Sync => Ok(()),
        }
    }

    async fn query(&mut self, text: &str) -> Outcome {
        self.forget_statement("");
        self.portals.take("");
        let statements = self.transport.watch(pin!(self.session.parse(text))).await?;
        if statements.is_empty() {
            self.transport.output.send(&EmptyQueryResponse::new())?;
        }
        for (index, statement) in statements.iter().enumerate() {
            let is_last = index + 1 == statements.len();
            let reply = self.transport.watch(pin!(self.session.run(statement, is_last))).await?;
            let tag = match self.begin_reply(statement, reply).await? {
                Progress::Done(tag) => tag,
                Progress::Rows(mut rows) => {
                    let formats = Formats::default();
                    describe_columns(Some(rows.columns()), &formats, &mut self.transport.output)?;
                    self.send_rows(&mut rows, &formats, usize::MAX).await?;
                    rows.tag()
                }
            };
            if is_last {
                // The client must not get the tag if the commit fails.
                self.transport.watch(pin!(self.session.sync())).await?;
            } else {
                consume_budget().await;
                self.began = Instant::now();
            }
            self.send_notices()?;
            self.transport.output.complete(tag)?;
            if self.transport.is_full() {
                self.transport.flush().await?;
            }
        }
        Ok(())
    }

    /// Sends the notices and the error of a step. Fails only if the connection ends.
    fn report(&mut self, outcome: Outcome) -> Outcome {
        self.send_notices()?;
        let Err(Failure::Statement { error, context }) = outcome else { return outcome };
        self.session.fail();
        self.port.state.metrics.record(QueryKind::Error, self.began.elapsed());
        Ok(self.transport.output.report(Severity::Error, &error, context.as_deref())?)
    }

    fn send_notices(&mut self) -> Outcome {
        for notice in self.session.take_notices() {
            let severity = if notice.is_warning { Severity::Warning } else { Severity::Notice };
            self.transport.output.report(severity, &Error::new(notice.code, notice.message), None)?;
        }
        Ok(())
    }

    fn announce_ready(&mut self) -> Outcome {
        self.report_settings()?;
        Ok(self.transport.output.send(&ReadyForQuery::new(match self.session.status() {
            TransactionStatus::Idle => response::TransactionStatus::Idle,
            TransactionStatus::Open => response::TransactionStatus::Transaction,
            TransactionStatus::Failed => response::TransactionStatus::Error,
        }))?)
    }

    /// Reports the settings that have changed.
    fn report_settings(&mut self) -> Outcome {
        let settings = self.session.settings();
        if self.reported.as_ref() == Some(settings) {
            return Ok(());
        }
        let known = self.reported.replace(settings.clone()).map(|known| known.reported()).unwrap_or_default();
        for (name, value) in settings.reported().into_iter().filter(|setting| !known.contains(setting)) {
            if name == "application_name" {
                self.client.permit.set_name((!value.is_empty()).then_some(&value));
            }
            self.transport.output.send(&ParameterStatus::new(name.to_owned(), value))?;
        }
        Ok(())
    }
}

/// The parent for the statements of a text that name none themselves. Its comment may follow the last semicolon.
fn commented_span(text: &str) -> Span {
    if !is_on() {
        return Span::default();
    }
    parent_in_comment(text).map(Span::standing_for).unwrap_or_default()
}

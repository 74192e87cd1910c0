//! The stream of a connection with its buffers, and everything that can end a wait.

use std::future::{pending, poll_fn};
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use photondb_postgres_wire::{Frame, Output, Severity};
use photondb_server::BoxFuture;
use photondb_server::protocol::Stream;
use photondb_sql_session::Canceller;
use photondb_sql_value::Result;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Sleep, sleep};

use crate::failure::{Failure, Outcome};
use crate::limits::MESSAGE_BYTES_MAX;

/// Room that the input gets when it is nearly full, in bytes.
const READ_BYTES: usize = 16 << 10;
/// Room below which the input is nearly full, in bytes.
const READ_BYTES_MIN: usize = 2 << 10;
/// Size up to which input is read while a statement runs, in bytes.
const READ_AHEAD_BYTES_MAX: usize = 256 << 10;
/// Size from which replies are sent although more will follow, in bytes.
const SEND_BYTES: usize = 64 << 10;
/// Size above which the buffers of an idle connection are freed, in bytes.
const KEPT_BYTES_MAX: usize = 256 << 10;
/// Time that statements have after the end of the input, for clients that write and leave without waiting.
const DISCONNECT_GRACE: Duration = Duration::from_secs(1);

pub(crate) struct Transport {
    stream: Box<dyn Stream>,
    input: BytesMut,
    pub(crate) output: Output,
    /// Where the replies to the last Bind and its Describe begin and end in the output, until anything is sent.
    pub(crate) bind_replies: Option<std::ops::Range<usize>>,
    /// Present once the client has closed its direction.
    disconnect_grace: Option<Pin<Box<Sleep>>>,
    /// Completes when the server ends the connection.
    ending: BoxFuture<'static, Failure>,
    /// Present once there is a session.
    canceller: Option<Canceller>,
    /// Why the connection ends, once that is known.
    end: Option<Failure>,
    /// Whether TLS may hold written bytes back.
    needs_flush: bool,
    has_large_buffers: bool,
    /// The limit of the last message, which also limits the input that is read ahead.
    message_bytes_max: usize,
}

impl Transport {
    pub(crate) fn new(stream: Box<dyn Stream>) -> Self {
        Self {
            stream,
            input: BytesMut::new(),
            output: Output::default(),
            bind_replies: None,
            disconnect_grace: None,
            ending: Box::pin(pending()),
            canceller: None,
            end: None,
            needs_flush: false,
            has_large_buffers: false,
            message_bytes_max: MESSAGE_BYTES_MAX,
        }
    }

    /// Attaches a session. Every wait fails once `ending` has completed.
    pub(crate) fn attach(&mut self, canceller: Canceller, ending: BoxFuture<'static, Failure>) {
        self.canceller = Some(canceller);
        self.ending = ending;
    }

    /// Whether the next message has arrived, and is Sync.
    pub(crate) fn is_sync_next(&self) -> bool {
        self.input.starts_with(b"S\0\0\0\x04")
    }

    /// Returns the next message. Sends the replies if it has to wait for it.
    pub(crate) async fn receive(&mut self, bytes_max: usize) -> Outcome<Frame> {
        self.message_bytes_max = bytes_max;
        poll_fn(|context| {
            loop {
                if let Some(frame) = Frame::take(&mut self.input, bytes_max).map_err(Failure::Fatal)? {
                    return Poll::Ready(Ok(frame));
                }
                let is_sent = self.poll_send(context)?.is_ready();
                if self.disconnect_grace.is_some() {
                    return Poll::Ready(Err(Failure::Closed));
                }
                if self.has_large_buffers && is_sent && self.input.is_empty() {
                    self.input = BytesMut::new();
                    self.output = Output::default();
                    self.has_large_buffers = false;
                }
                self.check_end(context)?;
                ready!(self.poll_receive(context));
            }
        })
        .await
    }

    /// Reads what the client has sent, without waiting, unless the input has this size already.
    pub(crate) async fn read_arrived(&mut self, bytes_max: usize) {
        poll_fn(|context| {
            self.read_ahead(bytes_max, context);
            Poll::Ready(())
        })
        .await;
    }

    /// The content of the next message, if that has been read and is CopyData.
    pub(crate) fn take_copy_data(&mut self, bytes_max: usize) -> Outcome<Option<BytesMut>> {
        if self.input.first() != Some(&b'd') {
            return Ok(None);
        }
        Ok(Frame::take(&mut self.input, bytes_max).map_err(Failure::Fatal)?.map(|frame| frame.body))
    }

    /// Whether the replies must be sent before more are added.
    pub(crate) fn is_full(&self) -> bool {
        self.output.bytes.len() >= SEND_BYTES
    }

    /// Sends all replies. Keeps reading meanwhile, because some clients send a whole pipeline before they read.
    pub(crate) async fn flush(&mut self) -> Outcome {
        poll_fn(|context| {
            self.check_end(context)?;
            let sent = self.poll_send(context)?;
            if sent.is_pending() {
                self.read_ahead(self.message_bytes_max, context);
            }
            sent.map(Ok)
        })
        .await
    }

    /// Waits for work of the session, and cancels it if the connection ends. Work that still succeeds is reported.
    /// The caller pins it, because a future that is passed by value would be stored twice.
    pub(crate) async fn watch<T>(
        &mut self,
        mut work: Pin<&mut impl Future<Output = Result<T>>>,
    ) -> Outcome<T> {
        if let Some(end) = &self.end {
            return Err(end.clone());
        }
        let result = poll_fn(|context| {
            let result = work.as_mut().poll(context);
            if result.is_pending() && self.end.is_none() {
                self.read_ahead(READ_AHEAD_BYTES_MAX, context);
                if self.disconnect_grace.as_mut().is_some_and(|grace| grace.as_mut().poll(context).is_ready())
                {
                    self.end = Some(Failure::Closed);
                }
                if self.check_end(context).is_err()
                    && let Some(canceller) = &self.canceller
                {
                    canceller.cancel();
                }
            }
            result
        });
        result.await.map_err(|error| self.end.clone().unwrap_or_else(|| error.into()))
    }

    /// Sends the remaining replies and the reason for the end.
    pub(crate) async fn close(mut self, end: Failure) -> Outcome {
        if let Failure::Statement { error, .. } | Failure::Fatal(error) = &end {
            self.output.report(Severity::Fatal, error, None)?;
        }
        poll_fn(|context| self.poll_send(context)).await?;
        self.stream.shutdown().await?;
        // A socket that is closed with unread bytes is reset, and the client may lose the last reply.
        tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await?;
        Ok(())
    }

    fn check_end(&mut self, context: &mut Context<'_>) -> Outcome {
        if self.end.is_none()
            && let Poll::Ready(end) = self.ending.as_mut().poll(context)
        {
            self.end = Some(end);
        }
        self.end.clone().map_or(Ok(()), Err)
    }

    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.has_large_buffers |= self.output.bytes.capacity() > KEPT_BYTES_MAX;
        while !self.output.bytes.is_empty() {
            self.bind_replies = None;
            match ready!(Pin::new(&mut self.stream).poll_write(context, &self.output.bytes))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count if count == self.output.bytes.len() => self.output.bytes.clear(),
                count => self.output.bytes.advance(count),
            }
            self.needs_flush = true;
        }
        if self.needs_flush {
            ready!(Pin::new(&mut self.stream).poll_flush(context))?;
            self.needs_flush = false;
        }
        Poll::Ready(Ok(()))
    }

    fn read_ahead(&mut self, bytes_max: usize, context: &mut Context<'_>) {
        while self.input.len() < bytes_max
            && self.disconnect_grace.is_none()
            && self.poll_receive(context).is_ready()
        {}
    }

    /// Ready when the input has grown or ended.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.input.capacity() - self.input.len() < READ_BYTES_MIN {
            self.input.reserve(READ_BYTES);
            self.has_large_buffers |= self.input.capacity() > KEPT_BYTES_MAX;
        }
        if let Ok(0) | Err(_) = ready!(pin!(self.stream.read_buf(&mut self.input)).poll(context)) {
            self.disconnect_grace = Some(Box::pin(sleep(DISCONNECT_GRACE)));
        }
        Poll::Ready(())
    }
}

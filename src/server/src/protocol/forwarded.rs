//! Queries that another server runs. They pass the gateway as frames, like those of drivers, and share its retries.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Waker};

use bytes::{Bytes, BytesMut};
use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_datum::json::{ParseLimits, parse_exact};
use photondb_frames::{
    BinaryMark, Cause, QueryError, ResponseNote, ResponseType, Token, WITHDRAW, take_frame, write_frame,
};
use photondb_plan::feed::FeedKind;
use photondb_reql::{Backtrace, ErrorKind, Frame, Reason, ReqlError, final_error};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::time::timeout;

use super::cursor::RowBatch;
use super::listener::Stream;
use crate::handles::CANCEL_POLL;
use crate::metrics::ProtocolMetrics;

/// The request for the next rows of a query.
const CONTINUE: &[u8] = b"[2]";

/// A connection to the gateway, with one query at a time. Dropping it cancels that query.
pub(super) struct GatewayConnection {
    stream: Box<dyn Stream>,
    /// The part of the last request that has not been sent.
    unsent: BytesMut,
    received: BytesMut,
    token: u64,
    /// Whether the response to the last request is missing.
    is_in_flight: bool,
    /// Whether the last query has a term that writes.
    may_write: bool,
}

/// A successful response.
pub(super) struct Response {
    pub(super) rows: Vec<Datum>,
    /// Whether there is a single value instead of rows.
    pub(super) is_value: bool,
    pub(super) more: bool,
    /// The kind of the changefeed, if the query is one.
    pub(super) feed: Option<FeedKind>,
    pub(super) includes_states: bool,
    pub(super) profile: Option<Datum>,
}

impl GatewayConnection {
    pub(super) fn new(stream: Box<dyn Stream>) -> Self {
        Self {
            stream,
            unsent: BytesMut::new(),
            received: BytesMut::new(),
            token: 0,
            is_in_flight: false,
            may_write: false,
        }
    }

    /// Whether the last request has been answered.
    pub(super) fn is_idle(&self) -> bool {
        !self.is_in_flight
    }

    /// Whether the gateway has ended an idle connection, as it does when the row of a key changes.
    pub(super) fn is_closed(&mut self) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        Pin::new(&mut self.stream).poll_read(&mut context, &mut ReadBuf::new(&mut [0])).is_ready()
    }

    /// Starts a query in its wire form. The one before must have ended. `cancel` withdraws it unless a leader has it.
    pub(super) async fn start(
        &mut self,
        query: &[u8],
        may_write: bool,
        cancel: Option<&Cancel>,
    ) -> Result<Response, QueryError> {
        self.may_write = may_write;
        self.token += 1;
        let Some(cancel) = cancel else { return self.request(query).await };
        loop {
            if let Ok(response) = timeout(CANCEL_POLL, self.request(query)).await {
                return response;
            }
            if cancel.is_cancelled() {
                let mut frame = Vec::new();
                write_frame(Token(self.token), WITHDRAW, &mut frame);
                self.unsent.extend_from_slice(&frame);
            }
        }
    }

    async fn request(&mut self, request: &[u8]) -> Result<Response, QueryError> {
        match self.exchange(request).await {
            Ok(body) if BinaryMark::of(&body) == Some(BinaryMark::Reply) => {
                Ok(Response::binary(body.slice(1..)))
            }
            Ok(body) => Response::parse(&body),
            Err(error) => {
                tracing::debug!(%error, "the gateway has closed a connection");
                Err(final_error(ReqlError::stopping(), self.may_write).into())
            }
        }
    }

    /// Sends a request and waits for the response. If the future is dropped, the next call continues instead.
    async fn exchange(&mut self, request: &[u8]) -> io::Result<Bytes> {
        if !std::mem::replace(&mut self.is_in_flight, true) {
            let mut frame = Vec::new();
            if request != CONTINUE
                && let Some(mut parent) = photondb_span::current()
            {
                // The gateway is a part of this process, and adds no span.
                parent.is_remote = false;
                write_frame(Token(self.token), &parent.to_frame(), &mut frame);
            }
            write_frame(Token(self.token), request, &mut frame);
            self.unsent = Bytes::from(frame).into();
        }
        self.stream.write_all_buf(&mut self.unsent).await?;
        self.stream.flush().await?;
        // Idle connections keep no memory.
        self.unsent = BytesMut::new();
        loop {
            let frame = take_frame(&mut self.received, u32::MAX as usize);
            if let Some(frame) = frame.map_err(|_| io::ErrorKind::InvalidData)? {
                self.received = BytesMut::from(&self.received[..]);
                self.is_in_flight = false;
                return Ok(frame.body);
            }
            if self.stream.read_buf(&mut self.received).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The remaining rows or changes of a forwarded query.
pub(super) struct ForwardedCursor {
    /// `None` after the end.
    connection: Option<GatewayConnection>,
    /// Rows that have arrived and have not been returned.
    rows: Vec<Datum>,
    metrics: Arc<ProtocolMetrics>,
}

impl ForwardedCursor {
    pub(super) fn new(
        connection: Option<GatewayConnection>,
        rows: Vec<Datum>,
        metrics: Arc<ProtocolMetrics>,
    ) -> Self {
        Self { connection, rows, metrics }
    }

    /// Waits for the next rows, or the end. No rows are lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Result<RowBatch, ReqlError> {
        while self.rows.is_empty()
            && let Some(connection) = &mut self.connection
        {
            let response = connection.request(CONTINUE).await;
            if !response.as_ref().is_ok_and(|response| response.more) {
                self.connection = None;
            }
            self.rows = response.map_err(|failure| failure.error)?.rows;
        }
        self.metrics.rows.add(self.rows.len());
        Ok(RowBatch { rows: std::mem::take(&mut self.rows), more: self.connection.is_some() })
    }
}

impl Response {
    fn binary(reply: Bytes) -> Self {
        let rows = vec![Datum::Binary(reply)];
        Self { rows, is_value: true, more: false, feed: None, includes_states: false, profile: None }
    }

    fn parse(body: &[u8]) -> Result<Self, QueryError> {
        let malformed = || ReqlError::internal("The gateway has sent a malformed response.");
        let limits = ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() };
        let response = parse_exact(body, limits).map_err(|_| malformed())?;
        let number = |name: &str| response.get(name)?.as_number();
        let list = |name: &str| match response.get(name) {
            Some(Datum::Array(items)) => items.to_vec(),
            _ => Vec::new(),
        };
        let number_of_kind = number("t").ok_or_else(malformed)? as u8;
        let kind = ResponseType::from_number(number_of_kind).ok_or_else(malformed)?;
        let rows = list("r");
        if kind.is_error() {
            let message = rows.first().and_then(Datum::as_str).unwrap_or_default();
            let kind = ErrorKind::from_wire(number_of_kind, number("e").map(|code| code as u32));
            let backtrace: Backtrace = list("b").into_iter().filter_map(backtrace_frame).collect();
            let kind = kind.unwrap_or(ErrorKind::Internal);
            let reason = match response.get(Reason::FIELD) {
                Some(Datum::String(name)) => Reason::from_name(&name),
                _ => Reason::Other,
            };
            let error = ReqlError::new(kind, message).because(reason).at(backtrace);
            let cause = number(Cause::FIELD).and_then(|cause| Cause::from_number(cause as u8));
            return Err(QueryError { error, cause });
        }
        let note = |note: &Datum| ResponseNote::from_number(note.as_number()? as u8);
        let notes: Vec<ResponseNote> = list("n").iter().filter_map(note).collect();
        Ok(Self {
            rows,
            is_value: kind == ResponseType::SuccessAtom,
            more: kind == ResponseType::SuccessPartial,
            feed: notes.iter().copied().find_map(feed_kind),
            includes_states: notes.contains(&ResponseNote::IncludesStates),
            profile: response.get("p"),
        })
    }
}

fn backtrace_frame(step: Datum) -> Option<Frame> {
    match step {
        Datum::String(name) => Some(Frame::Optarg(name)),
        other => other.as_number().map(|position| Frame::Position(position as u32)),
    }
}

fn feed_kind(note: ResponseNote) -> Option<FeedKind> {
    match note {
        ResponseNote::SequenceFeed => Some(FeedKind::Sequence),
        ResponseNote::AtomFeed => Some(FeedKind::Atom),
        ResponseNote::OrderByLimitFeed => Some(FeedKind::OrderByLimit),
        ResponseNote::UnionedFeed => Some(FeedKind::Unioned),
        ResponseNote::IncludesStates => None,
    }
}

#[cfg(test)]
mod tests {
    use photondb_datum::Text;

    use super::*;

    #[test]
    fn times_keep_their_microseconds() {
        let row = r#"{"at":{"$reql_type$":"TIME","epoch_time":1700000000.123456,"timezone":"+00:00"}}"#;
        let response = Response::parse(format!(r#"{{"t":1,"r":[{row}]}}"#).as_bytes()).expect("a value");
        assert_eq!(photondb_datum::json::to_string(&response.rows[0]).as_deref(), Ok(row));
    }

    #[test]
    fn reasons_cross_servers_whatever_the_message_says() {
        let misleading = ReqlError::op_failed("Transaction conflict: no.");
        for reason in [Reason::Other, Reason::Conflict, Reason::DiskFull] {
            let sent = QueryError::new(misleading.clone().because(reason), Cause::NotCurrent);
            let mut bytes = Vec::new();
            sent.write(Token(1), &mut bytes);
            let frame =
                take_frame(&mut BytesMut::from(&bytes[..]), bytes.len()).expect("small").expect("whole");
            assert_eq!(Response::parse(&frame.body).err(), Some(sent));
        }
    }

    #[test]
    fn missing_and_unknown_reasons_are_other() {
        let reason = |body: &[u8]| Response::parse(body).err().map(|error| error.reason);
        assert_eq!(reason(br#"{"t":18,"e":4100000,"r":["Transaction conflict: x"]}"#), Some(Reason::Other));
        assert_eq!(reason(br#"{"t":18,"e":4100000,"r":["x"],"reason":"new"}"#), Some(Reason::Other));
    }

    #[test]
    fn responses_are_read() {
        let rows = Response::parse(br#"{"t":3,"r":[{"a":1},2],"n":[],"p":[]}"#).expect("rows");
        assert_eq!(rows.rows, [Datum::object([("a", Datum::from(1))]), Datum::from(2)]);
        assert_eq!((rows.is_value, rows.more, rows.feed), (false, true, None));
        assert_eq!(rows.profile, Some(Datum::array([])));
        let feed = Response::parse(br#"{"t":3,"r":[],"n":[2,5]}"#).expect("a feed");
        assert_eq!((feed.feed, feed.includes_states), (Some(FeedKind::Atom), true));
        let error = Response::parse(br#"{"t":18,"e":3100000,"r":["No \"x\"."],"b":[0,"index"]}"#);
        let position = vec![Frame::Position(0), Frame::Optarg(Text::from("index"))];
        assert_eq!(error.err(), Some(ReqlError::non_existence("No \"x\".").at(position).into()));
        assert_eq!(Response::parse(b"{}").err().map(|error| error.kind), Some(ErrorKind::Internal));
    }
}

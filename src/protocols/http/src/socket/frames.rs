//! A WebSocket whose buffers exist only while they have bytes.
//!
//! `tungstenite` reads the frames and answers those for control. Its own buffers never shrink, so it only sees one frame at
//! a time, and is replaced after a long message. Texts are written without it.

use std::future::poll_fn;
use std::io::{self, Cursor, ErrorKind, Read, Write};
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, BytesMut};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig, WebSocketContext};
use tokio_tungstenite::tungstenite::{Error, Message};

/// Maximum number of bytes of one read from the connection.
const READ_BYTES_MAX: usize = 32 * 1024;
/// Size of the buffer that `tungstenite` keeps, in bytes.
const PARSER_BYTES: usize = 256;
/// Maximum length of the header of a frame that the server sends, in bytes.
const HEADER_BYTES_MAX: usize = 10;

pub(super) struct WebSocket {
    connection: TokioIo<Upgraded>,
    parser: WebSocketContext,
    buffers: Buffers,
    /// Whether TLS may still hold some of what was written.
    needs_flush: bool,
}

/// The stream that `tungstenite` sees.
#[derive(Default)]
struct Buffers {
    received: BytesMut,
    /// How many bytes of the current frame it has not read yet.
    frame_bytes: u64,
    unsent: BytesMut,
}

impl WebSocket {
    /// A socket whose client may send messages of `bytes_max`.
    pub(super) fn new(connection: Upgraded, bytes_max: usize) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(PARSER_BYTES)
            .max_message_size(Some(bytes_max))
            .max_frame_size(Some(bytes_max));
        let parser = WebSocketContext::new(Role::Server, Some(config));
        Self { connection: TokioIo::new(connection), parser, buffers: Buffers::default(), needs_flush: false }
    }

    /// The size of the largest message that it reads.
    pub(super) fn bytes_max(&self) -> usize {
        self.parser.get_config().max_message_size.unwrap_or(usize::MAX)
    }

    /// The next message. `None` when the connection has ended. Answers to it are added to the unsent bytes.
    pub(super) fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        loop {
            if !self.buffers.received.is_empty() {
                match self.parser.read(&mut self.buffers) {
                    Err(Error::Io(error)) if error.kind() == ErrorKind::WouldBlock => {}
                    Err(error) => return Poll::Ready(Some(Err(error))),
                    Ok(message) => return Poll::Ready(Some(Ok(self.finish_message(message)))),
                }
            }

            let mut space = [const { MaybeUninit::uninit() }; READ_BYTES_MAX];
            let mut read = ReadBuf::uninit(&mut space);
            let result = ready!(Pin::new(&mut self.connection).poll_read(context, &mut read));
            if result.is_err() || read.filled().is_empty() {
                return Poll::Ready(None);
            }
            self.buffers.received.extend_from_slice(read.filled());
        }
    }

    fn finish_message(&mut self, message: Message) -> Message {
        if !message.is_text() {
            // It reports the end of the connection after a close frame, which the caller sees itself.
            drop(self.parser.flush(&mut self.buffers));
        } else if message.len() > PARSER_BYTES && self.parser.can_write() {
            self.parser = WebSocketContext::new(Role::Server, Some(*self.parser.get_config()));
        }
        message
    }

    /// Waits for the next message, and sends meanwhile.
    pub(super) async fn receive(&mut self) -> Option<Result<Message, Error>> {
        poll_fn(|context| match ready!(self.poll_send(context)) {
            Ok(()) => self.poll_receive(context),
            Err(_) => Poll::Ready(None),
        })
        .await
    }

    /// Adds texts to the unsent bytes, unless a close frame has passed.
    pub(super) fn add_texts(&mut self, texts: &[String]) {
        if !self.parser.can_write() {
            return;
        }
        let unsent = &mut self.buffers.unsent;
        unsent.reserve(texts.iter().map(|text| HEADER_BYTES_MAX + text.len()).sum());
        let header = FrameHeader { opcode: OpCode::Data(Data::Text), ..FrameHeader::default() };
        for text in texts {
            // Writing to memory cannot fail.
            drop(header.format(text.len() as u64, &mut unsent.writer()));
            unsent.extend_from_slice(text.as_bytes());
        }
    }

    /// The same for a ping or a close frame.
    pub(super) fn add_control(&mut self, frame: Message) {
        // They only fail after a close frame.
        drop(self.parser.write(&mut self.buffers, frame));
        drop(self.parser.flush(&mut self.buffers));
    }

    /// Number of bytes that the connection has not accepted yet.
    pub(super) fn unsent_bytes(&self) -> usize {
        self.buffers.unsent.len()
    }

    /// Sends the unsent bytes.
    pub(super) fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let unsent = &mut self.buffers.unsent;
        while !unsent.is_empty() {
            let written = ready!(Pin::new(&mut self.connection).poll_write(context, unsent))?;
            if written == 0 {
                return Poll::Ready(Err(ErrorKind::WriteZero.into()));
            }
            consume(unsent, written);
            self.needs_flush = true;
        }

        if self.needs_flush {
            ready!(Pin::new(&mut self.connection).poll_flush(context))?;
            self.needs_flush = false;
        }
        Poll::Ready(Ok(()))
    }
}

impl Read for Buffers {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.frame_bytes == 0 {
            let mut start = Cursor::new(&self.received);
            self.frame_bytes = match FrameHeader::parse(&mut start) {
                Ok(Some((_, length))) => length.saturating_add(start.position()),
                Ok(None) => 0,
                // `tungstenite` will report it.
                Err(_) => u64::MAX,
            };
        }

        let count = self.frame_bytes.min(out.len().min(self.received.len()) as u64) as usize;
        if count == 0 {
            return Err(ErrorKind::WouldBlock.into());
        }
        out[..count].copy_from_slice(&self.received[..count]);
        consume(&mut self.received, count);
        self.frame_bytes -= count as u64;
        Ok(count)
    }
}

impl Write for Buffers {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.unsent.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Removes the first bytes of a buffer, and frees it if they were the last.
fn consume(buffer: &mut BytesMut, count: usize) {
    if count == buffer.len() {
        *buffer = BytesMut::new();
    } else {
        buffer.advance(count);
    }
}

//! A connection between two tasks of this process. It works like a socket, without system calls.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use bytes::{Buf, BytesMut};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Number of waiting bytes from which a direction is full. A single write may exceed it.
const WAITING_BYTES_MAX: usize = 64 * 1024;

/// One end of a connection. The other end notices when it is dropped.
#[derive(Debug)]
pub struct Pipe {
    input: Arc<Direction>,
    output: Arc<Direction>,
}

/// The bytes from one end to the other.
#[derive(Debug, Default)]
struct Direction(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    bytes: BytesMut,
    has_ended: bool,
    /// The task that waits for bytes, and the one that waits for room.
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// Creates a connection.
pub(crate) fn pipe() -> (Pipe, Pipe) {
    let [there, back] = [(); 2].map(|()| Arc::<Direction>::default());
    (Pipe { input: Arc::clone(&back), output: Arc::clone(&there) }, Pipe { input: there, output: back })
}

fn wake(waker: Option<Waker>) {
    if let Some(waker) = waker {
        waker.wake();
    }
}

impl Direction {
    /// Passes the waiting bytes to `take`, which removes what it uses. `WouldBlock` if there are none.
    fn read<T>(&self, take: impl FnOnce(&mut BytesMut) -> T) -> io::Result<T> {
        let mut state = self.0.lock();
        if state.bytes.is_empty() && !state.has_ended {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let taken = take(&mut state.bytes);
        let writer = if state.bytes.len() < WAITING_BYTES_MAX { state.writer.take() } else { None };
        drop(state);
        wake(writer);
        Ok(taken)
    }

    /// Appends all bytes, or none: `WouldBlock` if the direction is full.
    fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        let mut state = self.0.lock();
        if state.has_ended {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        if state.bytes.len() >= WAITING_BYTES_MAX {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        state.bytes.extend_from_slice(bytes);
        let reader = state.reader.take();
        drop(state);
        wake(reader);
        Ok(bytes.len())
    }

    fn poll_readable(&self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.0.lock();
        if !state.bytes.is_empty() || state.has_ended {
            return Poll::Ready(());
        }
        state.reader = Some(context.waker().clone());
        Poll::Pending
    }

    fn poll_writable(&self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.0.lock();
        if state.bytes.len() < WAITING_BYTES_MAX || state.has_ended {
            return Poll::Ready(());
        }
        state.writer = Some(context.waker().clone());
        Poll::Pending
    }

    fn end(&self) {
        let mut state = self.0.lock();
        state.has_ended = true;
        let (reader, writer) = (state.reader.take(), state.writer.take());
        drop(state);
        wake(reader);
        wake(writer);
    }
}

/// The functions of non-blocking sockets.
impl Pipe {
    pub(crate) async fn readable(&self) {
        std::future::poll_fn(|context| self.input.poll_readable(context)).await;
    }

    pub(crate) async fn writable(&self) {
        std::future::poll_fn(|context| self.output.poll_writable(context)).await;
    }

    /// Appends received data to `input`. `Ok(0)` means that the connection has ended.
    pub(crate) fn try_read_buf(&self, input: &mut BytesMut) -> io::Result<usize> {
        self.input.read(|bytes| {
            let length = bytes.len();
            match input.is_empty() {
                true => std::mem::swap(input, bytes),
                false => input.extend_from_slice(&bytes.split()),
            }
            length
        })
    }

    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        self.output.write(bytes)
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.input.poll_readable(context).is_pending() {
            return Poll::Pending;
        }
        Poll::Ready(self.input.read(|bytes| {
            let length = bytes.len().min(buffer.remaining());
            buffer.put_slice(&bytes[..length]);
            bytes.advance(length);
        }))
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.output.poll_writable(context) {
            Poll::Ready(()) => Poll::Ready(self.output.write(bytes)),
            Poll::Pending => Poll::Pending,
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.output.end();
        Poll::Ready(Ok(()))
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        self.input.end();
        self.output.end();
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn bytes_arrive_in_their_order() {
        let (mut one, other) = pipe();
        let sent: Vec<u8> = (0..300_000_u32).map(|number| number as u8).collect();
        let sending = sent.clone();
        let writer = tokio::spawn(async move {
            one.write_all(&sending).await.expect("sent");
            let mut answer = Vec::new();
            one.read_to_end(&mut answer).await.expect("an answer");
            answer
        });
        let mut received = BytesMut::new();
        while received.len() < sent.len() {
            match other.try_read_buf(&mut received) {
                Ok(length) => assert!(length > 0, "the connection has ended"),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => other.readable().await,
                Err(error) => panic!("{error}"),
            }
        }
        assert!(received == sent);
        for part in sent.chunks(100_000) {
            other.writable().await;
            assert_eq!(other.try_write(part).expect("room"), part.len());
        }
        drop(other);
        assert!(writer.await.expect("no panic") == sent);
    }

    #[tokio::test]
    async fn ends_are_noticed() {
        let (mut one, other) = pipe();
        other.try_write(b"last").expect("sent");
        drop(other);
        let mut last = Vec::new();
        one.read_to_end(&mut last).await.expect("read");
        assert_eq!(last, b"last");
        assert_eq!(one.write_all(b"x").await.expect_err("closed").kind(), io::ErrorKind::BrokenPipe);
    }
}

//! The socket of a driver's connection, with or without TLS.

use std::io::{self, BufRead, IoSlice, Read, Write};

use bytes::BytesMut;
use parking_lot::Mutex;
use rustls::ServerConnection;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::server::TlsStream;

use crate::pipe::Pipe;

/// A non-blocking socket that can be read and written at the same time, like Tokio's.
pub(crate) enum DriverSocket {
    Plain(TcpStream),
    Encrypted(TcpStream, Box<Mutex<ServerConnection>>),
    /// The client is in this process.
    Inner(Pipe),
    /// The client is the program that embeds the database.
    Unix(UnixStream),
}

impl DriverSocket {
    pub(crate) fn plain(socket: TcpStream) -> Self {
        Self::Plain(socket)
    }

    /// Creates the socket after a TLS handshake.
    pub(crate) fn encrypted(stream: TlsStream<TcpStream>) -> Self {
        let (socket, session) = stream.into_inner();
        Self::Encrypted(socket, Box::new(Mutex::new(session)))
    }

    pub(crate) fn inner(pipe: Pipe) -> Self {
        Self::Inner(pipe)
    }

    /// Whether the client is in this process.
    pub(crate) fn is_inner(&self) -> bool {
        matches!(self, Self::Inner(_) | Self::Unix(_))
    }

    pub(crate) async fn readable(&self) -> io::Result<()> {
        match self {
            Self::Plain(socket) | Self::Encrypted(socket, _) => socket.readable().await,
            Self::Unix(socket) => socket.readable().await,
            Self::Inner(pipe) => {
                pipe.readable().await;
                Ok(())
            }
        }
    }

    pub(crate) async fn writable(&self) -> io::Result<()> {
        match self {
            Self::Plain(socket) | Self::Encrypted(socket, _) => socket.writable().await,
            Self::Unix(socket) => socket.writable().await,
            Self::Inner(pipe) => {
                pipe.writable().await;
                Ok(())
            }
        }
    }

    /// Appends received data to `input`. `Ok(0)` means that the connection has ended.
    pub(crate) fn try_read_buf(&self, input: &mut BytesMut) -> io::Result<usize> {
        let (socket, session) = match self {
            Self::Plain(socket) => return socket.try_read_buf(input),
            Self::Unix(socket) => return socket.try_read_buf(input),
            Self::Inner(pipe) => return pipe.try_read_buf(input),
            Self::Encrypted(socket, session) => (socket, session),
        };
        let mut session = session.lock();
        loop {
            let mut reader = session.reader();
            match reader.fill_buf() {
                Ok(bytes) => {
                    let length = bytes.len();
                    input.extend_from_slice(bytes);
                    reader.consume(length);
                    return Ok(length);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
            session.read_tls(&mut TryIo(socket))?;
            if let Err(error) = session.process_new_packets() {
                // Send the alert with the reason. The connection ends even if this fails.
                session.write_tls(&mut TryIo(socket)).unwrap_or_default();
                return Err(io::Error::new(io::ErrorKind::InvalidData, error));
            }
        }
    }

    /// Writes data. With TLS, it may remain in a buffer until [`Self::try_flush`] succeeds.
    pub(crate) fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(socket) => socket.try_write(bytes),
            Self::Unix(socket) => socket.try_write(bytes),
            Self::Inner(pipe) => pipe.try_write(bytes),
            Self::Encrypted(socket, session) => {
                let mut session = session.lock();
                // Send earlier data first, so that the buffer does not grow.
                send(socket, &mut session)?;
                session.writer().write(bytes)
            }
        }
    }

    /// Sends buffered data. Returns `WouldBlock` if the socket is full.
    pub(crate) fn try_flush(&self) -> io::Result<()> {
        match self {
            Self::Plain(_) | Self::Inner(_) | Self::Unix(_) => Ok(()),
            Self::Encrypted(socket, session) => send(socket, &mut session.lock()),
        }
    }

    /// Notifies a TLS client that the connection ends, unless the socket is full.
    pub(crate) fn send_close_notify(&self) {
        if let Self::Encrypted(socket, session) = self {
            let mut session = session.lock();
            session.send_close_notify();
            // The client may have disconnected.
            send(socket, &mut session).unwrap_or_default();
        }
    }
}

fn send(socket: &TcpStream, session: &mut ServerConnection) -> io::Result<()> {
    while session.wants_write() {
        session.write_tls(&mut TryIo(socket))?;
    }
    Ok(())
}

/// Adapts the socket for the TLS library.
struct TryIo<'a>(&'a TcpStream);

impl Read for TryIo<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.try_read(buffer)
    }
}

impl Write for TryIo<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.try_write(bytes)
    }

    fn write_vectored(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.try_write_vectored(slices)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

//! How a WebSocket ends.

use axum::extract::ws::close_code;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::{Error as SocketError, Message};

use super::{Protocol, WebSocket, send};
use crate::limits::SOCKET_CLOSE_TIMEOUT;

/// The close code for a credential that is refused, has expired or was revoked.
pub(crate) const UNAUTHORIZED: u16 = 4401;
/// Maximum length of the reason in a close frame, in bytes.
const REASON_BYTES_MAX: usize = 123;

/// Why a WebSocket ends.
pub(crate) enum End {
    /// The client closed it and will not continue its feeds.
    Closed,
    /// The connection was lost.
    Lost,
    /// The server closes it with a code and a reason.
    Ours(u16, &'static str),
    /// The same, because the login is refused or has ended.
    Refused(u16, String),
}

impl End {
    /// How the connection ends after an invalid frame.
    pub(super) fn after_error(error: SocketError) -> Self {
        match error {
            SocketError::Utf8(_) => Self::Ours(close_code::INVALID, "Expected text in UTF-8."),
            SocketError::Capacity(_) => Self::Ours(close_code::SIZE, "The message is too large."),
            SocketError::Protocol(_) => Self::Ours(close_code::PROTOCOL, "This is not a WebSocket frame."),
            _ => Self::Lost,
        }
    }

    /// Sends the server's close frame and waits for the reply, or else replies to the client's. If the connection ended
    /// earlier, the client would report an error.
    pub(super) async fn close<P: Protocol>(self, socket: &mut WebSocket) {
        let (code, reason) = match &self {
            Self::Closed | Self::Lost => return drop(timeout(SOCKET_CLOSE_TIMEOUT, send(socket, &[])).await),
            Self::Ours(code, reason) => (*code, *reason),
            Self::Refused(code, reason) => {
                socket.add_texts(P::refused(reason).as_slice());
                (if *code == UNAUTHORIZED { P::REFUSED_CLOSE_CODE } else { *code }, reason.as_str())
            }
        };
        socket.add_control(close_frame(code, reason));

        // The socket is dropped anyway if sending fails.
        drop(send(socket, &[]).await);
        let closed =
            async { while socket.receive().await.is_some_and(|it| it.is_ok_and(|it| !it.is_close())) {} };
        drop(timeout(SOCKET_CLOSE_TIMEOUT, closed).await);
    }
}

fn close_frame(code: u16, reason: &str) -> Message {
    let reason = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
    Message::Close(Some(CloseFrame { code: code.into(), reason: reason.into() }))
}

//! How a WebSocket ends.

use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::Error as SocketError;
use tokio_tungstenite::tungstenite::error::ProtocolError;

use super::{Protocol, send};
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
    pub(super) fn after_error(error: axum::Error) -> Self {
        match error.into_inner().downcast_ref::<SocketError>() {
            Some(SocketError::Utf8(_)) => Self::Ours(close_code::INVALID, "Expected text in UTF-8."),
            Some(SocketError::Capacity(_)) => Self::Ours(close_code::SIZE, "The message is too large."),
            Some(SocketError::Protocol(ProtocolError::ResetWithoutClosingHandshake)) => Self::Lost,
            Some(SocketError::Protocol(_)) => {
                Self::Ours(close_code::PROTOCOL, "This is not a WebSocket frame.")
            }
            _ => Self::Lost,
        }
    }

    /// Sends the server's close frame and waits for the reply, or else replies to the client's. If the connection ended
    /// earlier, the client would report an error.
    pub(super) async fn close<P: Protocol>(self, socket: &mut WebSocket) {
        // The socket is dropped anyway if sending fails.
        match self {
            Self::Closed | Self::Lost => {}
            Self::Ours(code, reason) => drop(send(socket, [close_frame(code, reason)]).await),
            Self::Refused(code, reason) => {
                let code = if code == UNAUTHORIZED { P::REFUSED_CLOSE_CODE } else { code };
                let notice = P::refused(&reason).map(Message::from);
                drop(send(socket, notice.into_iter().chain([close_frame(code, &reason)])).await);
            }
        }
        let closed = async { while let Some(Ok(_)) = socket.recv().await {} };
        drop(timeout(SOCKET_CLOSE_TIMEOUT, closed).await);
    }
}

fn close_frame(code: u16, reason: &str) -> Message {
    let reason = &reason[..reason.floor_char_boundary(REASON_BYTES_MAX)];
    Message::Close(Some(CloseFrame { code, reason: reason.into() }))
}

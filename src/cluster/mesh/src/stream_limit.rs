//! How many streams another server may open on a connection. Each relayed client needs one.
//!
//! `quinn` allocates the state of every allowed stream in advance. A fixed limit for the largest
//! number of clients would cost each connection megabytes and delay its handshake, so the limit grows with the use.

use std::sync::Arc;

use quinn::{Connection, RecvStream, SendStream};

/// The limit of a new connection.
pub(crate) const STREAMS_AT_FIRST: u32 = 256;
const STREAMS_MAX: u32 = 1 << 17;

/// Serves each bidirectional stream of a connection in a task of its own, until the connection ends.
pub(crate) async fn serve_streams<F>(connection: &Connection, serve: impl Fn(SendStream, RecvStream) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let (tasks, mut limit) = (Arc::new(()), STREAMS_AT_FIRST);
    while let Ok((output, input)) = connection.accept_bi().await {
        if Arc::strong_count(&tasks) > limit as usize / 2 && limit < STREAMS_MAX {
            limit *= 2;
            connection.set_max_concurrent_bi_streams(limit.into());
        }
        let (counted, serving) = (Arc::clone(&tasks), serve(output, input));
        tokio::spawn(async move {
            serving.await;
            drop(counted);
        });
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::time::Duration;

    use tokio::io::{AsyncReadExt, copy};
    use tokio::time::timeout;

    use super::*;
    use crate::Authority;
    use crate::endpoints::{Dialer, listen};

    #[tokio::test]
    async fn limit_grows_with_the_open_streams() {
        let credentials = Authority::create().and_then(Authority::into_credentials).expect("a member");
        let (sockets, port) = listen(&credentials, &[Ipv4Addr::LOCALHOST.into()], 0).expect("a port");
        tokio::spawn(async move {
            let connection = sockets[0].accept().await.expect("a client").await.expect("a connection");
            serve_streams(&connection, async |mut output, mut input| {
                drop(copy(&mut input, &mut output).await)
            })
            .await;
        });
        let (dialer, address) = (Dialer::new(&credentials).expect("a socket"), format!("127.0.0.1:{port}"));
        let mut streams = Vec::new();
        for _ in 0..10 * STREAMS_AT_FIRST {
            let opened = timeout(Duration::from_secs(60), dialer.stream(&address, b'x')).await;
            streams.push(opened.expect("the limit grows").expect("a stream").0);
        }
        for (_output, mut input) in streams {
            assert_eq!(input.read_u8().await.expect("an echo"), b'x');
        }
    }
}

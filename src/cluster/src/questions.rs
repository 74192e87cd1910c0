//! Questions of the servers to each other about themselves. Their meaning is not known here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quinn::{RecvStream, SendStream};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::frames;
use crate::mesh::{Mesh, kind};

/// How long a server waits for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers a question. `None` if this server does not understand it. May block.
pub type Answerer = Arc<dyn Fn(&[u8]) -> Option<Vec<u8>> + Send + Sync>;

impl Mesh {
    /// Sets what answers the questions of other servers.
    pub fn set_answerer(&self, answerer: Option<Answerer>) {
        *self.answerer.write() = answerer;
    }

    /// Whether the connection for questions to a server is open. `None` if there has been none.
    pub fn is_open(&self, number: u64) -> Option<bool> {
        self.dialer.is_open(&self.address_of(number)?)
    }

    /// The round-trip time to a server, if it is connected.
    pub fn round_trip(&self, number: u64) -> Option<Duration> {
        self.dialer.round_trip(&self.address_of(number)?)
    }

    /// Asks another server. `None` if it does not answer soon, for example because it is an earlier version.
    pub async fn ask(&self, number: u64, question: &[u8]) -> Option<Bytes> {
        let (mut output, mut input) = self.stream(number, kind::QUESTION).await.ok()?;
        let asked = async {
            frames::write(&mut output, question).await.ok()?;
            drop(output);
            let answer = frames::read(&mut input).await;
            read_end(input).await;
            answer
        };
        timeout(ANSWER_TIMEOUT, asked).await.ok()?
    }
}

/// Answers another server.
pub(crate) async fn answer(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) {
    let answerer = mesh.answerer.read().clone();
    let (Some(answerer), Some(question)) = (answerer, frames::read(&mut input).await) else { return };
    // Its panics are logged, and the other server gets no answer.
    if let Ok(Some(answer)) = spawn_blocking(move || answerer(&question)).await {
        drop(frames::write(&mut output, &answer).await);
    }
    drop(output);
    read_end(input).await;
}

/// Waits for the end of a stream. Dropping it earlier would send another packet.
async fn read_end(mut input: RecvStream) {
    drop(input.read_to_end(0).await);
}

//! Results of writes that wait until the client's changefeeds have sent the changes.
//!
//! Results come from the leader, and changes from the server that the client is connected to, which applies them a little
//! later. Each wait serves all results that have arrived before it began.

use std::future::pending;
use std::pin::Pin;

use crate::outgoing::Outgoing;

/// Above this number of held bytes, no more responses are read from the leader.
const HELD_BYTES_MAX: usize = 1024 * 1024;

pub(crate) type Barrier<'a> = Pin<Box<dyn Future<Output = ()> + Send + 'a>>;

/// Responses for a client in their order. Dropping it sends them.
pub(crate) struct HeldResults<'a> {
    outgoing: &'a Outgoing,
    bytes: Vec<u8>,
    /// The running wait, and the number of bytes that it holds back.
    barrier: Option<(Barrier<'a>, usize)>,
}

impl<'a> HeldResults<'a> {
    pub(crate) fn new(outgoing: &'a Outgoing) -> Self {
        Self { outgoing, bytes: Vec::new(), barrier: None }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(crate) fn has_room(&self) -> bool {
        self.bytes.len() <= HELD_BYTES_MAX
    }

    /// The buffer for further responses.
    pub(crate) fn buffer(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }

    /// Waits for a barrier, and sends the responses from before it. The future can be dropped and created again.
    pub(crate) async fn release_after(&mut self, begin: impl FnOnce() -> Barrier<'a>) {
        if self.is_empty() {
            return pending().await;
        }
        let (barrier, length) = self.barrier.get_or_insert_with(|| (begin(), self.bytes.len()));
        barrier.await;
        let later = self.bytes.split_off(*length);
        self.release();
        self.bytes = later;
    }

    /// Sends all responses now.
    pub(crate) fn release(&mut self) {
        self.barrier = None;
        let bytes = std::mem::take(&mut self.bytes);
        self.outgoing.append(|out| out.extend_from_slice(&bytes));
    }
}

impl Drop for HeldResults<'_> {
    fn drop(&mut self) {
        self.release();
    }
}

//! Telling a server to which traces the requests belong that it gets.

use photondb_wire::Frame;
use photondb_wire::gateway::RequestKind;
use photondb_wire::spans::{RequestSpans, WANTS_CONTEXTS};

use crate::effects::is_noreply;

/// What decides about the context frames for a server.
#[derive(Clone, Copy)]
pub(crate) struct Contexts {
    /// Whether the server is another process.
    pub(crate) is_remote: bool,
    /// Whether it has asked for them. An earlier version would answer each with an error.
    pub(crate) are_wanted: bool,
}

impl Contexts {
    /// Reads the frame with which the server has confirmed the login.
    pub(crate) fn note_login(&mut self, notice: Option<&Frame>) {
        self.are_wanted = notice.is_some_and(|notice| notice.token == WANTS_CONTEXTS);
    }

    /// Puts a context frame before each request that has a span.
    pub(crate) fn add_to(self, requests: Vec<Frame>, spans: &RequestSpans) -> Vec<Frame> {
        if !spans.is_on() {
            return requests;
        }

        let mut frames = Vec::with_capacity(2 * requests.len());
        for request in requests {
            if RequestKind::of(&request.body) == RequestKind::Other
                && let Some(mut parent) = spans.context(request.token)
            {
                parent.is_remote = self.is_remote;
                if self.are_wanted {
                    frames.push(Frame { token: request.token, body: parent.to_frame().into() });
                }

                // No response will end this span.
                if is_noreply(&request.body) {
                    drop(spans.take(request.token));
                }
            }
            frames.push(request);
        }
        frames
    }
}

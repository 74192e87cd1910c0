//! The last messages of the server's log, for the system table `logs`.

use std::collections::VecDeque;
use std::time::{Instant, SystemTime};

use parking_lot::Mutex;

/// Number of stored messages.
const MESSAGES_MAX: usize = 1000;
/// Maximum length of a stored message in bytes.
const MESSAGE_BYTES_MAX: usize = 4096;

/// A log message.
#[derive(Clone, Debug)]
pub struct LogMessage {
    /// Number of the message since the start.
    pub number: u64,
    /// When it was logged.
    pub at: SystemTime,
    /// Seconds since the server started.
    pub uptime_seconds: f64,
    /// `error`, `warn`, `notice` and so on.
    pub level: &'static str,
    /// The message.
    pub text: String,
    /// The beginning of `text` that quotes no documents or queries, if the rest may. It is all that users other than
    /// `admin` see.
    pub(crate) public_text: Option<String>,
}

/// The last messages of the server's log.
#[derive(Debug)]
pub struct LogBook {
    started: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    messages: VecDeque<LogMessage>,
}

impl Default for LogBook {
    fn default() -> Self {
        Self { started: Instant::now(), state: Mutex::default() }
    }
}

impl LogBook {
    /// Adds a message. The oldest one is removed if there are too many.
    pub fn push(&self, level: &'static str, text: String) {
        self.add(level, shortened(text), None);
    }

    /// Adds a message that ends with a detail, which may quote documents or queries. Only `admin` sees the detail in
    /// the system table.
    pub fn push_with_detail(&self, level: &'static str, text: String, detail: &str) {
        self.add(level, shortened(format!("{text} detail={detail}")), Some(shortened(text)));
    }

    fn add(&self, level: &'static str, text: String, public_text: Option<String>) {
        let mut state = self.state.lock();
        let number = state.next;
        state.next += 1;
        if state.messages.len() >= MESSAGES_MAX {
            state.messages.pop_front();
        }
        let uptime_seconds = self.started.elapsed().as_secs_f64();
        let at = SystemTime::now();
        state.messages.push_back(LogMessage { number, at, uptime_seconds, level, text, public_text });
    }

    /// Returns the messages, the oldest first.
    pub fn messages(&self) -> Vec<LogMessage> {
        self.state.lock().messages.iter().cloned().collect()
    }
}

fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(MESSAGE_BYTES_MAX));
    text
}

//! The state that the application and the task of its replica share.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use photondb_datum::{Datum, pseudo};
use tokio::sync::{Notify, watch};

use crate::error::{Error, Result};

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Offline,
    Loading,
    Live,
    /// The token is refused.
    Denied,
}

#[derive(Clone, Default)]
pub(super) struct State {
    /// Changes whenever the current connection has to end.
    epoch: u64,
    token: Option<String>,
    pub(super) is_paused: bool,
    pub(super) phase: Phase,
    /// Why the last connection has ended, or why the current one lacks a shape.
    pub(super) error: Option<String>,
    pub(super) synced_at_ms: Option<u64>,
    /// The last barrier that was passed, and the refusal of a shape at that time.
    passed: (u64, Option<String>),
}

impl State {
    /// Notes the progress of an open connection.
    pub(super) fn set_connected(&mut self, is_live: bool, barrier: u64, refusal: Option<String>) {
        self.phase = if is_live { Phase::Live } else { Phase::Loading };
        if barrier > self.passed.0 {
            self.passed = (barrier, refusal.clone());
        }
        self.error = refusal;
    }

    fn end_connection(&mut self) {
        self.epoch += 1;
        self.phase = Phase::Offline;
        self.error = None;
    }
}

pub(super) struct Control {
    state: watch::Sender<State>,
    /// There may be something to send.
    pub(super) changed: Notify,
    /// The application waits for the server, so the next attempt should begin now.
    pub(super) needed: Notify,
}

/// One connection. It changes nothing after the application has ended it.
#[derive(Clone)]
pub(super) struct Attempt {
    control: Arc<Control>,
    epoch: u64,
    pub(super) token: Option<String>,
}

impl Control {
    pub(super) fn new(token: Option<String>) -> Self {
        Self {
            state: watch::Sender::new(State { token, ..State::default() }),
            changed: Notify::new(),
            needed: Notify::new(),
        }
    }

    pub(super) fn state(&self) -> State {
        self.state.borrow().clone()
    }

    pub(super) fn set_synced_at(&self, time_ms: Option<u64>) {
        self.state.send_modify(|state| state.synced_at_ms = time_ms);
    }

    pub(super) fn set_token(&self, token: Option<String>) {
        self.state.send_modify(|state| {
            if state.token != token || state.phase == Phase::Denied {
                state.token = token;
                state.end_connection();
            }
        });
    }

    pub(super) fn set_paused(&self, is_paused: bool) {
        self.state.send_modify(|state| {
            if std::mem::replace(&mut state.is_paused, is_paused) != is_paused {
                state.end_connection();
            }
        });
    }

    pub(super) fn reconnect(&self) {
        self.state.send_modify(State::end_connection);
    }

    /// Waits until the replica is not paused.
    pub(super) async fn next_attempt(self: &Arc<Self>) -> Attempt {
        let State { epoch, token, .. } = self.until(|state| !state.is_paused).await;
        Attempt { control: Arc::clone(self), epoch, token }
    }

    pub(super) async fn until_passed(&self, barrier: u64) -> Result<()> {
        self.changed.notify_one();
        self.needed.notify_one();
        let state = self.until(|state| state.passed.0 >= barrier || state.phase == Phase::Denied).await;
        let refusal = if state.passed.0 >= barrier { state.passed.1 } else { state.error };
        refusal.map_or(Ok(()), |refusal| Err(Error::Denied(refusal)))
    }

    /// Explains why the server's answer is missing.
    pub(super) fn unreachable(&self) -> Error {
        Error::Unreachable(match self.state() {
            State { is_paused: true, .. } => "The replica is paused.".to_owned(),
            State { phase: Phase::Offline, error: Some(error), .. } => {
                format!("The replica is offline. {error}")
            }
            _ => "The replica has not caught up in time.".to_owned(),
        })
    }

    /// The result of `status()`.
    pub(super) fn describe(&self, pending: u64) -> Datum {
        let State { phase, error, synced_at_ms, .. } = self.state();
        let name = match phase {
            Phase::Offline => "offline",
            Phase::Loading => "loading",
            Phase::Live if error.is_none() => "live",
            Phase::Live | Phase::Denied => "denied",
        };
        Datum::object([
            ("state", Datum::from(name)),
            ("pending", Datum::Number(pending as f64)),
            (
                "synced_at",
                synced_at_ms.map_or(Datum::Null, |time| pseudo::time(time as f64 / 1000.0, "+00:00")),
            ),
            ("error", error.map_or(Datum::Null, Datum::from)),
        ])
    }

    async fn until(&self, holds: impl FnMut(&State) -> bool) -> State {
        // The sender is a part of `self`, so waiting cannot fail.
        self.state.subscribe().wait_for(holds).await.map(|state| state.clone()).unwrap_or_default()
    }
}

impl Attempt {
    pub(super) fn is_current(&self) -> bool {
        self.control.state.borrow().epoch == self.epoch
    }

    pub(super) async fn ended(&self) {
        self.control.until(|state| state.epoch != self.epoch).await;
    }

    pub(super) fn update(&self, change: impl FnOnce(&mut State)) {
        self.control.state.send_modify(|state| {
            if state.epoch == self.epoch {
                change(state);
            }
        });
    }
}

pub(super) fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

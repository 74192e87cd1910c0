//! A request to a group, from its first sending to its answer. The router decides whether it waits, is repeated or fails.

use std::time::Duration;

use photondb_catalog::ServerId;
use photondb_router::{
    Access, Decision, GroupState, LEADER_TIMEOUT, Leadership, Refusal, Stage, Target, decide,
};

/// How long a request waits if its group has had no leader for longer than [`LEADER_TIMEOUT`].
const OUTAGE_TIMEOUT: Duration = Duration::from_millis(600);
/// How long it is repeated while a leader declines it.
const BUSY_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_millis(15);
/// Interval at which a caller checks whether it should still wait.
const CHECK_PERIOD: Duration = Duration::from_millis(100);
const PROBE_PERIOD: Duration = Duration::from_secs(1);
/// No answer is expected from a server that has been silent for so long, or for the shorter time if it has a successor.
const SILENCE_MAX: Duration = Duration::from_secs(6);
const REPLACED_SILENCE_MAX: Duration = Duration::from_secs(1);

/// What the caller knows about a group.
pub trait Route {
    /// The server that should get the request now.
    fn server(&self) -> Option<ServerId>;

    /// How long the group has had no leader.
    fn outage(&self) -> Duration;

    /// The time since the last message of a server.
    fn silence(&self, server: ServerId) -> Duration;
}

/// What has happened, unless the request has got its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    /// The call has begun, or the last action has been carried out.
    Ready,
    /// The server has answered that the request has had no effect.
    Declined,
    /// The server does not know the request, or its outcome.
    Lost,
}

/// What the caller does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Sends the request, under a new id.
    Send(ServerId),
    /// Waits at most so long for the answer.
    Listen(Duration),
    /// Asks whether the request is still running.
    Probe(ServerId),
    /// Expects no answer any more, and waits.
    Pause(Duration),
    /// Gives up.
    Fail(Refusal),
}

/// Unsent -> Sent -> answered, or Unsent again if that is safe.
#[derive(Clone, Copy)]
enum State {
    Unsent,
    Sent { server: ServerId, at: Duration, probed_at: Duration },
}

/// One request.
pub struct Call {
    access: Access,
    pinned_to: Option<ServerId>,
    begun: Duration,
    state: State,
}

impl Call {
    /// `access` is [`Access::Write`] unless the request can be repeated. One that is `pinned_to` a server needs something that only
    /// this one keeps, so it is sent once.
    pub fn new(access: Access, pinned_to: Option<ServerId>, now: Duration) -> Self {
        Self { access, pinned_to, begun: now, state: State::Unsent }
    }

    /// Handles an event.
    pub fn step(&mut self, event: Event, route: &impl Route, now: Duration) -> Action {
        match (self.state, event) {
            (State::Unsent, _) => self.send(route, now),
            (State::Sent { .. }, Event::Declined) => self.repeat(Stage::Declined(Target::Leader), now),
            (State::Sent { .. }, Event::Lost) => self.repeat(Stage::Lost, now),
            (State::Sent { server, at, .. }, Event::Ready) if is_lost(route, server, now - at) => {
                self.repeat(Stage::Lost, now)
            }
            (State::Sent { server, at, probed_at }, Event::Ready) if now >= probed_at + PROBE_PERIOD => {
                self.state = State::Sent { server, at, probed_at: now };
                Action::Probe(server)
            }
            (State::Sent { .. }, Event::Ready) => Action::Listen(CHECK_PERIOD),
        }
    }

    fn send(&mut self, route: &impl Route, now: Duration) -> Action {
        if let Some(server) = self.pinned_to.or_else(|| route.server()) {
            self.state = State::Sent { server, at: now, probed_at: now };
            return Action::Send(server);
        }

        let waited = now - self.begun;
        let is_majority_lost = waited > OUTAGE_TIMEOUT && route.outage().max(waited) > LEADER_TIMEOUT;
        match decide(&self.access, GroupState { is_majority_lost, ..GroupState::default() }, Stage::New) {
            Decision::Refuse(refusal) => Action::Fail(refusal),
            _ => Action::Pause(RETRY_PAUSE),
        }
    }

    fn repeat(&mut self, stage: Stage, now: Duration) -> Action {
        self.state = State::Unsent;
        let group = GroupState { leader: Leadership::Elsewhere, ..GroupState::default() };
        match decide(&self.access, group, stage) {
            Decision::Refuse(refusal) => Action::Fail(refusal),
            _ if self.pinned_to.is_some() => Action::Fail(Refusal::HandleLost),
            _ if now - self.begun > BUSY_TIMEOUT => Action::Fail(Refusal::Unavailable(group.outage())),
            _ => Action::Pause(RETRY_PAUSE),
        }
    }
}

fn is_lost(route: &impl Route, server: ServerId, waited: Duration) -> bool {
    if waited <= REPLACED_SILENCE_MAX {
        return false;
    }
    let is_replaced = route.server().is_some_and(|current| current != server);
    route.silence(server).min(waited) > if is_replaced { REPLACED_SILENCE_MAX } else { SILENCE_MAX }
}

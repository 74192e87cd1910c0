//! Servers that connect to this one, and do not belong to its cluster.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quinn::ConnectionError;

use crate::endpoints::is_about_certificates;

/// Members try to reach a lost peer every second. After this time without an attempt, they have given up.
const ATTEMPT_AGE_MAX: Duration = Duration::from_secs(15);
/// The former peers of a server that has lost its directory have reached it within this time after its start.
const START_TIME: Duration = Duration::from_secs(60);
/// Minimum interval between two equal messages in the log.
const LOG_PERIOD: Duration = Duration::from_secs(60);

/// A server of another cluster that takes this one for its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForeignMember {
    /// Its address.
    pub ip: IpAddr,
    /// Whether it has a valid certificate, or has appeared with the start of this server. Anyone can pretend the rest.
    pub is_credible: bool,
    /// Whether it has a valid certificate.
    pub has_certificate: bool,
}

pub(crate) struct Strangers {
    started: Instant,
    member: Mutex<Option<(ForeignMember, Instant)>>,
    /// Whether a credible one has appeared since the start.
    is_claimed: AtomicBool,
    member_logged: Throttle,
    failure_logged: Throttle,
    pub(crate) too_old_logged: Throttle,
}

#[derive(Default)]
pub(crate) struct Throttle(Mutex<Option<Instant>>);

impl Throttle {
    pub(crate) fn is_due(&self) -> bool {
        let mut last = self.0.lock();
        let is_due = last.is_none_or(|last| last.elapsed() >= LOG_PERIOD);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}

impl Strangers {
    pub(crate) fn new() -> Self {
        Self {
            started: Instant::now(),
            member: Mutex::default(),
            is_claimed: AtomicBool::new(false),
            member_logged: Throttle::default(),
            failure_logged: Throttle::default(),
            too_old_logged: Throttle::default(),
        }
    }

    /// Notes that a server of another cluster has addressed this one as its peer.
    pub(crate) fn note_member(&self, ip: IpAddr, has_certificate: bool) {
        let was_credible = self.member().is_some_and(|member| member.is_credible);
        let is_credible = has_certificate || was_credible || self.started.elapsed() < START_TIME;
        if is_credible {
            self.is_claimed.store(true, Ordering::Release);
        }
        *self.member.lock() = Some((ForeignMember { ip, is_credible, has_certificate }, Instant::now()));
        if self.member_logged.is_due() {
            tracing::error!(
                %ip,
                "a server of another cluster takes this one for its peer. If this server has lost its directory, stop it, move the new directory away, and start it with --join"
            );
        }
    }

    /// Notes a handshake that has failed. `is_member` says whether the client has addressed this server as its peer.
    pub(crate) fn note_failure(&self, client: SocketAddr, error: &ConnectionError, is_member: bool) {
        // Clients give up attempts all the time, for example while this server is paused.
        if !is_about_certificates(error) {
            return tracing::debug!(%client, %error, "a handshake has ended");
        }
        if is_member {
            self.note_member(client.ip(), false);
        }
        if self.failure_logged.is_due() {
            tracing::warn!(%client, %error, "another server could not connect");
        }
    }

    /// The last server of another cluster that has addressed this one as its peer, unless it has given up. A claim stays,
    /// because the lost data does not return when the other servers fall silent.
    pub(crate) fn member(&self) -> Option<ForeignMember> {
        let (member, at) = (*self.member.lock())?;
        (self.is_claimed() || at.elapsed() < ATTEMPT_AGE_MAX).then_some(member)
    }

    /// Whether another cluster has credibly claimed this server.
    pub(crate) fn is_claimed(&self) -> bool {
        self.is_claimed.load(Ordering::Acquire)
    }

    /// Forgets the claim, but not the attempts of the other cluster.
    pub(crate) fn dismiss_claim(&self) {
        self.is_claimed.store(false, Ordering::Release);
    }
}

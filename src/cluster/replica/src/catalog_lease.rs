//! Catalog leases, as state machines: a leader's promise to change no table definition, user or credential without first
//! recalling the lease. A follower that holds one checks logins without asking for a read index.
//!
//! All times are those of the caller's own clock.

use std::collections::BTreeMap;
use std::time::Duration;

/// How long a leader keeps its promise.
pub const CATALOG_LEASE: Duration = Duration::from_secs(3);
/// How long a follower relies on it. The rest allows for clocks that run at different speeds.
const RELIANCE: Duration = Duration::from_millis(2400);

/// The leases that a leader has to respect.
#[derive(Debug, Default)]
pub struct LeaseHolders {
    /// The end of each member's lease.
    until: BTreeMap<u64, Duration>,
    /// Number of changes that have begun, and are not applied.
    changes: usize,
}

impl LeaseHolders {
    /// Grants a lease, unless a change is under way. The follower must then be sent a read index that is taken after this call.
    /// A new leader also calls this for each member that may hold a lease of an earlier one.
    pub fn grant(&mut self, member: u64, now: Duration) -> bool {
        if self.changes == 0 {
            self.until.insert(member, now + CATALOG_LEASE);
        }
        self.changes == 0
    }

    /// Returns the holders with the ends of their leases. The change may be proposed when each has confirmed the recall, or its
    /// lease has ended.
    pub fn begin_change(&mut self, now: Duration) -> Vec<(u64, Duration)> {
        self.changes += 1;
        self.until.retain(|_, until| *until > now);
        self.until.iter().map(|(member, until)| (*member, *until)).collect()
    }

    /// Notes that a member has confirmed the recall of a change that has not ended.
    pub fn recalled(&mut self, member: u64) {
        self.until.remove(&member);
    }

    /// Whether any lease has neither ended nor been recalled.
    pub fn is_held(&self, now: Duration) -> bool {
        self.until.values().any(|until| *until > now)
    }

    /// Notes that a change is applied, or has failed.
    pub fn end_change(&mut self) {
        self.changes -= 1;
    }
}

/// The lease of a follower.
#[derive(Debug, Default)]
pub struct CatalogLease {
    until: Duration,
    recalls: u64,
}

/// A follower's request for a lease.
#[derive(Clone, Copy, Debug)]
pub struct LeaseRequest {
    sent: Duration,
    recalls: u64,
}

impl CatalogLease {
    /// Must be called before a request is sent.
    pub fn request(&self, now: Duration) -> LeaseRequest {
        LeaseRequest { sent: now, recalls: self.recalls }
    }

    /// Notes that a request was granted, and that the log is applied up to the index in the answer.
    pub fn granted(&mut self, request: LeaseRequest) {
        // A recall can overtake the answer.
        if request.recalls == self.recalls {
            self.until = self.until.max(request.sent + RELIANCE);
        }
    }

    /// Must be called before a recall is confirmed.
    pub fn recall(&mut self) {
        self.until = Duration::ZERO;
        self.recalls += 1;
    }

    /// Whether this server certainly has the current catalog and credentials.
    pub fn is_valid(&self, now: Duration) -> bool {
        now < self.until
    }
}

//! Which other servers a member has heard of, and when.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

use photondb_catalog::ServerId;

/// A server that has not been heard of for so long counts as lost.
pub(crate) const SILENCE_MAX: Duration = Duration::from_millis(2500);

/// When other servers were last heard of.
pub(crate) struct Contacts {
    heard: BTreeMap<ServerId, Instant>,
    /// The servers that have asked this one since its last round of requests.
    pub(crate) askers: BTreeSet<ServerId>,
    /// Since when there has always been a connection to another server.
    pub(crate) since: SystemTime,
    started_at: Instant,
}

impl Contacts {
    pub(crate) fn new() -> Self {
        Self {
            heard: BTreeMap::new(),
            askers: BTreeSet::new(),
            since: SystemTime::now(),
            started_at: Instant::now(),
        }
    }

    pub(crate) fn hear(&mut self, server: ServerId) {
        if !self.heard.is_empty() && self.reached().next().is_none() {
            self.since = SystemTime::now();
        }
        self.heard.insert(server, Instant::now());
    }

    /// This server cannot tell what was before its own start.
    pub(crate) fn silence(&self, server: ServerId) -> Duration {
        self.heard.get(&server).unwrap_or(&self.started_at).elapsed()
    }

    pub(crate) fn reached(&self) -> impl Iterator<Item = ServerId> {
        let recent = self.heard.iter().filter(|(_, heard)| heard.elapsed() < SILENCE_MAX);
        recent.map(|(server, _)| *server)
    }
}

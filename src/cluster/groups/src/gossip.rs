//! What the servers report to each other. It names the leaders of groups, and shows which servers are running.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::{GroupId, TableId};
use photondb_catalog::ServerId;
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter, TableSizes, byte_form_of_fields};

use crate::directory::Directory;

/// Interval at which each server sends its report to all others.
pub(crate) const REPORT_PERIOD: Duration = Duration::from_millis(400);
/// A server counts as connected for so long after its report.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(crate) struct Report {
    pub(crate) groups: Vec<GroupReport>,
    /// The ids of the sender's views, streams and feeds, in ascending order. All others below `next_id` have ended.
    pub(crate) live_ids: Vec<u64>,
    pub(crate) next_id: u64,
}

/// A group as one of its replicas sees it.
#[derive(Clone)]
pub(crate) struct GroupReport {
    pub(crate) id: GroupId,
    pub(crate) epoch: u64,
    /// The term and the index of its last entry.
    pub(crate) last: (u64, u64),
    pub(crate) is_elected: bool,
    /// Whether it also accepts requests.
    pub(crate) is_leading: bool,
    pub(crate) members: Vec<MemberReport>,
    /// The highest number that a member has had.
    pub(crate) last_number: u64,
    /// Only a leader reports them.
    pub(crate) figures: Figures,
}

pub(crate) type Figures = Arc<[(TableId, TableSizes)]>;

#[derive(Clone, Copy)]
pub(crate) struct MemberReport {
    pub(crate) number: u64,
    pub(crate) server: u128,
    pub(crate) votes: bool,
    /// Whether it has joined, and follows closely. Only a leader knows that.
    pub(crate) is_ready: bool,
}

byte_form_of_fields! {
    Report { groups, live_ids, next_id }
    GroupReport { id, epoch, last, is_elected, is_leading, members, last_number, figures }
    MemberReport { number, server, votes, is_ready }
}

impl GroupReport {
    pub(crate) fn is_ready(&self, server: ServerId) -> bool {
        self.members.iter().any(|member| member.server == server.0 && member.is_ready)
    }
}

/// The latest reports.
#[derive(Default)]
pub(crate) struct Gossip {
    heard: BTreeMap<ServerId, Instant>,
    groups: BTreeMap<GroupId, BTreeMap<ServerId, Arc<GroupReport>>>,
    /// When each group has last had a leader, or became known.
    led_at: BTreeMap<GroupId, Instant>,
}

impl Gossip {
    pub(crate) fn note(&mut self, from: ServerId, groups: Vec<GroupReport>) {
        let now = Instant::now();
        self.heard.insert(from, now);
        self.groups.retain(|_, replicas| {
            replicas.remove(&from);
            !replicas.is_empty()
        });
        for report in groups {
            self.led_at.extend(report.is_leading.then_some((report.id, now)));
            self.groups.entry(report.id).or_default().insert(from, Arc::new(report));
        }
    }

    pub(crate) fn follow(&mut self, directory: &Directory) {
        self.led_at.retain(|id, _| directory.config(*id).is_some());
        for id in directory.groups.keys() {
            self.led_at.entry(*id).or_insert_with(Instant::now);
        }
    }

    pub(crate) fn silence(&self, server: ServerId) -> Duration {
        self.heard.get(&server).map_or(Duration::MAX, Instant::elapsed)
    }

    pub(crate) fn is_connected(&self, server: ServerId) -> bool {
        self.silence(server) < SILENCE_MAX
    }

    /// The connected replicas of a group from an epoch on, those with the newest logs last.
    pub(crate) fn replicas(&self, group: GroupId, epoch: u64) -> Vec<(ServerId, Arc<GroupReport>)> {
        let all = self.groups.get(&group).into_iter().flatten();
        let current = all.filter(|(server, report)| report.epoch >= epoch && self.is_connected(**server));
        let mut replicas: Vec<_> = current.map(|(server, report)| (*server, Arc::clone(report))).collect();
        replicas.sort_by_key(|(_, report)| (report.epoch, report.last));
        replicas
    }

    /// How long a group has had no leader.
    pub(crate) fn outage(&self, group: GroupId) -> Duration {
        self.led_at.get(&group).map_or(Duration::ZERO, Instant::elapsed)
    }
}

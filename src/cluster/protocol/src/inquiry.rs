//! Finds out whether a server has started from an old snapshot of its disk, before its replicas vote.
//!
//! Raft reveals a forgotten entry only through a leader. Restored replicas that are a majority of their group would elect each other
//! first. So each server keeps telling the others how far its logs reach, and they remember that as [`Witness`]es. After a start, its
//! [`Inquiry`] asks them. If any log is shorter than a witness remembers, all its replicas count as restored, because the last
//! reports may not have arrived.
//!
//! Witnesses store their notes, because they may restart together with the restored server. Those need no sync: older notes are
//! still true, and only miss a snapshot of the last seconds.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_replica::{Status, Verdict};
use photondb_table::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_fields};

use crate::{ROOT_GROUP, decoded, encoded};

/// How long an inquiry waits for the remaining witnesses after a majority has answered.
const PATIENCE: Duration = Duration::from_secs(1);
/// A witness stores its notes at most so often.
pub const STORE_PERIOD: Duration = Duration::from_secs(1);

/// How far the log of a replica reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEnd {
    group: GroupId,
    /// With the number, this identifies the log. A repair begins a later one, and so does a server that joins a group again.
    epoch: u64,
    number: u64,
    index: u64,
}

byte_form_of_fields! {
    LogEnd { group, epoch, number, index }
}

impl LogEnd {
    /// What a running replica promises to keep. `None` before its verdict, because witnesses must keep the evidence until then.
    pub fn kept(group: GroupId, epoch: u64, status: &Status) -> Option<Self> {
        (!status.is_unverified).then_some(Self { group, epoch, number: status.own, index: status.kept })
    }

    fn is_before(&self, other: &Self) -> bool {
        (self.epoch, self.number, self.index) < (other.epoch, other.number, other.index)
    }
}

/// What a server remembers of the logs of the others.
#[derive(Default)]
pub struct Witness {
    ends: BTreeMap<ServerId, BTreeMap<GroupId, LogEnd>>,
    has_news: bool,
}

impl Witness {
    /// Continues with what [`Witness::take_news`] has returned. Other bytes, as a power failure can leave them, count as no notes.
    pub fn stored(notes: Bytes) -> Self {
        let mut witness = Self::default();
        for (server, ends) in decoded::<Vec<(u128, Vec<LogEnd>)>>(notes).unwrap_or_default() {
            witness.note(ServerId(server), &ends);
        }
        Self { has_news: false, ..witness }
    }

    /// Notes a report. It may leave out replicas that are still being opened.
    pub fn note(&mut self, server: ServerId, ends: &[LogEnd]) {
        let known = self.ends.entry(server).or_default();
        for end in ends {
            self.has_news |= known.insert(end.group, *end) != Some(*end);
        }
    }

    /// All notes, if they have to be stored again.
    pub fn take_news(&mut self) -> Option<Bytes> {
        if !std::mem::take(&mut self.has_news) {
            return None;
        }
        let notes: Vec<_> = self.ends.keys().map(|server| (server.0, self.testify(*server))).collect();
        Some(encoded(&notes))
    }

    /// The answer to the inquiry of a server.
    pub fn testify(&self, server: ServerId) -> Vec<LogEnd> {
        self.ends.get(&server).into_iter().flat_map(BTreeMap::values).copied().collect()
    }

    /// Forgets the groups that no longer exist.
    pub fn forget(&mut self, is_gone: impl Fn(GroupId) -> bool) {
        for ends in self.ends.values_mut() {
            ends.retain(|group, _| *group == ROOT_GROUP || !is_gone(*group));
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    AwaitingMajority,
    AwaitingRest { since: Duration },
    Closed,
}

/// What a server finds out about the files that it has started with.
pub struct Inquiry {
    own: ServerId,
    phase: Phase,
    /// The groups with such files, and the verdict that each replica has been given.
    inherited: BTreeMap<GroupId, Verdict>,
    /// The ends of their logs, and of that of the root, at the start.
    opened: BTreeMap<GroupId, LogEnd>,
    testimony: BTreeMap<ServerId, Vec<LogEnd>>,
    is_restored: bool,
    /// See [`Inquiry::waive`].
    is_waived: bool,
}

impl Inquiry {
    /// Begins for a server that has files of some groups.
    pub fn new(own: ServerId, groups: impl IntoIterator<Item = GroupId>) -> Self {
        let inherited: BTreeMap<_, _> = groups.into_iter().map(|group| (group, Verdict::Pending)).collect();
        let phase = if inherited.is_empty() { Phase::Closed } else { Phase::AwaitingMajority };
        Self {
            own,
            phase,
            inherited,
            opened: BTreeMap::new(),
            testimony: BTreeMap::new(),
            is_restored: false,
            is_waived: false,
        }
    }

    /// The verdict with which a replica starts.
    pub fn first_verdict(&self, group: GroupId) -> Verdict {
        self.inherited.get(&group).copied().unwrap_or(Verdict::Intact)
    }

    /// Notes that a replica has started.
    pub fn note_opened(&mut self, group: GroupId, epoch: u64, status: &Status) {
        if let Some(index) = status.opened
            && (group == ROOT_GROUP || self.inherited.contains_key(&group))
        {
            self.opened.entry(group).or_insert(LogEnd { group, epoch, number: status.own, index });
            self.compare();
        }
    }

    /// Notes the answer of a witness.
    pub fn note_testimony(&mut self, witness: ServerId, ends: Vec<LogEnd>) {
        // Later answers can reflect the reports of this process.
        if !self.is_closed() {
            self.testimony.insert(witness, ends);
            self.compare();
        }
    }

    /// Must be called regularly, with the state of this server's replica of the root. Returns the witnesses to ask now.
    pub fn step(&mut self, root: &Status, now: Duration) -> Vec<ServerId> {
        self.note_opened(ROOT_GROUP, 0, root);
        self.is_restored |= root.was_restored;

        let mut silent = BTreeSet::new();
        let mut voters = 0;
        let mut silent_voters = 0;
        for (member, votes) in root.members.by_number.values() {
            let server = ServerId(member.id.as_u128());
            voters += usize::from(*votes);
            if server != self.own && !self.testimony.contains_key(&server) {
                silent.insert(server);
                silent_voters += usize::from(*votes);
            }
        }

        self.phase = match self.phase {
            _ if silent.is_empty() => Phase::Closed,
            Phase::AwaitingMajority if 2 * silent_voters < voters => Phase::AwaitingRest { since: now },
            Phase::AwaitingRest { since } if now.saturating_sub(since) >= PATIENCE => Phase::Closed,
            phase => phase,
        };
        if self.is_closed() { Vec::new() } else { silent.into_iter().collect() }
    }

    /// Lets the replicas run without witnesses, because the catalog says that the cluster has none yet.
    ///
    /// That catalog may be from an old snapshot itself. So the inquiry stays open, and a later testimony overturns the verdicts.
    pub fn waive(&mut self) {
        self.is_waived = true;
    }

    /// Whether the replicas no longer wait for their verdicts.
    pub fn has_verdicts(&self) -> bool {
        self.is_waived || self.is_closed()
    }

    /// Whether the witnesses have been heard. Only then may this server report its logs to them.
    pub fn is_closed(&self) -> bool {
        self.phase == Phase::Closed
    }

    /// The verdict that a running replica has to be given now, if it has changed.
    pub fn take_verdict(&mut self, group: GroupId) -> Option<Verdict> {
        let given = *self.inherited.get(&group)?;
        if self.is_restored {
            // From now on, the replica remembers that itself.
            self.inherited.remove(&group);
            return Some(Verdict::Restored);
        }
        if given == Verdict::Pending && self.has_verdicts() {
            self.inherited.insert(group, Verdict::Intact);
            return Some(Verdict::Intact);
        }
        None
    }

    /// Notes that the files of a group were removed, or that a repair has accepted them as they are.
    pub fn exempt(&mut self, group: GroupId) {
        self.inherited.remove(&group);
    }

    fn compare(&mut self) {
        let is_lost = |end: &LogEnd| self.opened.get(&end.group).is_some_and(|opened| opened.is_before(end));
        self.is_restored |= self.testimony.values().flatten().any(is_lost);
    }
}

#[cfg(test)]
mod tests {
    use photondb_replica::{Member, Members};

    use super::*;

    const OWN: ServerId = ServerId(1);
    const FIRST: GroupId = GroupId(1);
    const SECOND: GroupId = GroupId(2);

    /// A replica in a cluster of five, whose log has not grown since its start.
    fn status(index: u64) -> Status {
        let member = |number: u64| {
            let id = format!("{number:032x}").parse().expect("a UUID");
            (number, (Member { id, name: String::new(), address: String::new() }, true))
        };
        let members = Members { by_number: (1..=5).map(member).collect(), ..Members::default() };
        Status { own: 1, members, opened: Some(index), kept: index, ..Status::default() }
    }

    fn inquiry() -> Inquiry {
        let mut inquiry = Inquiry::new(OWN, [FIRST, SECOND]);
        inquiry.note_opened(FIRST, 0, &status(10));
        inquiry.note_opened(SECOND, 0, &status(10));
        inquiry
    }

    fn remembered(index: u64) -> Vec<LogEnd> {
        let mut witness = Witness::default();
        witness.note(OWN, LogEnd::kept(FIRST, 0, &status(index)).as_slice());
        witness.testify(OWN)
    }

    #[test]
    fn replicas_wait_for_a_majority_and_briefly_for_the_rest() {
        let mut inquiry = inquiry();
        inquiry.note_testimony(ServerId(2), remembered(10));
        inquiry.step(&status(1), Duration::ZERO);
        assert_eq!(inquiry.step(&status(1), 9 * PATIENCE), [3, 4, 5].map(ServerId));

        inquiry.note_testimony(ServerId(3), Vec::new());
        inquiry.step(&status(1), 10 * PATIENCE);
        assert_eq!(inquiry.take_verdict(FIRST), None);
        assert_eq!(inquiry.step(&status(1), 11 * PATIENCE), []);

        inquiry.note_testimony(ServerId(4), remembered(11));
        assert_eq!([FIRST, FIRST].map(|group| inquiry.take_verdict(group)), [Some(Verdict::Intact), None]);
    }

    #[test]
    fn a_witness_remembers_after_a_restart() {
        let mut witness = Witness::default();
        witness.note(OWN, &remembered(11));
        let mut restarted = Witness::stored(witness.take_news().expect("news"));
        assert_eq!(restarted.testify(OWN), remembered(11));

        restarted.note(OWN, &remembered(11));
        assert_eq!([witness.take_news(), restarted.take_news()], [None, None]);
        assert_eq!(Witness::stored(Bytes::from_static(&[0; 9])).testify(OWN), []);
    }

    #[test]
    fn a_loss_in_one_group_concerns_all() {
        let mut inquiry = inquiry();
        inquiry.note_testimony(ServerId(2), remembered(11));
        assert_eq!([FIRST, SECOND].map(|group| inquiry.take_verdict(group)), [Some(Verdict::Restored); 2]);
        assert_eq!([FIRST, GroupId(3)].map(|group| inquiry.take_verdict(group)), [None; 2]);
    }

    #[test]
    fn a_snapshot_from_before_the_upgrade_is_found_afterwards() {
        let mut inquiry = inquiry();
        inquiry.waive();
        assert_eq!(inquiry.take_verdict(FIRST), Some(Verdict::Intact));

        assert_eq!(inquiry.step(&status(1), 9 * PATIENCE), [2, 3, 4, 5].map(ServerId));
        inquiry.note_testimony(ServerId(2), remembered(11));
        assert_eq!(inquiry.take_verdict(FIRST), Some(Verdict::Restored));
    }

    #[test]
    fn a_loss_in_the_root_overturns_a_verdict() {
        let mut inquiry = inquiry();
        inquiry.waive();
        assert_eq!(inquiry.take_verdict(FIRST), Some(Verdict::Intact));
        inquiry.exempt(SECOND);
        inquiry.step(&Status { was_restored: true, ..status(1) }, Duration::ZERO);
        assert_eq!([FIRST, SECOND].map(|group| inquiry.take_verdict(group)), [Some(Verdict::Restored), None]);
    }
}

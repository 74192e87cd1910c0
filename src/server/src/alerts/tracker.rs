//! Turns observations into a queue of alerts.

use std::collections::{BTreeMap, VecDeque};
use std::time::SystemTime;

use bytes::Bytes;
use photondb_datum::{Datum, Text};

use super::observation::{Issues, Observation, TrackedIssue};
use crate::records::{RecordChange, RecordKind};

/// A change counts when so many observations in a row have it. Elections and joins cause shorter ones.
const OBSERVATIONS_MIN: u32 = 4;
/// Maximum number of waiting alerts. Further changes are noticed when there is room, if they last until then.
const QUEUE_MAX: usize = 1000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Began,
    /// The issue has become critical, or has ceased to be.
    Changed,
    Ended,
    /// Someone wants to see whether alerts arrive.
    Test,
}

#[derive(Clone, Debug)]
pub(super) struct Alert {
    pub event: Event,
    pub issue: TrackedIssue,
    pub server_name: String,
    pub time: SystemTime,
}

impl Alert {
    fn apply_to(&self, issues: &mut Issues) {
        match self.event {
            Event::Ended | Event::Test => issues.remove(&self.issue.key()),
            Event::Began | Event::Changed => issues.insert(self.issue.key(), self.issue.clone()),
        };
    }
}

#[derive(Default)]
pub(super) struct Tracker {
    /// The issues that the receiver takes for current.
    delivered: Issues,
    /// The last delivered alert of each issue whose record is outdated.
    unsaved: BTreeMap<Bytes, Alert>,
    queue: VecDeque<Alert>,
    /// How often each change has been observed that is not queued yet.
    unsettled: BTreeMap<Bytes, u32>,
}

impl Tracker {
    pub fn observe(&mut self, mut observation: Observation) {
        if let Some(stored) = observation.stored.take() {
            self.delivered = stored;
        }
        for alert in self.unsaved.values() {
            alert.apply_to(&mut self.delivered);
        }
        let mut announced = self.delivered.clone();
        for alert in &self.queue {
            alert.apply_to(&mut announced);
        }
        let earlier = std::mem::take(&mut self.unsettled);
        for (event, issue) in changes(&announced, &observation) {
            let key = issue.key();
            let count = earlier.get(&key).map_or(1, |count| count.saturating_add(1));
            if count < OBSERVATIONS_MIN || self.queue.len() >= QUEUE_MAX {
                self.unsettled.insert(key, count);
            } else {
                let server_name = observation.server_name.clone();
                self.queue.push_back(Alert { event, issue, server_name, time: SystemTime::now() });
            }
        }
    }

    /// The delivered alerts whose issues this server still sees and reports.
    pub fn ongoing(&self, observation: &Observation) -> Vec<Alert> {
        let mut alerts = Vec::new();
        for (key, issue) in &self.delivered {
            if observation.current.contains_key(key) && observation.reports_beginning(issue) {
                let server_name = observation.server_name.clone();
                alerts.push(Alert {
                    event: Event::Began,
                    issue: issue.clone(),
                    server_name,
                    time: SystemTime::now(),
                });
            }
        }
        alerts
    }

    /// The oldest waiting alert. Drops those that another server has delivered meanwhile.
    pub fn next_alert(&mut self) -> Option<Alert> {
        loop {
            let alert = self.queue.front()?;
            let known = self.delivered.get(&alert.issue.key()).map(TrackedIssue::is_critical);
            if known != (alert.event != Event::Ended).then(|| alert.issue.is_critical()) {
                return Some(alert.clone());
            }
            self.queue.pop_front();
        }
    }

    /// Removes the alert that [`Tracker::next_alert`] has returned.
    pub fn confirm_delivery(&mut self) {
        if let Some(alert) = self.queue.pop_front() {
            alert.apply_to(&mut self.delivered);
            self.unsaved.insert(alert.issue.key(), alert);
        }
    }

    pub fn unsaved_changes(&self) -> Vec<RecordChange> {
        let changes = self.unsaved.iter().map(|(key, alert)| match alert.event {
            Event::Ended | Event::Test => RecordChange::Delete(key.clone()),
            Event::Began | Event::Changed => RecordChange::Insert(key.clone(), alert.issue.encode()),
        });
        changes.collect()
    }

    pub fn confirm_saving(&mut self) {
        self.unsaved.clear();
    }
}

/// The differences that the observing server has to report.
fn changes(announced: &Issues, observation: &Observation) -> Vec<(Event, TrackedIssue)> {
    // An issue whose record was displaced would begin again and again.
    let has_room = announced.len() + QUEUE_MAX < RecordKind::Alert.count_max() / 2;
    let mut changes = Vec::new();
    for (key, issue) in observation.current.iter().filter(|(_, issue)| observation.reports_beginning(issue)) {
        match announced.get(key) {
            None if has_room => changes.push((Event::Began, issue.clone())),
            Some(known) if known.is_critical() != issue.is_critical() => {
                changes.push((Event::Changed, with_id_of(known, issue.clone())));
            }
            _ => {}
        }
    }
    changes.sort_by_key(|(_, issue)| !issue.is_critical());
    for (key, issue) in announced {
        if !observation.current.contains_key(key) && observation.reports_end(issue) {
            changes.push((Event::Ended, issue.clone()));
        }
    }
    changes
}

/// Receivers match alerts by their ids, but each leader gives an issue another one.
fn with_id_of(known: &TrackedIssue, mut issue: TrackedIssue) -> TrackedIssue {
    if let (Datum::Object(fields), Some(id)) = (issue.row.clone(), known.row.get("id")) {
        issue.row = Datum::Object(fields.with(Text::from_static("id"), id));
    }
    issue
}

#[cfg(test)]
mod tests {
    use super::super::observation::{Role, by_key, text};
    use super::*;

    fn issue(kind: &str, owner: Option<&str>) -> TrackedIssue {
        TrackedIssue { row: Datum::object([("type", Datum::from(kind))]), owner: owner.map(str::to_owned) }
    }

    fn observation(role: Role, current: &[TrackedIssue], stored: &[TrackedIssue]) -> Observation {
        Observation {
            role,
            server_id: "ann".to_owned(),
            server_name: "ann".to_owned(),
            member_ids: vec!["ann".to_owned(), "bob".to_owned()],
            current: by_key(current.iter().cloned()),
            stored: Some(by_key(stored.iter().cloned())),
        }
    }

    fn settle(tracker: &mut Tracker, role: Role, current: &[TrackedIssue], stored: &[TrackedIssue]) {
        for _ in 0..OBSERVATIONS_MIN {
            tracker.observe(observation(role, current, stored));
        }
    }

    fn deliver(tracker: &mut Tracker) -> Vec<String> {
        let mut alerts = Vec::new();
        while let Some(alert) = tracker.next_alert() {
            alerts.push(format!("{:?} {}", alert.event, text(&alert.issue.row, "type")));
            tracker.confirm_delivery();
        }
        alerts
    }

    #[test]
    fn each_role_reports_its_own_issues() {
        let current = [issue("disk", Some("ann")), issue("index", None), issue("unreachable_server", None)];
        let stored = [issue("backup", None), issue("bob's", Some("bob")), issue("removed", Some("eve"))];
        for (role, expected) in [
            (Role::Leader, "Began disk, Began index, Began unreachable_server, Ended backup, Ended removed"),
            (Role::Follower, "Began disk"),
            (Role::FirstSurvivor, "Began disk, Began unreachable_server"),
            (Role::OtherSurvivor, "Began disk"),
        ] {
            let mut tracker = Tracker::default();
            settle(&mut tracker, role, &current, &stored);
            let mut alerts = deliver(&mut tracker);
            alerts.sort();
            assert_eq!(alerts.join(", "), expected);
            let ongoing = tracker.ongoing(&observation(role, &current, &stored));
            assert_eq!(ongoing.len(), expected.matches("Began").count());
            // Nothing is repeated while the records cannot be saved.
            settle(&mut tracker, role, &current, &stored);
            assert!(deliver(&mut tracker).is_empty());
        }
    }

    #[test]
    fn brief_issues_and_those_that_another_server_has_delivered_are_not_posted() {
        let issues = [issue("index", None)];
        let mut tracker = Tracker::default();
        for round in 0..20 {
            tracker.observe(observation(Role::Leader, &issues[..round % 2], &[]));
        }
        assert!(deliver(&mut tracker).is_empty());
        settle(&mut tracker, Role::Leader, &issues, &[]);
        settle(&mut tracker, Role::Follower, &[], &issues);
        assert!(deliver(&mut tracker).is_empty());
    }

    #[test]
    fn a_full_queue_loses_no_lasting_change() {
        let issues: Vec<_> = (0..QUEUE_MAX + 5).map(|number| issue(&number.to_string(), None)).collect();
        let mut tracker = Tracker::default();
        for expected in [QUEUE_MAX, 5, 0] {
            settle(&mut tracker, Role::Leader, &issues, &[]);
            assert_eq!(deliver(&mut tracker).len(), expected);
        }
    }
}

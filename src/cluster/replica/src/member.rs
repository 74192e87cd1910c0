//! The servers of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use raft::eraftpb::{ConfChange, ConfChangeType, ConfState};
use uuid::Uuid;

/// A server of a cluster. Its fields contain no tabs and line breaks, which separate them when encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Identifies the server in system tables.
    pub id: Uuid,
    /// The server's name.
    pub name: String,
    /// The host and the port at which other servers reach it.
    pub address: String,
}

/// All servers of a cluster by their number. Numbers are never reused: a server that joins again without
/// its former data must not count as the server that had acknowledged that data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    /// The members, and whether they vote.
    pub by_number: BTreeMap<u64, (Member, bool)>,
    /// Those that have copied the data, and want no vote. Others without a vote are still joining.
    pub nonvoting: BTreeSet<u64>,
    /// The highest number that was ever used.
    pub last_number: u64,
}

const VOTER: &str = "voter";
const LEARNER: &str = "learner";
const NONVOTING: &str = "nonvoting";
/// The id of the changes that make a member non-voting. The library ignores it.
pub(crate) const NONVOTING_CHANGE: u64 = 1;

impl Member {
    /// The encoded form of a new member in the Raft log.
    pub(crate) fn encode(&self) -> Vec<u8> {
        format!("{}\t{}\t{}", self.id, self.name, self.address).into_bytes()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        Self::of_fields(&mut std::str::from_utf8(bytes).ok()?.split('\t'))
    }

    fn of_fields<'a>(fields: &mut impl Iterator<Item = &'a str>) -> Option<Self> {
        let id = fields.next()?.parse().ok()?;
        Some(Self { id, name: fields.next()?.to_owned(), address: fields.next()?.to_owned() })
    }
}

impl Members {
    /// A cluster with a single server.
    pub fn single(member: Member) -> Self {
        Self { by_number: [(1, (member, true))].into(), last_number: 1, ..Self::default() }
    }

    /// The member with a name.
    pub fn named(&self, name: &str) -> Option<u64> {
        self.by_number.iter().find(|(_, (member, _))| member.name == name).map(|(number, _)| *number)
    }

    /// Whether the server with a number was a member, and is none any more.
    pub fn has_removed(&self, number: u64) -> bool {
        number <= self.last_number && !self.by_number.contains_key(&number)
    }

    /// Whether a member has copied the data and caught up.
    pub fn has_joined(&self, number: u64) -> bool {
        self.by_number.get(&number).is_some_and(|(_, votes)| *votes || self.nonvoting.contains(&number))
    }

    fn add(&mut self, number: u64, member: Member) {
        self.by_number.insert(number, (member, false));
        self.last_number = self.last_number.max(number);
    }

    /// Carries out a change that is committed.
    pub(crate) fn change(&mut self, change: &ConfChange) {
        if change.change_type != ConfChangeType::AddLearnerNode {
            self.nonvoting.remove(&change.node_id);
        }
        match (change.change_type, Member::decode(&change.context)) {
            (ConfChangeType::AddLearnerNode, Some(member)) => self.add(change.node_id, member),
            (ConfChangeType::AddNode, changed) => {
                if let Some((member, votes)) = self.by_number.get_mut(&change.node_id) {
                    *votes = true;
                    *member = changed.unwrap_or_else(|| member.clone());
                }
            }
            (ConfChangeType::RemoveNode, _) => drop(self.by_number.remove(&change.node_id)),
            (ConfChangeType::AddLearnerNode, None) => {
                if change.id == NONVOTING_CHANGE
                    && let Some((_, votes)) = self.by_number.get_mut(&change.node_id)
                {
                    *votes = false;
                    self.nonvoting.insert(change.node_id);
                }
            }
        }
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut text = self.last_number.to_string();
        for (number, (member, votes)) in &self.by_number {
            let kind = if *votes {
                VOTER
            } else if self.nonvoting.contains(number) {
                NONVOTING
            } else {
                LEARNER
            };
            text.push_str(&format!("\n{number}\t{kind}\t"));
            text.push_str(&String::from_utf8_lossy(&member.encode()));
        }
        text.into_bytes()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut lines = std::str::from_utf8(bytes).ok()?.lines();
        let last_number = lines.next()?.parse().ok()?;
        let mut nonvoting = BTreeSet::new();
        let member = |line: &str| {
            let mut fields = line.split('\t');
            let (number, kind) = (fields.next()?.parse().ok()?, fields.next()?);
            if kind == NONVOTING {
                nonvoting.insert(number);
            }
            Some((number, (Member::of_fields(&mut fields)?, kind == VOTER)))
        };
        Some(Self { by_number: lines.map(member).collect::<Option<_>>()?, nonvoting, last_number })
    }

    /// The members in the form that the Raft library uses.
    pub(crate) fn conf_state(&self) -> ConfState {
        let of = |wanted: bool| {
            let wanted = self.by_number.iter().filter(move |(_, (_, votes))| *votes == wanted);
            wanted.map(|(number, _)| *number).collect::<Vec<_>>()
        };
        ConfState::from((of(true), of(false)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_read_as_written() {
        let member = |name: &str| Member {
            id: Uuid::from_u128(7),
            name: name.to_owned(),
            address: "db-1.example:29015".to_owned(),
        };
        assert_eq!(Member::decode(&member("a").encode()), Some(member("a")));
        let mut members = Members::single(member("a"));
        members.add(5, member("b"));
        assert_eq!(Members::decode(&members.encode()), Some(members.clone()));
        assert_eq!((members.named("b"), members.named("c"), members.last_number), (Some(5), None, 5));
        assert_eq!(members.conf_state(), ConfState::from((vec![1], vec![5])));
        for damaged in ["", "x", "1\n2", "1\n2\tvoter\tx\ty\tz"] {
            assert_eq!(Members::decode(damaged.as_bytes()), None, "{damaged:?}");
        }
    }
}

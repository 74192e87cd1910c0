//! Which connections are open in a cluster. This part has neither a clock nor a network of its own.
//!
//! Each server keeps a [`Roll`], and reports it to the leader, whose [`Attendance`] decides which rows have ended. A server
//! whose reports do not arrive ends its names before the leader gives up on it. So a client that still has a name has its rows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A server ends its names so long after it has sent its last report that arrived.
pub(super) const LEASE: Duration = Duration::from_secs(8);
/// The leader ends the rows of a server that has been silent for so long.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(12);
/// Begins every name.
pub(super) const PREFIX: &str = "connection:";

/// The value of `_connection`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    /// A random number for each start of a server.
    run: u64,
    number: u64,
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{:016x}:{}", self.run, self.number)
    }
}

impl Name {
    /// `None` for any text that no server would write.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (run, number) = text.strip_prefix(PREFIX)?.split_once(':')?;
        let name = Self { run: u64::from_str_radix(run, 16).ok()?, number: number.parse().ok()? };
        (name.to_string() == text).then_some(name)
    }
}

/// The names that one server has given out.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Roll {
    run: u64,
    /// Grows with each change, so that a late report is recognized.
    pub(super) version: u64,
    /// No number is used twice.
    next: u64,
    open: BTreeSet<u64>,
}

impl Roll {
    pub(super) fn new(run: u64) -> Self {
        Self { run, ..Self::default() }
    }

    /// A client may get the name when the leader has this version of the roll.
    pub(super) fn open(&mut self) -> Name {
        let name = Name { run: self.run, number: self.next };
        self.open.insert(self.next);
        self.next += 1;
        self.version += 1;
        name
    }

    pub(super) fn close(&mut self, name: Name) {
        self.version += u64::from(self.open.remove(&name.number));
    }

    pub(super) fn close_all(&mut self) {
        self.version += u64::from(!std::mem::take(&mut self.open).is_empty());
    }

    pub(super) fn is_open(&self, name: Name) -> bool {
        self.open.contains(&name.number)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }
}

/// What a leader has heard during its term. Times count from the start of that.
#[derive(Default)]
pub(super) struct Attendance {
    /// The last roll of each run, with the time of its arrival.
    rolls: BTreeMap<u64, (Roll, Duration)>,
}

impl Attendance {
    /// Returns the names that have ended since the last report. `None` if only the rows can tell.
    pub(super) fn hear(&mut self, roll: Roll, now: Duration) -> Option<Vec<Name>> {
        let run = roll.run;
        let Some((known, heard)) = self.rolls.get_mut(&run) else {
            self.rolls.insert(run, (roll, now));
            return None;
        };
        *heard = now;
        if roll.version <= known.version {
            return Some(Vec::new());
        }

        // A name that no report has listed has never reached a client.
        let ended = known.open.difference(&roll.open).map(|&number| Name { run, number }).collect();
        *known = roll;
        Some(ended)
    }

    /// Forgets the servers that are silent. Returns whether one of them had names.
    pub(super) fn drop_silent(&mut self, now: Duration) -> bool {
        let silent = self.rolls.extract_if(.., |_, (_, heard)| now.saturating_sub(*heard) > SILENCE_MAX);
        silent.fold(false, |had_names, (_, (roll, _))| had_names || !roll.is_empty())
    }

    /// Whether the rows with a name are to be deleted.
    pub(super) fn has_ended(&self, name: Name, now: Duration) -> bool {
        match self.rolls.get(&name.run) {
            Some((roll, _)) => name.number < roll.next && !roll.is_open(name),
            // A server may only have reported to an earlier leader so far.
            None => now > SILENCE_MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TICK: Duration = Duration::from_millis(500);

    /// A server with its clients, whose reports may be lost or late.
    #[derive(Default)]
    struct Member {
        roll: Roll,
        confirmed: Option<(u64, Duration)>,
        /// The names that clients have, or wait for, each with the version that lists it.
        names: Vec<(Name, u64)>,
        on_their_way: Vec<(Roll, Duration)>,
    }

    #[test]
    fn a_name_that_a_client_has_never_ends_and_each_other_one_does() {
        for seed in 1..200_u64 {
            let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
            let mut roll_die = |sides: u64| {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
                (state >> 33) % sides
            };
            let (mut leader, mut term_began) = (Attendance::default(), Duration::ZERO);
            let (mut member, mut given) = (Member::default(), BTreeSet::new());
            let mut outage_ticks = 0_u64;

            for now in (0..600).map(|tick| TICK * tick) {
                let is_calm = now > TICK * 540;
                match roll_die(60) {
                    _ if is_calm => outage_ticks = 0,
                    0 => (leader, term_began) = (Attendance::default(), now),
                    1 => member = Member { roll: Roll::new(member.roll.run + 1), ..Member::default() },
                    2 => outage_ticks = roll_die(40),
                    3..15 => member.names.push((member.roll.open(), member.roll.version)),
                    15..22 => member.names.pop().into_iter().for_each(|(name, _)| member.roll.close(name)),
                    _ => {}
                }

                if member.confirmed.is_some_and(|(_, sent)| now - sent >= LEASE) {
                    member.roll.close_all();
                    member.confirmed = None;
                }
                member.names.retain(|(name, _)| member.roll.is_open(*name));
                member.on_their_way.push((member.roll.clone(), now));
                outage_ticks = outage_ticks.saturating_sub(1);
                let delay = if is_calm { 1 } else { roll_die(3) as usize + 1 };
                if let Some(at) = member.on_their_way.len().checked_sub(delay).filter(|_| outage_ticks == 0) {
                    let (roll, sent) = member.on_their_way.remove(at);
                    if now - sent < LEASE {
                        member.confirmed = member.confirmed.max(Some((roll.version, sent)));
                    }
                    let ended = leader.hear(roll, now - term_began).unwrap_or_default();
                    assert!(ended.iter().all(|name| !member.roll.is_open(*name)), "seed {seed}");
                }

                leader.drop_silent(now - term_began);
                let version = member.confirmed.map_or(0, |(version, _)| version);
                for (name, _) in member.names.iter().filter(|(_, listed_in)| *listed_in <= version) {
                    assert!(!leader.has_ended(*name, now - term_began), "seed {seed}");
                    given.insert(*name);
                }
            }

            let end = TICK * 600 - term_began;
            for name in given.into_iter().filter(|name| member.names.iter().all(|(open, _)| open != name)) {
                assert!(leader.has_ended(name, end), "seed {seed}");
            }
        }
    }

    #[test]
    fn only_the_text_of_a_server_is_a_name() {
        let name = Roll::new(7).open();
        assert_eq!(Name::parse(&name.to_string()), Some(name));
        for text in ["connection:7:0", "connection:0000000000000007:+0", "wifi", ""] {
            assert_eq!(Name::parse(text), None);
        }
    }
}

//! Positions in several logs.

use crate::LogPosition;

/// Identifies one of the logs in which a table's writes are recorded. Each shard has one. Shards of
/// the same server may share one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct LogId(pub u64);

/// Positions in one or more logs. Logs that are not mentioned are at position 0, before their first
/// record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogPositions {
    /// The log with the lowest id. Most queries concern a single one, which needs no allocation.
    first: (LogId, LogPosition),
    /// The other logs, in the order of their ids.
    others: Vec<(LogId, LogPosition)>,
}

impl LogPositions {
    /// A position in one log.
    pub fn of(log: LogId, position: LogPosition) -> Self {
        Self { first: (log, position), others: Vec::new() }
    }

    /// The position in one of the logs.
    pub fn get(&self, log: LogId) -> LogPosition {
        self.iter().find(|(known, _)| *known == log).map(|(_, position)| position).unwrap_or_default()
    }

    /// Whether a record at a position is at or before these positions.
    pub fn include(&self, log: LogId, position: LogPosition) -> bool {
        position <= self.get(log)
    }

    /// All positions that are not 0, in the order of the logs.
    pub fn iter(&self) -> impl Iterator<Item = (LogId, LogPosition)> + '_ {
        let all = std::iter::once(self.first).chain(self.others.iter().copied());
        all.filter(|(_, position)| *position != LogPosition::default())
    }

    /// Raises the position in a log, unless it is already higher.
    pub fn raise(&mut self, log: LogId, position: LogPosition) {
        if position == LogPosition::default() {
            return;
        }
        if self.first.1 == LogPosition::default() && self.others.is_empty() {
            self.first = (log, position);
            return;
        }
        if self.first.0 == log {
            self.first.1 = self.first.1.max(position);
            return;
        }
        let mut added = (log, position);
        if log < self.first.0 {
            std::mem::swap(&mut self.first, &mut added);
        }
        match self.others.binary_search_by_key(&added.0, |(log, _)| *log) {
            Ok(at) => self.others[at].1 = self.others[at].1.max(added.1),
            Err(at) => self.others.insert(at, added),
        }
    }

    /// The higher position in each log.
    pub fn max(mut self, other: &Self) -> Self {
        other.iter().for_each(|(log, position)| self.raise(log, position));
        self
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{Random, SeededRandom};

    #[test]
    fn each_log_keeps_its_highest_position() {
        let random = SeededRandom::new(3);
        for _ in 0..200 {
            let (mut positions, mut expected) = (LogPositions::default(), BTreeMap::new());
            for _ in 0..random.below(8) {
                let (log, position) = (LogId(random.below(5)), LogPosition(random.below(4)));
                positions.raise(log, position);
                let known: &mut LogPosition = expected.entry(log).or_default();
                *known = position.max(*known);
            }
            expected.retain(|_, position| position.0 > 0);
            assert_eq!(
                positions.iter().collect::<Vec<_>>(),
                expected.clone().into_iter().collect::<Vec<_>>()
            );
            for log in (0..5).map(LogId) {
                let known = expected.get(&log).copied().unwrap_or_default();
                assert!(positions.include(log, known) && !positions.include(log, LogPosition(known.0 + 1)));
            }
            let both = LogPositions::of(LogId(2), LogPosition(3)).max(&positions);
            assert_eq!(both.get(LogId(2)), LogPosition(3));
        }
    }
}

//! How many entries a group has read, and how many it has left. Deletions can make both unknown, in the same cases as in Redis.

use photondb_server::procedures::Direction;

use crate::keyspace::{Group, Keyspace, Stream, StreamId};
use crate::reply::Reply;

/// A stream, with the id of its first entry.
pub(super) struct Progress<'a> {
    stream: &'a Stream,
    pub(super) first_id: Option<StreamId>,
}

impl<'a> Progress<'a> {
    pub(super) fn of(keyspace: &mut Keyspace<'_>, stream: &'a Stream) -> Result<Self, Reply> {
        Ok(Self { stream, first_id: stream.edge(keyspace, Direction::Forward)?.map(|entry| entry.id) })
    }

    /// Moves a group to its next entry.
    pub(super) fn advance(&self, group: &mut Group, id: StreamId) {
        let counted = group.entries_read.filter(|_| self.is_counted(group));
        group.entries_read = counted.map(|read| read.saturating_add(1)).or_else(|| self.added_up_to(id));
        group.last_id = id;
    }

    pub(super) fn lag(&self, group: &Group) -> Option<i64> {
        if self.first_id.is_none_or(|first| group.last_id < first && !self.has_gap_from(first)) {
            return Some(self.stream.len() as i64);
        }
        let counted = group.entries_read.filter(|_| !self.has_gap_from(group.last_id));
        counted.or_else(|| self.added_up_to(group.last_id)).map(|read| self.stream.added - read)
    }

    /// Whether no entry after the group's last one was trimmed or deleted.
    fn is_counted(&self, group: &Group) -> bool {
        Some(group.last_id) >= self.first_id && !self.has_gap_from(group.last_id)
    }

    /// Whether an entry with this id or a later one was deleted.
    fn has_gap_from(&self, id: StreamId) -> bool {
        self.stream.last_deleted_id >= id
    }

    /// The number of entries that were ever added up to an id. It is only known at the two ends of the stream.
    fn added_up_to(&self, id: StreamId) -> Option<i64> {
        let Stream { added, last_id, .. } = *self.stream;
        match self.first_id {
            _ if added == 0 || id == last_id => Some(added),
            None if id < last_id => Some(added),
            Some(first) if id <= first && !self.has_gap_from(first) => {
                Some(added - self.stream.len() as i64 + i64::from(id == first))
            }
            _ => None,
        }
    }
}

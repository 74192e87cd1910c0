//! The consumer groups of a stream, as further rows of it.
//!
//! A group has a row, and so has each of its consumers. A pending entry has two: one among those of the group, and one among
//! those of its consumer.

use bytes::Bytes;
use photondb_server::procedures::{Direction, Flow};
use sha2::{Digest, Sha256};

use super::Keyspace;
use super::ids::datum_of;
use super::limits::ReplySize;
use super::rows::{Row, Rows, name_with, with_prefix};
use super::stream::{Ids, Stream, StreamId, names_of};
use crate::reply::Reply;

const CONSUMERS: &[u8] = b"c";
const GROUPS: &[u8] = b"g";
const PENDING: &[u8] = b"p";
const PENDING_BY_CONSUMER: &[u8] = b"q";
/// So much of the name of a group or consumer is in that of its row.
const NAME_BYTES_MAX: usize = 256;
/// Length of the hash that stands for such a name in other rows.
const HASH_BYTES: usize = 16;

/// A consumer group.
pub(crate) struct Group {
    rows: Rows,
    hash: Vec<u8>,
    pub(crate) name: Bytes,
    /// The last entry that was delivered.
    pub(crate) last_id: StreamId,
    /// How many entries the stream has ever had up to that one, if that is known.
    pub(crate) entries_read: Option<i64>,
}

/// A consumer in a group.
pub(crate) struct Consumer {
    pub(crate) name: Bytes,
    /// When it last asked for entries.
    pub(crate) seen_at_ms: i64,
    /// When it last got some.
    pub(crate) active_at_ms: Option<i64>,
}

/// An entry that was delivered and not acknowledged.
pub(crate) struct Pending {
    pub(crate) id: StreamId,
    pub(crate) consumer: Bytes,
    pub(crate) delivered_at_ms: i64,
    pub(crate) deliveries: i64,
}

fn hash_of(name: &[u8]) -> Vec<u8> {
    Sha256::digest(name)[..HASH_BYTES].to_vec()
}

/// An unknown number is stored as -1.
fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

impl Consumer {
    fn of_row(row: Row) -> Result<Self, Reply> {
        Ok(Self {
            name: row.bytes("consumer")?,
            seen_at_ms: row.parsed("seen_at_ms")?,
            active_at_ms: known(row.parsed("active_at_ms")?),
        })
    }
}

impl Pending {
    fn of_row(row: Row) -> Result<Self, Reply> {
        Ok(Self {
            id: StreamId::of_row(&row)?,
            consumer: row.bytes("consumer")?,
            delivered_at_ms: row.parsed("delivered_at_ms")?,
            deliveries: row.parsed("deliveries")?,
        })
    }

    /// It is never negative, even if the clock of a new leader is behind.
    pub(crate) fn idle_ms(&self, now_ms: i64) -> i64 {
        now_ms.saturating_sub(self.delivered_at_ms).max(0)
    }
}

impl Stream {
    /// A group that is not saved yet.
    pub(crate) fn new_group(&self, name: Bytes, last_id: StreamId, entries_read: i64) -> Group {
        Group { rows: self.head.rows, hash: hash_of(&name), name, last_id, entries_read: known(entries_read) }
    }

    fn group_of(&self, row: &Row) -> Result<Group, Reply> {
        Ok(self.new_group(row.bytes("group")?, row.parsed("last_id")?, row.parsed("entries_read")?))
    }

    pub(crate) fn group(&self, keyspace: &mut Keyspace<'_>, name: &[u8]) -> Result<Option<Group>, Reply> {
        let row = self.head.rows.get(keyspace, name_with(GROUPS, name, NAME_BYTES_MAX))?;
        row.map(|row| self.group_of(&row)).transpose()
    }

    pub(crate) fn groups(&self, keyspace: &mut Keyspace<'_>) -> Result<Vec<Group>, Reply> {
        self.head.rows.read_as(keyspace, with_prefix(GROUPS), Direction::Forward, 0..usize::MAX, |row| {
            self.group_of(&row)
        })
    }
}

impl Group {
    fn prefix(&self, kind: &[u8]) -> Vec<u8> {
        [kind, &self.hash].concat()
    }

    fn pending_prefix(&self, consumer: Option<&Bytes>) -> Vec<u8> {
        consumer.map_or_else(
            || self.prefix(PENDING),
            |name| [self.prefix(PENDING_BY_CONSUMER), hash_of(name)].concat(),
        )
    }

    fn consumer_row(&self, name: &[u8]) -> Vec<u8> {
        name_with(&self.prefix(CONSUMERS), name, NAME_BYTES_MAX)
    }

    pub(crate) fn save(&self, keyspace: &mut Keyspace<'_>) -> Result<(), Reply> {
        let fields = [
            ("group", datum_of(self.name.clone())),
            ("last_id", self.last_id.to_string().into()),
            ("entries_read", self.entries_read.unwrap_or(-1).to_string().into()),
        ];
        self.rows.put(keyspace, name_with(GROUPS, &self.name, NAME_BYTES_MAX), fields)
    }

    pub(crate) fn destroy(self, keyspace: &mut Keyspace<'_>) -> Result<(), Reply> {
        for kind in [CONSUMERS, PENDING, PENDING_BY_CONSUMER] {
            self.rows.remove_range(keyspace, with_prefix(&self.prefix(kind)), 0..usize::MAX)?;
        }
        self.rows.remove(keyspace, name_with(GROUPS, &self.name, NAME_BYTES_MAX))
    }

    pub(crate) fn consumer(
        &self,
        keyspace: &mut Keyspace<'_>,
        name: &[u8],
    ) -> Result<Option<Consumer>, Reply> {
        self.rows.get(keyspace, self.consumer_row(name))?.map(Consumer::of_row).transpose()
    }

    pub(crate) fn consumers(&self, keyspace: &mut Keyspace<'_>) -> Result<Vec<Consumer>, Reply> {
        let names = with_prefix(&self.prefix(CONSUMERS));
        self.rows.read_as(keyspace, names, Direction::Forward, 0..usize::MAX, Consumer::of_row)
    }

    /// Notes that a consumer has asked for entries, and creates it if it is new.
    pub(crate) fn touch_consumer(
        &self,
        keyspace: &mut Keyspace<'_>,
        name: &Bytes,
        has_got_entries: bool,
    ) -> Result<(), Reply> {
        let now_ms = keyspace.now_ms();
        let active_at_ms = if has_got_entries {
            Some(now_ms)
        } else {
            self.consumer(keyspace, name)?.and_then(|consumer| consumer.active_at_ms)
        };
        let fields = [
            ("consumer", datum_of(name.clone())),
            ("seen_at_ms", now_ms.to_string().into()),
            ("active_at_ms", active_at_ms.unwrap_or(-1).to_string().into()),
        ];
        self.rows.put(keyspace, self.consumer_row(name), fields)
    }

    /// Returns the number of its pending entries, which are gone with it.
    pub(crate) fn delete_consumer(&self, keyspace: &mut Keyspace<'_>, name: &Bytes) -> Result<usize, Reply> {
        let all = self.pending_range(keyspace, Some(name), &StreamId::ALL, 0, usize::MAX)?;
        for pending in &all {
            self.remove_pending(keyspace, pending)?;
        }
        self.rows.remove(keyspace, self.consumer_row(name))?;
        Ok(all.len())
    }

    pub(crate) fn pending(
        &self,
        keyspace: &mut Keyspace<'_>,
        id: StreamId,
    ) -> Result<Option<Pending>, Reply> {
        self.rows.get(keyspace, id.name(&self.prefix(PENDING)))?.map(Pending::of_row).transpose()
    }

    /// Of the group, or of one consumer.
    pub(crate) fn count_pending(
        &self,
        keyspace: &mut Keyspace<'_>,
        consumer: Option<&Bytes>,
    ) -> Result<usize, Reply> {
        self.rows.count(keyspace, with_prefix(&self.pending_prefix(consumer)))
    }

    /// The first pending id in a direction.
    pub(crate) fn pending_edge(
        &self,
        keyspace: &mut Keyspace<'_>,
        direction: Direction,
    ) -> Result<Option<StreamId>, Reply> {
        let rows = self.rows.read(keyspace, with_prefix(&self.prefix(PENDING)), direction, 0..1)?;
        rows.first().map(StreamId::of_row).transpose()
    }

    /// The first pending entries in a range that have been idle for some time.
    pub(crate) fn pending_range(
        &self,
        keyspace: &mut Keyspace<'_>,
        consumer: Option<&Bytes>,
        ids: &Ids,
        idle_ms_min: i64,
        count_max: usize,
    ) -> Result<Vec<Pending>, Reply> {
        let names = names_of(&self.pending_prefix(consumer), ids);
        let examined_max = if idle_ms_min > 0 && count_max > 0 { usize::MAX } else { count_max };
        let now_ms = keyspace.now_ms();
        let mut found = Vec::new();
        let mut size = ReplySize::default();
        self.rows.scan(keyspace, names, Direction::Forward, 0..examined_max, |row| {
            let pending = Pending::of_row(row)?;
            if pending.idle_ms(now_ms) >= idle_ms_min {
                size.add(size_of::<Pending>() + pending.consumer.len())?;
                found.push(pending);
            }
            Ok(if found.len() < count_max { Flow::Continue } else { Flow::Stop })
        })?;
        Ok(found)
    }

    /// Stores a pending entry. `old` is the one that it replaces.
    pub(crate) fn put_pending(
        &self,
        keyspace: &mut Keyspace<'_>,
        old: Option<&Pending>,
        new: &Pending,
    ) -> Result<(), Reply> {
        if let Some(old) = old.filter(|old| old.consumer != new.consumer) {
            self.remove_pending(keyspace, old)?;
        }
        let fields = [
            ("consumer", datum_of(new.consumer.clone())),
            ("delivered_at_ms", new.delivered_at_ms.to_string().into()),
            ("deliveries", new.deliveries.to_string().into()),
        ];
        self.rows.put(keyspace, new.id.name(&self.pending_prefix(None)), fields.clone())?;
        self.rows.put(keyspace, new.id.name(&self.pending_prefix(Some(&new.consumer))), fields)
    }

    pub(crate) fn remove_pending(&self, keyspace: &mut Keyspace<'_>, pending: &Pending) -> Result<(), Reply> {
        self.rows.remove(keyspace, pending.id.name(&self.pending_prefix(None)))?;
        self.rows.remove(keyspace, pending.id.name(&self.pending_prefix(Some(&pending.consumer))))
    }
}

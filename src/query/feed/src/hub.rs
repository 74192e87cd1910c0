//! The subscription that all feeds of a table share, and the channels that receive its changes.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_base::{GroupId, LogPositions, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedIdentity, FileOwner, Squash, Wake};
use photondb_plan::split_map::SplitMap;
use photondb_reql::ReqlError;
use photondb_table::{
    Budget, Change, CloseReason, FlushedFile, ReadSnapshot, Subscriber, Subscription, TableError,
};

use crate::bucket::Bucket;
use crate::channel::{Channel, PendingChanges};
use crate::context::FeedContext;
use crate::error::{before_sharing, before_waiting, failed};
use crate::expression::Expression;
use crate::interest::Interest;
use crate::limits::FEEDS_PER_TABLE_MAX;
use crate::readers::ReaderId;
use crate::routes::{Routes, Wakes, remove_point, under};

/// The hubs of all tables with feeds.
pub(crate) struct Hubs {
    context: Arc<FeedContext>,
    /// By their tables, and their groups if they follow only one.
    hubs: Mutex<HashMap<(TableId, Option<GroupId>), HubSlot>>,
}

/// Locked while its hub subscribes. That can wait for a group which the other hubs do not need.
type HubSlot = Arc<Mutex<Weak<Hub>>>;

/// A request for a feed.
pub(crate) struct FeedRequest {
    pub(crate) expression: Expression,
    pub(crate) identity: Option<FeedIdentity>,
    pub(crate) squash: Squash,
    pub(crate) rows_max: usize,
}

/// The feeds of a table. Exists from the first feed to the last one.
pub(crate) struct Hub {
    table: TableId,
    router: Arc<ChangeRouter>,
    members: Mutex<Members>,
    /// Ends the subscription when the last feed has ended.
    subscription: Subscription,
}

#[derive(Default)]
struct Members {
    /// Channels that new readers can join.
    channels: SplitMap<Arc<FeedIdentity>, Arc<Channel>>,
    readers: usize,
}

/// Receives the changes of the table.
struct ChangeRouter {
    partition: Option<GroupId>,
    state: Mutex<RouterState>,
}

#[derive(Default)]
struct RouterState {
    routes: Routes,
    /// The channels that announce flushed files.
    flush_channels: HashMap<FileOwner, Bucket<Channel>>,
    closed: Option<CloseReason>,
}

/// A reader of a channel. Dropping it ends its feed.
pub(crate) struct Reader {
    hub: Arc<Hub>,
    channel: Arc<Channel>,
    id: ReaderId,
    /// The key under which others find the channel.
    identity: Option<Arc<FeedIdentity>>,
}

impl Hubs {
    pub(crate) fn new(context: Arc<FeedContext>) -> Self {
        Self { context, hubs: Mutex::default() }
    }

    /// Adds a reader that receives the requested changes.
    pub(crate) fn join(&self, table: TableId, request: FeedRequest) -> Result<Reader, ReqlError> {
        self.hub(table, None)?.join(request)
    }

    /// The same for a reader that only looks at its own keys. If one partition has them all, it needs no other.
    pub(crate) fn join_by_keys(&self, table: TableId, request: FeedRequest) -> Result<Reader, ReqlError> {
        let partition =
            self.partition(table, &request.expression.interest).map_err(|error| failed(&error))?;
        self.hub(table, partition)?.join(request)
    }

    /// A channel without a table. Its owner adds rows to it.
    pub(crate) fn channel(&self, expression: Expression) -> Arc<Channel> {
        Channel::new(expression, Squash::Off)
    }

    /// The group that has all keys of a feed, if there is one.
    fn partition(&self, table: TableId, interest: &Interest) -> Result<Option<GroupId>, TableError> {
        let shards = &self.context.shards;
        match interest {
            Interest::Point(key) => shards.partition_of(table, key),
            Interest::Keys(keys) => {
                let mut common = None;
                for key in keys.keys() {
                    let Some(group) = shards.partition_of(table, key)? else { return Ok(None) };
                    if *common.get_or_insert(group) != group {
                        return Ok(None);
                    }
                }
                Ok(common)
            }
            Interest::All | Interest::Range(_) | Interest::Index { .. } => Ok(None),
        }
    }

    fn hub(&self, table: TableId, partition: Option<GroupId>) -> Result<Arc<Hub>, ReqlError> {
        let slot = Arc::clone(self.hubs.lock().entry((table, partition)).or_default());
        let mut current = match slot.try_lock() {
            Some(current) => current,
            None => before_waiting().map(|()| slot.lock())?,
        };
        if let Some(hub) = current.upgrade().filter(|hub| hub.router.state.lock().closed.is_none()) {
            return Ok(hub);
        }

        before_waiting()?;

        // A slot that nobody else refers to is not locked.
        self.hubs.lock().retain(|_, slot| Arc::strong_count(slot) > 1 || slot.lock().strong_count() > 0);

        let router = Arc::new(ChangeRouter { partition, state: Mutex::default() });
        let subscriber = Arc::clone(&router) as Arc<dyn Subscriber>;
        let mut subscription =
            self.context.shards.subscribe(table, subscriber).map_err(|error| failed(&error))?;
        drop(subscription.take_snapshot());
        let members = Mutex::default();
        let hub = Arc::new(Hub { table, router, members, subscription });
        *current = Arc::downgrade(&hub);
        Ok(hub)
    }
}

impl Hub {
    fn join(self: Arc<Self>, request: FeedRequest) -> Result<Reader, ReqlError> {
        before_sharing()?;
        let FeedRequest { expression, identity, squash, rows_max } = request;
        if let Interest::Index { index, .. } = &expression.interest {
            // Before the reader takes its snapshot, so that no later change lacks the values.
            self.subscription.include_index(*index);
        }
        let mut members = self.members.lock();
        if members.readers >= FEEDS_PER_TABLE_MAX {
            let error = TableError::Limit { what: "feeds of one table", max: FEEDS_PER_TABLE_MAX };
            return Err(failed(&error));
        }
        members.readers += 1;
        let found =
            identity.as_ref().and_then(|identity| members.channels.part(identity).get_key_value(identity));
        if let Some((identity, channel)) = found {
            let (channel, identity) = (Arc::clone(channel), Some(Arc::clone(identity)));
            let id = channel.join(rows_max);
            drop(members);
            return Ok(Reader { hub: self, channel, id, identity });
        }
        let channel = Channel::new(expression, squash);
        let id = channel.join(rows_max);
        self.router.add(&channel);
        let identity = identity.map(Arc::new);
        if let Some(identity) = &identity {
            members.channels.part(identity).insert(Arc::clone(identity), Arc::clone(&channel));
        }
        drop(members);
        Ok(Reader { hub: self, channel, id, identity })
    }

    fn leave(&self, reader: &Reader) {
        let mut members = self.members.lock();
        members.readers -= 1;
        let (left, wake) = reader.channel.leave(reader.id);
        if left == 0 {
            if let Some(identity) = &reader.identity {
                members.channels.part(identity).remove(identity);
            }
            self.router.remove(&reader.channel);
        }
        drop(members);
        if let Some(wake) = wake {
            wake();
        }
    }
}

impl ChangeRouter {
    fn add(&self, channel: &Arc<Channel>) {
        let mut state = self.state.lock();
        match state.closed {
            Some(why) => channel.close(why),
            None => {
                state.routes.add(channel);
                if let Some(owner) = &channel.expression.flushes {
                    state.flush_channels.entry(owner.clone()).or_default().add(channel);
                }
            }
        }
    }

    fn remove(&self, channel: &Arc<Channel>) {
        let mut state = self.state.lock();
        state.routes.remove(channel);
        if let Some(owner) = &channel.expression.flushes {
            remove_point(&mut state.flush_channels, owner, channel);
        }
    }
}

impl Subscriber for ChangeRouter {
    fn change(&self, change: &Arc<Change>) {
        let mut wakes = Wakes::new();
        self.state.lock().routes.send(change, &mut wakes);
        // Without holding the lock: a callback may drop the last feed of the table.
        wakes.into_iter().for_each(|wake| wake());
    }

    fn flushed(&self, file: &FlushedFile) {
        let channels = under(&self.state.lock().flush_channels, &file.user).to_vec();
        for channel in channels {
            channel.send_rows(Ok(vec![Datum::object([(FlushedFile::FIELD, file.describe())])]));
        }
    }

    fn partition(&self) -> Option<GroupId> {
        self.partition
    }

    fn closed(&self, why: CloseReason) {
        let channels = {
            let mut state = self.state.lock();
            state.closed.get_or_insert(why);
            state.routes.clear()
        };
        for channel in channels {
            channel.close(why);
        }
    }
}

impl Reader {
    pub(crate) fn expression(&self) -> &Expression {
        &self.channel.expression
    }

    /// A snapshot of the table. The reader receives all changes after it.
    pub(crate) fn start(&self) -> Result<ReadSnapshot, ReqlError> {
        let shards = &self.expression().context.shards;
        let snapshot = match self.hub.router.partition {
            Some(group) => shards.partition_snapshot(self.hub.table, group),
            None => shards.snapshot(self.hub.table),
        };
        let snapshot = snapshot.map_err(|error| failed(&error))?;
        self.start_after(snapshot.positions().clone());
        Ok(snapshot)
    }

    /// Skips the earlier changes that are still on their way from other servers.
    pub(crate) fn skip_earlier(&self) -> Result<(), ReqlError> {
        // The table may have been partitioned since the hub has subscribed.
        let group = self.expression().context.shards.partition_of(self.hub.table, &[]);
        if group.map_err(|error| failed(&error))?.is_some() {
            return self.start().map(drop);
        }
        self.start_after(LogPositions::default());
        Ok(())
    }

    /// Skips changes up to some log positions.
    fn start_after(&self, positions: LogPositions) {
        self.channel.start_after(self.id, positions);
    }

    pub(crate) fn channel(&self) -> &Arc<Channel> {
        &self.channel
    }

    pub(crate) fn id(&self) -> ReaderId {
        self.id
    }

    /// See [`Channel::take`].
    pub(crate) fn take(&self, budget: Budget) -> PendingChanges {
        self.channel.take(self.id, budget)
    }

    pub(crate) fn prepare(&self) {
        self.channel.prepare(self.id);
    }

    pub(crate) fn on_ready(&self, wake: Wake) {
        self.channel.on_ready(self.id, wake);
    }

    pub(crate) fn due_in_us(&self) -> Option<u64> {
        self.channel.due_in_us(self.id)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.hub.leave(self);
    }
}

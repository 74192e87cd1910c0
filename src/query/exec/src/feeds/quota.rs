//! Counting the open changefeeds of each restricted user.

use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_plan::feed::Wake;
use photondb_reql::Reason;

use crate::error::{EvalError, Result};
use crate::restricted::client_network;

/// For each changefeed that a user may have, their replicas may follow this many shapes together.
const SHAPES_PER_FEED: usize = 32;

/// The users who have open feeds, with their numbers.
#[derive(Debug, Default)]
pub(super) struct FeedCounts(Mutex<HashMap<Subject, Count>>);

#[derive(Debug, Default)]
struct Count {
    open: usize,
    /// What ends those that have lost their client, oldest first.
    lost: VecDeque<Weak<dyn Fn() + Send + Sync>>,
}

/// To whom a feed is counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Subject {
    User(Text),
    /// A visitor who has not logged in. The embedding program has no address.
    Visitor(Option<IpAddr>),
}

impl Subject {
    fn of(principal: &Principal) -> Self {
        let visitor = || Self::Visitor(principal.client().map(|client| client_network(client.ip())));
        principal.uid().map_or_else(visitor, Self::User)
    }
}

/// Feeds that count until this is dropped.
pub(super) struct CountedFeeds {
    counts: Arc<FeedCounts>,
    subject: Subject,
    count: usize,
}

impl FeedCounts {
    /// Counts more shapes of a principal who may have `feeds_max` changefeeds.
    pub(super) fn add_shapes(
        self: &Arc<Self>,
        principal: &Principal,
        count: usize,
        feeds_max: usize,
    ) -> Result<CountedFeeds> {
        let count_max = feeds_max.saturating_mul(SHAPES_PER_FEED);
        self.add(principal, count, count_max).map_err(|error| {
            let message = format!(
                "Limit reached: the connected replicas of a user may follow {count_max} shapes together."
            );

            // There is room again when another device disconnects.
            error.reworded(message).because(Reason::RateLimited)
        })
    }

    /// Counts more feeds of a principal. Fails if it would have more than `count_max`, even after its lost ones have ended.
    pub(super) fn add(
        self: &Arc<Self>,
        principal: &Principal,
        count: usize,
        count_max: usize,
    ) -> Result<CountedFeeds> {
        let too_many = || {
            EvalError::resource(format!(
                "Limit reached: a user may have at most {count_max} open changefeeds.  Close those that are not needed."
            ))
        };
        let room = count_max.checked_sub(count).ok_or_else(too_many)?;
        let subject = Subject::of(principal);
        loop {
            let mut counts = self.0.lock();
            let known = counts.entry(subject.clone()).or_default();
            if known.open <= room {
                known.open += count;
                return Ok(CountedFeeds { counts: Arc::clone(self), subject, count });
            }

            // The feed that ends needs the lock.
            let oldest = known.lost.pop_front().ok_or_else(too_many)?;
            drop(counts);
            if let Some(end) = oldest.upgrade() {
                end();
            }
        }
    }

    /// Notes how a feed that has lost its client can be ended.
    pub(super) fn offer(&self, principal: &Principal, end: &Wake) {
        if let Some(known) = self.0.lock().get_mut(&Subject::of(principal)) {
            known.lost.retain(|end| end.strong_count() > 0);
            known.lost.push_back(Arc::downgrade(end));
        }
    }
}

impl Drop for CountedFeeds {
    fn drop(&mut self) {
        let mut counts = self.counts.0.lock();
        match counts.get_mut(&self.subject) {
            Some(known) if known.open > self.count => known.open -= self.count,
            _ => drop(counts.remove(&self.subject)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use photondb_catalog::APP;
    use photondb_datum::Datum;

    use super::*;

    fn visitor(address: &str) -> Principal {
        let client = SocketAddr::new(address.parse().expect("an address"), 1);
        Principal::remote(APP, client).with_auth(Datum::object([("uid", Datum::Null)]))
    }

    #[test]
    fn visitors_of_one_network_share_their_limit() {
        let counts = Arc::<FeedCounts>::default();
        let first = counts.add(&visitor("2001:db8::1"), 2, 2).expect("within the limit");
        assert!(counts.add(&visitor("2001:db8::2"), 1, 2).is_err());
        assert!(counts.add(&visitor("2001:db8:0:1::1"), 2, 2).is_ok());
        drop(first);
        assert!(counts.add(&visitor("2001:db8::2"), 2, 2).is_ok());
    }
}

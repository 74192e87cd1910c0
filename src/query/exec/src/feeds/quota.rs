//! Counting the open changefeeds of each restricted user.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_reql::Reason;

use crate::error::{EvalError, Result};
use crate::restricted::client_network;

/// For each changefeed that a user may have, their replicas may follow this many shapes together.
const SHAPES_PER_FEED: usize = 32;

/// The users who have open feeds, with their numbers.
#[derive(Debug, Default)]
pub(super) struct FeedCounts(Mutex<HashMap<Subject, usize>>);

/// To whom a feed is counted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Subject {
    User(Text),
    /// A visitor who has not logged in. The embedding program has no address.
    Visitor(Option<IpAddr>),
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

    /// Counts more feeds of a principal. Fails if it would have more than `count_max`.
    pub(super) fn add(
        self: &Arc<Self>,
        principal: &Principal,
        count: usize,
        count_max: usize,
    ) -> Result<CountedFeeds> {
        let visitor = || Subject::Visitor(principal.client().map(|client| client_network(client.ip())));
        let subject = principal.uid().map_or_else(visitor, Subject::User);
        let mut counts = self.0.lock();
        let total = counts.get(&subject).copied().unwrap_or(0) + count;
        if total > count_max {
            return Err(EvalError::resource(format!(
                "Limit reached: a user may have at most {count_max} open changefeeds.  Close those that are not needed."
            )));
        }
        counts.insert(subject.clone(), total);
        Ok(CountedFeeds { counts: Arc::clone(self), subject, count })
    }
}

impl Drop for CountedFeeds {
    fn drop(&mut self) {
        let mut counts = self.counts.0.lock();
        match counts.get_mut(&self.subject) {
            Some(total) if *total > self.count => *total -= self.count,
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

//! The interface of changefeeds on a part of an order. `exec` computes sort keys, and `feed` keeps the ranking.

use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use photondb_datum::{Datum, DatumRef};
use photondb_reql::ReqlError;

use crate::feed::FeedTransform;

/// The settings of a feed on the first documents in an order. Other feeds have the default.
#[derive(Default)]
pub struct RankingPlan {
    /// The order and the limit, unless the scope of the feed has them.
    pub sort: Option<FeedSort>,
    /// Number of documents before those of the feed.
    pub skip: usize,
    /// Selects which of the ranked documents appear in the feed.
    pub filter_after_limit: Option<Arc<dyn FeedTransform>>,
}

/// An order without an index. Documents with equal keys keep the order of the feed's scope.
pub struct FeedSort {
    /// The sort keys.
    pub keys: Arc<dyn SortKeys>,
    /// Maximum number of documents.
    pub limit: usize,
}

/// The arguments of `orderBy`.
pub trait SortKeys: Send + Sync {
    /// Their values for a document that the filters of the feed keep.
    fn rank(&self, document: &Datum) -> Result<Vec<Rank>, ReqlError>;
}

/// The value of one sort key, which compares in the direction of the key. `None` if a row has no such value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// The lowest value is first.
    Ascending(Option<Datum>),
    /// The highest value is first.
    Descending(Reverse<Option<Datum>>),
}

impl From<Rank> for Option<Datum> {
    fn from(rank: Rank) -> Self {
        match rank {
            Rank::Ascending(value) | Rank::Descending(Reverse(value)) => value,
        }
    }
}

impl Rank {
    /// The ranks of a row's values; `directions` says which keys are descending.
    pub fn all(values: Vec<Option<Datum>>, directions: &[bool]) -> Vec<Self> {
        let rank = |(value, descending): (_, &bool)| {
            if *descending { Self::Descending(Reverse(value)) } else { Self::Ascending(value) }
        };
        values.into_iter().zip(directions).map(rank).collect()
    }

    /// Compares a value, which may be absent, with this one in the direction of the key.
    #[inline]
    pub fn compare_value(&self, value: Option<DatumRef<'_>>) -> Ordering {
        match self {
            Self::Ascending(held) => value.cmp(&held.as_ref().map(Datum::view)),
            Self::Descending(Reverse(held)) => held.as_ref().map(Datum::view).cmp(&value),
        }
    }

    /// The value.
    #[inline]
    pub fn value(&self) -> Option<&Datum> {
        match self {
            Self::Ascending(value) | Self::Descending(Reverse(value)) => value.as_ref(),
        }
    }

    /// The value, for replacing it by a copy.
    pub fn value_mut(&mut self) -> Option<&mut Datum> {
        match self {
            Self::Ascending(value) | Self::Descending(Reverse(value)) => value.as_mut(),
        }
    }
}

//! Feeds of users who may only see some documents, and watchers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use photondb_base::{Random, SeededRandom, inline_budget};
use photondb_datum::Datum;
use photondb_plan::feed::{
    FeedOpener, FeedOptions, FeedPlan, FeedScope, FeedStream, FeedTransform, Squash, Wake,
};
use photondb_plan::feed_access::{FeedLimits, FeedView, FeedWatcher};
use photondb_plan::feed_filter::{FieldRoute, RouteField};
use photondb_reql::ReqlError;
use photondb_table::{Budget, Change, DatumRange, Direction, ReadOp, ShardStream, Shards, TableError};

use super::support::{Fixture, INDEX, TABLE, drain, plan, printed, whole_table, with_background};
use crate::limits::RECENT_EVENTS_MAX;

/// Sees the documents whose `owners` include one of some users.
struct Owners {
    users: Vec<Datum>,
    has_routes: bool,
    /// Number of documents that were checked.
    checks: Arc<AtomicUsize>,
}

struct OwnersField;

impl RouteField for OwnersField {
    fn name(&self) -> &str {
        "owners"
    }

    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum)) {
        if let Some(Datum::Array(owners)) = document.get("owners") {
            owners.iter().for_each(|owner| visit(&owner));
        }
    }
}

impl FeedView for Owners {
    fn may_show(&self, document: &Datum) -> bool {
        self.checks.fetch_add(1, Ordering::Relaxed);
        let mut is_owned = false;
        OwnersField.visit_values(document, &mut |owner| is_owned |= self.users.contains(owner));
        is_owned
    }

    fn routes(&self) -> Option<Vec<FieldRoute>> {
        self.has_routes.then(|| {
            vec![FieldRoute { field: Arc::new(OwnersField), values: self.users.clone(), ranges: Vec::new() }]
        })
    }

    fn read(self: Arc<Self>, shards: &dyn Shards, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        Ok(Box::new(Visible(self, shards.read(op)?)))
    }
}

struct Visible(Arc<Owners>, Box<dyn ShardStream>);

impl ShardStream for Visible {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool, TableError> {
        let mut rows = Vec::new();
        let more = self.1.next_batch(budget, &mut rows)?;
        out.extend(rows.into_iter().filter(|row| self.0.may_show(row)));
        Ok(more)
    }

    fn skip(&mut self, _: u64) -> Result<u64, TableError> {
        Ok(0)
    }
}

fn owners(users: &[i32], has_routes: bool, checks: &Arc<AtomicUsize>) -> Arc<Owners> {
    Arc::new(Owners {
        users: users.iter().map(|user| (*user).into()).collect(),
        has_routes,
        checks: Arc::clone(checks),
    })
}

fn open(fixture: &Fixture, view: &Arc<Owners>, plan: FeedPlan) -> Box<dyn FeedStream> {
    fixture.feeds.open(vec![FeedPlan { view: Some(view.clone()), ..plan }]).expect("opens")
}

fn owned(id: i32, a: impl Into<Datum>, owners: &[i32]) -> Datum {
    let owners = Datum::array(owners.iter().map(|owner| Datum::from(*owner)));
    Datum::object([("id", id.into()), ("a", a.into()), ("owners", owners)])
}

fn with_value(value: i32) -> FeedScope {
    FeedScope::Index { index: INDEX, ranges: vec![DatumRange::point(value.into())] }
}

fn first(limit: usize) -> FeedScope {
    FeedScope::OrderLimit {
        index: Some(INDEX),
        range: DatumRange::all(),
        direction: Direction::Forward,
        limit,
    }
}

fn scopes() -> Vec<FeedScope> {
    let range = DatumRange { left: std::ops::Bound::Included(2.into()), ..DatumRange::all() };
    vec![
        whole_table(),
        FeedScope::Point { key: 3.into() },
        FeedScope::PrimaryKeys { keys: vec![1.into(), 1.into(), 4.into()] },
        FeedScope::Primary { range: range.clone() },
        FeedScope::Index { index: INDEX, ranges: vec![range] },
        with_value(1),
        first(2),
    ]
}

#[test]
fn feeds_are_like_those_on_a_copy_with_the_visible_documents() {
    for seed in 0..12 {
        let (random, table, copy) = (SeededRandom::new(seed), Fixture::new(false), Fixture::new(false));
        let view = owners(&[1, 2], seed % 4 != 0, &Arc::default());
        let number = |end| random.below(end) as i32;
        let write = || {
            let (id, remove) = (number(8), number(5) == 0);
            let document = owned(id, number(4), &[number(6), number(6)]);
            let is_visible = view.may_show(&document);
            if remove {
                table.remove(id)
            } else {
                table.put(document.clone())
            }
            if remove || !is_visible { copy.remove(id) } else { copy.put(document) }
        };
        (0..10).for_each(|_| write());
        let squash = if seed % 3 == 0 { Squash::Ready } else { Squash::Off };
        let options =
            FeedOptions { include_initial: true, squash, queue_rows_max: 4, ..FeedOptions::default() };
        // The second feed of the same keys is found by its view.
        let both = |scope: FeedScope| {
            let restricted = open(&table, &view, plan(scope.clone(), options.clone(), None));
            (restricted, copy.open(scope, options.clone()))
        };
        let mut feeds: Vec<_> =
            scopes().into_iter().rev().flat_map(|scope| [scope.clone(), scope]).map(both).collect();
        for _ in 0..30 {
            for (position, (restricted, expected)) in feeds.iter_mut().enumerate() {
                let (found, expected) = (drain(restricted.as_mut()), drain(expected.as_mut()));
                assert_eq!(printed(&found), printed(&expected), "seed {seed}, feed {position}");
            }
            (0..number(14)).for_each(|_| write());
        }
    }
}

#[test]
fn a_write_examines_only_the_feeds_of_its_owners() {
    for scope in [whole_table(), with_value(0), FeedScope::Point { key: 0.into() }, first(5)] {
        let (fixture, checks) = (Fixture::new(false), Arc::default());
        let of_user = |user| {
            open(&fixture, &owners(&[user], true, &checks), plan(scope.clone(), FeedOptions::default(), None))
        };
        let mut feeds: Vec<_> = (0..2000).map(of_user).collect();
        fixture.put(owned(0, 0, &[700]));
        fixture.put(owned(0, 0, &[900]));
        // The first feed may be found by its key.
        assert!(checks.load(Ordering::Relaxed) <= 8, "{checks:?} checks for {scope:?}");
        let rows = feeds.iter_mut().map(|feed| drain(feed.as_mut()).len()).enumerate();
        assert_eq!(rows.filter(|(_, rows)| *rows > 0).collect::<Vec<_>>(), [(700, 2), (900, 1)]);
        feeds.truncate(1);
        checks.store(0, Ordering::Relaxed);
        fixture.put(owned(1, 1, &[900]));
        assert_eq!(checks.load(Ordering::Relaxed), 0, "ended feeds have no routes");
    }
}

#[test]
fn a_feed_that_sees_nothing_ends_with_its_table() {
    let fixture = Fixture::new(false);
    let view = owners(&[], true, &Arc::default());
    let mut feed = open(&fixture, &view, plan(whole_table(), FeedOptions::default(), None));
    fixture.shards.shut_down();
    assert!(feed.next_batch(&Budget::default(), &mut Vec::new()).is_err());
}

fn limited() -> FeedOptions {
    let limits =
        FeedLimits { queue_bytes_max: 100_000, ranking_bytes_max: 50_000, rows_read_max: 30, steps_max: 100 };
    FeedOptions { limits: Some(Arc::new(limits)), ..FeedOptions::default() }
}

/// The message of the error that ends a feed.
fn failure(feed: &mut dyn FeedStream) -> String {
    let mut results = (0..100).map(|_| feed.next_batch(&Budget::default(), &mut Vec::new()));
    results.find_map(Result::err).expect("the feed fails").message
}

#[test]
fn the_queue_of_a_restricted_user_is_small() {
    let fixture = Fixture::new(false);
    let mut feed = fixture.open(whole_table(), limited());
    fixture.put(owned(0, "x".repeat(200_000).as_str(), &[]));
    assert!(drain(feed.as_mut())[0].get("new_val").is_some(), "a single change is delivered");
    with_background(|| {
        (0..RECENT_EVENTS_MAX).for_each(|id| fixture.put(owned(id as i32, "x".repeat(1000).as_str(), &[])))
    });
    assert!(fixture.feeds.usage().memory_bytes < 200_000, "{:?}", fixture.feeds.usage());
    assert!(drain(feed.as_mut())[0].get("error").is_some());
}

#[test]
fn the_ranking_of_a_restricted_user_is_small() {
    let fixture = Fixture::new(false);
    let mut feed = fixture.open(first(1000), limited());
    for id in 0..20 {
        fixture.put(Datum::object([
            ("id", id.into()),
            ("a", 1.into()),
            ("text", "x".repeat(3000).as_str().into()),
        ]));
    }
    assert!(failure(feed.as_mut()).starts_with("Limit reached: the documents"));
    assert!(fixture.feeds.open(vec![plan(first(1000), limited(), None)]).is_err());
    assert!(fixture.feeds.open(vec![plan(first(10), limited(), None)]).is_ok());
}

#[test]
fn a_restricted_user_gets_a_limited_number_of_initial_values() {
    let fixture = Fixture::new(false);
    let open = || fixture.open(whole_table(), FeedOptions { include_initial: true, ..limited() });
    (0..30).for_each(|id| fixture.put(owned(id, 1, &[])));
    assert_eq!(drain(open().as_mut()).len(), 30);
    fixture.put(owned(30, 1, &[]));
    assert!(failure(open().as_mut()).starts_with("Limit reached: a changefeed may read"));
}

/// Takes as many steps as the field `a` says.
struct Slow;

impl FeedTransform for Slow {
    fn apply(&self, document: &Datum) -> Result<Option<Datum>, ReqlError> {
        let steps = document.get("a").and_then(|a| a.as_number()).unwrap_or_default();
        inline_budget::before_steps(steps as usize).map_err(|_| ReqlError::internal("out of steps"))?;
        Ok(Some(document.clone()))
    }
}

#[test]
fn too_many_steps_for_a_change_end_the_feed() {
    for scope in [whole_table(), first(5)] {
        let fixture = Fixture::new(false);
        let slow = |options| fixture.feeds.open(vec![plan(scope.clone(), options, Some(Arc::new(Slow)))]);
        let (mut feed, mut unlimited) =
            (slow(limited()).expect("opens"), slow(FeedOptions::default()).expect("opens"));
        (0..3).for_each(|id| fixture.put(owned(id, 90, &[])));
        assert_eq!(drain(feed.as_mut()).len(), 3);
        fixture.put(owned(3, 1_000_000, &[]));
        assert!(failure(feed.as_mut()).starts_with("Limit reached: the functions"));
        assert_eq!(drain(unlimited.as_mut()).len(), 4);
        let initial = slow(FeedOptions { include_initial: true, ..limited() });
        let message = initial.map_or_else(|error| error.message, |mut feed| failure(feed.as_mut()));
        assert!(message.starts_with("Limit reached: the functions"));
    }
}

/// Counts changes, and adds 100 at the end.
#[derive(Default)]
struct Counter(AtomicUsize);

impl FeedWatcher for Counter {
    fn change(&self, _: &Change) -> Option<Wake> {
        self.0.fetch_add(1, Ordering::Relaxed);
        None
    }

    fn closed(&self) -> Option<Wake> {
        self.0.fetch_add(100, Ordering::Relaxed);
        None
    }
}

#[test]
fn a_watcher_learns_about_a_change_before_the_write_returns() {
    let (fixture, counter) = (Fixture::new(false), Arc::new(Counter::default()));
    let watch = || fixture.feeds.watch(TABLE, &with_value(1), counter.clone()).expect("watches");
    let (_kept, ended) = (watch(), watch());
    drop(ended);
    for (a, count) in [(2, 0), (1, 1), (3, 2), (4, 2)] {
        fixture.put(owned(0, a, &[]));
        assert_eq!(counter.0.load(Ordering::Relaxed), count);
    }
    assert_eq!(fixture.feeds.usage().memory_bytes, 0);
    fixture.shards.shut_down();
    assert_eq!(counter.0.load(Ordering::Relaxed), 102);
}

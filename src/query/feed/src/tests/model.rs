//! Random writes: applying the rows of a feed must result in the same documents as a query.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedOptions, FeedPlan, FeedScope, FeedStream, FeedTransform, Squash};
use photondb_plan::feed_order::RankingPlan;
use photondb_table::{DatumRange, Direction, Source};

use super::support::{AtLeast, Fixture, INDEX, document, drain, plan, whole_table};

/// The documents according to the rows of a feed. A multi index can return a document several
/// times.
#[derive(Default)]
struct Listener {
    documents: BTreeMap<Datum, usize>,
}

impl Listener {
    fn hear(&mut self, feed: &mut dyn FeedStream) {
        for row in drain(feed) {
            assert_eq!(row.get("error"), None);
            if let Some(old) = row.get("old_val").filter(|old| !old.is_null()) {
                let count = self.documents.get_mut(&old).unwrap_or_else(|| panic!("{old:?} was never added"));
                *count -= 1;
                if *count == 0 {
                    self.documents.remove(&old);
                }
            }
            if let Some(new) = row.get("new_val").filter(|new| !new.is_null()) {
                *self.documents.entry(new).or_default() += 1;
            }
        }
    }

    fn expect(&self, rows: Vec<Datum>, seed: u64) {
        let mut expected: BTreeMap<Datum, usize> = BTreeMap::new();
        for row in rows {
            *expected.entry(row).or_default() += 1;
        }
        assert_eq!(self.documents, expected, "seed {seed}");
    }
}

fn random_write(fixture: &Fixture, random: &SeededRandom, multi: bool) {
    let id = random.below(30) as i32;
    if random.below(3) == 0 {
        return fixture.remove(id);
    }
    let value = |random: &SeededRandom| Datum::from(random.below(20) as i32);
    let a = if multi {
        Datum::array((0..random.below(4)).map(|_| value(random)).collect::<Vec<_>>())
    } else {
        value(random)
    };
    fixture.put(document(id, a));
}

fn options(random: &SeededRandom) -> FeedOptions {
    let squash = if random.below(2) == 0 { Squash::Off } else { Squash::Ready };
    FeedOptions { include_initial: true, squash, ..FeedOptions::default() }
}

fn half_range() -> DatumRange {
    DatumRange::new(Bound::Included(Datum::from(5)), Bound::Excluded(Datum::from(15)))
}

/// Executes random writes, opens a feed in between, and checks it from time to time.
fn check(multi: bool, scope: &FeedScope, source: &Source, direction: Direction, limit: Option<usize>) {
    for seed in 0..20 {
        let random = SeededRandom::new(seed);
        let fixture = Fixture::new(multi);
        for _ in 0..random.below(60) {
            random_write(&fixture, &random, multi);
        }
        let options = options(&random);
        // Squashing combines the rows of a document that appears several times.
        let is_distinct = options.squash != Squash::Off && matches!(scope, FeedScope::Index { .. });
        let mut feed = fixture.open(scope.clone(), options);
        let mut listener = Listener::default();
        for _ in 0..60 {
            for _ in 0..random.below(8) {
                random_write(&fixture, &random, multi);
            }
            listener.hear(feed.as_mut());
            let mut rows = fixture.read(source.clone(), direction);
            rows.truncate(limit.unwrap_or(usize::MAX));
            if is_distinct {
                rows.sort();
                rows.dedup();
            }
            listener.expect(rows, seed);
        }
    }
}

#[test]
fn table_feed_equals_the_table() {
    check(false, &whole_table(), &Source::Primary(DatumRange::all()), Direction::Forward, None);
}

#[test]
fn range_feed_equals_the_range() {
    let scope = FeedScope::Primary { range: half_range() };
    check(false, &scope, &Source::Primary(half_range()), Direction::Forward, None);
}

#[test]
fn index_feed_equals_the_index() {
    for multi in [false, true] {
        let scope = FeedScope::Index { index: INDEX, ranges: vec![half_range()] };
        let source = Source::Index { index: INDEX, ranges: vec![half_range()] };
        check(multi, &scope, &source, Direction::Forward, None);
    }
}

#[test]
fn order_limit_feed_equals_its_query() {
    for (multi, direction, limit) in
        [(false, Direction::Forward, 5), (false, Direction::Backward, 3), (true, Direction::Forward, 4)]
    {
        let scope = FeedScope::OrderLimit { index: Some(INDEX), range: half_range(), direction, limit };
        let source = Source::Index { index: INDEX, ranges: vec![half_range()] };
        check(multi, &scope, &source, direction, Some(limit));
        let scope = FeedScope::OrderLimit { index: None, range: half_range(), direction, limit };
        check(false, &scope, &Source::Primary(half_range()), direction, Some(limit));
    }
}

#[test]
fn order_limit_feed_recovers_from_skipped_changes() {
    let fixture = Fixture::new(false);
    let scope = FeedScope::OrderLimit {
        index: Some(INDEX),
        range: DatumRange::all(),
        direction: Direction::Forward,
        limit: 4,
    };
    let options = FeedOptions { include_initial: true, queue_rows_max: 10, ..FeedOptions::default() };
    let mut feed = fixture.open(scope, options);
    let mut listener = Listener::default();
    let random = SeededRandom::new(7);
    for _ in 0..20 {
        for _ in 0..50 {
            random_write(&fixture, &random, false);
        }
        listener.hear(feed.as_mut());
        let mut rows =
            fixture.read(Source::Index { index: INDEX, ranges: vec![DatumRange::all()] }, Direction::Forward);
        rows.truncate(4);
        listener.expect(rows, 7);
    }
}

/// Applies a row with offsets to a list.
fn follow(list: &mut Vec<Datum>, row: &Datum) {
    let offset = |name| row.get(name).and_then(|offset| offset.as_number()).map(|offset| offset as usize);
    if let Some(at) = offset("old_offset") {
        assert_eq!(Some(list.remove(at)), row.get("old_val"));
    }
    if let Some(at) = offset("new_offset") {
        list.insert(at, row.get("new_val").unwrap_or(Datum::Null));
    }
}

#[test]
fn offsets_are_valid_when_applied_in_sequence() {
    let least: Arc<dyn FeedTransform> = Arc::new(AtLeast(8.0));
    for (direction, filter) in [
        (Direction::Forward, None),
        (Direction::Backward, None),
        (Direction::Forward, Some(Arc::clone(&least))),
        (Direction::Backward, Some(Arc::clone(&least))),
    ] {
        for seed in 0..20 {
            let random = SeededRandom::new(seed);
            let fixture = Fixture::new(false);
            for _ in 0..random.below(40) {
                random_write(&fixture, &random, false);
            }
            let scope =
                FeedScope::OrderLimit { index: Some(INDEX), range: DatumRange::all(), direction, limit: 6 };
            let options = FeedOptions { include_offsets: true, ..options(&random) };
            let ranking = RankingPlan { filter_after_limit: filter.clone(), ..RankingPlan::default() };
            let plan = FeedPlan { ranking, ..plan(scope, options, None) };
            let mut feed = fixture.feeds.open(vec![plan]).expect("opens");
            let mut list = Vec::new();
            for _ in 0..40 {
                // Like a query that writes several rows.
                for _ in 0..random.below(12) {
                    random_write(&fixture, &random, false);
                }
                for row in drain(feed.as_mut()) {
                    follow(&mut list, &row);
                }
                let source = Source::Index { index: INDEX, ranges: vec![DatumRange::all()] };
                let mut rows = fixture.read(source, direction);
                rows.truncate(6);
                if let Some(filter) = &filter {
                    rows.retain(|row| filter.apply(row).is_ok_and(|kept| kept.is_some()));
                }
                assert_eq!(list, rows, "seed {seed}");
            }
        }
    }
}

//! Feeds of the same query: they share work, and each still receives everything.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use photondb_base::{Random, SeededRandom};
use photondb_datum::Datum;
use photondb_plan::feed::{
    FeedDelivery, FeedIdentity, FeedOpener, FeedOptions, FeedPlan, FeedRow, FeedScope, FeedStream,
    FeedTransform, Squash, Wake,
};
use photondb_reql::ReqlError;
use photondb_table::{Budget, DatumRange, Direction};

use super::support::{Fixture, INDEX, document, drain, plan, printed, whole_table};

/// Timeout for expected events.
const WAIT_MAX: Duration = Duration::from_secs(120);

/// Keeps documents with an odd `a`, and counts its calls.
#[derive(Default)]
struct Odd {
    asked: AtomicUsize,
}

impl FeedTransform for Odd {
    fn apply(&self, document: &Datum) -> Result<Option<Datum>, ReqlError> {
        self.asked.fetch_add(1, Ordering::SeqCst);
        let a = document.get("a").and_then(|a| a.as_number()).ok_or_else(|| ReqlError::logic("no number"))?;
        Ok((a % 2.0 == 1.0).then(|| document.clone()))
    }
}

/// Delivers the new `a`, and counts its calls.
#[derive(Default)]
pub(super) struct NewA {
    asked: AtomicUsize,
}

impl FeedDelivery for NewA {
    fn deliver(&self, row: Datum, out: &mut Vec<Datum>) -> Result<(), ReqlError> {
        self.asked.fetch_add(1, Ordering::SeqCst);
        out.extend(row.get("new_val").and_then(|new| new.get("a")));
        Ok(())
    }
}

/// Plans with the same name belong to the same feed.
pub(super) fn named(name: &str, plan: FeedPlan) -> FeedPlan {
    let index = plan.scope.index();
    let identity = FeedIdentity {
        text: name.as_bytes().into(),
        values: Arc::default(),
        views: None,
        part: (0, 0),
        index,
    };
    FeedPlan { identity: Some(identity), ..plan }
}

fn odd(odd: &Arc<Odd>, options: FeedOptions) -> FeedPlan {
    let transform = Arc::clone(odd) as Arc<dyn FeedTransform>;
    named("odd", plan(whole_table(), options, Some(transform)))
}

fn count_calls(woken: &Arc<AtomicUsize>) -> Wake {
    let woken = Arc::clone(woken);
    Arc::new(move || {
        woken.fetch_add(1, Ordering::SeqCst);
    })
}

fn top_three() -> FeedScope {
    let (range, direction) = (DatumRange::all(), Direction::Forward);
    FeedScope::OrderLimit { index: Some(INDEX), range, direction, limit: 3 }
}

fn open(fixture: &Fixture, plan: FeedPlan) -> Box<dyn FeedStream> {
    fixture.feeds.open(vec![plan]).expect("opens")
}

#[test]
fn one_change_is_evaluated_once_for_a_thousand_readers() {
    let fixture = Fixture::new(false);
    let (transform, delivery) = (Arc::new(Odd::default()), Arc::new(NewA::default()));
    let plan = || FeedPlan {
        delivery: Some(Arc::clone(&delivery) as Arc<dyn FeedDelivery>),
        ..odd(&transform, FeedOptions::default())
    };
    let mut feeds: Vec<_> = (0..1000).map(|_| open(&fixture, plan())).collect();
    fixture.put(document(1, 7));
    for feed in &mut feeds {
        let mut rows = Vec::new();
        assert!(feed.next_batch(&Budget::default(), &mut rows).expect("feeds"));
        let [FeedRow::Shared(row)] = rows.as_slice() else { panic!("{rows:?}") };
        assert_eq!(row.datum(), &Datum::from(7));
    }
    assert_eq!(transform.asked.load(Ordering::SeqCst), 1);
    assert_eq!(delivery.asked.load(Ordering::SeqCst), 1);
}

#[test]
fn only_changes_with_rows_wake_all_readers() {
    let fixture = Fixture::new(false);
    let transform = Arc::new(Odd::default());
    let woken = Arc::new(Mutex::new(Vec::new()));
    let mut feeds = Vec::new();
    for number in 0..100 {
        let mut feed = open(&fixture, odd(&transform, FeedOptions::default()));
        let woken = Arc::clone(&woken);
        feed.on_ready(Arc::new(move || woken.lock().push(number)));
        assert_eq!(drain(feed.as_mut()), []);
        feeds.push(feed);
    }
    fixture.put(document(1, 2));
    let first = std::mem::take(&mut *woken.lock());
    assert_eq!(first.len(), 1, "the change has to be evaluated by one reader");
    assert_eq!(drain(feeds[first[0]].as_mut()), []);
    assert_eq!(*woken.lock(), [], "a change without rows wakes no other reader");

    fixture.put(document(2, 3));
    let first = std::mem::take(&mut *woken.lock());
    assert_eq!(first.len(), 1);
    // This reader evaluates the rows without taking them, so that the others need not wait for it.
    feeds[first[0]].prepare();
    assert_eq!(woken.lock().len(), 99);
    for feed in &mut feeds {
        assert_eq!(drain(feed.as_mut()).len(), 1);
    }
    assert_eq!(transform.asked.load(Ordering::SeqCst), 2);
}

#[test]
fn readers_that_leave_during_a_wake_up_are_replaced() {
    let fixture = Fixture::new(false);
    let transform = Arc::new(Odd::default());
    let woken = Arc::new(Mutex::new(Vec::new()));
    let mut feeds = BTreeMap::new();
    for number in 0..10 {
        let mut feed = open(&fixture, odd(&transform, FeedOptions::default()));
        let woken = Arc::clone(&woken);
        feed.on_ready(Arc::new(move || woken.lock().push(number)));
        assert_eq!(drain(feed.as_mut()), []);
        feeds.insert(number, feed);
    }
    fixture.put(document(1, 1));
    while feeds.len() > 1 {
        let called = woken.lock().pop().expect("a reader is woken");
        assert_eq!(*woken.lock(), []);
        feeds.remove(&called);
    }
    let (_, feed) = feeds.iter_mut().next().expect("one is left");
    assert_eq!(drain(feed.as_mut()).len(), 1);
}

#[test]
fn feeds_can_end_during_a_wake_up() {
    let fixture = Fixture::new(false);
    for (scope, a) in [(whole_table(), 1), (top_three(), 2)] {
        let feed = Arc::new(Mutex::new(Some(open(&fixture, plan(scope, FeedOptions::default(), None)))));
        if let Some(open) = feed.lock().as_mut() {
            assert_eq!(drain(open.as_mut()), []);
            let feed = Arc::clone(&feed);
            open.on_ready(Arc::new(move || drop(feed.lock().take())));
        }
        fixture.put(document(1, a));
        assert!(feed.lock().is_none());
    }
}

#[test]
fn readers_wait_after_many_filtered_changes() {
    let fixture = Fixture::new(false);
    let mut feed = open(&fixture, odd(&Arc::default(), FeedOptions::default()));
    let woken = Arc::new(AtomicUsize::new(0));
    feed.on_ready(count_calls(&woken));
    let text = "x".repeat(1000);
    for a in 0..100 {
        fixture.put(Datum::object([("id", 1.into()), ("a", (2 * a).into()), ("text", text.as_str().into())]));
    }
    let budget = Budget { bytes_max: text.len(), ..Budget::default() };
    let mut rows = Vec::new();
    assert!(feed.next_batch(&budget, &mut rows).expect("feeds"));
    assert!(rows.is_empty());
    let before = woken.load(Ordering::SeqCst);
    fixture.put(document(2, 1));
    assert_eq!(woken.load(Ordering::SeqCst), before + 1);
    assert_eq!(drain(feed.as_mut()).len(), 1);
}

#[test]
fn squashing_readers_are_independent() {
    let fixture = Fixture::new(false);
    for scope in [whole_table(), top_three()] {
        let options = || FeedOptions { squash: Squash::Seconds(0.5), ..FeedOptions::default() };
        let mut feeds = Vec::new();
        let woken = Arc::new(AtomicUsize::new(0));
        for _ in 0..3 {
            let mut feed = open(&fixture, named("held back", plan(scope.clone(), options(), None)));
            feed.on_ready(count_calls(&woken));
            assert_eq!(drain(feed.as_mut()), []);
            feeds.push(feed);
        }
        fixture.put(document(1, 1));
        assert_eq!(woken.load(Ordering::SeqCst), 3, "each has to learn when to come back");
        for feed in &mut feeds {
            assert_eq!(drain(feed.as_mut()), []);
            assert_eq!(feed.due_in(), Some(Duration::from_millis(500)));
        }
        fixture.clock.advance_us(500_000);
        feeds.truncate(1);
        assert_eq!(drain(feeds[0].as_mut()).len(), 1);
        fixture.remove(1);
    }
}

#[test]
fn a_document_that_fails_the_filter_is_not_in_the_feed() {
    let fixture = Fixture::new(false);
    let mut feed = open(&fixture, odd(&Arc::default(), FeedOptions::default()));
    fixture.put(document(1, 1));
    fixture.put(document(1, "text"));
    assert_eq!(
        printed(&drain(feed.as_mut())),
        [r#"{"new_val":{"a":1,"id":1},"old_val":null}"#, r#"{"new_val":null,"old_val":{"a":1,"id":1}}"#]
    );
}

#[test]
fn feeds_on_keys_are_found_without_a_scan() {
    let fixture = Fixture::new(false);
    let point = |id: i32| FeedScope::Point { key: id.into() };
    let value = |a: i32| FeedScope::Index { index: INDEX, ranges: vec![DatumRange::point(a.into())] };
    let mut counted = Vec::new();
    for number in 0..200 {
        for scope in [point(number), value(number)] {
            let transform = Arc::new(Odd::default());
            let feed = plan(scope, FeedOptions::default(), Some(Arc::clone(&transform) as _));
            counted.push((open(&fixture, feed), transform));
        }
    }
    fixture.put(document(3, 77));
    let mut rows_received = 0;
    for (feed, _) in &mut counted {
        rows_received += drain(feed.as_mut()).len();
    }
    assert_eq!(rows_received, 2);
    let asked: usize = counted.iter().map(|(_, transform)| transform.asked.load(Ordering::SeqCst)).sum();
    assert_eq!(asked, 2);
}

#[test]
fn rankings_of_the_same_order_share_their_work() {
    let fixture = Fixture::new(false);
    let transform = Arc::new(Odd::default());
    let ranking = || {
        let options = FeedOptions { include_initial: true, ..FeedOptions::default() };
        named("top", plan(top_three(), options, Some(Arc::clone(&transform) as _)))
    };
    for id in 0..3 {
        fixture.put(document(id, 2 * id + 1));
    }
    let mut feeds: Vec<_> = (0..50).map(|_| open(&fixture, ranking())).collect();
    assert_eq!(transform.asked.load(Ordering::SeqCst), 3, "the top is read once");
    fixture.put(document(9, 1));
    // A new reader's initial values include the changes that the others have yet to receive.
    feeds.push(open(&fixture, ranking()));
    for (number, feed) in feeds.iter_mut().enumerate() {
        let rows = drain(feed.as_mut());
        assert_eq!(rows.len(), if number < 50 { 4 } else { 3 }, "{rows:?}");
    }
    assert_eq!(transform.asked.load(Ordering::SeqCst), 4);
}

/// A client that knows documents only by the rows it received, and fails for rows that do not
/// match.
#[derive(Default)]
pub(super) struct Follower {
    pub(super) documents: BTreeMap<Datum, Datum>,
    initialized: bool,
}

impl Follower {
    pub(super) fn hear(&mut self, row: &Datum) {
        assert_eq!(row.get("error"), None);
        if let Some(state) = row.get("state") {
            self.initialized = state == Datum::from("ready");
            return;
        }
        let side = |name: &str| row.get(name).filter(|document| !document.is_null());
        let (old, new) = (side("old_val"), side("new_val"));
        let id = old.as_ref().or(new.as_ref()).and_then(|document| document.get("id")).expect("an id");
        if self.initialized {
            assert_eq!(self.documents.get(&id), old.as_ref(), "a gap or a double before {row:?}");
        } else {
            assert!(!self.documents.contains_key(&id), "twice among the initial values: {row:?}");
        }
        match new {
            Some(new) => drop(self.documents.insert(id, new)),
            None => drop(self.documents.remove(&id)),
        }
    }
}

fn follow(squash: Squash) -> FeedPlan {
    let options =
        FeedOptions { include_initial: true, include_states: true, squash, ..FeedOptions::default() };
    named("all", plan(whole_table(), options, None))
}

fn random_write(fixture: &Fixture, random: &SeededRandom, count: &mut i32) {
    let id = random.below(20) as i32;
    if random.below(4) == 0 {
        return fixture.remove(id);
    }
    // All documents are different, so every change is visible.
    *count += 1;
    fixture.put(document(id, *count));
}

#[test]
fn joining_and_leaving_readers_miss_nothing() {
    for seed in 0..30 {
        let random = SeededRandom::new(seed);
        let squash = if seed % 3 == 0 { Squash::Ready } else { Squash::Off };
        let fixture = Fixture::new(false);
        let mut readers: Vec<(Box<dyn FeedStream>, Follower)> = Vec::new();
        let mut count = 0;
        for _ in 0..400 {
            match random.below(10) {
                0 => readers.push((open(&fixture, follow(squash)), Follower::default())),
                1 if !readers.is_empty() => {
                    drop(readers.swap_remove(random.below(readers.len() as u64) as usize));
                }
                2..5 if !readers.is_empty() => {
                    let at = random.below(readers.len() as u64) as usize;
                    let (feed, follower) = &mut readers[at];
                    let rows_max = 1 + random.below(5) as usize;
                    let mut rows = Vec::new();
                    let budget = Budget { rows_max, ..Budget::default() };
                    assert!(feed.next_batch(&budget, &mut rows).expect("feeds"));
                    rows.iter().for_each(|row| follower.hear(row.datum()));
                }
                _ => random_write(&fixture, &random, &mut count),
            }
        }
        let table = fixture.documents();
        for (feed, follower) in &mut readers {
            drain(feed.as_mut()).iter().for_each(|row| follower.hear(row));
            assert_eq!(follower.documents, table, "seed {seed}");
        }
    }
}

/// Waits until it is woken.
#[derive(Default)]
struct Sleeper {
    woken: Mutex<bool>,
    bell: Condvar,
}

impl Sleeper {
    fn wake(&self) {
        *self.woken.lock() = true;
        self.bell.notify_one();
    }

    /// Returns `false` after a timeout.
    fn sleep(&self, end: Instant) -> bool {
        let mut woken = self.woken.lock();
        while !std::mem::take(&mut *woken) {
            if self.bell.wait_until(&mut woken, end).timed_out() {
                return false;
            }
        }
        true
    }
}

/// Reads like a session: only when it is woken, and sometimes late.
fn read_until_the_end(fixture: &Fixture, random: &SeededRandom, stop: &AtomicBool) -> usize {
    let end = Instant::now() + WAIT_MAX;
    let mut lives = 0;
    while !stop.load(Ordering::SeqCst) {
        lives += 1;
        let mut feed = open(fixture, follow(Squash::Off));
        let sleeper = Arc::new(Sleeper::default());
        let alarm = Arc::clone(&sleeper);
        feed.on_ready(Arc::new(move || alarm.wake()));
        let mut follower = Follower::default();
        let mut batches = random.below(40);
        while batches > 0 || stop.load(Ordering::SeqCst) {
            let mut rows = Vec::new();
            assert!(feed.next_batch(&Budget { rows_max: 7, ..Budget::default() }, &mut rows).expect("feeds"));
            rows.iter().for_each(|row| follower.hear(row.datum()));
            batches = batches.saturating_sub(1);
            if follower.initialized && follower.documents.contains_key(&Datum::from(-1)) {
                assert_eq!(follower.documents, fixture.documents());
                return lives;
            }
            if rows.is_empty() {
                assert!(sleeper.sleep(end), "a change arrived and no reader was woken");
            }
        }
    }
    lives
}

#[test]
fn concurrent_readers_miss_no_wake_up() {
    let fixture = Arc::new(Fixture::new(false));
    let stop = Arc::new(AtomicBool::new(false));
    let readers: Vec<_> = (0..8)
        .map(|seed| {
            let (fixture, stop) = (Arc::clone(&fixture), Arc::clone(&stop));
            std::thread::spawn(move || read_until_the_end(&fixture, &SeededRandom::new(seed), &stop))
        })
        .collect();
    let random = SeededRandom::new(100);
    let mut count = 0;
    for _ in 0..4000 {
        random_write(&fixture, &random, &mut count);
    }
    stop.store(true, Ordering::SeqCst);
    // The last write. Readers that receive it have received everything.
    fixture.put(document(-1, 0));
    for reader in readers {
        assert!(reader.join().expect("a reader") > 0);
    }
}

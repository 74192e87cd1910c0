//! The memory that feeds hold for readers who do not read.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedOptions, FeedStream, FeedTransform};
use photondb_reql::ReqlError;

use super::shared::named;
use super::support::{Fixture, document, drain, plan, whole_table};

const MEBIBYTE: usize = 1024 * 1024;
const TEXT_BYTES: usize = 10_000;

/// Maps every document to a long text.
struct Inflate;

impl FeedTransform for Inflate {
    fn apply(&self, _document: &Datum) -> Result<Option<Datum>, ReqlError> {
        Ok(Some("x".repeat(100 * TEXT_BYTES).as_str().into()))
    }
}

fn limited(bytes_max: usize) -> Fixture {
    let fixture = Fixture::new(false);
    Fixture { feeds: fixture.feeds.with_bytes_max(bytes_max), ..fixture }
}

fn has_skipped(feed: &mut dyn FeedStream) -> bool {
    drain(feed).iter().any(|row| row.get("error").is_some())
}

#[test]
fn different_feeds_keep_one_copy_of_a_change() {
    let fixture = Fixture::new(false);
    let mut feeds: Vec<_> = (0..20).map(|_| fixture.open(whole_table(), FeedOptions::default())).collect();
    let text = "x".repeat(TEXT_BYTES);
    (0..1000).for_each(|id| fixture.put(document(id, text.as_str())));
    let bytes = fixture.feeds.queued_bytes();
    assert!((1000 * TEXT_BYTES..2000 * TEXT_BYTES).contains(&bytes), "{bytes}");
    for feed in &mut feeds {
        assert_eq!(drain(feed.as_mut()).len(), 1000);
    }
    drop(feeds);
    assert_eq!(fixture.feeds.queued_bytes(), 0);
}

#[test]
fn the_limit_covers_changes_and_the_queues_that_list_them() {
    for (readers, text) in [(1, "x".repeat(TEXT_BYTES)), (500, String::new())] {
        let fixture = limited(8 * MEBIBYTE);
        let shared = || named("all", plan(whole_table(), FeedOptions::default(), None));
        let mut feeds: Vec<_> =
            (0..readers).map(|_| fixture.feeds.open(vec![shared()]).expect("opens")).collect();
        for id in 0..3000 {
            fixture.put(document(id, text.as_str()));
            assert!(fixture.feeds.queued_bytes() < 20 * MEBIBYTE, "{}", fixture.feeds.queued_bytes());
        }
        assert!(has_skipped(feeds[0].as_mut()), "{readers} readers");
    }
}

#[test]
fn the_limit_covers_rows_that_are_larger_than_their_documents() {
    let fixture = limited(8 * MEBIBYTE);
    let shared = || named("long", plan(whole_table(), FeedOptions::default(), Some(Arc::new(Inflate))));
    let [mut sleeping, mut awake] = [(); 2].map(|()| fixture.feeds.open(vec![shared()]).expect("opens"));
    for id in 0..60 {
        fixture.put(document(id, 1));
        assert!(!has_skipped(awake.as_mut()));
        assert!(fixture.feeds.queued_bytes() < 16 * MEBIBYTE, "{}", fixture.feeds.queued_bytes());
    }
    assert!(has_skipped(sleeping.as_mut()));
}

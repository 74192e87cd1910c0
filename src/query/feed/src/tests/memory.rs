//! The memory that feeds hold for readers who do not read.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedOptions, FeedStream, FeedTransform};
use photondb_reql::ReqlError;

use super::shared::named;
use super::support::{Fixture, document, drain, plan, whole_table, with_background};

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
    with_background(|| (0..1000).for_each(|id| fixture.put(document(id, text.as_str()))));
    let bytes = fixture.feeds.usage().memory_bytes;
    assert!((1000 * TEXT_BYTES..2000 * TEXT_BYTES).contains(&bytes), "{bytes}");
    for feed in &mut feeds {
        assert_eq!(drain(feed.as_mut()).len(), 1000);
    }
    drop(feeds);
    assert_eq!(fixture.feeds.usage().memory_bytes, 0);
}

#[test]
fn without_a_disk_the_limit_drops_changes() {
    let fixture = limited(8 * MEBIBYTE);
    let mut feed = fixture.open(whole_table(), FeedOptions::default());
    let text = "x".repeat(TEXT_BYTES);
    for id in 0..3000 {
        with_background(|| fixture.put(document(id, text.as_str())));
        assert!(fixture.feeds.usage().memory_bytes < 12 * MEBIBYTE, "{:?}", fixture.feeds.usage());
    }
    assert!(has_skipped(feed.as_mut()));
}

#[test]
fn slow_readers_of_one_query_share_their_list() {
    let fixture = limited(8 * MEBIBYTE);
    let shared = || named("all", plan(whole_table(), FeedOptions::default(), None));
    let mut feeds: Vec<_> = (0..500).map(|_| fixture.feeds.open(vec![shared()]).expect("opens")).collect();
    with_background(|| (0..3000).for_each(|id| fixture.put(document(id, 1))));
    assert!(fixture.feeds.usage().memory_bytes < 2 * MEBIBYTE, "{:?}", fixture.feeds.usage());
    assert_eq!(drain(feeds[0].as_mut()).len(), 3000);
}

#[test]
fn rows_that_are_larger_than_their_documents_are_computed_again() {
    let fixture = limited(8 * MEBIBYTE);
    let shared = || named("long", plan(whole_table(), FeedOptions::default(), Some(Arc::new(Inflate))));
    let [mut sleeping, mut awake] = [(); 2].map(|()| fixture.feeds.open(vec![shared()]).expect("opens"));
    for id in 0..60 {
        fixture.put(document(id, 1));
        assert!(!has_skipped(awake.as_mut()));
        assert!(fixture.feeds.usage().memory_bytes < 16 * MEBIBYTE, "{}", fixture.feeds.usage().memory_bytes);
    }
    assert_eq!(drain(sleeping.as_mut()).len(), 60);
}

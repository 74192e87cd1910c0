//! Feeds of tables that can only return all their rows.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use photondb_base::{IdentifierFormat, TableId};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedOptions, Wake};
use photondb_reql::ReqlError;

use super::support::{Fixture, TABLE, drain, plan, whole_table};
use crate::{Feeds, RowTable, RowTables};

const PERIOD: Duration = Duration::from_secs(1);

/// A table with one row that counts how often the table was read.
#[derive(Default)]
struct Reads(AtomicU32);

struct Tables(Arc<Reads>);

impl RowTables for Tables {
    fn table(&self, id: TableId) -> Option<Arc<dyn RowTable>> {
        (id == TABLE).then(|| Arc::clone(&self.0) as _)
    }
}

impl RowTable for Reads {
    fn rows(&self, _: IdentifierFormat, _: &str) -> Result<Vec<Datum>, ReqlError> {
        let reads = self.0.fetch_add(1, Ordering::SeqCst) + 1;
        Ok(vec![Datum::object([("id", 1.into()), ("reads", reads.into())])])
    }

    fn watch(&self, _: &Wake) {}

    fn poll_every(&self) -> Option<Duration> {
        Some(PERIOD)
    }
}

#[test]
fn rows_are_only_read_where_the_reader_may_wait() {
    let fixture = Fixture::new(false);
    let table = Arc::<Reads>::default();
    let feeds = Feeds::new(fixture.shards.clone(), fixture.clock.clone())
        .with_row_tables(Arc::new(Tables(Arc::clone(&table))));
    let mut feed = feeds.open(vec![plan(whole_table(), FeedOptions::default(), None)]).expect("opens");
    let reads = || table.0.load(Ordering::SeqCst);
    assert_eq!(reads(), 1);
    let period_us = PERIOD.as_micros() as u64;
    fixture.clock.advance_us(period_us - 1);
    assert!(!feed.may_block());
    // The rows are due now, but a thread that must not wait reads the feed.
    fixture.clock.advance_us(1);
    assert_eq!((drain(feed.as_mut()).len(), reads()), (0, 1));
    assert_eq!(feed.due_in(), Some(Duration::ZERO));
    assert!(feed.may_block());
    assert_eq!((drain(feed.as_mut()).len(), reads()), (1, 2));
    // A reader that never asks may always wait.
    fixture.clock.advance_us(period_us);
    assert_eq!((drain(feed.as_mut()).len(), reads()), (1, 3));
}

//! Readers who pause while more is written than memory can hold.

use std::collections::BTreeMap;
use std::io::{self, Cursor};
use std::sync::Arc;

use photondb_base::{Random, Scheduler, SeededRandom};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedOpener, FeedOptions, FeedPlan, FeedStream, FeedTransform, Squash};
use photondb_plan::spill::{SpillFile, SpillSpace};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use super::shared::{Follower, NewA, named};
use super::support::{AtLeast, Fixture, drain, plan, whole_table, with_background};

const MEBIBYTE: usize = 1024 * 1024;

/// Files in memory. With a size, writes beyond it fail.
struct Files(Option<usize>);

impl SpillSpace for Files {
    fn file(&self) -> io::Result<Box<dyn SpillFile>> {
        Ok(match self.0 {
            None => Box::new(Cursor::new(Vec::new())),
            Some(room) => Box::new(FullDisk { content: Cursor::default(), room }),
        })
    }
}

struct FullDisk {
    content: Cursor<Vec<u8>>,
    room: usize,
}

impl io::Write for FullDisk {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.content.write(&bytes[..bytes.len().min(self.room)])?;
        self.room -= count;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl io::Read for FullDisk {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.content.read(buffer)
    }
}

impl io::Seek for FullDisk {
    fn seek(&mut self, target: io::SeekFrom) -> io::Result<u64> {
        self.content.seek(target)
    }
}

/// Feeds with 2 MiB of memory.
fn spilling(files: Files, disk_bytes: usize) -> Fixture {
    let fixture = Fixture::new(false);
    let feeds = fixture
        .feeds
        .with_bytes_max(2 * MEBIBYTE)
        .with_spill(Arc::new(files), Box::new(move |_| disk_bytes as u64));
    Fixture { feeds, ..fixture }
}

fn padded(id: i32, a: i32, bytes: usize) -> Datum {
    Datum::object([("id", id.into()), ("a", a.into()), ("text", "x".repeat(bytes).as_str().into())])
}

/// Leaves out the text.
struct Pluck;

impl FeedTransform for Pluck {
    fn apply(&self, document: &Datum) -> Result<Option<Datum>, ReqlError> {
        Ok(document.as_object().map(|fields| Datum::Object(fields.clone().without("text"))))
    }
}

/// The number in a notice.
fn skipped(row: &Datum) -> Option<usize> {
    row.get("error")?.as_str()?.split(' ').find_map(|word| word.parse().ok())
}

#[test]
fn different_feeds_spill_one_copy_of_a_change() {
    let fixture = spilling(Files(None), usize::MAX);
    let open = |squash| fixture.open(whole_table(), FeedOptions { squash, ..FeedOptions::default() });
    let mut feeds = [Squash::Off, Squash::Off, Squash::Off, Squash::Ready, Squash::Ready].map(open);
    for id in 0..2000 {
        with_background(|| fixture.put(padded(id, 0, 10_000)));
        assert!(fixture.feeds.usage().memory_bytes < 5 * MEBIBYTE, "{:?}", fixture.feeds.usage());
    }
    assert!(
        (15_000_000..25_000_000).contains(&fixture.feeds.usage().disk_bytes),
        "{:?}",
        fixture.feeds.usage()
    );

    for feed in &mut feeds {
        let documents = drain(feed.as_mut()).into_iter().map(|row| row.get("new_val"));
        assert!(documents.eq((0..2000).map(|id| Some(padded(id, 0, 10_000)))));
    }
    let usage = fixture.feeds.usage();
    assert_eq!((usage.memory_bytes, usage.disk_bytes, usage.dropped_changes), (0, 0, 0));
}

#[test]
fn changes_without_rows_take_no_room() {
    let fixture = spilling(Files(None), 16 * MEBIBYTE);
    let options = FeedOptions { queue_rows_max: 2, ..FeedOptions::default() };
    let transforms: [Arc<dyn FeedTransform>; 2] = [Arc::new(AtLeast(1.0)), Arc::new(Pluck)];
    let open = |transform| {
        fixture.feeds.open(vec![plan(whole_table(), options.clone(), Some(transform))]).expect("opens")
    };
    fixture.put(padded(2, 0, 0));
    let mut feeds = transforms.map(open);

    fixture.put(padded(1, 1, 10));
    (0..3000).for_each(|extra| with_background(|| fixture.put(padded(2, 0, 10_000 + extra))));

    for feed in &mut feeds {
        let ids: Vec<_> = drain(feed.as_mut()).iter().map(|row| row.get("new_val")?.get("id")).collect();
        assert_eq!(ids, [Some(1.into())]);
    }
}

#[test]
fn without_disk_space_a_slow_reader_learns_what_it_has_lost() {
    for (files, disk_bytes) in [(Files(None), 4 * MEBIBYTE), (Files(Some(100_000)), usize::MAX)] {
        let fixture = spilling(files, disk_bytes);
        let open =
            || fixture.feeds.open(vec![named("all", plan(whole_table(), FeedOptions::default(), None))]);
        let [mut slow, mut quick] = [open(), open()].map(|feed| feed.expect("opens"));
        for id in 0..1500 {
            with_background(|| fixture.put(padded(id, 0, 10_000)));
            assert_eq!(drain(quick.as_mut())[0].get("new_val"), Some(padded(id, 0, 10_000)));
            let usage = fixture.feeds.usage();
            assert!(usage.disk_bytes <= disk_bytes as u64 && usage.memory_bytes < 4 * MEBIBYTE, "{usage:?}");
        }

        // Each notice is at the place of its gap.
        let rows = drain(slow.as_mut());
        let mut next = 0;
        for row in &rows {
            assert!(skipped(row).is_some() || row.get("new_val") == Some(padded(next as i32, 0, 10_000)));
            next += skipped(row).unwrap_or(1);
        }
        let lost: usize = rows.iter().filter_map(skipped).sum();
        assert_eq!((next, fixture.feeds.usage().dropped_changes), (1500, lost as u64));
        assert!(lost > 500, "{lost}");
    }
}

#[test]
fn stages_that_would_hide_a_notice_end_the_feed() {
    let fixture = Fixture::new(false);
    let plan = plan(whole_table(), FeedOptions { queue_rows_max: 2, ..FeedOptions::default() }, None);
    let mut feed =
        fixture.feeds.open(vec![FeedPlan { delivery: Some(Arc::<NewA>::default()), ..plan }]).expect("opens");
    (0..4).for_each(|id| fixture.put(padded(id, 0, 0)));
    assert_eq!(
        feed.next_batch(&Budget::default(), &mut Vec::new()),
        Err(photondb_plan::feed::changes_lost())
    );
}

/// A reader, and what it should know.
struct Subscriber {
    feed: Box<dyn FeedStream>,
    transform: Arc<dyn FeedTransform>,
    queue_size: usize,
    follower: Follower,
    /// At least the number of its rows that it has not read.
    unread: usize,
}

impl Subscriber {
    fn random(fixture: &Fixture, random: &SeededRandom) -> Self {
        let kind = random.below(4);
        let transform: Arc<dyn FeedTransform> =
            if kind == 3 { Arc::new(Pluck) } else { Arc::new(AtLeast(4.5 * kind as f64)) };
        let squash = if random.below(3) == 0 { Squash::Ready } else { Squash::Off };
        let queue_size = [30, 700, 100_000][random.below(3) as usize];

        let options = FeedOptions {
            include_initial: true,
            include_states: true,
            squash,
            queue_rows_max: queue_size,
            ..FeedOptions::default()
        };
        let plan =
            named(&format!("{kind} {squash:?}"), plan(whole_table(), options, Some(Arc::clone(&transform))));
        let feed = fixture.feeds.open(vec![plan]).expect("opens");
        Self { feed, transform, queue_size, follower: Follower::default(), unread: 0 }
    }

    fn view(&self, document: Option<&Datum>) -> Option<Datum> {
        self.transform.apply(document?).expect("a view")
    }

    /// Reads some batches. Returns `false` after a notice.
    fn read(&mut self, batches: usize, table: &BTreeMap<Datum, Datum>) -> bool {
        for _ in 0..batches {
            let mut rows = Vec::new();
            self.feed.next_batch(&Budget { rows_max: 100, ..Budget::default() }, &mut rows).expect("rows");
            if rows.is_empty() {
                let expected =
                    table.iter().filter_map(|(id, document)| Some((id.clone(), self.view(Some(document))?)));
                assert!(self.follower.documents == expected.collect());
                self.unread = 0;
                break;
            }

            for row in &rows {
                if row.is_notice() {
                    assert!(self.unread > self.queue_size, "{row:?} after {} changes", self.unread);
                    return false;
                }
                self.unread -= usize::from(row.datum().get("old_val").is_some());
                self.follower.hear(row.datum());
            }
        }
        true
    }
}

fn run_pausing_readers(seed: u64) -> u64 {
    let random = SeededRandom::new(seed);
    let fixture = spilling(Files(None), usize::MAX);
    let mut table = BTreeMap::new();
    let mut readers = Vec::new();
    let mut spilled_bytes = 0;

    // With odd seeds, the background work races with the readers. Otherwise it runs late, and at the same points each time.
    let scheduler = if seed % 2 == 1 { Scheduler::current() } else { Scheduler::manual() };
    scheduler.scope(|| {
        for _ in 0..12 {
            readers.push(Subscriber::random(&fixture, &random));
            let (count, bytes) = [(3, 10), (1500, 10), (600, 3000), (20, 300_000)][random.below(4) as usize];
            for _ in 0..count {
                let id = random.below(400) as i32;
                let new = (random.below(6) > 0).then(|| padded(id, random.below(10) as i32, bytes));
                let old = table.remove(&id.into());
                for reader in &mut readers {
                    reader.unread += usize::from(reader.view(old.as_ref()) != reader.view(new.as_ref()));
                }
                new.clone().map_or_else(|| fixture.remove(id), |new| fixture.put(new));
                table.extend(new.map(|new| (Datum::from(id), new)));
            }

            spilled_bytes += fixture.feeds.usage().disk_bytes;
            if random.below(2) == 0 {
                scheduler.finish_jobs();
            }
            readers.retain_mut(|reader| reader.read([0, 0, 2, usize::MAX][random.below(4) as usize], &table));
        }
        readers.retain_mut(|reader| reader.read(usize::MAX, &table));
    });
    spilled_bytes
}

#[test]
fn pausing_readers_get_every_change_within_their_queue_size() {
    let first = photondb_sample::seed();
    for seed in first..first + photondb_sample::size(6, 200, "seeds") {
        println!("seed {seed}");
        assert!(run_pausing_readers(seed) > 0 || photondb_sample::is_long(), "nothing was spilled");
    }
}

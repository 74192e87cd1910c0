//! A hash table of rows, which moves to a temporary file when it outgrows its memory.
//!
//! The entries of a bucket form a chain, from the newest to the oldest. Only the heads of the chains have to be in memory.
//!
//! In the file, a row is its length, the number of its entries, its packed form, and these entries. An entry is a hash, the
//! offset of its row, and the offset of the next older entry. Numbers have eight bytes, and are little-endian.

use std::borrow::Cow;
use std::hash::BuildHasher;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::sync::Arc;

use hashbrown::{DefaultHashBuilder, HashMap};
use parking_lot::Mutex;
use photondb_base::inline_budget;
use photondb_datum::{Datum, packed};
use smallvec::SmallVec;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::memory::{Purpose, Reservation};
use crate::sort::{SPILLED_BYTES_MAX, SpillFile};

/// Memory of an entry, including free ones.
const ENTRY_BYTES: usize = 2 * size_of::<(u64, Places)>();
const BUCKETS_MAX: usize = 4 << 20;
const WRITE_BUFFER_BYTES: usize = 64 << 10;
/// The end of a chain.
const NO_ENTRY: u64 = u64::MAX;

/// Where rows are. Those that were added later have higher numbers.
type Places = SmallVec<[u64; 2]>;

/// Rows by their keys. A key may find some rows of other keys, too.
pub(crate) struct HashedRows {
    hasher: DefaultHashBuilder,
    /// The first rows, as many as fit into memory.
    rows: Vec<Datum>,
    places: HashMap<u64, Places>,
    spilled: Option<Mutex<Spilled>>,
    memory: Reservation,
}

/// The rows after those in memory.
struct Spilled {
    file: Box<dyn SpillFile>,
    written_bytes: u64,
    unwritten: Vec<u8>,
    /// The offset of the newest entry of each bucket.
    heads: Vec<u64>,
}

impl HashedRows {
    pub(crate) fn new() -> Self {
        Self {
            hasher: DefaultHashBuilder::default(),
            rows: Vec::new(),
            places: HashMap::new(),
            spilled: None,
            memory: Reservation::new(Purpose::Join),
        }
    }

    /// Whether further rows belong into a file.
    pub(crate) fn is_full(&self, env: &Environment) -> bool {
        self.memory.used_bytes() > env.memory.sort_bytes_max() / 2
    }

    /// The rows, if all are in memory.
    pub(crate) fn in_memory(&self) -> Option<&[Datum]> {
        self.spilled.is_none().then_some(&self.rows)
    }

    /// Adds a row that has any number of keys. Returns its place.
    pub(crate) fn add(&mut self, env: &Arc<Environment>, keys: &[Datum], row: Datum) -> Result<u64> {
        // Without keys, the whole file would be read for each row of the other side.
        if self.spilled.is_none() && !keys.is_empty() && self.is_full(env) && env.can_spill() {
            inline_budget::before_waiting()?;
            let buckets = (env.memory.sort_bytes_max() / 4 / size_of::<u64>()).clamp(1, BUCKETS_MAX);
            self.memory.grow(&env.memory, buckets * size_of::<u64>())?;
            let file = env.query()?.services.spill.file().map_err(failed)?;
            let heads = vec![NO_ENTRY; buckets];
            self.spilled = Some(Mutex::new(Spilled { file, written_bytes: 0, unwritten: Vec::new(), heads }));
        }

        let hashes = keys.iter().map(|key| self.hasher.hash_one(key));
        let in_memory = self.rows.len() as u64;
        if let Some(spilled) = &mut self.spilled {
            return Ok(in_memory + spilled.get_mut().add(hashes, &row).map_err(failed)?);
        }

        self.memory
            .grow(&env.memory, size_of::<Datum>() + row.unguarded_bytes() + keys.len() * ENTRY_BYTES)?;
        for hash in hashes {
            self.places.entry(hash).or_default().push(in_memory);
        }
        self.rows.push(row);
        Ok(in_memory)
    }

    /// How many of the rows in memory a key finds.
    pub(super) fn count_in_memory(&self, key: &Datum) -> usize {
        self.places.get(&self.hasher.hash_one(key)).map_or(0, Places::len)
    }

    /// The places of the rows that have one of some keys, in ascending order.
    pub(crate) fn find(&self, env: &Environment, keys: &[Datum]) -> Result<Vec<u64>> {
        let mut places = Vec::new();
        for key in keys {
            let hash = self.hasher.hash_one(key);
            places.extend(self.places.get(&hash).into_iter().flatten());
            if let Some(spilled) = &self.spilled {
                env.check_cancelled()?;
                let offsets = spilled.lock().find(hash).map_err(failed)?;
                places.extend(offsets.into_iter().map(|offset| self.rows.len() as u64 + offset));
            }
            env.memory.check_room(size_of_val(&places[..]))?;
        }
        places.sort_unstable();
        places.dedup();
        Ok(places)
    }

    /// The row at a place, and the place of the next one. The first place is 0.
    pub(crate) fn row(&self, place: u64) -> Result<Option<(Cow<'_, Datum>, u64)>> {
        let in_memory = self.rows.len() as u64;
        if place < in_memory {
            return Ok(Some((Cow::Borrowed(&self.rows[place as usize]), place + 1)));
        }

        let Some(spilled) = &self.spilled else { return Ok(None) };
        let Some((bytes, next)) = spilled.lock().row(place - in_memory).map_err(failed)? else {
            return Ok(None);
        };
        Ok(Some((Cow::Owned(packed::decode(bytes.into())?), in_memory + next)))
    }
}

impl Spilled {
    fn length(&self) -> u64 {
        self.written_bytes + self.unwritten.len() as u64
    }

    fn add(&mut self, hashes: impl ExactSizeIterator<Item = u64>, row: &Datum) -> io::Result<u64> {
        let offset = self.length();
        let packed = packed::encode(row);
        self.append([packed.len() as u64, hashes.len() as u64]);
        self.unwritten.extend_from_slice(&packed);

        for hash in hashes {
            let bucket = self.bucket(hash);
            let older = self.heads[bucket];
            self.heads[bucket] = self.length();
            self.append([hash, offset, older]);
        }
        if self.length() > SPILLED_BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        if self.unwritten.len() >= WRITE_BUFFER_BYTES {
            self.flush()?;
        }
        Ok(offset)
    }

    fn find(&mut self, wanted: u64) -> io::Result<Vec<u64>> {
        let mut rows = Vec::new();
        let mut entry = self.heads[self.bucket(wanted)];
        while entry != NO_ENTRY {
            let [hash, row, older] = self.numbers_at(entry)?;
            if hash == wanted {
                rows.push(row);
            }
            entry = older;
        }
        Ok(rows)
    }

    fn row(&mut self, offset: u64) -> io::Result<Option<(Vec<u8>, u64)>> {
        if offset >= self.length() {
            return Ok(None);
        }

        let [length, entries] = self.numbers_at(offset)?;
        let mut bytes = vec![0; length.min(self.length()) as usize];
        self.file.read_exact(&mut bytes)?;
        Ok(Some((bytes, offset + length + (2 + 3 * entries) * size_of::<u64>() as u64)))
    }

    fn bucket(&self, hash: u64) -> usize {
        (hash % self.heads.len() as u64) as usize
    }

    fn append<const N: usize>(&mut self, numbers: [u64; N]) {
        self.unwritten.extend(numbers.into_iter().flat_map(u64::to_le_bytes));
    }

    fn numbers_at<const N: usize>(&mut self, offset: u64) -> io::Result<[u64; N]> {
        // All rows are added before the first one is read.
        self.flush()?;
        let mut numbers = [[0; size_of::<u64>()]; N];
        self.file.seek(SeekFrom::Start(offset))?;
        self.file.read_exact(numbers.as_flattened_mut())?;
        Ok(numbers.map(u64::from_le_bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.unwritten.is_empty() {
            self.file.write_all(&self.unwritten)?;
            self.written_bytes = self.length();
            self.unwritten.clear();
        }
        Ok(())
    }
}

fn failed(error: io::Error) -> EvalError {
    EvalError::out_of_memory(format!(
        "The rows to be joined do not fit into the memory of the query, and putting them on disk failed: {error}"
    ))
}

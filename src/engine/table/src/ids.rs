//! Ids that ascend with time. All tables and statements of a process draw them from the same generators.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use parking_lot::Mutex;
use photondb_base::platform::unix_time;
use photondb_base::{Random, SystemRandom};
use uuid::Uuid;

/// How many servers Snowflake ids distinguish.
pub const SERVER_NUMBERS: u64 = 1 << SERVER_BITS;
const SERVER_BITS: u32 = 10;
const SEQUENCE_BITS: u32 = 12;
const SNOWFLAKE_TIME_BITS: u32 = 41;
/// The start of 2024, in milliseconds since 1970.
const SNOWFLAKE_EPOCH_MS: u64 = 1_704_067_200_000;
/// For how long the times of Snowflake ids are reserved at once.
const RESERVED_MS: u64 = 5000;
/// The random bits after the time in a UUID.
pub const RANDOM_BITS: u32 = 74;
/// Those of them that follow the variant.
pub const LOW_BITS: u32 = 62;
/// The difference between two UUIDs of the same millisecond is random, with so many bits.
pub const STEP_BITS: u32 = 48;
const ULID_RANDOM_BITS: u32 = 80;
const CROCKFORD_DIGITS: &[u8; 32] = b"0123456789ABCDEFGHJKMNPQRSTVWXYZ";

static SNOWFLAKES: LazyLock<Mutex<Snowflakes>> = LazyLock::new(Mutex::default);

/// A format of ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IdKind {
    /// An integer with 41 bits of milliseconds since 2024, 10 of the server and 12 of a sequence.
    Snowflake,
    /// A UUID of version 7.
    UuidV7,
    /// A ULID.
    Ulid,
}

impl IdKind {
    /// The name of its function.
    pub fn name(self) -> &'static str {
        match self {
            Self::Snowflake => "snowflake_id",
            Self::UuidV7 => "uuid_v7",
            Self::Ulid => "ulid",
        }
    }

    /// The format whose function has a name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Snowflake, Self::UuidV7, Self::Ulid].into_iter().find(|kind| kind.name() == name)
    }

    /// The text of a new id.
    pub fn generate(self) -> io::Result<String> {
        let now_ms = unix_time().as_millis() as u64;
        Ok(match self {
            Self::Snowflake => SNOWFLAKES.lock().next(now_ms)?.to_string(),
            Self::UuidV7 => uuid_from_bits(ascending_bits(now_ms)).to_string(),
            Self::Ulid => crockford(ascending_bits(now_ms) << (ULID_RANDOM_BITS - RANDOM_BITS)),
        })
    }

    /// An id of the greatest length.
    pub(crate) fn example(self) -> &'static str {
        match self {
            Self::Snowflake => "9223372036854775807",
            Self::UuidV7 => "ffffffff-ffff-7fff-bfff-ffffffffffff",
            Self::Ulid => "7ZZZZZZZZZZZZZZZZZZZZZZZZZ",
        }
    }
}

/// Sets the number of this server in Snowflake ids.
pub fn set_server_number(number: u64) {
    SNOWFLAKES.lock().server = number % SERVER_NUMBERS;
}

/// Makes Snowflake ids continue after the time in a file, and reserve later times there.
pub fn reserve_in(path: &Path) -> io::Result<()> {
    SNOWFLAKES.lock().reserve_in(path)
}

/// Adds version 7 and the variant to the time and the random bits of a UUID.
pub fn uuid_from_bits(bits: u128) -> Uuid {
    let (high, low) = (bits >> LOW_BITS, bits & ((1 << LOW_BITS) - 1));
    let (time, middle) = (high >> 12, high & 0xfff);
    Uuid::from_u128((time << 80) | (7 << 76) | (middle << 64) | (2 << LOW_BITS) | low)
}

/// A time and random bits, greater than all earlier results.
fn ascending_bits(now_ms: u64) -> u128 {
    static RANDOM: LazyLock<SystemRandom> = LazyLock::new(SystemRandom::default);
    static LAST: Mutex<u128> = Mutex::new(0);
    let random = |bits: u32| RANDOM.next_u128() >> (u128::BITS - bits);
    let start = u128::from(now_ms) << RANDOM_BITS;
    let mut last = LAST.lock();
    *last = if start > *last { start | random(RANDOM_BITS) } else { *last + 1 + random(STEP_BITS) };
    *last
}

fn crockford(bits: u128) -> String {
    (0..26).rev().map(|digit| char::from(CROCKFORD_DIGITS[(bits >> (5 * digit)) as usize % 32])).collect()
}

#[derive(Default)]
struct Snowflakes {
    server: u64,
    /// The time and the sequence of the last id. A full sequence carries over into the time.
    last: u64,
    /// The files say that all ids are older than this.
    reserved_ms: u64,
    files: Vec<PathBuf>,
}

impl Snowflakes {
    fn next(&mut self, now_ms: u64) -> io::Result<u64> {
        let next = (self.last + 1).max(now_ms.saturating_sub(SNOWFLAKE_EPOCH_MS) << SEQUENCE_BITS);
        let time_ms = next >> SEQUENCE_BITS;
        if time_ms >> SNOWFLAKE_TIME_BITS != 0 {
            return Err(io::Error::other("the clock is beyond the range of Snowflake ids"));
        }
        if time_ms >= self.reserved_ms {
            // A program may have removed the directory of a database that it has closed.
            self.files.retain(|path| path.parent().is_some_and(Path::exists));
            self.files.iter().try_for_each(|path| write_reservation(path, time_ms + RESERVED_MS))?;
            self.reserved_ms = time_ms + RESERVED_MS;
        }
        self.last = next;
        Ok((((time_ms << SERVER_BITS) | self.server) << SEQUENCE_BITS) | (next % (1 << SEQUENCE_BITS)))
    }

    fn reserve_in(&mut self, path: &Path) -> io::Result<()> {
        let is_known = self.files.iter().any(|known| known == path);
        self.files.push(path.to_owned());
        if is_known {
            return Ok(());
        }
        self.reserved_ms = 0;
        let time_ms: u64 = match std::fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            text => text?.trim().parse().map_err(io::Error::other)?,
        };
        self.last = self.last.max(time_ms << SEQUENCE_BITS);
        Ok(())
    }
}

/// Undoes one call of [`reserve_in`].
pub fn stop_reserving_in(path: &Path) {
    let files = &mut SNOWFLAKES.lock().files;
    if let Some(position) = files.iter().position(|known| known == path) {
        files.remove(position);
    }
}

/// Overwrites a few bytes in place, which is atomic and works on a full disk.
fn write_reservation(path: &Path, time_ms: u64) -> io::Result<()> {
    let directory = path.parent().unwrap_or(path);
    let mut file = photondb_seal::private::file_options(directory).create(true).truncate(false).open(path)?;
    file.write_all(format!("{time_ms:015}\n").as_bytes())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snowflakes_ascend_when_the_clock_goes_back_and_after_a_restart() -> io::Result<()> {
        let path = std::env::temp_dir().join(IdKind::Ulid.generate()?);
        let mut ids = Vec::new();
        for start_ms in [90_000, 50_000] {
            let mut generator = Snowflakes { server: 5, ..Snowflakes::default() };
            generator.reserve_in(&path)?;
            for step in 0..10_000 {
                ids.push(generator.next(SNOWFLAKE_EPOCH_MS + start_ms - step)?);
            }
        }
        assert_eq!(ids[0], (90_000 << 22) | (5 << 12));
        assert!(ids.is_sorted_by(|left, right| left < right));
        assert!(ids.iter().all(|id| (id >> 12) % SERVER_NUMBERS == 5));
        std::fs::remove_file(path)
    }

    #[test]
    fn a_ulid_begins_with_its_time() {
        assert_eq!(crockford(1_469_918_176_385 << ULID_RANDOM_BITS), "01ARYZ6S410000000000000000");
        assert_eq!(crockford(u128::MAX), IdKind::Ulid.example());
    }
}

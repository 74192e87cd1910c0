//! The limits of replicas.

use std::time::Duration;

const DAY_MS: u64 = 24 * 3600 * 1000;

/// Maximum number of shapes of a replica.
pub const SHAPES_MAX: usize = 256;
/// Maximum size of all their queries in bytes.
pub const SHAPES_BYTES_MAX: usize = 256 << 10;
/// The number of rows that one digest should describe.
pub const BUCKET_ROWS: usize = 16;
/// Maximum number of digests of a shape.
pub const BUCKETS_MAX: usize = 1 << 20;
/// Maximum number of mutations in a push.
pub const PUSH_MUTATIONS_MAX: usize = 100;
/// A push takes no further mutation beyond this size in bytes.
pub const PUSH_BYTES: usize = 1 << 20;
/// Maximum size of any client's message in bytes.
pub const MESSAGE_BYTES_MAX: usize = 32 << 20;
/// Maximum number of rows in any client's mutation.
pub const MUTATION_ROWS_MAX: usize = 100_000;
/// Maximum size of the outbox in bytes.
pub const OUTBOX_BYTES_MAX: u64 = 256 << 20;
/// A message of the server takes no further row beyond this size in bytes.
pub const ROWS_MESSAGE_BYTES: usize = 256 << 10;
/// Maximum memory of the keys that one scan of a shape compares, in bytes. Larger shapes are scanned several times.
pub const SCAN_BYTES_MAX: usize = 64 << 20;
/// Size in bytes above which a checkpoint is applied in parts.
pub const CHECKPOINT_BYTES_MAX: usize = 64 << 20;
/// Maximum time since a mutation was first sent, for which a missing receipt proves that it has not run.
pub const REPEAT_AGE_MS_MAX: u64 = 30 * DAY_MS;
/// Maximum length of the message of a rejection in bytes.
pub const REJECTION_BYTES_MAX: usize = 1000;
/// How long a mutation may fail for a reason that an operator could remove, before it is rejected.
pub const DOUBT_MS: u64 = DAY_MS;
/// How often it must have failed by then.
pub const DOUBT_ATTEMPTS_MIN: u64 = 100;
/// How long a refused mutation waits for the code of a second factor. The user may never mean to enter one.
pub const CODE_WAIT_MS: u64 = 120_000;
/// Maximum number of such mutations that a server remembers.
pub const DOUBTS_MAX: usize = 10_000;
/// A failed mutation that has waited this long for the processor or the disk gets a second attempt.
pub const STALL_MIN: Duration = Duration::from_millis(50);

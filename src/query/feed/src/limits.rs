//! The limits of feeds.

/// Maximum number of the newest events of a backlog that are kept as they arrived. Older ones are copied or spilled. It
/// also limits the changes that wait for a reader to evaluate them, and those that are evaluated in one round.
pub const RECENT_EVENTS_MAX: usize = 1024;
/// Maximum size of these events, in bytes.
pub const RECENT_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Size of a backlog above which it is spilled even if there is free memory, in bytes.
pub const BACKLOG_MEMORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Size of a backlog up to which it is only spilled when the memory of feeds is exhausted, in bytes.
pub const BACKLOG_MEMORY_BYTES_MIN: usize = 256 * 1024;
/// Maximum size of the changes of one table in a step of an aggregate, a join or a replica, in bytes. They are in memory
/// together.
pub const STEP_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Default limit of the memory for all readers, in bytes.
pub const TOTAL_BYTES_DEFAULT: usize = 64 * 1024 * 1024;
/// Default limit of the temporary files for all readers, in bytes.
pub const DISK_BYTES_DEFAULT: u64 = 8 << 30;
/// Maximum number of feeds of a table.
pub const FEEDS_PER_TABLE_MAX: usize = 16_000_000;
/// Maximum number of table feeds in a union.
pub const UNION_MEMBERS_MAX: usize = 1024;
/// Rankings, aggregates and joins may have to read documents for a change. For restricted users, that may take as many
/// steps as this number of changes.
pub const READING_CHANGES: usize = 100;
/// Maximum size of the keys by which the shapes of one replica find related rows, in bytes. Restricted users have less.
pub const RELATION_BYTES_MAX: usize = 256 << 20;

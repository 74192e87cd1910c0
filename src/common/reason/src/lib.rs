//! Why an operation has failed, for the code that reacts to errors. Messages are only for people.
//!
//! A [`Reason`] is set where an error arises, and every conversion keeps it. A protocol whose codes are finer than
//! ReQL's kinds maps it in one `match` without a wildcard, so a new reason does not compile until each has an answer for it.
//!
//! Invariants:
//!
//! * A reason contains no names or values, so it discloses nothing. The constraint and the key of a refused row are in
//!   `photondb_table::Violation`.
//! * Servers send each other its [name](Reason::name), which never changes. An unknown name is read as [`Reason::Other`].
//!
//! Does not know about: messages, or the codes of any protocol.

/// Why an operation has failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reason {
    /// Nothing is known beyond the kind or the code of the error.
    #[default]
    Other,
    /// Nothing has the given name.
    Missing(Entity),
    /// It was dropped or replaced while it was in use.
    Dropped(Entity),
    /// Something else has the given name.
    NameTaken,
    /// A row was refused.
    Violation(Constraint),
    /// A view cannot be written.
    ReadOnly,
    /// A transaction has written nothing, and can be repeated.
    Conflict,
    /// A transaction is unknown or has ended.
    NoTransaction,
    /// The changes do not fit into one transaction.
    TransactionTooLarge,
    /// The client or an administrator has cancelled the request.
    Cancelled,
    /// The server is shutting down.
    Stopping,
    /// The server has stopped leading its cluster while it ran the request.
    LeaderLost,
    /// The server lacks the procedure that another one has called.
    NoProcedure,
    /// The client or the user has sent too many requests.
    RateLimited,
    /// The key or token of the session has expired.
    Expired,
    /// The memory of the query is used up.
    OutOfMemory,
    /// The memory of all queries is used up, so the same request may succeed later.
    Overloaded,
    /// The disk is full.
    DiskFull,
    /// A disk or an object store has failed.
    Io,
    /// A prepared statement now has other columns.
    OutdatedStatement,
    /// A change log does not reach back to a position, or the table has no log.
    PositionLost,
    /// It is not possible for a table whose rows are in several Raft groups.
    AcrossPartitions,
    /// A text ends within a string, a name or a comment.
    Unterminated,
    /// Only the leader can run the request. Nothing was done.
    NeedsLeader,
    /// The leader no longer has the transaction of a session, or it is unknown which statements it has run.
    TransactionLost,
    /// The leader no longer has the temporary tables of a session.
    TemporaryTablesLost,
    /// The request cannot be a part of a transaction.
    NotTransactional,
    /// A server cannot read the message of another one, which may have a later version.
    UnreadableMessage,
    /// The rules of a table are paused while its schema changes, so the same request may succeed later.
    Paused,
    /// A write with the same idempotency key has been stored. This one has not.
    AlreadyStored,
    /// The idempotency key belongs to another request.
    KeyReused,
    /// The rules by which a feed was opened have changed. It has to be opened again.
    RulesChanged,
}

/// What is missing or was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Entity {
    /// A database.
    Database,
    /// A table.
    Table,
    /// An index.
    Index,
    /// A server or a storage.
    Other,
}

/// What has refused a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Constraint {
    /// Another row has its primary key.
    PrimaryKey,
    /// Another row has its value of a unique index.
    Unique,
    /// A foreign key.
    ForeignKey,
    /// A row rule, or a missing permission.
    Rule,
    /// A column, a check, a write hook or a limit.
    Other,
}

macro_rules! names {
    ($($name:literal => $variant:ident $(($part:path))?,)*) => {
        impl Reason {
            /// The identifier that servers send each other.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant $(($part))? => $name,)*
                }
            }

            /// The reason with this identifier, which a later version may have sent.
            pub fn from_name(name: &str) -> Self {
                match name {
                    $($name => Self::$variant $(($part))?,)*
                    _ => Self::Other,
                }
            }
        }
    };
}

names! {
    "other" => Other,
    "no_database" => Missing(Entity::Database),
    "no_table" => Missing(Entity::Table),
    "no_index" => Missing(Entity::Index),
    "missing" => Missing(Entity::Other),
    "database_dropped" => Dropped(Entity::Database),
    "table_dropped" => Dropped(Entity::Table),
    "index_dropped" => Dropped(Entity::Index),
    "dropped" => Dropped(Entity::Other),
    "name_taken" => NameTaken,
    "primary_key" => Violation(Constraint::PrimaryKey),
    "unique" => Violation(Constraint::Unique),
    "foreign_key" => Violation(Constraint::ForeignKey),
    "rule" => Violation(Constraint::Rule),
    "violation" => Violation(Constraint::Other),
    "read_only" => ReadOnly,
    "conflict" => Conflict,
    "no_transaction" => NoTransaction,
    "transaction_too_large" => TransactionTooLarge,
    "cancelled" => Cancelled,
    "stopping" => Stopping,
    "leader_lost" => LeaderLost,
    "no_procedure" => NoProcedure,
    "rate_limited" => RateLimited,
    "expired" => Expired,
    "out_of_memory" => OutOfMemory,
    "overloaded" => Overloaded,
    "disk_full" => DiskFull,
    "io" => Io,
    "outdated_statement" => OutdatedStatement,
    "position_lost" => PositionLost,
    "across_partitions" => AcrossPartitions,
    "unterminated" => Unterminated,
    "needs_leader" => NeedsLeader,
    "transaction_lost" => TransactionLost,
    "temporary_tables_lost" => TemporaryTablesLost,
    "not_transactional" => NotTransactional,
    "unreadable_message" => UnreadableMessage,
    "paused" => Paused,
    "already_stored" => AlreadyStored,
    "key_reused" => KeyReused,
    "rules_changed" => RulesChanged,
}

impl Reason {
    /// The optional field of an error response that has the name. Drivers ignore it.
    pub const FIELD: &str = "reason";
}

//! The built-in settings.

use self::Rule::{
    Boolean, Choice, DateStyle, Encoding, Fixed, Label, Memory, Names, Only, OwnUser, Range, Time, Zone,
};

/// The values of `client_min_messages`, from the most verbose one.
pub(super) const MESSAGE_LEVELS: &[&str] =
    &["debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "info", "notice", "warning", "error"];
const ISOLATION: Rule = Choice(&["serializable", "repeatable read", "read committed", "read uncommitted"]);
/// No commit waits until all servers have applied it, as `remote_apply` would demand.
const COMMIT_MODE: Rule = Only(&["on", "off", "local", "remote_write"]);
const PLAN_MODE: Rule = Choice(&["auto", "force_generic_plan", "force_custom_plan"]);
const LOCALE: Rule = Only(&["C", "POSIX", "C.UTF-8", "C.utf8"]);
const VERSION: &str = concat!("15.0 (PhotonDB ", env!("CARGO_PKG_VERSION"), ")");
const NO_EFFECT: &str = "Accepted for the clients of PostgreSQL, and without effect.";

/// Which values a setting accepts.
#[derive(Clone, Copy)]
pub(super) enum Rule {
    /// It cannot be set.
    Fixed,
    Boolean,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// PostgreSQL has more values, but only these are supported.
    Only(&'static [&'static str]),
    /// An integer between these two.
    Range(i64, i64),
    /// Milliseconds, or a number with a unit.
    Time,
    /// Kilobytes, or a number with a unit.
    Memory,
    /// Any text, which is cut to a short line of ASCII.
    Label,
    /// Identifiers with commas between them.
    Names,
    Zone,
    /// A configuration of text search.
    Configuration,
    DateStyle,
    Encoding,
    /// The default, or the user who has logged in.
    OwnUser,
}

/// A built-in setting.
pub(super) struct Definition {
    pub(super) name: &'static str,
    pub(super) default: &'static str,
    pub(super) rule: Rule,
    pub(super) description: &'static str,
    /// Whether its changes are reported to clients.
    pub(super) is_reported: bool,
}

impl Definition {
    pub(super) fn find(name: &str) -> Option<&'static Self> {
        DEFINITIONS.iter().find(|definition| definition.name.eq_ignore_ascii_case(name))
    }
}

const fn plain(
    name: &'static str,
    default: &'static str,
    rule: Rule,
    description: &'static str,
) -> Definition {
    Definition { name, default, rule, description, is_reported: false }
}

const fn reported(
    name: &'static str,
    default: &'static str,
    rule: Rule,
    description: &'static str,
) -> Definition {
    Definition { name, default, rule, description, is_reported: true }
}

/// In alphabetical order.
pub(super) static DEFINITIONS: &[Definition] = &[
    reported("application_name", "", Label, "The name under which the connection is listed."),
    plain("array_nulls", "on", Only(&["on"]), "NULL in the text of an array is a null element."),
    plain("bytea_output", "hex", Only(&["hex"]), "The text form of bytea."),
    plain("check_function_bodies", "on", Boolean, "Whether CREATE FUNCTION checks the body."),
    reported("client_encoding", "UTF8", Encoding, "The encoding of the client's text."),
    plain("client_min_messages", "notice", Choice(MESSAGE_LEVELS), "The lowest level of notices."),
    reported("DateStyle", "ISO, MDY", DateStyle, "The text form of dates."),
    plain("default_table_access_method", "heap", Only(&["heap"]), NO_EFFECT),
    plain("default_tablespace", "", Only(&["", "pg_default"]), NO_EFFECT),
    plain(
        "default_text_search_config",
        "pg_catalog.english",
        Rule::Configuration,
        "The language of text search.",
    ),
    plain("default_transaction_deferrable", "off", Boolean, NO_EFFECT),
    plain("default_transaction_isolation", "read committed", ISOLATION, "The level of new transactions."),
    reported("default_transaction_read_only", "off", Boolean, "New transactions refuse writes."),
    plain("default_with_oids", "off", Only(&["off"]), NO_EFFECT),
    plain("effective_cache_size", "4GB", Memory, NO_EFFECT),
    plain("enable_async_append", "on", Boolean, NO_EFFECT),
    plain("enable_bitmapscan", "on", Boolean, NO_EFFECT),
    plain("enable_gathermerge", "on", Boolean, NO_EFFECT),
    plain("enable_hashagg", "on", Boolean, NO_EFFECT),
    plain("enable_hashjoin", "on", Boolean, NO_EFFECT),
    plain("enable_incremental_sort", "on", Boolean, NO_EFFECT),
    plain("enable_indexonlyscan", "on", Boolean, NO_EFFECT),
    plain("enable_indexscan", "on", Boolean, NO_EFFECT),
    plain("enable_material", "on", Boolean, NO_EFFECT),
    plain("enable_memoize", "on", Boolean, NO_EFFECT),
    plain("enable_mergejoin", "on", Boolean, NO_EFFECT),
    plain("enable_nestloop", "on", Boolean, NO_EFFECT),
    plain("enable_parallel_append", "on", Boolean, NO_EFFECT),
    plain("enable_parallel_hash", "on", Boolean, NO_EFFECT),
    plain("enable_partition_pruning", "on", Boolean, NO_EFFECT),
    plain("enable_partitionwise_aggregate", "off", Boolean, NO_EFFECT),
    plain("enable_partitionwise_join", "off", Boolean, NO_EFFECT),
    plain("enable_seqscan", "on", Boolean, NO_EFFECT),
    plain("enable_sort", "on", Boolean, NO_EFFECT),
    plain("enable_tidscan", "on", Boolean, NO_EFFECT),
    plain("escape_string_warning", "on", Boolean, NO_EFFECT),
    plain("extra_float_digits", "1", Only(&["1", "2", "3"]), "Floats have their shortest exact form."),
    plain("idle_in_transaction_session_timeout", "0", Time, "How long a transaction may be idle."),
    plain("idle_session_timeout", "0", Only(&["0"]), "Idle connections stay open."),
    reported("in_hot_standby", "off", Fixed, "Every server accepts writes."),
    reported("integer_datetimes", "on", Fixed, "Binary times are integers."),
    reported("IntervalStyle", "postgres", Only(&["postgres", "iso_8601"]), "The text form of intervals."),
    reported("is_superuser", "off", Fixed, "The user is admin."),
    plain("jit", "off", Boolean, NO_EFFECT),
    plain("lc_collate", "C", Fixed, "Text is sorted by its bytes."),
    plain("lc_ctype", "C.UTF-8", Fixed, "Letters are classified by Unicode."),
    plain("lc_messages", "C", Only(&["C", "POSIX", "C.UTF-8", "en_US.UTF-8"]), "Messages are English."),
    plain("lc_monetary", "C", LOCALE, "The locale of amounts of money."),
    plain("lc_numeric", "C", LOCALE, "The locale of numbers."),
    plain("lc_time", "C", LOCALE, "The locale of dates."),
    plain("lock_timeout", "0", Time, "How long a statement may wait for one lock."),
    plain("maintenance_work_mem", "64MB", Memory, NO_EFFECT),
    plain("max_identifier_length", "63", Fixed, "The length of a name in bytes."),
    plain("max_index_keys", "32", Fixed, "The number of columns in an index."),
    plain("max_parallel_workers_per_gather", "2", Range(0, 1024), NO_EFFECT),
    plain("max_prepared_transactions", "0", Fixed, "There is no two-phase commit."),
    plain("password_encryption", "scram-sha-256", Only(&["scram-sha-256"]), "How passwords are hashed."),
    plain("photondb.atomic", "on", Boolean, "If off, large writes commit in parts."),
    plain("photondb.erased_user", "", Fixed, "In a trigger, the user whose rows are being erased."),
    plain("photondb.fast_path", "on", Boolean, "Simple plans run without DataFusion."),
    plain("photondb.memory_limit", "0", Memory, "Lowers the server's limit for a statement's memory."),
    plain(
        "photondb.read_mode",
        "single",
        Choice(&["single", "outdated"]),
        "If outdated, followers read without asking the leader.",
    ),
    plain("plan_cache_mode", "auto", PLAN_MODE, NO_EFFECT),
    plain("role", "none", OwnUser, "The user whose permissions apply."),
    plain("row_security", "on", Boolean, "If off, a statement fails if rows are hidden from it."),
    plain("search_path", "\"$user\", public", Names, "The schemas in which names are looked up."),
    reported("server_encoding", "UTF8", Fixed, "The encoding of stored text."),
    reported("server_version", VERSION, Fixed, "The version of PostgreSQL whose rules apply."),
    plain("server_version_num", "150000", Fixed, "That version as a number."),
    reported("session_authorization", "", OwnUser, "The user who has logged in."),
    plain(
        "session_replication_role",
        "origin",
        Choice(&["origin", "local", "replica"]),
        "With replica, foreign keys have no actions, and are checked at the commit.",
    ),
    reported("standard_conforming_strings", "on", Only(&["on"]), "A backslash in a string is no escape."),
    plain("statement_timeout", "0", Time, "How long a statement may run."),
    plain("synchronize_seqscans", "on", Boolean, NO_EFFECT),
    plain("synchronous_commit", "on", COMMIT_MODE, "If set, and not to off, soft tables commit hard."),
    reported("TimeZone", "UTC", Zone, "The zone in which times are read and shown."),
    plain("transaction_deferrable", "off", Boolean, NO_EFFECT),
    plain("transaction_isolation", "read committed", ISOLATION, "The level of this transaction."),
    plain("transaction_read_only", "off", Boolean, "This transaction refuses writes."),
    plain("transaction_timeout", "0", Only(&["0"]), "The server limits the duration of transactions."),
    plain("work_mem", "4MB", Memory, NO_EFFECT),
    plain("xmloption", "content", Choice(&["content", "document"]), NO_EFFECT),
];

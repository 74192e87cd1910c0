//! The settings of a session, which clients change with `SET` or at startup.
//!
//! A value that would change results, or that protects data, is either honoured or refused. Hints for PostgreSQL's planner and storage are only
//! remembered.

mod definitions;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use photondb_sql_value::{Error, Result, SqlState, TimeZone};

use self::definitions::{DEFINITIONS, Definition, MESSAGE_LEVELS, Rule};
use self::values::{MEMORY_UNITS, TIME_UNITS, parse_names, parse_quantity, quote_name};

/// Maximum size of the names and values that a session has set, in bytes.
const SETTINGS_BYTES_MAX: usize = 256 << 10;
/// Maximum number of settings that a session has set.
const SETTINGS_MAX: usize = 1024;
/// The settings of the current transaction, and those that they follow unless they are set.
const TRANSACTION_SETTINGS: [(&str, &str); 3] = [
    ("transaction_isolation", "default_transaction_isolation"),
    ("transaction_read_only", "default_transaction_read_only"),
    ("transaction_deferrable", "default_transaction_deferrable"),
];
const USER: &str = "session_authorization";

/// Canonical values by canonical names.
type Values = BTreeMap<String, String>;

/// The settings of a session. Clones share their memory.
#[derive(Clone)]
pub struct Settings {
    values: Arc<Values>,
    /// The values to which `RESET` returns.
    defaults: Arc<Values>,
    parsed: Arc<ParsedSettings>,
}

/// The values that every statement reads.
struct ParsedSettings {
    time_zone: TimeZone,
    search_path: Vec<String>,
    statement_timeout: Option<Duration>,
    lock_timeout: Option<Duration>,
    is_replica_role: bool,
    disabled_triggers: BTreeSet<u32>,
    idle_in_transaction_timeout: Option<Duration>,
    memory_limit: Option<usize>,
    is_atomic: bool,
    accepts_old_data: bool,
    uses_fast_path: bool,
    is_read_only: bool,
    is_read_committed: bool,
    is_serializable: bool,
    has_row_security: bool,
    is_pg_dump: bool,
    demands_hard_commits: bool,
}

impl ParsedSettings {
    fn new(values: &Values) -> Self {
        let text = |name| look_up(values, name).unwrap_or_default();
        let positive = |name, units| parse_quantity(text(name), units).filter(|amount| *amount > 0);
        let duration = |name| positive(name, TIME_UNITS).map(|ms| Duration::from_millis(ms.unsigned_abs()));
        // `PGAPPNAME` replaces its name, but not these settings.
        let acts_like_pg_dump = text("row_security") == "off"
            && text("search_path").is_empty()
            && text("synchronize_seqscans") == "off";
        Self {
            time_zone: TimeZone::parse(text("TimeZone")).unwrap_or_default(),
            search_path: parse_names(text("search_path")).unwrap_or_default(),
            statement_timeout: duration("statement_timeout"),
            lock_timeout: duration("lock_timeout"),
            is_replica_role: text("session_replication_role") == "replica",
            disabled_triggers: parse_oids(text(DISABLED_TRIGGERS)),
            idle_in_transaction_timeout: duration("idle_in_transaction_session_timeout"),
            memory_limit: positive("photondb.memory_limit", MEMORY_UNITS)
                .map(|kilobytes| (kilobytes as usize).saturating_mul(1024)),
            is_atomic: text("photondb.atomic") == "on",
            accepts_old_data: text("photondb.read_mode") == "outdated",
            uses_fast_path: text("photondb.fast_path") == "on",
            is_read_only: text("transaction_read_only") == "on",
            is_read_committed: text("transaction_isolation").starts_with("read "),
            is_serializable: text("transaction_isolation") == "serializable",
            has_row_security: text("row_security") == "on",
            is_pg_dump: text("application_name") == "pg_dump" || acts_like_pg_dump,
            demands_hard_commits: values.get("synchronous_commit").is_some_and(|mode| mode != "off"),
        }
    }
}

/// Lists the OIDs of tables. It is named like an application's own setting, so that servers of earlier versions pass it on.
pub(crate) const DISABLED_TRIGGERS: &str = "photondb_triggers.disabled";

pub(crate) fn parse_oids(list: &str) -> BTreeSet<u32> {
    list.split(',').filter_map(|oid| oid.parse().ok()).collect()
}

fn look_up<'a>(values: &'a Values, name: &str) -> Option<&'a str> {
    if let Some(value) = values.get(name) {
        return Some(value);
    }
    match TRANSACTION_SETTINGS.iter().find(|(own, _)| *own == name) {
        Some((_, default)) => look_up(values, default),
        None => Definition::find(name).map(|definition| definition.default),
    }
}

fn unknown(name: &str) -> Error {
    /// The names in PostgreSQL 15's `pg_settings`, and `seed`.
    const POSTGRES_SETTINGS: &str = include_str!("settings/postgres_settings.txt");
    if POSTGRES_SETTINGS.split_ascii_whitespace().any(|known| known.eq_ignore_ascii_case(name)) {
        return Error::unsupported(format!("the setting \"{name}\""));
    }
    Error::new(SqlState::UNDEFINED_OBJECT, format!("unrecognized configuration parameter \"{name}\""))
}

/// The canonical name of an application's own setting, such as `app.tenant`.
fn custom_name(name: &str) -> Result<String> {
    let canonical = name.to_ascii_lowercase();
    // They would change what a function does.
    if canonical.starts_with("plpgsql.") && canonical != "plpgsql.extra_warnings" {
        return Err(Error::unsupported(format!("the setting \"{name}\"")));
    }
    if !name.contains('.') || canonical.starts_with("photondb.") {
        return Err(unknown(name));
    }
    let is_identifier = |part: &str| {
        part.starts_with(|first: char| !first.is_ascii_digit() && first != '$')
            && part
                .chars()
                .all(|next| next.is_ascii_alphanumeric() || "_$".contains(next) || !next.is_ascii())
    };
    if !name.split('.').all(is_identifier) {
        let message = format!("invalid configuration parameter name \"{name}\"");
        return Err(Error::new(SqlState::INVALID_NAME, message));
    }
    Ok(canonical)
}

impl Settings {
    /// The settings of a new session of a user.
    pub fn new(user: &str) -> Self {
        let mut values = Values::from([(USER.to_owned(), user.to_owned())]);
        if user == "admin" {
            values.insert("is_superuser".to_owned(), "on".to_owned());
        }
        let values = Arc::new(values);

        // Each request over HTTP is a session, and no parsed value depends on its user.
        static DEFAULTS: LazyLock<Arc<ParsedSettings>> =
            LazyLock::new(|| Arc::new(ParsedSettings::new(&Values::new())));
        Self { parsed: Arc::clone(&DEFAULTS), defaults: Arc::clone(&values), values }
    }

    /// The settings for the triggers that the erasure of a user's rows fires.
    pub(crate) fn erasing(mut self, uid: &str) -> Self {
        let mut values = Values::clone(&self.values);
        values.insert("photondb.erased_user".to_owned(), uid.to_owned());
        self.replace(values);
        self
    }

    /// Sets a value as `set_config` does, or resets it. After an error, nothing has changed.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        if value.is_some_and(|value| value.len() > SETTINGS_BYTES_MAX) {
            return Err(too_large());
        }
        let (name, value) = match (Definition::find(name), value) {
            (Some(definition), None) if !matches!(definition.rule, Rule::Fixed) => {
                (definition.name.to_owned(), self.defaults.get(definition.name).cloned())
            }
            (Some(definition), value) => {
                let value = definition.canonical(value.unwrap_or_default(), self.text(USER))?;
                (definition.name.to_owned(), Some(value))
            }
            (None, value) => {
                let name = custom_name(name)?;
                let value = value.or(self.defaults.get(&name).map(String::as_str)).unwrap_or_default();
                (name, Some(value.to_owned()))
            }
        };
        if self.values.get(&name) == value.as_ref() {
            return Ok(());
        }
        let mut values = Values::clone(&self.values);
        match value {
            Some(value) => values.insert(name, value),
            None => values.remove(&name),
        };
        let size_bytes: usize = values.iter().map(|(name, value)| name.len() + value.len()).sum();
        if size_bytes > SETTINGS_BYTES_MAX || values.len() > SETTINGS_MAX {
            return Err(too_large());
        }
        self.replace(values);
        Ok(())
    }

    /// Sets the values of `SET name = first, second`, which are given without their quotes.
    pub fn set_list(&mut self, name: &str, items: &[String]) -> Result<()> {
        let value = match (Definition::find(name).map(|definition| definition.rule), items) {
            (Some(Rule::Names), _) => {
                items.iter().map(|item| quote_name(item)).collect::<Vec<_>>().join(", ")
            }
            (Some(Rule::DateStyle), _) | (_, [_]) => items.join(", "),
            _ => {
                let message = format!("SET {name} takes only one argument");
                return Err(Error::new(SqlState::INVALID_PARAMETER_VALUE, message));
            }
        };
        self.set(name, Some(&value))
    }

    /// The size of the names and values that are set.
    pub(crate) fn size_bytes(&self) -> usize {
        self.values.iter().map(|(name, value)| name.len() + value.len()).sum()
    }

    fn replace(&mut self, values: Values) {
        self.parsed = Arc::new(ParsedSettings::new(&values));
        self.values = Arc::new(values);
    }

    /// Makes the current values those to which `RESET` returns.
    pub fn make_defaults(&mut self) {
        self.end_transaction();
        self.defaults = Arc::clone(&self.values);
    }

    /// Resets everything but the modes of the current transaction. An application's own settings become empty.
    pub fn reset_all(&mut self) {
        let mut values = Values::clone(&self.defaults);
        for (name, value) in self.values.iter() {
            if is_transaction_mode(name) {
                values.insert(name.clone(), value.clone());
            } else if Definition::find(name).is_none() {
                values.entry(name.clone()).or_default();
            }
        }
        self.replace(values);
    }

    /// Lets the modes of the transaction follow their `default_` settings again.
    pub fn end_transaction(&mut self) {
        if TRANSACTION_SETTINGS.iter().any(|(name, _)| self.values.contains_key(*name)) {
            let mut values = Values::clone(&self.values);
            values.retain(|name, _| !is_transaction_mode(name));
            self.replace(values);
        }
    }

    fn text(&self, canonical_name: &str) -> &str {
        look_up(&self.values, canonical_name).unwrap_or_default()
    }

    /// The canonical name of a setting, and its value.
    pub fn show(&self, name: &str) -> Result<(String, String)> {
        let canonical =
            Definition::find(name).map_or_else(|| name.to_ascii_lowercase(), |known| known.name.into());
        let value = look_up(&self.values, &canonical).ok_or_else(|| unknown(name))?.to_owned();
        Ok((canonical, value))
    }

    /// The name, value and description of every built-in setting, in alphabetical order.
    pub fn all(&self) -> Vec<(String, String, String)> {
        let row =
            |known: &Definition| (known.name.into(), self.text(known.name).into(), known.description.into());
        DEFINITIONS.iter().map(row).collect()
    }

    /// The settings that are reported to clients at startup and after each change, always in the same order.
    pub fn reported(&self) -> Vec<(&'static str, String)> {
        let reported = DEFINITIONS.iter().filter(|definition| definition.is_reported);
        reported.map(|definition| (definition.name, self.text(definition.name).to_owned())).collect()
    }

    /// Appends the form in which the settings are sent to another server.
    pub fn encode(&self, output: &mut Vec<u8>) {
        for values in [&self.values, &self.defaults] {
            output.extend((values.len() as u32).to_be_bytes());
            for text in values.iter().flat_map(|(name, value)| [name, value]) {
                output.extend((text.len() as u32).to_be_bytes());
                output.extend(text.as_bytes());
            }
        }
    }

    /// Reads what [`Settings::encode`] has written. `None` if it is malformed.
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        let values = Arc::new(decode_values(&mut bytes)?);
        let defaults = Arc::new(decode_values(&mut bytes)?);
        bytes.is_empty().then(|| Self { parsed: Arc::new(ParsedSettings::new(&values)), values, defaults })
    }

    /// The zone in which times are read and shown.
    pub fn time_zone(&self) -> &TimeZone {
        &self.parsed.time_zone
    }

    /// Whether intervals are shown as durations of ISO 8601.
    pub fn writes_iso_intervals(&self) -> bool {
        self.values.get("IntervalStyle").is_some_and(|style| style == "iso_8601")
    }

    /// The schemas in which names are looked up. They may include `$user`, and need not exist.
    pub fn search_path(&self) -> &[String] {
        &self.parsed.search_path
    }

    /// The time after which a statement is cancelled.
    pub fn statement_timeout(&self) -> Option<Duration> {
        self.parsed.statement_timeout
    }

    /// The time after which a statement gives up waiting for a lock.
    pub(crate) fn lock_timeout(&self) -> Option<Duration> {
        self.parsed.lock_timeout
    }

    /// Whether all foreign keys are checked at the commit.
    pub(crate) fn defers_foreign_keys(&self) -> bool {
        self.is_replica_role() || !self.disabled_triggers().is_empty()
    }

    /// Whether the triggers of all tables are disabled.
    pub(crate) fn is_replica_role(&self) -> bool {
        self.parsed.is_replica_role
    }

    /// The OIDs of the tables with `DISABLE TRIGGER ALL`.
    pub(crate) fn disabled_triggers(&self) -> &BTreeSet<u32> {
        &self.parsed.disabled_triggers
    }

    /// The time after which a session is closed that is idle in a transaction.
    pub fn idle_in_transaction_timeout(&self) -> Option<Duration> {
        self.parsed.idle_in_transaction_timeout
    }

    /// The limit that the session has set for the memory of a statement, in bytes.
    pub fn memory_limit(&self) -> Option<usize> {
        self.parsed.memory_limit
    }

    /// Whether a large write fails instead of committing in parts.
    pub fn is_atomic(&self) -> bool {
        self.parsed.is_atomic
    }

    /// Whether reads at a follower may miss the latest writes.
    pub(crate) fn accepts_old_data(&self) -> bool {
        self.parsed.accepts_old_data
    }

    /// Whether simple plans run without DataFusion.
    pub fn uses_fast_path(&self) -> bool {
        self.parsed.uses_fast_path
    }

    /// Whether the current transaction refuses writes.
    pub fn is_read_only(&self) -> bool {
        self.parsed.is_read_only
    }

    /// Whether the current transaction asks for no more than `READ COMMITTED`.
    pub fn is_read_committed(&self) -> bool {
        self.parsed.is_read_committed
    }

    /// Whether it asks for `SERIALIZABLE`.
    pub fn is_serializable(&self) -> bool {
        self.parsed.is_serializable
    }

    /// Whether rows may be hidden from a statement. Otherwise it fails.
    pub(crate) fn has_row_security(&self) -> bool {
        self.parsed.has_row_security
    }

    /// Whether the client takes the columns of the catalog for all that a table has.
    pub(crate) fn is_pg_dump(&self) -> bool {
        self.parsed.is_pg_dump
    }

    /// Whether commits wait for the disk even if their tables have soft durability.
    pub(crate) fn demands_hard_commits(&self) -> bool {
        self.parsed.demands_hard_commits
    }

    /// Whether `client_min_messages` lets a warning, or else a notice, reach the client.
    pub fn wants_notice(&self, is_warning: bool) -> bool {
        let rank = |level: &str| MESSAGE_LEVELS.iter().position(|known| *known == level);
        rank(self.text("client_min_messages")) <= rank(if is_warning { "warning" } else { "notice" })
    }
}

fn is_transaction_mode(name: &str) -> bool {
    TRANSACTION_SETTINGS.iter().any(|(own, _)| *own == name)
}

fn decode_values(bytes: &mut &[u8]) -> Option<Values> {
    fn length(bytes: &mut &[u8]) -> Option<usize> {
        Some(u32::from_be_bytes(bytes.split_off(..4)?.try_into().ok()?) as usize)
    }
    fn text(bytes: &mut &[u8]) -> Option<String> {
        let length = length(bytes)?;
        str::from_utf8(bytes.split_off(..length)?).ok().map(str::to_owned)
    }
    (0..length(bytes)?).map(|_| Some((text(bytes)?, text(bytes)?))).collect()
}

/// Clones are compared in constant time.
impl PartialEq for Settings {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.values, &other.values) || self.values == other.values
    }
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.values.fmt(f)
    }
}

fn too_large() -> Error {
    let message = format!("a session can have {SETTINGS_MAX} settings of {SETTINGS_BYTES_MAX} bytes in all");
    Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
}

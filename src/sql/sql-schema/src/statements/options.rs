//! The parameters of `CREATE TABLE … WITH (…)`, and of `ALTER TABLE … SET (…)` and `RESET (…)`.

use std::collections::BTreeMap;

use photondb_catalog::{Permission, Replicas, State, Table, implied_partition, is_temporary_database};
use photondb_sql_plan::{ast, expected_table_type, identifier, table_name};
use photondb_sql_value::{Error, Result, SqlState, parse_bool};
use photondb_table::cold::{FlushPolicy, LOCAL_STORAGE};
use photondb_table::{AccessLevel, PartitionBy, STREAM_MEMORY_MB_MAX, TableType};

use super::check_storage_parameter;
use crate::draft::{Draft, stream_access};
use crate::lookup::Lookup;

const HOUR_SECONDS: u64 = 3600;
/// Maximum number of rows or seconds in a parameter.
const NUMBER_MAX: u64 = 1_000_000_000_000;
/// The parameters, with the values that `RESET` gives them.
const PARAMETERS: [(&str, Option<&str>); 14] = [
    ("partition", Some(NONE)),
    ("shards", None),
    ("replicas", None),
    ("type", None),
    ("storage_id", Some(LOCAL_STORAGE)),
    ("use_user_storage", Some("false")),
    ("flush_policy", Some(NONE)),
    ("ttl_seconds", None),
    ("ephemeral", Some("false")),
    ("volatile", Some("false")),
    ("max_buffer", Some(NONE)),
    ("memory_mb", None),
    ("access_level", Some(DEFAULT)),
    ("deleted_retention_hours", Some(DEFAULT_RETENTION_HOURS)),
];
const DEFAULT_RETENTION_HOURS: &str = "168";
const NONE: &str = "none";
/// Stands for a default that depends on the type of the table.
const DEFAULT: &str = "default";

type Parameters = BTreeMap<&'static str, String>;

/// The parameters that a table has, with their names in lower case.
pub fn table_options(state: &State, table: &Table) -> Vec<(&'static str, String)> {
    let lifetime_seconds = |table: &Table| table.expiry.as_ref()?.ttl.seconds;
    let table_type = table.declarations().table_type;
    let mut options = Vec::from_iter(table_type.map(|known| ("type", known.name().to_ascii_uppercase())));
    if let Some(policy) = table.flush_policy() {
        let rows = policy.rows.map(|rows| format!("rows:{rows}"));
        let limits: Vec<_> =
            rows.into_iter().chain(policy.seconds.map(|seconds| format!("interval:{seconds}"))).collect();
        options.push(("storage_id", policy.storage.to_string()));
        options.extend((!limits.is_empty()).then(|| ("flush_policy", limits.join(","))));
    }
    if let Some(by) = table.partitioning.by {
        options.push(("partition", by.name().to_owned()));
        options.push(("shards", table.shard_count().to_string()));
        options.extend(table.shards.first().map(|shard| ("replicas", shard.replicas.len().to_string())));
    }
    let access_level = match table_type {
        Some(TableType::Stream { .. }) => stream_access(table),
        _ => table.access_level(),
    };
    if let Some(level) = access_level {
        options.push(("access_level", level.name().to_ascii_uppercase()));
    }
    if let Some(TableType::Stream { is_ephemeral, is_volatile, rows_max, memory_mb }) = table_type {
        options.extend(lifetime_seconds(table).map(|seconds| ("ttl_seconds", seconds.to_string())));
        options.push(("ephemeral", is_ephemeral.to_string()));
        options.extend(is_volatile.then(|| ("volatile", true.to_string())));
        options.extend(rows_max.map(|rows| ("max_buffer", rows.to_string())));
        options.extend(memory_mb.map(|size| ("memory_mb", size.to_string())));
    }
    if table_type.is_some_and(TableType::keeps_deleted_rows) {
        let seconds =
            state.deleted_rows_of(table).and_then(|deleted| lifetime_seconds(deleted)).unwrap_or_default();
        options.push(("deleted_retention_hours", (seconds / HOUR_SECONDS as f64).to_string()));
    }
    options
}

/// Fails if a statement such as `DROP USER TABLE` names a table of another type.
pub(super) fn check_expected_type(lookup: Lookup<'_>, statement: &ast::Statement) -> Result<()> {
    let Some((expected, names)) = expected_table_type(statement) else { return Ok(()) };
    for name in names {
        if let Ok(table) = lookup.any_relation(&table_name(name)?)
            && table.declarations().table_type.map(TableType::name) != Some(&expected)
        {
            return Err(Error::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("\"{}\" is not a {expected} table", table.name),
            ));
        }
    }
    Ok(())
}

/// Applies the parameters of a new table, before it gets columns.
pub(super) fn create(draft: &mut Draft<'_>, options: &ast::CreateTableOptions) -> Result<()> {
    let ast::CreateTableOptions::With(options) = options else {
        super::check_storage_parameters(options)?;
        return place_by_default(draft);
    };
    let mut parameters = read(options)?;
    if parameters.is_empty() {
        return place_by_default(draft);
    }
    if is_temporary_database(&draft.table.schema) {
        return Err(Error::unsupported("a temporary table with a type or a storage"));
    }
    let implied = parameters.contains_key("access_level").then_some("shared");
    let table_type = match parameters.get("type").map(String::as_str).or(implied) {
        None => None,
        Some("user") => Some(TableType::User),
        Some("shared") => Some(TableType::Shared(AccessLevel::Restricted)),
        Some("stream") if parameters.contains_key("ttl_seconds") => Some(TableType::Stream {
            is_ephemeral: false,
            is_volatile: false,
            rows_max: None,
            memory_mb: None,
        }),
        Some("stream") => {
            return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, "a stream table needs a TTL"));
        }
        Some(other) => return Err(invalid("type", other, "USER, SHARED or STREAM")),
    };
    draft.declarations.table_type = table_type;
    draft.is_per_user = table_type == Some(TableType::User);
    if table_type.is_some_and(TableType::keeps_deleted_rows) {
        parameters.entry("storage_id").or_insert_with(|| LOCAL_STORAGE.to_owned());
        parameters.entry("deleted_retention_hours").or_insert_with(|| DEFAULT_RETENTION_HOURS.to_owned());
    }
    apply_all(draft, parameters)
}

/// Gives a new table without parameters the default shards of the cluster, if it has any.
pub(super) fn place_by_default(draft: &mut Draft<'_>) -> Result<()> {
    let schema = &draft.table.schema;
    match draft.state.default_shards(schema).filter(|_| !is_temporary_database(schema)) {
        Some(shards) => place(draft, [None, Some(shards.to_string()), None]),
        None => Ok(()),
    }
}

pub(super) fn set(draft: &mut Draft<'_>, options: &[ast::SqlOption]) -> Result<()> {
    apply_all(draft, read(options)?)
}

pub(super) fn reset(draft: &mut Draft<'_>, names: &[ast::ObjectName]) -> Result<()> {
    names.iter().try_for_each(|name| match known_parameter(name) {
        Some((name, Some(value))) => apply_all(draft, [(name, value.to_owned())].into()),
        Some(_) => Err(Error::invalid_parameter(format!("parameter \"{name}\" has no default"))),
        None => check_storage_parameter(name),
    })
}

fn known_parameter(name: &impl ToString) -> Option<(&'static str, Option<&'static str>)> {
    let name = name.to_string();
    PARAMETERS.into_iter().find(|(known, _)| name.trim_matches(['"', '\'']).eq_ignore_ascii_case(known))
}

fn read(options: &[ast::SqlOption]) -> Result<Parameters> {
    let mut parameters = Parameters::new();
    for option in options {
        let (known, mut value) = match option {
            ast::SqlOption::KeyValue { key, value } => (known_parameter(key), text(value)),
            flag => (known_parameter(flag), true.to_string()),
        };
        let Some((name, _)) = known else {
            check_storage_parameter(option)?;
            continue;
        };
        if name != "storage_id" {
            value.make_ascii_lowercase();
        }
        if parameters.insert(name, value.clone()).is_some_and(|earlier| earlier != value) {
            return Err(Error::invalid_parameter(format!("parameter \"{name}\" has two different values")));
        }
    }
    Ok(parameters)
}

fn text(value: &ast::Expr) -> String {
    match value {
        ast::Expr::Identifier(name) => identifier(name),
        ast::Expr::Value(literal) if literal.value == ast::Value::Null => NONE.to_owned(),
        ast::Expr::Value(literal) => literal.value.clone().into_string().unwrap_or_else(|| value.to_string()),
        _ => value.to_string(),
    }
}

fn apply_all(draft: &mut Draft<'_>, mut parameters: Parameters) -> Result<()> {
    let placement = ["partition", "shards", "replicas"].map(|name| parameters.remove(name));
    if placement.iter().any(Option::is_some) {
        place(draft, placement)?;
    }
    parameters.iter().try_for_each(|(name, value)| apply(draft, name, value))
}

/// Chooses the servers of a partitioned table, or returns one to the root. A single server takes any number of replicas for one.
fn place(draft: &mut Draft<'_>, [partition, shards, replicas]: [Option<String>; 3]) -> Result<()> {
    let state = &draft.state;
    let current = draft.old.as_deref().filter(|old| old.partitioning.by.is_some());
    let by = match partition.as_deref() {
        None => {
            let implied = shards.is_some().then(|| implied_partition(draft.is_per_user));
            current.and_then(|old| old.partitioning.by).or(implied)
        }
        Some(NONE) => None,
        Some(name) => {
            PartitionBy::parse(&name.into()).map_err(|_| invalid("partition", name, "key or prefix"))?
        }
    };
    if by.is_none() && (shards.is_some() || replicas.is_some()) {
        return Err(Error::invalid_parameter(
            "a table without partitions is on every server, so it takes neither \"shards\" nor \"replicas\"",
        ));
    }
    if by.is_none() && current.is_none() {
        return Ok(());
    }
    let number = |name, value: &Option<String>| {
        value
            .as_deref()
            .map(|value| {
                count(value)
                    .map(|count| count as usize)
                    .ok_or_else(|| invalid(name, value, "a positive number"))
            })
            .transpose()
    };
    let kept = if by.is_some() { current } else { None };
    let count = number("shards", &shards)?.unwrap_or(kept.map_or(1, Table::shard_count));
    let replicas = number("replicas", &replicas)?.filter(|_| !state.members().is_empty());
    let replicas = state.replicas_like(kept.map_or(&[][..], |old| &old.shards), replicas);
    let shards = match by {
        Some(_) => state.place_partitions(draft.database, draft.old.as_deref(), count, &replicas),
        None => draft.host.catalog().shards(draft.old.as_deref(), count, &Replicas::count(1)),
    };
    draft.settings.placement = Some((by, shards.map_err(crate::errors::catalog_error)?));
    Ok(())
}

fn apply(draft: &mut Draft<'_>, name: &str, value: &str) -> Result<()> {
    if let Some(old) = &draft.old {
        let implied: &[Permission] = match name {
            "ttl_seconds" | "ephemeral" | "volatile" | "max_buffer" | "deleted_retention_hours" => {
                &[Permission::Write, Permission::Delete]
            }
            "access_level" => &[Permission::Read, Permission::Write, Permission::Delete],
            _ => &[],
        };
        Lookup { host: draft.host, state: &draft.state }.require(old, implied)?;
    }
    let expected = |what| invalid(name, value, what);
    let flag = || parse_bool(value).ok_or_else(|| expected("true or false"));
    let type_name = draft.declarations.table_type.map_or("plain", TableType::name);
    match (name, &mut draft.declarations.table_type) {
        ("type", _) if value == type_name => {}
        ("type", _) => return Err(Error::unsupported("changing the type of a table")),
        ("use_user_storage", _) if flag()? => {
            return Err(Error::unsupported("a storage that each user chooses"));
        }
        ("use_user_storage", _) => {}
        ("access_level", Some(TableType::Shared(level))) => {
            *level = access_level(value, AccessLevel::Restricted)?;
        }
        ("access_level", Some(TableType::Stream { .. })) => {
            draft.set_stream_access(access_level(value, AccessLevel::Private)?)?;
        }
        ("ttl_seconds", Some(TableType::Stream { .. })) => {
            draft.settings.lifetime_seconds =
                Some(seconds(value).ok_or_else(|| expected("a positive number of seconds"))? as f64);
        }
        ("ephemeral", Some(TableType::Stream { is_ephemeral, .. })) => *is_ephemeral = flag()?,
        ("volatile", Some(TableType::Stream { is_volatile, .. })) => *is_volatile = flag()?,
        ("max_buffer", Some(TableType::Stream { rows_max, .. })) => {
            *rows_max = (value != NONE)
                .then(|| count(value).ok_or_else(|| expected("a positive number of rows")))
                .transpose()?;
        }
        ("memory_mb", Some(TableType::Stream { memory_mb: None, .. })) if draft.old.is_some() => {
            return Err(
                Error::unsupported("moving a stored stream into memory").with_hint("Create another table.")
            );
        }
        ("memory_mb", Some(TableType::Stream { memory_mb, .. })) => {
            let size = value.parse().ok().filter(|size| (1..=STREAM_MEMORY_MB_MAX).contains(size));
            *memory_mb =
                Some(size.ok_or_else(|| invalid(name, value, &format!("1 to {STREAM_MEMORY_MB_MAX}")))?);
        }
        ("deleted_retention_hours", Some(TableType::User | TableType::Shared(_))) => {
            let seconds = value.parse::<f64>().ok().map(|hours| hours * HOUR_SECONDS as f64);
            let seconds = seconds.filter(|seconds| (0.0..=NUMBER_MAX as f64).contains(seconds));
            draft.settings.retention_seconds = Some(seconds.ok_or_else(|| expected("a number of hours"))?);
        }
        ("storage_id", None | Some(TableType::User | TableType::Shared(_))) => {
            if !draft.state.storages().any(|storage| storage.name == *value) {
                return Err(Error::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("storage \"{value}\" does not exist"),
                ));
            }
            flush_policy(draft).storage = value.into();
        }
        ("flush_policy", None | Some(TableType::User | TableType::Shared(_))) => {
            let policy = flush_policy(draft);
            [policy.rows, policy.seconds] = flush_limits(value)
                .ok_or_else(|| expected("rows:N, interval:N or both, with positive numbers"))?;
        }
        _ => {
            return Err(Error::invalid_parameter(format!(
                "a {type_name} table cannot have the parameter \"{name}\""
            )));
        }
    }
    Ok(())
}

fn access_level(value: &str, default: AccessLevel) -> Result<AccessLevel> {
    if value == DEFAULT {
        return Ok(default);
    }
    AccessLevel::parse(value).ok_or_else(|| invalid("access_level", value, "PUBLIC, RESTRICTED or PRIVATE"))
}

fn flush_policy<'a>(draft: &'a mut Draft<'_>) -> &'a mut FlushPolicy {
    let old = draft.old.as_ref().and_then(|old| old.flush_policy().cloned());
    draft.settings.flush_policy.get_or_insert(old.unwrap_or(FlushPolicy {
        storage: LOCAL_STORAGE.into(),
        rows: None,
        seconds: None,
    }))
}

/// The rows and the seconds in `rows:N,interval:S`.
fn flush_limits(text: &str) -> Option<[Option<u64>; 2]> {
    let [mut rows, mut interval] = [None; 2];
    for part in text.split(',').filter(|_| text != NONE) {
        let (name, value) = part.split_once(':')?;
        match name.trim() {
            "rows" if rows.is_none() => rows = Some(count(value)?),
            "interval" if interval.is_none() => interval = Some(seconds(value)?),
            _ => return None,
        }
    }
    Some([rows, interval])
}

fn count(text: &str) -> Option<u64> {
    text.trim().parse().ok().filter(|number| (1..=NUMBER_MAX).contains(number))
}

/// Reads a duration such as `300`, `300s` or `5 minutes`.
fn seconds(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let unit_seconds = match unit.trim() {
        "" | "s" | "second" | "seconds" => 1,
        "m" | "minute" | "minutes" => 60,
        "h" | "hour" | "hours" => HOUR_SECONDS,
        "d" | "day" | "days" => 24 * HOUR_SECONDS,
        _ => return None,
    };
    Some(count(number)? * unit_seconds).filter(|seconds| *seconds <= NUMBER_MAX)
}

fn invalid(name: &str, value: &str, expected: &str) -> Error {
    Error::invalid_parameter(format!(
        "invalid value \"{value}\" for parameter \"{name}\": expected {expected}"
    ))
}

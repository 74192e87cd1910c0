//! Functions of PostgreSQL and its common extensions that are left out.

use photondb_sql_value::{Error, Kind, Result, Type};

use crate::registry::overloads;

/// The names in PostgreSQL 15's `pg_operator`, and those in its `pg_proc` that take no argument of the type `internal`.
const BUILT_IN: &str = include_str!("postgres_functions.txt");

/// Names, in which a final `*` stands for any rest, and what to do instead.
const GROUPS: &[(&str, &str)] = &[
    (
        "pg_read_file pg_read_binary_file pg_stat_file pg_ls_* pg_file_* pg_current_logfile",
        "SQL cannot reach the server's files. Use COPY with STDIN or STDOUT.",
    ),
    ("lo_* loread lowrite", "There are no large objects. Use a column of type bytea."),
    (
        "ts_debug ts_lexize ts_parse ts_token_type ts_stat ts_rewrite",
        "Take vectors apart with unnest, and combine queries with their operators.",
    ),
    (
        "json_populate_* jsonb_populate_* json_to_record* jsonb_to_record*",
        "Select the fields with ->> and cast them.",
    ),
    (
        "pg_cancel_backend pg_terminate_backend pg_stat_* txid_* pg_current_xact_id* inet_server_* \
         inet_client_* pg_postmaster_start_time aclexplode",
        "The system tables of ReQL show jobs, statistics and permissions.",
    ),
    ("current_time timeofday", "Use localtime, now() or clock_timestamp()."),
    ("xml* xpath* query_to_xml* table_to_xml*", "There is no type xml."),
    (
        "int4range int8range numrange daterange tsrange tstzrange range_* isempty -|-",
        "There are no range types. Compare the bounds, or use OVERLAPS.",
    ),
    ("point box circle polygon lseg st_*", "Geometry is available in ReQL."),
    ("host masklen netmask network inet_merge", "There are no types for network addresses. Use text."),
    (
        "crypt digest gen_salt gen_random_bytes levenshtein soundex pgp_* dblink* crosstab* hstore* similarity word_similarity unaccent",
        "Extensions cannot be installed.",
    ),
    (
        "pg_current_wal_* pg_last_wal_* pg_wal* pg_switch_wal pg_create_* pg_logical_* pg_replication_* pg_backup_*",
        "PostgreSQL's replication and backups do not apply to PhotonDB.",
    ),
    ("setseed hashint*", "Use md5 for a repeatable order or sample."),
    ("convert set_bit to_ascii normalize is_normalized unistr", "Convert the string in the application."),
];

/// Fails if the function or operator is known but left out.
pub(crate) fn check(name: &str, types: &[Type]) -> Result<()> {
    match (name, types) {
        ("~~" | "!~~" | "like_escape" | "btrim" | "ltrim" | "rtrim" | "length", [first, _])
            if first.is(Kind::Bytea) =>
        {
            Err(Error::unsupported(format!("this form of {name} for bytea"))
                .with_hint("Convert it to text first."))
        }
        ("array_fill", [_, _, _]) => Err(Error::unsupported("array_fill with lower bounds")),
        ("pg_relation_size", [_, _]) => Err(Error::unsupported("pg_relation_size of a fork")),
        _ => check_name(name),
    }
}

fn check_name(name: &str) -> Result<()> {
    if !overloads(name).is_empty() {
        return Ok(());
    }
    let matches =
        |pattern: &str| pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix));
    match GROUPS.iter().find(|(patterns, _)| patterns.split(' ').any(matches)) {
        Some((_, hint)) => Err(Error::unsupported(name).with_hint(*hint)),
        None if BUILT_IN.split_ascii_whitespace().any(|known| known == name) => {
            let kind = if name.starts_with(char::is_alphabetic) { "function" } else { "operator" };
            Err(Error::unsupported(format!("PostgreSQL's {kind} {name}")))
        }
        None => Ok(()),
    }
}

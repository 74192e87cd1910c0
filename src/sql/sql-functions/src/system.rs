//! The signatures of the functions that describe the server, the session and the catalog.

use photondb_sql_value::{Kind, Result, Value};

use crate::call::Call;
use crate::function::{Function, Rows, set, single_column, system};
use crate::strings::quoting::KEYWORDS;
use crate::types::{
    BOOL, INT2, INT4, INT8, JSONB, NAME, OID, RECORD, TEXT, TEXT_ARRAY, TypePattern, VOID, array_of, exact,
};

const REGCLASS: TypePattern = exact(Kind::Regclass);

pub(crate) static FUNCTIONS: &[Function] = &[
    system("version", &[], TEXT),
    system("current_user", &[], NAME),
    system("current_user_id", &[], TEXT),
    system("auth", &[], JSONB),
    system("snowflake_id", &[], INT8).volatile(),
    system("uuid_v7", &[], TEXT).volatile(),
    system("ulid", &[], TEXT).volatile(),
    system("current_role", &[], NAME),
    system("session_user", &[], NAME),
    system("current_database", &[], NAME),
    system("current_schema", &[], NAME),
    system("current_schemas", &[BOOL], array_of(Kind::Name)),
    system("current_setting", &[TEXT, BOOL], TEXT).optional(1),
    system("set_config", &[TEXT, TEXT, BOOL], TEXT).called_on_null().volatile(),
    system("nextval", &[REGCLASS], INT8).volatile(),
    system("setval", &[REGCLASS, INT8, BOOL], INT8).optional(1).volatile(),
    system("currval", &[REGCLASS], INT8).volatile(),
    system("lastval", &[], INT8).volatile(),
    system("pg_sequence_last_value", &[REGCLASS], INT8).volatile(),
    system("pg_sequence_next_value", &[REGCLASS], INT8).volatile(),
    system("acldefault", &[exact(Kind::Char), OID], TEXT_ARRAY),
    system("to_regprocedure", &[TEXT], exact(Kind::Regprocedure)),
    set("pg_options_to_table", &[TEXT_ARRAY], RECORD, options)
        .with_columns(&[("option_name", TEXT), ("option_value", TEXT)]),
    system("pg_backend_pid", &[], INT4),
    system("pg_trigger_depth", &[], INT4),
    system("pg_blocking_pids", &[INT4], array_of(Kind::Int4)).volatile(),
    system("pg_notify", &[TEXT, TEXT], VOID).called_on_null().volatile(),
    system("pg_advisory_unlock_all", &[], VOID).volatile(),
    system("pg_is_in_recovery", &[], BOOL),
    system("pg_my_temp_schema", &[], OID),
    system("pg_is_other_temp_schema", &[OID], BOOL),
    system("pg_client_encoding", &[], NAME),
    system("getdatabaseencoding", &[], NAME),
    system("pg_encoding_to_char", &[INT4], NAME),
    system("format_type", &[OID, INT4], TEXT).called_on_null(),
    system("to_regclass", &[TEXT], REGCLASS),
    system("to_regtype", &[TEXT], exact(Kind::Regtype)),
    system("to_regproc", &[TEXT], exact(Kind::Regproc)),
    system("to_regnamespace", &[TEXT], exact(Kind::Regnamespace)),
    system("pg_get_userbyid", &[OID], NAME),
    system("pg_get_expr", &[TEXT, OID, BOOL], TEXT).optional(1),
    system("pg_get_indexdef", &[OID], TEXT),
    system("pg_get_indexdef", &[OID, INT4, BOOL], TEXT),
    system("pg_get_constraintdef", &[OID, BOOL], TEXT).optional(1),
    system("pg_get_viewdef", &[OID, BOOL], TEXT).optional(1),
    system("pg_get_viewdef", &[TEXT, BOOL], TEXT).optional(1),
    system("pg_get_serial_sequence", &[TEXT, TEXT], TEXT),
    system("pg_get_triggerdef", &[OID, BOOL], TEXT).optional(1),
    system("pg_get_ruledef", &[OID, BOOL], TEXT).optional(1),
    system("pg_get_partkeydef", &[OID], TEXT),
    system("pg_get_functiondef", &[OID], TEXT),
    system("pg_get_statisticsobjdef_columns", &[OID], TEXT),
    system("pg_get_function_sqlbody", &[OID], TEXT),
    system("pg_get_function_result", &[OID], TEXT),
    system("pg_get_function_arguments", &[OID], TEXT),
    system("pg_get_function_identity_arguments", &[OID], TEXT),
    system("pg_tablespace_location", &[OID], TEXT),
    system("pg_table_is_visible", &[OID], BOOL),
    system("pg_type_is_visible", &[OID], BOOL),
    system("pg_function_is_visible", &[OID], BOOL),
    system("pg_collation_is_visible", &[OID], BOOL),
    system("pg_statistics_obj_is_visible", &[OID], BOOL),
    system("pg_relation_is_publishable", &[REGCLASS], BOOL),
    system("obj_description", &[OID, NAME], TEXT).optional(1),
    system("col_description", &[OID, INT4], TEXT),
    system("shobj_description", &[OID, NAME], TEXT),
    system("pg_table_size", &[REGCLASS], INT8),
    system("pg_indexes_size", &[REGCLASS], INT8),
    system("pg_relation_size", &[REGCLASS], INT8),
    system("pg_total_relation_size", &[REGCLASS], INT8),
    system("pg_database_size", &[NAME], INT8),
    system("pg_database_size", &[OID], INT8),
    // No table is a partition.
    set("pg_partition_ancestors", &[REGCLASS], REGCLASS, |_| single_column(std::iter::empty()))
        .with_columns(&[("relid", REGCLASS)]),
    set("pg_get_keywords", &[], RECORD, keywords).with_columns(&[
        ("word", TEXT),
        ("catcode", exact(Kind::Char)),
        ("barelabel", BOOL),
        ("catdesc", TEXT),
    ]),
];

/// The overloads of functions whose key is one large number, or two small ones.
macro_rules! advisory_functions {
    ($($name:literal $result:expr),*) => {
        &[$(system($name, &[INT8], $result).volatile(), system($name, &[INT4, INT4], $result).volatile(),)*]
    };
}

pub(crate) static ADVISORY_FUNCTIONS: &[Function] = advisory_functions! {
    "pg_advisory_lock" VOID,
    "pg_advisory_lock_shared" VOID,
    "pg_advisory_xact_lock" VOID,
    "pg_advisory_xact_lock_shared" VOID,
    "pg_try_advisory_lock" BOOL,
    "pg_try_advisory_lock_shared" BOOL,
    "pg_try_advisory_xact_lock" BOOL,
    "pg_try_advisory_xact_lock_shared" BOOL,
    "pg_advisory_unlock" BOOL,
    "pg_advisory_unlock_shared" BOOL
};

/// Splits texts of the form `name=value`.
fn options(call: &Call<'_>) -> Result<Rows> {
    let row = |option: &str| match option.split_once('=') {
        Some((name, value)) => Ok(vec![Value::text(name), Value::text(value)]),
        None => Ok(vec![Value::text(option), Value::Null]),
    };
    Ok(Box::new(call.array(0)?.iter().filter_map(Value::as_text).map(row).collect::<Vec<_>>().into_iter()))
}

/// The words that clients should quote in names.
fn keywords(_: &Call<'_>) -> Result<Rows> {
    let row = |word| vec![Value::text(word), Value::text("R"), Value::Bool(false), Value::text("reserved")];
    Ok(Box::new(KEYWORDS.split(' ').map(row).map(Ok)))
}

/// The overloads of functions that take an optional user, an object, further parameters, and a list of privileges. The
/// user and the object are names or OIDs.
macro_rules! privilege_functions {
    ($($name:literal [$($further:expr),*]),*) => {
        &[$(
            system($name, &[TEXT, $($further,)* TEXT], BOOL),
            system($name, &[OID, $($further,)* TEXT], BOOL),
            system($name, &[NAME, TEXT, $($further,)* TEXT], BOOL),
            system($name, &[NAME, OID, $($further,)* TEXT], BOOL),
            system($name, &[OID, TEXT, $($further,)* TEXT], BOOL),
            system($name, &[OID, OID, $($further,)* TEXT], BOOL),
        )*]
    };
}

pub(crate) static PRIVILEGE_FUNCTIONS: &[Function] = privilege_functions! {
    "has_table_privilege" [],
    "has_sequence_privilege" [],
    "has_any_column_privilege" [],
    "has_column_privilege" [TEXT],
    "has_column_privilege" [INT2],
    "has_schema_privilege" [],
    "has_database_privilege" [],
    "pg_has_role" []
};

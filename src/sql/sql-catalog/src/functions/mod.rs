//! The system functions. Their signatures are in the crate of functions.

mod descriptions;
mod identifiers;
mod privileges;

use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::catalog::{Context, Directory};
use crate::cell::Cell;
use crate::names::missing;
use crate::objects::Relation;
pub(crate) use privileges::TABLE_PRIVILEGES;

/// The number of the only encoding.
const UTF8: i64 = 6;

/// The arguments of a call.
#[derive(Clone, Copy)]
struct Arguments<'a>(&'a [Value]);

impl<'a> Arguments<'a> {
    fn text(self, position: usize) -> Option<&'a str> {
        if let Value::Text(text) = self.0.get(position)? { Some(text) } else { None }
    }

    fn integer(self, position: usize) -> Option<i64> {
        if let Value::Int(number) = self.0.get(position)? { Some(*number) } else { None }
    }

    /// An OID, or else 0, which no object has.
    fn oid(self, position: usize) -> u32 {
        self.integer(position).map_or(0, |number| number as u32)
    }

    fn is_true(self, position: usize) -> bool {
        matches!(self.0.get(position), Some(Value::Bool(true)))
    }

    /// The relation of the first argument. An unknown name is an error, but an unknown OID is not.
    fn relation(self, context: Context<'_>) -> Result<Option<&Relation>> {
        match self.text(0) {
            Some(name) => Ok(context.objects()?.relation(context.named_relation(name)?.oid)),
            None => Ok(context.objects()?.relation(self.oid(0))),
        }
    }
}

pub(crate) fn call(context: Context<'_>, name: &str, arguments: &[Value]) -> Result<Value> {
    let arguments = Arguments(arguments);
    let source = context.source;
    let schema_name = |oid| context.schemas().name(oid);
    Ok(match name {
        "version" => {
            let version = source.setting("server_version")?;
            let number = version.split(' ').next().unwrap_or_default();
            format!(
                "PostgreSQL {number} (PhotonDB {}) on {}",
                env!("CARGO_PKG_VERSION"),
                std::env::consts::ARCH
            )
            .value()
        }
        "current_user" | "current_role" | "session_user" => source.user().value(),
        "current_database" => source.database().value(),
        "current_schema" => context.search_path(false).into_iter().find_map(schema_name).value(),
        "current_schemas" => {
            context.search_path(arguments.is_true(0)).into_iter().map(schema_name).collect::<Vec<_>>().value()
        }
        "current_setting" => match source.setting(arguments.text(0).unwrap_or_default()) {
            Err(_) if arguments.is_true(1) => Value::Null,
            value => value?.value(),
        },
        "set_config" => {
            let no_name =
                || Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "the name of a setting cannot be null");
            source
                .set(arguments.text(0).ok_or_else(no_name)?, arguments.text(1), arguments.is_true(2))?
                .value()
        }
        "pg_trigger_depth" => source.trigger_depth().value(),
        "pg_backend_pid" => source.process_id().value(),
        "pg_is_in_recovery" | "pg_is_other_temp_schema" | "pg_relation_is_publishable" => false.value(),
        "pg_my_temp_schema" => context.temporary_schema().unwrap_or_default().value(),
        "pg_encoding_to_char" if arguments.integer(0) != Some(UTF8) => {
            return Err(Error::unsupported("an encoding other than UTF8"));
        }
        "pg_client_encoding" | "getdatabaseencoding" | "pg_encoding_to_char" => "UTF8".value(),
        _ if name.starts_with("reg") || name.starts_with("to_reg") => {
            identifiers::call(context, name, arguments)?
        }
        _ if name.starts_with("has_") || name == "pg_has_role" => {
            privileges::call(context, name, arguments)?.value()
        }
        _ => descriptions::call(context, name, arguments)?,
    })
}

/// The entry that the first argument names. An unknown name is an error, but an unknown OID is not.
fn entry<'a>(
    directory: &'a Directory,
    arguments: Arguments<'_>,
    state: SqlState,
    kind: &str,
) -> Result<Option<&'a str>> {
    let named = |name| directory.oid(name).ok_or_else(|| missing(state, kind, name));
    Ok(directory.name(arguments.text(0).map_or(Ok(arguments.oid(0)), named)?))
}

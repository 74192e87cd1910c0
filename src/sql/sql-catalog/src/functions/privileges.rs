//! `has_table_privilege` and its relatives, in terms of PhotonDB's permissions.

use photondb_sql_value::{Error, Result, SqlState};

use super::{Arguments, entry};
use crate::catalog::{Context, INFORMATION_SCHEMA, OWNER, PG_CATALOG};
use crate::names::missing;
use crate::objects::column_position;
use crate::source::{Permission, Scope};

/// The privileges on tables, with the permissions that they need.
pub(crate) const TABLE_PRIVILEGES: [(&str, &[Permission]); 7] = [
    ("SELECT", &[Permission::Read]),
    ("INSERT", &[Permission::Write]),
    ("UPDATE", &[Permission::Write]),
    ("DELETE", &[Permission::Delete]),
    ("TRUNCATE", &[Permission::Delete, Permission::Truncate]),
    ("REFERENCES", &[Permission::Config]),
    ("TRIGGER", &[Permission::Config]),
];

/// Whether a user has one of a list of privileges. `None` for an unknown OID.
pub(super) fn call(context: Context<'_>, name: &str, mut arguments: Arguments<'_>) -> Result<Option<bool>> {
    let list_position = if name == "has_column_privilege" { 2 } else { 1 };
    let mut user = context.source.user();
    if arguments.0.len() > list_position + 1 {
        let Some(other) = role(context, arguments)? else { return Ok(Some(false)) };
        user = other.to_owned();
        arguments.0 = &arguments.0[1..];
    }
    let mut has_any = false;
    for text in arguments.text(list_position).unwrap_or_default().to_ascii_uppercase().split(',') {
        let grantable = text.trim().strip_suffix(" WITH GRANT OPTION");
        let request =
            Request { context, user: &user, privilege: grantable.unwrap_or(text.trim()), arguments };
        let has = match name {
            "pg_has_role" => request.on_role()?,
            "has_schema_privilege" => request.on_schema()?,
            "has_database_privilege" => request.on_database()?,
            "has_column_privilege" => request.on_column()?,
            "has_sequence_privilege" if request.privilege == "USAGE" => {
                request.has_all(&[Permission::Write])?
            }
            "has_sequence_privilege" if request.privilege == "UPDATE" => {
                request.has_all(&[Permission::Truncate])?
            }
            _ => request.on_table()?,
        };
        let Some(has) = has else { return Ok(None) };
        let owns_table = || {
            name == "has_table_privilege" && matches!(request.has_all(&[Permission::Owner]), Ok(Some(true)))
        };
        has_any |= has && (grantable.is_none() || request.is_superuser() || owns_table());
    }
    Ok(Some(has_any))
}

fn role<'a>(context: Context<'a>, arguments: Arguments<'_>) -> Result<Option<&'a str>> {
    entry(context.roles(), arguments, SqlState::UNDEFINED_OBJECT, "role")
}

/// The question whether a user has one privilege on the object of the first argument.
#[derive(Clone, Copy)]
struct Request<'a> {
    context: Context<'a>,
    user: &'a str,
    privilege: &'a str,
    arguments: Arguments<'a>,
}

impl Request<'_> {
    fn is_superuser(self) -> bool {
        self.context.is_superuser(self.user)
    }

    fn is_permitted(self, permission: Permission, scope: Scope<'_>) -> bool {
        let source = self.context.source;
        // Every user sees the owner, even if the source does not list it.
        self.user == OWNER && source.user() != OWNER || source.is_permitted(self.user, permission, scope)
    }

    fn unknown_privilege(self) -> Error {
        Error::invalid_parameter(format!("unrecognized privilege type: \"{}\"", self.privilege))
    }

    fn on_role(self) -> Result<Option<bool>> {
        match self.privilege {
            "USAGE" | "MEMBER" => {
                Ok(Some(role(self.context, self.arguments)? == Some(self.user) || self.is_superuser()))
            }
            _ => Err(self.unknown_privilege()),
        }
    }

    fn on_database(self) -> Result<Option<bool>> {
        let database =
            entry(self.context.databases(), self.arguments, SqlState::INVALID_CATALOG_NAME, "database")?;
        let has = match self.privilege {
            "CONNECT" => true,
            "TEMP" | "TEMPORARY" => database.is_some_and(|name| {
                [Permission::Write, Permission::Config, Permission::Create]
                    .into_iter()
                    .any(|permission| self.is_permitted(permission, Scope::Database(name)))
            }),
            "CREATE" => self.is_permitted(Permission::Config, Scope::Global),
            _ => return Err(self.unknown_privilege()),
        };
        Ok(database.map(|_| has))
    }

    fn on_schema(self) -> Result<Option<bool>> {
        let Self { context, arguments, .. } = self;
        let oid = arguments.text(0).map_or(Ok(arguments.oid(0)), |name| context.existing_schema(name))?;
        let Some(schema) = context.schemas().name(oid) else { return Ok(None) };
        let database = context.database_of(schema);
        Ok(Some(match (self.privilege, schema) {
            ("USAGE", _) => context.source.has_usage(self.user, &database),
            ("CREATE", PG_CATALOG | INFORMATION_SCHEMA) => false,
            ("CREATE", _) => [Permission::Config, Permission::Create]
                .into_iter()
                .any(|permission| self.is_permitted(permission, Scope::Database(&database))),
            _ => return Err(self.unknown_privilege()),
        }))
    }

    fn on_column(self) -> Result<Option<bool>> {
        let Some(relation) = self.arguments.relation(self.context)? else { return Ok(None) };
        let table = &relation.table;
        match (self.arguments.text(1), self.arguments.integer(1)) {
            (Some(name), _) if column_position(table, name).is_none() => {
                Err(missing(SqlState::UNDEFINED_COLUMN, "column", name))
            }
            (_, Some(number)) if !(1..=table.columns.len() as i64).contains(&number) => Ok(None),
            _ => self.on_table(),
        }
    }

    fn on_table(self) -> Result<Option<bool>> {
        let known = TABLE_PRIVILEGES.into_iter().find(|(name, _)| *name == self.privilege);
        let (_, permissions) = known.ok_or_else(|| self.unknown_privilege())?;
        self.has_all(permissions)
    }

    /// Whether the user has some permissions on the table or the sequence.
    fn has_all(self, permissions: &[Permission]) -> Result<Option<bool>> {
        Ok(self.arguments.relation(self.context)?.map(|relation| match relation.is_system() {
            true => permissions == [Permission::Read],
            false => permissions
                .iter()
                .all(|permission| self.is_permitted(*permission, Scope::Table(&relation.table))),
        }))
    }
}

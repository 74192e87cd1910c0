//! Permissions of users.

use std::collections::BTreeMap;

use photondb_base::{DatabaseId, TableId};
use photondb_datum::{Datum, DatumRef};
use thiserror::Error;

use crate::state::SYSTEM_DATABASE_ID;

/// The field of a stored level with its true permissions, if the others are [spelled out](Grants::spelled_out).
const EXACT: &str = "exact";

/// A kind of permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Read documents.
    Read,
    /// Write documents.
    Write,
    /// Delete documents. Follows `Write` unless it is set.
    Delete,
    /// Create, drop and configure databases, tables and indexes.
    Config,
    /// Access other servers by HTTP.
    Connect,
    /// Empty a table with SQL's `TRUNCATE`, which also needs `Delete`, and set its sequences. Follows `Write` unless it
    /// is set.
    Truncate,
    /// Create objects with SQL, and become their owner. No role implies it.
    Create,
    /// Only matters if it is denied: that suspends all other permissions for a database or a table.
    Usage,
    /// Own a table or a database, and grant permissions for it with SQL. It is not inherited.
    Owner,
}

impl Permission {
    /// All permissions.
    pub const ALL: [Self; 9] = [
        Self::Read,
        Self::Write,
        Self::Delete,
        Self::Config,
        Self::Connect,
        Self::Truncate,
        Self::Create,
        Self::Usage,
        Self::Owner,
    ];

    /// What the owner of a table has, unless that is denied for the table itself.
    pub const OF_TABLE_OWNER: [Self; 5] =
        [Self::Read, Self::Write, Self::Delete, Self::Config, Self::Truncate];

    /// The name in grants and messages.
    pub fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Delete => "delete",
            Self::Config => "config",
            Self::Connect => "connect",
            Self::Truncate => "truncate",
            Self::Create => "create",
            Self::Usage => "usage",
            Self::Owner => "owner",
        }
    }
}

/// The permissions set at one level. Those that are not set are inherited from the level above.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Permissions {
    /// Read documents.
    pub read: Option<bool>,
    /// Write documents.
    pub write: Option<bool>,
    /// Delete documents. If no level sets it, it follows `write`.
    pub delete: Option<bool>,
    /// Create, drop and configure databases, tables and indexes.
    pub config: Option<bool>,
    /// Access other servers by HTTP. Only at the global level.
    pub connect: Option<bool>,
    /// See [`Permission::Truncate`].
    pub truncate: Option<bool>,
    /// See [`Permission::Create`].
    pub create: Option<bool>,
    /// See [`Permission::Usage`]. Not at the global level.
    pub usage: Option<bool>,
    /// See [`Permission::Owner`]. Not at the global level.
    pub owner: Option<bool>,
}

impl Permissions {
    /// All permissions, as for `admin`.
    pub fn all() -> Self {
        Self {
            read: Some(true),
            write: Some(true),
            config: Some(true),
            connect: Some(true),
            ..Self::default()
        }
    }

    /// Whether no permission is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The value of a permission, if it is set.
    pub fn get(&self, permission: Permission) -> Option<bool> {
        match permission {
            Permission::Read => self.read,
            Permission::Write => self.write,
            Permission::Delete => self.delete,
            Permission::Config => self.config,
            Permission::Connect => self.connect,
            Permission::Truncate => self.truncate,
            Permission::Create => self.create,
            Permission::Usage => self.usage,
            Permission::Owner => self.owner,
        }
    }

    /// The inverse of [`Grants::record`].
    pub(crate) fn read(record: DatumRef<'_>) -> Self {
        let record = record.get(EXACT).unwrap_or(record);
        let mut permissions = Self::default();
        for permission in Permission::ALL {
            permissions.set(permission, record.get(permission.name()).and_then(|value| value.as_bool()));
        }
        permissions
    }

    fn set(&mut self, permission: Permission, value: Option<bool>) {
        let field = match permission {
            Permission::Read => &mut self.read,
            Permission::Write => &mut self.write,
            Permission::Delete => &mut self.delete,
            Permission::Config => &mut self.config,
            Permission::Connect => &mut self.connect,
            Permission::Truncate => &mut self.truncate,
            Permission::Create => &mut self.create,
            Permission::Usage => &mut self.usage,
            Permission::Owner => &mut self.owner,
        };
        *field = value;
    }

    /// The value of a permission if it is set, or if it is among those that an owner has at this level.
    fn get_or_implied(&self, permission: Permission, of_owner: &[Permission]) -> Option<bool> {
        let is_implied = self.owner == Some(true) && of_owner.contains(&permission);
        self.get(permission).or(is_implied.then_some(true))
    }
}

/// The argument of `grant`. The inner `None` means that a permission should no longer be set at
/// this level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct PermissionsEdit {
    /// In the order of the variants of [`Permission`].
    values: [Option<Option<bool>>; Permission::ALL.len()],
}

/// Errors about the argument of `grant`, with RethinkDB's texts.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PermissionsError {
    /// It is not an object.
    #[error("Expected an object, got {0}.")]
    NotAnObject(String),
    /// The value of a permission is not a boolean or null.
    #[error("Expected a boolean or null for `{field}`, got {found}.")]
    NotABoolean {
        /// The permission.
        field: &'static str,
        /// The value.
        found: String,
    },
    /// `connect` was given for a database or table.
    #[error("The `connect` permission is only valid at the global scope.")]
    ConnectIsGlobal,
    /// A permission for databases and tables was given for the whole server.
    #[error("The `{0}` permission is only valid for a database or a table.")]
    NotGlobal(&'static str),
    /// Unknown permissions.
    #[error("Unexpected key(s) `{}`.", .0.join("`, `"))]
    UnexpectedKeys(Vec<String>),
}

impl PermissionsEdit {
    /// Unsets all permissions.
    pub fn unset_all() -> Self {
        Self { values: [Some(None); Permission::ALL.len()] }
    }

    /// A copy that also sets or unsets one permission.
    #[must_use]
    pub fn with(mut self, permission: Permission, value: Option<bool>) -> Self {
        self.values[permission as usize] = Some(value);
        self
    }

    /// Parses the argument of `grant` for a scope.
    pub fn parse(datum: &Datum, scope: Scope) -> Result<Self, PermissionsError> {
        let object = match datum {
            Datum::Object(object) if object.pseudo_type().is_none() => object,
            other => return Err(PermissionsError::NotAnObject(other.print())),
        };
        let mut edit = Self::default();
        for permission in Permission::ALL {
            let field = permission.name();
            let Some(value) = object.get(field) else { continue };
            if permission == Permission::Connect && scope != Scope::Global {
                return Err(PermissionsError::ConnectIsGlobal);
            }
            if matches!(permission, Permission::Usage | Permission::Owner) && scope == Scope::Global {
                return Err(PermissionsError::NotGlobal(field));
            }
            edit = match value {
                Datum::Bool(value) => edit.with(permission, Some(value)),
                Datum::Null => edit.with(permission, None),
                other => return Err(PermissionsError::NotABoolean { field, found: other.print() }),
            };
        }
        let known = Permission::ALL.map(Permission::name);
        let unexpected: Vec<String> = object
            .iter()
            .map(|(name, _)| name.to_string())
            .filter(|name| !known.contains(&name.as_str()))
            .collect();
        if unexpected.is_empty() { Ok(edit) } else { Err(PermissionsError::UnexpectedKeys(unexpected)) }
    }

    /// Changes the given permissions and keeps all others.
    pub fn apply(&self, permissions: &mut Permissions) {
        for permission in Permission::ALL {
            if let Some(value) = self.values[permission as usize] {
                permissions.set(permission, value);
            }
        }
    }
}

/// The scope of a permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The whole server.
    Global,
    /// A database and its tables.
    Database(DatabaseId),
    /// A single table.
    Table(DatabaseId, TableId),
}

/// All permissions of a user.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Grants {
    /// Global permissions.
    pub global: Permissions,
    /// Permissions for databases.
    pub databases: BTreeMap<DatabaseId, Permissions>,
    /// Permissions for tables.
    pub tables: BTreeMap<(DatabaseId, TableId), Permissions>,
}

impl Grants {
    /// Whether the user has a permission. Writing also requires the permission to read, because
    /// writes can return stored documents.
    pub fn allows(&self, permission: Permission, scope: Scope) -> bool {
        self.allows_or(false, permission, scope)
    }

    /// Like [`Grants::allows`], with the answer for permissions that no level sets.
    pub(crate) fn allows_or(&self, default: bool, permission: Permission, scope: Scope) -> bool {
        // Users who can read all data cannot read all user accounts.
        let is_system =
            matches!(scope, Scope::Database(SYSTEM_DATABASE_ID) | Scope::Table(SYSTEM_DATABASE_ID, _));
        let global = if is_system { Permissions::default() } else { self.global };
        let granted = |permission| self.granted(permission, scope).or(global.get(permission));
        decide(default, permission, granted) && !self.lacks_usage(scope)
    }

    /// Like [`Grants::allows`], for a database that global permissions do not reach.
    pub(crate) fn allows_without_global(&self, permission: Permission, scope: Scope) -> bool {
        decide(false, permission, |permission| self.granted(permission, scope)) && !self.lacks_usage(scope)
    }

    /// Whether `usage` is denied for a database or a table. No closer level overrides that.
    pub fn lacks_usage(&self, scope: Scope) -> bool {
        let is_denied = |scope| self.at(scope).usage == Some(false);
        match scope {
            Scope::Global => false,
            Scope::Database(_) => is_denied(scope),
            Scope::Table(database, _) => is_denied(Scope::Database(database)) || is_denied(scope),
        }
    }

    /// The value of a permission for a database or table. The most specific level at which it is set decides.
    fn granted(&self, permission: Permission, scope: Scope) -> Option<bool> {
        let of_database = |database: DatabaseId| {
            self.databases.get(&database)?.get_or_implied(permission, &[Permission::Create])
        };
        match scope {
            Scope::Global => None,
            _ if permission == Permission::Owner => self.at(scope).owner,
            Scope::Database(database) => of_database(database),
            Scope::Table(database, table) => self
                .tables
                .get(&(database, table))
                .and_then(|level| level.get_or_implied(permission, &Permission::OF_TABLE_OWNER))
                .or_else(|| of_database(database)),
        }
    }

    /// The stored form of a level.
    pub(crate) fn record(&self, scope: Scope) -> Datum {
        let exact = self.at(scope);
        let spelled_out = self.spelled_out(scope);
        match spelled_out.describe() {
            Datum::Object(record) if spelled_out != exact => {
                record.with(EXACT.into(), exact.describe()).into()
            }
            record => record,
        }
    }

    /// The permissions at a level, with the effects of `usage` and `owner` spelled out for servers that know neither.
    fn spelled_out(&self, scope: Scope) -> Permissions {
        let mut permissions = self.at(scope);
        for permission in [Permission::Read, Permission::Write, Permission::Config] {
            if self.lacks_usage(scope) {
                permissions.set(permission, Some(false));
            } else if matches!(scope, Scope::Table(..)) {
                permissions
                    .set(permission, permissions.get_or_implied(permission, &Permission::OF_TABLE_OWNER));
            }
        }
        permissions
    }

    /// The permissions set at exactly this level.
    pub fn at(&self, scope: Scope) -> Permissions {
        match scope {
            Scope::Global => self.global,
            Scope::Database(database) => self.databases.get(&database).copied().unwrap_or_default(),
            Scope::Table(database, table) => self.tables.get(&(database, table)).copied().unwrap_or_default(),
        }
    }

    /// Sets the permissions at exactly this level.
    pub fn set(&mut self, scope: Scope, permissions: Permissions) {
        match scope {
            Scope::Global => self.global = permissions,
            Scope::Database(database) if permissions.is_empty() => {
                self.databases.remove(&database);
            }
            Scope::Database(database) => {
                self.databases.insert(database, permissions);
            }
            Scope::Table(database, table) if permissions.is_empty() => {
                self.tables.remove(&(database, table));
            }
            Scope::Table(database, table) => {
                self.tables.insert((database, table), permissions);
            }
        }
    }

    /// Removes all permissions for a database and its tables. Returns whether there were any.
    pub(crate) fn forget_database(&mut self, database: DatabaseId) -> bool {
        let before = self.databases.len() + self.tables.len();
        self.databases.remove(&database);
        self.tables.retain(|(of, _), _| *of != database);
        before != self.databases.len() + self.tables.len()
    }

    /// Moves the permissions for a table to another database. Returns whether there were any.
    pub(crate) fn move_table(&mut self, table: TableId, from: DatabaseId, to: DatabaseId) -> bool {
        let granted = self.tables.remove(&(from, table));
        granted.is_some_and(|granted| {
            self.tables.insert((to, table), granted);
            true
        })
    }

    /// Removes all permissions for a table. Returns whether there were any.
    pub(crate) fn forget_table(&mut self, table: TableId) -> bool {
        let before = self.tables.len();
        self.tables.retain(|(_, of), _| *of != table);
        before != self.tables.len()
    }
}

/// Combines the permissions that one depends on. `granted` returns those that are set.
fn decide(default: bool, permission: Permission, granted: impl Fn(Permission) -> Option<bool>) -> bool {
    let is_granted = |permission| granted(permission).unwrap_or(default);
    let may_write = || is_granted(Permission::Write) && is_granted(Permission::Read);
    match permission {
        Permission::Write => may_write(),
        Permission::Delete | Permission::Truncate => granted(permission) != Some(false) && may_write(),
        Permission::Create | Permission::Usage | Permission::Owner => granted(permission) == Some(true),
        Permission::Read | Permission::Config | Permission::Connect => is_granted(permission),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_level_decides() {
        let (database, table) = (DatabaseId(1), TableId(2));
        let mut grants = Grants::default();
        assert!(!grants.allows(Permission::Read, Scope::Global));
        grants.set(Scope::Global, Permissions { read: Some(true), ..Permissions::default() });
        assert!(grants.allows(Permission::Read, Scope::Table(database, table)));
        grants.set(Scope::Database(database), Permissions { read: Some(false), ..Permissions::default() });
        assert!(!grants.allows(Permission::Read, Scope::Table(database, table)));
        assert!(grants.allows(Permission::Read, Scope::Database(DatabaseId(9))));
        grants.set(Scope::Table(database, table), Permissions { read: Some(true), ..Permissions::default() });
        assert!(grants.allows(Permission::Read, Scope::Table(database, table)));
        assert!(!grants.allows(Permission::Read, Scope::Database(SYSTEM_DATABASE_ID)));
        assert!(!grants.allows(Permission::Read, Scope::Table(SYSTEM_DATABASE_ID, TableId(3))));
        grants.set(
            Scope::Database(SYSTEM_DATABASE_ID),
            Permissions { read: Some(true), ..Permissions::default() },
        );
        assert!(grants.allows(Permission::Read, Scope::Table(SYSTEM_DATABASE_ID, TableId(3))));
        assert!(grants.forget_database(SYSTEM_DATABASE_ID));
        assert!(grants.forget_database(database));
        assert!(grants.databases.is_empty() && grants.tables.is_empty());
    }

    #[test]
    fn usage_suspends_the_rights_of_an_owner_also_for_earlier_versions() {
        let (database, table) = (Scope::Database(DatabaseId(1)), Scope::Table(DatabaseId(1), TableId(2)));
        let owner = Permissions { owner: Some(true), ..Permissions::default() };
        let mut grants = Grants::default();
        grants.set(database, owner);
        assert!(grants.allows(Permission::Create, database));
        assert!(!grants.allows(Permission::Owner, table) && !grants.allows(Permission::Read, table));

        grants.set(table, owner);
        assert!(Permission::OF_TABLE_OWNER.into_iter().all(|permission| grants.allows(permission, table)));
        assert_eq!(grants.spelled_out(table).read, Some(true));

        grants.set(database, Permissions { usage: Some(false), ..Permissions::default() });
        assert!(Permission::ALL.into_iter().all(|permission| !grants.allows_or(true, permission, table)));
        assert_eq!([database, table].map(|scope| grants.spelled_out(scope).read), [Some(false); 2]);
        assert_eq!(Permissions::read(grants.record(table).view()), owner);
    }

    #[test]
    fn edits_are_parsed() {
        let edit = |datum: Datum| PermissionsEdit::parse(&datum, Scope::Global);
        let mentioned = Datum::object([("read", Datum::Bool(true)), ("write", Datum::Null)]);
        let mut permissions =
            Permissions { write: Some(true), config: Some(false), ..Permissions::default() };
        edit(mentioned).unwrap().apply(&mut permissions);
        assert_eq!(
            permissions,
            Permissions { read: Some(true), config: Some(false), ..Permissions::default() }
        );
        let refused = |datum: Datum| edit(datum).unwrap_err().to_string();
        assert_eq!(refused(Datum::from(1)), "Expected an object, got 1.");
        assert_eq!(
            refused(Datum::object([("read", Datum::from(1))])),
            "Expected a boolean or null for `read`, got 1."
        );
        assert_eq!(
            refused(Datum::object([("a", Datum::Null), ("b", Datum::Null), ("read", Datum::Null)])),
            "Unexpected key(s) `a`, `b`."
        );
        let connect = Datum::object([("connect", Datum::Bool(true))]);
        assert!(edit(connect.clone()).is_ok());
        assert_eq!(
            PermissionsEdit::parse(&connect, Scope::Database(DatabaseId(1))),
            Err(PermissionsError::ConnectIsGlobal)
        );
    }
}

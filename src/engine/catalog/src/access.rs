//! What a principal may do, from its user's role and grants, and the limits of its key or token.

use photondb_base::{DatabaseId, TableId};
use photondb_datum::Text;

use crate::credential::{AUTH_DATABASE, CredentialLimits};
use crate::error::CatalogError;
use crate::files::FILES_DATABASE;
use crate::model::User;
use crate::permissions::{Permission, Permissions, Scope};
use crate::principal::Principal;
use crate::role::Role;
use crate::state::{SYSTEM_DATABASE_ID, State};
use crate::users::ADMIN;

/// The database of the table with saved queries.
pub const SAVED_QUERIES_DATABASE: &str = "photondb";
/// The table with the saved queries of all users. Only those with all permissions can use it directly.
pub const SAVED_QUERIES_TABLE: &str = "saved_queries";

/// The kinds of databases and tables, which roles treat differently.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Area {
    /// The databases of applications, and the server as a whole.
    Ordinary,
    System,
    Credentials,
    Files,
    SavedQueries,
}

impl State {
    /// Whether a user has a permission in a scope without row rules. `admin` has all. Unknown and deleted users, and those
    /// with the role `user`, have none.
    pub fn allows(&self, user: &str, permission: Permission, scope: Scope) -> bool {
        user == ADMIN
            || self
                .active_user(user)
                .is_some_and(|user| user.role != Some(Role::User) && self.grants(user, permission, scope))
    }

    /// Whether a user's grants give a permission, or else the role does. The rows of a rollup or view also need `read` on
    /// its sources, or a grant of `read` on that very table.
    pub fn grants(&self, user: &User, permission: Permission, scope: Scope) -> bool {
        // A write can return rows.
        let reveals_rows = matches!(permission, Permission::Read | Permission::Write | Permission::Delete);
        self.grants_directly(user, permission, scope) && (!reveals_rows || self.grants_sources(user, scope))
    }

    /// Whether a user sees the queries that others have shared, which needs `read` on their table.
    pub fn grants_shared_queries(&self, user: &str) -> bool {
        let Some((database, table)) = self.saved_queries() else { return false };
        let scope = Scope::Table(database, table);
        user == ADMIN
            || self
                .active_user(user)
                .is_some_and(|user| self.grants_in(Area::Ordinary, user, Permission::Read, scope))
    }

    /// Like [`State::grants`], without regard to the sources of a table.
    pub(crate) fn grants_directly(&self, user: &User, permission: Permission, scope: Scope) -> bool {
        self.grants_in(self.area(scope), user, permission, scope)
    }

    fn grants_in(&self, area: Area, user: &User, permission: Permission, scope: Scope) -> bool {
        if let Some(owner) = self.temporary_owner(scope) {
            return user.name.as_str() == owner || user.role == Some(Role::System);
        }
        let is_about_rows = matches!(
            permission,
            Permission::Read | Permission::Write | Permission::Delete | Permission::Truncate
        );
        let by_role = match (user.role, area) {
            (Some(Role::System), _) => return true,
            (_, Area::Credentials) => return user.grants.allows_without_global(permission, scope),
            // With `config`, the table could be renamed and then read.
            (_, Area::SavedQueries) => return false,
            (Some(Role::Dba), _) => permission != Permission::Connect,
            (_, Area::Files) => return user.grants.allows_without_global(permission, scope),
            (Some(Role::Service | Role::User), Area::Ordinary) => is_about_rows,
            (Some(Role::Service | Role::User), Area::System) | (None, _) => false,
        };
        let scope = if user.grants.tables.is_empty() { scope } else { self.governing_scope(scope) };
        user.grants.allows_or(by_role, permission, scope)
    }

    /// Like [`State::allows`], with RethinkDB's error if the permission is missing.
    pub fn check_permission(
        &self,
        user: &str,
        permission: Permission,
        scope: Scope,
    ) -> Result<(), CatalogError> {
        if self.allows(user, permission, scope) { Ok(()) } else { Err(denied(user, permission)) }
    }

    /// The role of a user. `admin` has the role `system`.
    pub fn role(&self, user: &str) -> Option<Role> {
        if user == ADMIN { Some(Role::System) } else { self.user(user)?.role }
    }

    /// Whether row rules and the limits of restricted users apply to a principal.
    pub fn is_restricted(&self, principal: &Principal) -> bool {
        principal.is_always_restricted() || self.role(principal.user()) == Some(Role::User)
    }

    /// Fails unless a principal has a permission without row rules. A restricted one has none.
    pub fn check_access(
        &self,
        principal: &Principal,
        permission: Permission,
        scope: Scope,
    ) -> Result<(), CatalogError> {
        if principal.is_always_restricted() {
            return Err(denied(principal.user(), permission));
        }
        if principal.hides_credentials() && self.leads_to_credentials(principal, permission, scope) {
            return Err(CatalogError::HiddenCredentials);
        }
        self.check_permission(principal.user(), permission, scope)?;
        if principal.password().is_some() && self.controls_access(permission, scope) {
            self.check_password_is_current(principal)?;
        }
        self.check_limits(principal, permission, scope)?;
        self.check_limits_of_sources(principal, scope)
    }

    /// Fails if a view would show a key or token the rows of a database that is beyond its limits.
    fn check_limits_of_sources(&self, principal: &Principal, scope: Scope) -> Result<(), CatalogError> {
        let Some(limits) = principal.limits() else { return Ok(()) };
        let is_within = |source| self.is_within(limits, Permission::Read, source);
        if self.user(principal.user()).is_some_and(|user| self.all_sources(user, scope, is_within)) {
            return Ok(());
        }
        Err(CatalogError::BeyondScope(Permission::Read.name()))
    }

    /// Fails unless a restricted principal has a permission on the rows that a table's rules open to it. The role `user`
    /// has it unless a grant denies it. The caller must apply the rules.
    pub fn check_access_under_rules(
        &self,
        principal: &Principal,
        permission: Permission,
        scope: Scope,
    ) -> Result<(), CatalogError> {
        let is_about_rows = matches!(permission, Permission::Read | Permission::Write | Permission::Delete)
            && matches!(scope, Scope::Table(..))
            && self.area(scope) == Area::Ordinary;
        let name = principal.user();
        let is_granted = || {
            name.as_str() == ADMIN
                || self.active_user(name).is_some_and(|user| self.grants(user, permission, scope))
        };
        if !is_about_rows || !is_granted() || !self.type_admits(principal, permission, scope) {
            return Err(denied(name, permission));
        }
        self.check_limits(principal, permission, scope)
    }

    /// Fails unless a principal may still get rows that were read for it earlier, with or without row rules.
    pub fn check_earlier_read(
        &self,
        principal: &Principal,
        under_rules: bool,
        scope: Scope,
    ) -> Result<(), CatalogError> {
        match self.check_access(principal, Permission::Read, scope) {
            Err(_) if under_rules => self.check_access_under_rules(principal, Permission::Read, scope),
            checked => checked,
        }
    }

    /// Fails if the key or the token of a principal does not cover a permission, whatever its user may do.
    pub fn check_limits(
        &self,
        principal: &Principal,
        permission: Permission,
        scope: Scope,
    ) -> Result<(), CatalogError> {
        match principal.limits() {
            Some(limits) if !self.is_within(limits, permission, scope) => {
                Err(CatalogError::BeyondScope(permission.name()))
            }
            _ => Ok(()),
        }
    }

    fn is_within(&self, limits: &CredentialLimits, permission: Permission, scope: Scope) -> bool {
        let (Scope::Database(database) | Scope::Table(database, _)) = scope else { return false };
        let is_listed = |names: &Vec<_>| {
            self.database_by_id(database).is_some_and(|database| names.contains(&database.name))
        };
        limits.scope.includes(permission)
            && self.area(scope) == Area::Ordinary
            && limits.databases.as_ref().is_none_or(is_listed)
    }

    fn area(&self, scope: Scope) -> Area {
        match scope {
            Scope::Database(SYSTEM_DATABASE_ID) | Scope::Table(SYSTEM_DATABASE_ID, _) => Area::System,
            Scope::Database(id) | Scope::Table(id, _) if self.auth_database() == Some(id) => {
                Area::Credentials
            }
            Scope::Database(id) | Scope::Table(id, _) if self.files_database() == Some(id) => Area::Files,
            Scope::Table(database, table) if self.saved_queries() == Some((database, table)) => {
                Area::SavedQueries
            }
            _ => Area::Ordinary,
        }
    }

    fn saved_queries(&self) -> Option<(DatabaseId, TableId)> {
        let database = self.databases.get(SAVED_QUERIES_DATABASE)?.id;
        Some((database, self.tables.find(database, SAVED_QUERIES_TABLE)?.id))
    }

    fn files_database(&self) -> Option<DatabaseId> {
        self.databases.get(FILES_DATABASE).map(|database| database.id)
    }

    fn auth_database(&self) -> Option<DatabaseId> {
        self.databases.get(AUTH_DATABASE).map(|database| database.id)
    }

    /// Whether a permission reaches credentials, or the rows that a view or rollup has computed from them.
    fn leads_to_credentials(&self, principal: &Principal, permission: Permission, scope: Scope) -> bool {
        // The database of files has the key of their links.
        let is_other = |scope| !matches!(self.area(scope), Area::Credentials | Area::Files);
        let is_derived =
            self.user(principal.user()).is_some_and(|user| !self.all_sources(user, scope, is_other));

        // With `r.http`, a query could ask this server's own HTTP port for them.
        !is_other(scope) || is_derived || permission == Permission::Connect
    }

    /// Whether a newer state has changed the database of credentials, or one of its tables.
    fn moves_credentials_in(&self, new: &Self) -> bool {
        let Some(database) = self.auth_database() else { return false };
        let mut changed = self.changed_tables(new).into_iter().filter_map(|(before, _)| before);
        new.auth_database() != Some(database) || changed.any(|table| table.database == database)
    }

    /// The role with which a principal administers the server. A key or token has none.
    fn administrative_role(&self, principal: &Principal) -> Option<Role> {
        self.active_user(principal.user())
            .filter(|_| !principal.is_acting() && principal.limits().is_none())?;
        self.role(principal.user())
    }

    /// Whether a principal is `admin` or has the role `system`, and has logged in with its password.
    pub fn has_all_permissions(&self, principal: &Principal) -> bool {
        principal.is_admin() || self.administrative_role(principal) == Some(Role::System)
    }

    /// Whether a principal may manage API keys, providers and the settings of logins.
    pub fn manages_credentials(&self, principal: &Principal) -> bool {
        matches!(self.administrative_role(principal), Some(Role::Dba | Role::System))
    }

    /// Whether a principal may manage accounts. The role `service` may, also with a key that writes to all databases.
    pub fn manages_accounts(&self, principal: &Principal) -> bool {
        let is_wide = |limits: &CredentialLimits| {
            limits.scope.includes(Permission::Write) && limits.databases.is_none()
        };
        let is_service =
            self.active_user(principal.user()).is_some_and(|user| user.role == Some(Role::Service));
        self.manages_credentials(principal)
            || is_service && !principal.is_always_restricted() && principal.limits().is_none_or(is_wide)
    }

    /// Whether a user has all permissions, or grants that lead to them: any on `photondb_auth`, or one to write system
    /// tables.
    pub fn is_privileged(&self, user: &str) -> bool {
        let leads_to_all = |scope, permissions: &Permissions| match self.area(scope) {
            Area::Ordinary | Area::Files | Area::SavedQueries => false,
            Area::System => permissions.write == Some(true),
            Area::Credentials => {
                Permission::ALL.iter().any(|permission| permissions.get(*permission) == Some(true))
            }
        };
        self.role(user) == Some(Role::System)
            || self.user(user).is_some_and(|user| {
                user.grants
                    .databases
                    .iter()
                    .any(|(database, set)| leads_to_all(Scope::Database(*database), set))
                    || user
                        .grants
                        .tables
                        .iter()
                        .any(|((database, table), set)| leads_to_all(Scope::Table(*database, *table), set))
            })
    }

    /// Fails if a command gives its author a way to permissions that it lacks. `new` is the state after the command, and
    /// `users` are those that the command is about.
    pub(crate) fn check_author(
        &self,
        new: &Self,
        author: &Principal,
        users: &[Text],
    ) -> Result<(), CatalogError> {
        if let Err(error) = self.check_password_is_current(author)
            && (!users.is_empty() || self.access_differs_in(new))
        {
            return Err(error);
        }
        // Credentials would no longer be hidden under another name.
        if author.hides_credentials() && self.moves_credentials_in(new) {
            return Err(CatalogError::HiddenCredentials);
        }
        if self.has_all_permissions(author) {
            return Ok(());
        }
        // A user without this role can only edit users with a grant that makes it privileged itself.
        if let Some(user) = users.iter().find(|user| self.is_privileged(user) || new.is_privileged(user))
            && self.role(author.user()) == Some(Role::Dba)
        {
            return Err(CatalogError::PrivilegedUser(user.to_string()));
        }
        if self.auth_database() != new.auth_database() {
            return Err(CatalogError::AuthDatabase);
        }
        // Its creator would own the files of all tables.
        if self.files_database() != new.files_database() && !self.manages_credentials(author) {
            let message = format!("Only an administrator can create, drop or rename `{FILES_DATABASE}`.");
            return Err(CatalogError::Declarations(message));
        }
        if self.saved_queries() != new.saved_queries() {
            return Err(CatalogError::SavedQueries);
        }
        Ok(())
    }
}

fn denied(user: &str, permission: Permission) -> CatalogError {
    CatalogError::Denied { user: user.to_owned(), permission: permission.name() }
}

//! Commands about users and their permissions.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_datum::Text;
use photondb_scram::ScramCredentials;
use photondb_storage::{Batch, Operation};

use crate::catalog::{Applied, CatalogEditor, new_credentials, new_uuid};
use crate::codec::{self, FORMAT_VERSION_ACCESS};
use crate::command::{Command, Edit, NewPassword};
use crate::credential::APP;
use crate::declarations::function_users;
use crate::error::CatalogError;
use crate::model::User;
use crate::permissions::{Grants, Permission, Permissions, PermissionsEdit, Scope};
use crate::principal::Principal;
use crate::profiles::{self, UserProfile};
use crate::role::Role;
use crate::state::State;

/// The user that always exists and has all permissions.
pub const ADMIN: &str = "admin";

/// The role with which [`APP`] is created.
const APP_ROLE: Role = Role::User;

/// Maximum number of iterations for a password, because it determines the duration of logins.
pub const ITERATIONS_MAX: u32 = 1_000_000;

/// A new password. Empty for no password.
#[derive(Clone, Copy)]
pub struct Password<'a> {
    /// The password as entered.
    pub text: &'a str,
    /// Number of PBKDF2 iterations. `None` for the default.
    pub iterations: Option<u32>,
}

impl<'a> From<&'a str> for Password<'a> {
    fn from(text: &'a str) -> Self {
        Self { text, iterations: None }
    }
}

/// The settings of a user, apart from the grants.
#[derive(Clone, Copy, Default)]
pub struct UserSettings<'a> {
    /// The password. `None` keeps that of an existing user.
    pub password: Option<Password<'a>>,
    /// The role.
    pub role: Option<Role>,
    /// When the user was deleted, in milliseconds since 1970.
    pub deleted_at_ms: Option<u64>,
}

/// The row of the table `users` that creates [`APP`], for those who do not have the leader's catalog. They have to discard its
/// password, so that only keys and tokens act as this user.
pub fn app_user_row<V: From<&'static str>>(password: V) -> [(&'static str, V); 3] {
    [("id", APP.into()), ("password", password), ("role", APP_ROLE.name().into())]
}

/// A user before and after a command.
#[derive(Clone, Debug)]
pub struct UserChange {
    /// `None` if the command created it.
    pub old: Option<Arc<User>>,
    /// `None` if the command dropped it.
    pub new: Option<Arc<User>>,
}

impl CatalogEditor<'_> {
    /// Adds a user without permissions.
    pub fn create_user<'a>(
        &self,
        name: &str,
        password: impl Into<Password<'a>>,
    ) -> Result<Applied<UserChange>, CatalogError> {
        let password = self.new_password(password.into());
        self.change_user(name, Command::CreateUser { name: Text::from(name), password })
    }

    /// Changes a password.
    pub fn set_password<'a>(
        &self,
        name: &str,
        password: impl Into<Password<'a>>,
    ) -> Result<Applied<UserChange>, CatalogError> {
        let password = self.new_password(password.into());
        self.change_user(name, Command::SetPassword { name: Text::from(name), password })
    }

    /// Adds a user or changes it, in one command.
    pub fn put_user(
        &self,
        name: &str,
        settings: UserSettings<'_>,
    ) -> Result<Applied<UserChange>, CatalogError> {
        let UserSettings { password, role, deleted_at_ms } = settings;
        let password = password.map(|password| self.new_password(password));
        self.change_user(name, Command::PutUser { name: Text::from(name), password, role, deleted_at_ms })
    }

    /// Adds the user whom all accounts share. Its password is discarded, so only keys and tokens act as this user.
    pub fn create_app_user(&self) -> Result<Applied<UserChange>, CatalogError> {
        let text = format!("{:032x}", new_uuid(self.catalog.random.as_ref()));
        let password = Some(Password { text: &text, iterations: None });
        self.put_user(APP, UserSettings { password, role: Some(APP_ROLE), deleted_at_ms: None })
    }

    /// Sets or removes the role of a user.
    pub fn set_role(&self, name: &str, role: Option<Role>) -> Result<Applied<UserChange>, CatalogError> {
        self.change_user(name, Command::SetRole { name: Text::from(name), role })
    }

    /// Removes a user.
    pub fn drop_user(&self, name: &str) -> Result<Applied<UserChange>, CatalogError> {
        self.change_user(name, Command::DropUser { name: Text::from(name) })
    }

    /// Executes `grant`. Returns the permissions at this level before and after.
    pub fn grant(
        &self,
        name: &str,
        scope: Scope,
        edit: PermissionsEdit,
    ) -> Result<Applied<(Permissions, Permissions)>, CatalogError> {
        let done = self.execute(Command::Grant { name: Text::from(name), scope, edit })?;
        let granted =
            |state: &State| state.users.get(name).map(|user| user.grants.at(scope)).unwrap_or_default();
        Ok(done.map(|old, new| (granted(old), granted(new))))
    }

    fn change_user(&self, name: &str, command: Command) -> Result<Applied<UserChange>, CatalogError> {
        let user = |state: &State| state.users.get(name).cloned();
        Ok(self.execute(command)?.map(|old, new| UserChange { old: user(old), new: user(new) }))
    }

    fn new_password(&self, password: Password<'_>) -> NewPassword {
        let credentials = new_credentials(self.catalog.random.as_ref(), password);
        NewPassword { credentials, is_set: !password.text.is_empty() }
    }
}

pub(crate) fn create(edit: &mut Edit, name: Text, password: NewPassword) -> Result<(), CatalogError> {
    if edit.state.user(&name).is_some() {
        return Err(CatalogError::UserExists(name.to_string()));
    }
    let NewPassword { credentials, is_set } = password;
    store(
        edit,
        User {
            name,
            credentials,
            has_password: is_set,
            grants: Grants::default(),
            role: None,
            deleted_at_ms: None,
            profile: UserProfile::default(),
        },
    );
    Ok(())
}

pub(crate) fn set_password(edit: &mut Edit, name: &str, password: NewPassword) -> Result<(), CatalogError> {
    let old = find(edit, name)?;
    let NewPassword { credentials, is_set } = password;
    store(edit, User { credentials, has_password: is_set, ..(*old).clone() });
    Ok(())
}

pub(crate) fn put(
    edit: &mut Edit,
    name: Text,
    password: Option<NewPassword>,
    role: Option<Role>,
    deleted_at_ms: Option<u64>,
) -> Result<(), CatalogError> {
    match password {
        Some(password) if edit.state.user(&name).is_some() => set_password(edit, &name, password)?,
        Some(password) => create(edit, name.clone(), password)?,
        None => {}
    }
    if find(edit, &name)?.role != role {
        set_role(edit, &name, role)?;
    }
    let user = find(edit, &name)?;
    if user.deleted_at_ms != deleted_at_ms {
        if name.as_str() == ADMIN {
            return Err(CatalogError::AdminDrop);
        }
        edit.state.require_format(FORMAT_VERSION_ACCESS);
        store(edit, User { deleted_at_ms, ..(*user).clone() });
    }
    Ok(())
}

pub(crate) fn set_role(edit: &mut Edit, name: &str, role: Option<Role>) -> Result<(), CatalogError> {
    if name == ADMIN {
        return Err(CatalogError::AdminGrant);
    }
    let old = find(edit, name)?;
    edit.state.require_format(FORMAT_VERSION_ACCESS);
    store(edit, User { role, ..(*old).clone() });
    Ok(())
}

pub(crate) fn remove(edit: &mut Edit, name: &str) -> Result<(), CatalogError> {
    find(edit, name)?;
    if name == ADMIN {
        return Err(CatalogError::AdminDrop);
    }
    profiles::link(&mut edit.state, name, None);
    Arc::make_mut(&mut edit.state.users).remove(name);
    codec::delete_user(&mut edit.batch, name);
    function_users::forget(edit, name);
    Ok(())
}

pub(crate) fn grant(
    edit: &mut Edit,
    name: &str,
    scope: Scope,
    changes: PermissionsEdit,
) -> Result<(), CatalogError> {
    if name == ADMIN {
        return Err(CatalogError::AdminGrant);
    }
    let mut user = (*find(edit, name)?).clone();
    let mut permissions = user.grants.at(scope);
    changes.apply(&mut permissions);
    if permissions.delete.is_some() {
        edit.state.require_format(FORMAT_VERSION_ACCESS);
    }
    if permissions.owner == Some(true) && user.grants.at(scope).owner != Some(true) {
        // There is at most one owner.
        edit_grants(edit, |grants| {
            let former = grants.at(scope);
            grants.set(scope, Permissions { owner: None, ..former });
            former.owner.is_some()
        });
    }
    user.grants.set(scope, permissions);
    store(edit, user);
    Ok(())
}

/// The user `admin` of a new data directory.
pub(crate) fn admin(credentials: ScramCredentials, has_password: bool) -> User {
    let grants = Grants { global: Permissions::all(), ..Grants::default() };
    User {
        name: Text::from(ADMIN),
        credentials,
        has_password,
        grants,
        role: None,
        deleted_at_ms: None,
        profile: UserProfile::default(),
    }
}

/// Changes the permissions of all users. `change` returns whether it changed any.
pub(crate) fn edit_grants(edit: &mut Edit, change: impl Fn(&mut Grants) -> bool) {
    let users: Vec<Arc<User>> = edit.state.users.values().cloned().collect();
    for user in users {
        let mut grants = user.grants.clone();
        if change(&mut grants) {
            store(edit, User { grants, ..(*user).clone() });
        }
    }
}

/// Whether a batch adds, changes or removes users.
pub fn changes_users(batch: &Batch) -> bool {
    batch.operations().any(|operation| {
        matches!(operation, Operation::Put { tree, key, .. } | Operation::Delete { tree, key }
            if tree == codec::METADATA_TREE && key.first() == Some(&codec::USER))
    })
}

impl State {
    /// A user who can log in: one that exists and is not deleted.
    pub fn active_user(&self, name: &str) -> Option<&Arc<User>> {
        self.user(name).filter(|user| user.deleted_at_ms.is_none())
    }

    /// The user who owns a table or a database. Without one, it belongs to `admin`.
    pub fn owner_of(&self, scope: Scope) -> Option<&Arc<User>> {
        self.users().find(|user| user.grants.at(scope).owner == Some(true))
    }

    /// Whether a principal may create objects in a database by the permission `create`, so that it becomes their owner.
    pub fn creates_as_owner(&self, principal: &Principal, database: DatabaseId) -> bool {
        let scope = Scope::Database(database);
        self.role(principal.user()) != Some(Role::System)
            && self.temporary_owner(scope).is_none()
            && self.check_access(principal, Permission::Create, scope).is_ok()
    }

    /// The users that differ in a newer state, before and after. The parts that both states share are skipped.
    pub fn changed_users<'a>(
        &'a self,
        newer: &'a Self,
    ) -> impl Iterator<Item = (Option<&'a User>, Option<&'a User>)> {
        let changed = self.users.differences(&newer.users, |old, new| Arc::ptr_eq(old, new) || old == new);
        changed.into_iter().map(|(old, new)| (old.map(Arc::as_ref), new.map(Arc::as_ref)))
    }

    /// The names of the users that are dropped or deleted in a newer state, but not in this one.
    pub fn users_deleted_in<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = &'a Text> {
        let users = self.changed_users(newer).filter_map(|(old, _)| old);
        users
            .filter(|user| user.deleted_at_ms.is_none() && newer.active_user(&user.name).is_none())
            .map(|user| &user.name)
    }

    /// The users who have another password in a newer state.
    pub fn passwords_changed_in<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = &'a Text> {
        let users = self.changed_users(newer).filter_map(|(old, _)| old);
        users
            .filter(|user| newer.user(&user.name).is_some_and(|now| now.credentials != user.credentials))
            .map(|user| &user.name)
    }
}

pub(crate) fn find(edit: &Edit, name: &str) -> Result<Arc<User>, CatalogError> {
    edit.state.users.get(name).cloned().ok_or_else(|| CatalogError::NoUser(name.to_owned()))
}

pub(crate) fn store(edit: &mut Edit, user: User) {
    // Earlier versions have left the names of dropped users in functions. `app` may have grants before its first login.
    if edit.state.user(&user.name).is_none() && user.name.as_str() != APP {
        function_users::forget(edit, &user.name);
    }
    codec::put_user(&mut edit.batch, &user);
    Arc::make_mut(&mut edit.state.users).insert(user.name.clone(), Arc::new(user));
}

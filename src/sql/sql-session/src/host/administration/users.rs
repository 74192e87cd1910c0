//! `CREATE`, `ALTER`, `KILL` and `DROP USER`, and `UPDATE system.users`.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_catalog::{ADMIN, CatalogEditor, CatalogError, Permission, Role, User};
use photondb_datum::Text;
use photondb_server::auth::{
    erase_users, has_form_of_uid, is_uid_of_account, now_ms, purge_accounts, random_bytes, user_of_account,
};
use photondb_sql_exec::Row;
use photondb_sql_plan::{Secret, UserOptions, UserStatement};
use photondb_sql_schema::{Host, catalog_error};
use photondb_sql_value::{Error, Result, SqlState, Value};

use super::{Administrator, Report};
use crate::errors::{conflict, from_reql, no_user};
use crate::host::names::Names;

/// Maximum length of a name, an e-mail address, a provider and a subject, in bytes.
const TEXT_BYTES_MAX: usize = 255;
/// Maximum length of a password, in bytes.
const PASSWORD_BYTES_MAX: usize = 1024;
/// The end of the year 9999, in microseconds since 1970.
const DELETED_AT_US_MAX: i64 = 253_402_300_799_000_000;
/// How often a change is tried while others change the same users.
const ATTEMPTS_MAX: usize = 10;

/// Users as they are, and as they will be.
type Changes = Vec<(Option<Arc<User>>, User)>;

/// Plans a change for one state of the catalog.
struct Editor<'a> {
    administrator: &'a Administrator<'a>,
    names: Names,
}

pub(super) fn run(administrator: &Administrator<'_>, statement: &UserStatement) -> Result<Report> {
    let tag = match statement {
        UserStatement::Create { name, if_not_exists, options } => {
            store(administrator, |editor| editor.create(name, *if_not_exists, options))?;
            "CREATE ROLE"
        }
        UserStatement::Alter(name, options) => {
            let name = name.as_deref().unwrap_or(administrator.definer.principal().user());
            store(administrator, |editor| editor.alter(name, options))?;
            "ALTER ROLE"
        }
        UserStatement::Disconnect(name) => {
            Editor { administrator, names: administrator.runner.names() }.disconnect(name)?;
            "KILL"
        }
        UserStatement::Drop { names, if_exists, purges } => {
            if *purges {
                purge(administrator, names, *if_exists)?;
            } else {
                store(administrator, |editor| editor.delete(names, *if_exists, false))?;
            }
            "DROP ROLE"
        }
    };
    Ok(Report::done(tag))
}

/// Sets some columns of `system.users`. Each row has the name of a user, and then the values.
pub(super) fn update(administrator: &Administrator<'_>, columns: &[String], rows: &[Row]) -> Result<()> {
    store(administrator, |editor| {
        editor.require(Permission::Write)?;
        rows.iter().map(|row| editor.update(columns, row)).collect()
    })
}

fn store(administrator: &Administrator<'_>, plan: impl Fn(&Editor<'_>) -> Result<Changes>) -> Result<()> {
    for _ in 0..ATTEMPTS_MAX {
        let editor = Editor { administrator, names: administrator.runner.names() };
        let mut changes = plan(&editor)?;
        if changes.is_empty() {
            return Ok(());
        }
        changes.iter_mut().for_each(|(_, user)| user.profile.updated_at_ms = Some(now_ms()));

        match editor.catalog().replace_users(changes) {
            Err(CatalogError::Overtaken) => {}
            result => return result.map(drop).map_err(catalog_error),
        }
    }
    Err(conflict())
}

/// Erases database users, and accounts by their uids.
fn purge(administrator: &Administrator<'_>, names: &[String], if_exists: bool) -> Result<()> {
    let editor = Editor { administrator, names: administrator.runner.names() };
    editor.require(Permission::Delete)?;
    let mut users = Vec::new();
    let mut accounts = Vec::new();
    for name in names {
        if editor.is_controlled_account(name)? {
            accounts.push(Text::from(name.as_str()));
        } else {
            users.push(name.clone());
        }
    }
    store(administrator, |editor| editor.delete(&users, if_exists, true))?;
    let users: Vec<Text> = users.iter().map(|name| name.as_str().into()).collect();
    let (database, cancel) = (administrator.database, administrator.runner.caller.cancel());
    let erased = purge_accounts(database, &accounts, cancel).and(erase_users(database, &users, cancel));
    erased.map_err(|error| {
        from_reql(error)
            .with_hint("The login is disabled. The server tries to erase the remaining rows every minute.")
    })
}

impl Editor<'_> {
    fn catalog(&self) -> CatalogEditor<'_> {
        self.names.caller.catalog().edit_as(self.names.caller.principal())
    }

    fn require(&self, permission: Permission) -> Result<()> {
        if [Permission::Read, permission].into_iter().all(|needed| self.names.may_administer(needed, "users"))
        {
            return Ok(());
        }
        Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied to manage users")
            .with_hint("Log in with the password of a user with the role dba or system."))
    }

    /// Whether a name is the uid of an account. Fails if that acts as a user with more rights than the caller has.
    fn is_controlled_account(&self, name: &str) -> Result<bool> {
        let state = &self.names.state;
        let user = user_of_account(&self.administrator.database.sources, name).map_err(from_reql)?;
        let Some(user) = user.filter(|_| state.user(name).is_none()) else { return Ok(false) };
        if state.is_privileged(&user) && !state.has_all_permissions(self.names.caller.principal()) {
            let message = format!("permission denied to erase an account that acts as \"{user}\"");
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        Ok(true)
    }

    fn skip(&self, is_allowed: bool, error: Error) -> Result<()> {
        if !is_allowed {
            return Err(error);
        }
        self.administrator.definer.notice(format!("{}, skipping", error.message()));
        Ok(())
    }

    fn create(&self, name: &str, if_not_exists: bool, options: &UserOptions) -> Result<Changes> {
        self.require(Permission::Write)?;
        if let Some(existing) = self.names.state.user(name) {
            let error = Error::new(SqlState::DUPLICATE_OBJECT, format!("user \"{name}\" already exists"));
            if existing.deleted_at_ms.is_some() {
                return Err(error
                    .with_detail("It was dropped, and keeps its name until its rows are erased.")
                    .with_hint(
                        "Erase it with DROP USER … PURGE, or set its deleted_at in system.users to NULL.",
                    ));
            }
            return self.skip(if_not_exists, error).map(|()| Vec::new());
        }
        checked_text("the name of a user", name)?;
        if name.trim() != name {
            return Err(Error::new(
                SqlState::INVALID_NAME,
                "a user name cannot begin or end with white space",
            ));
        }
        let is_uid = has_form_of_uid(name)
            || is_uid_of_account(&self.administrator.database.sources, name).map_err(from_reql)?;
        if is_uid || name.starts_with("pdb_") || name.starts_with("eyJ") {
            return Err(Error::new(SqlState::RESERVED_NAME, format!("the user name \"{name}\" is reserved"))
                .with_detail("Uids, UUIDs and names with a colon belong to accounts, and pdb_ and eyJ begin keys and tokens."));
        }
        let mut user = self.with_password(name, options.password.as_ref().and_then(Option::as_ref))?;
        user.profile.created_at_ms = Some(now_ms());
        self.apply(options, &mut user)?;
        Ok(vec![(None, user)])
    }

    fn disconnect(&self, name: &str) -> Result<()> {
        self.require(Permission::Write)?;
        self.names.state.user(name).ok_or_else(|| no_user(name))?;
        self.catalog().disconnect_user(name, now_ms()).map(drop).map_err(catalog_error)
    }

    fn alter(&self, name: &str, options: &UserOptions) -> Result<Changes> {
        let principal = self.names.caller.principal();
        let sets_own_password = *principal.user() == *name
            && principal.limits().is_none()
            && !principal.is_acting()
            && *options == UserOptions { password: options.password.clone(), ..UserOptions::default() };
        if !sets_own_password {
            self.require(Permission::Write)?;
        }
        let old = self.names.state.user(name).ok_or_else(|| no_user(name))?;
        let mut user = User::clone(old);
        if let Some(password) = &options.password {
            if password.is_none() && name == ADMIN {
                return Err(Error::invalid_parameter("admin must keep a password"));
            }
            let User { credentials, has_password, .. } = self.with_password(name, password.as_ref())?;
            user = User { credentials, has_password, ..user };
        }
        self.apply(options, &mut user)?;
        Ok(vec![(Some(Arc::clone(old)), user)])
    }

    /// A missing password becomes a random one, because the empty one would admit everyone.
    fn with_password(&self, name: &str, password: Option<&Secret>) -> Result<User> {
        let Some(Secret(password)) = password else {
            return Ok(self.catalog().draft_user(name, &u128::from_be_bytes(random_bytes()).to_string()));
        };
        if !(1..=PASSWORD_BYTES_MAX).contains(&password.len()) {
            return Err(Error::invalid_parameter(format!(
                "a password must have 1 to {PASSWORD_BYTES_MAX} bytes"
            )));
        }
        let is_md5 =
            |digits: &str| digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
        if password.starts_with("SCRAM-SHA-256$") || password.strip_prefix("md5").is_some_and(is_md5) {
            return Err(Error::unsupported("a password that is already hashed"));
        }
        Ok(self.catalog().draft_user(name, password))
    }

    /// Applies all options but the password.
    fn apply(&self, options: &UserOptions, user: &mut User) -> Result<()> {
        match options.is_superuser {
            Some(true) => set_role(user, Some(Role::System.name()))?,
            Some(false) if self.names.state.role(&user.name) == Some(Role::System) => set_role(user, None)?,
            _ => {}
        }
        if let Some(role) = &options.role {
            set_role(user, role.as_deref())?;
        }
        if let Some(email) = &options.email {
            user.profile.email = email.as_deref().map(checked_email).transpose()?;
        }
        if let Some(oauth) = &options.oauth {
            user.profile.oauth =
                oauth.as_ref().map(|oauth| self.unused_subject(&user.name, oauth)).transpose()?;
        }
        Ok(())
    }

    fn unused_subject(&self, name: &Text, (provider, subject): &(String, String)) -> Result<(Text, Text)> {
        if let Some(other) = self.names.state.linked_user(provider, subject).filter(|other| *other != name) {
            return Err(Error::new(
                SqlState::DUPLICATE_OBJECT,
                format!("this subject belongs to user \"{other}\""),
            ));
        }
        Ok((checked_text("a provider", provider)?, checked_text("a subject", subject)?))
    }

    /// A purged user counts as deleted in 1970, so the server completes an erasure that was interrupted.
    fn delete(&self, names: &[String], if_exists: bool, purges: bool) -> Result<Changes> {
        self.require(Permission::Delete)?;
        let mut changes = Vec::new();
        for name in names.iter().collect::<BTreeSet<_>>() {
            let Some(old) = self.names.state.user(name).filter(|user| purges || user.deleted_at_ms.is_none())
            else {
                self.skip(if_exists, no_user(name))?;
                continue;
            };
            let mut user = User::clone(old);
            self.mark_deleted(&mut user, if purges { 0 } else { now_ms() })?;
            changes.push((Some(Arc::clone(old)), user));
        }
        Ok(changes)
    }

    fn mark_deleted(&self, user: &mut User, at_ms: u64) -> Result<()> {
        if user.name == *self.names.caller.principal().user() {
            return Err(Error::new(SqlState::OBJECT_IN_USE, "current user cannot be dropped"));
        }
        user.deleted_at_ms = Some(at_ms);
        Ok(())
    }

    fn update(&self, columns: &[String], row: &Row) -> Result<(Option<Arc<User>>, User)> {
        let [Value::Text(name), values @ ..] = row.as_slice() else {
            return Err(Error::internal("an updated user has no name"));
        };
        let old = self.names.state.user(name).ok_or_else(|| no_user(name))?;
        let mut user = User::clone(old);
        for (column, value) in columns.iter().zip(values) {
            let text = if let Value::Text(text) = value { Some(&**text) } else { None };
            match (column.as_str(), value) {
                ("role", _) => set_role(&mut user, text)?,
                ("email", _) => user.profile.email = text.map(checked_email).transpose()?,
                (_, Value::Null) => user.deleted_at_ms = None,
                (_, Value::Timestamp(at_us @ 0..=DELETED_AT_US_MAX)) => {
                    self.mark_deleted(&mut user, *at_us as u64 / 1000)?
                }
                _ => return Err(Error::invalid_parameter("deleted_at must be in the years 1970 to 9999")),
            }
        }
        Ok((Some(Arc::clone(old)), user))
    }
}

fn set_role(user: &mut User, name: Option<&str>) -> Result<()> {
    let unknown = |name| {
        Error::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
            .with_hint("The roles are user, service, dba and system.")
    };
    let role = name.map(|name| Role::parse(name).ok_or_else(|| unknown(name))).transpose()?;
    if user.name != *ADMIN {
        user.role = role;
    } else if role != Some(Role::System) {
        return Err(Error::new(SqlState::INVALID_GRANT_OPERATION, "the role of admin cannot be changed"));
    }
    Ok(())
}

fn checked_text(subject: &str, text: &str) -> Result<Text> {
    if (1..=TEXT_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control) {
        return Ok(text.into());
    }
    Err(Error::invalid_parameter(format!(
        "{subject} must have 1 to {TEXT_BYTES_MAX} bytes, and no control characters"
    )))
}

fn checked_email(address: &str) -> Result<Text> {
    match address.rsplit_once('@') {
        Some((name, domain)) if !name.is_empty() && !domain.is_empty() => {
            checked_text("an e-mail address", address)
        }
        _ => Err(Error::invalid_parameter("an e-mail address must have the form name@domain")),
    }
}

//! `EXECUTE AS USER`. A statement never has more rights in this way than its caller has.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{Grants, Principal, Role, Scope, State, User};
use photondb_exec::StatementCaller;
use photondb_server::auth::{account_auth, has_form_of_uid};
use photondb_sql_plan::Table;
use photondb_sql_schema::{catalog_error, table_error};
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::Shards;

use super::Host;
use super::execution::Runner;
use crate::errors::no_user;

impl Runner<'_> {
    /// Does the work of a statement on behalf of the user that it names, or else of its caller.
    pub(super) fn acting<T>(self, work: impl FnOnce(Runner<'_>) -> Result<T>) -> Result<T> {
        let Some(name) = &self.facts.acting_user else { return work(self) };
        // The transaction may have created the user.
        let state = self.caller.catalog().state();
        let principal = principal(&state, self.caller.shards(), self.caller.principal(), name)?;
        let caller =
            self.host.executor.caller_within(self.caller, principal, self.facts.settings.memory_limit());
        work(Runner { caller: &caller, ..self })
    }
}

impl Host {
    /// The principal with which a caller acts as a user, if it may. May block.
    pub(crate) fn acting_principal(&self, caller: &Principal, name: &str) -> Result<Principal> {
        principal(&self.descriptions.catalog.state(), self.descriptions.sources.shards.as_ref(), caller, name)
    }

    /// Fails unless acting as a user now shows the rows of a table that `former` sees. May block.
    pub(super) fn check_still_acting(
        &self,
        caller: &Principal,
        name: &str,
        former: &StatementCaller,
        table: &Table,
    ) -> Result<()> {
        let changed = || {
            let message = format!("permission denied: the rights to act as user \"{name}\" have changed");
            Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        };
        let principal = match self.acting_principal(caller, name) {
            Err(error) if error.state() == SqlState::UNDEFINED_OBJECT => return Err(changed()),
            principal => principal?,
        };
        if principal.auth() != former.principal().auth() {
            return Err(changed());
        }
        self.check_still_readable(&principal, former, table)
    }

    /// Fails unless `principal` may still get the rows that `former` has read from a table.
    pub(super) fn check_still_readable(
        &self,
        principal: &Principal,
        former: &StatementCaller,
        table: &Table,
    ) -> Result<()> {
        let state = self.descriptions.catalog.state();
        let Some(stored) = state.table_by_id(TableId(table.id)) else { return Ok(()) };
        let under_rules = former.restricted_limits().is_some();
        state
            .check_earlier_read(principal, under_rules, Scope::Table(stored.database, stored.id))
            .map_err(catalog_error)
    }
}

fn principal(state: &State, shards: &dyn Shards, caller: &Principal, name: &str) -> Result<Principal> {
    if caller.uid().as_deref() == Some(name) {
        return Ok(caller.clone());
    }
    let denied = || {
        Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied to act as user \"{name}\""))
            .with_hint("The roles service, dba and system can act as users whose role is not higher.")
    };
    let role = state.role(caller.user()).filter(|_| !state.is_restricted(caller)).ok_or_else(denied)?;
    let actor = state.active_user(caller.user()).ok_or_else(denied)?;
    if state.user(name).is_none() && has_form_of_uid(name) {
        let auth = account_auth(state, shards, name).map_err(table_error)?;
        return Ok(caller.acting_as(auth.ok_or_else(|| no_user(name))?));
    }
    let target = state.active_user(name).ok_or_else(|| no_user(name))?;
    if role != Role::System && (target.role > Some(role) || state.is_privileged(name)) {
        return Err(denied());
    }
    let own = caller.switched_to(name);
    if role != Role::System && !includes_rights(actor, target) {
        return Ok(caller.acting_as(own.auth()));
    }
    Ok(match caller.limits() {
        Some(limits) => own.with_credential(Arc::new(limits.clone()), None),
        None => own,
    })
}

/// Whether the roles alone show that the actor has all rights of the target. Grants can deny as well as allow.
fn includes_rights(actor: &User, target: &User) -> bool {
    actor.grants == Grants::default()
        && (target.role == Some(Role::User) || target.grants == Grants::default())
}

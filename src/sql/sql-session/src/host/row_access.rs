//! The permissions that the rows of a result need. A session has them checked again while it delivers those.

use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{Principal, Scope, State, Table};
use photondb_sql_schema::catalog_error;
use photondb_sql_value::{Error, Result, SqlState};
use serde::{Deserialize, Serialize};

use super::Served;
use super::execution::Runner;
use super::names::Names;
use super::plans::Plan;
use crate::request::Response;

#[derive(Serialize, Deserialize)]
pub(crate) struct RowAccess {
    /// The version of the catalog that has allowed the statement.
    pub(crate) version: u64,
    under_rules: bool,
    tables: Vec<ReadTable>,
}

/// A renamed table keeps its id, and a rewritten one its name.
#[derive(Serialize, Deserialize)]
struct ReadTable {
    id: u128,
    database: u128,
    name: String,
    /// The version of its rules when it was read.
    #[serde(default)]
    rules_version: Option<u64>,
}

fn rules_version(table: &Table) -> Option<u64> {
    table.rules.as_ref().map(|rules| rules.version)
}

impl RowAccess {
    /// The text for a response. It is empty if nothing can be revoked.
    pub(super) fn encode(names: &Names, plan: &Plan) -> Result<String> {
        let is_admin = names.caller.principal().is_admin() && names.facts.acting_user.is_none();
        if is_admin || plan.used.is_empty() || plan.description.columns.is_none() {
            return Ok(String::new());
        }
        let stored = plan.used.iter().map(|used| &used.stored);
        let under_rules = names.caller.restricted_limits().is_some();
        // A cached plan may be older than the rules.
        let current = names.descriptions.catalog.state();
        let access = Self {
            version: names.state.version().min(current.version()),
            under_rules,
            tables: stored
                .map(|table| ReadTable {
                    id: table.id.0,
                    database: table.database.0,
                    name: table.name.to_string(),
                    rules_version: current.table_by_id(table.id).and_then(|table| rules_version(table)),
                })
                .collect(),
        };
        serde_json::to_string(&access).map_err(|error| Error::internal(error.to_string()))
    }

    pub(crate) fn decode(text: &str) -> Result<Self> {
        serde_json::from_str(text).map_err(|error| Error::internal(error.to_string()))
    }

    pub(super) fn check(&self, runner: Runner<'_>) -> Result<Served> {
        self.check_in(&runner.host.descriptions.catalog.state(), runner.caller.principal())?;
        Ok((Response::default(), None))
    }

    pub(crate) fn check_in(&self, state: &State, principal: &Principal) -> Result<()> {
        for read in &self.tables {
            let by_name =
                || state.table_in(state.database_by_id(DatabaseId(read.database))?, &read.name).ok();
            if let Some(table) = state.table_by_id(TableId(read.id)).or_else(by_name) {
                let scope = Scope::Table(table.database, table.id);
                state.check_earlier_read(principal, self.under_rules, scope).map_err(catalog_error)?;
                if self.under_rules
                    && read.rules_version.is_some()
                    && read.rules_version != rules_version(table)
                {
                    let message = format!("the rules of table \"{}\" have changed", table.name);
                    return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
                        .with_hint("Run the query again."));
                }
            }
        }
        Ok(())
    }
}

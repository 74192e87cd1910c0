//! Describes a table to a client that has no replica, but shows its own writes early or has rows that end with it.

use bytes::Bytes;
use photondb_catalog::{Permission, Principal, Scope};
use photondb_datum::{Datum, packed};
use photondb_reql::{ErrorKind, ReqlError};
use photondb_sync::{Audience, TableFacts};

use crate::box_future::BoxFuture;
use crate::context::Context;
use crate::presence::connection_index;
use crate::procedures::{Call, LeaderCall};
use crate::protocol::{ClientSession, QueryError};

pub(super) const PROCEDURE: &str = "describe table";

/// The description that replicas get, with `presence`. It comes from the leader, because a proxy has
/// no catalog.
pub async fn describe_table(
    session: &ClientSession,
    database: &str,
    table: &str,
) -> Result<Datum, QueryError> {
    session.context().count_request(session.principal(), session.restricted_limits().as_ref())?;
    let request = serde_json::to_vec(&[database, table]).unwrap_or_default();
    let reply = session.call(Call::at_leader(PROCEDURE, request.into())).await?;
    Ok(packed::decode(reply).map_err(ReqlError::from)?)
}

pub(super) struct Descriptions;

impl LeaderCall for Descriptions {
    fn run<'a>(
        &'a self,
        context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            let [database, name]: [String; 2] =
                serde_json::from_slice(&request).map_err(|error| ReqlError::client(error.to_string()))?;
            let state = context.catalog().ok_or_else(ReqlError::stopping)?;
            let is_restricted = state.is_restricted(principal);
            let table = state.table(&database, &name).ok().filter(|table| {
                let scope = Scope::Table(table.database, table.id);
                [Permission::Read, Permission::Write].into_iter().any(|permission| match is_restricted {
                    true => {
                        table.rules.is_some()
                            && state.check_access_under_rules(principal, permission, scope).is_ok()
                    }
                    false => state.check_access(principal, permission, scope).is_ok(),
                })
            });
            let closed = || format!("Table `{database}.{name}` does not exist, or is not open to you.");
            let table = table.ok_or_else(|| ReqlError::new(ErrorKind::Permission, closed()))?;

            let audience = if is_restricted { Audience::Restricted } else { Audience::Privileged };
            let facts = TableFacts::of(table, audience, principal.uid().as_ref());
            let presence = Datum::object([("presence", Datum::Bool(connection_index(table).is_some()))]);
            Ok(packed::encode(&photondb_datum::merge(&facts.describe(), &presence)?))
        })
    }
}

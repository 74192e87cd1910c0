//! `cluster_config`: settings of the whole cluster.

use std::sync::Arc;

use photondb_base::IdentifierFormat;
use photondb_catalog::{AutomaticSharding, ClusterConfig};
use photondb_datum::Datum;
use photondb_exec::SystemWrite;
use photondb_reql::ReqlError;

use super::fields::Fields;
use super::{Sources, SystemTable};

const HEARTBEAT: &str = "heartbeat";
const TIMEOUT: &str = "heartbeat_timeout_secs";
/// The row of automatic sharding. RethinkDB has none, so it only exists while that is on.
const SHARDING: &str = "sharding";

pub(super) struct ClusterConfigTable(pub(super) Arc<Sources>);

impl SystemTable for ClusterConfigTable {
    fn name(&self) -> &'static str {
        "cluster_config"
    }

    fn rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        let state = self.0.catalog.state();
        let timeout = state.cluster().heartbeat_timeout_seconds;
        let heartbeat = Datum::object([("id", Datum::from(HEARTBEAT)), (TIMEOUT, Datum::Number(timeout))]);
        Ok([heartbeat].into_iter().chain(state.automatic_sharding().map(describe_sharding)).collect())
    }

    fn write(&self, write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        if write.key.as_str() == Some(SHARDING) {
            let sharding = parse_sharding(write.new)?;
            return self.0.wait_until_durable(self.0.catalog.edit_as(write.principal).set_sharding(sharding));
        }

        if write.new.is_null() {
            return Err(ReqlError::op_failed(
                "It's illegal to delete rows from the `rethinkdb.cluster_config` table.",
            ));
        }
        if write.old.is_null() {
            return Err(ReqlError::op_failed(
                "It's illegal to insert new rows into the `rethinkdb.cluster_config` table.",
            ));
        }
        let heartbeat_timeout_seconds = parse(write.new)?;
        self.0.wait_until_durable(
            self.0
                .catalog
                .edit_as(write.principal)
                .configure_cluster(ClusterConfig { heartbeat_timeout_seconds }),
        )
    }
}

fn parse(row: &Datum) -> Result<f64, ReqlError> {
    let mut fields = Fields::of(row)?;
    fields.require("id")?;
    let seconds = match fields.require(TIMEOUT)? {
        Datum::Number(seconds) if seconds >= 2.0 => seconds,
        Datum::Number(_) => {
            return Err(ReqlError::op_failed("The heartbeat timeout must be at least two seconds"));
        }
        other => return Err(ReqlError::op_failed(format!("Expected a number; got {}", other.print()))),
    };
    fields.finish()?;
    Ok(seconds)
}

fn describe_sharding(sharding: AutomaticSharding) -> Datum {
    let settings = sharding.describe();
    let fields = settings.as_object().into_iter().flat_map(|fields| fields.iter());
    Datum::object(fields.chain([("id".into(), SHARDING.into())]))
}

/// `None` if the row is deleted.
fn parse_sharding(row: &Datum) -> Result<Option<AutomaticSharding>, ReqlError> {
    let Some(fields) = row.as_object() else { return Ok(None) };
    let settings = Datum::object(fields.iter().filter(|(name, _)| name.as_str() != "id"));
    AutomaticSharding::parse(&settings).map(Some).map_err(ReqlError::op_failed)
}

//! The servers and replicas of restored partitions.

use photondb_catalog::SYSTEM_DATABASE;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use crate::report::Severity;
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, configure, find, items, method};
use crate::target::Target;

/// How long an empty table may take to move to its servers.
const PLACEMENT_SECONDS_MAX: f64 = 120.0;

/// The lowest number of replicas among the `shards` in a row of `table_config`.
fn replica_count(shards: Option<Datum>) -> usize {
    items(shards).iter().map(|shard| items(shard.get("replicas")).len()).min().unwrap_or_default()
}

impl<D: Destination> Restorer<'_, D> {
    /// Puts an empty table on the servers that it had, which may have been chosen to keep its rows in a region. Without them,
    /// it still gets as many replicas as it had.
    pub(crate) fn place_partitions(&mut self, target: &Target) -> Result<(), D::Error> {
        let shards = Datum::object(target.saved_config("shards").map(|shards| ("shards", shards)));
        let configured = configure(self.destination, &target.term(), &shards);
        if self.has_moved(target, configured)? {
            return Ok(());
        }

        let name = self.label(target);
        let text = format!(
            "the servers that held table {name} when it was saved are not all available, so it is placed on others; \
             if it has to be on certain servers, move it with `reconfigure`"
        );
        self.report.add(Severity::Note, text);

        let saved = replica_count(target.saved_config("shards"));
        let servers = Term::db(SYSTEM_DATABASE).table_of("server_status").coerce_to("array");
        let wanted = saved.min(items(find(self.destination, &servers)?).len());
        if self.replicas_of(target)? < wanted {
            let reconfigure = method(TermType::Reconfigure, &target.term())
                .option("shards", Datum::Number(items(target.saved_config("shards")).len() as f64))
                .option("replicas", Datum::Number(wanted as f64));
            let configured = self.destination.run(&reconfigure).map(drop);
            self.has_moved(target, configured)?;
        }

        let present = self.replicas_of(target)?;
        if present < saved {
            let text = format!(
                "table {name} has only {present} of its {saved} replicas; add them with `reconfigure`"
            );
            self.report.add(Severity::Warning, text);
        }
        Ok(())
    }

    /// Whether a change of the placement was accepted, and has been completed in time.
    fn has_moved(&mut self, target: &Target, change: Result<(), D::Error>) -> Result<bool, D::Error> {
        let wait =
            method(TermType::Wait, &target.term()).option("timeout", Datum::Number(PLACEMENT_SECONDS_MAX));
        match change.and_then(|()| self.destination.run(&wait)) {
            Err(error) if D::cause(&error) == Cause::Fatal => Err(error),
            result => Ok(result.is_ok()),
        }
    }

    fn replicas_of(&mut self, target: &Target) -> Result<usize, D::Error> {
        let config = find(self.destination, &method(TermType::Config, &target.term()))?;
        Ok(replica_count(config.and_then(|config| config.get("shards"))))
    }
}

//! Operations that only `admin` and the role `system` can start. They are executed like queries and listed as jobs.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_exec::{BatchLimits, Failure, MemoryUse};
use photondb_reql::ReqlError;
use photondb_storage::Acknowledgement;
use photondb_wire::Token;

use super::Session;
use super::open_query::OpenQuery;
use super::start::Started;
use photondb_server::JobGuard;
use photondb_server::database::OpenDatabase;

impl Session {
    /// Starts an operation on a worker. `refusal` is the error for other users.
    pub(super) async fn administrate<F>(self: &Arc<Self>, token: Token, body: Bytes, refusal: &str, begin: F)
    where
        F: FnOnce(&OpenDatabase, JobGuard, &Cancel) -> Result<Started, ReqlError> + Send + 'static,
    {
        self.runner.context.process.activity.count_query();
        if let Err(error) = self.check_token(token).and_then(|()| self.check_admin(refusal)) {
            return self.send_error(token, &error);
        }
        let counted = self.runner.metrics.queries.enter();
        let (open, rows) = OpenQuery::new(token, BatchLimits::default(), Instant::now(), counted);
        if let Err(error) = self.keep(&open) {
            return self.send_error(token, &error);
        }
        let Ok(permit) = Arc::clone(&self.permits).acquire_owned().await else { return };
        let session = Arc::clone(self);
        tokio::spawn(async move {
            let (context, cancel) = (Arc::clone(&session.runner.context), open.cancel.clone());
            let memory = Arc::<MemoryUse>::default();
            let job =
                context.process.jobs.begin(session.runner.principal.clone(), body, cancel.clone(), memory);
            let database = Arc::clone(&session.runner.database);
            let begun = context.workers.run(move || begin(&database, job, &cancel)).await;
            let started = begun
                .and_then(|begun| begun)
                .map_err(|error| Failure { error, acknowledgement: Acknowledgement::default() });
            session.finish_start(&open, rows, started, None).await;
            drop(permit);
        });
    }

    fn check_admin(&self, refusal: &str) -> Result<(), ReqlError> {
        self.runner.lease.check()?;
        let state = self.runner.database.catalog.state();
        // A backup contains the signing key of tokens.
        state
            .check_password_is_current(&self.runner.principal)
            .map_err(|error| ReqlError::permission(error.to_string()))?;
        let is_allowed = state.has_all_permissions(&self.runner.principal);
        if is_allowed { Ok(()) } else { Err(ReqlError::permission(refusal)) }
    }
}

//! The work on a replica's shapes, as the system table `jobs` lists it.

use bytes::Bytes;
use photondb_exec::StatementCaller;
use photondb_reql::TermType;
use photondb_sync::FollowedShape;

use crate::jobs::JobGuard;
use crate::process::ProcessState;

/// Dropping it cancels the work.
pub(super) struct ShapeJob {
    caller: StatementCaller,
    /// The array of all shapes, as a query in its wire form.
    query: Bytes,
}

impl ShapeJob {
    pub(super) fn new(caller: StatementCaller, shapes: &[FollowedShape]) -> Self {
        let terms: Vec<&str> = shapes.iter().map(|shape| shape.query.as_str()).collect();
        Self { caller, query: format!("[1,[{},[{}]]]", TermType::MakeArray.id(), terms.join(",")).into() }
    }

    /// Lists the job until the result is dropped.
    pub(super) fn list(&self, process: &ProcessState) -> JobGuard {
        let Self { caller, query } = self;
        process.jobs.begin(
            caller.principal().clone(),
            query.clone(),
            caller.cancel().clone(),
            caller.memory().clone(),
        )
    }
}

impl Drop for ShapeJob {
    fn drop(&mut self) {
        self.caller.cancel().cancel();
    }
}

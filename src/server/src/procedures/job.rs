//! Calls as jobs. Like queries, they are listed while they run on a worker.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::Cancel;
use photondb_exec::{Documents, terminated};
use photondb_reql::{ErrorKind, ReqlError};

use super::Procedure;
use crate::disclosure::RecordedQuery;
use crate::jobs::{JobGuard, Jobs};
use crate::protocol::Principal;

/// What `jobs` and `slow_queries` show of a call.
#[derive(Debug)]
#[non_exhaustive]
pub struct CallOutline {
    text: String,
    principal: Principal,
}

impl CallOutline {
    /// The text must contain no keys or values. The principal is that of the client.
    pub fn new(text: String, principal: Principal) -> Self {
        Self { text, principal }
    }

    pub(crate) fn into_text(self) -> String {
        self.text
    }
}

/// Runs a call, and lists it in place of `job`. It fails if its job is deleted.
pub(super) fn run_listed(
    jobs: &Arc<Jobs>,
    job: &mut Option<JobGuard>,
    cancel: &Cancel,
    procedure: &dyn Procedure,
    documents: &mut Documents,
    request: &Bytes,
) -> Result<Bytes, ReqlError> {
    *job = procedure.outline(documents.principal(), request).map(|CallOutline { text, principal }| {
        jobs.begin(principal, RecordedQuery::encode_statement(&text, &text), cancel.clone(), Arc::default())
    });
    documents.set_cancel(cancel.clone());
    let reply = cancel.scope(|| procedure.run(documents, request));
    if cancel.is_cancelled() { Err(terminated(ErrorKind::OpFailed)) } else { reply }
}

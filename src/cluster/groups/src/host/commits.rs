//! Passes the requests that change rows on to `photondb_protocol::leader`, once the group has the sender's tables.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use photondb_catalog::ServerId;
use photondb_datum::Datum;
use photondb_datum::key::encode_long_primary;
use photondb_protocol::leader::{self, Changes, Leader, Load};
use photondb_protocol::{
    Answer, CommitId, Declined, Participant, Preparation, TableVersion, ViewId, Vote, decoded_with,
};
use photondb_storage::Acknowledgement;
use photondb_table::{
    PartSummary, ReturnChanges, Shards, TableError, TableLayout, WriteKind, WriteOp, WriteSummary,
};

use crate::blocking::run;
use crate::host::kept::Kept;
use crate::host::leader::RootOfTerm;
use crate::host::term::Term;
use crate::message::CommitRequest;
use crate::peers::Peers;

impl Term {
    pub(super) fn write(&self, peers: &Peers, table: TableVersion, op: Bytes) -> Answer<PartSummary> {
        self.catch_up(peers, Some(table), 0)?;
        let op: WriteOp = decoded_with(op, self.writer.evaluator().as_ref())?;
        let keys = keys_of(&op, &self.store.records().served(table.id)?.layout);
        run(leader::write(self, table, keys, async { self.evaluate(op) }))
    }

    pub(super) fn evaluate(&self, mut op: WriteOp) -> Answer<PartSummary> {
        let wanted = std::mem::replace(&mut op.return_changes, ReturnChanges::Always);
        let (error, acknowledgement) = match self.writer.write_in_parts(op) {
            Ok(summary) => return Ok(PartSummary::new(summary, wanted)),
            Err(failure) => failure,
        };

        let error = self.note_failure(error);
        if acknowledgement == Acknowledgement::default() {
            return Err(error.into());
        }
        Ok(PartSummary {
            summary: WriteSummary { acknowledgement, ..WriteSummary::default() },
            interruption: Some(error.to_string()),
            ..PartSummary::default()
        })
    }

    /// Must be called when a write has failed. Returns its error.
    pub(super) fn note_failure(&self, error: TableError) -> TableError {
        if error.is_outcome_unknown() {
            // Its lock ends, although its entry may yet be applied.
            self.update(Participant::end);
        }
        error
    }

    /// Stores the rows of a transaction, or prepares them if the request names a joint commit.
    pub(super) fn commit(
        &self,
        peers: &Arc<Peers>,
        kept: &Kept,
        from: ServerId,
        request: &CommitRequest,
        preparation: Option<Preparation>,
    ) -> Answer<Vote> {
        for (table, _) in &request.tables {
            self.catch_up(peers, Some(*table), 0)?;
        }
        let pin = kept.pin((from, request.view, self.store.id))?;
        let view = ViewId { server: from, number: request.view };
        let changes =
            Changes { view, pin: &pin, tables: &request.tables, passes_fences: request.passes_fences };
        let attempt = || match (request.joint, preparation) {
            (Some(commit), Some(preparation)) => run(leader::prepare(self, commit, &changes, preparation)),
            (None, None) => run(leader::commit(self, &changes)).map(|()| Vote::Prepared),
            _ => Err(TableError::Conflict.into()),
        };

        match attempt() {
            // The owner of a fence does not wait until it is lifted, and a transaction has only a few attempts.
            Err(Declined::Failed(TableError::Moved)) => {
                leader::abandon(self, view);
                self.lift_fences(peers).map_err(|_| TableError::Moved)?;
                attempt()
            }
            answer => answer,
        }
    }

    pub(super) fn resolve(&self, peers: &Arc<Peers>) -> Answer<()> {
        run(leader::resolve(self, &RootOfTerm { peers, term: self }))
    }

    pub(super) fn fence(&self, peers: &Peers, table: TableVersion, id: CommitId) -> Answer<()> {
        self.catch_up(peers, Some(table), 0)?;
        run(leader::fence(self, table.id, id))
    }

    pub(crate) fn lift_fences(&self, peers: &Arc<Peers>) -> Answer<()> {
        run(leader::lift_fences(self, &RootOfTerm { peers, term: self }))
    }

    pub(super) fn load(&self, peers: &Peers, request: Load) -> Answer<()> {
        self.catch_up(peers, Some(request.table), 0)?;
        run(leader::load(self, request))
    }
}

/// The encoded keys of the rows of a write, unless one is missing or invalid.
pub(super) fn keys_of(op: &WriteOp, layout: &TableLayout) -> Option<BTreeSet<Bytes>> {
    let encode = |key: &Datum| encode_long_primary(key).ok();
    match &op.kind {
        WriteKind::Insert { documents, .. } => {
            documents.iter().map(|document| encode(&document.get(&layout.primary_key)?)).collect()
        }
        WriteKind::Replace { keys, .. } => keys.iter().map(encode).collect(),
    }
}

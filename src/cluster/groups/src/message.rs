//! The messages between servers, and their byte form.

use bytes::Bytes;
use photondb_base::{GroupId, IndexId, TableId};
use photondb_datum::Datum;
use photondb_protocol::inquiry::LogEnd;
use photondb_protocol::leader::Load;
use photondb_protocol::{
    BarrierRequest, CommitId, Cut, Decision, Decisions, Preparation, TableVersion, decoded,
};
use photondb_storage::{KeyRange, TreeId};
use photondb_table::{
    Budget, ByteForm, ByteFormError, ByteReader, ByteWriter, Change, FieldPath, NarrowOp, ReadOp, Source,
    StoredRow, byte_form_of_choice, byte_form_of_fields,
};

use crate::gossip::Report;
use crate::ranked::{RankedRow, Scan};

/// What one server sends to another.
pub(crate) enum Frame {
    /// The group, its epoch, and messages of Raft.
    Raft((GroupId, u64, Vec<Bytes>)),
    /// The id of a call, its recipient, and an encoded [`Request`].
    Call((u64, Recipient, Bytes)),
    Reply((u64, Bytes)),
    /// Asks whether a call is still running. If not, [`Frame::Lost`] follows its reply.
    Probe(u64),
    Lost(u64),
    /// Its caller has stopped waiting for a call.
    Abandon(u64),
    /// Frees what is kept under an id.
    Release(u64),
    /// Ends the barriers, pauses and reservations of a view.
    EndHolds(u64),
    /// Asks the leader of a group to check at once whether its fences have ended.
    Thaw(GroupId),
    Report(Report),
    Follow(FollowRequest),
    Changes(ChangeBatch),
    /// The same for the last ones before the table has left the group.
    LastChanges(ChangeBatch),

    // The following are only sent once the cluster is upgraded.
    /// How far the logs of the sender reach.
    LogEnds(Vec<LogEnd>),
    /// Asks for the last [`Frame::LogEnds`] of the sender.
    Inquire,
    Testimony(Vec<LogEnd>),
}

/// The first byte of a reply.
pub(crate) const DONE: u8 = 0;
pub(crate) const RETRY: u8 = 1;
pub(crate) const FAILED: u8 = 2;

/// The group that a call is for. A write names the terms in which it was sent. After these, its client may have given it up and
/// written again, so it must not take effect.
#[derive(Clone, Copy)]
pub(crate) struct Recipient {
    pub(crate) group: GroupId,
    pub(crate) term: Option<u64>,
    /// Only if the root's leader has sent it.
    pub(crate) root_term: Option<u64>,
}

/// What a group is asked to do.
pub(crate) enum Request {
    /// With an encoded `WriteOp`.
    Write((TableVersion, Bytes)),
    Read(ReadRequest),
    /// The next rows of the stream with this id.
    Next((u64, Budget)),
    /// Whether the reads of a view are unchanged, or only the new ones.
    Validate((u64, bool)),
    Commit(CommitRequest),
    /// Aborts a joint commit. No server of cluster level 4 sends a number.
    Abort((CommitId, Option<u64>)),
    Fence((TableVersion, CommitId)),
    /// Makes all replicas keep the recent changes of a table.
    Watch(TableVersion),
    Load(Load),
    Progress((TableVersion, IndexId)),
    /// Adds the sender as a member.
    Join,
    /// Makes the receiver the only member in this epoch, with the data that it has. The flag allows it to have none.
    Found((u64, bool)),
    /// Asks the root's leader what has become of a joint commit or a fence.
    Outcome(CommitId),
    Prepare((CommitRequest, Preparation)),
    Apply(Vec<Decision>),
    /// The cut takes the place of the pinning's freshness and decision. The answer is a [`ReadReply`].
    ReadAt((ReadRequest, Cut, Decisions)),
    /// With the id of a view, and the version of the catalog that the group must have followed.
    Barrier((u64, u64, BarrierRequest)),
    /// With the id of a view.
    Pause(u64),
    /// Makes all replicas keep a row log of this size.
    KeepRows(u64),
    /// Asks at which index the move with this attempt has brought a table, if all its changes since are kept.
    Arrival((TableVersion, u64)),
}

impl Request {
    /// Whether an encoded request is a [`Request::Write`].
    pub(crate) fn is_write(encoded: &[u8]) -> bool {
        // The variant follows the version of the byte form.
        encoded.get(1) == Some(&0)
    }
}

pub(crate) struct ReadRequest {
    /// The id of the view, if the state is kept for it.
    pub(crate) view: Option<u64>,
    /// `None` if the view has a state of this group.
    pub(crate) pinning: Option<Pinning>,
    pub(crate) table: Option<TableVersion>,
    /// An encoded [`Query`].
    pub(crate) query: Bytes,
}

pub(crate) struct ReadReply {
    /// The index of the state that was read.
    pub(crate) index: u64,
    /// See [`photondb_protocol::Pin::is_in_doubt`].
    pub(crate) is_in_doubt: bool,
    /// The version of the catalog from which that state has its tables.
    pub(crate) catalog: u64,
    pub(crate) result: Bytes,
}

/// Which state is read.
#[derive(Clone, Copy)]
pub(crate) struct Pinning {
    pub(crate) freshness: Freshness,
    /// The last decision whose joint commit it may contain.
    pub(crate) decided: Option<u64>,
    /// The version of the catalog that the group must have followed.
    pub(crate) catalog: u64,
    pub(crate) records_reads: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Freshness {
    /// Whatever the replica has applied.
    Outdated,
    Current,
    /// Current, and other writers wait.
    Held,
}

pub(crate) enum Query {
    Nothing,
    Get(Vec<Bytes>),
    /// The id of the stream, its scan, and the size of its first page.
    Open((u64, Scan, Budget)),
    Count(ReadOp),
    Estimate(ReadOp),
    Narrow(NarrowOp),
    Skipped(IndexId),
    Rivals(Vec<Datum>),
    Trees,
    /// The first entries of a range.
    Entries((TreeId, KeyRange)),
    /// A field, and how many documents may be read.
    Survey((FieldPath, u64)),
}

impl Query {
    pub(crate) fn runs_program(&self) -> bool {
        let Self::Open((_, Scan { op, .. }, _)) = self else { return false };
        op.program.is_some() || matches!(op.source.unrestricted(), Source::Nearest(_))
    }
}

/// Some rows of a stream.
#[derive(Default)]
pub(crate) struct Page {
    pub(crate) rows: Vec<RankedRow>,
    pub(crate) has_more: bool,
}

pub(crate) struct CommitRequest {
    pub(crate) view: u64,
    pub(crate) tables: Vec<(TableVersion, Vec<StoredRow>)>,
    /// Set exactly in a [`Request::Prepare`].
    pub(crate) joint: Option<CommitId>,
    pub(crate) passes_fences: bool,
}

/// Asks for the next changes of a table. It can be repeated, at any replica.
#[derive(Clone, Copy)]
pub(crate) struct FollowRequest {
    pub(crate) id: u64,
    pub(crate) group: GroupId,
    pub(crate) table: TableId,
    /// An index in the group's Raft log.
    pub(crate) after: u64,
    /// Whether it is only answered when there is a change.
    pub(crate) waits: bool,
}

pub(crate) struct ChangeBatch {
    pub(crate) request: FollowRequest,
    /// The index up to which it is complete.
    pub(crate) until: u64,
    /// The decision of the last joint commit that the replica has applied.
    pub(crate) decided: u64,
    /// `None` if some are not kept.
    pub(crate) changes: Option<Vec<Change>>,
}

byte_form_of_fields! {
    Recipient { group, term, root_term }
    ReadReply { index, is_in_doubt, catalog, result }
    ReadRequest { view, pinning, table, query }
    Pinning { freshness, decided, catalog, records_reads }
    Page { rows, has_more }
    CommitRequest { view, tables, joint, passes_fences }
    FollowRequest { id, group, table, after, waits }
    ChangeBatch { request, until, decided, changes }
}

byte_form_of_choice! {
    Frame {
        Raft(it) = 0, Call(it) = 1, Reply(it) = 2, Probe(it) = 3, Lost(it) = 4, Abandon(it) = 5, Release(it) = 6,
        EndHolds(it) = 7, Thaw(it) = 8, Report(it) = 9, Follow(it) = 10, Changes(it) = 11, LastChanges(it) = 12,
        LogEnds(it) = 13, Inquire = 14, Testimony(it) = 15,
    }
    Request {
        Write(it) = 0, Read(it) = 1, Next(it) = 2, Validate(it) = 3, Commit(it) = 4, Abort(it) = 5, Fence(it) = 6,
        Watch(it) = 7, Load(it) = 8, Progress(it) = 9, Join = 10, Found(it) = 11, Outcome(it) = 12,
        Prepare(it) = 13, Apply(it) = 14, ReadAt(it) = 15, Barrier(it) = 16, Pause(it) = 17, KeepRows(it) = 18,
        Arrival(it) = 19,
    }
    Query {
        Nothing = 0, Get(it) = 1, Open(it) = 2, Count(it) = 3, Estimate(it) = 4, Narrow(it) = 5, Skipped(it) = 6,
        Rivals(it) = 7, Trees = 8, Entries(it) = 9, Survey(it) = 10,
    }
    Freshness { Outdated = 0, Current = 1, Held = 2 }
}

/// Whether a message between servers, with the request and the query in it, can be decoded without loading functions.
pub fn is_well_formed(message: Bytes) -> bool {
    match decoded(message) {
        Ok(Frame::Call((_, _, request))) => match decoded(request) {
            Ok(Request::Read(read) | Request::ReadAt((read, ..))) => decoded::<Query>(read.query).is_ok(),
            request => request.is_ok(),
        },
        frame => frame.is_ok(),
    }
}

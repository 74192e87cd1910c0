//! The replicas of this server, and how they answer requests.

mod commits;
pub(crate) mod files;
pub(crate) mod hosted;
pub(crate) mod keeper;
pub(crate) mod kept;
mod leader;
pub(crate) mod logs;
mod reads;
mod recent;
pub(crate) mod short_write;
mod store;
pub(crate) mod stored;
mod term;

use std::sync::Arc;

use bytes::Bytes;
use photondb_catalog::ServerId;
use photondb_protocol::leader::{Reads, abort, apply, pause, set_barrier, validate};
use photondb_protocol::{
    Answer, Decision, Declined, Preparation, TableVersion, ViewId, coordinator, encoded,
};
use photondb_storage::StorageError;
use photondb_table::{ByteForm, PartSummary, TableError};

use crate::blocking::run;
use crate::groups::Groups;
use crate::host::keeper::Keeper;
use crate::host::term::Term;
use crate::message::{Recipient, Request};
use crate::router::decisions::RootCoordinator;

pub(crate) fn answer(groups: &Arc<Groups>, from: ServerId, to: Recipient, request: Request) -> Answer {
    check_root_term(groups, to)?;
    let group = to.group;
    let hosted = || groups.hosted(group).ok_or(Declined::Retry);
    let term = || term_of(groups, to);
    let view = |number| ViewId { server: from, number };

    let answer = match request {
        Request::Write((table, op)) => reply(term()?.write(groups, table, op)),
        Request::Read(read) => {
            reply(reads::answer(groups, &*hosted()?, from, read, None).map(|it| (it.index, it.result)))
        }
        Request::ReadAt((read, cut, decisions)) => {
            reply(reads::answer(groups, &*hosted()?, from, read, Some((&cut, &decisions))))
        }
        Request::Barrier((number, catalog, request)) => {
            let term = term()?;
            term.catch_up(groups, None, catalog)?;
            reply(run(set_barrier(&*term, view(number), request)))
        }
        Request::Pause(number) => {
            pause(&*term()?, view(number));
            reply(Ok(()))
        }
        Request::Next((stream, budget)) => reply(groups.kept.next_page((from, stream, group), budget)),
        Request::Validate((number, only_new)) => {
            let pin = groups.kept.pin((from, number, group))?;
            reply(run(validate(
                &*term()?,
                view(number),
                &pin,
                if only_new { Reads::New } else { Reads::All },
            )))
        }
        Request::Commit(commit) => reply(term()?.commit(groups, from, &commit, Preparation::Sole).map(drop)),
        Request::Prepare((commit, preparation)) => reply(term()?.commit(groups, from, &commit, preparation)),
        Request::Decide((commit, None)) => reply(run(abort(&*term()?, commit))),
        Request::Decide((commit, Some(number))) => {
            reply(run(apply(&*term()?, &[Decision { number, commit }])))
        }
        Request::Apply(decisions) => reply(run(apply(&*term()?, &decisions))),
        Request::Fence((table, id)) => reply(term()?.fence(groups, table, id)),
        Request::Watch(table) => reply(term()?.watch(groups, table)),
        Request::Arrival((table, attempt)) => reply(term()?.arrival(groups, table, attempt)),
        Request::KeepRows(bytes) => {
            let term = term()?;
            hosted()?.replica.stamp_times();
            reply(term.keep_rows(bytes))
        }
        Request::Load(load) => reply(term()?.load(groups, load)),
        Request::Progress((table, index)) => reply(term()?.index_progress(groups, table, index)),
        Request::Join => reply(hosted()?.admit(groups, from)),
        Request::Found((epoch, may_be_empty)) => {
            reply(Keeper::of(groups, group).found(groups, epoch, may_be_empty))
        }
        Request::Outcome(id) => reply(run(coordinator::outcome(&RootCoordinator(groups), id))),
    };
    answer.map_err(as_seen_by_sender)
}

/// [`answer`] for a [`Request::Write`], without blocking. `None` if it needs a thread; then it has changed nothing.
pub(crate) async fn answer_short_write(
    groups: &Groups,
    to: Recipient,
    table: TableVersion,
    op: Bytes,
) -> Answer<Option<PartSummary>> {
    check_root_term(groups, to)?;
    term_of(groups, to)?.write_as_task(groups, table, op).await.map_err(as_seen_by_sender)
}

fn check_root_term(groups: &Groups, to: Recipient) -> Answer<()> {
    if to.root_term.is_some_and(|sent| sent < groups.env.root_status().last.term) {
        return Err(StorageError::LeadershipLost.into());
    }
    Ok(())
}

fn term_of(groups: &Groups, to: Recipient) -> Answer<Arc<Term>> {
    let term = groups.hosted(to.group).and_then(|hosted| hosted.term());
    term.filter(|term| to.term.is_none_or(|sent| sent == term.number)).ok_or(Declined::Retry)
}

fn as_seen_by_sender(declined: Declined) -> Declined {
    match declined {
        // The sender finds out whether it was dropped.
        Declined::Failed(TableError::NoTable(_)) => TableError::Moved.into(),
        other => other,
    }
}

fn reply(answer: Answer<impl ByteForm>) -> Answer {
    answer.map(|value| encoded(&value))
}

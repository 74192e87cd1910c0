//! The replicas of this server, and how they answer requests.

mod commits;
pub(crate) mod files;
pub(crate) mod hosted;
pub(crate) mod keeper;
pub(crate) mod kept;
mod leader;
mod reads;
mod recent;
mod store;
mod term;

use std::sync::Arc;

use photondb_catalog::ServerId;
use photondb_protocol::leader::{Reads, abort, apply, pause, set_barrier, validate};
use photondb_protocol::{Answer, Decision, Declined, Preparation, ViewId, coordinator, encoded};
use photondb_storage::StorageError;
use photondb_table::{ByteForm, TableError};

use crate::blocking::run;
use crate::groups::Groups;
use crate::host::keeper::Keeper;
use crate::message::{Recipient, Request};
use crate::router::decisions::RootCoordinator;

pub(crate) fn answer(groups: &Arc<Groups>, from: ServerId, to: Recipient, request: Request) -> Answer {
    if to.root_term.is_some_and(|sent| sent < groups.env.root_status().last.term) {
        return Err(StorageError::LeadershipLost.into());
    }
    let group = to.group;
    let hosted = || groups.hosted(group).ok_or(Declined::Retry);
    let term = || {
        hosted()?.term().filter(|term| to.term.is_none_or(|sent| sent == term.number)).ok_or(Declined::Retry)
    };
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
        Request::Load(load) => reply(term()?.load(groups, load)),
        Request::Progress((table, index)) => reply(term()?.index_progress(groups, table, index)),
        Request::Join => reply(hosted()?.admit(groups, from)),
        Request::Found((epoch, may_be_empty)) => {
            reply(Keeper::of(groups, group).found(groups, epoch, may_be_empty))
        }
        Request::Outcome(id) => reply(run(coordinator::outcome(&RootCoordinator(groups), id))),
    };
    answer.map_err(|declined| match declined {
        // The sender finds out whether it was dropped.
        Declined::Failed(TableError::NoTable(_)) => TableError::Moved.into(),
        other => other,
    })
}

fn reply(answer: Answer<impl ByteForm>) -> Answer {
    answer.map(|value| encoded(&value))
}

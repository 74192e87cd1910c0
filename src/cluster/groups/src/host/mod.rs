//! The replicas of this server, and how they answer requests.

mod commits;
pub(crate) mod files;
pub(crate) mod hosted;
pub(crate) mod keeper;
pub(crate) mod reads;
mod recent;
mod records;
mod store;
mod term;
mod turns;

use std::sync::Arc;

use photondb_catalog::ServerId;
use photondb_storage::StorageError;
use photondb_table::{ByteForm, TableError};

use crate::calls::{Answer, Declined};
use crate::groups::Groups;
use crate::host::keeper::Keeper;
use crate::message::{Recipient, Request, encoded};

pub(crate) fn answer(groups: &Arc<Groups>, from: ServerId, to: Recipient, request: Request) -> Answer {
    if to.root_term.is_some_and(|sent| sent < groups.env.root_status().last.term) {
        return Err(StorageError::LeadershipLost.into());
    }
    let group = to.group;
    let hosted = || groups.hosted(group).ok_or(Declined::Retry);
    let term = || {
        hosted()?.term().filter(|term| to.term.is_none_or(|sent| sent == term.number)).ok_or(Declined::Retry)
    };
    let answer = match request {
        Request::Write((table, op)) => reply(term()?.write(groups, table, op)),
        Request::Read(read) => reads::answer(groups, &*hosted()?, from, read),
        Request::Next((stream, budget)) => reply(groups.kept.next_page((from, stream, group), budget)),
        Request::Validate((view, only_new)) => {
            reply(term()?.validate(&*groups.kept.pin((from, view, group))?, only_new))
        }
        Request::Commit(commit) => {
            reply(term()?.commit(groups, &*groups.kept.pin((from, commit.view, group))?, &commit))
        }
        Request::Decide((id, number)) => reply(term()?.decide(id, number)),
        Request::Fence((table, id)) => reply(term()?.fence(groups, table, id)),
        Request::Watch(table) => reply(term()?.watch(groups, table)),
        Request::Load(load) => reply(term()?.load(groups, &load)),
        Request::Progress((table, index)) => reply(term()?.index_progress(groups, table, index)),
        Request::Join => reply(hosted()?.admit(groups, from)),
        Request::Found((epoch, may_be_empty)) => {
            reply(Keeper::of(groups, group).found(groups, epoch, may_be_empty))
        }
        Request::Outcome(id) => reply(groups.decisions.outcome(&groups.director()?.root, id)),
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

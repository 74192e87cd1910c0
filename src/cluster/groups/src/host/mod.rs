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

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_base::GroupId;
use photondb_catalog::ServerId;
use photondb_protocol::coordinator::Coordinator;
use photondb_protocol::inquiry::{Inquiry, LogEnd, Witness};
use photondb_protocol::leader::{Reads, abort, apply, pause, set_barrier, validate};
use photondb_protocol::{Answer, Declined, ROOT_GROUP, TableVersion, ViewId, coordinator, encoded};
use photondb_storage::StorageError;
use photondb_table::{ByteForm, PartSummary, TableError};

use crate::blocking::{now, run};
use crate::environment::Lane;
use crate::host::files::GroupFiles;
use crate::host::hosted::Hosted;
use crate::host::keeper::Keeper;
use crate::host::kept::Kept;
use crate::host::logs::SharedLogs;
use crate::host::term::Term;
use crate::message::{Frame, ReadRequest, Recipient, Request};
use crate::peers::Peers;

/// The replicas of this server.
pub(crate) struct Host {
    pub(crate) peers: Arc<Peers>,
    /// Has a folder for each replica.
    pub(crate) folder: PathBuf,
    pub(crate) keepers: RwLock<BTreeMap<GroupId, Arc<Keeper>>>,
    pub(crate) kept: Kept,
    pub(crate) inquiry: Mutex<Inquiry>,
    pub(crate) witness: Mutex<Witness>,
    logs: Arc<SharedLogs>,
    /// Held while a report is made and sent, so that an older one cannot follow it.
    reporting: Mutex<()>,
}

impl Host {
    pub(crate) fn new(peers: &Arc<Peers>, folder: PathBuf) -> Self {
        Self {
            peers: Arc::clone(peers),
            inquiry: Mutex::new(Inquiry::new(peers.own, GroupFiles::list(&folder))),
            witness: Mutex::new(Witness::stored(peers.env.stored_witness().into())),
            folder,
            keepers: RwLock::default(),
            kept: Kept::default(),
            logs: Arc::default(),
            reporting: Mutex::default(),
        }
    }

    pub(crate) fn hosted(&self, group: GroupId) -> Option<Arc<Hosted>> {
        self.keepers.read().get(&group)?.hosted()
    }

    pub(crate) fn all_hosted(&self) -> Vec<Arc<Hosted>> {
        self.keepers.read().values().filter_map(|keeper| keeper.hosted()).collect()
    }

    /// Sends the state of the replicas to all members.
    pub(crate) fn report(&self) {
        let _in_order = self.reporting.lock();
        let all = self.all_hosted();
        self.peers.report(all.iter().map(|hosted| hosted.report()).collect());
        if !self.has_witnesses() || !self.inquiry.lock().is_closed() {
            return;
        }

        let of_groups = all.iter().map(|it| LogEnd::kept(it.store.id, it.epoch, &it.replica.status()));
        let of_root = LogEnd::kept(ROOT_GROUP, 0, &self.peers.env.root_status());
        let ends: Vec<_> = of_groups.chain([of_root]).flatten().collect();
        for server in self.peers.members().into_iter().filter(|server| *server != self.peers.own) {
            self.peers.send(server, Lane::Leadership, Frame::LogEnds(ends.clone()));
        }
    }

    /// Takes the next step of the inquiry, whose verdicts the keepers pass on to their replicas.
    pub(crate) fn inquire(&self) {
        let directory = self.peers.directory();
        self.witness.lock().forget(|group| directory.is_gone(group));

        let root = self.peers.env.root_status();
        let has_witnesses = self.has_witnesses();
        let mut inquiry = self.inquiry.lock();
        let had_verdicts = inquiry.has_verdicts();
        if !has_witnesses {
            inquiry.waive();
        }
        let witnesses = inquiry.step(&root, now());
        let has_new_verdicts = inquiry.has_verdicts() && !had_verdicts;
        drop(inquiry);

        if has_witnesses {
            for witness in witnesses {
                self.peers.send(witness, Lane::Leadership, Frame::Inquire);
            }
        }
        if has_new_verdicts {
            self.peers.wake();
        }
    }

    /// Stores what this server has heard about the logs of the others. Only one thread may call it.
    pub(crate) fn store_witness(&self) {
        let news = self.witness.lock().take_news();
        if let Some(notes) = news {
            self.peers.env.store_witness(&notes);
        }
    }

    fn has_witnesses(&self) -> bool {
        self.peers.directory().state.as_ref().is_some_and(|state| state.is_upgraded())
    }

    /// The replica that answers a read. One that has left its group only continues those that have begun.
    fn reader(&self, group: GroupId, read: &ReadRequest) -> Answer<Arc<Hosted>> {
        let keeper = self.keepers.read().get(&group).cloned().ok_or(Declined::Retry)?;
        let hosted = if read.pinning.is_some() { keeper.hosted() } else { keeper.hosted_or_leaving() };
        hosted.ok_or(Declined::Retry)
    }
}

pub(crate) fn answer(
    host: &Arc<Host>,
    root: &impl Coordinator,
    from: ServerId,
    to: Recipient,
    request: Request,
) -> Answer {
    check_root_term(host, to)?;
    let peers = &host.peers;
    let group = to.group;
    let hosted = || host.hosted(group).ok_or(Declined::Retry);
    let term = || term_of(host, to);
    let view = |number| ViewId { server: from, number };

    let answer = match request {
        Request::Write((table, op)) => reply(term()?.write(peers, table, op)),
        Request::Read(read) => {
            let hosted = host.reader(group, &read)?;
            reply(reads::answer(host, &hosted, from, read, None).map(|it| (it.index, it.result)))
        }
        Request::ReadAt((read, cut, decisions)) => {
            let hosted = host.reader(group, &read)?;
            reply(reads::answer(host, &hosted, from, read, Some((&cut, &decisions))))
        }
        Request::Barrier((number, catalog, request)) => {
            let term = term()?;
            term.catch_up(peers, None, catalog)?;
            reply(run(set_barrier(&*term, view(number), request)))
        }
        Request::Pause(number) => {
            pause(&*term()?, view(number));
            reply(Ok(()))
        }
        Request::Next((stream, budget)) => reply(host.kept.next_page((from, stream, group), budget)),
        Request::Validate((number, only_new)) => {
            let pin = host.kept.pin((from, number, group))?;
            reply(run(validate(
                &*term()?,
                view(number),
                &pin,
                if only_new { Reads::New } else { Reads::All },
            )))
        }
        Request::Commit(commit) => reply(term()?.commit(peers, &host.kept, from, &commit, None).map(drop)),
        Request::Prepare((commit, preparation)) => {
            reply(term()?.commit(peers, &host.kept, from, &commit, Some(preparation)))
        }
        Request::Abort((commit, None)) => reply(run(abort(&*term()?, commit))),
        Request::Abort((_, Some(_))) => Err(TableError::Conflict.into()),
        Request::Apply(decisions) => reply(run(apply(&*term()?, &decisions))),
        Request::Fence((table, id)) => reply(term()?.fence(peers, table, id)),
        Request::Watch(table) => reply(term()?.watch(peers, table)),
        Request::Arrival((table, attempt)) => reply(term()?.arrival(peers, table, attempt)),
        Request::KeepRows(bytes) => {
            let term = term()?;
            hosted()?.replica.stamp_times();
            reply(term.keep_rows(bytes))
        }
        Request::Load(load) => reply(term()?.load(peers, load)),
        Request::Progress((table, index)) => reply(term()?.index_progress(peers, table, index)),
        Request::Join => reply(hosted()?.admit(host, from)),
        Request::Found((epoch, may_be_empty)) => {
            reply(Keeper::of(host, group).found(host, epoch, may_be_empty))
        }
        Request::Outcome(id) => reply(run(coordinator::outcome(root, id))),
    };
    answer.map_err(as_seen_by_sender)
}

/// [`answer`] for a [`Request::Write`], without blocking. `None` if it needs a thread; then it has changed nothing.
pub(crate) async fn answer_short_write(
    host: &Host,
    to: Recipient,
    table: TableVersion,
    op: Bytes,
) -> Answer<Option<PartSummary>> {
    check_root_term(host, to)?;
    term_of(host, to)?.write_as_task(&host.peers, table, op).await.map_err(as_seen_by_sender)
}

fn check_root_term(host: &Host, to: Recipient) -> Answer<()> {
    if to.root_term.is_some_and(|sent| sent < host.peers.env.root_status().last.term) {
        return Err(StorageError::LeadershipLost.into());
    }
    Ok(())
}

fn term_of(host: &Host, to: Recipient) -> Answer<Arc<Term>> {
    let term = host.hosted(to.group).and_then(|hosted| hosted.term());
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

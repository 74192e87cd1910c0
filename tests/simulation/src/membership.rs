//! The operator, who adds and removes servers, and copies of the data for them.

use std::sync::Arc;

use photondb_base::Random;
use photondb_replica::{Replica, Role, Status};
use photondb_storage::{Cut, SimulatedDisk, Snapshot};
use uuid::Uuid;

use crate::rows;
use crate::server::{Server, open};
use crate::world::{Event, World, member};

const PERIOD_US: u64 = 200_000;
const RETRY_US: u64 = 300_000;
/// How long the operator waits until a new server is listed.
const JOIN_US_MAX: u64 = 5_000_000;
/// Maximum time of copying the data.
const COPY_US_MAX: u64 = 3_000_000;

#[derive(Default)]
pub(crate) struct Operator {
    pub(crate) servers_wanted: usize,
    /// The server that is being added, and since when.
    pub(crate) joining: Option<(Uuid, u64)>,
    /// The server that is being removed.
    pub(crate) removing: Option<u64>,
    /// The members with whether they vote, and the end of the leader's log when it first reported them.
    seen: (Vec<(u64, bool)>, u64),
    last_id: u128,
}

/// Copying the data of the leader to another server.
pub(crate) enum Copy {
    Begin { to: u64, epoch: u64 },
    End { to: u64, epoch: u64, from: (u64, u64), snapshot: Arc<dyn Snapshot> },
}

fn votes(status: &Status) -> Vec<(u64, bool)> {
    status.members.by_number.iter().map(|(number, (_, votes))| (*number, *votes)).collect()
}

impl World {
    /// The server that leads in the highest term.
    pub(crate) fn leader(&self) -> Option<u64> {
        let term = |server: &Server| match server.process.as_ref()?.node.role() {
            Role::Leader { term } => Some((term, server.number)),
            _ => None,
        };
        self.servers.values().filter_map(term).max().map(|(_, number)| number)
    }

    /// Whether all servers have applied the same changes.
    pub(crate) fn is_still(&self) -> bool {
        let applied = |server: &Server| server.process.as_ref().map(|process| process.node.status().applied);
        let first = self.servers.values().next().and_then(applied);
        self.is_whole() && self.servers.values().all(|server| applied(server) == first)
    }

    /// Whether all servers are there and vote.
    pub(crate) fn is_whole(&self) -> bool {
        let Some(leader) = self.leader().and_then(|leader| self.servers[&leader].process.as_ref()) else {
            return false;
        };
        let status = leader.node.status();
        let is_ready = |(number, (_, votes)): (&u64, &(_, bool))| {
            let server = self.servers.get(number).filter(|server| !server.is_copying);
            *votes && server.is_some_and(|server| server.process.is_some())
        };
        self.operator.removing.is_none()
            && self.operator.joining.is_none()
            && status.members.by_number.len() == self.operator.servers_wanted
            && status.followers.iter().all(|follower| follower.is_connected)
            && status.members.by_number.iter().all(is_ready)
    }

    /// Whether the cluster survives the loss of a server. The others may lack data.
    pub(crate) fn can_lose_server(&self) -> bool {
        let Some(leader) = self.leader().and_then(|leader| self.servers[&leader].process.as_ref()) else {
            return false;
        };
        let status = leader.node.status();
        // Servers store that a change of the voters is committed with the next entry. Until then, they forget it in a power
        // failure. A real cluster reports a server as ready after such an entry, which registers it.
        let (seen, end) = &self.operator.seen;
        let is_stored = *seen == votes(&status) && status.committed > *end;
        let members = status.members.by_number;
        is_stored
            && self.operator.removing.is_none()
            && self.operator.joining.is_none()
            && members.len() == self.operator.servers_wanted
            && members.values().all(|(_, votes)| *votes)
            && self.servers.values().all(|server| server.has_data && !server.is_restored)
    }

    /// The server that was elected last. It may still have to apply earlier changes.
    fn elected(&self) -> Option<u64> {
        let term = |server: &Server| Some((server.process.as_ref()?.node.elected_term()?, server.number));
        self.servers.values().filter_map(term).max().map(|(_, number)| number)
    }

    pub(crate) fn operate(&mut self) {
        self.after(PERIOD_US, Event::Operator);
        self.finish_restores();
        let Some(leader) = self.leader() else { return };
        let now_us = self.now_us;
        let Some(process) = self.process(leader) else { return };
        let status = process.node.status();
        if self.operator.seen.0 != votes(&status) {
            self.operator.seen = (votes(&status), status.last.index);
        }
        let members = status.members.by_number;
        let unknown = members.keys().copied().find(|number| !self.servers.contains_key(number));
        let Some(process) = self.servers.get_mut(&leader).and_then(|server| server.process.as_mut()) else {
            return;
        };
        let (wanted, removing) = (self.operator.servers_wanted, self.operator.removing);
        if let Some(number) = removing {
            if !members.contains_key(&number) {
                self.crash(number, Cut::KeepAll);
                self.servers.remove(&number);
                self.operator.removing = None;
            } else if number == leader {
                process.node.resign();
            } else {
                process.node.remove(number);
            }
        } else if let Some((id, asked_us)) = self.operator.joining {
            let joined = members.iter().find(|(_, (member, _))| member.id == id).map(|(number, _)| *number);
            if let Some(number) = joined {
                self.operator.joining = None;
                self.trace.note(now_us, &[20, number], || format!("{number} joins"));
                self.servers.insert(number, Server::new(number, &self.random, self.run.mistake));
                self.begin_copy(number);
            } else if now_us - asked_us > JOIN_US_MAX {
                self.operator.joining = None;
            }
        } else if unknown.is_some() {
            // Its request was only carried out after the operator had given up.
            self.operator.removing = unknown;
        } else if members.len() < wanted {
            self.operator.last_id += 1;
            let id = Uuid::from_u128(100 + self.operator.last_id);
            process.node.add(&member(id));
            self.operator.joining = Some((id, now_us));
        }
    }

    pub(crate) fn begin_copy(&mut self, to: u64) {
        let Some(server) = self.servers.get_mut(&to).filter(|server| !server.is_copying) else { return };
        server.is_copying = true;
        let epoch = server.epoch;
        self.after(1000, Event::Copy(Copy::Begin { to, epoch }));
    }

    pub(crate) fn copy(&mut self, copy: Copy) -> Result<(), String> {
        let (to, epoch) = match &copy {
            Copy::Begin { to, epoch } | Copy::End { to, epoch, .. } => (*to, *epoch),
        };
        let Some(server) = self.servers.get(&to).filter(|server| server.epoch == epoch) else {
            return Ok(());
        };
        let is_full = server.is_full;
        let is_connected =
            |from: u64| self.network.is_open(from, to) && self.network.is_open(to, from) && !is_full;
        match copy {
            Copy::Begin { .. } if self.elected() == Some(to) => {
                // It has received all changes after all. A real server gives up, because no other one leads.
                if let Some(server) = self.servers.get_mut(&to) {
                    server.is_copying = false;
                }
                Ok(())
            }
            Copy::Begin { .. } => {
                let from = self.elected().filter(|leader| *leader != to && is_connected(*leader));
                let source = from.and_then(|from| self.servers.get(&from));
                let Some((source, process)) =
                    source.and_then(|source| Some((source, source.process.as_ref()?)))
                else {
                    self.after(RETRY_US, Event::Copy(Copy::Begin { to, epoch }));
                    return Ok(());
                };
                let (from, snapshot) = ((source.number, source.epoch), process.engine.snapshot());
                self.after(
                    20_000 + self.random.below(COPY_US_MAX),
                    Event::Copy(Copy::End { to, epoch, from, snapshot }),
                );
                Ok(())
            }
            Copy::End { from, snapshot, .. } => {
                let is_there = self.servers.get(&from.0).is_some_and(|source| source.epoch == from.1);
                let is_complete = is_there && is_connected(from.0);
                if let Some(process) = self.process(from.0).filter(|_| is_there) {
                    process.node.copied(to, is_complete);
                    self.advance(from.0)?;
                }
                if !is_complete {
                    self.after(RETRY_US, Event::Copy(Copy::Begin { to, epoch }));
                    return Ok(());
                }
                self.install(to, snapshot.as_ref()).map_err(|error| format!("copying to {to}: {error}"))
            }
        }
    }

    /// Restarts a server with a copy, unless it has newer data.
    fn install(&mut self, to: u64, snapshot: &dyn Snapshot) -> Result<(), photondb_replica::ReplicaError> {
        let disk = SimulatedDisk::new();
        let copy = open(&disk, &self.clock)?;
        rows::copy(snapshot, copy.as_ref())?;
        let copied = Replica::applied_in(copy.as_ref())?;
        drop(copy);
        let own = match self.process(to) {
            Some(process) => Replica::applied_in(process.engine.as_ref())?,
            None => 0,
        };
        self.trace.note(self.now_us, &[21, to, copied, own], || {
            format!("{to} has copied the data up to {copied}, its own goes up to {own}")
        });
        self.crash(to, Cut::KeepAll);
        if let Some(server) = self.servers.get_mut(&to) {
            server.is_copying = false;
            if copied > own {
                self.copies += 1;
                (server.data, server.has_data) = (disk, true);
                server.set_full(server.is_full);
            }
        }
        self.start(to);
        Ok(())
    }
}

//! Starting a server from an older snapshot of its disks, or without its log.
//!
//! No algorithm keeps a write whose only other copy is lost before the server has noticed what it lacks. So the server is
//! only restored when all others have everything that it had.

use photondb_base::Random;
use photondb_replica::{Members, Role, Status};
use photondb_storage::{Cut, SimulatedDisk};

use crate::server::Server;
use crate::world::{Event, World};

/// How long the server is down before it starts again.
const DOWNTIME_US: u64 = 150_000;

/// A snapshot of a server's disks, which it is going to start from.
pub(crate) struct Restore {
    server: u64,
    members: Members,
    data: SimulatedDisk,
    log: SimulatedDisk,
    /// Once it has stopped: its epoch, and the index of its last entry.
    stopped: Option<(u64, u64)>,
}

fn status(server: &Server) -> Option<Status> {
    Some(server.process.as_ref()?.node.status())
}

impl World {
    /// Takes a snapshot of a server, and restores it after a time.
    pub(crate) fn begin_restore(&mut self, number: u64, time_us: u64) {
        let Some(server) = self.servers.get(&number).filter(|_| self.can_lose_server()) else { return };
        let Some(Status { members, .. }) = status(server) else { return };
        let [data, log] = [&server.data, &server.log].map(|disk| disk.after_cut(Cut::KeepAll, 0));
        let restore = Restore { server: number, members, data, log, stopped: None };
        self.after(time_us / 4, Event::Restore(Box::new(restore)));
    }

    pub(crate) fn continue_restore(&mut self, mut restore: Box<Restore>) {
        let number = restore.server;
        if let Some((epoch, last)) = restore.stopped {
            if self.servers.get(&number).is_some_and(|server| server.epoch == epoch) {
                self.replace_disks(*restore, last);
                self.start(number);
            }
            return;
        }
        let term =
            self.leader().and_then(|leader| status(&self.servers[&leader])).map(|leader| leader.last.term);
        let own = self.servers.get(&number).and_then(status).filter(|_| self.can_lose_server());
        // It has given no vote in an election that is still open.
        if let Some(own) = own.filter(|own| own.role != Role::Unknown && Some(own.last.term) == term) {
            self.crash(number, Cut::KeepAll);
            restore.stopped = Some((self.servers[&number].epoch, own.last.index));
            self.after(DOWNTIME_US, Event::Restore(restore));
        }
    }

    fn replace_disks(&mut self, restore: Restore, last: u64) {
        let Restore { server: number, members, data, log, .. } = restore;
        let has_all = |other: &Server| {
            status(other).is_some_and(|other| other.applied >= last && other.members == members)
        };
        let is_safe = self.can_lose_server()
            && self.servers.values().filter(|other| other.number != number).all(has_all);
        let Some(server) = self.servers.get_mut(&number).filter(|_| is_safe) else { return };
        let parts = self.random.below(5);
        match parts {
            0 => server.data = data,
            1 => server.log = log,
            2 => server.log = SimulatedDisk::new(),
            _ => (server.data, server.log) = (data, log),
        }
        server.set_full(server.is_full);
        server.is_restored = true;
        self.restores += 1;
        self.trace.note(self.now_us, &[33, number, parts], || format!("{number} is restored (kind {parts})"));
    }

    /// Notes which restored servers have caught up.
    pub(crate) fn finish_restores(&mut self) {
        let Some(leader) = self.leader().and_then(|leader| status(&self.servers[&leader])) else { return };
        for server in self.servers.values_mut() {
            let has_caught_up = |own: Status| !own.has_forgotten && own.applied >= leader.applied;
            server.is_restored &= !status(server).is_some_and(has_caught_up);
        }
    }
}

//! An administrator who splits, merges and moves shards, and adds, removes and repairs servers.

use std::collections::BTreeSet;

use bytes::Bytes;
use photondb_base::Random;
use photondb_sharding::{Removal, rescue_documents};
use photondb_storage::{Batch, Cut, SimulatedDisk};
use photondb_table::Shard;

use super::server::Server;
use super::{KEYS, Outcome, World, key};
use crate::rows;
use crate::server::open;

const SERVERS_MAX: usize = 5;
const SHARDS_MAX: u64 = 5;

impl World {
    pub(super) fn administer(&mut self) -> Outcome {
        if let Some(leaving) = self.leaving {
            return self.continue_removal(leaving);
        }
        match self.random.below(40) {
            0..4 => self.reconfigure(),
            4..6 if self.servers.len() < SERVERS_MAX => self.add_server()?,
            6 if self.servers.len() > 1 => self.leaving = Some(self.any_server()),
            7 if self.is_likely(30) && self.wires.cut_off.lock().is_empty() => self.repair()?,
            8..14 => self.undo_reconfiguration(),
            _ => {}
        }
        Ok(())
    }

    /// Chooses new bounds and replicas.
    fn reconfigure(&mut self) {
        let starts = (0..self.random.below(SHARDS_MAX)).map(|_| key(self.random.below(KEYS)));
        let starts: BTreeSet<Bytes> = starts.chain([Bytes::new()]).collect();
        let copies = if starts.len() == 1 { 0 } else { 1 + self.random.below(2) };
        let replicas =
            || (0..copies).map(|_| self.any_server()).collect::<BTreeSet<_>>().into_iter().collect();
        let shards = starts.into_iter().map(|start| Shard { start, replicas: replicas() }).collect();
        self.earlier_shards = std::mem::replace(&mut self.map.shards, shards);
        self.commit_map();
    }

    /// Returns to the shards before the last change, so that outdated reports can look like current ones.
    fn undo_reconfiguration(&mut self) {
        let mut replicas = self.earlier_shards.iter().flat_map(|shard| &shard.replicas);
        if replicas.all(|server| self.servers.contains_key(server)) {
            std::mem::swap(&mut self.earlier_shards, &mut self.map.shards);
            self.commit_map();
        }
    }

    pub(super) fn commit_map(&mut self) {
        let mut batch = Batch::new();
        self.map.put(&mut batch);
        self.commit(batch);
    }

    /// Gives a server the replicas of others. Returns whether there were any.
    fn move_replicas(&mut self, is_gone: impl Fn(u128) -> bool, to: u128) -> bool {
        let old = self.map.clone();
        for shard in &mut self.map.shards {
            let replicas = shard.replicas.iter().map(|server| if is_gone(*server) { to } else { *server });
            shard.replicas = replicas.collect::<BTreeSet<_>>().into_iter().collect();
        }
        let has_moved = self.map != old;
        if has_moved {
            self.commit_map();
        }
        has_moved
    }

    /// A connected server, after it has applied all changes.
    fn leader(&self, except: Option<u128>) -> Result<Option<&Server>, Box<dyn std::error::Error>> {
        let id = self.any_server();
        if Some(id) == except || self.wires.cut_off.lock().contains(&id) {
            return Ok(None);
        }
        let leader = &self.servers[&id];
        self.log[leader.index()? as usize..].iter().try_for_each(|batch| leader.apply(batch))?;
        Ok(Some(leader))
    }

    pub(super) fn start(&mut self, id: u128, disk: SimulatedDisk) -> Outcome {
        self.servers.insert(id, Server::start(id, disk, &self.clock, &self.wires)?);
        Ok(())
    }

    pub(super) fn add_server(&mut self) -> Outcome {
        self.last_id += 1;
        match self.servers.is_empty() {
            true => self.start(self.last_id, SimulatedDisk::new()),
            false => self.copy_to(self.last_id),
        }
    }

    /// Starts a new or an existing server with a copy of the leader's data.
    pub(super) fn copy_to(&mut self, id: u128) -> Outcome {
        let Some(leader) = self.leader(Some(id))? else { return Ok(()) };
        let disk = SimulatedDisk::new();
        let copy = open(&disk, &self.clock)?;
        rows::copy(leader.snapshot().as_ref(), copy.as_ref())?;
        // A server without space for both removes its old data first, if it may.
        let is_needed = |old: &Server| self.random.below(2) == 0 || !old.sharding.is_redundant();
        if let Some(old) = self.servers.remove(&id).filter(is_needed) {
            let old = open(&old.disk.after_cut(Cut::DropUnsynced, self.random.next_u64()), &self.clock)?;
            rescue_documents(old.snapshot().as_ref(), copy.as_ref())?;
            self.summary.copies += 1;
        }
        drop(copy);
        self.start(id, disk.after_cut(Cut::DropUnsynced, self.random.next_u64()))
    }

    /// Does what a leader does while a removal is requested.
    fn continue_removal(&mut self, leaving: u128) -> Outcome {
        let Some(leader) = self.leader(Some(leaving))? else { return Ok(()) };
        let (removal, successor) = (leader.sharding.removal(&[leaving])?, leader.id);
        if matches!(removal, Removal::Needed(_)) {
            self.leaving = None;
        } else if !self.move_replicas(|server| server == leaving, successor) && removal == Removal::Safe {
            self.remove(|server| server == leaving);
            self.summary.removals += 1;
        }
        Ok(())
    }

    /// Lets a server continue alone, after it has gathered what the others have.
    fn repair(&mut self) -> Outcome {
        // All servers must have reported lately.
        for _ in 0..2 {
            self.servers.values().try_for_each(|server| server.sharding.report())?;
            self.wires.deliver(|| super::network::Fate::Delivered);
        }
        let Some(survivor) = self.leader(None)? else { return Ok(()) };
        let (id, sharding) = (survivor.id, std::sync::Arc::clone(&survivor.sharding));
        if self.has_failures && self.is_likely(90) {
            self.wires.cut_off.lock().insert(self.any_server());
        }
        if let Err(error) = sharding.gather_documents() {
            self.summary.failed_repairs += 1;
            return if self.wires.cut_off.lock().is_empty() { Err(error.into()) } else { Ok(()) };
        }
        self.remove(|server| server != id);
        self.move_replicas(|server| server != id, id);
        self.summary.repairs += 1;
        Ok(())
    }

    /// Removes servers with their disks.
    fn remove(&mut self, is_gone: impl Fn(u128) -> bool) {
        self.leaving = None;
        self.servers.retain(|id, _| !is_gone(*id));
        self.wires.members.lock().retain(|id, _| !is_gone(*id));
        self.wires.cut_off.lock().retain(|id| !is_gone(*id));
        self.servers.values_mut().for_each(|server| server.stale_before = self.log.len() as u64);
    }
}

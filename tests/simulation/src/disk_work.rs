//! What the servers do with their disks: storing the Raft log, and applying changes.

use photondb_base::Random;
use photondb_replica::ReplicaError;
use photondb_storage::StorageError;

use crate::rows;
use crate::world::{Event, RETRY_US, SYNC_US, World};

impl World {
    pub(crate) fn begin_disk_work(&mut self, number: u64) {
        let Some(server) = self.servers.get_mut(&number) else { return };
        let epoch = server.epoch;
        let Some(process) = &mut server.process else { return };
        let is_write_due = process.saving.is_empty() && !process.saves.is_empty();
        if is_write_due {
            process.saving = process.saves.drain(..).collect();
        }
        let is_apply_due = !process.is_applying && !process.to_apply.is_empty();
        process.is_applying |= is_apply_due;
        if is_write_due {
            self.after(20 + self.random.below(100), Event::Write { server: number, epoch });
        }
        if is_apply_due {
            self.after(10 + self.random.below(300), Event::Apply { server: number, epoch });
        }
    }

    /// Repeats work if the disk was full. `place` is 0 for the Raft log and 1 for the data.
    fn or_later(
        &mut self,
        number: u64,
        place: usize,
        result: Result<(), ReplicaError>,
        again: impl Fn(u64) -> Event,
    ) -> Result<bool, ReplicaError> {
        let Some(server) = self.servers.get_mut(&number) else { return Ok(false) };
        let epoch = server.epoch;
        let Some(process) = &mut server.process else { return Ok(false) };
        let is_full = match result {
            Ok(()) => false,
            Err(ReplicaError::Storage(StorageError::Full { .. })) => true,
            Err(error) => return Err(error),
        };
        if std::mem::replace(&mut process.full[place], is_full) != is_full {
            process.node.set_full(process.full.contains(&true));
        }
        if is_full {
            self.after(RETRY_US, again(epoch));
        }
        Ok(!is_full)
    }

    pub(crate) fn write(&mut self, number: u64) -> Result<(), ReplicaError> {
        let Some(process) = self.process(number) else { return Ok(()) };
        let mut write = || -> Result<(), ReplicaError> {
            for save in &process.saving {
                process.sync_to = save.write(process.log.as_ref())?;
            }
            Ok(())
        };
        let result = write();
        if self.or_later(number, 0, result, |epoch| Event::Write { server: number, epoch })? {
            let epoch = self.servers[&number].epoch;
            self.after(100 + self.random.below(2000), Event::Sync { server: number, epoch });
        }
        Ok(())
    }

    pub(crate) fn sync(&mut self, number: u64) -> Result<(), ReplicaError> {
        let Some(process) = self.process(number) else { return Ok(()) };
        let result = process.log.wait_durable(process.sync_to).map_err(ReplicaError::from);
        if !self.or_later(number, 0, result, |epoch| Event::Write { server: number, epoch })? {
            return Ok(());
        }
        let Some(process) = self.process(number) else { return Ok(()) };
        let saved = std::mem::take(&mut process.saving);
        saved.iter().filter_map(|save| save.number).for_each(|number| process.node.saved(number));
        for (to, message) in saved.into_iter().flat_map(|save| save.messages) {
            self.send(number, to, message);
        }
        Ok(())
    }

    pub(crate) fn apply(&mut self, number: u64) -> Result<(), ReplicaError> {
        let Some(process) = self.process(number) else { return Ok(()) };
        let Some(entry) = process.to_apply.front() else {
            process.is_applying = false;
            return Ok(());
        };
        let result = process.applier.apply(entry);
        let (result, applied) = match result {
            Ok(applied) => (Ok(()), Some(applied)),
            Err(error) => (Err(error), None),
        };
        if !self.or_later(number, 1, result, |epoch| Event::Apply { server: number, epoch })? {
            return Ok(());
        }
        let Some((process, applied)) = self.process(number).zip(applied) else { return Ok(()) };
        process.to_apply.pop_front();
        process.unsynced = Some((applied.position, applied.id.index));
        process.is_applying = false;
        let proposal = applied.proposal.and_then(|proposal| process.proposed.remove(&proposal));
        let id = applied.proposal;
        process.node.applied(applied);
        if let Some(proposal) = proposal {
            process.locked.remove(&proposal.lock);
            self.answer(proposal.operation, proposal.list);
        }
        id.into_iter().for_each(|id| self.transaction_applied(number, id));
        self.check_order(number)
    }

    /// Fails if a server has applied a write before a leader that answers reads. Clients of both could see this. They do
    /// not see changes of the members, which the leader announces as soon as they are committed.
    fn check_order(&self, number: u64) -> Result<(), ReplicaError> {
        let Some(own) = &self.servers[&number].process else { return Ok(()) };
        for server in self.servers.values() {
            let Some(leader) = &server.process else { continue };
            if leader.node.lease().until > server.clock(self.now_us)
                && leader.node.status().applied < own.node.status().applied
                && rows::written(leader.engine.snapshot().as_ref())?
                    != rows::written(own.engine.snapshot().as_ref())?
            {
                return Err(ReplicaError::Damaged("it has applied a write before the leader"));
            }
        }
        Ok(())
    }

    pub(crate) fn sync_data(&mut self, number: u64) -> Result<(), ReplicaError> {
        let epoch = self.servers[&number].epoch;
        let Some(process) = self.process(number) else { return Ok(()) };
        if let Some((position, index)) = process.unsynced {
            let result = process.engine.wait_durable(position).map_err(ReplicaError::from);
            if !self.or_later(number, 1, result, |epoch| Event::SyncData { server: number, epoch })? {
                return Ok(());
            }
            if let Some(process) = self.process(number) {
                process.node.applied_durably(index);
                process.unsynced = None;
            }
        }
        self.after(SYNC_US, Event::SyncData { server: number, epoch });
        Ok(())
    }
}

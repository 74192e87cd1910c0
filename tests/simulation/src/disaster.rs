//! Losing all servers but one, which the operator then repairs.

use photondb_base::Random;
use photondb_replica::{LogTrees, Repair, ReplicaError};
use photondb_storage::Cut;

use crate::server::{Server, open};
use crate::world::World;

/// The number of a repaired server is at least this far above all earlier ones.
const NUMBER_GAP: u64 = 1000;

impl World {
    /// Cuts the power of all servers. Only the one with the newest log starts again, as the only member of its cluster.
    /// That log contains every committed change, so no acknowledged write may be lost.
    pub(crate) fn lose_majority(&mut self) -> Result<(), ReplicaError> {
        let numbers: Vec<u64> = self.servers.keys().copied().collect();
        let mut newest = None;
        for number in &numbers {
            self.crash(*number, self.any_cut());
            let Some(server) = self.servers.get_mut(number).filter(|server| server.has_data) else {
                continue;
            };
            server.set_full(false);
            server.start(&self.clock, 0, usize::MAX / 100)?;
            let last = server.process.as_ref().map(|process| process.node.status().last);
            server.crash(Cut::KeepAll, &self.random);
            newest = newest.max(last.map(|last| (last.term, last.index, *number)));
        }
        let Some(mut survivor) = newest.and_then(|(.., number)| self.servers.remove(&number)) else {
            return Ok(());
        };
        let (old_number, new_number) = (survivor.number, numbers.iter().sum::<u64>() + NUMBER_GAP);
        let repair = Repair { old_number, new_number, address: "none:1".to_owned() };
        // The power can fail again, and the repair is then repeated.
        for _ in 0..=self.random.below(3) {
            self.repair(&mut survivor, &repair)?;
        }
        self.trace
            .note(self.now_us, &[32, old_number], || format!("{old_number} is repaired as {new_number}"));
        survivor.number = new_number;
        self.servers = [(new_number, survivor)].into();
        self.begin_again();
        self.start(new_number);
        Ok(())
    }

    fn repair(&self, server: &mut Server, repair: &Repair) -> Result<(), ReplicaError> {
        let (engine, log) = (open(&server.data, &self.clock)?, open(&server.log, &self.clock)?);
        repair.run(&engine, log.as_ref(), LogTrees::ALONE)?;
        drop((engine, log));
        server.crash(self.any_cut(), &self.random);
        Ok(())
    }
}

//! Everything that fails while a cluster runs.

use photondb_base::Random;
use photondb_replica::Priority;
use photondb_storage::Cut;

use crate::world::{Event, World};

/// Maximum pause between two failures.
const PAUSE_US_MAX: u64 = 1_500_000;
/// Maximum duration of a failure.
const FAILURE_US_MAX: u64 = 5_000_000;

/// The kinds of failures. Each run has a selection of them, because some hide the effects of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// A process or a machine stops, and starts again.
    Crash,
    /// All machines lose their power.
    PowerFailure,
    /// The network is divided.
    Partition,
    /// The leader cannot reach any other server.
    IsolatedLeader,
    /// A server reaches another one, but not the other way round.
    OneWay,
    /// Messages are lost.
    Loss,
    /// Messages take long and arrive in another order.
    Delay,
    /// A disk does nothing.
    Stall,
    /// A disk is full.
    Full,
    /// A process is stopped, and continues later.
    Pause,
    /// The leader hands the leadership over.
    Resign,
    /// A server is lost for good and replaced.
    Replace,
    /// All servers but one are lost for good.
    Disaster,
    /// A server starts from an older snapshot of its disks, or without its log.
    Restore,
}

const FAULTS: [Fault; 14] = [
    Fault::Crash,
    Fault::PowerFailure,
    Fault::Partition,
    Fault::IsolatedLeader,
    Fault::OneWay,
    Fault::Loss,
    Fault::Delay,
    Fault::Stall,
    Fault::Full,
    Fault::Pause,
    Fault::Resign,
    Fault::Replace,
    Fault::Disaster,
    Fault::Restore,
];

/// What ends a failure.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cure {
    Connect,
    KeepMessages,
    HurryMessages,
    FreeSpace(u64),
}

impl World {
    pub(crate) fn begin_fault(&mut self) -> Result<(), String> {
        if self.is_peaceful {
            return Ok(());
        }
        self.after(self.random.below(PAUSE_US_MAX), Event::Fault);
        let fault = FAULTS[self.random.below(FAULTS.len() as u64) as usize];
        let is_selected = (self.run.seed >> (fault as u64 % 6)) & 1 == 0;
        if !is_selected {
            return Ok(());
        }
        let all: Vec<u64> = self.servers.keys().copied().collect();
        let any = |world: &Self| all[world.random.below(all.len() as u64) as usize];
        let (victim, other, leader) = (any(self), any(self), self.leader());
        let time_us = self.random.below(FAILURE_US_MAX);
        self.trace.note(self.now_us, &[30, fault as u64, victim, time_us], || {
            format!("{fault:?} at {victim} for {} ms", time_us / 1000)
        });
        match fault {
            Fault::Crash => self.interrupt(victim, time_us),
            Fault::PowerFailure => all.iter().for_each(|number| self.interrupt(*number, time_us)),
            Fault::Partition => {
                let some: Vec<u64> = all.iter().copied().filter(|_| self.random.below(2) == 0).collect();
                self.network.separate(&all, &some);
                self.after(time_us, Event::Cure(Cure::Connect));
            }
            Fault::IsolatedLeader => {
                self.network.separate(&all, &[leader.unwrap_or(victim)]);
                self.after(time_us, Event::Cure(Cure::Connect));
            }
            Fault::OneWay => {
                self.network.cuts.insert((victim, other));
                self.after(time_us, Event::Cure(Cure::Connect));
            }
            Fault::Loss => {
                self.network.loss_percent = self.random.below(40);
                self.after(time_us, Event::Cure(Cure::KeepMessages));
            }
            Fault::Delay => {
                self.network.delay_us_max = [5_000, 100_000, 1_000_000][self.random.below(3) as usize];
                self.after(time_us, Event::Cure(Cure::HurryMessages));
            }
            Fault::Stall | Fault::Full | Fault::Pause => self.hinder(fault, victim, time_us),
            Fault::Resign => {
                if let Some(process) = leader.and_then(|leader| self.process(leader)) {
                    process.node.resign();
                }
            }
            // The operator of such a cluster loses no disks, because there may be a single voter.
            Fault::Replace | Fault::Restore | Fault::Disaster if self.run.seed % 5 == 4 => {
                self.change_priority(victim);
                self.suspend_votes(&all);
            }
            Fault::Replace => {
                if self.can_lose_server() {
                    self.operator.removing = Some(victim);
                    if self.random.below(2) == 0 {
                        self.crash(victim, Cut::DropUnsynced);
                    }
                }
            }
            Fault::Restore => self.begin_restore(victim, time_us),
            Fault::Disaster => self.lose_majority().map_err(|error| format!("the repair fails: {error}"))?,
        }
        Ok(())
    }

    /// Gives a server any priority until its next start.
    fn change_priority(&mut self, number: u64) {
        let priorities = [Priority::Nonvoting, Priority::Nonvoting, Priority::Voter, Priority::Preferred];
        let priority = priorities[self.random.below(priorities.len() as u64) as usize];
        if let Some(process) = self.process(number) {
            process.node.set_priority(priority);
        }
    }

    /// The leader gives up the servers that it does not reach at this moment.
    fn suspend_votes(&mut self, all: &[u64]) {
        if let Some(process) = self.leader().and_then(|leader| self.process(leader)) {
            all.iter().for_each(|number| process.node.suspend_vote(*number));
        }
    }

    /// Chooses what a disk loses when its machine stops.
    pub(crate) fn any_cut(&self) -> Cut {
        [Cut::DropUnsynced, Cut::Prefix, Cut::Reorder, Cut::KeepAll][self.random.below(4) as usize]
    }

    fn interrupt(&mut self, number: u64, time_us: u64) {
        if self.operator.removing == Some(number) {
            return;
        }
        self.crash(number, self.any_cut());
        self.after(time_us, Event::Restart { server: number });
    }

    fn hinder(&mut self, fault: Fault, number: u64, time_us: u64) {
        let until_us = self.now_us + time_us;
        let Some(server) = self.servers.get_mut(&number) else { return };
        match fault {
            Fault::Stall => server.stalled_until = until_us,
            Fault::Pause => server.paused_until = until_us,
            _ => {
                server.set_full(true);
                self.after(time_us, Event::Cure(Cure::FreeSpace(number)));
            }
        }
    }

    pub(crate) fn cure(&mut self, cure: Cure) {
        match cure {
            Cure::Connect => self.network.cuts.clear(),
            Cure::KeepMessages => self.network.loss_percent = 0,
            Cure::HurryMessages => self.network.delay_us_max = 0,
            Cure::FreeSpace(number) => {
                if let Some(server) = self.servers.get_mut(&number) {
                    server.set_full(false);
                }
            }
        }
    }

    /// Ends all failures. Servers that do not run start again by themselves.
    pub(crate) fn end_faults(&mut self) {
        self.is_peaceful = true;
        for cure in [Cure::Connect, Cure::KeepMessages, Cure::HurryMessages] {
            self.cure(cure);
        }
        self.servers.values_mut().for_each(|server| server.set_full(false));
        for process in self.servers.values_mut().filter_map(|server| server.process.as_mut()) {
            process.node.set_priority(Priority::Voter);
        }
        self.trace.note(self.now_us, &[31], || "all failures end".to_owned());
    }
}

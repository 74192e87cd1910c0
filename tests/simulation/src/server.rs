//! A simulated server: its disks, and what its process has in memory.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{ManualClock, Random, SeededRandom};
use photondb_replica::{Applier, Committed, Node, NodeOptions, ReplicaError, Save, Verdict};
use photondb_storage::{Cut, DiskEngine, Engine, LogPosition, OpenOptions, SimulatedDisk, StorageError};

use crate::world::Mistake;

/// Speeds of clocks differ by this much at most, in millionths.
const DRIFT_MAX: u64 = 80_000;

/// A server. It keeps its number and its disks while its process runs, crashes and starts again.
pub(crate) struct Server {
    pub(crate) number: u64,
    pub(crate) data: SimulatedDisk,
    pub(crate) log: SimulatedDisk,
    ignores_syncs: bool,
    pub(crate) process: Option<Process>,
    /// Incremented whenever the process starts or ends. Events of earlier processes are ignored.
    pub(crate) epoch: u64,
    /// Until when the process does nothing.
    pub(crate) paused_until: u64,
    /// Until when the disks do nothing.
    pub(crate) stalled_until: u64,
    pub(crate) is_full: bool,
    /// Whether it has ever had a complete copy of the data.
    pub(crate) has_data: bool,
    /// Whether it copies the data of another server.
    pub(crate) is_copying: bool,
    /// Whether it was restored from a snapshot, and has not caught up since.
    pub(crate) is_restored: bool,
    /// The verdict with which its node starts.
    pub(crate) verdict: Verdict,
    /// Microseconds of its clock in a second.
    speed: u64,
}

/// The memory of a running server.
pub(crate) struct Process {
    pub(crate) node: Node,
    pub(crate) applier: Applier,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) log: Arc<dyn Engine>,
    pub(crate) saves: VecDeque<Save>,
    /// The saves that are under way, and the position up to which the log must be synced.
    pub(crate) saving: Vec<Save>,
    pub(crate) sync_to: LogPosition,
    pub(crate) to_apply: VecDeque<Committed>,
    pub(crate) is_applying: bool,
    /// The last applied entry that may not be durable.
    pub(crate) unsynced: Option<(LogPosition, u64)>,
    /// Whether the disk was full when the log was last written, and the data.
    pub(crate) full: [bool; 2],
    /// The rows that are being changed, with the term of the change.
    pub(crate) locked: BTreeSet<(u64, u64)>,
    /// The operations whose batches were proposed.
    pub(crate) proposed: BTreeMap<[u8; 16], Proposal>,
    /// Reads whose result is sent when the leadership is confirmed.
    pub(crate) confirming: Vec<(u64, usize, Vec<u64>)>,
}

/// A proposed write.
#[derive(Clone, Debug)]
pub(crate) struct Proposal {
    pub(crate) operation: usize,
    pub(crate) lock: (u64, u64),
    pub(crate) list: Vec<u64>,
}

impl Server {
    pub(crate) fn new(number: u64, random: &SeededRandom, mistake: Option<Mistake>) -> Self {
        Self {
            number,
            data: SimulatedDisk::new(),
            log: SimulatedDisk::new(),
            ignores_syncs: mistake == Some(Mistake::IgnoreSyncs),
            process: None,
            epoch: 0,
            paused_until: 0,
            stalled_until: 0,
            is_full: false,
            has_data: false,
            is_copying: false,
            is_restored: false,
            verdict: Verdict::Intact,
            speed: 1_000_000 - DRIFT_MAX + random.below(2 * DRIFT_MAX),
        }
    }

    /// The time of this server's clock.
    pub(crate) fn clock(&self, now_us: u64) -> Duration {
        Duration::from_micros(now_us * self.speed / 1_000_000)
    }

    /// How long a time of this server's clock takes.
    pub(crate) fn duration_us(&self, time: Duration) -> u64 {
        time.as_micros() as u64 * 1_000_000 / self.speed
    }

    /// Starts the process.
    pub(crate) fn start(
        &mut self,
        clock: &Arc<ManualClock>,
        seed: u64,
        log_bytes_max: usize,
    ) -> Result<(), ReplicaError> {
        let engine = open(&self.data, clock)?;
        let log = open(&self.log, clock)?;
        let options = NodeOptions {
            log_bytes_max,
            spare_log_bytes_max: log_bytes_max / 2,
            log_bytes_during_copy_max: log_bytes_max * 20,
            verdict: self.verdict,
            ..NodeOptions::new(self.number, seed)
        };
        self.process = Some(Process {
            node: Node::open(options, engine.as_ref(), log.as_ref())?,
            applier: Applier::open(Arc::clone(&engine))?,
            engine,
            log,
            saves: VecDeque::new(),
            saving: Vec::new(),
            sync_to: LogPosition::default(),
            to_apply: VecDeque::new(),
            is_applying: false,
            unsynced: None,
            full: [false; 2],
            locked: BTreeSet::new(),
            proposed: BTreeMap::new(),
            confirming: Vec::new(),
        });
        self.epoch += 1;
        Ok(())
    }

    /// Ends the process. Depending on `cut`, its disks lose what was not synced.
    pub(crate) fn crash(&mut self, cut: Cut, random: &SeededRandom) -> Option<Process> {
        self.epoch += 1;
        self.is_copying = false;
        for disk in [&mut self.data, &mut self.log] {
            *disk = disk.after_cut(cut, random.next_u64());
            disk.set_ignore_syncs(self.ignores_syncs);
        }
        self.set_full(self.is_full);
        self.process.take()
    }

    /// Sets whether files can no longer grow.
    pub(crate) fn set_full(&mut self, is_full: bool) {
        self.is_full = is_full;
        for disk in [&self.data, &self.log] {
            disk.set_capacity(is_full.then(|| disk.bytes_used()));
        }
    }
}

/// Opens an engine with small limits, so that little work reaches all of them.
pub(crate) fn open(disk: &SimulatedDisk, clock: &Arc<ManualClock>) -> Result<Arc<dyn Engine>, StorageError> {
    let options = OpenOptions {
        clock: Arc::clone(clock) as _,
        cache_bytes_max: 512 * 1024,
        wal_segment_bytes: 40_000,
        checkpoint_log_bytes: 90_000,
        log_keep_bytes: 0,
        compact_lost_bytes: 0,
        background: false,
        scrub_bytes_per_second: 0,
        ..OpenOptions::new(Arc::new(disk.clone()))
    };
    Ok(Arc::new(DiskEngine::open(options)?))
}

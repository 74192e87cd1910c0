//! Processor time and memory of the servers.

use std::ops::RangeInclusive;
use std::time::Duration;

/// One or more processes on this machine.
#[derive(Clone, Debug)]
pub struct Processes(Vec<u32>);

/// Unit of processor time in Linux.
const TICK: Duration = Duration::from_millis(10);
/// Positions of fields in `/proc/<id>/stat`, counted after the process name.
const PARENT: usize = 1;
const USER_TIME: usize = 11;
const SYSTEM_TIME: usize = 12;
const CHILDREN_SYSTEM_TIME: usize = 14;

impl Processes {
    pub fn new(ids: Vec<u32>) -> Option<Self> {
        (!ids.is_empty()).then_some(Self(ids))
    }

    /// Returns the processor time of all processes so far, in user and in kernel mode.
    pub fn cpu_time(&self) -> Option<Duration> {
        self.0.iter().copied().map(cpu_time).sum()
    }

    /// Returns the resident memory of all processes in bytes.
    pub fn resident_bytes(&self) -> Option<u64> {
        self.0.iter().copied().map(resident_bytes).sum()
    }
}

fn cpu_time(id: u32) -> Option<Duration> {
    sum_of_times(id, USER_TIME..=SYSTEM_TIME)
}

/// The processor time of a process and of its children, whether they are running or have ended.
pub fn cpu_time_with_children(id: u32) -> Option<Duration> {
    let ids =
        std::fs::read_dir("/proc").ok()?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let children = ids.filter(|other| status_fields(*other, PARENT..=PARENT) == Some(vec![id]));
    Some(sum_of_times(id, USER_TIME..=CHILDREN_SYSTEM_TIME)? + children.filter_map(cpu_time).sum())
}

fn sum_of_times(id: u32, positions: RangeInclusive<usize>) -> Option<Duration> {
    Some(TICK * status_fields(id, positions)?.iter().sum::<u32>())
}

fn status_fields(id: u32, positions: RangeInclusive<usize>) -> Option<Vec<u32>> {
    let text = std::fs::read_to_string(format!("/proc/{id}/stat")).ok()?;
    let fields: Vec<&str> = text.rsplit_once(") ")?.1.split(' ').collect();
    fields.get(positions)?.iter().map(|field| field.parse().ok()).collect()
}

fn resident_bytes(id: u32) -> Option<u64> {
    let text = std::fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes * 1024)
}

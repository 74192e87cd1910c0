//! Servers that start from old snapshots of their disks. The others keep running, or restart with them.
//!
//! A group whose majority was restored must refuse to elect a leader. There are no repairs here, so its newest files are put back.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_storage::{Cut, SimulatedDisk};

use super::clients;
use super::healing::wait_until_settled;
use super::world::{GROUPS, SERVERS, World};

/// Enough for several reports of each server, and for the witnesses to store them.
const REPORT_TIME: Duration = Duration::from_millis(2500);
/// The groups are watched for so many periods, which is enough for several elections.
const CHECKS: u32 = 120;
const CHECK_PERIOD: Duration = Duration::from_millis(50);

/// The data and the log of each replica of one or two servers.
pub(super) struct Snapshots {
    servers: Vec<u64>,
    disks: BTreeMap<(u64, GroupId), [SimulatedDisk; 2]>,
}

impl Snapshots {
    pub(super) fn of_some_servers(world: &World) -> Self {
        let mut servers = vec![world.choose(&SERVERS), world.choose(&SERVERS)];
        servers.dedup();
        Self::of(world, servers)
    }

    fn of(world: &World, servers: Vec<u64>) -> Self {
        let mut disks = BTreeMap::new();
        for (key, own) in world.disks.borrow().iter().filter(|((server, _), _)| servers.contains(server)) {
            disks.insert(*key, [&own.data, &own.log].map(|disk| disk.after_cut(Cut::KeepAll, 0)));
        }
        Self { servers, disks }
    }

    /// Restarts the servers with these disks.
    async fn restart(self, world: &Rc<World>) -> Result<(), String> {
        let stopped = if world.one_in(2) { SERVERS.to_vec() } else { self.servers.clone() };
        for server in &stopped {
            world.crash(*server);
        }
        world.notes.borrow_mut().retain(|server, _| !self.servers.contains(server));
        for (key, own) in world.disks.borrow_mut().iter_mut() {
            if let Some([data, log]) = self.disks.get(key).cloned() {
                (own.data, own.log, own.is_restored) = (data, log, true);
                own.set_full(false);
            }
        }

        world.sleep_up_to(Duration::from_secs(4)).await;
        stopped.into_iter().try_for_each(|server| world.start(server)).map_err(|error| error.to_string())
    }
}

pub(super) async fn run(world: &Rc<World>, old: Snapshots) -> Result<(), String> {
    // The root has no inquiry, and only survives this if the other servers have all its entries.
    wait_until_settled(world).await?;
    world.executor.sleep(REPORT_TIME).await;
    wait_until_settled(world).await?;

    let applied = |group| world.replicas(group).iter().map(|replica| replica.store.newest().index).max();
    let acknowledged = GROUPS.map(|group| (group, applied(group).unwrap_or(0)));
    let mut newest = Snapshots::of(world, old.servers.clone());
    world.note(old.servers[0], format_args!("the servers {:?} are restored", old.servers));
    world.summary.borrow_mut().restores += 1;
    old.restart(world).await?;

    clients::begin_burst(world);
    for _ in 0..CHECKS {
        acknowledged.iter().try_for_each(|(group, index)| check_leaders(world, *group, *index))?;
        world.executor.sleep(CHECK_PERIOD).await;
    }

    let is_halted = |group: &GroupId| {
        let replicas = world.replicas(*group);
        2 * replicas.iter().filter(|replica| replica.status().has_forgotten).count() > replicas.len()
    };
    let halted: Vec<_> = GROUPS.into_iter().filter(is_halted).collect();
    if halted.is_empty() {
        return Ok(());
    }
    world.summary.borrow_mut().halted_groups += halted.len() as u64;
    newest.disks.retain(|(_, group), _| halted.contains(group));
    newest.restart(world).await
}

fn check_leaders(world: &World, group: GroupId, acknowledged: u64) -> Result<(), String> {
    for replica in world.replicas(group) {
        if replica.leading_term().is_some() && replica.store.newest().index < acknowledged {
            let server = replica.host.number;
            return Err(format!("server {server} leads group {group} without acknowledged entries"));
        }
    }
    Ok(())
}

//! Everything that fails. Each failure ends by itself.

use std::rc::Rc;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_protocol::leader::Leader;
use photondb_replica::Node;
use photondb_storage::{Batch, TreeId};

use super::world::{MEMBERS, SERVERS, World};

const BALLAST: TreeId = TreeId(22);
/// More than a segment of an engine's log.
const BALLAST_BYTES: usize = 45_000;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Crash,
    /// All servers crash.
    PowerFailure,
    /// One or two servers are separated from the others.
    Partition,
    /// A server reaches another one, but not the other way round.
    OneWay,
    Loss,
    Delay,
    /// A process is stopped, and continues later.
    Pause,
    /// The disks of one server, or of all, are full.
    Full,
    /// A leader hands the leadership over.
    Resign,
    /// The time of day jumps at a server.
    Skew,
}

/// The failures of a run. It has only some kinds, because they hide the effects of each other.
pub(super) fn selection(world: &World) -> Vec<Fault> {
    use Fault::{Crash, Delay, Full, Loss, OneWay, Partition, Pause, PowerFailure, Resign, Skew};
    let all = [
        Crash,
        Crash,
        PowerFailure,
        Partition,
        Partition,
        OneWay,
        Loss,
        Delay,
        Pause,
        Pause,
        Full,
        Resign,
        Skew,
    ];
    (0..world.below(6)).map(|_| world.choose(&all)).collect()
}

/// Lets something fail soon, while the clients that begin now are at work.
pub(super) fn begin(world: &Rc<World>, fault: Fault) {
    let activity = Rc::clone(&world.activity);
    world.spawn(async move |world| {
        world.sleep_up_to(Duration::from_millis(world.choose(&[30, 200]))).await;
        run(&world, fault).await;
        drop(activity);
    });
}

async fn run(world: &Rc<World>, fault: Fault) {
    let leader = world.leader(GroupId(world.below(MEMBERS.len() as u64)));
    let other = world.choose(&SERVERS);
    let victim = match &leader {
        Some(term) if !world.one_in(4) => term.host.number,
        _ => world.choose(&SERVERS),
    };

    let time = Duration::from_millis(world.below(world.choose(&[500, 3000, 3000, 8000])));
    let until_over = world.executor.sleep(time);
    world.note(victim, format_args!("{fault:?} for {time:?}"));

    match fault {
        Fault::Crash => interrupt(world, &[victim], time).await,
        Fault::PowerFailure => interrupt(world, &SERVERS, time / 10).await,
        Fault::Partition => {
            world.network.borrow_mut().separate(&SERVERS, &[victim, world.choose(&[victim, other])]);
            until_over.await;
            world.network.borrow_mut().cuts.clear();
        }
        Fault::OneWay => {
            let cut = world.choose(&[(victim, other), (other, victim)]);
            world.network.borrow_mut().cuts.insert(cut);
            until_over.await;
            world.network.borrow_mut().cuts.remove(&cut);
        }
        Fault::Loss => {
            world.network.borrow_mut().loss_percent = world.below(25);
            until_over.await;
            world.network.borrow_mut().loss_percent = 0;
        }
        Fault::Delay => {
            world.network.borrow_mut().delay_us_max = world.choose(&[10_000, 100_000, 700_000]);
            until_over.await;
            world.network.borrow_mut().delay_us_max = 0;
        }
        Fault::Pause => {
            world.executor.pause(victim);
            until_over.await;
            world.executor.resume(victim);
        }
        Fault::Full => {
            let servers = if world.one_in(3) { SERVERS.to_vec() } else { vec![victim] };
            servers.iter().for_each(|server| world.change_disks(*server, |disks| disks.set_full(true)));
            (0..MEMBERS.len() as u64).for_each(|group| log_ballast(world, GroupId(group)));
            until_over.await;
            servers.iter().for_each(|server| world.change_disks(*server, |disks| disks.set_full(false)));
        }
        Fault::Resign => {
            if let Some(term) = leader {
                Rc::clone(&term.host).spawn(async move { term.replica.drive(Node::resign) });
            }
        }
        Fault::Skew => {
            if let Some(host) = world.host(victim) {
                host.skew_us.set(world.below(60_000_000));
            }
        }
    }
}

/// Uses up the space that the files of a group already have. The small rows would rarely do that.
fn log_ballast(world: &World, group: GroupId) {
    let Some(term) = world.leader(group) else { return };
    let mut batch = Batch::new();
    batch.put(BALLAST, "ballast", vec![7; BALLAST_BYTES]);

    let host = Rc::clone(&term.host);
    let log = async move { term.log(&[], batch, None).await.map(drop) };
    host.begin("a large write", Duration::from_millis(50), Box::pin(log));
}

async fn interrupt(world: &Rc<World>, servers: &[u64], time: Duration) {
    let crashed: Vec<_> = servers.iter().copied().filter(|server| world.crash(*server)).collect();
    world.executor.sleep(time).await;

    for server in crashed {
        // An engine needs space to recover.
        world.change_disks(server, |disks| disks.set_full(false));
        if let Err(error) = world.start(server) {
            world.fail(format!("server {server} does not start: {error}"));
        }
    }
}

//! Nodes that return far behind, or with less than they have acknowledged.

use photondb_replica::Role;
use photondb_replica::{Node, NodeOptions, ReplicaError, Verdict};

use crate::nodes::{Cluster, Disks, LONG, empty};

#[test]
fn restored_followers_catch_up() {
    for has_earlier_leader in [false, true] {
        let mut cluster = Cluster { has_earlier_leader, ..Cluster::new() };
        let (old, leader) = (cluster.snapshot(2), cluster.leader());
        cluster.write(5);
        cluster.restore(2, old);
        cluster.assert_complete(2, 6);
        assert_eq!(cluster.leader() == leader, !has_earlier_leader, "only earlier versions need an election");
    }
}

#[test]
fn replaced_entries_of_a_restored_leader_are_not_applied() {
    for has_earlier_leader in [false, true] {
        let mut cluster = Cluster { has_earlier_leader, ..Cluster::new() };
        // The leader stores entries that reach no follower.
        cluster.propose(9);
        cluster.work(1);
        cluster.stop(1);
        let old = cluster.snapshot(1);
        cluster.run(LONG);
        cluster.start(1);
        cluster.write(2);
        cluster.restore(1, old);
        cluster.run(LONG);
        assert!(cluster.documents(1) <= 3);
        // An earlier version only reveals the loss with a later entry.
        cluster.write(9);
        cluster.assert_complete(1, 12);
    }
}

#[test]
fn a_restored_majority_elects_nobody() {
    let mut cluster = Cluster { is_in_doubt: true, ..Cluster::new() };
    let old = [2, 3].map(|number| (number, cluster.snapshot(number)));
    cluster.write(5);
    cluster.stop(1);
    for (number, disks) in old {
        cluster.restore(number, disks);
    }
    cluster.run(LONG);
    assert_eq!(cluster.leader(), None, "the verdict is pending");

    for number in [2, 3] {
        cluster.node(number).verify(Verdict::Restored).expect("it is accepted");
    }
    cluster.run(1);

    // The verdict outlasts a restart.
    cluster.is_in_doubt = false;
    (1..=3).for_each(|number| cluster.start(number));
    cluster.run(LONG);
    assert_eq!((cluster.leader(), cluster.documents(1)), (None, 6));
}

#[test]
fn a_leader_that_turns_out_to_be_restored_steps_down_and_catches_up() {
    let mut cluster = Cluster::new();
    cluster.node(1).verify(Verdict::Restored).expect("it is accepted");
    cluster.run(LONG);
    assert_ne!(cluster.leader().expect("a leader").0, 1);
    cluster.write(1);
    cluster.assert_complete(1, 2);
}

#[test]
fn the_only_voter_does_not_lead_after_it_was_restored() {
    let mut cluster = Cluster { is_in_doubt: true, ..Cluster::founded() };
    cluster.start(1);
    cluster.node(1).verify(Verdict::Restored).expect("it is accepted");
    cluster.run(LONG);
    assert_eq!(cluster.leader(), None);

    cluster.start(1);
    cluster.node(1).verify(Verdict::Intact).expect("it is accepted");
    cluster.run(LONG);
    assert_eq!((cluster.leader(), cluster.status(1).has_forgotten), (None, true));
}

#[test]
fn no_leader_is_elected_without_the_forgotten_writes() {
    // Whether the data is restored, and the log. `None` deletes the log.
    for (restores_data, restores_log) in
        [(true, Some(true)), (true, Some(false)), (false, Some(true)), (true, None)]
    {
        let mut cluster = Cluster::new();
        let old = cluster.snapshot(2);
        cluster.stop(3);
        cluster.write(30);
        let new = cluster.snapshot(2);
        let data = if restores_data { old.data } else { new.data };
        let log = restores_log.map_or_else(empty, |restores| if restores { old.log } else { new.log });
        if (restores_data, restores_log) == (true, Some(true)) {
            // Only a heartbeat reveals that.
            cluster.restore(2, Disks { data, log });
            cluster.starved = Some(2);
            cluster.run(20);
            cluster.starved = None;
        } else {
            cluster.restore(2, Disks { data, log });
        }
        cluster.stop(1);
        cluster.start(2);
        cluster.start(3);
        cluster.run(LONG);
        let status = cluster.status(2);
        assert_eq!((cluster.leader(), status.has_forgotten, status.role), (None, true, Role::Unknown));

        cluster.start(1);
        cluster.run(LONG);
        let data = cluster.snapshot(1).data;
        if cluster.asked_to_copy.contains(&2) {
            cluster.replace_data(2, data);
        }
        cluster.assert_complete(2, 31);
    }
}

#[test]
fn one_of_two_servers_can_lose_its_log() {
    let mut cluster = Cluster::new();
    cluster.stop(3);
    cluster.node(1).remove(3);
    cluster.write(1);
    cluster.start(1);
    cluster.restore(2, Disks { log: empty(), ..cluster.snapshot(2) });
    cluster.assert_complete(2, 2);
}

#[test]
fn a_server_with_writes_that_the_majority_has_lost_stops() {
    for later_writes in [0, 20, 60] {
        let mut cluster = Cluster::new();
        let old = [2, 3].map(|number| (number, cluster.snapshot(number)));
        cluster.write(70);
        cluster.stop(1);
        old.into_iter().for_each(|(number, disks)| cluster.restore(number, disks));
        cluster.run(LONG);
        cluster.write(later_writes);
        cluster.start(1);
        cluster.assert_diverged(1);
        assert_eq!(cluster.documents(1), 71);
    }
}

#[test]
fn a_first_server_from_before_the_others_stops() {
    let mut cluster = Cluster::founded();
    let old = cluster.snapshot(1);
    cluster.grow();
    cluster.restore(1, old);
    cluster.assert_diverged(1);
    assert_eq!(cluster.documents(2), 1);
}

#[test]
fn the_only_server_refuses_data_that_is_older_than_its_log() {
    let mut cluster = Cluster::founded();
    let data = cluster.snapshot(1).data;
    cluster.write(30);
    let opened = Node::open(NodeOptions::new(1, 1), data.as_ref(), cluster.disks[&1].log.as_ref());
    assert!(matches!(opened, Err(ReplicaError::DataOlderThanLog)));
}

#[test]
fn the_only_server_refuses_a_log_that_is_missing_or_older_than_its_data() {
    let mut cluster = Cluster::founded();
    let old = cluster.snapshot(1).log;
    cluster.write(30);
    for log in [empty(), old] {
        let opened = Node::open(NodeOptions::new(1, 1), cluster.disks[&1].data.as_ref(), log.as_ref());
        assert!(matches!(opened, Err(ReplicaError::LogLost)));
    }
}

#[test]
fn one_copy_is_enough_and_the_log_is_only_long_until_then() {
    let mut cluster = Cluster::new();
    cluster.write(100);
    let short = cluster.log_length(1);
    assert!(short < 30, "servers that have joined need no longer log: {short}");
    cluster.stop(3);
    cluster.write(100);
    cluster.start(3);
    cluster.run(20);
    assert!(cluster.asked_to_copy.contains(&3));
    let data = cluster.snapshot(1).data;
    cluster.node(1).copied(3, true);
    // The leader repeats its request meanwhile.
    cluster.write(100);
    cluster.run(LONG);
    assert!(cluster.log_length(1) > 100);

    cluster.replace_data(3, data);
    assert!(!cluster.status(3).has_forgotten);
    cluster.asked_to_copy.clear();
    cluster.run(20);
    assert_eq!(cluster.documents(3), 301);
    cluster.run(LONG);
    assert_eq!((cluster.log_length(1), &cluster.asked_to_copy[..]), (short, &[][..]));
}

#[test]
fn a_short_log_grows_for_a_server_that_is_away() {
    let mut cluster = Cluster::founded();
    cluster.spare_log_bytes_max = Some(0);
    cluster.start(1);
    cluster.run(1);
    cluster.grow();
    cluster.write(100);
    let short = [1, 2, 3].map(|number| cluster.log_length(number));
    assert!(short.iter().all(|length| *length < 5), "all servers have the entries: {short:?}");

    cluster.stop(3);
    cluster.write(15);
    assert_eq!([cluster.log_length(1), cluster.log_length(2)], [short[0] + 15, short[1]]);

    cluster.start(3);
    cluster.assert_complete(3, 116);
    assert_eq!((cluster.log_length(1), &cluster.asked_to_copy[..]), (short[0], &[][..]));
}

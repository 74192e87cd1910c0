//! Non-voting servers, preferred leaders and longer election timeouts.

use photondb_replica::{Priority, Role};

use crate::cluster::member;
use crate::nodes::{Cluster, Disks, LONG, empty};

fn voters(cluster: &Cluster, at: u64) -> Vec<u64> {
    let members = cluster.status(at).members.by_number.into_iter();
    members.filter(|(_, (_, votes))| *votes).map(|(number, _)| number).collect()
}

#[test]
fn a_nonvoting_server_has_all_changes_and_no_part_in_the_quorum() {
    let mut cluster = Cluster::new();
    cluster.node(1).add(&member(4));
    cluster.run(1);
    cluster.restore(4, Disks { data: cluster.snapshot(1).data, log: empty() });
    cluster.node(4).set_priority(Priority::Nonvoting);
    for _ in 0..LONG {
        cluster.run(1);
        assert_eq!(voters(&cluster, 1), [1, 2, 3]);
    }
    cluster.start(2);
    assert!(cluster.status(2).members.has_joined(4), "it is stored");
    cluster.stop(3);
    cluster.write(1);
    cluster.assert_complete(4, 2);

    cluster.stop(2);
    cluster.write(1);
    cluster.assert_complete(4, 2);
    assert_eq!((cluster.leader(), cluster.status(4).role), (None, Role::Unknown));
}

#[test]
fn a_vote_is_only_given_up_if_a_quorum_remains() {
    let mut cluster = Cluster::new();
    cluster.stop(2);
    cluster.node(3).set_priority(Priority::Nonvoting);
    cluster.run(LONG);
    assert_eq!(voters(&cluster, 1), [1, 2, 3]);
    cluster.start(2);
    cluster.run(LONG);
    assert_eq!(voters(&cluster, 1), [1, 2]);
    cluster.start(3);
    cluster.run(LONG);
    assert_eq!(voters(&cluster, 1), [1, 2, 3]);
    assert!(cluster.status(1).members.nonvoting.is_empty());
}

#[test]
fn a_lost_server_has_no_vote_until_it_returns() {
    let mut cluster = Cluster::new();
    cluster.node(1).add(&member(4));
    cluster.run(1);
    cluster.restore(4, Disks { data: cluster.snapshot(1).data, log: empty() });
    cluster.run(LONG);
    cluster.node(1).suspend_vote(3);
    cluster.run(2);
    assert_eq!(voters(&cluster, 1), [1, 2, 3, 4], "it still answers");

    cluster.stop(3);
    cluster.run(LONG);
    cluster.node(1).suspend_vote(3);
    cluster.run(LONG);
    assert_eq!(voters(&cluster, 1), [1, 2, 4]);

    cluster.stop(2);
    cluster.write(1);
    cluster.run(LONG);
    cluster.assert_complete(4, 2);

    cluster.start(3);
    cluster.run(LONG);
    assert_eq!(voters(&cluster, 1), [1, 2, 3, 4]);
}

#[test]
fn the_log_is_not_kept_for_a_lost_nonvoting_server() {
    let mut cluster = Cluster::new();
    cluster.node(3).set_priority(Priority::Nonvoting);
    cluster.run(LONG);
    cluster.stop(3);
    cluster.write(200);
    cluster.run(LONG);
    assert!(cluster.log_length(1) < 50 && cluster.log_length(2) < 50);
}

#[test]
fn a_preferred_server_takes_over_after_ten_healthy_seconds_and_stays() {
    let mut cluster = Cluster::new();
    cluster.stop(2);
    cluster.run(LONG);
    cluster.start(2);
    cluster.node(2).set_priority(Priority::Preferred);
    cluster.run(180);
    assert_eq!(cluster.status(1).successor, None);
    cluster.run(40);
    assert_eq!(cluster.status(1).successor, Some(2));
    cluster.node(1).resign();
    cluster.node(3).set_priority(Priority::Preferred);
    cluster.run(2 * LONG);
    assert!(matches!(cluster.leader(), Some((2, _))) && cluster.status(2).successor.is_none());
}

#[test]
fn a_preferred_leader_gives_way_for_as_long_as_another_server_attracts_the_work() {
    let mut cluster = Cluster::new();
    cluster.node(1).set_priority(Priority::Preferred);
    cluster.node(3).set_priority(Priority::Attracting);
    cluster.run(240);
    assert_eq!(cluster.status(1).successor, Some(3));
    cluster.node(1).resign();
    cluster.run(240);
    assert!(matches!(cluster.leader(), Some((3, _))) && cluster.status(3).successor.is_none());

    cluster.node(3).set_priority(Priority::Voter);
    assert_eq!(cluster.status(3).successor, Some(1));
}

#[test]
fn a_preferred_leader_that_stops_chooses_another_preferred_server() {
    for other in [2, 3] {
        let mut cluster = Cluster::new();
        cluster.node(1).set_priority(Priority::Preferred);
        cluster.node(other).set_priority(Priority::Preferred);
        cluster.run(20);
        cluster.node(1).resign();
        cluster.run(20);
        assert_eq!(cluster.leader().map(|(leader, _)| leader), Some(other));
    }
}

#[test]
fn a_timeout_factor_delays_elections_and_may_differ_between_servers() {
    let mut cluster = Cluster::new();
    let leader = cluster.leader();
    cluster.timeout_factor = 4.0;
    for number in [2, 3] {
        cluster.start(number);
        cluster.run(LONG);
    }
    assert_eq!(cluster.leader(), leader);
    cluster.stop(1);
    cluster.run(45);
    assert_eq!(cluster.leader(), None);
    cluster.run(15);
    assert!(cluster.leader().is_some());
}

//! The same trials with a partitioned table, and failures while it moves.

use std::sync::atomic::Ordering;

use serde_json::json;

use super::clients::{Progress, SERVERS};
use super::writer::table;
use super::{Kind, Trial, administer_at_random, fail_in_each_way, print, with_clients};

impl Trial<'_> {
    /// Moves the table to so many groups, or to the root.
    pub fn move_table(&mut self, groups: Option<usize>, meanwhile: impl FnOnce(&mut Self)) {
        let options = json!({"shards": groups.unwrap_or(1), "replicas": SERVERS, "partition": groups.map(|_| "prefix")});
        self.servers.is_moving.store(true, Ordering::SeqCst);
        self.ask(0, json!([176, [table()], options]));
        meanwhile(self);
        self.ask(0, json!([177, [table()]]));
        let listed = self.ask(0, json!([43, [[15, [[14, ["rethinkdb"]], "groups"]]]]));
        assert_eq!(listed, groups.unwrap_or(0));
    }
}

#[test]
#[ignore = "long run"]
fn clients_survive_failures_of_any_server() {
    fail_in_each_way(true);
}

#[test]
#[ignore = "long run"]
fn clients_survive_random_administration() {
    administer_at_random(true);
}

#[test]
#[ignore = "long run"]
fn clients_survive_failures_during_moves() {
    with_clients(true, |trial| {
        for (groups, kind) in [(None, Kind::Mute), (Some(2), Kind::Killed), (Some(6), Kind::Frozen)] {
            trial.move_table(groups, |trial| print("failed during a move", vec![trial.fail(kind)]));
            trial.settle(0);
        }
    });
}

#[test]
#[ignore = "long run"]
fn moves_fail_no_write() {
    with_clients(true, |trial| {
        trial.settle(0);
        let pauses = [None, Some(2), Some(6), None].map(|groups| {
            trial.writers.iter().for_each(Progress::begin_phase);
            trial.move_table(groups, |_| {});
            trial.settle(0);
            trial.writers.iter().map(Progress::longest_pause).max().unwrap_or_default()
        });
        print("moved", pauses.to_vec());
    });
}

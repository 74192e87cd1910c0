//! Feeds and change logs of tables that move.

use std::thread;

use photondb_test_support::{Connection, Server};
use serde_json::{Value, json};

use super::{Site, run};
use crate::reql::{PATIENCE, ask, connect, term_of};

const KEYS: usize = 8;
const STEPS_PER_HOME: usize = 10;

pub(super) struct Feed {
    connection: Connection,
    token: u64,
    rows: Vec<Value>,
}

impl Feed {
    pub(super) fn open(server: &Server, query: &str) -> Self {
        let mut connection = connect(server);
        let token = connection.send(&format!("[1,{},{{}}]", term_of(query))).expect("sent");
        let mut feed = Self { connection, token, rows: Vec::new() };
        feed.receive();
        feed
    }

    fn receive(&mut self) {
        let response = self.connection.receive(self.token, PATIENCE).expect("a batch");
        assert!(!response.is_error(), "{}", response.message());
        self.rows.extend(response.rows.into_iter().filter(|row| row.get("new_val").is_some()));
    }

    pub(super) fn take(&mut self, count: usize) -> Vec<Value> {
        while self.rows.len() < count {
            self.connection.send_continue(self.token).expect("sent");
            self.receive();
        }
        std::mem::take(&mut self.rows)
    }
}

/// Each key must count up from `first`, without a gap or a repetition.
pub(super) fn check_steps(changes: &[Value], keys: usize, first: usize) {
    for key in 0..keys {
        let steps: Vec<_> =
            changes.iter().filter(|it| it["new_val"]["id"] == key).map(|it| &it["new_val"]["n"]).collect();
        assert_eq!(
            json!(steps),
            json!((first..first + changes.len() / keys).collect::<Vec<_>>()),
            "key {key}"
        );
    }
}

#[test]
#[ignore = "long run"]
fn feeds_and_positions_follow_a_table_through_its_moves() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    for table in ["plain", "logged"] {
        run(site.server(1), &format!("r.tableCreate('{table}')"));
        run(
            site.server(1),
            &format!("r.table('{table}').insert(r.range({KEYS}).map(id => ({{id: id, n: 0}})))"),
        );
    }
    run(site.server(1), "r.table('logged').config().update({change_log: {}})");

    let mut whole: Vec<_> =
        (0..3).map(|number| Feed::open(site.server(number), "r.table('plain').changes()")).collect();
    let mut point = Feed::open(site.server(2), "r.table('plain').get(0).changes()");
    let mut logged =
        Feed::open(site.server(2), "r.table('logged').changes({includeInitial: {since: 'now'}})");

    // The first two homes are the groups of `t` and new ones. The last move retires those.
    let homes = [3, 2, 4];
    for shards in homes {
        thread::scope(|scope| {
            scope.spawn(|| {
                for _ in 0..STEPS_PER_HOME {
                    for table in ["plain", "logged"] {
                        run(
                            site.server(1),
                            &format!("r.table('{table}').update(row => ({{n: row('n').add(1)}}))"),
                        );
                    }
                }
            });
            for table in ["plain", "logged"] {
                run(
                    site.server(2),
                    &format!(
                        "r.table('{table}').reconfigure({{shards: {shards}, replicas: 3, partition: 'key'}})"
                    ),
                );
            }
            ask(&mut connect(site.server(2)), "r.db('test').wait()");
        });
    }
    for table in ["plain", "logged"] {
        run(site.server(0), &format!("r.table('{table}').update(row => ({{n: row('n').add(1)}}))"));
    }

    let steps = homes.len() * STEPS_PER_HOME + 1;
    whole.iter_mut().for_each(|feed| check_steps(&feed.take(steps * KEYS), KEYS, 1));
    check_steps(&point.take(steps), 1, 1);
    let changes = logged.take(steps * KEYS);
    check_steps(&changes, KEYS, 1);

    // A position from before the first move is valid at another server.
    let position = &changes[0]["position"];
    let mut resumed = Feed::open(
        site.server(0),
        &format!("r.table('logged').changes({{includeInitial: {{since: {position}}}}})"),
    );
    assert_eq!(resumed.take(changes.len() - 1), changes[1..]);
}

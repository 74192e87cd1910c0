//! Pages follow their queries while rows, memberships, rules and keys change, and connections are cut.
//!
//! No page may receive a hidden row, and whenever the writer pauses, each must reach the results of fresh queries.
//! A seed fixes the writer's steps, but not how far the pages have read at each of them.

mod history;
mod page;

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_base::{Random, SeededRandom};
use reqwest::StatusCode;
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use self::history::{History, Rights, Rule};
use self::page::{Counts, Order, Page, Query};
use super::{TABLES, join, key_of, leave, set_rules, start};
use crate::keys::{ask, revoke};
use crate::support::Fixture;

const USERS: [&str; 3] = ["ann", "bob", "eve"];
const PAGES_PER_USER: usize = 2;
const ROOMS: u64 = 3;
const ROWS_PER_TABLE: u64 = 10;
const ROUNDS: usize = 5;
const STEPS_PER_ROUND: usize = 25;

/// The writer's end of a page.
struct Remote {
    user: &'static str,
    queries: Vec<Query>,
    orders: UnboundedSender<Order>,
    task: JoinHandle<Counts>,
}

struct Writer {
    seed: u64,
    random: SeededRandom,
    fixture: Fixture,
    history: Arc<Mutex<History>>,
    rights: Rights,
    pages: Vec<Remote>,
}

impl Writer {
    async fn start(seed: u64) -> Self {
        let mut writer = Self {
            seed,
            random: SeededRandom::new(seed),
            fixture: start(100).await,
            history: Arc::default(),
            rights: Rights::default(),
            pages: Vec::new(),
        };
        for user in USERS {
            writer.join(user).await;
        }
        for _ in 0..ROWS_PER_TABLE {
            writer.commit(&[writer.put_row(writer.random.below(ROOMS))]).await;
        }
        for user in USERS.repeat(PAGES_PER_USER) {
            writer.open_page(user).await;
        }
        writer
    }

    fn index_below(&self, length: usize) -> usize {
        self.random.below(length as u64) as usize
    }

    fn pick<T: Copy>(&self, choices: &[T]) -> T {
        choices[self.index_below(choices.len())]
    }

    /// There are so few different queries that pages share them.
    fn queries(&self) -> Vec<Query> {
        let in_room = || format!("getAll({}, {{index: 'room'}})", self.random.below(ROOMS));
        let selections = [
            (format!("get({})", self.random.below(3)), false),
            (in_room(), false),
            ("filter(row => row('rank').ge(0))".to_owned(), false),
            (format!("{}.orderBy(r.desc('rank')).limit(2)", in_room()), true),
            ("orderBy({index: 'rank'}).limit(3)".to_owned(), true),
        ];
        let query = |(selection, is_list)| {
            let table = self.index_below(TABLES.len());
            Query { table, text: format!("r.table('{}').{selection}", TABLES[table]), is_list }
        };
        selections.into_iter().map(query).collect()
    }

    async fn open_page(&mut self, user: &'static str) {
        let key = key_of(&self.fixture, user).await;
        self.history.lock().keys.push(key);

        let queries = self.queries();
        let page = Page::new(self.seed, self.pages.len(), user, &queries, Arc::clone(&self.history));
        let (orders, receiver) = unbounded_channel();
        let task = tokio::spawn(page.run(self.fixture.address(), receiver));
        self.pages.push(Remote { user, queries, orders, task });
    }

    fn order(&self, page: usize, order: Order) {
        assert!(self.pages[page].orders.send(order).is_ok(), "seed {}: page {page} has failed", self.seed);
    }

    /// A write of a row in the next step.
    fn put_row(&self, room: u64) -> String {
        let row = json!({
            "id": self.random.below(ROWS_PER_TABLE),
            "room": room,
            "author": self.pick(&USERS),
            "draft": self.random.below(3) == 0,
            "rank": self.random.below(1 << 40),
            "step": self.history.lock().steps.len(),
        });
        format!("r.table('{}').insert({row}, {{conflict: 'replace'}})", self.pick(&TABLES))
    }

    /// Records a step with the current rights, and returns its number.
    fn record(&self) -> usize {
        let mut history = self.history.lock();
        history.steps.push(self.rights.clone());
        history.steps.len() - 1
    }

    /// Runs queries as one step. Several are a transaction.
    async fn commit(&self, queries: &[String]) {
        let step = self.record();
        let options = if queries.len() > 1 { json!({ "read_mode": "serializable" }) } else { json!({}) };
        let query = format!("[{}]", queries.join(", "));
        println!("seed {}, step {step}: {query}", self.seed);

        let reply = self.fixture.post("/api/query", &json!({ "query": query, "options": options })).await;
        assert!(reply.status == StatusCode::OK && !reply.text.contains("first_error"), "{query}: {reply:?}");
    }

    async fn join(&mut self, user: &'static str) {
        let room = self.random.below(ROOMS);
        self.rights.members.insert((user, room));
        self.commit(&[join(user, room)]).await;
    }

    /// Removes a member from a room, and writes a secret there in the same transaction, or right after it.
    async fn expel(&mut self) {
        let members = Vec::from_iter(self.rights.members.iter().copied());
        if members.is_empty() {
            return;
        }
        let (user, room) = self.pick(&members);
        self.rights.members.remove(&(user, room));
        match self.random.below(3) {
            0 => self.commit(&[leave(user, room), self.put_row(room)]).await,
            1 => self.commit(&[self.put_row(room), leave(user, room)]).await,
            _ => {
                self.commit(&[leave(user, room)]).await;
                self.commit(&[self.put_row(room)]).await;
            }
        }
    }

    async fn change_rules(&mut self) {
        let (table, rule) = (self.index_below(TABLES.len()), self.pick(&Rule::ALL));
        self.rights.rules[table] = rule;
        self.commit(&[set_rules(TABLES[table], &rule.clauses())]).await;
    }

    /// Gives a page a new key, and returns its former one.
    async fn replace_key(&self, page: usize) -> String {
        let key = key_of(&self.fixture, self.pages[page].user).await;
        std::mem::replace(&mut self.history.lock().keys[page], key)
    }

    async fn step(&mut self) {
        let page = self.index_below(self.pages.len());
        let room = self.random.below(ROOMS);
        match self.random.below(32) {
            0..3 => self.join(self.pick(&USERS)).await,
            3..5 => self.expel().await,
            5 => self.change_rules().await,
            6..9 => self.order(page, Order::Cut),
            9 => {
                self.replace_key(page).await;
                self.order(page, Order::Renew);
            }
            10 => {
                let key = self.replace_key(page).await;
                let step = self.record();
                self.history.lock().revoked.insert(key.clone(), step);
                assert_eq!(revoke(&self.fixture, &key).await, StatusCode::NO_CONTENT);
            }
            11..14 => {
                let (table, id) = (self.pick(&TABLES), self.random.below(ROWS_PER_TABLE));
                self.commit(&[format!("r.table('{table}').get({id}).delete()")]).await;
            }
            14..17 => self.commit(&[self.put_row(room), self.put_row(room), self.put_row(room)]).await,
            _ => self.commit(&[self.put_row(room)]).await,
        }
    }

    /// Waits until each page has the results that its user gets from fresh queries.
    async fn compare(&self) {
        for (page, remote) in self.pages.iter().enumerate() {
            let key = self.history.lock().keys[page].clone();
            let mut results = Vec::new();
            for query in &remote.queries {
                let reply = ask(&self.fixture, &key, &query.text).await;
                assert_eq!(reply.status, StatusCode::OK, "{}: {reply:?}", query.text);
                results.push(match reply.json()["result"].take() {
                    Value::Array(rows) => rows,
                    Value::Null => Vec::new(),
                    row => vec![row],
                });
            }

            let (report, reported) = oneshot::channel();
            self.order(page, Order::Reach(results, report));
            assert!(reported.await.is_ok(), "seed {}: page {page} has failed", self.seed);
        }
    }

    async fn stop(self) -> Vec<Counts> {
        let mut counts = Vec::new();
        for Remote { orders, task, .. } in self.pages {
            drop(orders);
            counts.push(task.await.expect("the page has no fault"));
        }
        self.fixture.stop().await;
        counts
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_reach_the_results_of_their_queries_and_see_no_hidden_row() {
    let mut counts = Vec::new();
    for offset in 0..photondb_sample::size(1, 40, "seeds") {
        let mut writer = Writer::start(photondb_sample::seed().wrapping_add(offset)).await;
        for _ in 0..ROUNDS {
            for _ in 0..STEPS_PER_ROUND {
                writer.step().await;
            }
            writer.compare().await;
        }
        counts.extend(writer.stop().await);
    }

    let has_met_all = |page: &Counts| page.rows > 0 && page.reopened > 0 && page.resumed > 0;
    assert!(counts.iter().any(has_met_all), "{counts:?}");
}

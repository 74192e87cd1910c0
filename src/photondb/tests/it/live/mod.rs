//! Changefeeds on aggregates, joins and lists.

mod aggregates;
mod joins;
mod lists;
mod model;

use std::time::Duration;

use photondb::{Cursor, Database, DatabaseOptions, Datum, Session};
use serde_json::Value;

/// A database with the tables `orders` and `customers`.
struct Shop {
    database: Database,
    session: Session,
}

impl Shop {
    fn new() -> Self {
        let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
        let shop = Self { session: database.session("admin").expect("a session"), database };
        shop.run("r.expr(['orders', 'customers']).forEach(name => r.tableCreate(name))");
        shop
    }

    fn run(&self, query: &str) -> Vec<Datum> {
        self.database.run(&expand(query)).unwrap_or_else(|error| panic!("{query}: {error}"))
    }

    fn index(&self, table: &str, arguments: &str) {
        self.run(&format!("{table}.indexCreate({arguments})"));
        self.run(&format!("{table}.indexWait()"));
    }

    fn feed(&self, query: &str) -> Cursor {
        self.session.query(&expand(query)).unwrap_or_else(|error| panic!("{query}: {error}"))
    }

    /// The error of a query that cannot be started.
    fn refusal(&self, query: &str) -> String {
        self.session.query(&expand(query)).err().unwrap_or_else(|| panic!("{query} is accepted")).to_string()
    }

    /// A session of a user who may read some tables.
    fn reader(&self, user: &str, tables: &[&str]) -> Session {
        self.run(&format!("r.db('rethinkdb').table('users').insert({{id: '{user}', password: false}})"));
        tables.iter().for_each(|table| drop(self.run(&format!("{table}.grant('{user}', {{read: true}})"))));
        self.database.session(user).expect("a session")
    }
}

/// Replaces the short names of the tables.
fn expand(query: &str) -> String {
    query.replace("ORDERS", "r.table('orders')").replace("CUSTOMERS", "r.table('customers')")
}

fn to_json(datum: &Datum) -> Value {
    serde_json::from_str(&datum.print()).expect("JSON")
}

/// The rows that a feed has for the writes so far.
fn pending(feed: &mut Cursor) -> Value {
    let rows = std::iter::from_fn(|| feed.next_within(Duration::ZERO));
    rows.map(|row| to_json(&row.expect("a row"))).collect()
}

/// The error that ends a feed after the writes so far.
fn failure(feed: &mut Cursor) -> String {
    let mut rows = std::iter::from_fn(|| feed.next_within(Duration::ZERO));
    rows.find_map(Result::err).expect("an error").to_string()
}

//! A client that follows the changes of all writers.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_test_support::{Connection, SupportError};
use serde_json::{Value, json};

use super::clients::{Progress, Servers};
use super::writer::{id, table};

/// Replaces the number in the key of the last document of a writer.
pub const LAST: &str = "last";

/// A changefeed, from its begin to its end.
pub struct Feed {
    /// For each writer the number of the first document that was certainly begun after the feed.
    from: Vec<u64>,
    /// The documents, as writer and number.
    seen: Vec<(u64, u64)>,
    /// Whether the feed has lasted until the end of the test, and not only until the end of its server.
    is_complete: bool,
}

/// Follows the changes at a server. When the server ends, another feed begins after its return.
pub fn follow(server: usize, servers: &Servers, writers: &[Progress]) -> Vec<Feed> {
    let mut feeds: Vec<Feed> = Vec::new();
    while feeds.last().is_none_or(|feed| !feed.is_complete) && !servers.has_failed.load(Ordering::SeqCst) {
        let Some(mut connection) = servers.connect(server) else { continue };
        let mut feed = Feed { from: Vec::new(), seen: Vec::new(), is_complete: false };
        let failed = receive(&mut connection, servers, writers, &mut feed);
        let may_end = !servers.is_up(server) || servers.is_moving.load(Ordering::SeqCst);
        if let Some(error) = failed
            && !may_end
        {
            servers.lost_feed.get_or_init(|| (server, format!("after {} changes: {error}", feed.seen.len())));
        }
        if !feed.from.is_empty() {
            servers.open_feeds.fetch_sub(1, Ordering::SeqCst);
            feeds.push(feed);
        }
    }
    feeds
}

/// Receives changes until the last documents arrive, or the connection ends.
fn receive(
    connection: &mut Connection,
    servers: &Servers,
    writers: &[Progress],
    feed: &mut Feed,
) -> Option<String> {
    let query = json!([1, [152, [table()]], {}]);
    let mut finished = 0;
    let Ok(token) = connection.send(&query.to_string()) else { return Some("not sent".to_owned()) };
    while !servers.has_failed.load(Ordering::SeqCst) {
        let response = match connection.receive(token, Duration::from_secs(1)) {
            Ok(response) => response,
            Err(SupportError::Timeout { .. }) => continue,
            Err(error) => return Some(error.to_string()),
        };
        if response.is_error() {
            return Some(response.message().to_owned());
        }
        if feed.from.is_empty() {
            servers.open_feeds.fetch_add(1, Ordering::SeqCst);
            // The first response arrives when the feed is open. The next write of each writer may be under way.
            feed.from = writers.iter().map(|writer| writer.next.load(Ordering::SeqCst) + 1).collect();
        }
        for change in &response.rows {
            let document = &change["new_val"];
            if document["id"][1] == LAST {
                finished += 1;
                continue;
            }
            let number = |field: &str| document[field].as_u64();
            feed.seen.push(number("writer").zip(number("number")).unwrap_or_else(|| panic!("{change}")));
        }
        if finished == writers.len() {
            feed.is_complete = true;
            return None;
        }
        if let Err(error) = connection.send_continue(token) {
            return Some(error.to_string());
        }
    }
    None
}

impl Feed {
    /// Compares the changes with the documents that a writer has stored.
    pub fn check(&self, writer: usize, stored: &BTreeSet<u64>) {
        let own = self.seen.iter().filter(|(by, _)| *by == writer as u64);
        let seen: Vec<u64> = own.map(|(_, number)| *number).collect();
        let from = seen.first().map_or(self.from[writer], |first| self.from[writer].min(*first));
        let expected = stored.range(from..).copied();
        let expected: Vec<u64> = match self.is_complete {
            true => expected.collect(),
            false => expected.take(seen.len()).collect(),
        };
        if seen != expected {
            let at = seen.iter().zip(&expected).take_while(|(seen, expected)| seen == expected).count();
            let part =
                |all: &[u64]| all.iter().skip(at.saturating_sub(3)).take(6).copied().collect::<Vec<_>>();
            let is_late = expected.get(at).is_some_and(|number| seen.contains(number));
            panic!(
                "writer {writer}: a feed has {:?} instead of {:?}; it comes later: {is_late}",
                part(&seen),
                part(&expected)
            );
        }
    }
}

/// The documents with which the feeds end.
pub fn last_documents(writers: usize) -> Value {
    json!([2, (0..writers).map(|writer| json!({"id": id(writer, LAST)})).collect::<Vec<_>>()])
}

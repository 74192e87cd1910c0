//! What the tasks of a program have found out about the surroundings of its server.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::issues::Issue;

/// Issues, and reasons not to be ready, that the server cannot see in its own data.
#[derive(Default)]
pub struct Conditions {
    issues: Mutex<BTreeMap<&'static str, String>>,
    obstacles: Mutex<BTreeSet<&'static str>>,
    are_clients_held: watch::Sender<bool>,
}

impl Conditions {
    /// Begins or changes the issue of a kind, or ends it if there is no description.
    pub fn set_issue(&self, kind: &'static str, description: Option<String>) {
        let mut issues = self.issues.lock();
        let Some(description) = description else {
            issues.remove(kind);
            return;
        };

        if issues.get(kind) != Some(&description) {
            tracing::warn!("{description}");
            issues.insert(kind, description);
        }
    }

    pub(crate) fn issues(&self) -> Vec<Issue> {
        let issues = self.issues.lock().clone();
        let issue = |(kind, description)| Issue { kind, is_critical: false, description, info: Vec::new() };
        issues.into_iter().map(issue).collect()
    }

    /// Keeps a member of a cluster from being ready.
    pub fn add_obstacle(&self, reason: &'static str) {
        self.obstacles.lock().insert(reason);
    }

    /// Takes back [`Conditions::add_obstacle`].
    pub fn remove_obstacle(&self, reason: &'static str) {
        self.obstacles.lock().remove(reason);
    }

    /// Lets the clients of a server that is starting wait, because a task has yet to prepare it for them.
    pub fn hold_clients(&self) {
        self.are_clients_held.send_replace(true);
    }

    /// Takes back [`Conditions::hold_clients`].
    pub fn release_clients(&self) {
        self.are_clients_held.send_replace(false);
    }

    pub(crate) async fn until_clients_are_released(&self) {
        drop(self.are_clients_held.subscribe().wait_for(|are_held| !are_held).await);
    }

    /// One of the reasons not to be ready.
    pub fn obstacle(&self) -> Option<&'static str> {
        self.obstacles.lock().first().copied()
    }
}

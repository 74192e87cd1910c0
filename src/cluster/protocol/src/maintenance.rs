//! Whether a cluster can do without a server for a while.

/// How many replicas must run for their data to be available.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Quorum {
    /// More than half of the voters of a Raft group.
    Majority,
    /// Any server with the documents of a shard.
    One,
}

/// The replicas of the root, of a group or of a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaSet {
    /// What they store, for messages.
    pub name: String,
    /// How many of them must run.
    pub quorum: Quorum,
    /// The names of the voters, or of the servers that should store the shard.
    pub servers: Vec<String>,
    /// The servers that have all its data now. While a shard moves, they need not be among `servers`.
    pub current: Vec<String>,
}

/// Why a server must not be stopped now.
pub fn stop_obstacle(sets: &[ReplicaSet], server: &str, is_healthy: impl Fn(&str) -> bool) -> Option<String> {
    sets.iter().find_map(|set| set.stop_obstacle(server, &is_healthy))
}

impl ReplicaSet {
    /// Whether enough servers have the data now.
    pub fn is_available(&self) -> bool {
        match self.quorum {
            Quorum::Majority => {
                self.servers.iter().filter(|name| self.current.contains(name)).count()
                    > self.servers.len() / 2
            }
            Quorum::One => !self.current.is_empty(),
        }
    }

    /// How many further servers can fail, whichever they are. `None` if too few run already.
    pub fn spare(&self, is_running: impl Fn(&str) -> bool) -> Option<usize> {
        let (contributors, needed) = self.contributors();
        let running = contributors.iter().filter(|name| self.current.contains(name) && is_running(name));
        running.count().checked_sub(needed)
    }

    /// The servers that count, and how many of them must run.
    fn contributors(&self) -> (&[String], usize) {
        match self.quorum {
            Quorum::Majority => (&self.servers, self.servers.len() / 2 + 1),
            Quorum::One => (&self.current, 1),
        }
    }

    fn stop_obstacle(&self, server: &str, is_healthy: &impl Fn(&str) -> bool) -> Option<String> {
        let (contributors, needed) = self.contributors();
        if !contributors.iter().any(|name| name == server) {
            return None;
        }

        let is_available = |name: &String| self.current.contains(name) && is_healthy(name);
        let remaining = contributors.iter().filter(|name| *name != server && is_available(name)).count();
        if remaining >= needed {
            return None;
        }

        // A single replica or two voters can never spare a server, so waiting only helps while one is missing.
        let missing = self.servers.iter().find(|name| *name != server && !is_available(name))?;
        Some(format!("{} needs `{server}` until `{missing}` runs and has caught up", self.name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_stays_while_its_data_depends_on_it() {
        // Each letter is a server, and `a` wants to stop.
        for (quorum, servers, current, healthy, awaited) in [
            (Quorum::Majority, "abc", "abc", "abc", None),
            (Quorum::Majority, "abc", "bc", "bc", None),
            (Quorum::Majority, "abc", "abc", "ab", Some('c')),
            (Quorum::Majority, "abc", "acd", "abcd", Some('b')),
            (Quorum::Majority, "abcd", "abc", "abc", Some('d')),
            (Quorum::Majority, "abcde", "abcd", "abcd", None),
            (Quorum::Majority, "bcd", "b", "ab", None),
            (Quorum::Majority, "a", "a", "a", None),
            (Quorum::Majority, "ab", "ab", "ab", None),
            (Quorum::One, "a", "a", "a", None),
            (Quorum::One, "ab", "ab", "ab", None),
            (Quorum::One, "ab", "ab", "a", Some('b')),
            (Quorum::One, "ab", "ac", "abc", None),
            (Quorum::One, "b", "a", "ab", Some('b')),
            (Quorum::One, "ab", "", "a", None),
        ] {
            let names = |letters: &str| letters.chars().map(String::from).collect();
            let set = ReplicaSet {
                name: "it".to_owned(),
                quorum,
                servers: names(servers),
                current: names(current),
            };

            let obstacle = stop_obstacle(&[set], "a", |name| healthy.contains(name));
            let expected = awaited.map(|name| format!("it needs `a` until `{name}` runs and has caught up"));
            assert_eq!(obstacle, expected, "{quorum:?} {servers} {current} {healthy}");
        }
    }
}

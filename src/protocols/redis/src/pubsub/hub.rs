//! All subscribers of a server, and the questions that other servers ask about them.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::{Mutex, RwLock};
use photondb_datum::Datum;
use photondb_server::ProcessState;
use photondb_server::connections::Connections;
use photondb_server::protocol::{ClientSession, Identity, QueryError};
use tokio::sync::Notify;

use super::announcements::Announced;
use super::party::Party;
use super::{NAME_BYTES_MAX, Topic};
use crate::glob;
use crate::reply::Reply;

/// The name of the report that answers a [`Question`].
const REPORT: &str = "resp_subscriptions";

/// The subscribers of a server.
#[derive(Default)]
pub(crate) struct Hub {
    /// By their credentials.
    parties: RwLock<HashMap<Vec<u8>, Weak<Party>>>,
    /// The names whose subscribers have changed since the last announcement.
    changed_names: Mutex<HashSet<(Topic, Bytes)>>,
    pub(super) changed: Notify,
    pub(super) announced: Announced,
}

/// What `PUBSUB` asks all servers.
pub(crate) enum Question<'a> {
    /// The channels with subscribers, if they match a pattern.
    Channels(Topic, Option<&'a Bytes>),
    /// The number of subscribers of each of these channels.
    Subscribers(Topic, &'a [Bytes]),
    /// The number of different patterns.
    Patterns,
}

impl Hub {
    /// The hub of a server. The procedure and the listener are created separately, and must have the same one.
    pub(crate) fn of(process: &ProcessState) -> Arc<Self> {
        /// A process can run several servers. Each is known by its list of connections, and its report owns the hub.
        static HUBS: Mutex<Vec<(Weak<Connections>, Weak<Hub>)>> = Mutex::new(Vec::new());
        let (mut hubs, server) = (HUBS.lock(), Arc::downgrade(&process.connections));
        hubs.retain(|(_, hub)| hub.strong_count() > 0);
        if let Some(hub) =
            hubs.iter().find(|(other, _)| other.ptr_eq(&server)).and_then(|(_, hub)| hub.upgrade())
        {
            return hub;
        }
        let hub = Arc::<Self>::default();
        hubs.push((server, Arc::downgrade(&hub)));
        let reporter = Arc::clone(&hub);
        process.reports.register(REPORT, Arc::new(move |question: &Datum| reporter.answer(question)));
        hub
    }

    /// The number of subscriptions at this server that match a channel.
    pub(crate) fn receivers(&self, topic: Topic, channel: &[u8]) -> usize {
        if channel.len() > NAME_BYTES_MAX {
            return 0;
        }
        self.parties().iter().map(|party| party.receivers(topic, channel)).sum()
    }

    /// The number of subscribers of a name at this server.
    pub(super) fn subscribers(&self, topic: Topic, name: &[u8]) -> usize {
        self.parties().iter().filter_map(|party| party.audiences(topic).get(name).map(HashMap::len)).sum()
    }

    pub(super) fn has_subscribers(&self) -> bool {
        !self.parties().is_empty()
    }

    /// The channels and patterns that have subscribers at this server.
    pub(super) fn names(&self) -> Vec<(Topic, Bytes)> {
        let mut names = Vec::new();
        for party in self.parties() {
            for topic in Topic::ALL {
                names.extend(party.audiences(topic).keys().map(|name| (topic, name.clone())));
            }
        }
        names
    }

    /// Notes that a name has gained or lost a subscriber.
    pub(super) fn note_change(&self, topic: Topic, name: Bytes) {
        self.changed_names.lock().insert((topic, name));
        self.changed.notify_one();
    }

    pub(super) fn take_changed_names(&self) -> Vec<(Topic, Bytes)> {
        std::mem::take(&mut *self.changed_names.lock()).into_iter().collect()
    }

    /// The party of a credential. One whose feed has ended is replaced.
    pub(super) fn party(&self, identity: &Identity) -> Arc<Party> {
        let (mut parties, credential) = (self.parties.write(), identity.encode());
        let known = parties.get(&credential).and_then(Weak::upgrade);
        known.filter(|party| !party.has_ended()).unwrap_or_else(|| {
            let party = Arc::default();
            parties.retain(|_, party| party.strong_count() > 0);
            parties.insert(credential, Arc::downgrade(&party));
            party
        })
    }

    fn parties(&self) -> Vec<Arc<Party>> {
        self.parties.read().values().filter_map(Weak::upgrade).collect()
    }

    /// The rows for [`Question::encode`]: names, or one array of numbers.
    fn answer(&self, question: &Datum) -> Vec<Datum> {
        let parties = self.parties();
        let is_sharded = question.get("shard") == Some(Datum::Bool(true));
        let topic = if is_sharded { Topic::Shard } else { Topic::Channel };
        if let Some(Datum::Array(channels)) = question.get("subscribers") {
            let count = |channel: Datum| {
                let count = channel.as_binary().map_or(0, |name| self.subscribers(topic, name));
                Datum::Number(count as f64)
            };
            return vec![Datum::array(channels.to_vec().into_iter().map(count))];
        }
        let filter = question.get("channels");
        let topic = if filter.is_some() { topic } else { Topic::Pattern };
        let pattern = filter.as_ref().and_then(Datum::as_binary);
        let mut names = Vec::new();
        for party in &parties {
            let audiences = party.audiences(topic);
            let wanted =
                audiences.keys().filter(|name| pattern.is_none_or(|pattern| glob::matches(pattern, name)));
            names.extend(wanted.cloned().map(Datum::Binary));
        }
        names
    }
}

impl Question<'_> {
    /// Asks all servers, and combines their answers.
    pub(crate) async fn ask(&self, session: &ClientSession) -> Result<Reply, QueryError> {
        let rows = session.ask_servers(REPORT, self.encode()).await?;
        let names = || rows.iter().filter_map(Datum::as_binary).cloned().collect::<BTreeSet<Bytes>>();
        Ok(match self {
            Self::Channels(..) => Reply::bulks(names()),
            Self::Patterns => Reply::count(names().len()),
            Self::Subscribers(_, channels) => {
                let mut totals = vec![0; channels.len()];
                for counts in rows.iter().filter_map(Datum::as_array) {
                    for (total, count) in totals.iter_mut().zip(counts.to_vec()) {
                        *total += count.as_number().unwrap_or(0.0) as usize;
                    }
                }
                let pair =
                    |(channel, total): (&Bytes, usize)| [Reply::Bulk(channel.clone()), Reply::count(total)];
                Reply::Array(channels.iter().zip(totals).flat_map(pair).collect())
            }
        })
    }

    fn encode(&self) -> Datum {
        let is_sharded = matches!(self, Self::Channels(Topic::Shard, _) | Self::Subscribers(Topic::Shard, _));
        let subject = match self {
            Self::Channels(_, pattern) => ("channels", pattern.cloned().map_or(Datum::Null, Datum::Binary)),
            Self::Subscribers(_, channels) => {
                ("subscribers", Datum::array(channels.iter().cloned().map(Datum::Binary)))
            }
            Self::Patterns => ("patterns", Datum::Null),
        };
        Datum::object([subject, ("shard", Datum::Bool(is_sharded))])
    }
}

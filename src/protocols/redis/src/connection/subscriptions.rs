//! `SUBSCRIBE`, `UNSUBSCRIBE`, their forms for patterns and shard channels, and `PUBSUB`.
//!
//! `PUBLISH` is answered before its message has passed the feed. So a change of subscriptions first waits for the messages
//! that were published before it: a new subscription gets none of them, and an ending one gets all.

use bytes::Bytes;
use photondb_datum::Text;
use photondb_server::procedures::Call;

use super::Connection;
use super::table::Action;
use crate::RESP;
use crate::keyspace::MESSAGES_TABLE;
use crate::procedure::format::Operation;
use crate::pubsub::{Question, Subscriber, Topic, check_name};
use crate::reply::{Reply, error_about};

impl Connection {
    /// Appends a confirmation for each name, unless it fails.
    pub(super) async fn subscribe(&mut self, topic: Topic, names: &[Bytes]) -> Result<(), Reply> {
        let sequence = match self.sequence().await? {
            Some(sequence) => sequence,
            None => {
                let request = Operation::CreateMessages.begin("", 0).into();
                self.call(Call::writing(RESP, Text::from_static(MESSAGES_TABLE), request)).await?;
                // A follower has the table once it has answered a read.
                self.sequence().await?.unwrap_or(0)
            }
        };
        let mut subscriber = match self.subscriber.take() {
            Some(subscriber) => subscriber,
            None => {
                let session = self.login.session()?;
                Subscriber::join(&self.port.hub, session, self.permit.id()).await?
            }
        };
        subscriber.catch_up(sequence).await;
        let checked = subscriber.check_room(topic, names);
        if checked.is_ok() {
            let kind = ["subscribe", "psubscribe", "ssubscribe"][topic as usize];
            for name in names {
                subscriber.add(topic, name);
                self.confirm(kind, Some(name.clone()), subscriber.confirmed_count(topic));
            }
        }
        self.subscriber = Some(subscriber).filter(|subscriber| subscriber.count() > 0);
        self.port.announcer.flush().await;
        checked
    }

    /// Appends a confirmation for each name. Without names, all subscriptions of that kind end.
    pub(super) async fn unsubscribe(&mut self, topic: Topic, names: &[Bytes]) {
        let mut subscriber = self.subscriber.take();
        let mut has_lost_messages = false;
        let mut has_leader = false;
        if let Some(subscriber) = &subscriber {
            // A client can unsubscribe even if the cluster has no leader.
            if let Ok(Some(sequence)) = self.sequence().await {
                subscriber.catch_up(sequence).await;
                has_leader = true;
            }
        }
        let all =
            subscriber.iter().filter(|_| names.is_empty()).flat_map(|subscriber| subscriber.names(topic));
        let mut ended: Vec<_> = all.chain(names).map(|name| (Some(name.clone()), 0)).collect();
        if ended.is_empty() {
            ended.push((None, 0));
        }
        if let Some(subscriber) = &mut subscriber {
            for (name, count) in &mut ended {
                name.iter().for_each(|name| subscriber.remove(topic, name));
                *count = subscriber.confirmed_count(topic);
            }
            // No message may follow its confirmation, except that none fits into the array of `EXEC`.
            let bytes_max = if self.queue.is_some() { 0 } else { usize::MAX };
            has_lost_messages =
                subscriber.take(self.version, bytes_max, &mut self.transport.output).is_none();
        }
        let kind = ["unsubscribe", "punsubscribe", "sunsubscribe"][topic as usize];
        if !has_lost_messages {
            ended.into_iter().for_each(|(name, count)| self.confirm(kind, name, count));
        }
        // One that has lost messages stays, and ends the connection.
        self.subscriber = subscriber.filter(|subscriber| subscriber.count() > 0 || has_lost_messages);
        if has_leader {
            self.port.announcer.flush().await;
        }
    }

    pub(super) async fn pubsub(&mut self, action: Action, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let question = match (action, &arguments[2..]) {
            (Action::PubsubNumSub(topic), channels) => Question::Subscribers(topic, channels),
            (_, [_, _, ..]) => {
                let before = "ERR unknown subcommand or wrong number of arguments for '";
                return Err(error_about(before, &arguments[1], "'. Try PUBSUB HELP."));
            }
            (Action::PubsubChannels(topic), pattern) => Question::Channels(topic, pattern.first()),
            _ => Question::Patterns,
        };
        arguments[2..].iter().try_for_each(|name| check_name(name))?;
        // The names of channels are only for those who may subscribe.
        self.sequence().await?;
        let session = self.login.session()?;
        Ok(question.ask(session).await?)
    }

    /// The sequence of the last messages, if their table exists. Fails unless the user may subscribe.
    async fn sequence(&mut self) -> Result<Option<u64>, Reply> {
        Ok(self.ask(Operation::Sequence).await?.first_chunk().map(|bytes| u64::from_le_bytes(*bytes)))
    }

    fn confirm(&mut self, kind: &'static str, name: Option<Bytes>, count: usize) {
        self.write(&Reply::Push(vec![Reply::bulk(kind), Reply::optional(name), Reply::count(count)]));
    }
}

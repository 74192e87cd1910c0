//! What happens to a request: it is refused, queued, added to the batch, or answered by the connection.

use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_datum::Text;

use super::table::{Action, Local, Target, is_word};
use super::transaction::Watches;
use super::{Connection, End, info, introspection};
use crate::commands::{Wait, wrong_arity};
use crate::keyspace::DEFAULT_BUCKET;
use crate::reply::{Reply, Version};

impl Connection {
    /// Handles a request. Its reply follows those of the earlier ones, perhaps only with the batch.
    pub(super) async fn dispatch(&mut self, arguments: Vec<Bytes>) -> Result<(), End> {
        let admitted = match Target::of(&arguments) {
            Ok(target) => self.admit(target, arguments.len()),
            // Otherwise any web page could send commands to a local server, as the body of an HTTP request.
            Err(_) if is_word(&arguments[0], "post") || is_word(&arguments[0], "host:") => {
                tracing::warn!(client = %self.client, "an HTTP request at the port for Redis clients was refused");
                return Err(End::AtOnce);
            }
            Err(error) => Err(error),
        };
        if admitted.as_ref().is_ok_and(|target| self.must_serve_waiters(target, &arguments)) {
            Box::pin(self.serve_waiters()).await?;
        }
        if let Ok(Target::Procedure(command)) = &admitted {
            self.scripts.note(command, &arguments);
            self.note_fed_keys(command, &arguments);
        }
        if let (Ok(Target::Procedure(command)), None) = (&admitted, &self.queue)
            && !matches!(command.name, "flushdb" | "flushall")
        {
            if let Some(wait) = Wait::of(command, &arguments) {
                self.run_batch().await?;
                self.make_room().await?;
                return Box::pin(self.run_blocking(command, &arguments, wait)).await;
            }
            if !self.batch.has_room(&arguments, self.port.batch_commands_max) {
                self.run_batch().await?;
            }
            self.batch.push(command, &arguments, self.version, &self.port.hub);
            return Ok(());
        }
        self.run_batch().await?;
        self.make_room().await?;
        match admitted {
            Err(error) => self.refuse(&error),
            Ok(Target::Connection(command)) if self.queue.is_none() || is_never_queued(command.action) => {
                self.run_local(command, &arguments).await;
                if command.action == Action::Quit {
                    return Err(End::AfterReplies);
                }
            }
            Ok(Target::Procedure(_)) if self.queue.is_none() => {
                Box::pin(self.flush_in_steps(&arguments)).await
            }
            Ok(target) => match self.enqueue(target, &arguments) {
                Ok(()) => self.write(&Reply::status("QUEUED")),
                Err(error) => self.refuse(&error),
            },
        }
        Ok(())
    }

    /// Checks a request in the same order as Redis.
    fn admit(&mut self, target: Target, argument_count: usize) -> Result<Target, Reply> {
        let action = target.action();
        let checked = target.check_arity(argument_count).and_then(|()| {
            if !matches!(action, Some(Action::Auth | Action::Hello | Action::Quit | Action::Reset)) {
                self.login.session()?;
            }
            if self.is_in_subscribed_mode() && !action.is_some_and(is_allowed_while_subscribed) {
                return Err(Reply::error(format!(
                    "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are \
                     allowed in this context",
                    target.name()
                )));
            }
            Ok(target)
        });
        checked.map_err(|error| if action == Some(Action::Exec) { self.refuse_exec(error) } else { error })
    }

    pub(super) fn refuse(&mut self, error: &Reply) {
        if let Some(queue) = &mut self.queue {
            queue.abort();
        }
        self.write(error);
        self.count(true, Duration::ZERO);
    }

    /// Runs a command of the connection, and appends its reply.
    pub(super) async fn run_local(&mut self, command: &'static Local, arguments: &[Bytes]) {
        let began = Instant::now();
        // These write their replies themselves. Their futures are large, and most connections never need them.
        let result = match command.action {
            Action::Exec => Box::pin(self.exec()).await,
            Action::Subscribe(topic) => Box::pin(self.subscribe(topic, &arguments[1..])).await,
            Action::Unsubscribe(topic) => {
                Box::pin(self.unsubscribe(topic, &arguments[1..])).await;
                Ok(())
            }
            _ => self.answer(command, arguments).await.map(|reply| self.write(&reply)),
        };
        if let Err(error) = &result {
            self.write(error);
        }
        self.update_listing();
        self.count(result.is_err(), began.elapsed());
    }

    async fn answer(&mut self, command: &'static Local, arguments: &[Bytes]) -> Result<Reply, Reply> {
        let (rest, after_subcommand) = (&arguments[1..], arguments.get(2..).unwrap_or_default());
        match command.action {
            Action::Auth => Box::pin(self.auth(rest)).await,
            Action::ClientGetName => Ok(self.client_name()),
            Action::ClientId => Ok(Reply::Integer(self.permit.id() as i64)),
            Action::ClientInfo => Ok(self.client_info()),
            Action::ClientList => self.client_list(after_subcommand),
            Action::ClientSetInfo => self.set_client_info(&arguments[2], &arguments[3]),
            Action::ClientSetName => self.set_client_name(&arguments[2]),
            Action::CommandCount => Ok(Reply::count(Target::all().count())),
            Action::CommandDocs => Ok(Reply::Map(Vec::new())),
            Action::CommandGetKeys => introspection::keys(after_subcommand),
            Action::CommandInfo => introspection::describe(after_subcommand),
            Action::CommandList => introspection::names(after_subcommand),
            Action::ConfigGet => Ok(info::settings(&self.port, after_subcommand)),
            Action::Discard => self.discard(),
            Action::Hello => Box::pin(self.hello(rest)).await,
            Action::Help => Ok(introspection::help(command.name)),
            Action::Info => Box::pin(self.info(rest)).await,
            Action::ListBuckets => Box::pin(self.list_buckets()).await,
            Action::Multi => self.multi(),
            Action::Ping => self.ping(rest),
            Action::PubsubChannels(_) | Action::PubsubNumPat | Action::PubsubNumSub(_) => {
                Box::pin(self.pubsub(command.action, arguments)).await
            }
            Action::Reset => Ok(self.reset()),
            Action::Select => self.select(arguments),
            Action::Sync => Box::pin(self.sync()).await,
            Action::Unwatch => {
                self.watches = Watches::default();
                Ok(Reply::ok())
            }
            Action::Watch => Box::pin(self.watch(rest)).await,
            Action::Quit => Ok(Reply::ok()),
            Action::Exec | Action::Subscribe(_) | Action::Unsubscribe(_) => {
                unreachable!("`run_local` runs the commands with several replies")
            }
        }
    }

    fn ping(&self, arguments: &[Bytes]) -> Result<Reply, Reply> {
        match arguments {
            [_, _, ..] => Err(wrong_arity("ping")),
            _ if self.is_in_subscribed_mode() => {
                Ok(Reply::bulks([Bytes::from("pong"), arguments.first().cloned().unwrap_or_default()]))
            }
            [] => Ok(Reply::status("PONG")),
            [text] => Ok(Reply::Bulk(text.clone())),
        }
    }

    fn reset(&mut self) -> Reply {
        (self.queue, self.watches, self.subscriber) = (None, Watches::default(), None);
        (self.version, self.bucket) = (Version::Resp2, Text::from_static(DEFAULT_BUCKET));
        self.clear_client_name();
        self.log_out();
        Reply::status("RESET")
    }

    /// In RESP2, replies look like messages, so a subscriber may only use a few commands.
    fn is_in_subscribed_mode(&self) -> bool {
        self.subscriber.is_some() && self.version == Version::Resp2
    }
}

fn is_never_queued(action: Action) -> bool {
    matches!(
        action,
        Action::Exec | Action::Discard | Action::Multi | Action::Watch | Action::Quit | Action::Reset
    )
}

fn is_allowed_while_subscribed(action: Action) -> bool {
    matches!(
        action,
        Action::Subscribe(_) | Action::Unsubscribe(_) | Action::Ping | Action::Quit | Action::Reset
    )
}

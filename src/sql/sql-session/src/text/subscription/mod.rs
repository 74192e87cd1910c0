//! Runs one subscription of a WebSocket, on the database of this server that outlives elections.

mod definition;
mod messages;
mod polled;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::Cancel;
use photondb_base::inline_budget::run_inline;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_server::access::request_too_large;
use photondb_server::limits::INLINE_BUDGET;
use photondb_server::live_queries::{LiveQuery, LiveQueryGuard};
use photondb_server::metrics::QueryKind;
use photondb_server::protocol::{ClientSession, FeedReader, FeedRow};
use photondb_server::routing::until_feed_can_open;
use photondb_server::sql_text::{SqlForm, SqlSubscriber};
use photondb_sql_value::{Entity, Error, Reason, SqlState};
use photondb_table::FlushedFile;
use serde_json::json;
use tokio::time::timeout;

use self::definition::Definition;
pub(super) use self::polled::PolledSubscription;
use super::json::{Failure, parameters};
use crate::Settings;
use crate::errors::{cancelled, from_reql};
use crate::host::Host;
use crate::host::subscription::{InitialRows, Subscription, SubscriptionRequest, table_changed};
use crate::limits::ConversionLimits;
use crate::request::SessionFacts;
use crate::statement::outline;

/// How long the snapshot of the initial rows is kept for a client that does not ask for their next batch.
const NEXT_BATCH_TIMEOUT: Duration = Duration::from_secs(300);
/// Maximum number of changes that are taken from the feed at once.
const CHANGES_MAX: usize = 256;

/// Stops the work of a subscription on the workers.
struct CancelOnDrop(Cancel);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}

/// An open subscription.
struct Delivery {
    client: ClientSession,
    subscriber: SqlSubscriber,
    subscription: Arc<Subscription>,
    listing: LiveQueryGuard,
    as_user: Option<String>,
    batch_size: usize,
}

/// Sends rows until the future is dropped, or an error ends the subscription.
pub(super) async fn run(client: ClientSession, subscriber: SqlSubscriber) -> Result<Infallible, Failure> {
    let cancel = CancelOnDrop(Cancel::default());
    // Subscriptions are many and last long, so their futures have no room for what happens only once.
    let (delivery, initial, mut feed) = Box::pin(open(client, subscriber, cancel.0.clone())).await?;
    let sending = async {
        Box::pin(delivery.send_initial(initial)).await.map_err(change_failure)?;
        loop {
            let rows = feed.next().await.map_err(feed_failure)?.rows;
            Box::pin(delivery.send_changes(rows.into())).await?;
            tokio::task::coop::consume_budget().await;
        }
    };
    tokio::select! {
        biased;
        () = delivery.listing.killed() => {
            let error = Error::new(SqlState::QUERY_CANCELED, "the subscription was ended by KILL LIVE QUERY");
            Err(Failure::new("SUBSCRIPTION_KILLED", error))
        }
        ended = sending => ended,
    }
}

async fn open(
    client: ClientSession,
    subscriber: SqlSubscriber,
    cancel: Cancel,
) -> Result<(Delivery, InitialRows, FeedReader), Failure> {
    let began = Instant::now();
    let context = Arc::clone(client.context());
    let principal = client.principal().clone();
    let limits = context.restricted_limits(&principal);
    context.process.activity.count_query();
    context.count_request(&principal, limits.as_ref()).map_err(from_reql)?;
    if let Some(limits) = limits.filter(|limits| subscriber.definition.len() > limits.request_bytes_max) {
        return Err(from_reql(request_too_large(limits.request_bytes_max)).into());
    }
    // The initial rows have all writes that were acknowledged before.
    until_feed_can_open(context.backend.as_ref()).await.map_err(|outage| unavailable(&outage.to_string()))?;
    let _permit = Arc::clone(&subscriber.workers).acquire_owned().await;
    let _admitted = context.admission.admit(subscriber.definition.len(), async || ()).await;
    let session = client.clone();
    let opened = context.on_worker(&principal, limits, || Delivery::open(session, subscriber, cancel)).await;
    let kind = if matches!(opened, Ok(Ok(_))) { QueryKind::Feed } else { QueryKind::Error };
    client.metrics().record(kind, began.elapsed());
    opened.map_err(from_reql)?
}

impl Delivery {
    /// Blocks.
    fn open(
        client: ClientSession,
        mut subscriber: SqlSubscriber,
        cancel: Cancel,
    ) -> Result<(Self, InitialRows, FeedReader), Failure> {
        if cancel.is_cancelled() {
            return Err(cancelled().into());
        }
        let mut limits = ConversionLimits::new(client.context(), client.principal(), None);
        limits.cancel = cancel.clone();
        let Definition {
            query,
            parameters: values,
            namespace,
            as_user,
            last_rows,
            batch_size,
            includes_flushes,
        } = Definition::parse(&std::mem::take(&mut subscriber.definition), limits)?;
        let database =
            client.context().backend.feed_database().ok_or_else(|| unavailable("it is starting"))?;
        let host = Host::of(&database);
        let state = database.catalog.state();
        let principal = match &as_user {
            Some(user) => host.acting_principal(client.principal(), user)?,
            None => client.principal().clone(),
        };
        let mut options = json!({ "last_rows": last_rows, "batch_size": batch_size });
        if includes_flushes {
            options["flushes"] = json!(true);
        }
        let listed = LiveQuery {
            id: format!("{}-{}", subscriber.connection_id, subscriber.number),
            connection_id: subscriber.connection_id.to_string(),
            subscription_id: subscriber.id.to_string(),
            user: principal.uid().as_ref().unwrap_or(principal.user()).to_string(),
            query: outline(query.text()).unwrap_or_else(|| "(a long statement)".to_owned()),
            options: options.to_string(),
            server: state.server().name.to_string(),
            ..LiveQuery::default()
        };
        let namespace =
            namespace.map(|name| host.connect(&name)).transpose()?.map(|(response, _)| response.text);
        let facts = SessionFacts::new(namespace.as_deref(), Settings::new(principal.user()));
        let request = SubscriptionRequest {
            principal,
            cancel: cancel.clone(),
            facts,
            query,
            last_rows,
            includes_flushes,
            has_fixed_columns: subscriber.form == SqlForm::Versioned,
        };
        // `ALTER TABLE` may replace the table by its copy meanwhile.
        let (subscription, initial, stream) =
            Subscription::open(host, request, |types, environment| parameters(&values, types, environment))
                .map_err(change_failure)?;
        let table = subscription.table();
        let listed = LiveQuery { namespace: table.schema.clone(), table: table.name.clone(), ..listed };
        let listing = client.context().process.live_queries.add(listed, cancel);
        let feed = FeedReader::new(&client, Arc::clone(&database), stream, CHANGES_MAX);
        let subscription = Arc::new(subscription);
        Ok((Self { client, subscriber, subscription, listing, as_user, batch_size }, initial, feed))
    }

    async fn send_initial(&self, mut initial: InitialRows) -> Result<(), Error> {
        let Self { subscriber, subscription, .. } = self;
        let batch_size = self.batch_size;
        for number in 0.. {
            let (rows, rest) = self
                .on_worker(move |subscription| {
                    subscription.check_readable()?;
                    initial.next_batch(&subscription.writer, batch_size)
                })
                .await?;
            self.client.metrics().rows.add(rows.len());
            self.send(messages::initial(subscriber, &subscription.writer, number, rows, rest.is_some()))
                .await?;
            let Some(rest) = rest else { break };
            initial = rest;
            if subscriber.form == SqlForm::Versioned
                && timeout(NEXT_BATCH_TIMEOUT, subscriber.next_batch.notified()).await.is_err()
            {
                let message =
                    format!("next_batch has not arrived within {} seconds", NEXT_BATCH_TIMEOUT.as_secs());
                return Err(Error::new(SqlState::QUERY_CANCELED, message));
            }
        }
        Ok(())
    }

    async fn send_changes(&self, rows: Arc<[FeedRow]>) -> Result<(), Failure> {
        let end = rows.iter().position(|row| row.datum().get("error").is_some()).unwrap_or(rows.len());
        let mut start = 0;
        while start < end {
            if let Some(file) = flushed_file(&rows[start]) {
                self.send(messages::flush(&self.subscriber, &self.subscription, &file)).await?;
                start += 1;
                continue;
            }
            let end = (start..end).find(|position| flushed_file(&rows[*position]).is_some()).unwrap_or(end);
            let converted = match run_inline(INLINE_BUDGET, || self.subscription.convert(&rows[start..end])) {
                Ok(converted) => converted,
                Err(_) => {
                    let rows = Arc::clone(&rows);
                    self.on_worker(move |subscription| subscription.convert(&rows[start..end])).await
                }
            };
            let (count, changes) = converted.map_err(change_failure)?;
            start += count;
            if !changes.is_empty() {
                self.listing.count_changes(changes.len());
                self.send(messages::changes(&self.subscriber, &changes)).await?;
            }
        }
        if end < rows.len() {
            let error = Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "changes were lost, because they came faster than they were read",
            );
            return Err(Failure::new("CHANGES_LOST", error.with_hint("Subscribe again.")));
        }
        Ok(())
    }

    async fn on_worker<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Subscription) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let subscription = Arc::clone(&self.subscription);
        let caller = self.subscription.caller();
        let _permit = self.subscriber.workers.acquire().await;
        let work = move || work(&subscription);
        self.client
            .context()
            .on_worker(caller.principal(), caller.restricted_limits(), work)
            .await
            .map_err(from_reql)?
    }

    /// Waits for room in the queue of the socket. Meanwhile, changes stay in the feed.
    async fn send(&self, messages: Vec<String>) -> Result<(), Error> {
        self.subscriber.out.room().await;
        if let Some(user) = &self.as_user {
            let caller = self.client.principal();
            match run_inline(INLINE_BUDGET, || self.subscription.check_acting(caller, user)) {
                Ok(checked) => checked?,
                Err(_) => {
                    let caller = caller.clone();
                    let user = user.clone();
                    self.on_worker(move |subscription| subscription.check_acting(&caller, &user)).await?;
                }
            }
        }
        self.subscriber.out.push(messages);
        Ok(())
    }
}

fn flushed_file(row: &FeedRow) -> Option<FlushedFile> {
    FlushedFile::read(&row.datum().get(FlushedFile::FIELD)?)
}

fn unavailable(reason: &str) -> Error {
    Error::new(SqlState::CANNOT_CONNECT_NOW, format!("this server cannot open subscriptions now: {reason}"))
}

fn feed_failure(error: ReqlError) -> Failure {
    match error.kind {
        ErrorKind::OpFailed if error.reason == Reason::Stopping => unavailable("it is stopping").into(),
        ErrorKind::OpFailed => change_failure(table_changed()),
        _ => from_reql(error).into(),
    }
}

fn change_failure(failure: impl Into<Failure>) -> Failure {
    let failure = failure.into();
    if matches!(failure.reason(), Reason::RulesChanged | Reason::Dropped(Entity::Table)) {
        return Failure::new("TABLE_CHANGED", table_changed());
    }
    failure
}

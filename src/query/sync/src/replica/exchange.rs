//! What a replica sends and receives on one connection.

use photondb_datum::Text;
use photondb_storage::{Batch, Durability};

use super::records::{OwnShape, Progress};
use super::{Replica, Result, SyncError};
use crate::facts::TableFacts;
use crate::limits::{PUSH_BYTES, PUSH_MUTATIONS_MAX};
use crate::message::{ClientMessage, Push, ServerMessage};
use crate::mutation::{Answer, ENVELOPE_BYTES, MutationLimits, Rejection, RejectionKind};
use crate::shape::TableName;

/// The state of a connection after the server's greeting.
#[derive(Default)]
pub(super) struct Exchange {
    phase: Phase,
    /// The ids of the shapes in the last `follow`.
    shapes: Vec<u32>,
    push: Option<SentPush>,
    /// The first refusal of a shape in the last `follow`.
    refusal: Option<Rejection>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Phase {
    /// `follow` has to be sent. Until it is answered, rows belong to an earlier one, and are ignored.
    #[default]
    Unsubscribed,
    Requested,
    Loading,
    Live,
}

/// A push whose checkpoint has not arrived.
struct SentPush {
    /// The number of answers that the server owes. `None` when they have arrived.
    awaited: Option<usize>,
    answers: Vec<Answer>,
    /// The last barrier that was requested before it.
    barrier: u64,
}

impl Exchange {
    fn note_refusal(&mut self, own: &OwnShape, reason: Rejection) {
        let message = format!("A shape of `{}` is refused: {}", own.shape.table, reason.message);
        self.refusal.get_or_insert(Rejection { message, ..reason });
    }
}

impl Replica {
    /// Forgets the connection. The next one begins with the server's greeting.
    pub fn disconnect(&mut self) {
        self.exchange = None;
    }

    /// Whether all shapes are loaded, and their changes arrive.
    pub fn is_live(&self) -> bool {
        self.exchange
            .as_ref()
            .is_some_and(|exchange| exchange.phase == Phase::Live && exchange.shapes == self.shape_ids())
    }

    /// Why the server has refused a shape on this connection.
    pub fn refusal(&self) -> Option<&Rejection> {
        self.exchange.as_ref()?.refusal.as_ref()
    }

    /// The next message to send. To be called after all other methods and after local commits, until there is none.
    pub fn next_message(&mut self, now_ms: u64) -> Result<Option<ClientMessage>> {
        self.in_exchange(|replica, exchange| {
            replica.pending.refresh(replica.engine.snapshot().as_ref())?;
            // An earlier push is repeated before `follow`, because the rows may already contain it.
            if exchange.push.is_none() && !(replica.pending.queue.is_empty() && replica.barriers.is_empty()) {
                return replica.push(exchange, now_ms).map(Some);
            }
            let is_outdated = exchange.phase != Phase::Requested && exchange.shapes != replica.shape_ids();
            if exchange.phase != Phase::Unsubscribed && !is_outdated {
                return Ok(None);
            }
            exchange.phase = Phase::Requested;
            exchange.shapes = replica.shape_ids();
            exchange.refusal = None;
            Ok(Some(ClientMessage::Follow(replica.digests()?)))
        })
    }

    /// Handles a message. After an error, the connection must be closed.
    pub fn receive(&mut self, message: ServerMessage, now_ms: u64) -> Result<()> {
        match message {
            ServerMessage::Hello { uid, limits, servers } => self.greet(uid, limits, servers),
            ServerMessage::Error(message) => Err(SyncError::Server(message)),
            other => self.in_exchange(|replica, exchange| replica.handle(exchange, other, now_ms)),
        }
    }

    /// Does nothing without a connection. An error ends it.
    fn in_exchange<T: Default>(
        &mut self,
        work: impl FnOnce(&mut Self, &mut Exchange) -> Result<T>,
    ) -> Result<T> {
        let Some(mut exchange) = self.exchange.take() else { return Ok(T::default()) };
        work(self, &mut exchange).inspect(|_| self.exchange = Some(exchange))
    }

    fn greet(&mut self, uid: Text, limits: MutationLimits, servers: Vec<Text>) -> Result<()> {
        if let Some(owner) = self.settings.uid.clone().filter(|owner| *owner != uid) {
            return Err(SyncError::OtherUser { owner, uid });
        }
        if self.progress.sent > 0 && !servers.iter().any(|id| self.settings.servers.contains(id)) {
            // A dump may have brought the effects here, without the receipts. No server runs a push of this age.
            self.store_progress(Progress { sent_at_ms: 0, ..self.progress })?;
        }
        self.change_settings(|settings| {
            settings.uid = Some(uid);
            settings.servers = servers;
            settings.limits = limits;
        })?;
        self.tables.set_limits(limits);
        self.exchange = Some(Exchange::default());
        Ok(())
    }

    fn handle(&mut self, exchange: &mut Exchange, message: ServerMessage, now_ms: u64) -> Result<()> {
        match message {
            ServerMessage::Answers(answers) => {
                let push = exchange.push.as_mut().filter(|push| push.awaited == Some(answers.len()));
                let push = push.ok_or(SyncError::Protocol)?;
                push.awaited = None;
                push.answers.extend(answers);
            }
            ServerMessage::Shapes(tables) => {
                exchange.phase = Phase::Loading;
                for (position, facts) in tables.into_iter().enumerate() {
                    if let Some((own, facts)) = self.shape_at(exchange, position).zip(facts)
                        && self.adopt(&own.shape.table, facts)?
                    {
                        exchange.phase = Phase::Unsubscribed;
                    }
                }
            }
            _ if matches!(exchange.phase, Phase::Unsubscribed | Phase::Requested) => {}
            ServerMessage::Refused(position, reason) => {
                if let Some(own) = self.shape_at(exchange, position) {
                    self.empty(&own)?;
                    exchange.note_refusal(&own, reason);
                }
            }
            ServerMessage::Suspended(position, reason) => {
                if let Some(own) = self.shape_at(exchange, position) {
                    exchange.note_refusal(&own, reason);
                }
            }
            ServerMessage::Rows(rows) => {
                if let Some(own) = self.shape_at(exchange, rows.shape) {
                    self.stage(&own, rows)?;
                }
            }
            ServerMessage::Checkpoint => {
                let push = exchange.push.take_if(|push| push.awaited.is_none());
                self.apply_checkpoint(push.as_ref().map_or(&[], |push| &push.answers), now_ms)?;
                exchange.phase = Phase::Live;
                if let Some(push) = push.filter(|_| exchange.shapes == self.shape_ids()) {
                    self.barriers.retain(|barrier| {
                        barrier.number > push.barrier || barrier.answered > self.progress.answered
                    });
                }
            }
            ServerMessage::Reload => exchange.phase = Phase::Unsubscribed,
            ServerMessage::Hello { .. } | ServerMessage::Error(_) | ServerMessage::Other => {}
        }
        Ok(())
    }

    fn push(&mut self, exchange: &mut Exchange, now_ms: u64) -> Result<ClientMessage> {
        let limits = self.settings.limits;
        let is_repeated = self.progress.sent > 0;
        let mut mutations = Vec::new();
        let mut answers = Vec::new();
        let mut bytes = 0;
        for queued in
            self.pending.queue.iter().take(if is_repeated { self.progress.sent } else { PUSH_MUTATIONS_MAX })
        {
            bytes += queued.bytes;
            if !mutations.is_empty() && bytes + ENVELOPE_BYTES > limits.bytes_max.min(PUSH_BYTES) {
                break;
            }
            // The limit has been lowered since its commit.
            if let Err(message) = limits.check(0, bytes) {
                let kind = if is_repeated { RejectionKind::OutcomeUnknown } else { RejectionKind::Invalid };
                answers.push(Err(kind.with(&message)));
                break;
            }
            mutations.push(queued.mutation.clone());
        }
        if !is_repeated && !mutations.is_empty() {
            self.store_progress(Progress { sent: mutations.len(), sent_at_ms: now_ms, ..self.progress })?;
        }
        exchange.push =
            Some(SentPush { awaited: Some(mutations.len()), answers, barrier: self.last_barrier });
        let age_ms = if is_repeated { now_ms.saturating_sub(self.progress.sent_at_ms) } else { 0 };
        Ok(ClientMessage::Push(Push { mutations, age_ms, unreadable: Vec::new() }))
    }

    fn store_progress(&mut self, progress: Progress) -> Result<()> {
        let mut batch = Batch::new();
        progress.store(&mut batch);
        self.engine.commit_with(batch, Durability::Hard)?;
        self.progress = progress;
        Ok(())
    }

    /// Takes over the settings of a table. Returns whether that has removed rows, so that the digests are void.
    fn adopt(&mut self, table: &TableName, facts: TableFacts) -> Result<bool> {
        let known = self.settings.tables.get(table);
        let has_other_key = known.is_none_or(|known| known.primary_key != facts.primary_key);
        let has_other_facts = known != Some(&facts);
        let mut had_rows = false;
        if has_other_key {
            for own in self.settings.shapes.clone().iter().filter(|own| own.shape.table == *table) {
                had_rows |= self.empty(own)?;
            }
        }
        if has_other_facts {
            self.tables.define(table, &facts)?;
        }
        self.change_settings(|settings| drop(settings.tables.insert(table.clone(), facts)))?;
        if has_other_key {
            self.pending.refresh(self.engine.snapshot().as_ref())?;
            let written =
                self.pending.rows().filter(|row| row.table == *table).map(|row| (row.clone(), None));
            self.rebase(written.collect(), 0, Batch::new())?;
        }
        Ok(had_rows)
    }

    fn shape_ids(&self) -> Vec<u32> {
        self.settings.shapes.iter().map(|own| own.id).collect()
    }

    /// The shape to which the server refers, unless it is no longer followed.
    fn shape_at(&self, exchange: &Exchange, position: usize) -> Option<OwnShape> {
        let id = exchange.shapes.get(position)?;
        self.settings.shapes.iter().find(|own| own.id == *id).cloned()
    }
}

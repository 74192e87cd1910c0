//! The server's end: it sends the rows in which a replica differs, and then their changes.

mod load;

use std::collections::VecDeque;

use photondb_datum::{Datum, Text};
use photondb_plan::live::Difference;
use photondb_plan::shapes::Shapes;
use photondb_reql::ReqlError;

use self::load::Load;
use crate::digest::{Digests, key_hash, row_hash};
use crate::limits::ROWS_MESSAGE_BYTES;
use crate::message::{Rows, SentRow, ServerMessage};

/// A shape that a server has accepted.
#[derive(Clone, Debug)]
pub struct SentShape {
    /// Its position in the client's message.
    pub position: usize,
    /// The primary key of its table.
    pub primary_key: Text,
}

/// Produces the rows and checkpoints for one `follow` of a replica. The default has no shapes.
#[derive(Default)]
pub struct Sender {
    source: Option<Box<dyn Shapes>>,
    /// One for each shape of the source. `None` if it has turned out to be too large.
    shapes: Vec<Option<SentShape>>,
    loads: VecDeque<Load>,
}

impl Sender {
    /// Begins at the newest snapshot. A scan compares keys up to a memory of `scan_bytes_max`.
    pub fn new(
        mut source: Box<dyn Shapes>,
        shapes: Vec<(SentShape, Digests)>,
        scan_bytes_max: usize,
    ) -> Result<Self, ReqlError> {
        source.advance()?;
        let mut sender = Self { source: Some(source), ..Self::default() };
        for (index, (shape, digests)) in shapes.into_iter().enumerate() {
            sender.loads.push_back(Load::new(index, shape.clone(), digests, scan_bytes_max));
            sender.shapes.push(Some(shape));
        }
        Ok(sender)
    }

    /// Does a bounded part of the load. Must be repeated until it returns the checkpoint.
    pub fn load(&mut self) -> Result<Option<ServerMessage>, ReqlError> {
        let Some(source) = &mut self.source else { return Ok(Some(ServerMessage::Checkpoint)) };
        let message = match self.loads.front_mut().map(|load| (load.step(source.as_ref()), load)) {
            None => {
                source.release();
                Some(ServerMessage::Checkpoint)
            }
            Some((Ok(rows), load)) => {
                if load.is_done() {
                    self.loads.pop_front();
                }
                rows.map(ServerMessage::Rows)
            }
            Some((Err(error), load)) => {
                let shape = self.shapes[load.index].take();
                self.loads.pop_front();
                shape.map(|shape| ServerMessage::refusal(shape.position, error)).transpose()?
            }
        };
        source.check_rights()?;
        Ok(message)
    }

    /// The memory of the keys that the load has collected, in bytes.
    pub fn load_bytes(&self) -> usize {
        self.loads.front().map_or(0, |load| load.found_bytes)
    }

    /// The changes up to the newest snapshot, with their checkpoint. After a push, there is one even without changes.
    /// `None` if the replica has to reload, which also reveals a lasting error.
    pub fn changes(&mut self, is_after_push: bool) -> Option<Vec<ServerMessage>> {
        let mut messages = Vec::new();
        if let Some(source) = &mut self.source {
            let changes = source.advance().ok()??;
            source.release();
            source.check_rights().ok()?;
            for (shape, differences) in self.shapes.iter().zip(changes) {
                if let Some(shape) = shape {
                    shape.add_changes(differences, &mut messages);
                }
            }
        }
        if is_after_push || !messages.is_empty() {
            messages.push(ServerMessage::Checkpoint);
        }
        Some(messages)
    }

    /// Whether [`Sender::changes`] has to be called again without waiting for the source's callback.
    pub fn is_behind(&self) -> bool {
        self.source.as_ref().is_some_and(|source| source.is_behind())
    }
}

impl SentShape {
    fn key_of(&self, document: &Datum) -> Datum {
        document.get(&self.primary_key).unwrap_or(Datum::Null)
    }

    fn add_changes(&self, differences: Vec<Difference>, messages: &mut Vec<ServerMessage>) {
        let mut differences = differences.into_iter().peekable();
        while differences.peek().is_some() {
            let mut rows = Rows { shape: self.position, ..Rows::default() };
            let mut bytes = 0;
            while let Some(Difference { old, new }) = differences.next_if(|_| bytes < ROWS_MESSAGE_BYTES) {
                let Some(key) = new.as_ref().or(old.as_ref()).map(|row| self.key_of(row)) else { continue };
                bytes += new.as_ref().unwrap_or(&key).packed_bytes();
                match new {
                    Some(document) => rows.rows.push(SentRow {
                        key_hash: key_hash(&key),
                        hash: row_hash(&document),
                        document,
                    }),
                    None => rows.removed.push((key_hash(&key), key)),
                }
            }
            messages.push(ServerMessage::Rows(rows));
        }
    }
}

//! Reads a table in the order of its keys, and compares two such reads. Each holds one batch, and has requested the next.

use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Instant;

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use super::documents::{Documents, KEYS_MAX, literal_term};
use super::endpoint::{Endpoint, Servers};
use crate::command_error::CommandError;
use crate::session::{Session, Ticket};
use crate::transfer::flaws::Flaws;

/// A cursor that leaves its session free for other queries.
pub(super) struct Scan {
    primary_key: String,
    flaws: Rc<RefCell<Flaws>>,
    rows: VecDeque<Row>,
    next_batch: Option<Ticket>,
}

struct Row {
    key: Datum,
    document: Datum,
}

impl Scan {
    /// Begins after a key, or with the first one.
    pub(super) fn start(
        server: &mut Endpoint,
        documents: &Documents,
        after: Option<Datum>,
    ) -> Result<Self, CommandError> {
        let mut range = documents.name.term();
        if let Some(key) = after {
            range = range.between(literal_term(&key), Term::maxval()).option("left_bound", "open");
        }
        let primary_key = documents.primary_key.clone();
        let ordered = Term::call(TermType::OrderBy, &[range], &[("index", primary_key.as_str().into())]);
        let next_batch = Some(server.session.send(&server.query(&documents.with_texts(&ordered)))?);
        Ok(Self { primary_key, flaws: Rc::clone(&documents.flaws), rows: VecDeque::new(), next_batch })
    }

    pub(super) fn next(&mut self, session: &mut Session) -> Result<Option<Datum>, CommandError> {
        self.peek(session)?;
        Ok(self.rows.pop_front().map(|row| row.document))
    }

    fn peek(&mut self, session: &mut Session) -> Result<Option<&Row>, CommandError> {
        while self.rows.is_empty()
            && let Some(ticket) = self.next_batch.take()
        {
            let mut batch = session.receive_documents(ticket)?;
            let rows = batch.buffered_results();
            if let Some(paused) = batch.pause() {
                self.next_batch = Some(session.request_batch(paused)?);
            }

            for row in rows {
                let Some(document) = self.flaws.borrow_mut().document(row, &self.primary_key)? else {
                    continue;
                };
                let key = document.get(&self.primary_key).unwrap_or(Datum::Null);
                self.rows.push_back(Row { key, document });
            }
        }
        Ok(self.rows.front())
    }

    /// Ends the query at its server.
    pub(super) fn close(self, session: &mut Session) {
        if let Some(ticket) = self.next_batch {
            // Dropping the rows stops the query, and after an error it has ended.
            drop(session.receive_documents(ticket));
        }
    }
}

/// A merge of the original and the copy.
///
/// A document only passes together with an equal one. So if two servers ordered some keys differently, these would
/// become suspects, and no difference would be missed.
pub(super) struct Comparison {
    original: Scan,
    copy: Scan,
}

/// The result of a part of a comparison.
#[derive(Default)]
pub(super) struct Step {
    /// Number of the original's documents that were passed.
    pub(super) compared: u64,
    /// The keys that differed. Their documents may have changed since the batches were read.
    pub(super) suspects: Vec<Datum>,
    pub(super) is_last: bool,
}

impl Comparison {
    pub(super) fn start(servers: &mut Servers, documents: &Documents) -> Result<Self, CommandError> {
        let original = Scan::start(&mut servers.source, documents, None)?;
        let copy = Scan::start(&mut servers.destination, documents, None)?;
        Ok(Self { original, copy })
    }

    /// Continues until the deadline, or until there are enough suspects for one query.
    pub(super) fn advance(
        &mut self,
        servers: &mut Servers,
        documents: &Documents,
        deadline: Instant,
    ) -> Result<Step, CommandError> {
        let mut step = Step::default();
        while step.suspects.len() < KEYS_MAX && Instant::now() < deadline {
            let original = self.original.peek(&mut servers.source.session)?;
            let copy = self.copy.peek(&mut servers.destination.session)?;
            let (order, suspect) = match (original, copy) {
                (None, None) => {
                    step.is_last = true;
                    break;
                }
                (Some(original), Some(copy)) if original.key == copy.key => {
                    let is_same = documents.are_identical(&original.document, &copy.document);
                    (Ordering::Equal, (!is_same).then_some(original))
                }
                (Some(original), Some(copy)) if original.key > copy.key => (Ordering::Greater, Some(copy)),
                (Some(original), _) => (Ordering::Less, Some(original)),
                (None, Some(copy)) => (Ordering::Greater, Some(copy)),
            };
            // A key that is a slice of its batch would keep all of that in memory.
            step.suspects.extend(suspect.map(|row| row.key.detached()));

            if order.is_le() {
                self.original.rows.pop_front();
                step.compared += 1;
            }
            if order.is_ge() {
                self.copy.rows.pop_front();
            }
        }
        Ok(step)
    }

    pub(super) fn close(self, servers: &mut Servers) {
        self.original.close(&mut servers.source.session);
        self.copy.close(&mut servers.destination.session);
    }
}

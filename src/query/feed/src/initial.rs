//! The initial values of a feed of documents.

use std::collections::HashMap;

use bytes::Bytes;
use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadMode, ReadOp, Source};

use crate::error::failed;
use crate::expression::{Documents, Expression};
use crate::hub::Reader;

/// Initial values that have not been delivered yet.
pub(crate) enum Initial {
    /// The document of a feed on a single key, which may not exist.
    Document(Option<Datum>),
    /// The documents of a read.
    Documents(Documents, Repetitions),
}

/// Recognizes the documents that a read finds again. With `squash`, their changes have one row, so they need one initial row.
pub(crate) struct Repetitions {
    primary_key: Text,
    /// How often each of them is still to come.
    expected: HashMap<Bytes, usize>,
}

impl Repetitions {
    fn is_repeated(&mut self, expression: &Expression, document: &Datum) -> Result<bool, ReqlError> {
        let key = document
            .get(&self.primary_key)
            .and_then(|key| encode_long_primary(&key).ok())
            .unwrap_or_default();
        let known = self.expected.remove(&key);

        let remaining = known.map_or_else(|| expression.hits(&key, document, None), Ok)?;
        if remaining > 1 {
            self.expected.insert(key, remaining - 1);
        }
        Ok(known.is_some())
    }
}

impl Initial {
    /// The document with a key.
    pub(crate) fn of_key(reader: &Reader, key: &Datum) -> Result<Self, ReqlError> {
        let expression = reader.expression();
        let snapshot = Some(reader.start()?);
        let document =
            expression.context.shards.get(expression.table, key, ReadMode::Single, snapshot.as_ref());
        let document = document.map_err(|error| failed(&error))?;
        if let Some((view, document)) = expression.restriction().zip(document.as_ref())
            && !view.shows_in_time(document)?
        {
            return Ok(Self::Document(None));
        }

        let document = match expression.restriction() {
            Some(view) => document.map(|document| view.readable(document)),
            None => document,
        };

        // A copy, because the document may be part of a page and be kept for long.
        Ok(Self::Document(document.map(|document| document.view().to_datum())))
    }

    /// The documents that a read finds.
    pub(crate) fn of_source(reader: &Reader, source: Source, primary_key: Text) -> Result<Self, ReqlError> {
        let expression = reader.expression();
        let operation = ReadOp { snapshot: Some(reader.start()?), ..ReadOp::new(expression.table, source) };
        Ok(Self::Documents(
            expression.read(operation)?,
            Repetitions { primary_key, expected: HashMap::new() },
        ))
    }

    /// Appends a batch of rows. Returns `false` at the end.
    pub(crate) fn next_batch(
        &mut self,
        reader: &Reader,
        budget: &Budget,
        out: &mut Vec<Datum>,
    ) -> Result<bool, ReqlError> {
        let expression = reader.expression();
        match self {
            Self::Document(document) => {
                let view = document.as_ref().map_or(Ok(None), |document| expression.view(document))?;
                out.push(expression.format.initial(view.unwrap_or(Datum::Null), None));
                Ok(false)
            }
            Self::Documents(stream, repetitions) => {
                let (documents, more) = stream.next_batch(*budget)?;
                for document in &documents {
                    if expression.joins_hits && repetitions.is_repeated(expression, document)? {
                        continue;
                    }
                    // A null row means that the document is not in the feed.
                    if let Some(view) = expression.view(document)?.filter(|view| !view.is_null()) {
                        out.push(expression.format.initial(view, None));
                    }
                }
                Ok(more)
            }
        }
    }
}

//! The initial values of a feed of documents.

use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Budget, ReadMode, ReadOp, Source};

use crate::error::failed;
use crate::expression::Documents;
use crate::hub::Reader;

/// Initial values that have not been delivered yet.
pub(crate) enum Initial {
    /// The document of a feed on a single key, which may not exist.
    Document(Option<Datum>),
    /// The documents of a read.
    Documents(Documents),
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

        // A copy, because the document may be part of a page and be kept for long.
        Ok(Self::Document(document.map(|document| document.view().to_datum())))
    }

    /// The documents that a read finds.
    pub(crate) fn of_source(reader: &Reader, source: Source) -> Result<Self, ReqlError> {
        let expression = reader.expression();
        let operation = ReadOp { snapshot: Some(reader.start()?), ..ReadOp::new(expression.table, source) };
        expression.read(operation).map(Self::Documents)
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
            Self::Documents(stream) => {
                let (documents, more) = stream.next_batch(*budget)?;
                for document in &documents {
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

//! What operations return, and changes.

use photondb_storage::Acknowledgement;

use super::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_choice, byte_form_of_fields};
use crate::PartSummary;
use crate::change::{Change, CloseReason, IndexValues};
use crate::error::RowError;
use crate::shards::{IndexProgress, TableSizes, TableStatistics};
use crate::violation::{BrokenReference, DuplicateKey, FailedCheck, RefusedRow, Violation};
use crate::write::{ChangePair, WriteSummary};

byte_form_of_fields! {
    Acknowledgement { written, durable }
    WriteSummary {
        inserted, replaced, unchanged, deleted, skipped, errors, first_error, changes, warnings, acknowledgement,
        generated_keys, first_violation;
        // Triggers run on the server that evaluates the query.
        local skipped_keys
    }
    PartSummary { summary, changed, first_refused, interruption }
    ChangePair { old, new, error }
    Change { table, log, position, key, old, new, index_values }
    IndexValues { index, old, new }
    IndexProgress { ready, rows_processed, rows_total, outdated, error, error_with_values }
    TableSizes { rows, document_bytes, index_entries }
    TableStatistics { rows, rows_read, rows_written, subscribers }
    RowError { message }
    RefusedRow { message, violation }
    DuplicateKey { index, key }
    FailedCheck { name, raised }
    BrokenReference { name, referring, referenced, columns, key }
}

byte_form_of_choice! {
    CloseReason { TableDropped = 0, IndexDropped = 1, Shutdown = 2 }
    Violation {
        Unique(key) = 0, NotNull(column) = 1, WrongType(column) = 2, TooLong(column) = 3, OutOfRange(column) = 4,
        NotIndexable(column) = 5, Check(check) = 6, MissingReference(key) = 7, StillReferenced(key) = 8, Rule = 9,
        WriteHook = 10, TooLarge = 11, ChangedByTrigger = 12,
    }
}

impl ByteForm for Box<Violation> {
    fn write(&self, out: &mut ByteWriter) -> Option<()> {
        Violation::write(self, out)
    }

    fn read(input: &mut ByteReader<'_>) -> Result<Self, ByteFormError> {
        Violation::read(input).map(Self::new)
    }
}

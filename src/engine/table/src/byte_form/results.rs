//! What operations return, and changes.

use photondb_storage::Acknowledgement;

use super::{ByteForm, ByteFormError, ByteReader, ByteWriter, byte_form_of_choice, byte_form_of_fields};
use crate::change::{Change, CloseReason, IndexValues};
use crate::error::RowError;
use crate::shards::{IndexProgress, TableSizes, TableStatistics};
use crate::write::{ChangePair, WriteSummary};

byte_form_of_fields! {
    Acknowledgement { written, durable }
    WriteSummary {
        inserted, replaced, unchanged, deleted, skipped, errors, first_error, changes, warnings, acknowledgement,
        generated_keys,
    }
    ChangePair { old, new, error }
    Change { table, log, position, key, old, new, index_values }
    IndexValues { index, old, new }
    IndexProgress { ready, rows_processed, rows_total, outdated, error, error_with_values }
    TableSizes { rows, document_bytes, index_entries }
    TableStatistics { rows, rows_read, rows_written, subscribers }
    RowError { message }
}

byte_form_of_choice! {
    CloseReason { TableDropped = 0, IndexDropped = 1, Shutdown = 2 }
}

//! Enforcing the declarations of tables.

mod field_search;
mod fitness;
mod key_search;
mod references;
mod sequences;
mod validator;
mod verification;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use photondb_datum::Text;

pub(super) use self::field_search::has_any_field;
pub(super) use self::key_search::{has_stored_key, visit_all};
pub(super) use self::references::{Cause, check_foreign_keys, dangling, enforce_foreign_keys};
pub(super) use self::sequences::Sequences;
pub use self::sequences::{DrawnIdentity, delete_sequences, observe_identities, take_drawn_identities};
pub(super) use self::validator::{LoadedColumn, LoadedDefault, Validator};
use crate::declarations::written_digits::DigitColumns;
use crate::declarations::{DeclarationLayout, Declarations, Referrer};
use crate::function::Evaluator;
use crate::write::{Conflict, Verb, WriteKind};

/// The declarations of an open table.
pub(crate) struct OpenDeclarations {
    pub(crate) layout: Arc<DeclarationLayout>,
    /// One for the current declarations, and one for the proposed ones if there are any.
    pub(crate) validators: Vec<Validator>,
    pub(crate) has_triggers: bool,
    pub(crate) has_sql_constraints: bool,
    /// Whether a generated column belongs to the primary key.
    pub(crate) has_generated_key: bool,
    pub(crate) digit_columns: Option<DigitColumns>,
    pub(crate) file_columns: Vec<Text>,
    has_foreign_keys: bool,
    /// Whether a foreign key refers to columns that an update can change.
    has_referenced_unique_key: bool,
    /// The latest value of `_updated`, in microseconds since 1970.
    pub(super) updated_us: AtomicU64,
}

impl OpenDeclarations {
    pub(super) fn new(layout: Arc<DeclarationLayout>, primary_key: &Text, evaluator: &dyn Evaluator) -> Self {
        let validators =
            layout.in_force().map(|declarations| Validator::new(declarations, primary_key, evaluator));
        let is_to_unique_key =
            |referrer: &Referrer| !layout.current.is_primary(primary_key, &referrer.key.references);
        let is_generated = |column: &Text| layout.current.is_generated(column);
        Self {
            validators: validators.collect(),
            has_triggers: layout.in_force().any(Declarations::has_triggers),
            has_sql_constraints: layout.in_force().any(Declarations::has_sql_constraints),
            has_generated_key: layout.current.primary_columns(primary_key).iter().any(is_generated),
            digit_columns: DigitColumns::new(&layout.current),
            file_columns: layout.file_columns(),
            has_foreign_keys: layout.foreign_keys().next().is_some(),
            has_referenced_unique_key: layout.referrers.iter().any(is_to_unique_key),
            layout: Arc::clone(&layout),
            updated_us: AtomicU64::new(0),
        }
    }

    /// Whether a write may violate a foreign key, or set off its actions. A file counts as a key into the records.
    pub(super) fn concerns_foreign_keys(&self, kind: &WriteKind) -> bool {
        let (may_put, may_update, may_delete) = match kind {
            WriteKind::Insert { conflict: Conflict::Error, .. } => (true, false, false),
            WriteKind::Insert { conflict: Conflict::Replace, .. }
            | WriteKind::Replace { verb: Verb::Update, .. } => (true, true, false),
            WriteKind::Replace { verb: Verb::Delete, .. } => (false, false, true),
            WriteKind::Insert { .. } | WriteKind::Replace { .. } => (true, true, true),
        };
        may_put && (self.has_foreign_keys || !self.file_columns.is_empty())
            || may_update && self.has_referenced_unique_key
            || may_delete && !self.layout.referrers.is_empty()
    }
}

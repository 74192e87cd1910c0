//! The limits of an operation.

/// Maximum size of a request in bytes.
pub const REQUEST_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum size of a document in bytes. Larger values belong in variables.
pub const DOCUMENT_BYTES_MAX: usize = 1024 * 1024;
/// Maximum number of tokens of a document.
pub const TOKENS_MAX: usize = 10_000;
/// Maximum nesting of values, fragments and introspection.
pub const NESTING_MAX: usize = 64;
/// Maximum nesting of fields, except those of introspection.
pub const DEPTH_MAX: usize = 10;
/// Maximum number of fields of an operation after expanding its fragments.
pub const FIELDS_MAX: usize = 1000;
/// Maximum number of fields and fragments of all operations of a document, after expanding them.
pub const SELECTIONS_MAX: usize = 10_000;
/// Maximum number of conditions and sort keys of an operation.
pub const CONDITIONS_MAX: usize = 10_000;
/// Maximum number of fields by which a list is ordered.
pub const SORT_KEYS_MAX: usize = 16;
/// The length of a page without `first`.
pub const FIRST_DEFAULT: usize = 100;
/// Maximum value of `first`. A list that is no page and has no `first` has all its rows, and fails if they are more.
pub const FIRST_MAX: usize = 1000;
/// Maximum number of rows of a response.
pub const ROWS_MAX: usize = 100_000;
/// The relations of an operation are loaded in batches while these cannot read more rows than this. The others count
/// their rows one by one.
pub(crate) const BATCHED_ROWS_MAX: usize = 4 * ROWS_MAX;
/// Maximum size of a response in bytes.
pub const RESPONSE_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Maximum number of errors of a response.
pub const ERRORS_MAX: usize = 100;

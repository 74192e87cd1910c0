//! The limits of a connection.

use photondb_server::auth::TOKEN_BYTES_MAX;

/// Maximum size of a message, and of the input that is read ahead while replies wait, in bytes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Maximum size of a message during the login, in bytes: a token and the zero after it.
pub(crate) const LOGIN_MESSAGE_BYTES_MAX: usize = TOKEN_BYTES_MAX + 1;
/// Maximum length of the name of a statement or portal, in bytes.
pub(crate) const NAME_BYTES_MAX: usize = 1024;
/// Maximum number of prepared statements that are empty. The session limits the others.
pub(crate) const EMPTY_STATEMENTS_MAX: usize = 1024;
/// Maximum number of named portals.
pub(crate) const PORTALS_MAX: usize = 256;
/// Maximum size of the statements and parameters of all named portals, in bytes.
pub(crate) const PORTALS_BYTES_MAX: usize = 2 * MESSAGE_BYTES_MAX;
/// Number of rows that are fetched or inserted at once.
pub(crate) const BATCH_ROWS_MAX: usize = 4096;
/// Size from which the rows of `COPY` are inserted even if they are fewer, in bytes.
pub(crate) const BATCH_BYTES_MAX: usize = 1 << 20;

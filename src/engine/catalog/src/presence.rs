//! The tables whose rows can end with a connection.

/// The field that names the connection of a row. A table opts in with an index on it.
pub const CONNECTION_FIELD: &str = "_connection";

/// Whether the stored function of an index may read that field. Such tables are loaded from the start.
pub fn mentions_connection(function: &[u8]) -> bool {
    function.windows(CONNECTION_FIELD.len()).any(|part| part == CONNECTION_FIELD.as_bytes())
}

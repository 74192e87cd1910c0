//! Statements that control a session instead of reading or defining tables.

use photondb_sql_value::Type;
use sqlparser::ast;

use crate::administration::{Administration, Subscription};
use crate::names::TableName;
use crate::parser::Statement;

/// A statement about transactions, settings, prepared statements, cursors, copies or the server.
#[derive(Clone, Debug)]
pub enum Command {
    /// `BEGIN` or `START TRANSACTION`, which is the text.
    Begin(&'static str, TransactionModes),
    /// `COMMIT` or `END`
    Commit,
    /// `ROLLBACK` or `ABORT`
    Rollback,
    /// `SAVEPOINT name`
    Savepoint(String),
    /// `RELEASE name`
    Release(String),
    /// `ROLLBACK TO name`
    RollbackTo(String),
    /// `SET TRANSACTION`
    SetTransaction(TransactionModes),
    /// `SET SESSION CHARACTERISTICS AS TRANSACTION`
    SetTransactionDefaults(TransactionModes),
    /// `SET`, also in the forms `TIME ZONE`, `SCHEMA` and `NAMES`.
    Set {
        /// The setting, in lower case.
        name: String,
        /// The elements of the value, without their quotes. There are none for `DEFAULT`.
        values: Vec<String>,
        /// Whether it ends with the transaction.
        is_local: bool,
    },
    /// `RESET` of one setting, or of all.
    Reset(Option<String>),
    /// `SHOW` of one setting, or of all.
    Show(Option<String>),
    /// `PREPARE name (types) AS statement`
    Prepare(String, Vec<Type>, Box<Statement>),
    /// `EXECUTE name (arguments)`
    Execute(String, Vec<ast::Expr>),
    /// `DEALLOCATE` of one statement, or of all.
    Deallocate(Option<String>),
    /// `DISCARD ALL`
    DiscardAll,
    /// `DISCARD SEQUENCES`
    DiscardSequences,
    /// `DISCARD TEMP`
    DiscardTemporary,
    /// `DECLARE name CURSOR FOR query`
    Declare {
        /// The cursor.
        name: String,
        /// Its query.
        query: Box<Statement>,
        /// Whether it outlives its transaction.
        is_held: bool,
    },
    /// `FETCH` or `MOVE`, forwards.
    Fetch {
        /// The cursor.
        name: String,
        /// How many rows, or `None` for all.
        count: Option<u64>,
        /// Whether the rows are skipped.
        is_move: bool,
    },
    /// `CLOSE` of one cursor, or of all.
    Close(Option<String>),
    /// `EXPLAIN`
    Explain {
        /// A query or a write.
        statement: Box<Statement>,
        /// Whether it is also run.
        analyzes: bool,
    },
    /// `COPY table (columns) FROM STDIN`. No columns means all.
    CopyFrom(TableName, Vec<String>, Vec<CopyOption>),
    /// `COPY … TO STDOUT`, with a table turned into a query.
    CopyTo(Box<Statement>, Vec<CopyOption>),
    /// `REFRESH MATERIALIZED VIEW name`
    Refresh(TableName),
    /// `USE namespace`
    Use(String),
    /// `EXECUTE AS USER 'name' (statement)`
    ExecuteAs(String, Box<Statement>),
    /// `SUBSCRIBE TO`
    Subscribe(Subscription),
    /// A statement that inspects or manages the server.
    Administer(Administration),
    /// A statement that has nothing to do here, such as `VACUUM`, with its command tag.
    Ignored(&'static str),
}

/// The modes that a statement names for a transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransactionModes {
    /// The isolation level in lower case, such as `read committed`.
    pub isolation: Option<&'static str>,
    /// `READ ONLY` or `READ WRITE`.
    pub is_read_only: Option<bool>,
}

/// An option of `COPY`. Those of the older syntax have the names of the newer one: `CSV` is `format` with `csv`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CopyOption {
    /// Its name in lower case.
    pub name: String,
    /// No value, one, a list of columns, or `*`.
    pub values: Vec<String>,
}

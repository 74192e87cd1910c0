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
    /// A definition of a type or a sequence, or a change of an owner.
    Object(Box<crate::ObjectStatement>),
    /// A definition of a stored function or a trigger.
    Routine(Box<crate::RoutineStatement>),
    /// `DO`
    Do(std::sync::Arc<crate::procedural::Block>),
    /// `CREATE FUNCTION pg_temp.name`, and whether it has `OR REPLACE`.
    CreateFunction(std::sync::Arc<crate::procedural::Function>, bool),
    /// `DROP FUNCTION pg_temp.name`, and whether it has `IF EXISTS`.
    DropFunction(Vec<TableName>, bool),
    /// `LOCK TABLE`, and whether it has `NOWAIT`.
    Lock(Vec<TableName>, TableLockMode, bool),
    /// `SET CONSTRAINTS`, and whether they are deferred. No names means all.
    SetConstraints(Vec<TableName>, bool),
    /// `LISTEN channel`
    Listen(String),
    /// `UNLISTEN` of one channel, or of all.
    Unlisten(Option<String>),
    /// `NOTIFY channel, payload`
    Notify(String, String),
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

/// The modes of `LOCK TABLE`, from the weakest on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TableLockMode {
    /// `ACCESS SHARE`
    AccessShare,
    /// `ROW SHARE`, which `FOR UPDATE` takes.
    RowShare,
    /// `ROW EXCLUSIVE`, which writes take.
    RowExclusive,
    /// `SHARE UPDATE EXCLUSIVE`
    ShareUpdateExclusive,
    /// `SHARE`
    Share,
    /// `SHARE ROW EXCLUSIVE`
    ShareRowExclusive,
    /// `EXCLUSIVE`
    Exclusive,
    /// `ACCESS EXCLUSIVE`
    AccessExclusive,
}

impl TableLockMode {
    /// All modes in their order, with their words.
    pub const ALL: [(Self, &'static str); 8] = [
        (Self::AccessShare, "access share"),
        (Self::RowShare, "row share"),
        (Self::RowExclusive, "row exclusive"),
        (Self::ShareUpdateExclusive, "share update exclusive"),
        (Self::Share, "share"),
        (Self::ShareRowExclusive, "share row exclusive"),
        (Self::Exclusive, "exclusive"),
        (Self::AccessExclusive, "access exclusive"),
    ];
}

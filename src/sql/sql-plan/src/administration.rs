//! Statements about users, storages, backups, jobs and subscriptions. Most of them have the syntax of KalamDB.

use std::fmt;

use crate::names::TableName;
use crate::parser::Statement;

/// A statement that inspects or manages the server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Administration {
    /// `SHOW` or `DESCRIBE`
    Inspect(Inspection),
    /// `CREATE`, `ALTER` or `DROP USER`
    User(UserStatement),
    /// A statement about the cold tier.
    Storage(StorageStatement),
    /// A statement about the backup of one database.
    Backup(BackupStatement),
    /// `KILL JOB 'id'`
    KillJob(String),
    /// `KILL LIVE QUERY 'id'`
    KillLiveQuery(String),
}

/// A statement that lists or describes objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Inspection {
    /// `SHOW NAMESPACES`
    Namespaces,
    /// `SHOW TABLES`, in one namespace or in all.
    Tables(Option<String>),
    /// `SHOW STORAGES`
    Storages,
    /// `SHOW USERS`
    Users,
    /// `SHOW JOBS`
    Jobs,
    /// `SHOW LIVE QUERIES`
    LiveQueries,
    /// `SHOW BACKUPS`, of one database or of all.
    Backups(Option<String>),
    /// `SHOW STATS FOR TABLE name`
    Statistics(TableName),
    /// `DESCRIBE name`
    Columns(TableName),
    /// `DESCRIBE name HISTORY`
    History(TableName),
}

/// A text that may be a password or a credential. `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("?")
    }
}

/// A change of users.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UserStatement {
    /// `CREATE USER` or `CREATE ROLE`
    Create {
        /// The user.
        name: String,
        /// Whether an existing user is skipped.
        if_not_exists: bool,
        /// Its properties.
        options: UserOptions,
    },
    /// `ALTER USER` of the named user, or of `CURRENT_USER`.
    Alter(Option<String>, UserOptions),
    /// `KILL USER`, which ends the connections of a user.
    Disconnect(String),
    /// `DROP USER`
    Drop {
        /// The users.
        names: Vec<String>,
        /// Whether missing users are skipped.
        if_exists: bool,
        /// Whether the users and their rows are erased at once.
        purges: bool,
    },
}

/// The properties that a statement sets for a user. `Some(None)` removes one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserOptions {
    /// `PASSWORD`
    pub password: Option<Option<Secret>>,
    /// The provider and the subject of `OAUTH`.
    pub oauth: Option<Option<(String, String)>>,
    /// `ROLE`, in lower case.
    pub role: Option<Option<String>>,
    /// `EMAIL`
    pub email: Option<Option<String>>,
    /// `SUPERUSER` or `NOSUPERUSER`
    pub is_superuser: Option<bool>,
}

/// A statement about the cold tier.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StorageStatement {
    /// `CREATE STORAGE`
    Create {
        /// The storage.
        name: String,
        /// Whether an existing storage is skipped.
        if_not_exists: bool,
        /// `TYPE`, `PATH` and the others.
        options: Vec<StorageOption>,
    },
    /// `ALTER STORAGE name SET …`
    Alter(String, Vec<StorageOption>),
    /// `DROP STORAGE`
    Drop {
        /// The storage.
        name: String,
        /// Whether a missing storage is skipped.
        if_exists: bool,
    },
    /// `FLUSH` or `STORAGE FLUSH`
    Flush(TableSelection),
    /// `STORAGE COMPACT`
    Compact(TableSelection),
    /// `STORAGE CHECK` of one storage, or of all.
    Check(Option<String>),
    /// `EXPORT USER 'name' TO 'path'`
    ExportUser {
        /// The owner of the rows.
        user: String,
        /// Where the files go.
        path: String,
    },
}

/// A property of a storage. A statement names each at most once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StorageOption {
    /// Its name in lower case. The parser accepts any.
    pub name: String,
    /// Its value, or `None` for `NULL`.
    pub value: Option<Secret>,
}

/// The tables of a flush or a compaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableSelection {
    /// `TABLE name`
    Table(TableName),
    /// `ALL IN name`, or `ALL` for the current namespace.
    Namespace(Option<String>),
}

/// A statement about the backup of one database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BackupStatement {
    /// `BACKUP DATABASE name TO 'path'`
    Take {
        /// The database.
        database: String,
        /// The backup.
        path: String,
        /// Whether a missing database is skipped.
        if_exists: bool,
    },
    /// `RESTORE DATABASE name FROM 'path' [PAUSE EXPIRY | RESUME EXPIRY] [ALLOW NAMESAKES]`
    Restore {
        /// The database to create.
        database: String,
        /// The backup.
        path: String,
        /// Whether an existing database is skipped.
        if_not_exists: bool,
        /// Whether the tables get no `ttl`, if the statement says so.
        pauses_expiry: Option<bool>,
        /// Whether rows may go to other users with the names of their owners.
        allows_namesakes: bool,
    },
    /// `SHOW BACKUP 'path'`
    Show(String),
}

/// `SUBSCRIBE TO`
#[derive(Clone, Debug)]
pub struct Subscription {
    /// The rows as a query: `SELECT * FROM table WHERE …`, or the `SELECT` that follows `TO`.
    pub query: Box<Statement>,
    /// How many of the newest rows come before the changes.
    pub last_rows: Option<u64>,
    /// How many of these rows one message has.
    pub batch_size: Option<u64>,
    /// Whether flushes are announced.
    pub flushes: Option<bool>,
}

impl Administration {
    /// Whether it changes nothing.
    pub fn is_read_only(&self) -> bool {
        matches!(self, Self::Inspect(_) | Self::Backup(BackupStatement::Show(_)))
    }

    /// Whether its text may contain a password or a credential.
    pub fn has_secrets(&self) -> bool {
        matches!(
            self,
            Self::User(UserStatement::Create { .. } | UserStatement::Alter(..))
                | Self::Storage(StorageStatement::Create { .. } | StorageStatement::Alter(..))
        )
    }
}

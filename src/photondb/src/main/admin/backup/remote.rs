//! Backups of a server over the driver protocol.

use std::collections::VecDeque;

use bytes::Bytes;
use photondb_backup::{BackupError, BackupSource, LogMark};
use photondb_client::{ClientError, Connection, Response, Token};
use photondb_datum::Datum;
use photondb_reql::BACKUP_QUERY_TYPE;
use photondb_seal::KeyRing;

use crate::command_error::CommandError;

/// Reads a backup from a server.
pub struct RemoteSource {
    connection: Connection,
    keys: Option<KeyRing>,
    token: Token,
    rows: VecDeque<Datum>,
    /// Whether another batch was requested.
    is_open: bool,
    failure: Option<ClientError>,
}

impl RemoteSource {
    /// Creates a source from a connection. The server sends plain pieces, and `keys` encrypt them here.
    pub fn new(connection: Connection, keys: Option<&KeyRing>) -> Self {
        Self {
            connection,
            keys: keys.cloned(),
            token: Token(0),
            rows: VecDeque::new(),
            is_open: false,
            failure: None,
        }
    }

    /// Returns the error of the connection or the server, if that is why the backup failed.
    pub fn failure(&mut self) -> Option<CommandError> {
        self.failure.take().map(CommandError::Client)
    }

    /// Fails if a server of the cluster is encrypted.
    pub fn check_plain(&mut self) -> Result<(), CommandError> {
        // `r.db('rethinkdb').table('server_status')('encrypted').contains(true)`, which skips servers without that field.
        const QUERY: &[u8] =
            br#"[1,[93,[[31,[[15,[[14,["rethinkdb"]],"server_status"]],"encrypted"]],true]],{}]"#;
        match self.connection.run_value(QUERY) {
Ok(Datum::Bool(false)) => Ok(()),
Ok(_) => Err(CommandError::Refused(
"the server is encrypted, so its backup needs an encryption key: set --encryption-key-file, or --plaintext".to_owned(),
)),
// A missing permission for backups is the more useful error.
Err(error) => Err(self.start(None).err().unwrap_or(error).into()),
}
    }

    fn start(&mut self, after: Option<LogMark>) -> Result<(), ClientError> {
        let query = match after {
            None => format!("[{BACKUP_QUERY_TYPE}]"),
            Some(mark) => format!("[{BACKUP_QUERY_TYPE},\"{mark}\"]"),
        };
        self.token = self.connection.send(query.as_bytes())?;
        self.fetch()
    }

    /// Waits for a batch and requests the next one, so that the server can prepare it.
    fn fetch(&mut self) -> Result<(), ClientError> {
        let response: Response = self.connection.receive(self.token)?;
        self.is_open = response.is_partial();
        if self.is_open {
            self.connection.continue_query(self.token)?;
        }
        self.rows.extend(response.rows);
        Ok(())
    }

    fn keep(&mut self, result: Result<(), ClientError>) -> Result<(), BackupError> {
        result.map_err(|error| {
            self.is_open = false;
            let source = BackupError::Source(error.to_string());
            self.failure = Some(error);
            source
        })
    }
}

impl BackupSource for RemoteSource {
    fn keys(&self) -> Option<KeyRing> {
        self.keys.clone()
    }

    fn begin(&mut self, after: Option<LogMark>) -> Result<bool, BackupError> {
        let started = self.start(after);
        self.keep(started)?;
        let reason = self.rows.front().and_then(|row| row.get("discontinued"));
        if let Some(reason) = reason.as_ref().and_then(Datum::as_str) {
            let reason = reason.to_owned();
            self.rows.clear();
            return Err(BackupError::Discontinued { reason });
        }
        Ok(!self.rows.is_empty() || self.is_open)
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError> {
        while self.rows.is_empty() && self.is_open {
            let fetched = self.fetch();
            self.keep(fetched)?;
        }
        match self.rows.pop_front() {
            None => Ok(None),
            Some(Datum::Binary(piece)) => Ok(Some(piece)),
            Some(_) => Err(BackupError::Source("the server's response is not a backup".to_owned())),
        }
    }
}

//! Backups over the driver protocol: the parts of the file are sent as rows of binary data.

use std::sync::Arc;

use bytes::Bytes;
use photondb_backup::{BackupError, BackupStream};
use photondb_base::Cancel;
use photondb_datum::{Datum, Text};
use photondb_exec::{BatchLimits, ResultStream};
use photondb_reql::ReqlError;
use photondb_table::Budget;
use photondb_wire::Token;

use super::Session;
use super::start::{Started, first_rows};
use photondb_server::backups::check_has_all_rows;
use photondb_server::database::OpenDatabase;
use photondb_server::{JobGuard, ProcessState};

const REFUSAL: &str =
    "Only the user `admin` may take backups, because they contain all tables, users and permissions.";

/// The rows of a backup.
struct BackupRows {
    rows: Rows,
    process: Arc<ProcessState>,
    began_at_ms: u64,
    /// Lists the backup as a job while it is sent.
    _job: JobGuard,
}

enum Rows {
    Pieces(Box<BackupStream>),
    /// A single row with the reason why no incremental backup is possible.
    Discontinued(Option<String>),
    /// Nothing was written since the last backup.
    None,
}

impl Session {
    /// Starts a full backup, or an incremental one of the log after a mark.
    pub(super) async fn start_backup(self: &Arc<Self>, token: Token, after: Option<Text>, body: Bytes) {
        let begin =
            move |database: &OpenDatabase, job, cancel: &Cancel| begin(database, token, after, job, cancel);
        self.administrate(token, body, REFUSAL, begin).await;
    }
}

/// Starts a backup and reads its first rows. Blocks.
fn begin(
    database: &OpenDatabase,
    token: Token,
    after: Option<Text>,
    job: JobGuard,
    cancel: &Cancel,
) -> Result<Started, ReqlError> {
    let (engine, clock) = (database.engine.as_ref(), database.clock.as_ref());
    check_has_all_rows(engine).map_err(failed)?;

    let rows = match after {
        None => BackupStream::base(engine, clock).map(pieces),
        Some(mark) => {
            let mark = mark.as_str().parse().map_err(|error| failed(BackupError::Storage(error)))?;
            match BackupStream::increment(engine, clock, mark) {
                Err(BackupError::Discontinued { reason }) => Ok(Rows::Discontinued(Some(reason))),
                stream => stream.map(|stream| stream.map_or(Rows::None, pieces)),
            }
        }
    };
    let process = Arc::clone(&database.sources.process);
    let rows = BackupRows {
        rows: rows.map_err(failed)?,
        process,
        began_at_ms: (clock.now_seconds() * 1000.0) as u64,
        _job: job,
    };
    first_rows(token, Box::new(rows), BatchLimits::default(), cancel, None)
}

fn pieces(stream: BackupStream) -> Rows {
    Rows::Pieces(Box::new(stream))
}

impl ResultStream for BackupRows {
    fn next_batch(&mut self, _budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        let row = match &mut self.rows {
            Rows::Pieces(stream) => stream.next_piece().map_err(failed)?.map(Datum::Binary),
            Rows::Discontinued(reason) => reason.take().map(|reason| {
                let reason = Datum::string(reason);
                Datum::object([("discontinued", reason)])
            }),
            Rows::None => None,
        };
        let more = row.is_some();
        if !more && !matches!(self.rows, Rows::Discontinued(_)) {
            *self.process.backup_sent_at_ms.lock() = Some(self.began_at_ms);
        }
        out.extend(row);
        Ok(more)
    }
}

fn failed(error: BackupError) -> ReqlError {
    ReqlError::op_failed(format!("The backup failed: {error}"))
}

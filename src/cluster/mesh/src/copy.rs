//! Copying all data to a server that joins, or that was away for too long.

use std::fs;
use std::path::Path;
use std::time::Instant;

use bytes::Bytes;
use photondb_backup::{
    BackupError, BackupMode, BackupSet, BackupSource, BackupStream, Moment, restore_directory, take,
};
use photondb_base::SystemClock;
use photondb_seal::KeyRing;
use photondb_storage::LogMark;
use quinn::{RecvStream, SendStream};
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use crate::error::ClusterError;
use crate::files::MemberFiles;
use crate::frames;
use crate::mesh::Mesh;

/// Maximum number of pieces that are read before they can be sent.
const PIECES_AHEAD: usize = 8;

/// Sends a copy of the data: the pieces of a backup, and then an empty frame. Only the elected leader does
/// that, because it also sends the changes that follow.
pub(crate) async fn send(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) {
    let mut number = [0; 8];
    let Some(replica) = mesh.replica() else { return };
    if input.read_exact(&mut number).await.is_err() || !replica.status().is_elected {
        return;
    }
    let number = u64::from_be_bytes(number);
    let (pieces, mut ready) = mpsc::channel::<Bytes>(PIECES_AHEAD);
    let engine = std::sync::Arc::clone(replica.engine());
    let reading = tokio::task::spawn_blocking(move || {
        let mut stream = BackupStream::copy(engine.as_ref(), &SystemClock::default())?;
        while let Some(piece) = stream.next_piece()? {
            if pieces.blocking_send(piece).is_err() {
                return Err(BackupError::Cancelled);
            }
        }
        Ok::<_, BackupError>(())
    });
    while let Some(piece) = ready.recv().await {
        if frames::write(&mut output, &piece).await.is_err() {
            break;
        }
        mesh.copy_activity.note(number, Instant::now());
    }
    drop(ready);
    let mut is_complete = match reading.await {
        Ok(Ok(())) => true,
        Ok(Err(error)) => {
            tracing::warn!(%error, "the data could not be copied to another server");
            false
        }
        Err(_) => false,
    };
    is_complete = is_complete && frames::write(&mut output, &[]).await.is_ok() && output.finish().is_ok();
    replica.copied(number, is_complete);
    if is_complete {
        // Wait until the receiver has everything.
        drop(output.stopped().await);
    }
}

/// Receives the pieces of a copy.
pub(crate) struct IncomingCopy<'a> {
    pub(crate) runtime: &'a Runtime,
    /// The piece that has shown that the sender leads.
    pub(crate) first: Option<Bytes>,
    pub(crate) input: RecvStream,
    /// Those of the receiving directory.
    pub(crate) keys: Option<&'a KeyRing>,
}

impl BackupSource for IncomingCopy<'_> {
    fn begin(&mut self, _after: Option<LogMark>) -> Result<bool, BackupError> {
        Ok(true)
    }

    fn next_piece(&mut self) -> Result<Option<Bytes>, BackupError> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        match self.runtime.block_on(frames::read(&mut self.input)) {
            Some(piece) => Ok(Some(piece).filter(|piece| !piece.is_empty())),
            None => Err(BackupError::Source("the server has stopped sending".to_owned())),
        }
    }

    fn keys(&self) -> Option<KeyRing> {
        self.keys.cloned()
    }
}

/// Writes a copy into a data directory, which must not contain data.
pub(crate) fn receive(directory: &Path, mut copy: IncomingCopy<'_>) -> Result<(), ClusterError> {
    let folder = MemberFiles::folder(directory).join("copy");
    let clear = || match fs::remove_dir_all(&folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(ClusterError::File { path: folder.clone(), source: error })
        }
        _ => Ok(()),
    };
    clear()?;
    take(&folder, &mut copy, BackupMode::Full, &mut |_| true)?;
    let plan = BackupSet::open(&folder)?.with_keys(copy.keys).plan(Moment::Latest)?;
    restore_directory(&plan, directory, &mut |_| true)?;
    clear()
}

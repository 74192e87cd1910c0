//! Downloads of a backup set as a tar file, which is created while it is sent.

use std::fs::File;
use std::io::{self, Read, Write};
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::State;
use axum::http::HeaderValue;
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use photondb_server::backups::SetReport;
use tokio::sync::mpsc::Sender;

use super::{AdminBackups, SetPath};
use crate::channel_body::ChannelBody;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::PathParameters;
use crate::limits::STREAM_PARTS_MAX;

/// The media type. Responses of this type are not compressed, because backups are compressed
/// already.
pub(crate) const MEDIA_TYPE: &str = "application/x-tar";
/// Block size of tar files in bytes.
const BLOCK_BYTES: u64 = 512;
/// Size of the parts in which the response is sent, in bytes.
const PART_BYTES: usize = 256 * 1024;
const FILE_MODE: u32 = 0o600;

pub(super) async fn download(
    State(shared): State<Arc<Shared>>,
    AdminBackups(backups): AdminBackups,
    PathParameters(SetPath { set }): PathParameters<SetPath>,
) -> Result<Response, HttpError> {
    let set = shared.context.workers.run(move || backups.set(&set)).await??;
    let name = format!("attachment; filename=\"photondb-{}.tar\"", set.name);
    let name = HeaderValue::from_str(&name).map_err(|error| HttpError::bad_request(error.to_string()))?;
    let head = [
        (CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE)),
        (CONTENT_LENGTH, HeaderValue::from(tar_bytes(&set))),
        (CONTENT_DISPOSITION, name),
    ];
    let (parts, body) = ChannelBody::open(STREAM_PARTS_MAX);
    // This thread is not one of the workers, because it may have to wait for the client.
    tokio::task::spawn_blocking(move || {
        if let Err(error) = write_tar(&set, Parts(parts.clone())) {
            tracing::info!(%error, set = set.name, "the download of a backup was interrupted");
            // Without a proper end of the body, the client notices that the file is incomplete.
            // Sending fails if the client is gone.
            drop(parts.blocking_send(Err(error)));
        }
    });
    Ok((head, body).into_response())
}

/// Size of the tar file in bytes: a header for each file, the files padded to whole blocks, and two
/// empty blocks.
fn tar_bytes(set: &SetReport) -> u64 {
    let files = set.files.iter().map(|file| BLOCK_BYTES + file.bytes.next_multiple_of(BLOCK_BYTES));
    files.sum::<u64>() + 2 * BLOCK_BYTES
}

fn write_tar(set: &SetReport, parts: Parts) -> io::Result<()> {
    let mut tar = tar::Builder::new(io::BufWriter::with_capacity(PART_BYTES, parts));
    for file in &set.files {
        let mut header = tar::Header::new_ustar();
        header.set_size(file.bytes);
        header.set_mode(FILE_MODE);
        header.set_mtime(file.time_ms / 1000);
        let content = File::open(&file.path)?.take(file.bytes);
        tar.append_data(&mut header, format!("{}/{}", set.name, file.name), content)?;
    }
    tar.into_inner()?.flush()
}

/// A writer that sends its data to the response body.
struct Parts(Sender<io::Result<Bytes>>);

impl Write for Parts {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = Bytes::copy_from_slice(bytes);
        self.0.blocking_send(Ok(part)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

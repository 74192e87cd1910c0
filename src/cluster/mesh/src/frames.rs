//! Frames on a stream: a length, and then that many bytes.

use bytes::Bytes;
use quinn::{RecvStream, SendStream, WriteError};
use tokio::io::AsyncReadExt;

/// Maximum length of a frame in bytes. The largest entry of the log is smaller.
const FRAME_BYTES_MAX: usize = 1024 * 1024 * 1024;
/// Further memory for a frame is only allocated as its bytes arrive.
const RESERVED_BYTES_MAX: usize = 8 * 1024 * 1024;

pub(crate) async fn write(stream: &mut SendStream, frame: &[u8]) -> Result<(), WriteError> {
    write_all(stream, vec![Bytes::copy_from_slice(frame)]).await
}

/// Writes several frames at once, so that they share packets.
pub(crate) async fn write_all(stream: &mut SendStream, frames: Vec<Bytes>) -> Result<(), WriteError> {
    let length = |frame: &Bytes| Bytes::copy_from_slice(&(frame.len() as u32).to_le_bytes());
    let mut parts: Vec<Bytes> = frames.into_iter().flat_map(|frame| [length(&frame), frame]).collect();
    stream.write_all_chunks(&mut parts).await
}

/// The next frame. `None` if the stream has ended or is malformed.
pub(crate) async fn read(stream: &mut RecvStream) -> Option<Bytes> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).await.ok()?;
    let length =
        usize::try_from(u32::from_le_bytes(length)).ok().filter(|length| *length <= FRAME_BYTES_MAX)?;
    let mut frame = Vec::with_capacity(length.min(RESERVED_BYTES_MAX));
    let mut rest = stream.take(length as u64);
    while frame.len() < length {
        if frame.len() == frame.capacity() {
            frame.reserve_exact(frame.len().min(length - frame.len()));
        }
        rest.read_buf(&mut frame).await.ok().filter(|bytes| *bytes > 0)?;
    }
    Some(frame.into())
}

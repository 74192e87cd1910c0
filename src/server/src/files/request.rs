//! The steps of transfers, and their form between servers: a line of JSON, followed by the bytes of a part.

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::files;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{FileError, PROCEDURE, Result};
use crate::procedures::Call;
use crate::protocol::ClientSession;

/// One step. Each may be repeated.
#[derive(Debug, Deserialize, Serialize)]
pub enum FileRequest {
    /// Creates the tables of files, and the key of their links.
    Prepare,
    /// Begins an [`Upload`], if a column would accept it.
    Begin(NewUpload),
    /// Adds bytes to an [`Upload`]. They must not reach beyond the end of a part.
    Append {
        /// The file.
        id: String,
        /// The number of bytes that it has.
        offset: u64,
        /// Whether the file ends with them, although its length was not announced.
        is_last: bool,
    },
    /// Asks for an [`Upload`] that no row has claimed yet.
    Status {
        /// The file.
        id: String,
    },
    /// Removes such an upload.
    Cancel {
        /// The file.
        id: String,
    },
    /// Asks for a [`StoredFile`].
    Open {
        /// The file.
        id: String,
        /// The size of a thumbnail that its column must declare.
        thumbnail: Option<u32>,
        /// Whether the reply also has the thumbnail or else the first part, as [`FileRequest::Read`] would.
        with_start: bool,
    },
    /// Asks for the bytes of a part, which are the whole reply. It is empty if there is no such part to read.
    Read {
        /// The file.
        id: String,
        /// Its number from 0, or the size of a thumbnail as a negative one.
        part: i64,
    },
    /// Stores a thumbnail, unless it exists.
    MakeThumbnail {
        /// The file.
        id: String,
        /// Its longer side.
        pixels: u32,
    },
}

/// What a client says about a file before its bytes.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct NewUpload {
    /// Its name.
    pub name: String,
    /// Its media type, perhaps with parameters.
    pub media_type: Option<String>,
    /// Its size in bytes.
    pub length: Option<u64>,
    /// The column for which it is meant.
    pub column: Option<ColumnName>,
}

/// The full name of a column.
#[derive(Debug, Deserialize, Serialize)]
pub struct ColumnName {
    /// The database.
    pub db: String,
    /// The table.
    pub table: String,
    /// The column.
    pub column: String,
}

/// A file that no row has claimed yet.
#[derive(Debug, Deserialize, Serialize)]
pub struct Upload {
    /// Its id.
    pub id: String,
    /// The number of bytes that it has.
    pub offset: u64,
    /// The number that it will have, if that is known.
    pub length: Option<u64>,
    /// When it is removed, in milliseconds since 1970.
    pub expires_at_ms: u64,
    /// Its value for a row, once it is complete.
    pub file: Option<StoredFile>,
}

/// The value of a file in a row.
#[derive(Debug, Deserialize, Serialize)]
pub struct StoredFile {
    /// Its id.
    pub id: String,
    /// The name under which it was uploaded.
    pub name: String,
    /// Its media type.
    #[serde(rename = "type")]
    pub media_type: String,
    /// Its size in bytes.
    pub size: u64,
    /// The hash of its bytes, in hexadecimal digits.
    pub sha256: String,
}

impl StoredFile {
    /// Reads a value or a record. `None` if the file is incomplete.
    pub(super) fn of(value: &Datum) -> Option<Self> {
        let text = |field| value.get(field)?.as_str().map(str::to_owned);
        Some(Self {
            id: text("id")?,
            name: text("name")?,
            media_type: text("type")?,
            size: files::size_of(value),
            sha256: text("sha256")?,
        })
    }
}

impl FileRequest {
    /// The request of its call.
    pub fn encode(&self, bytes: &[u8]) -> Bytes {
        let line = serde_json::to_vec(self).unwrap_or_default();
        [&line[..], b"\n", bytes].concat().into()
    }

    pub(super) fn decode(request: &Bytes) -> std::result::Result<(Self, Bytes), ReqlError> {
        let malformed = || ReqlError::client("Expected a request about a file.");
        let (line, bytes) = split_line(request).ok_or_else(malformed)?;
        Ok((serde_json::from_slice(line).map_err(|_| malformed())?, bytes))
    }

    /// Takes the step wherever it belongs, and returns its reply as it is.
    pub async fn send(&self, session: &ClientSession, bytes: &[u8]) -> Result<Bytes> {
        let call = match self {
            Self::Open { .. } | Self::Read { .. } | Self::Status { .. } => Call::reading,
            // Unlike a call that writes, this one is repeated after an election.
            _ => Call::at_leader,
        };
        Ok(session.call(call(PROCEDURE, self.encode(bytes))).await?)
    }

    /// Takes the step [`FileRequest::Open`], and also returns the bytes of its reply.
    pub async fn open(&self, session: &ClientSession) -> Result<(StoredFile, Bytes)> {
        let reply = self.send(session, &[]).await?;
        let (line, bytes) = split_line(&reply).unwrap_or((&reply, Bytes::new()));
        Ok((decode_reply(line)?, bytes))
    }

    /// Takes a step without bytes, and returns its result.
    pub async fn ask<T: DeserializeOwned>(&self, session: &ClientSession) -> Result<T> {
        decode_reply(&self.send(session, &[]).await?)
    }
}

pub(super) fn reply<T: Serialize>(result: Result<T>) -> std::result::Result<Bytes, ReqlError> {
    match result {
        Err(FileError::Query(failure)) => Err(failure.error),
        result => serde_json::to_vec(&result)
            .map(Bytes::from)
            .map_err(|error| ReqlError::internal(error.to_string())),
    }
}

/// The reply to [`FileRequest::Open`].
pub(super) fn reply_with_start(result: Result<(StoredFile, Bytes)>) -> std::result::Result<Bytes, ReqlError> {
    match result {
        Ok((file, start)) if !start.is_empty() => Ok([&reply(Ok(file))?[..], b"\n", &start].concat().into()),
        result => reply(result.map(|(file, _)| file)),
    }
}

fn split_line(message: &Bytes) -> Option<(&[u8], Bytes)> {
    let end = message.iter().position(|byte| *byte == b'\n')?;
    Some((&message[..end], message.slice(end + 1..)))
}

/// Reads a reply without the bytes of a part.
pub fn decode_reply<T: DeserializeOwned>(reply: &[u8]) -> Result<T> {
    serde_json::from_slice(reply).map_err(|error| ReqlError::internal(error.to_string()))?
}

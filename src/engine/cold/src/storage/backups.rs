//! Backups in an object store.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::{fmt, io, mem};

use bytes::Bytes;
use object_store::multipart::PartId;
use object_store::path::Path;
use object_store::{Error, MultipartId, ObjectStoreExt};
use parking_lot::Mutex;
use photondb_backup::{BackupStore, RemoteDirectory, Upload};
use photondb_table::cold::{ColdError, StorageKind};

use super::Storage;
use super::bucket::Bucket;
use super::client::{Client, check_virtual_host};
use super::credentials::Credentials;
use super::location::Location;

/// A longer file is sent in parts of this length.
const PART_BYTES: usize = 16 * 1024 * 1024;
/// S3 accepts 10,000 parts. After so many, they become longer, which allows files of more than a terabyte.
const SHORT_PARTS_MAX: usize = 5000;
const LONG_PART_BYTES: usize = 256 * 1024 * 1024;
/// Roughly what a file adds to a listing, which gets more time the longer it is.
const LISTED_FILE_BYTES: usize = 512;
/// The first listing gets the time for so many files.
const FILES_EXPECTED: usize = 20_000;

/// A prefix of a bucket that has backups.
pub struct BackupBucket {
    address: String,
    bucket: Bucket,
    /// The lengths of the files in the last listing.
    lengths: Mutex<HashMap<String, u64>>,
}

struct ObjectUpload<'a> {
    store: &'a BackupBucket,
    name: String,
    unsent: Vec<u8>,
    /// Present from the first part until the file is complete.
    id: Option<MultipartId>,
    parts: Vec<PartId>,
}

impl BackupBucket {
    /// Validates a URL and its credentials, without using the network. Errors repeat neither.
    pub fn new(url: &str, credentials_text: &str) -> Result<Self, ColdError> {
        let kind = match url.split_once("://") {
            Some(("s3", _)) => StorageKind::S3,
            Some(("gs" | "gcs", _)) => StorageKind::Gcs,
            Some(("az" | "azure", _)) => StorageKind::Azure,
            _ => return Err(ColdError("The URL must begin with `s3://`, `gs://` or `az://`.".into())),
        };
        let mut credentials = Credentials::new(kind);
        credentials.add(credentials_text)?;
        if !credentials.has_identity() {
            return Err(ColdError("The credentials have neither keys nor `instance`.".into()));
        }
        check_virtual_host(&Location::parse(kind, url)?, &credentials)?;
        Ok(Self {
            address: url.to_owned(),
            bucket: Bucket::new(url, credentials)?,
            lengths: Mutex::default(),
        })
    }

    /// Sends a request for a file that transfers so many bytes, and repeats it after temporary errors.
    fn request<T: Send + 'static, F: Future<Output = Result<T, Error>> + Send + 'static>(
        &self,
        name: &str,
        bytes: usize,
        request: impl Fn(Arc<dyn Client>, Path) -> F + Send + Sync + 'static,
    ) -> io::Result<T> {
        let client = self.bucket.client().map_err(io::Error::other)?;
        let result = self.bucket.run(name, bytes, |_, path, retries| async move {
            retries.send(|| request(Arc::clone(&client), path.clone())).await
        });
        result.map_err(io::Error::other)?.map_err(|error| {
            let is_missing = matches!(error, Error::NotFound { .. });
            let kind = if is_missing { io::ErrorKind::NotFound } else { io::ErrorKind::Other };
            io::Error::new(kind, self.bucket.failure(&error))
        })
    }
}

impl fmt::Debug for BackupBucket {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.address)
    }
}

impl RemoteDirectory for BackupBucket {
    fn address(&self) -> &str {
        &self.address
    }

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.list()?.into_iter().map(|(name, _)| name).collect())
    }

    fn length(&self, name: &str) -> io::Result<u64> {
        self.lengths.lock().get(name).copied().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn read(&self, name: &str, range: Range<u64>) -> io::Result<Vec<u8>> {
        let length = (range.end - range.start) as usize;
        let bytes = self.request(name, length, move |client, path| {
            let range = range.clone();
            async move { client.get_range(&path, range).await }
        })?;
        if bytes.len() != length {
            return Err(io::Error::other("the service has sent another range than requested"));
        }
        Ok(bytes.into())
    }
}

impl BackupStore for BackupBucket {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let bytes = LISTED_FILE_BYTES * FILES_EXPECTED.max(self.lengths.lock().len());
        let listing =
            self.request(
                "",
                bytes,
                |client, path| async move { client.list_with_delimiter(Some(&path)).await },
            )?;
        let objects = listing.objects.iter();
        let files: Vec<(String, u64)> = objects
            .filter_map(|object| Some((object.location.filename()?.to_owned(), object.size)))
            .collect();
        *self.lengths.lock() = files.iter().cloned().collect();
        Ok(files)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn Upload + '_>> {
        let name = name.to_owned();
        Ok(Box::new(ObjectUpload { store: self, name, unsent: Vec::new(), id: None, parts: Vec::new() }))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.bucket.delete(name).map_err(io::Error::other)
    }
}

impl ObjectUpload<'_> {
    fn part_bytes(&self) -> usize {
        if self.parts.len() < SHORT_PARTS_MAX { PART_BYTES } else { LONG_PART_BYTES }
    }

    fn send_part(&mut self, part: Bytes) -> io::Result<()> {
        if let Some(id) = self.id.clone() {
            return self.put_part(id, part);
        }

        let store = self.store;
        store.bucket.begin_upload(|| {
            // Parts can only have checksums if their upload was created for them.
            self.abort();
            let id = store
                .request(&self.name, 0, |client, path| async move { client.create_multipart(&path).await })?;
            self.id = Some(id.clone());
            self.put_part(id, part.clone())
        })
    }

    fn put_part(&mut self, id: MultipartId, part: Bytes) -> io::Result<()> {
        let index = self.parts.len();
        let sent = self.store.request(&self.name, part.len(), move |client, path| {
            let id = id.clone();
            let part = part.clone();
            async move { client.put_part(&path, &id, index, part.into()).await }
        })?;
        self.parts.push(sent);
        Ok(())
    }

    fn abort(&mut self) {
        let Some(id) = self.id.take() else { return };
        // If this fails, the parts stay invisible until a rule of the bucket removes them.
        drop(self.store.request(&self.name, 0, move |client, path| {
            let id = id.clone();
            async move { client.abort_multipart(&path, &id).await }
        }));
    }
}

impl Upload for ObjectUpload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.unsent.extend_from_slice(bytes);
        // Some services need parts of equal length. Something always remains for the last one.
        while self.unsent.len() > self.part_bytes() {
            let rest = self.unsent.split_off(self.part_bytes());
            let part = mem::replace(&mut self.unsent, rest);
            self.send_part(part.into())?;
        }
        Ok(())
    }

    fn finish(mut self: Box<Self>) -> io::Result<()> {
        let rest = Bytes::from(mem::take(&mut self.unsent));
        let Some(id) = self.id.clone() else {
            return self.store.bucket.write(&self.name, rest).map_err(io::Error::other);
        };
        self.send_part(rest)?;
        let parts = mem::take(&mut self.parts);
        // The service may take a while to join many parts.
        self.store.request(&self.name, PART_BYTES, move |client, path| {
            let id = id.clone();
            let parts = parts.clone();
            async move { client.complete_multipart(&path, &id, parts).await }
        })?;
        self.id = None;
        Ok(())
    }
}

impl Drop for ObjectUpload<'_> {
    fn drop(&mut self) {
        self.abort();
    }
}

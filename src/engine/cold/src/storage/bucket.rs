//! Files in an object store.

use std::io;
use std::ops::Range;
use std::sync::{Arc, LazyLock, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{Error, GetOptions, ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use photondb_table::cold::ColdError;
use tokio::runtime::{self, Runtime};

use super::Storage;
use super::client::{self, Checksums, Client, ClientFactory};
use super::credentials::Credentials;
use super::location::Location;
use super::retries::{Failure, Retries, causes, demands_checksum, error_code, response_of};
use crate::error::FileError;

/// An outage counts as lasting for so long after an operation has failed from it, unless the service answers.
const OUTAGE_MEMORY: Duration = Duration::from_secs(30);
const PARALLEL_REQUESTS_MAX: usize = 16;
const THREADS: usize = 2;
/// Shorter keys occur in ordinary words, where hiding them would reveal them.
const SECRET_BYTES_MIN: usize = 5;

/// The runtime of all requests. Callers block, and so cannot lend theirs.
static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    runtime::Builder::new_multi_thread()
        .worker_threads(THREADS)
        .thread_name("object-store")
        .enable_all()
        .build()
});

pub(super) struct Bucket {
    prefix: Path,
    credentials: Credentials,
    /// `None` without credentials. Then no request is ever sent.
    factory: Option<ClientFactory>,
    client: Mutex<Option<Arc<dyn Client>>>,
    checksums: Mutex<Checksums>,
    last_outage: Mutex<Option<Instant>>,
}

impl Bucket {
    pub(super) fn new(url: &str, credentials: Credentials) -> Result<Self, ColdError> {
        let location = Location::parse(credentials.kind, url)?;
        let factory =
            credentials.has_identity().then(|| client::factory(&location, &credentials)).transpose()?;
        Ok(Self {
            prefix: location.prefix,
            credentials,
            factory,
            client: Mutex::default(),
            checksums: Mutex::default(),
            last_outage: Mutex::default(),
        })
    }

    pub(super) fn client(&self) -> Result<Arc<dyn Client>, FileError> {
        let mut client = self.client.lock();
        if let Some(client) = &*client {
            return Ok(Arc::clone(client));
        }
        let factory = self
            .factory
            .as_ref()
            .ok_or_else(|| FileError::Service("the storage has no credentials".into()))?;
        // The errors of the parsers for keys quote their input.
        let built = factory(self.checksums()).map_err(|_| {
            FileError::Service("its key is malformed, or this system has no root certificates".into())
        })?;
        Ok(Arc::clone(client.insert(built)))
    }

    fn checksums(&self) -> Checksums {
        *self.checksums.lock()
    }

    /// Runs the first request of an upload. Repeats it if the service has turned out to demand checksums.
    pub(super) fn begin_upload<T, E>(&self, mut upload: impl FnMut() -> Result<T, E>) -> Result<T, E> {
        let before = self.checksums();
        match upload() {
            Err(_) if self.checksums() != before => upload(),
            result => result,
        }
    }

    /// Waits for requests that transfer so many bytes. The inner error is that of the service.
    pub(super) fn run<T: Send + 'static, F: Future<Output = Result<T, Failure>> + Send + 'static>(
        &self,
        path: &str,
        bytes: usize,
        requests: impl FnOnce(Arc<dyn ObjectStore>, Path, Retries) -> F,
    ) -> Result<Result<T, Error>, FileError> {
        let path = Path::parse(format!("{}/{path}", self.prefix)).map_err(|_| FileError::Path)?;
        let is_outage = self.last_outage.lock().is_some_and(|time| time.elapsed() < OUTAGE_MEMORY);
        let requests = requests(self.client()?, path, Retries::begin(bytes, is_outage));
        let (sender, receiver) = mpsc::channel();
        let runtime = RUNTIME.as_ref().map_err(|error| FileError::Service(error.to_string()))?;
        runtime.spawn(async move { sender.send(requests.await).is_ok() });
        let result = receiver.recv().map_err(|_| FileError::Service("the request was abandoned".into()))?;
        *self.last_outage.lock() =
            matches!(result, Err(Failure::Outage(_) | Failure::Timeout(_))).then(Instant::now);
        if matches!(&result, Err(Failure::Permanent(error)) if demands_checksum(error)) {
            let mut client = self.client.lock();
            *self.checksums.lock() = Checksums::Sent;
            *client = None;
        }

        match result {
            Ok(value) => Ok(Ok(value)),
            Err(Failure::Permanent(error) | Failure::Outage(error)) => Ok(Err(error)),
            Err(Failure::Timeout(time)) => Err(FileError::Service(format!(
                "the service has not answered within {} seconds",
                time.as_secs()
            ))),
        }
    }

    /// Describes only the first cause, because the others contain the URL. Of a response, only the status and the code of
    /// the error are kept, because services quote keys and signatures.
    pub(super) fn failure(&self, error: &Error) -> FileError {
        let summary = if let Some(response) = response_of(error)
            && let Some(status) = response.status()
        {
            let code = error_code(response).map(|code| format!(" ({code:.80})"));
            format!("the service answered {status}{}", code.unwrap_or_default())
        } else {
            let cause = causes(error).last().unwrap_or(error).to_string();
            cause.split(['<', '?', '\n']).next().unwrap_or_default().to_owned()
        };
        let secrets = self.credentials.secrets().filter(|secret| secret.len() >= SECRET_BYTES_MIN);
        FileError::Service(secrets.fold(summary, |text, secret| text.replace(secret, "***")))
    }

    fn read_failure(&self, error: &Error) -> FileError {
        if matches!(error, Error::NotFound { .. }) { FileError::Missing } else { self.failure(error) }
    }
}

impl Storage for Bucket {
    fn write(&self, path: &str, content: Bytes) -> Result<(), FileError> {
        self.begin_upload(|| {
            let content = content.clone();
            let result = self.run(path, content.len(), |client, path, retries| async move {
                retries.send(|| client.put(&path, content.clone().into())).await
            })?;
            result.map(drop).map_err(|error| self.failure(&error))
        })
    }

    fn read(&self, path: &str, bytes_max: usize) -> Result<Bytes, FileError> {
        let result = self.run(path, bytes_max, |client, path, retries| async move {
            retries.send(|| read_whole(&client, &path, bytes_max)).await
        })?;
        result.map_err(|error| self.read_failure(&error))?.ok_or(FileError::Damaged)
    }

    fn read_ranges(&self, path: &str, bytes: u64, ranges: &[Range<usize>]) -> Result<Vec<Bytes>, FileError> {
        let result = self.run(path, ranges.iter().map(Range::len).sum(), |client, path, retries| {
            stream::iter(ranges.to_vec())
                .map(move |range| {
                    let client = Arc::clone(&client);
                    let path = path.clone();
                    async move { retries.send(|| read_range(&client, &path, bytes, &range)).await }
                })
                .buffered(PARALLEL_REQUESTS_MAX)
                .try_collect::<Vec<_>>()
        })?;
        let parts = result.map_err(|error| self.read_failure(&error))?;
        parts.into_iter().map(|part| part.ok_or(FileError::Damaged)).collect()
    }

    fn delete(&self, path: &str) -> Result<(), FileError> {
        match self.run(path, 0, |client, path, retries| async move {
            retries.send(|| client.delete(&path)).await
        })? {
            Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failure(&error)),
        }
    }
}

/// `None` if the object is too large.
async fn read_whole(
    client: &Arc<dyn ObjectStore>,
    path: &Path,
    bytes_max: usize,
) -> Result<Option<Bytes>, Error> {
    let response = client.get(path).await?;
    if response.meta.size > bytes_max as u64 { Ok(None) } else { response.bytes().await.map(Some) }
}

/// `None` if the object or the part has another size.
async fn read_range(
    client: &Arc<dyn ObjectStore>,
    path: &Path,
    bytes: u64,
    range: &Range<usize>,
) -> Result<Option<Bytes>, Error> {
    let response = client
        .get_opts(path, GetOptions::new().with_range(Some(range.start as u64..range.end as u64)))
        .await?;
    if response.meta.size != bytes {
        return Ok(None);
    }
    Ok(Some(response.bytes().await?).filter(|part| part.len() == range.len()))
}

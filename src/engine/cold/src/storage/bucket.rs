//! Files in an object store.

use std::error::Error as StandardError;
use std::ops::Range;
use std::sync::{Arc, LazyLock, mpsc};
use std::time::Duration;
use std::{io, iter};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;
use object_store::{Error, GetOptions, ObjectStore, ObjectStoreExt};
use parking_lot::Mutex;
use photondb_table::cold::ColdError;
use tokio::runtime::{self, Runtime};

use super::Storage;
use super::client::{self, ClientFactory};
use super::credentials::Credentials;
use super::location::Location;
use crate::error::FileError;

/// An operation may take so long with all of its attempts, and one more second for each `BYTES_PER_SECOND_MIN`.
const TIMEOUT_SECONDS: usize = 20;
const BYTES_PER_SECOND_MIN: usize = 256 * 1024;
const PARALLEL_REQUESTS_MAX: usize = 16;
const THREADS: usize = 2;
/// Shorter keys occur in ordinary words, where hiding them would reveal them.
const SECRET_BYTES_MIN: usize = 5;
/// How `object_store` begins the description of a refusal. The status and the body follow.
const REFUSAL: &str = "Server returned non-2xx status code: ";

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
    client: Mutex<Option<Arc<dyn ObjectStore>>>,
}

impl Bucket {
    pub(super) fn new(url: &str, credentials: Credentials) -> Result<Self, ColdError> {
        let location = Location::parse(credentials.kind, url)?;
        let factory =
            credentials.has_identity().then(|| client::factory(&location, &credentials)).transpose()?;
        Ok(Self { prefix: location.prefix, credentials, factory, client: Mutex::default() })
    }

    fn client(&self) -> Result<Arc<dyn ObjectStore>, FileError> {
        let mut client = self.client.lock();
        if let Some(client) = &*client {
            return Ok(Arc::clone(client));
        }
        let factory = self
            .factory
            .as_ref()
            .ok_or_else(|| FileError::Service("the storage has no credentials".into()))?;
        // The errors of the parsers for keys quote their input.
        let built = factory().map_err(|_| {
            FileError::Service("its key is malformed, or this system has no root certificates".into())
        })?;
        Ok(Arc::clone(client.insert(built)))
    }

    /// Waits for requests that transfer so many bytes. The inner error is that of the service.
    fn run<T: Send + 'static, F: Future<Output = Result<T, Error>> + Send + 'static>(
        &self,
        path: &str,
        bytes: usize,
        requests: impl FnOnce(Arc<dyn ObjectStore>, Path) -> F,
    ) -> Result<Result<T, Error>, FileError> {
        let path = Path::parse(format!("{}/{path}", self.prefix)).map_err(|_| FileError::Path)?;
        let requests = requests(self.client()?, path);
        let (sender, receiver) = mpsc::channel();
        let runtime = RUNTIME.as_ref().map_err(|error| FileError::Service(error.to_string()))?;
        let task = runtime.spawn(async move { sender.send(requests.await).is_ok() });
        let seconds = TIMEOUT_SECONDS + bytes / BYTES_PER_SECOND_MIN;
        receiver.recv_timeout(Duration::from_secs(seconds as u64)).map_err(|_| {
            task.abort();
            FileError::Service(format!("the service has not answered within {seconds} seconds"))
        })
    }

    /// Describes only the first cause, because the others contain the URL. Of a response, only the status and the code of
    /// the error are kept, because services quote keys and signatures.
    fn failure(&self, error: &Error) -> FileError {
        let causes = iter::successors(Some(error as &dyn StandardError), |&cause| cause.source());
        let cause = causes.last().unwrap_or(error).to_string();
        let summary = match cause.split_once(REFUSAL).and_then(|(_, response)| response.split_once(':')) {
            Some((status, body)) => {
                let code = body.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<'));
                format!(
                    "the service answered {status}{}",
                    code.map(|(code, _)| format!(" ({code:.80})")).unwrap_or_default()
                )
            }
            None => cause.split(['<', '?', '\n']).next().unwrap_or_default().to_owned(),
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
        let result =
            self.run(
                path,
                content.len(),
                |client, path| async move { client.put(&path, content.into()).await },
            )?;
        result.map(drop).map_err(|error| self.failure(&error))
    }

    fn read(&self, path: &str, bytes_max: usize) -> Result<Bytes, FileError> {
        let result = self.run(path, bytes_max, |client, path| async move {
            let response = client.get(&path).await?;
            if response.meta.size > bytes_max as u64 { Ok(None) } else { response.bytes().await.map(Some) }
        })?;
        result.map_err(|error| self.read_failure(&error))?.ok_or(FileError::Damaged)
    }

    fn read_ranges(&self, path: &str, bytes: u64, ranges: &[Range<usize>]) -> Result<Vec<Bytes>, FileError> {
        let result = self.run(path, ranges.iter().map(Range::len).sum(), |client, path| {
            stream::iter(ranges.to_vec())
                .map(move |range| read_range(Arc::clone(&client), path.clone(), bytes, range))
                .buffered(PARALLEL_REQUESTS_MAX)
                .try_collect::<Vec<_>>()
        })?;
        let parts = result.map_err(|error| self.read_failure(&error))?;
        parts.into_iter().map(|part| part.ok_or(FileError::Damaged)).collect()
    }

    fn delete(&self, path: &str) -> Result<(), FileError> {
        match self.run(path, 0, |client, path| async move { client.delete(&path).await })? {
            Ok(()) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failure(&error)),
        }
    }
}

/// `None` if the object or the part has another size.
async fn read_range(
    client: Arc<dyn ObjectStore>,
    path: Path,
    bytes: u64,
    range: Range<usize>,
) -> Result<Option<Bytes>, Error> {
    let response = client
        .get_opts(&path, GetOptions::new().with_range(Some(range.start as u64..range.end as u64)))
        .await?;
    if response.meta.size != bytes {
        return Ok(None);
    }
    Ok(Some(response.bytes().await?).filter(|part| part.len() == range.len()))
}

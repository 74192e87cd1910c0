//! Repeating the requests to an object store. All of them are idempotent.

use std::error::Error as StandardError;
use std::iter;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use object_store::client::{HttpError, HttpErrorKind};
use object_store::{Error, RetryError};
use tokio::time::{Instant, sleep_until};

/// An operation may take so long with all of its attempts, in addition to the time for its bytes.
const TIMEOUT: Duration = Duration::from_secs(20);
/// A request is sent again if it has no answer after this time, in addition to the time for its bytes.
const STALL_TIMEOUT: Duration = Duration::from_secs(5);
const BYTES_PER_SECOND_MIN: usize = 256 * 1024;
/// Each is lengthened at random, to twice as much at most, so that requests that have failed together do not return together.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(50))
    .with_max_delay(PAUSE_MAX)
    .with_jitter()
    .without_max_times();
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Once an outage has outlasted an operation, the following ones do not wait for its end.
const ATTEMPTS_DURING_OUTAGE: usize = 4;
const TEMPORARY_CODES: [&str; 5] =
    ["RequestTimeout", "OperationAborted", "InternalError", "ServiceUnavailable", "SlowDown"];

/// Why a request has failed for good.
pub(super) enum Failure {
    /// Another attempt would not help.
    Permanent(Error),
    /// The last of the temporary errors.
    Outage(Error),
    /// No attempt has ended within this time.
    Timeout(Duration),
}

/// The limits that the requests of one operation share.
#[derive(Clone, Copy)]
pub(super) struct Retries {
    start: Instant,
    transfer_time: Duration,
    attempts_max: usize,
}

impl Retries {
    /// Begins an operation that transfers so many bytes.
    pub(super) fn begin(bytes: usize, is_outage: bool) -> Self {
        Self {
            start: Instant::now(),
            transfer_time: Duration::from_secs((bytes / BYTES_PER_SECOND_MIN) as u64),
            attempts_max: if is_outage { ATTEMPTS_DURING_OUTAGE } else { usize::MAX },
        }
    }

    /// Sends a request until it succeeds. An attempt without an answer continues beside the next, as it may only be slow.
    pub(super) async fn send<T, F: Future<Output = Result<T, Error>>>(
        self,
        request: impl Fn() -> F,
    ) -> Result<T, Failure> {
        let timeout = TIMEOUT + self.transfer_time;
        let stall_timeout = STALL_TIMEOUT + self.transfer_time;
        let mut running: FuturesUnordered<_> = iter::once(request()).collect();
        let mut attempts = 1;
        let mut next_attempt = Instant::now() + stall_timeout;
        let mut pauses = PAUSES.build();
        let mut failure = Failure::Timeout(timeout);
        while attempts < self.attempts_max || !running.is_empty() {
            tokio::select! {
                biased;
                Some(result) = running.next() => match result {
                    Ok(value) => return Ok(value),
                    Err(error) if !is_temporary(&error) => return Err(Failure::Permanent(error)),
                    Err(error) => {
                        failure = Failure::Outage(error);
                        next_attempt = Instant::now() + pauses.next().unwrap_or(PAUSE_MAX);
                    }
                },
                () = sleep_until(self.start + timeout) => break,
                () = sleep_until(next_attempt), if attempts < self.attempts_max => {
                    running.push(request());
                    attempts += 1;
                    next_attempt = Instant::now() + stall_timeout;
                }
            }
        }
        Err(failure)
    }
}

fn is_temporary(error: &Error) -> bool {
    let Some(response) = response_of(error) else {
        let transport = causes(error).find_map(|cause| cause.downcast_ref::<HttpError>());
        return transport.is_some_and(|error| error.kind() != HttpErrorKind::InvalidRequest);
    };

    // S3 sends the status 200 before it completes an upload, so there only the code shows a failure.
    matches!(response.status().map(u16::from), Some(408 | 429 | 500 | 502..))
        || error_code(response).is_some_and(|code| TEMPORARY_CODES.contains(&code))
}

/// Whether an upload was refused for lack of a checksum. Services have no common code for that, but they name the header.
pub(super) fn demands_checksum(error: &Error) -> bool {
    let Some(response) = response_of(error) else { return false };
    let body = response.body().unwrap_or_default().to_ascii_lowercase();
    response.status().map(u16::from) == Some(400)
        && ["content-md5", "x-amz-checksum-", "object lock"].iter().any(|word| body.contains(word))
}

/// An error, followed by its sources.
pub(super) fn causes(error: &Error) -> impl Iterator<Item = &(dyn StandardError + 'static)> {
    iter::successors(Some(error as &(dyn StandardError + 'static)), |&cause| cause.source())
}

/// The response with which the service has refused a request.
pub(super) fn response_of(error: &Error) -> Option<&RetryError> {
    causes(error)
        .find_map(|cause| cause.downcast_ref::<RetryError>())
        .filter(|response| response.status().is_some())
}

/// The element `Code` of a response's XML, which all three services have.
pub(super) fn error_code(response: &RetryError) -> Option<&str> {
    let (_, rest) = response.body()?.split_once("<Code>")?;
    Some(rest.split_once('<')?.0)
}

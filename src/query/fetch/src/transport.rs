//! Sockets that react to cancellation and record the progress of a request.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectProxyConnector, ConnectionDetails, Connector, NextTimeout, RustlsConnector, TcpConnector,
    Transport, time,
};

/// Interval at which a waiting request checks for cancellation.
const CANCEL_CHECK_MS: u64 = 100;

/// The progress of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Resolving the host name.
    Resolving,
    Connecting,
    Sending,
    Receiving,
}

/// State shared by a session and its sockets.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    pub(crate) cancel: Cancel,
    phase: AtomicU8,
    /// The prefix of the path in the next request, if it is sent to a proxy with the full URL.
    origin: Mutex<Option<String>>,
}

impl Watch {
    pub(crate) fn new(cancel: Cancel) -> Self {
        Self { cancel, phase: AtomicU8::default(), origin: Mutex::new(None) }
    }

    /// Makes the next request contain its full URL.
    pub(crate) fn name_origin(&self, origin: String) {
        *self.origin.lock() = Some(origin);
    }

    pub(crate) fn phase(&self) -> Phase {
        match self.phase.load(Ordering::Relaxed) {
            0 => Phase::Resolving,
            1 => Phase::Connecting,
            2 => Phase::Sending,
            _ => Phase::Receiving,
        }
    }

    pub(crate) fn enter(&self, phase: Phase) {
        self.phase.store(phase as u8, Ordering::Relaxed);
    }
}

/// Connects by TCP, through a proxy if there is one, and with TLS for `https` URLs.
pub(crate) fn connector(watch: &Arc<Watch>) -> impl Connector {
    ().chain(Start(Arc::clone(watch)))
        .chain(ConnectProxyConnector::default())
        .chain(TcpConnector::default())
        .chain(Watcher(Arc::clone(watch)))
        .chain(RustlsConnector::default())
}

/// Records that the host name has been resolved.
#[derive(Debug)]
struct Start(Arc<Watch>);

impl<In: Transport> Connector<In> for Start {
    type Out = In;

    fn connect(&self, _: &ConnectionDetails<'_>, chained: Option<In>) -> Result<Option<In>, Error> {
        self.0.enter(Phase::Connecting);
        Ok(chained)
    }
}

/// Inserts scheme and host before the path in the first line of a request, which is at the start of
/// the buffer. Returns the new number of bytes.
fn insert_origin(buffer: &mut [u8], amount: usize, origin: &[u8]) -> Result<usize, Error> {
    let too_long = || Error::Io(io::Error::new(io::ErrorKind::InvalidInput, "the header is too long"));
    let head = buffer.get(..amount).unwrap_or_default();
    let path = head.iter().position(|byte| *byte == b' ').ok_or_else(too_long)? + 1;
    let total = amount + origin.len();
    if total > buffer.len() {
        return Err(too_long());
    }
    buffer.copy_within(path..amount, path + origin.len());
    buffer[path..path + origin.len()].copy_from_slice(origin);
    Ok(total)
}

/// Wraps all sockets.
#[derive(Debug)]
struct Watcher(Arc<Watch>);

impl<In: Transport> Connector<In> for Watcher {
    type Out = Watched<In>;

    fn connect(&self, _: &ConnectionDetails<'_>, chained: Option<In>) -> Result<Option<Watched<In>>, Error> {
        Ok(chained.map(|inner| Watched { inner, watch: Arc::clone(&self.0) }))
    }
}

/// A socket that checks for cancellation while it waits.
#[derive(Debug)]
struct Watched<T> {
    inner: T,
    watch: Arc<Watch>,
}

impl<T: Transport> Transport for Watched<T> {
    fn buffers(&mut self) -> &mut dyn Buffers {
        self.inner.buffers()
    }

    fn transmit_output(&mut self, amount: usize, timeout: NextTimeout) -> Result<(), Error> {
        self.watch.enter(Phase::Sending);
        let origin = self.watch.origin.lock().take();
        let amount = match origin {
            Some(origin) => insert_origin(self.inner.buffers().output(), amount, origin.as_bytes())?,
            None => amount,
        };
        self.inner.transmit_output(amount, timeout)
    }

    fn await_input(&mut self, timeout: NextTimeout) -> Result<bool, Error> {
        self.watch.enter(Phase::Receiving);
        let slice = Duration::from_millis(CANCEL_CHECK_MS);
        let mut left = *timeout.after;
        loop {
            if self.watch.cancel.is_cancelled() {
                return Err(Error::Io(io::Error::from(io::ErrorKind::Interrupted)));
            }
            let step = left.min(slice);
            if step.is_zero() {
                return Err(Error::Timeout(timeout.reason));
            }
            let started = std::time::Instant::now();
            match self.inner.await_input(NextTimeout { after: time::Duration::Exact(step), ..timeout }) {
                Err(Error::Timeout(_)) => left = left.saturating_sub(started.elapsed()),
                other => return other,
            }
        }
    }

    fn is_open(&mut self) -> bool {
        self.inner.is_open()
    }

    fn is_tls(&self) -> bool {
        self.inner.is_tls()
    }
}

//! Keeps a database in step with a server: the operations of `db.sync`, and the task that connects again and again.

mod control;
mod options;
mod socket;
mod tables;
mod tree;
mod tree_messages;

use std::sync::Arc;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use photondb_datum::Datum;
use photondb_server::auth::random_bytes;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use self::control::{Attempt, Control, Phase};
pub(crate) use self::options::SyncOptions;
use self::options::{Followed, check_token};
use self::socket::Dialer;
use self::tables::TableCopy;
pub(crate) use self::tree::TreeCopy;
use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::Instance;

/// The longest pause between two rounds over the servers.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The pauses by the number of failed rounds. Each is lengthened at random, to twice as much at most, so that the replicas of a
/// restarted server do not all return at once.
const PAUSES: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(50))
    .with_max_delay(Duration::from_millis(2500))
    .with_jitter()
    .without_max_times();
/// After this many rounds, the pauses no longer grow.
const ROUNDS_COUNTED_MAX: usize = 6;
/// The pause after a refused token. Servers throttle clients whose logins keep failing.
const DENIED_PAUSES: ExponentialBuilder =
    ExponentialBuilder::new().with_min_delay(Duration::from_secs(30)).with_jitter();

/// A running replica. Dropping it stops it.
pub(crate) struct Replication {
    pub(crate) link: Arc<ReplicaLink>,
    task: AbortHandle,
}

/// The relation of a replica to its servers.
pub(crate) struct ReplicaLink {
    options: SyncOptions,
    control: Arc<Control>,
    copy: LocalCopy,
}

enum LocalCopy {
    Tables(Arc<TableCopy>),
    Tree(Arc<TreeCopy>),
}

impl Replication {
    /// Does not wait for the network.
    pub(crate) async fn start(instance: &Instance, options: &SyncOptions) -> Result<Self> {
        let dialer = Dialer::new(options)?;
        let control = Arc::new(Control::new(options.token.clone()));
        let copy = match &options.followed {
            Followed::Tables { shapes, is_writable } => {
                LocalCopy::Tables(TableCopy::open(instance, &control, shapes.as_deref(), *is_writable)?)
            }
            Followed::Tree { namespace, paths } => {
                LocalCopy::Tree(TreeCopy::open(instance, &control, namespace, paths).await?)
            }
        };
        let link = Arc::new(ReplicaLink { options: options.clone(), control, copy });
        Ok(Self { task: tokio::spawn(Arc::clone(&link).run(dialer)).abort_handle(), link })
    }
}

impl Drop for Replication {
    fn drop(&mut self) {
        self.task.abort();
        if let LocalCopy::Tables(tables) = &self.link.copy {
            tables.close();
        }
    }
}

impl ReplicaLink {
    /// The copy of a namespace, if this replica has it.
    pub(crate) fn tree(&self, namespace: &str) -> Option<Arc<TreeCopy>> {
        match &self.copy {
            LocalCopy::Tree(tree) if tree.namespace() == namespace => Some(Arc::clone(tree)),
            _ => None,
        }
    }

    /// Accepts the options of another handle, and takes its token.
    pub(crate) fn check_same(&self, options: &SyncOptions) -> Result<()> {
        if (SyncOptions { token: options.token.clone(), ..self.options.clone() }) != *options {
            return Err(Error::Invalid(
                "This process has opened the directory with other options for `sync`.".to_owned(),
            ));
        }
        self.control.set_token(options.token.clone());
        Ok(())
    }

    pub(crate) async fn call(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        match (operation, &self.copy) {
            ("status", LocalCopy::Tables(tables)) => {
                return Reply::value(&self.control.describe(tables.pending()?));
            }
            ("status", LocalCopy::Tree(_)) => return Reply::value(&self.control.describe(0)),
            ("wait", _) => self.wait(json).await?,
            ("token", _) => self.control.set_token(Some(check_token(text)?)),
            ("pause" | "resume", copy) => {
                self.control.set_paused(operation == "pause");
                if let LocalCopy::Tables(tables) = copy {
                    // No checkpoint is applied after this.
                    tables.with(|_| Ok(()))?;
                }
            }
            (_, LocalCopy::Tables(tables)) => return tables.call(operation, text, json),
            ("follow", LocalCopy::Tree(tree)) => tree.follow(text)?,
            ("unfollow", LocalCopy::Tree(tree)) => tree.unfollow(text).await?,
            // The writes of a tree fail at once.
            ("rejected", LocalCopy::Tree(_)) => return Reply::value(&Datum::array([])),
            ("dismiss", LocalCopy::Tree(_)) => {}
            ("call", LocalCopy::Tree(_)) => {
                return Err(Error::Invalid("A tree has no functions.".to_owned()));
            }
            ("resend", LocalCopy::Tree(_)) => {
                return Err(Error::Invalid("No rejected write has this id.".to_owned()));
            }
            _ => return Err(Error::unknown_operation(operation)),
        }
        Ok(Reply::null())
    }

    async fn wait(&self, seconds: &str) -> Result<()> {
        let limit = seconds.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let limit = limit
            .ok_or_else(|| Error::Invalid("A timeout must be a number, and not negative.".to_owned()))?;
        let waiting = async {
            let barrier = match &self.copy {
                LocalCopy::Tables(tables) => tables.request_barrier().await?,
                LocalCopy::Tree(tree) => tree.request_barrier(),
            };
            self.control.until_passed(barrier).await
        };
        timeout(limit, waiting).await.unwrap_or_else(|_| Err(self.control.unreachable()))
    }

    /// Tries the servers in turn, beginning with any.
    async fn run(self: Arc<Self>, dialer: Dialer) {
        let urls = &self.options.urls;
        let mut failures = 0;
        for url in urls.iter().cycle().skip(usize::from(u8::from_le_bytes(random_bytes()))) {
            let attempt = self.control.next_attempt().await;
            let following = async {
                match &self.copy {
                    LocalCopy::Tables(tables) => tables.follow_server(&dialer, url, &attempt).await,
                    LocalCopy::Tree(tree) => tree.follow_server(&dialer, url, &attempt).await,
                }
            };
            let error = tokio::select! {
                biased;
                () = attempt.ended() => continue,
                Err(error) = following => error,
            };
            failures = if self.control.state().phase == Phase::Live { 0 } else { failures + 1 };
            let rounds = failures / urls.len();
            if let (1.., LocalCopy::Tree(tree)) = (rounds, &self.copy) {
                tree.fail_waiting_writes(&error);
            }
            self.pause_after(&attempt, &error, rounds).await;
        }
    }

    async fn pause_after(&self, attempt: &Attempt, error: &Error, rounds: usize) {
        let is_denied = matches!(error, Error::Denied(_));
        attempt.update(|state| {
            state.phase = if is_denied { Phase::Denied } else { Phase::Offline };
            state.error = Some(error.to_string());
        });
        let pause = if is_denied {
            DENIED_PAUSES.build().next()
        } else {
            PAUSES.build().nth(rounds.min(ROUNDS_COUNTED_MAX))
        };
        let pause = pause.unwrap_or(PAUSE_MAX);
        tokio::select! {
            _ = timeout(pause, attempt.ended()) => {}
            () = self.control.needed.notified(), if !is_denied => {}
        }
    }
}

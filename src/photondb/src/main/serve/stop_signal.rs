//! The signals that stop a server of a cluster. A thread of their own receives them, so that the process ends even if
//! all other threads wait.

use std::io;
use std::thread;
use std::time::Duration;

use rustix::process::{Signal, getpid, kill_process};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::serve::Signals;
use crate::serve::service_manager::{self, STOPPING};

/// How long a server may take to stop. This is only reached after a fault, or if the disk is very slow.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// Whether the server was asked to stop.
pub struct StopSignal(watch::Receiver<bool>);

impl StopSignal {
    /// Begins to receive signals. After the first one, the process ends at the latest when a second one arrives, or
    /// after a time. This loses no acknowledged write, as they are all in the log.
    pub fn listen() -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let mut signals = runtime.block_on(async { Signals::listen() })?;
        let (sender, receiver) = watch::channel(false);
        thread::Builder::new().name("signals".to_owned()).spawn(move || {
            runtime.block_on(async {
                let signal = signals.next().await;
                tracing::info!(signal, "stopping");
                service_manager::notify(STOPPING);
                sender.send_replace(true);
                tokio::select! {
                    _ = signals.next() => tracing::warn!("stopping at once"),
                    () = sleep(STOP_TIMEOUT) => {
                        tracing::error!("the server has not stopped in time, and is ended");
                    }
                }
            });
            if let Err(error) = kill_process(getpid(), Signal::KILL) {
                tracing::error!(%error, "the server cannot be ended");
            }
            // The first process of a container cannot kill itself.
            std::process::exit(1);
        })?;
        Ok(Self(receiver))
    }

    /// Waits for the first signal.
    pub async fn received(&self) {
        // The sender exists until the process ends.
        drop(self.0.clone().wait_for(|has_arrived| *has_arrived).await);
    }

    /// Whether a signal has arrived.
    pub fn has_arrived(&self) -> bool {
        *self.0.borrow()
    }
}

/// Until this is dropped, a signal ends the first process of a container, as it ends any other one. The kernel would ignore it,
/// and a server that waits for its cluster would use up its whole grace period.
pub struct EarlyStop {
    _task: JoinSet<()>,
}

impl EarlyStop {
    pub fn listen(runtime: &Runtime) -> io::Result<Self> {
        let mut task = JoinSet::new();
        if getpid().is_init() {
            let _entered = runtime.enter();
            let mut signals = Signals::listen()?;
            task.spawn(async move {
                signals.next().await;
                std::process::exit(0)
            });
        }
        Ok(Self { _task: task })
    }
}

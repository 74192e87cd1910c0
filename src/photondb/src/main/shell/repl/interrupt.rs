//! Ctrl-C during queries.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tokio::signal::unix::{SignalKind, signal};

use crate::command_error::CommandError;

/// Whether the user has pressed Ctrl-C.
pub struct Interrupt {
    is_interrupted: Arc<AtomicBool>,
}

impl Interrupt {
    /// Handles Ctrl-C from now on if queries can be stopped. Otherwise, it ends the process.
    pub fn listen(can_give_up: bool) -> Result<Self, CommandError> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        if can_give_up {
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_io()
                .build()
                .map_err(CommandError::Terminal)?;
            let mut interrupts = {
                let _inside = runtime.enter();
                signal(SignalKind::interrupt()).map_err(CommandError::Terminal)?
            };
            let flag = Arc::clone(&is_interrupted);
            let listen = move || {
                runtime.block_on(async {
                    while interrupts.recv().await.is_some() {
                        flag.store(true, Ordering::Relaxed);
                    }
                });
            };
            thread::Builder::new().spawn(listen).map_err(CommandError::Thread)?;
        }
        Ok(Self { is_interrupted })
    }

    /// Whether Ctrl-C was pressed since the last call of [`forget`](Self::forget).
    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted.load(Ordering::Relaxed)
    }

    /// Resets the state.
    pub fn forget(&self) {
        self.is_interrupted.store(false, Ordering::Relaxed);
    }
}

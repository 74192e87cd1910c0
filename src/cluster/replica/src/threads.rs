//! The threads of a replica. One calls the node, one stores the log, one applies changes, and one syncs them.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::thread::{self, JoinHandle};

use photondb_storage::{Engine, StorageError};

use crate::apply::Applier;
use crate::driver::Driver;
use crate::error::ReplicaError;
use crate::node::{Node, NodeOptions};
use crate::progress::Role;
use crate::repair::Repair;
use crate::replica::{Input, Links, Shared};
use crate::workers::{ApplyWorker, SaveWorker, SyncWorker};

/// What the threads need.
pub(crate) struct Threads {
    pub(crate) options: NodeOptions,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) log: Arc<dyn Engine>,
    pub(crate) links: Arc<dyn Links>,
    pub(crate) inputs: Sender<Input>,
    pub(crate) shared: Arc<Shared>,
}

/// A node, and the threads that use the disk for it. They end after the driver is dropped.
struct Running {
    driver: Driver,
    workers: [JoinHandle<()>; 3],
}

fn spawn(name: &str, work: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, ReplicaError> {
    thread::Builder::new().name(name.to_owned()).spawn(work).map_err(ReplicaError::Thread)
}

impl Threads {
    /// Starts all threads. They run until [`Input::Stop`] or a failure. After a stop, the returned one ends last.
    pub(crate) fn start(mut self, inputs: Receiver<Input>) -> Result<JoinHandle<()>, ReplicaError> {
        let running = self.open()?;
        spawn("replica", move || {
            let result = self.run(running, &inputs);
            self.shared.proposals.end();
            match result {
                Ok(workers) => {
                    // Callers that wait for an answer learn that there will be none.
                    drop(inputs);
                    workers.into_iter().for_each(|worker| drop(worker.join()));
                }
                Err(error) => {
                    // As this server is silent from now on, the others elect another leader.
                    tracing::error!(reason = %error, "replication has stopped");
                    let mut status = self.shared.status.lock();
                    status.role = Role::Unknown;
                    status.has_diverged = matches!(error, ReplicaError::Diverged);
                    drop(status);
                    self.links.role_changed(Role::Unknown);
                    self.links.has_failed();
                }
            }
        })
    }

    fn open(&self) -> Result<Running, ReplicaError> {
        let Self { options, engine, log, links, inputs, shared } = self;
        let node = Node::open(*options, engine.as_ref(), log.as_ref())?;
        *shared.status.lock() = node.status();
        let (saves, to_save) = mpsc::channel();
        let (committed, to_apply) = mpsc::channel();
        let (syncs, to_sync) = mpsc::channel();
        let saver = SaveWorker {
            log: Arc::clone(log),
            links: Arc::clone(links),
            inputs: inputs.clone(),
            shared: Arc::clone(shared),
        };
        let applier = ApplyWorker {
            applier: Applier::open(Arc::clone(engine))?,
            syncs,
            inputs: inputs.clone(),
            shared: Arc::clone(shared),
        };
        let syncer =
            SyncWorker { engine: Arc::clone(engine), inputs: inputs.clone(), shared: Arc::clone(shared) };
        let workers = [
            spawn("replica-log", move || saver.run(&to_save))?,
            spawn("replica-apply", move || applier.run(&to_apply))?,
            spawn("replica-sync", move || syncer.run(&to_sync))?,
        ];
        let driver = Driver::new(node, Arc::clone(links), saves, committed, Arc::clone(shared));
        Ok(Running { driver, workers })
    }

    /// Drives one node after the other: a repair needs a new one. Returns the workers that are still ending.
    fn run(
        &mut self,
        mut running: Running,
        inputs: &Receiver<Input>,
    ) -> Result<Vec<JoinHandle<()>>, ReplicaError> {
        while let Some((repair, done)) = running.driver.run(inputs)? {
            for worker in running.workers {
                worker.join().map_err(|_| ReplicaError::Stopped)?;
            }
            if !discard(inputs) {
                return Ok(Vec::new());
            }
            running = self.repair(&repair)?;
            // The caller may no longer wait.
            done.send(()).ok();
        }
        Ok(running.workers.into())
    }

    fn repair(&mut self, repair: &Repair) -> Result<Running, ReplicaError> {
        repair.run(&self.engine, self.log.as_ref())?;
        self.options.number = repair.new_number;
        let running = self.open()?;
        // The new node refuses those of earlier terms.
        drop(self.inputs.send(Input::Proposed));
        Ok(running)
    }
}

/// Discards the inputs for a node that has ended. Returns false if the replica was stopped meanwhile.
fn discard(inputs: &Receiver<Input>) -> bool {
    let mut is_wanted = true;
    for input in inputs.try_iter() {
        match input {
            Input::Confirm { done, .. } => done(Err(StorageError::LeadershipLost)),
            Input::Stop => is_wanted = false,
            _ => {}
        }
    }
    is_wanted
}

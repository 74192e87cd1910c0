//! The data directory of a member: founding or joining a cluster, copies, and repairs before the start.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_base::{Clock, SystemClock};

use photondb_mesh::{MemberFiles, begin_repair, copy_data, use_copy};
use photondb_replica::{LogTrees, is_removed, upgrade_log};
use photondb_seal::KeyRing;
use photondb_server::BoxFuture;
use photondb_server::database::{DatabaseOptions, Place, memory_bytes, open_engine};
use photondb_storage::{DiskEngine, Engine, OpenOptions, RealDisk, ReservePolicy, create_directory};
use tokio::task::spawn_blocking;

use crate::disk::{OpenStorage, accept_copy};
use crate::error::{Ended, MemberError};
use crate::former_member::{OUTDATED, retire};
use crate::inspection::log_folder;
use crate::joining::{found_cluster, join};
use crate::lifecycle::{RunningMember, Serving};
use crate::minority::given_up_shards;
use crate::options::{ClusterOptions, ElectionOptions, shared_credentials};
use crate::secret_rotation::SecretSource;
use crate::upgrade::check_level;

/// Memory for the replication log, in addition to the cache of the database.
const LOG_CACHE_BYTES: u64 = 16 * 1024 * 1024;
/// The replication log, which is in memory, gets at most this part of it, but at least this many bytes.
const LOG_MEMORY_PARTS: usize = 8;
const LOG_BYTES_MIN: usize = 64 * 1024 * 1024;

/// A member of a cluster whose directory is open.
pub struct Member {
    pub(crate) files: MemberFiles,
    pub(crate) directory: PathBuf,
    /// The port for peers.
    pub(crate) port: u16,
    /// Where to look for peers, besides their known addresses.
    pub(crate) join: Vec<String>,
    pub(crate) secret: Option<SecretSource>,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) log: Arc<dyn Engine>,
    pub(crate) options: DatabaseOptions,
    /// Whether the catalog of a new cluster gets automatic sharding.
    pub(crate) founds_automatic: bool,
    pub(crate) elections: ElectionOptions,
    /// When the process has started, in milliseconds since 1970.
    pub(crate) started_ms: u64,
    is_new: bool,
}

impl Member {
    /// Whether this start has founded a cluster without earlier data.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    /// Opens a member. Founds or joins a cluster if the directory belongs to none, and copies the data if
    /// it is missing. Must not be called within a runtime.
    pub fn open(database: &DatabaseOptions, options: &ClusterOptions) -> Result<Self, MemberError> {
        let Place::Directory(directory) = &database.place else {
            return Err(MemberError::Cluster("a server of a cluster needs a data directory".to_owned()));
        };
        let elections = options.elections()?;
        let keys = database.encryption_keys.as_ref();
        check_keys(directory, keys)?;
        make_folder(directory)?;
        let had_files = directory.join("data").exists() || MemberFiles::folder(directory).exists();
        let mut files = match MemberFiles::read(directory, keys)? {
            Some(files) if options.join.is_empty() || !MemberFiles::has_left(directory) => files,
            None if options.join.is_empty() => found_cluster(directory, database, options)?,
            _ => join(directory, database, options)?,
        };
        if let Some(provided) = shared_credentials(options.certificate.as_ref(), None)?
            && provided != files.credentials
        {
            files.credentials = provided;
            files.write(directory)?;
        }
        // The peers may know only the new secret. An unusable one becomes an issue when the server runs.
        if let Some(Ok(adopting)) = options.secret.as_ref().map(|secret| files.credentials.adopting(secret)) {
            files.credentials = adopting;
        }
        let retire = || Err(retire(directory, database, &options.join));
        if MemberFiles::is_removed(directory) && MemberFiles::requested_repair(directory)?.is_none() {
            return retire();
        }
        if MemberFiles::needs_copy(directory) {
            copy_data(directory, &files)?;
            MemberFiles::set_needs_copy(directory, false)?;
        }
        use_copy(directory, |copy| accept_copy(copy, directory, keys))?;
        let (engine, log) = (open_engine(database, ReservePolicy::Report)?, open_log(directory, keys)?);
        photondb_mesh::reseal_secrets(directory, keys, keys)?;
        check_level(engine.as_ref())?;
        repair_if_requested(directory, &mut files, &engine, log.as_ref())?;
        if is_removed(engine.as_ref(), files.number)? {
            MemberFiles::set_removed(directory)?;
        }
        if MemberFiles::is_outdated(directory) {
            return Err(MemberError::Cluster(OUTDATED.to_owned()));
        }
        if MemberFiles::is_removed(directory) {
            drop(engine);
            return retire();
        }
        let port = apply_address(directory, &mut files, options)?;
        Ok(Self {
            is_new: !had_files && files.others.is_empty(),
            files,
            directory: directory.clone(),
            port,
            join: options.join.clone(),
            secret: options.secret_source(),
            engine,
            log,
            options: database.clone(),
            founds_automatic: options.automatic_sharding,
            elections,
            started_ms: (SystemClock::default().now_seconds() * 1000.0) as u64,
        })
    }

    /// Serves clients until the server has to end. When this returns, the directory can be opened again.
    pub fn serve(self, serving: Serving<'_>) -> BoxFuture<'_, Result<Ended, MemberError>> {
        Box::pin(async move {
            let mut storage = OpenStorage::new(&self.engine, &self.log);
            let (directory, database, join) =
                (self.directory.clone(), self.options.clone(), self.join.clone());
            let was_leaving = MemberFiles::is_leaving_abandoned(&directory);
            let ended = async { RunningMember::start(self, &mut storage, serving)?.run().await }.await;
            storage.close().await;
            if ended.is_ok() || !MemberFiles::is_removed(&directory) {
                return ended;
            }
            let (has_left, joins) = (MemberFiles::has_left(&directory), !join.is_empty());
            let retired = spawn_blocking(move || retire(&directory, &database, &join)).await;
            match has_left {
                // It has left before this start, which asks it to join again.
                true if was_leaving && joins => Ok(Ended::Behind),
                true => {
                    tracing::info!("this server has left the cluster");
                    Ok(Ended::Stopped)
                }
                false => retired.map_or(ended, Err),
            }
        })
    }
}

/// Fails unless the encryption keys fit, before a copy of the leader's data can replace anything.
fn check_keys(directory: &Path, keys: Option<&KeyRing>) -> Result<(), MemberError> {
    photondb_storage::check_encryption_keys(directory, keys)?;
    Ok(photondb_storage::check_encryption_keys(&log_folder(directory), keys)?)
}

/// Carries out a repair that a command has requested, unless it would give up shards without permission.
fn repair_if_requested(
    directory: &Path,
    files: &mut MemberFiles,
    engine: &Arc<dyn Engine>,
    log: &dyn Engine,
) -> Result<(), MemberError> {
    if MemberFiles::requested_repair(directory)?.is_none() {
        return Ok(());
    }
    let incomplete = crate::minority::incomplete_stored_tables(directory, engine.as_ref())?;
    if !incomplete.is_empty() && files.must_gather(directory)? {
        tracing::info!("before the repair, this server looks for other survivors and copies their shards");
    } else if !incomplete.is_empty() && !MemberFiles::may_give_up_shards(directory) {
        tracing::error!(
            "the repair was cancelled, because {}",
            given_up_shards(&incomplete, "--give-up-shards")
        );
        MemberFiles::forget_repair(directory)?;
    } else if let Some(repair) = begin_repair(directory, files)? {
        repair.run(engine, log, LogTrees::ALONE)?;
        files.finish_repair(directory, repair)?;
        tracing::warn!("the cluster was repaired: this server is its only member");
    }
    Ok(())
}

/// Stores the address that the options announce. Returns the port to listen on.
fn apply_address(
    directory: &Path,
    files: &mut MemberFiles,
    options: &ClusterOptions,
) -> Result<u16, MemberError> {
    let Some(address) = &options.address else {
        let last = MemberFiles::listening(directory).unwrap_or_else(|| files.address.clone());
        return Ok(last.rsplit(':').next().and_then(|port| port.parse().ok()).unwrap_or(options.port));
    };
    if *address != files.address {
        tracing::info!(old = files.address, new = address, "this server announces a new address");
        files.address.clone_from(address);
        files.write(directory)?;
    }
    MemberFiles::set_listening(directory, &options.listening())?;
    Ok(options.port)
}

pub(crate) fn make_folder(folder: &Path) -> Result<(), MemberError> {
    create_directory(folder)
        .map_err(|error| MemberError::Cluster(format!("cannot create {}: {error}", folder.display())))
}

/// The memory for the replication log, while another server copies the data.
pub(crate) fn log_bytes_max() -> usize {
    let memory = memory_bytes().map_or(usize::MAX, |bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    (memory / LOG_MEMORY_PARTS).max(LOG_BYTES_MIN)
}

pub(crate) fn open_log(directory: &Path, keys: Option<&KeyRing>) -> Result<Arc<dyn Engine>, MemberError> {
    let folder = log_folder(directory);
    make_folder(&folder)?;
    let options = OpenOptions {
        cache_bytes_max: LOG_CACHE_BYTES,
        reserve: ReservePolicy::Report,
        rotates_key: true,
        ..OpenOptions::new(Arc::new(RealDisk::open(&folder, keys)?))
    };
    let log = DiskEngine::open(options)?;
    upgrade_log(&log)?;
    Ok(Arc::new(log))
}

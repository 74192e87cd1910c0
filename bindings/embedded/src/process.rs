//! The runtime, and the open directories of the process.

use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};
use std::{fs, io};

use parking_lot::Mutex;
use photondb::CacheSize;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_datum::json::{self, ParseLimits};
use photondb_storage::MemoryEngine;
use tokio::runtime::{Builder, Runtime};
use tokio::time::{sleep, timeout};

use crate::error::{Error, Result};
use crate::handle::Reply;
use crate::instance::Instance;
use crate::session::Session;
use crate::sync::SyncOptions;

/// The host program needs memory too, so the server's default would be too large.
const CACHE_DEFAULT: CacheSize = CacheSize::Bytes(64 << 20);
/// Long enough for the previous process of a restarted program to exit.
const LOCK_TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);
const LOCK_POLL: Duration = Duration::from_millis(20);
/// Maximum time by which checkpoints delay the exit. They only shorten the next start.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// The device and the inode, which all paths of a file share.
type FileId = (u64, u64);

/// What all databases of a process share.
pub(crate) struct Process {
    id: u32,
    pub(crate) runtime: Runtime,
    directories: Mutex<HashMap<FileId, Weak<Instance>>>,
}

impl Process {
    /// Starts the runtime at the first call. Fails in a forked child, which has none of its threads.
    pub(crate) fn current() -> Result<&'static Self> {
        static PROCESS: OnceLock<io::Result<Process>> = OnceLock::new();
        match PROCESS.get_or_init(Self::start) {
            Ok(process) if process.id == std::process::id() => Ok(process),
            Ok(_) => Err(Error::Forked),
            Err(error) => Err(io::Error::new(error.kind(), error.to_string()).into()),
        }
    }

    fn start() -> io::Result<Self> {
        // With a single thread, a writer never syncs the log itself, which would block the host's event loop.
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .thread_name("photondb")
            .thread_stack_size(THREAD_STACK_BYTES)
            .enable_all()
            .build()?;
        Ok(Self { id: std::process::id(), runtime, directories: Mutex::default() })
    }

    pub(crate) async fn call(&self, operation: &str, text: &str, json: &str) -> Result<Reply> {
        match operation {
            "memory" | "open" => {
                let sync = SyncOptions::read(json)?;
                let instance = if operation == "open" {
                    self.open(Path::new(text), json).await?
                } else {
                    Instance::in_memory(MemoryEngine::new())?
                };
                if let Some(sync) = sync {
                    instance.replicate(sync).await?;
                }
                Ok(Session::open(instance))
            }
            "exit" => {
                self.checkpoint_all().await;
                Ok(Reply::null())
            }
            // No input is known to cause one, and the packages have to test what follows.
            #[cfg(debug_assertions)]
            "panic" => panic!("{text}"),
            _ => Err(Error::unknown_operation(operation)),
        }
    }

    async fn open(&self, directory: &Path, options: &str) -> Result<Arc<Instance>> {
        let (cache_size, lock_timeout, key_file) = read_options(options)?;
        // The program may change its working directory later.
        let directory = std::path::absolute(directory)?;
        let began = Instant::now();
        loop {
            match self.try_open(&directory, cache_size, key_file.as_deref()) {
                Err(Error::Open(error)) if error.is_locked() => {}
                opened => return opened,
            }
            if began.elapsed() >= lock_timeout {
                return Err(Error::Locked { holder: lock_holder(&directory), directory });
            }
            sleep(LOCK_POLL).await;
        }
    }

    fn try_open(
        &self,
        directory: &Path,
        cache_size: CacheSize,
        key_file: Option<&Path>,
    ) -> Result<Arc<Instance>> {
        let mut directories = self.directories.lock();
        if let Some(open) = file_id(directory).ok().and_then(|id| directories.get(&id)?.upgrade()) {
            open.check_key_file(key_file)?;
            return Ok(open);
        }
        let instance = Instance::in_directory(directory, cache_size, key_file)?;
        directories.retain(|_, instance| instance.strong_count() > 0);
        directories.insert(file_id(directory)?, Arc::downgrade(&instance));
        Ok(instance)
    }

    async fn checkpoint_all(&self) {
        let open: Vec<_> = self.directories.lock().values().filter_map(Weak::upgrade).collect();
        let written = tokio::task::spawn_blocking(move || open.iter().try_for_each(|open| open.checkpoint()));
        // Whatever the outcome, the log has all acknowledged writes.
        drop(timeout(EXIT_TIMEOUT, written).await);
    }
}

fn read_options(text: &str) -> Result<(CacheSize, Duration, Option<PathBuf>)> {
    let options = json::parse(text.as_bytes(), ParseLimits::default())?;
    let option = |name| options.get(name).filter(|value| !value.is_null());
    let cache_size = match option("cache_size") {
        Some(size) => size.as_str().map_or_else(|| size.print().parse(), str::parse),
        None => Ok(CACHE_DEFAULT),
    };
    let lock_timeout = match option("lock_timeout") {
        Some(seconds) => seconds.as_number().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()),
        None => Some(LOCK_TIMEOUT_DEFAULT),
    };
    let no_path = || Error::Invalid("The encryption key file must be a path.".to_owned());
    let key_file =
        option("encryption_key_file").map(|path| path.as_str().map(PathBuf::from).ok_or_else(no_path));
    Ok((
        cache_size.map_err(|error| Error::Invalid(format!("Invalid cache size: {error}.")))?,
        lock_timeout
            .ok_or_else(|| Error::Invalid("The lock timeout must be 0 or more seconds.".to_owned()))?,
        key_file.transpose()?,
    ))
}

fn file_id(path: &Path) -> io::Result<FileId> {
    fs::metadata(path).map(|file| (file.dev(), file.ino()))
}

/// The process that has locked a directory, if Linux lists it. Its lines are `1: FLOCK ADVISORY WRITE 38 fe:00:1001 0 EOF`.
fn lock_holder(directory: &Path) -> Option<u32> {
    // Some file systems report another device there, so the inode must be unambiguous.
    let inode = format!(":{}", file_id(&directory.join("lock")).ok()?.1);
    let locks = fs::read_to_string("/proc/locks").ok()?;
    let mut holders =
        locks.lines().filter_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [_, "FLOCK", _, _, process, file, ..] if file.ends_with(&inode) => process.parse().ok(),
            _ => None,
        });
    holders.next().filter(|holder| *holder != 0 && holders.next().is_none())
}

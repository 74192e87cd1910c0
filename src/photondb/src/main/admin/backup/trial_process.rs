//! The child process in which a server tries to restore its continuous backup.
//!
//! Unlike a thread, it can be ended at any moment, and no content of a backup can take the server down with it. It reads a
//! [`Request`] as one line of JSON, so that no secret is in its arguments, and prints its result. Its input closes when the
//! server dies, and it then removes its files.

use std::io::{self, ErrorKind, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Child, Command, ExitCode, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use parking_lot::Mutex;
use photondb_backup::{BackupError, BackupSet, Moment, RemoteDirectory, Timeline};
use photondb_seal::{KeyRing, private};
use photondb_server::backups::TrialRunner;
use photondb_storage::DiskSpace;
use serde::{Deserialize, Serialize};

use super::trial::Trial;
use super::{BAR_PARTS, megabytes};
use crate::admin::backup_store::StoreArguments;
use crate::command_error::{self, CommandError};
use crate::output::{counted, write_all};
use crate::progress::Progress;
use crate::serve::member::RUNNING_PROGRAM;

/// The only argument of the child.
pub const ARGUMENT: &str = "--internal-trial-restore";
/// The server has taken its share of the memory already.
const CACHE_BYTES: u64 = 64 << 20;
/// Gives the child about a tenth of a core that the server wants, too.
const NICENESS: i32 = 10;
/// A trial leaves so much of its disk free, or a part of a small disk. Both exceed the reserve at which writes are refused.
const FREE_BYTES_MIN: u64 = 1 << 30;
const FREE_PARTS: u64 = 5;
const DURATION_MAX: Duration = Duration::from_secs(24 * 3600);
const WATCH_PERIOD: Duration = Duration::from_millis(20);
/// How often a trial begins again because the server has removed one of its files.
const RESTARTS_MAX: u32 = 3;
/// The result must fit into the buffer of a pipe, because it is read after the child has ended.
const REASON_CHARACTERS_MAX: usize = 600;

/// Runs one trial at a time.
pub struct TrialProcess {
    destination: PathBuf,
    store: StoreArguments,
    keys: Option<KeyRing>,
    /// Locked during a trial. That of an earlier term as the leader may still be ending.
    folder: Mutex<PathBuf>,
}

#[derive(Deserialize, Serialize)]
struct Request {
    destination: PathBuf,
    store: StoreArguments,
    folder: PathBuf,
    timeline: String,
    position_min: u64,
    /// Empty without encryption.
    key_file: Vec<u8>,
}

impl TrialProcess {
    /// Each trial creates the folder, and removes it.
    pub fn new(destination: PathBuf, store: StoreArguments, keys: Option<KeyRing>, folder: PathBuf) -> Self {
        Self { destination, store, keys, folder: Mutex::new(folder) }
    }
}

impl TrialRunner for TrialProcess {
    fn run(
        &self,
        timeline: Timeline,
        position_min: u64,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<u64, String> {
        let folder = self.folder.lock();
        let mut request = Request {
            destination: self.destination.clone(),
            store: self.store.clone(),
            folder: folder.clone(),
            timeline: timeline.to_string(),
            position_min,
            key_file: Vec::new(),
        };
        if let Some(keys) = &self.keys {
            keys.export(&mut request.key_file).map_err(|error| error.to_string())?;
        }

        let mut child = spawn().map_err(|error| format!("cannot start its process: {error}"))?;
        let result = supervise(&mut child, &request, is_cancelled);
        drop(child.kill().and_then(|()| child.wait()));
        remove_folder(&folder);
        result.map_err(|error| error.to_string())
    }
}

/// Removes the files of a trial, if there are any.
pub fn remove_folder(folder: &Path) {
    if let Err(error) = fs::remove_dir_all(folder)
        && folder.exists()
    {
        tracing::warn!(%error, "cannot remove the trial restore in {}", folder.display());
    }
}

fn spawn() -> io::Result<Child> {
    // After an upgrade, the file of the program has another version.
    let running = PathBuf::from(RUNNING_PROGRAM);
    let program = if running.exists() { running } else { std::env::current_exe()? };

    // The problems that it prints quote documents, which belong in no log.
    let mut command = Command::new(program);
    command.arg0("photondb").arg(ARGUMENT).stderr(Stdio::null());
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()
}

/// Sends the request, and waits for the result as long as the child keeps its limits.
fn supervise(child: &mut Child, request: &Request, is_cancelled: &dyn Fn() -> bool) -> io::Result<u64> {
    let folder = &request.folder;
    remove_folder(folder);
    private::create_directories(folder)
        .map_err(|error| io::Error::other(format!("cannot create {}: {error}", folder.display())))?;
    check_room(folder)?;

    let input = child.stdin.as_mut().ok_or(ErrorKind::BrokenPipe)?;
    writeln!(input, "{}", serde_json::to_string(request)?)?;

    let began = Instant::now();
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if is_cancelled() {
            return Err(ErrorKind::Interrupted.into());
        }
        if began.elapsed() > DURATION_MAX {
            return Err(io::Error::other("it has not ended within a day"));
        }
        check_room(folder)?;
        thread::sleep(WATCH_PERIOD);
    };
    if !status.success() {
        return Err(io::Error::other(format!("its process has ended with {status}")));
    }

    let result: Result<u64, String> =
        serde_json::from_reader(child.stdout.take().ok_or(ErrorKind::BrokenPipe)?)?;
    result.map_err(io::Error::other)
}

fn check_room(folder: &Path) -> io::Result<()> {
    let Some(space) = DiskSpace::measure(folder) else { return Ok(()) };
    let free_bytes_min = FREE_BYTES_MIN.min(space.total_bytes / FREE_PARTS);
    if space.available_bytes >= free_bytes_min {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "a copy of the data in {} would leave less than {} free; --backup-verify-dir chooses another disk",
        folder.display(),
        megabytes(free_bytes_min)
    )))
}

/// The main function of the child.
pub fn run() -> ExitCode {
    // Later threads inherit the priority. If the system refuses, the trial is still worth running.
    rustix::process::nice(NICENESS).ok();
    // When memory runs out, Linux should end this process and not the server.
    drop(fs::write("/proc/self/oom_score_adj", "1000"));

    command_error::run(|| {
        let request =
            receive().map_err(|error| CommandError::Usage(format!("only a server uses this: {error}")))?;
        let shorten =
            |error: CommandError| error.to_string().chars().take(REASON_CHARACTERS_MAX).collect::<String>();
        let result = request.answer().map_err(shorten);

        // The server may have died just now.
        remove_folder(&request.folder);
        write_all(&serde_json::json!(result).to_string())
    })
}

/// Reads the request, and from then on ends this process together with the server.
fn receive() -> io::Result<Request> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let request: Request = serde_json::from_str(&line)?;

    let folder = request.folder.clone();
    thread::Builder::new().spawn(move || {
        drop(io::copy(&mut io::stdin(), &mut io::sink()));
        remove_folder(&folder);
        process::exit(1);
    })?;
    Ok(request)
}

impl Request {
    fn keys(&self) -> io::Result<Option<KeyRing>> {
        if self.key_file.is_empty() { Ok(None) } else { KeyRing::parse(&self.key_file).map(Some) }
    }

    fn answer(&self) -> Result<u64, CommandError> {
        let keys = self.keys().map_err(|error| CommandError::Usage(error.to_string()))?;
        let store: Arc<dyn RemoteDirectory> = self.store.open(&self.destination, keys.as_ref())? as _;
        let trial = restore_latest(&store, self.timeline.parse()?, &self.folder, keys.as_ref())?;
        if trial.position < self.position_min {
            return Err(CommandError::Refused(format!(
                "the backup ends at position {}, although the server has sent it everything up to {}",
                trial.position, self.position_min
            )));
        }
        if trial.problems > 0 {
            let problems = counted(trial.problems, "problem");
            return Err(CommandError::Refused(format!("the restored documents and indexes have {problems}")));
        }
        Ok(trial.documents)
    }
}

fn restore_latest(
    store: &Arc<dyn RemoteDirectory>,
    timeline: Timeline,
    folder: &Path,
    keys: Option<&KeyRing>,
) -> Result<Trial, BackupError> {
    let copy = folder.join("copy");
    let mut restarts = 0;
    loop {
        let set = BackupSet::open_remote_for(store, Moment::Latest, Some(timeline))?.with_keys(keys);
        let plan = set.plan(Moment::Latest)?;
        match Trial::restore(&plan, &copy, keys, CACHE_BYTES, Progress::start(BAR_PARTS, true)) {
            // The file has expired since the listing. If it was lost instead, there will be no plan without it.
            Err(BackupError::Io { source, .. })
                if source.kind() == ErrorKind::NotFound && restarts < RESTARTS_MAX =>
            {
                restarts += 1;
                remove_folder(&copy);
            }
            result => return result,
        }
    }
}

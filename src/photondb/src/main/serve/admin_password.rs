//! `--admin-password-file`: the password of `admin` follows a file.
//!
//! If the two differ, the one that has changed wins. So a password that a query has set stays, and a new leader whose file is
//! updated late does not bring the old password back. To know which has changed, each server stores the salt that the password
//! had when it last matched the file. Every new password gets a new salt, and the salt reveals nothing about it.

use std::error::Error;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use photondb_catalog::ADMIN;
use photondb_mesh::MemberFiles;
use photondb_seal::private;
use photondb_server::{Context, ProcessState};
use tokio::task::block_in_place;
use tokio::time::sleep;

use crate::command_line::ServeArguments;
use crate::password;

/// Interval at which the file is read.
const CHECK_PERIOD: Duration = Duration::from_secs(2);
/// The file in the data directory with the salt of the password that may be replaced.
const SALT_FILE: &str = "admin-password-salt";
/// Stands in that file if any password may be replaced.
const ANY_SALT: &[u8] = b"any";

const PENDING: &str = "the password of `admin` is not yet that of --admin-password-file";
const ISSUE: &str = "admin_password_differs";

/// Lets the file win in a directory that has not followed it before, such as a restored one. That excludes the members of a
/// cluster: the Helm chart adds this flag in an upgrade, and their clients may depend on a password that a query has set.
pub fn prepare(arguments: &ServeArguments) -> io::Result<()> {
    let directory = &arguments.directory;
    if arguments.admin_password_file.is_none() || arguments.in_memory || MemberFiles::exist(directory) {
        return Ok(());
    }

    let path = directory.join(SALT_FILE);
    if directory.join("data").exists() && !path.exists() {
        store_salt(&path, ANY_SALT)?;
    }
    Ok(())
}

fn store_salt(path: &Path, salt: &[u8]) -> io::Result<()> {
    let mut file = private::create_file(path)?;
    file.write_all(salt)?;
    file.sync_all()
}

/// Makes the server of a process follow the file.
pub fn follow(process: &ProcessState, arguments: &ServeArguments) {
    let Some(path) = arguments.admin_password_file.clone() else { return };
    let salt_path = if arguments.in_memory { None } else { Some(arguments.directory.join(SALT_FILE)) };
    process.tasks.register(
        "admin password",
        Arc::new(move |context| {
            context.process.conditions.add_obstacle(PENDING);
            let file = PasswordFile {
                path: path.clone(),
                replaceable_salt: salt_path.as_ref().and_then(|path| fs::read(path).ok()).unwrap_or_default(),
                salt_path: salt_path.clone(),
                last: None,
                context,
            };
            Box::pin(file.run())
        }),
    );
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Same,
    /// The file has changed, and the leader has yet to set the password.
    FileChanged,
    PasswordChanged,
}

/// A comparison, which is not repeated because it takes milliseconds.
struct Comparison {
    password: String,
    salt: Vec<u8>,
    outcome: Outcome,
}

struct PasswordFile {
    path: PathBuf,
    salt_path: Option<PathBuf>,
    replaceable_salt: Vec<u8>,
    last: Option<Comparison>,
    context: Arc<Context>,
}

impl PasswordFile {
    async fn run(mut self) {
        loop {
            let outcome = self.reconcile().await;

            // Behind another leader, this server would wait for a file that it does not control.
            let conditions = &self.context.process.conditions;
            let is_alone = self.context.process.peers().is_none_or(|peers| peers.reached().is_empty());
            if !(is_alone && matches!(outcome, Ok(Outcome::FileChanged))) {
                conditions.remove_obstacle(PENDING);
            }

            let path = self.path.display();
            let issue = match outcome {
                Ok(Outcome::PasswordChanged) if self.context.is_leader() => Some(format!(
                    "The password of `admin` is not the one in {path}, so jobs that log in with that fail, such as backups. Change the file while the server runs, or set its password with `photondb user passwd admin`."
                )),
                Ok(_) => None,
                Err(error) => Some(format!("The password of `admin` cannot follow its file: {error}.")),
            };
            conditions.set_issue(ISSUE, issue);
            sleep(CHECK_PERIOD).await;
        }
    }

    async fn reconcile(&mut self) -> Result<Outcome, Box<dyn Error + Send + Sync>> {
        let password = password::initial(&self.path).map_err(|error| error.to_string())?;
        let is_settled =
            self.last.as_ref().is_some_and(|last| last.password == password && last.outcome == Outcome::Same);
        if !is_settled {
            // A follower without clients does not keep its users current.
            self.context.backend.catch_up_credentials().await;
        }

        let outcome = self.compare(&password)?;
        if outcome == Outcome::FileChanged
            && let Some(database) = self.context.led_database()
        {
            let applied = block_in_place(|| database.catalog.edit().set_password(ADMIN, password.as_str()))?;
            block_in_place(|| database.engine.wait_durable(applied.position))?;
            tracing::info!("the password of `admin` was set from its file");
            return self.compare(&password);
        }
        Ok(outcome)
    }

    fn compare(&mut self, password: &str) -> Result<Outcome, Box<dyn Error + Send + Sync>> {
        let state = self.context.catalog().ok_or("the users are not loaded")?;
        let credentials = &state.user(ADMIN).ok_or("the user is missing")?.credentials;
        let salt = credentials.salt.to_vec();
        if let Some(last) = self.last.as_ref().filter(|last| last.password == password && last.salt == salt) {
            return Ok(last.outcome);
        }

        let is_file_new = self.last.as_ref().is_some_and(|last| last.password != password);
        let outcome = if block_in_place(|| credentials.verify(password)) {
            Outcome::Same
        } else if is_file_new || self.replaceable_salt == salt || self.replaceable_salt == ANY_SALT {
            Outcome::FileChanged
        } else {
            Outcome::PasswordChanged
        };

        if outcome != Outcome::PasswordChanged && self.replaceable_salt != salt {
            if let Some(path) = &self.salt_path {
                block_in_place(|| store_salt(path, &salt))?;
            }
            self.replaceable_salt.clone_from(&salt);
        }
        self.last = Some(Comparison { password: password.to_owned(), salt, outcome });
        Ok(outcome)
    }
}

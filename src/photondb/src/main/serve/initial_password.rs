//! `--initial-password` and its files: `admin` gets that password at the start, unless it has one.

use std::error::Error;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use photondb::Database;
use photondb_catalog::ADMIN;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_server::protocol::{ClientQuery, ClientSession, Identity, Logins, QueryAnswer};
use photondb_server::{Context, ProcessState};
use tokio::time::{sleep, timeout};

use crate::command_error::CommandError;
use crate::command_line::ServeArguments;
use crate::password;
use crate::serve::ServeError;

/// The value of `--initial-password` that generates a password.
const GENERATED: &str = "auto";
/// How long the clients of a member wait for the password. Without a quorum, they must be able to look at the cluster.
const HOLD_TIME_MAX: Duration = Duration::from_secs(15);
/// Pause before a member looks at the password again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

type Failure = Box<dyn Error + Send + Sync>;

/// The password for an `admin` who has none.
#[derive(Clone)]
pub enum InitialPassword {
    Given(String),
    Generated(String),
    /// It is read only when it is needed, because the file may be gone after the first start.
    File(PathBuf),
}

impl InitialPassword {
    /// The password that the flags name. Their text takes precedence.
    pub fn new(text: Option<&str>, file: Option<&PathBuf>) -> Option<Self> {
        match text {
            Some(GENERATED) => Some(Self::Generated(uuid::Uuid::new_v4().to_string())),
            Some(text) => Some(Self::Given(text.to_owned())),
            None => file.cloned().map(Self::File),
        }
    }

    /// That of a server. A new directory needs it at once, and the standard input can be read only once.
    pub fn of_server(arguments: &ServeArguments) -> Result<Option<Self>, ServeError> {
        let file = arguments.initial_password_file.as_ref().or(arguments.admin_password_file.as_ref());
        match Self::new(arguments.initial_password.as_deref(), file) {
            Some(file @ Self::File(_)) if arguments.is_new() => {
                Ok(Some(Self::Given(file.read_for_server()?)))
            }
            other => Ok(other),
        }
    }

    /// Returns the password, which is never empty.
    pub fn read(&self) -> Result<String, CommandError> {
        match self {
            Self::Given(text) if text.is_empty() => {
                Err(CommandError::Refused("--initial-password is empty".to_owned()))
            }
            Self::Given(text) | Self::Generated(text) => Ok(text.clone()),
            Self::File(path) => password::initial(path),
        }
    }

    /// The same with the error of a server.
    pub fn read_for_server(&self) -> Result<String, ServeError> {
        self.read().map_err(|error| ServeError::Password(Box::new(error)))
    }

    /// Tells the operator a generated password, once it is set. It is not logged, because others may read the log.
    pub fn print(&self) {
        if let Self::Generated(password) = self {
            println!("Password of user \"admin\": {password}");
        }
    }

    /// Sets it in the database of a single server, before that has clients.
    pub fn set_in(&self, database: &Database) -> Result<(), ServeError> {
        if Logins::required(&database.state()) {
            if database.is_new() {
                self.print();
            }
            return Ok(());
        }

        let failed = |error: CommandError| ServeError::Password(Box::new(error));
        let summaries =
            database.run_term(&self.update().map_err(failed)?).map_err(|error| failed(error.into()))?;
        summaries.iter().try_for_each(|summary| self.confirm(summary)).map_err(failed)
    }

    /// Has a member set it when it starts, whichever server leads.
    pub fn set_in_cluster(&self, process: &ProcessState) {
        let password = self.clone();
        process.tasks.register(
            "initial password",
            Arc::new(move |context| {
                // Until the password is set, the clients of this machine would get in without it.
                context.process.conditions.hold_clients();
                Box::pin(password.clone().run(context))
            }),
        );
    }

    async fn run(self, context: Arc<Context>) {
        let mut settling = Box::pin(self.settle(&context));
        let is_settled = timeout(HOLD_TIME_MAX, &mut settling).await.is_ok();
        context.process.conditions.release_clients();
        if !is_settled {
            settling.await;
        }
    }

    /// Returns when `admin` has a password in the current state of the cluster.
    async fn settle(&self, context: &Arc<Context>) {
        let has_password = || context.catalog().is_some_and(|state| Logins::required(&state));
        let mut reported = String::new();
        loop {
            if has_password() {
                context.process.conditions.release_clients();
                // It may have been removed while this server was down.
                if context.backend.check_ready().await.is_ok() && has_password() {
                    return;
                }
            } else {
                match self.set_through_leader(context).await.map_err(|error| error.to_string()) {
                    Ok(()) => return,
                    Err(reason) if reason != reported => {
                        tracing::warn!(reason, "the initial password of `admin` is not set yet");
                        reported = reason;
                    }
                    Err(_) => {}
                }
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn set_through_leader(&self, context: &Arc<Context>) -> Result<(), Failure> {
        context.backend.catch_up().await;
        let state = context.catalog().ok_or("the users are not loaded")?;
        if Logins::required(&state) {
            return Ok(());
        }

        // This session has the empty password. If another member sets one first, the session can no longer change users.
        let identity = Identity::current(&state, ADMIN).ok_or("the user is missing")?;
        let client = (Ipv4Addr::LOCALHOST, 0).into();
        let session = ClientSession::new(Arc::clone(context), Arc::default(), identity, client);

        let update = self.update().map_err(|error| error.to_string())?;
        let query = ClientQuery::decode(update.start().into())?;
        let reply = session.run(query).await.map_err(|failure| failure.error)?;
        let QueryAnswer::Atom(summary) = reply.answer else { return Err("the answer is no summary".into()) };
        Ok(self.confirm(&summary).map_err(|error| error.to_string())?)
    }

    /// The query that sets the password.
    fn update(&self) -> Result<Term, CommandError> {
        let admin = Term::db("rethinkdb").table_of("users").get(ADMIN);
        Ok(admin.update(Term::object(&[("password", self.read()?.into())])))
    }

    /// Checks the result of that query, and reports the new password.
    fn confirm(&self, summary: &Datum) -> Result<(), CommandError> {
        if let Some(error) = summary.get("first_error") {
            return Err(CommandError::Refused(crate::output::plain_text(&error)));
        }

        tracing::info!("`admin` had no password, and has got the initial one");
        self.print();
        Ok(())
    }
}

impl ServeArguments {
    /// Whether the server starts without data.
    pub fn is_new(&self) -> bool {
        self.in_memory || !self.directory.join("data").exists()
    }
}

//! The two servers of a migration: which product each is, and whether it is still the same one.

use std::time::Duration;

use photondb_archive::TableDescription;
use photondb_catalog::SYSTEM_DATABASE;
use photondb_client::{Connection, Term};
use photondb_datum::Datum;
use photondb_exec::QUERY_TIMEOUT;
use photondb_reql::EXACT_TIMES;
use photondb_restore::{Cause, JsonTexts, Server};

use super::MigrateArguments;
use crate::admin::status::{field, system_rows};
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::session::{Session, SessionPool};

/// After this time without an answer, a server counts as lost. A machine that fails closes no connection.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(120);

const SOURCE_HINT: &str = "this is the source: check --from, --from-user and --from-password-file. TLS needs \
    --from-tls-cert, and possibly --from-tls-client-cert with --from-tls-client-key";

/// The program that a server runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    RethinkDb,
    /// Also assumed if the user may not read `server_status`.
    PhotonDb,
}

/// The source or the destination.
pub(super) struct Endpoint {
    pub(super) session: Session,
    pub(super) identity: Identity,
    pool: SessionPool,
}

/// What tells a server or a cluster from others, under any address.
pub(super) struct Identity {
    pub(super) product: Product,
    /// The ids of its servers, followed by those of its databases.
    pub(super) ids: Vec<Datum>,
    /// Its processes, if the user may see them. Unlike the ids, they differ for a restored backup.
    processes: Vec<[Datum; 3]>,
    /// Whether it knows the run option that lifts its time limit. Earlier versions have no such limit.
    has_time_limits: bool,
    /// Whether it reads and writes the texts of JSON and the trailing zeros of decimals.
    has_texts: bool,
}

impl Identity {
    fn read(session: &mut Session) -> Result<Self, CommandError> {
        let servers = if_visible(system_rows(session, "server_status"))?.unwrap_or_default();
        let version = servers.first().map(|server| plain_text(&field(server, &["process", "version"])));
        let product = match version {
            Some(version) if !version.contains("PhotonDB") => Product::RethinkDb,
            _ => Product::PhotonDb,
        };

        let mut ids: Vec<Datum> = servers.iter().filter_map(|server| server.get("id")).collect();
        if let Session::Remote(connection) = session {
            ids.extend(connection.server_info()?.get("id"));
        }
        for database in session.databases()?.iter().filter(|name| *name != SYSTEM_DATABASE) {
            ids.extend(if_visible(session.run(&Term::db(database).info()))?.and_then(|info| info.get("id")));
        }

        let process = |server: &Datum| {
            [
                field(server, &["id"]),
                field(server, &["network", "hostname"]),
                field(server, &["process", "pid"]),
            ]
        };
        let probe = Term::value(true).start_with(&[(QUERY_TIMEOUT, 0.into())]);
        let has_time_limits =
            product == Product::PhotonDb && !servers.is_empty() && session.value(&probe).is_ok();
        let has_texts = product == Product::PhotonDb && session.value(&JsonTexts::probe().start()).is_ok();
        Ok(Self {
            product,
            ids,
            processes: servers.iter().map(process).collect(),
            has_time_limits,
            has_texts,
        })
    }

    /// Number of its connected servers, if the user may see them.
    pub(super) fn server_count(&self) -> Option<usize> {
        Some(self.processes.len()).filter(|count| *count > 0)
    }

    fn shares_data_with(&self, other: &Self) -> bool {
        self.ids.iter().any(|id| other.ids.contains(id))
    }

    fn is_same_as(&self, other: &Self) -> bool {
        if self.processes.is_empty() || other.processes.is_empty() {
            return self.shares_data_with(other);
        }
        self.processes.iter().any(|process| other.processes.contains(process))
    }
}

impl Endpoint {
    pub(super) fn source(arguments: &MigrateArguments) -> Result<Self, CommandError> {
        Self::open(SessionPool::remote(arguments.source_options()?))
            .map_err(|error| error.unfinished(SOURCE_HINT))
    }

    pub(super) fn destination(arguments: &MigrateArguments) -> Result<Self, CommandError> {
        Self::open(arguments.tool.session.pool()?)
    }

    fn open(pool: SessionPool) -> Result<Self, CommandError> {
        let mut session = pool.open()?;
        session.set_timeout(Some(ANSWER_TIMEOUT))?;
        Ok(Self { identity: Identity::read(&mut session)?, session, pool })
    }

    /// Replaces the connection. A source that has come back with an empty directory must not empty the copy.
    pub(super) fn reconnect(&mut self, role: &str) -> Result<(), CommandError> {
        let mut session = self.pool.open()?;
        session.set_timeout(Some(ANSWER_TIMEOUT))?;
        if !Identity::read(&mut session)?.shares_data_with(&self.identity) {
            return Err(CommandError::Refused(format!(
                "another server now answers at the address of the {role}"
            )));
        }
        self.session = session;
        Ok(())
    }

    /// Another connection, or `None` for a directory.
    pub(super) fn connect(&self) -> Result<Option<Connection>, CommandError> {
        Ok(match self.pool.open()? {
            Session::Remote(connection) => Some(*connection),
            Session::Embedded(_) => None,
        })
    }

    pub(super) fn is_rethinkdb(&self) -> bool {
        self.identity.product == Product::RethinkDb
    }

    /// The query for a term with keys, which may be times with microseconds. It may take any time.
    pub(super) fn query(&self, term: &Term) -> Vec<u8> {
        if self.is_rethinkdb() {
            return term.start();
        }

        let mut options = vec![(EXACT_TIMES.0, EXACT_TIMES.1.into())];
        if self.identity.has_time_limits {
            options.push((QUERY_TIMEOUT, 0.into()));
        }
        term.start_with(&options)
    }
}

/// Both ends.
pub(super) struct Servers {
    pub(super) source: Endpoint,
    pub(super) destination: Endpoint,
    /// Number of documents that were inserted or replaced so far.
    pub(super) documents_written: u64,
}

impl Servers {
    pub(super) fn open(arguments: &MigrateArguments) -> Result<Self, CommandError> {
        Self::new(Endpoint::source(arguments)?, Endpoint::destination(arguments)?)
    }

    pub(super) fn new(source: Endpoint, destination: Endpoint) -> Result<Self, CommandError> {
        if source.identity.is_same_as(&destination.identity) {
            let text = "the source and the destination are the same server or cluster; --connect names the destination";
            return Err(CommandError::Usage(text.to_owned()));
        }
        Ok(Self { source, destination, documents_written: 0 })
    }

    /// How the documents of a table carry what their values lack. `None` if there is nothing, or one of the servers lacks it.
    pub(super) fn texts(&self, table: &TableDescription) -> Option<JsonTexts> {
        if self.source.identity.has_texts && self.destination.identity.has_texts {
            JsonTexts::for_table(table)
        } else {
            None
        }
    }

    /// Whether one of them has only the settings of RethinkDB.
    pub(super) fn include_rethinkdb(&self) -> bool {
        self.source.is_rethinkdb() || self.destination.is_rethinkdb()
    }
}

/// The result of reading something that may be gone, or hidden from the user.
pub(super) fn if_visible<T>(result: Result<T, CommandError>) -> Result<Option<T>, CommandError> {
    match result {
        Err(error) if matches!(Session::cause(&error), Cause::Denied | Cause::Missing) => Ok(None),
        result => result.map(Some),
    }
}

/// The message of an error that concerns only one table or user. Fails if the connection is lost.
pub(super) fn unless_fatal(error: CommandError) -> Result<String, CommandError> {
    if error.is_fatal() { Err(error) } else { Ok(error.to_string()) }
}

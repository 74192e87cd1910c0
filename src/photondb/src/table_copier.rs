//! Copies a table from a restored data directory into the open database.

use std::fmt;
use std::path::Path;
use std::sync::{Arc, Weak};

use photondb_archive::TableDescription;
use photondb_catalog::{DELETED_ROWS_SUFFIX, ServerId, ShardConfig, describes_plain_view, stored_servers};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_exec::{Executor, Principal};
use photondb_reql::{Ast, GlobalOptions, ReqlError, StartQuery, TermType};
use photondb_restore::{
    Cause, Denials, Destination, Identities, Load, Namesakes, RestoreOptions, RowOwners, SavedGrants, Server,
    Severity, TableName, Target, UserReferences, deleted_rows_of, describe, is_unfinished, plugins,
    read_grants, with_shards,
};
use photondb_seal::KeyRing;
use photondb_server::backups::{RestoreNote, RestoredTable, TablePlace, TableRestore, TableRestorer};
use photondb_server::database::{CacheSize, DatabaseOptions};
use photondb_storage::Engine;
use photondb_table::Budget;

use crate::database::Database;
use crate::error::RunError;
use crate::rows::Rows;
use crate::term_text;

/// Maximum number of documents in an insert.
const BATCH_ROWS_MAX: usize = 1000;
/// Size in bytes at which an insert is sent. A single document may be larger.
const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Cache of the restored directory in bytes. Every page is read once.
const CACHE_BYTES: u64 = 64 * 1024 * 1024;

/// Copies tables into the open database.
pub(crate) struct TableCopier {
    /// The executor owns the system tables, and these own the backups that own this.
    executor: Weak<Executor>,
    engine: Arc<dyn Engine>,
}

/// The open database, as the user who restores.
#[derive(Clone, Copy)]
struct Live<'a> {
    copier: &'a TableCopier,
    principal: &'a Principal,
}

/// A restored directory.
struct Saved(Database);

/// One running restore.
struct Copy<'a> {
    live: Live<'a>,
    saved: &'a Saved,
    advance: &'a mut dyn FnMut(u64, u64) -> bool,
    /// Number of documents in the table that was asked for.
    documents: u64,
}

enum CopyError {
    Query(RunError),
    Refused(String),
    Closing,
    Cancelled,
}

impl fmt::Display for CopyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Query(error) => error.fmt(f),
            Self::Refused(message) => f.write_str(message),
            Self::Closing => f.write_str("The database is being closed."),
            Self::Cancelled => f.write_str("The restore was cancelled."),
        }
    }
}

impl From<RunError> for CopyError {
    fn from(error: RunError) -> Self {
        Self::Query(error)
    }
}

impl From<ReqlError> for CopyError {
    fn from(error: ReqlError) -> Self {
        Self::Query(error.into())
    }
}

impl CopyError {
    fn cause(&self) -> Cause {
        match self {
            Self::Query(RunError::Query(error)) => Cause::of_query(error.kind, error.reason),
            Self::Refused(_) => Cause::Other,
            _ => Cause::Fatal,
        }
    }
}

/// Implements [`Server`] with a function for its queries.
macro_rules! server {
    ($server:ty, $run:expr) => {
        impl Server for $server {
            type Error = CopyError;

            fn run(&mut self, term: &Term) -> Result<Datum, CopyError> {
                $run(&*self, term)
            }

            fn cause(error: &CopyError) -> Cause {
                error.cause()
            }

            fn refusal(message: String) -> CopyError {
                CopyError::Refused(message)
            }
        }
    };
}

server!(Live<'_>, Live::value);
server!(Saved, Saved::value);
server!(Copy<'_>, |copy: &Copy<'_>, term| copy.live.value(term));

impl TableCopier {
    pub(crate) fn new(executor: &Arc<Executor>, engine: &Arc<dyn Engine>) -> Self {
        Self { executor: Arc::downgrade(executor), engine: Arc::clone(engine) }
    }
}

impl TableRestorer for TableCopier {
    fn check(&self, restore: &TableRestore) -> Result<(), String> {
        let TablePlace { database, table } = &restore.target;
        let mut live = Live { copier: self, principal: &restore.principal };
        let has =
            |list: Term, name: &str| live.value(&list.contains(name)).map(|has| has == Datum::Bool(true));
        if !has(Term::call(TermType::DbList, &[], &[]), database).map_err(text)? {
            return Err(format!("Database `{database}` does not exist. Create it, or choose another one."));
        }
        if has(Term::db(database).table_list(), table).map_err(text)?
            && !is_unfinished(&mut live, &TableName::new(database, table)).map_err(text)?
        {
            return Err(format!(
                "Table `{}` exists already. Choose another name for the restored one.",
                restore.target
            ));
        }
        Ok(())
    }

    fn copy(
        &self,
        data: &Path,
        restore: &TableRestore,
        advance: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<Option<RestoredTable>, String> {
        let mut saved =
            Saved::open(data, photondb_storage::encryption_keys(self.engine.snapshot().as_ref()).as_ref())?;
        let live = Live { copier: self, principal: &restore.principal };
        match copy(&mut saved, live, restore, advance) {
            Err(CopyError::Cancelled) => Ok(None),
            copied => copied.map(Some).map_err(text),
        }
    }
}

fn copy(
    saved: &mut Saved,
    mut live: Live<'_>,
    restore: &TableRestore,
    advance: &mut dyn FnMut(u64, u64) -> bool,
) -> Result<RestoredTable, CopyError> {
    let tables = saved.describe(&restore.source)?;
    let tables = tables.into_iter().map(|table| saved.with_cluster_shards(table, live));
    let tables = tables.collect::<Result<Vec<_>, _>>()?;
    let policy =
        if restore.allows_namesakes { Namesakes::Allowed } else { Namesakes::Refused("`allow_namesakes`") };

    // The identities are read as `admin`, because the role `dba` may restore but cannot read them.
    let present = Identities::read(&mut Live { principal: &Principal::embedded_admin(), ..live })?;
    let users = Identities::read(saved)?;
    let warnings =
        protect_owners(saved, live, &tables, RowOwners::new(users.clone(), present.clone(), policy))?;
    let grants = SavedGrants::new(read_grants(saved)?, users, present, policy);

    let sources = plugins::used_by(&tables).into_iter().map(|label| plugins::source(saved, &label));
    let options = RestoreOptions {
        pauses_expiry: restore.pauses_expiry,
        grants,
        needs_all_tables: true,
        user: Some(restore.principal.user().to_string()),
        plugins: sources.filter_map(Result::transpose).collect::<Result<_, _>>()?,
        ..RestoreOptions::default()
    };
    let TablePlace { database, table } = &restore.target;
    let names = ["", DELETED_ROWS_SUFFIX].map(|suffix| TableName::new(database, &format!("{table}{suffix}")));
    // An interrupted restore may have been of another moment.
    live.drop_unfinished(&names)?;
    let targets = names.iter().zip(tables).map(|(name, table)| Target::described(name.clone(), Some(table)));
    let mut copy = Copy { live, saved, advance, documents: 0 };
    match photondb_restore::restore(&mut copy, &mut targets.collect::<Vec<_>>(), &options) {
        Ok(report) => {
            let remarks = report.remarks.into_iter().map(|remark| note(remark.severity, &remark.text));
            let notes = remarks.chain(warnings.iter().map(|text| note(Severity::Warning, text))).collect();
            let paused_ttl = report.paused.into_iter().next().map(|(_, ttl)| ttl);
            Ok(RestoredTable { documents: copy.documents, notes, paused_ttl })
        }
        Err(error) => live.drop_unfinished(&names).and(Err(error)),
    }
}

fn note(severity: Severity, text: &str) -> RestoreNote {
    let severity = match severity {
        Severity::Note => "note",
        Severity::Warning => "warning",
        Severity::Failure => "failure",
    };
    RestoreNote { severity, text: format!("{}.", text.trim_end_matches('.')) }
}

/// Returns the warnings.
fn protect_owners(
    saved: &mut Saved,
    mut live: Live<'_>,
    tables: &[TableDescription],
    mut owners: RowOwners,
) -> Result<Vec<String>, CopyError> {
    for table in tables {
        let references = UserReferences::of(table);
        owners.add_table(&references);
        if references.needs_rows() {
            for row in saved.0.query(&TableName::new(&table.database, &table.table).term().start())? {
                owners.add_row(&references, &row?);
            }
        }
    }
    owners.protect(&mut live)
}

impl Live<'_> {
    fn value(&self, term: &Term) -> Result<Datum, CopyError> {
        self.answer(term_text::start(term.start())?)
    }

    fn answer(&self, mut query: Box<StartQuery>) -> Result<Datum, CopyError> {
        query.set_option(photondb_exec::QUERY_TIMEOUT, Datum::Number(0.0));
        let executor = self.copier.executor.upgrade().ok_or(CopyError::Closing)?;
        let mut rows =
            Rows::open(&executor, &self.copier.engine, query, self.principal.clone(), Budget::default())?;
        Ok(rows.next().transpose()?.unwrap_or(Datum::Null))
    }

    /// Inserts documents as they are. Their text could round times, or exceed the size of a query.
    fn insert(&self, name: &TableName, documents: Vec<Datum>) -> Result<(), CopyError> {
        let mut ast = Ast::new();
        let [database, table, documents, soft] = [
            name.database.as_str().into(),
            name.table.as_str().into(),
            Datum::array(documents),
            "soft".into(),
        ]
        .map(|value| ast.add_constant(value));
        let database = ast.add_term(TermType::Db, [database].into_iter().collect(), Default::default());
        let table =
            ast.add_term(TermType::Table, [database, table].into_iter().collect(), Default::default());
        let options = [("durability".into(), soft)].into_iter().collect();
        let insert = ast.add_term(TermType::Insert, [table, documents].into_iter().collect(), options);
        ast.set_root(insert);
        let summary =
            self.answer(Box::new(StartQuery { ast, optargs: GlobalOptions::new(), explain: false }))?;
        let error = summary.get("first_error");
        error
            .as_ref()
            .and_then(Datum::as_str)
            .map_or(Ok(()), |error| Err(CopyError::Refused(error.to_owned())))
    }

    fn drop_unfinished(&mut self, names: &[TableName]) -> Result<(), CopyError> {
        for name in names {
            if is_unfinished(self, name)? {
                self.value(&Term::db(&name.database).table_drop(name.table.as_str()))?;
            }
        }
        Ok(())
    }
}

impl Destination for Copy<'_> {
    fn load(&mut self, tables: &[Load<'_>]) -> Result<Vec<(TableName, String)>, CopyError> {
        for Load { target, .. } in tables {
            let has_rows = |saved: &&TableDescription| {
                !saved.settings(&["sql"]).is_some_and(|it| describes_plain_view(&it))
            };
            let Some(saved) = target.description.as_ref().filter(has_rows) else { continue };
            let rows = TableName::new(&saved.database, &saved.table).term();
            if let Some(query) = photondb_restore::files::select(saved, &rows) {
                let rows = self.saved.0.query(&query.start())?;
                photondb_restore::files::load(&mut self.live, rows.map(|row| Ok(row?)))?;
            }
            let copied = self.copy_documents(saved, &target.name)?;
            if !target.name.table.ends_with(DELETED_ROWS_SUFFIX) {
                self.documents = copied;
            }
        }
        Ok(Vec::new())
    }
}

impl Copy<'_> {
    /// Returns their number.
    fn copy_documents(&mut self, saved: &TableDescription, name: &TableName) -> Result<u64, CopyError> {
        let estimate = saved.documents_estimate().unwrap_or_default();
        let mut rows =
            self.saved.0.query(&TableName::new(&saved.database, &saved.table).term().start())?.peekable();
        let mut copied = 0;
        while rows.peek().is_some() {
            let mut batch = Vec::new();
            let mut bytes = 0;
            while batch.len() < BATCH_ROWS_MAX
                && bytes < BATCH_BYTES_MAX
                && let Some(row) = rows.next().transpose()?
            {
                bytes += row.packed_bytes();
                batch.push(row);
            }
            copied += batch.len() as u64;
            self.live.insert(name, batch)?;
            if !(self.advance)(copied, estimate.max(copied)) {
                return Err(CopyError::Cancelled);
            }
        }
        Ok(copied)
    }
}

impl Saved {
    fn open(data: &Path, keys: Option<&KeyRing>) -> Result<Self, String> {
        let options = DatabaseOptions {
            encryption_keys: keys.cloned(),
            cache_size: CacheSize::Bytes(CACHE_BYTES),
            is_copy: true,
            ..DatabaseOptions::directory(data)
        };
        Database::open(&options).map(Self).map_err(text)
    }

    fn value(&self, term: &Term) -> Result<Datum, CopyError> {
        Ok(self.0.query(&term.start())?.next().transpose()?.unwrap_or(Datum::Null))
    }

    /// Gives a table the replicas that it had. The directory is open as a single server, whose `table_config` names only itself.
    fn with_cluster_shards(
        &self,
        table: TableDescription,
        live: Live<'_>,
    ) -> Result<TableDescription, CopyError> {
        let servers_of = |engine: &dyn Engine| {
            stored_servers(engine.snapshot().as_ref()).map_err(|error| CopyError::Refused(error.to_string()))
        };
        let saved_servers = servers_of(self.0.core.engine.as_ref())?;
        let state = self.0.core.catalog.state();
        let Ok(stored) = state.table(&table.database, &table.table) else { return Ok(table) };
        if saved_servers.is_empty() {
            return Ok(table);
        }

        // A server may have been renamed since, or replaced by one with its name.
        let servers = [servers_of(live.copier.engine.as_ref())?, saved_servers].concat();
        let name = |id: &ServerId| match servers.iter().find(|server| server.id == *id) {
            Some(server) => Datum::String(server.name.clone()),
            None => Datum::string(id.to_string()),
        };
        let describe = |shard: &ShardConfig| {
            Datum::object([
                ("nonvoting_replicas", Datum::array(shard.nonvoting.iter().map(name))),
                ("primary_replica", name(&shard.primary)),
                ("replicas", Datum::array(shard.replicas.iter().map(name))),
            ])
        };
        Ok(with_shards(table, Datum::array(stored.for_each_shard(&stored.shards).iter().map(describe))))
    }

    /// Describes a table, and the one with its deleted rows if there is one.
    fn describe(&mut self, place: &TablePlace) -> Result<Vec<TableDescription>, CopyError> {
        let tables = self.0.run(
            "r.db('rethinkdb').table('table_config').map(table => table('db').add('.').add(table('name')))",
        )?;
        let mut names: Vec<&str> = tables.iter().filter_map(Datum::as_str).collect();
        names.sort_unstable();
        if !names.contains(&place.to_string().as_str()) {
            let names = names.join(", ");
            return Err(CopyError::Refused(format!(
                "The backup has no table `{place}`. It contains: {names}."
            )));
        }
        let denials = Denials::read(self)?.unwrap_or_default();
        let table = describe(self, &TableName::new(&place.database, &place.table), &denials)?.description;
        let deleted =
            deleted_rows_of(self, &table)?.map(|name| describe(self, &name, &denials)).transpose()?;
        Ok([table].into_iter().chain(deleted.map(|deleted| deleted.description)).collect())
    }
}

fn text(error: impl fmt::Display) -> String {
    error.to_string()
}

//! Copies a table from a restored data directory into the open database.

use std::path::Path;
use std::sync::{Arc, Weak};

use photondb_catalog::describes_plain_view;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_exec::{ExactTimes, Executor, Principal};
use photondb_reql::{ReqlError, TermType};
use photondb_server::backups::{TablePlace, TableRestore, TableRestorer};
use photondb_server::database::{CacheSize, DatabaseOptions, open_engine};
use photondb_storage::{Engine, ReservePolicy};
use photondb_table::{Budget, Declarations};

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

/// Runs the queries of one restore in the open database.
struct Target<'a> {
    copier: &'a TableCopier,
    principal: &'a Principal,
}

/// A table in a restored directory.
struct Source {
    database: Database,
    table: Term,
    primary_key: Datum,
    has_long_keys: bool,
    time_to_live: Option<Datum>,
    indexes: Datum,
    write_hook: Datum,
    /// Its declarations and rules. Foreign keys are left out, because the other tables are not from the same time.
    settings: Datum,
    flush_policy: Option<Datum>,
    times: Option<ExactTimes>,
    documents: u64,
}

impl TableCopier {
    pub(crate) fn new(executor: &Arc<Executor>, engine: &Arc<dyn Engine>) -> Self {
        Self { executor: Arc::downgrade(executor), engine: Arc::clone(engine) }
    }
}

impl Target<'_> {
    /// Runs a term in the open database, and returns its single value.
    fn run(&self, term: &Term) -> Result<Datum, RunError> {
        let stopping = || RunError::from(ReqlError::op_failed("The database is being closed."));
        let executor = self.copier.executor.upgrade().ok_or_else(stopping)?;
        let query = term_text::start(term.start())?;
        let mut rows =
            Rows::open(&executor, &self.copier.engine, query, self.principal.clone(), Budget::default())?;
        rows.next().unwrap_or(Ok(Datum::Null))
    }

    /// Creates the new table with everything that the old one contains. Returns `None` if it was
    /// cancelled.
    fn create(
        &self,
        source: &Source,
        restore: &TableRestore,
        advance: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<Option<u64>, String> {
        let database = Term::db(&restore.target.database);
        let mut create = database
            .table_create(restore.target.table.as_str())
            .option("primary_key", source.primary_key.clone());
        if let Some(time_to_live) = &source.time_to_live {
            create = create.option("ttl", time_to_live);
        }
        if source.has_long_keys {
            create = create.option("long_keys", true);
        }
        for (name, value) in source.times.iter().flat_map(|times| &times.options) {
            create = create.option(name, value);
        }
        self.run(&create).map_err(text)?;
        let table = database.table_of(&restore.target.table);
        let copied = self.fill(&table, source, advance).and_then(|copied| {
            if copied.is_some() {
                self.finish(&table, source)?;
            }
            Ok(copied)
        });
        if !matches!(copied, Ok(Some(_))) {
            self.run(&database.table_drop(restore.target.table.as_str())).map_err(text)?;
        }
        copied.map_err(text)
    }

    /// Copies the documents. Returns `None` if it was cancelled.
    fn fill(
        &self,
        table: &Term,
        source: &Source,
        advance: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<Option<u64>, RunError> {
        let (mut batch, mut batch_bytes, mut copied) = (Vec::new(), 0, 0);
        let exact = source.times.as_ref().map(|times| times.query(source.table.wire()));
        let mut rows = source.database.query(&exact.unwrap_or_else(|| source.table.start()))?;
        loop {
            let row = rows.next().transpose()?;
            let is_last = row.is_none();
            if let Some(row) = row {
                batch_bytes += row.packed_bytes();
                batch.push(Term::from(row));
            }
            if is_last || batch.len() >= BATCH_ROWS_MAX || batch_bytes >= BATCH_BYTES_MAX {
                let insert = table.insert(Term::array(&batch)).option("durability", "soft");
                check_written(&self.run(&insert)?)?;
                copied += batch.len() as u64;
                batch.clear();
                batch_bytes = 0;
                if !advance(copied, source.documents.max(copied)) {
                    return Ok(None);
                }
            }
            if is_last {
                self.run(&table.sync())?;
                return Ok(Some(copied));
            }
        }
    }

    /// Creates the indexes, and the write hook after all documents were inserted. Earlier, the hook
    /// would process them a second time. Then the declarations are set, and the rules open the table.
    fn finish(&self, table: &Term, source: &Source) -> Result<(), RunError> {
        for index in source.indexes.as_array().into_iter().flatten() {
            if let (Some(name), Some(function)) = (index.get("index"), index.get("function")) {
                self.run(&table.index_create_with(name, function))?;
            }
        }
        self.run(&table.index_wait())?;
        if let Some(hook) = source.write_hook.get("function") {
            self.run(&Term::call(TermType::SetWriteHook, &[table.clone(), hook.into()], &[]))?;
        }
        let config = Term::call(TermType::Config, std::slice::from_ref(table), &[]);
        if let Some(policy) = &source.flush_policy
            && let Err(error) =
                check_written(&self.run(&config.update(Term::object(&[("cold", Term::from(policy))])))?)
        {
            tracing::warn!(%error, "a restored table does not get its flush policy");
        }
        check_written(&self.run(&config.update(Term::from(&source.settings)))?)
    }
}

impl TableRestorer for TableCopier {
    fn check(&self, restore: &TableRestore) -> Result<(), String> {
        let TablePlace { database, table } = &restore.target;
        let target = Target { copier: self, principal: &restore.principal };
        let databases = target.run(&Term::call(TermType::DbList, &[], &[])).map_err(text)?;
        if !has(&databases, database) {
            return Err(format!("Database `{database}` does not exist. Create it, or choose another one."));
        }
        let tables = target.run(&Term::db(database).table_list()).map_err(text)?;
        match has(&tables, table) {
            true => Err(format!(
                "Table `{}` exists already. Choose another name for the restored one.",
                restore.target
            )),
            false => Ok(()),
        }
    }

    fn copy(
        &self,
        data: &Path,
        restore: &TableRestore,
        advance: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<Option<u64>, String> {
        let source = Source::open(data, &restore.source)?;
        Target { copier: self, principal: &restore.principal }.create(&source, restore, advance)
    }
}

impl Source {
    fn open(data: &Path, place: &TablePlace) -> Result<Self, String> {
        let options =
            DatabaseOptions { cache_size: CacheSize::Bytes(CACHE_BYTES), ..DatabaseOptions::directory(data) };
        let engine = open_engine(&options, ReservePolicy::Enforce).map_err(|error| error.to_string())?;
        photondb_server::cold::withhold(engine.as_ref());
        let database = Database::open_on(engine, &options).map_err(|error| error.to_string())?;
        let tables = database
            .run("r.db('rethinkdb').table('table_config').map(table => table('db').add('.').add(table('name')))")
            .map_err(text)?;
        let mut names: Vec<&str> = tables.iter().filter_map(Datum::as_str).collect();
        names.sort_unstable();
        if !names.contains(&place.to_string().as_str()) {
            return Err(format!("The backup has no table `{place}`. It contains: {}.", names.join(", ")));
        }
        let table = Term::db(&place.database).table_of(&place.table);
        let one = |term: Term| {
            let rows = database.run_term(&term).map_err(text)?;
            Ok::<Datum, String>(rows.into_iter().next().unwrap_or(Datum::Null))
        };
        let info = one(table.info())?;
        let indexes = one(table.index_status())?;
        let write_hook = one(Term::call(TermType::GetWriteHook, std::slice::from_ref(&table), &[]))?;
        // A plain view has only its settings.
        let table = match describes_plain_view(&info) {
            true => Term::call(TermType::Range, &[Datum::from(0).into()], &[]),
            false => table,
        };
        let documents = one(table.count())?.as_number().unwrap_or_default() as u64;
        let primary_key = info.get("primary_key").unwrap_or_else(|| "id".into());
        let time_to_live = info.get("ttl").filter(|time_to_live| !time_to_live.is_null());
        let names = Declarations::OWN_SETTINGS.into_iter().chain(["rules"]);
        let settings = Datum::object(names.filter_map(|name| Some((name, info.get(name)?))));
        let has_long_keys = info.get("long_keys").is_some();
        Ok(Self {
            database,
            table,
            primary_key,
            has_long_keys,
            time_to_live,
            indexes,
            write_hook,
            settings,
            flush_policy: info.get("cold"),
            times: ExactTimes::from_info(&info),
            documents,
        })
    }
}

/// Fails if the summary of a write has an error.
fn check_written(summary: &Datum) -> Result<(), RunError> {
    let error = summary.get("first_error");
    error.as_ref().and_then(Datum::as_str).map_or(Ok(()), |error| Err(ReqlError::op_failed(error).into()))
}

fn has(names: &Datum, name: &str) -> bool {
    names.as_array().is_some_and(|names| names.iter().any(|known| known.as_str() == Some(name)))
}

fn text(error: RunError) -> String {
    error.to_string()
}

//! The caches of schemas and valid documents.

use std::hash::Hash;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use apollo_compiler::ExecutableDocument;
use apollo_compiler::validation::Valid;
use photondb_base::DatabaseId;
use photondb_catalog::graphql::ExposedTable;
use photondb_catalog::{Permission, Principal, Scope, State};
use photondb_datum::Text;
use photondb_reql::TreeBudget;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

use crate::document;
use crate::error::{Error, Result};
use crate::function::Function;
use crate::operation::Operation;
use crate::request::Request;
use crate::schema::Schema;
use crate::source::Source;

/// Maximum number of databases whose tables are cached.
const DATABASES_MAX: usize = 64;
/// The memory of the cached schemas, and as much for documents, in bytes.
const CACHE_BYTES_MAX: u64 = 32 * 1024 * 1024;
/// Estimated memory of a parsed token in bytes.
const TOKEN_BYTES: usize = 128;
/// Estimated memory of a schema for each byte of its definition.
const SCHEMA_BYTES_PER_BYTE: usize = 16;

/// For whom and for which database a request is prepared.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    state: &'a Arc<State>,
    pub(crate) principal: &'a Principal,
    pub(crate) database: &'a str,
}

/// Turns requests into queries.
pub struct Service {
    databases: Cache<Option<DatabaseId>, Tables>,
    /// By the id of the tables, and which of them are visible.
    schemas: Cache<(u64, Vec<bool>), Entry<Schema>, ByBytes>,
    /// By the id of the schema, and the text.
    documents: Cache<(u64, Text), Entry<Valid<ExecutableDocument>>, ByBytes>,
    next_id: AtomicU64,
}

/// The exposed tables of a database in one state of the catalog.
#[derive(Clone)]
struct Tables {
    id: u64,
    state: Weak<State>,
    sources: Arc<[Source]>,
    functions: Arc<[Function]>,
}

struct Entry<T> {
    id: u64,
    bytes: usize,
    value: Arc<T>,
}

impl<T> Clone for Entry<T> {
    fn clone(&self) -> Self {
        Self { value: Arc::clone(&self.value), ..*self }
    }
}

#[derive(Clone)]
struct ByBytes;

impl<K, T> Weighter<K, Entry<T>> for ByBytes {
    fn weight(&self, _: &K, entry: &Entry<T>) -> u64 {
        // The largest schemas need the cache most.
        (entry.bytes as u64).min(CACHE_BYTES_MAX / 4)
    }
}

fn cache<K: Eq + Hash, T>() -> Cache<K, Entry<T>, ByBytes> {
    // So few expected entries give a single shard, which has room for large ones.
    Cache::with_weighter(32, CACHE_BYTES_MAX, ByBytes)
}

impl Default for Service {
    fn default() -> Self {
        Self {
            databases: Cache::new(DATABASES_MAX),
            schemas: cache(),
            documents: cache(),
            next_id: AtomicU64::new(0),
        }
    }
}

impl Service {
    /// Validates a request and makes its query. That can take long enough to need a worker.
    pub fn prepare(
        &self,
        target: Target<'_>,
        request: &Request,
        budget: &dyn TreeBudget,
    ) -> Result<Operation> {
        let database = target.database_id()?;
        let tables =
            self.current_tables(target, database).unwrap_or_else(|| self.load_tables(target, database));
        let key = (tables.id, target.visible(&tables));
        let schema = self.schemas.get_or_insert_with(&key, || {
            Schema::new(tables.sources, &tables.functions, &key.1)
                .map(|it| self.entry(it.text_bytes * SCHEMA_BYTES_PER_BYTE, it))
        })?;
        // A copy does not keep the rest of the request in memory.
        let text = request.query.as_str();
        let document = self.documents.get_or_insert_with(&(schema.id, Text::from(text)), || {
            let parsed = document::parse(&schema.value.types, text);
            parsed.map(|(document, tokens)| self.entry(3 * text.len() + tokens * TOKEN_BYTES, document))
        })?;
        Operation::new(target, &schema.value, &document.value, request, budget)
    }

    /// Like [`Service::prepare`], if the document is known to be valid.
    pub fn prepare_cached(
        &self,
        target: Target<'_>,
        request: &Request,
        budget: &dyn TreeBudget,
    ) -> Option<Result<Operation>> {
        let tables = self.current_tables(target, target.database_id().ok()?)?;
        let schema = self.schemas.get(&(tables.id, target.visible(&tables)))?;
        let document = self.documents.get(&(schema.id, request.query.clone()))?;
        Some(Operation::new(target, &schema.value, &document.value, request, budget))
    }

    fn entry<T>(&self, bytes: usize, value: T) -> Entry<T> {
        Entry { id: self.next_id.fetch_add(1, Ordering::Relaxed), bytes, value: Arc::new(value) }
    }

    fn current_tables(&self, target: Target<'_>, database: Option<DatabaseId>) -> Option<Tables> {
        self.databases.get(&database).filter(|tables| tables.state.as_ptr() == Arc::as_ptr(target.state))
    }

    /// If they are unchanged, the tables keep their id, and thus their schemas and documents.
    fn load_tables(&self, target: Target<'_>, database: Option<DatabaseId>) -> Tables {
        let state = target.state;
        let source = |exposed: ExposedTable| {
            let table = &exposed.table;
            let is_derived = table.view.is_some()
                || table.sql_view_query().is_some()
                || state.source_rollup(table).is_some();
            Source::new(exposed, !is_derived)
        };
        let sources: Arc<[Source]> =
            database.into_iter().flat_map(|id| state.exposed_tables(id)).map(source).collect();
        let functions: Arc<[Function]> =
            database.into_iter().flat_map(|id| Function::all_of(state, id, &sources)).collect();
        let is_same = |known: &Tables| {
            let new = sources.iter().map(|it| (it.table(), it.is_writable));
            new.eq(known.sources.iter().map(|it| (it.table(), it.is_writable)))
                && functions == known.functions
        };
        let known = self.databases.get(&database).filter(is_same);
        let id = known.map_or_else(|| self.next_id.fetch_add(1, Ordering::Relaxed), |known| known.id);
        let tables = Tables { id, state: Arc::downgrade(state), sources, functions };
        self.databases.insert(database, tables.clone());
        tables
    }
}

impl<'a> Target<'a> {
    /// A database by its name.
    pub fn new(state: &'a Arc<State>, principal: &'a Principal, database: &'a str) -> Self {
        Self { state, principal, database }
    }

    /// To restricted users, keys and tokens, a missing database looks like a closed one.
    fn database_id(self) -> Result<Option<DatabaseId>> {
        match self.state.database(self.database) {
            Ok(database) => Ok(Some(database.id)),
            Err(_) if self.state.is_restricted(self.principal) || self.principal.limits().is_some() => {
                Ok(None)
            }
            Err(_) => Err(Error::NoDatabase(self.database.to_owned())),
        }
    }

    fn visible(self, Tables { sources, functions, .. }: &Tables) -> Vec<bool> {
        let Self { state, principal, .. } = self;
        let is_restricted = state.is_restricted(principal);
        let is_visible = |source: &Source| {
            let table = source.table();
            let scope = Scope::Table(table.database, table.id);
            if is_restricted {
                table.rules.is_some()
                    && state.check_access_under_rules(principal, Permission::Read, scope).is_ok()
            } else {
                state.check_access(principal, Permission::Read, scope).is_ok()
            }
        };
        sources.iter().map(is_visible).chain(functions.iter().map(|it| it.is_visible_to(principal))).collect()
    }
}

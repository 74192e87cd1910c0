//! The storage format of metadata: packed documents in a separate tree, one for each database,
//! table and user.
//!
//! A key consists of one byte for the kind and the id: 16 bytes in big-endian order for databases
//! and tables, the name for users. The header is a single record with the format version and the
//! next unused tree number. Every command writes it. It may be followed by the table directory.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{DatabaseId, IndexFlags, IndexId, IndexKind, LogPosition, TableId, TreeId};
use photondb_datum::{Datum, DatumRef, Text, packed};
use photondb_scram::{ScramCredentials, ScramKeys};
use photondb_storage::{Batch, Snapshot};
use photondb_table::{DeclarationLayout, Durability, RollupSetup, ViewLayout};

use crate::cold;
use crate::declarations::Proposal;
use crate::error::CatalogError;
use crate::expiry::{Expiry, TimeToLive};
use crate::hidden_index::HiddenIndex;
use crate::model::{
    CacheSetting, ClusterConfig, Database, DatabaseKind, Index, Server, ServerId, ShardConfig, Table, User,
    WriteAcks, WriteHookConfig,
};
use crate::permissions::{Grants, Permissions, Scope};
use crate::profiles::UserProfile;
use crate::record::{Fields, read_uuid, view};
use crate::role::Role;
use crate::rollup::Rollup;
use crate::rules::TableRules;
use crate::server_record::read_tags;
use crate::state::State;
use crate::sync::SyncSettings;
use crate::timers::Timers;
use crate::view::{DependentView, ViewRule};

/// The tree with the metadata.
pub const METADATA_TREE: TreeId = TreeId(0);

/// The newest version that this server reads and writes. A data directory keeps the lowest version
/// that can represent its contents, so that earlier servers can open it, too.
const FORMAT_VERSION: u64 = FORMAT_VERSION_TEXT_SEARCH;
/// The version of a new data directory.
pub(crate) const FORMAT_VERSION_FIRST: u64 = 1;
/// The version since which indexes can have named kinds, and tables can have rollups.
pub(crate) const FORMAT_VERSION_NAMED_KINDS: u64 = 2;
/// The version since which tables can have shard maps, and stubs instead of documents.
pub(crate) const FORMAT_VERSION_SHARD_MAPS: u64 = 3;
/// The version since which the rules of rollups are stored with their setups.
pub(crate) const FORMAT_VERSION_ROLLUP_SETUPS: u64 = 4;
/// The version since which tables can be views.
pub(crate) const FORMAT_VERSION_VIEWS: u64 = 4;
/// The version since which users can have roles and the permission `delete`, and tables can have row rules.
pub(crate) const FORMAT_VERSION_ACCESS: u64 = 4;
/// The version since which tables can have long keys.
pub(crate) const FORMAT_VERSION_LONG_KEYS: u64 = 4;
/// The version since which tables can have declarations.
pub(crate) const FORMAT_VERSION_DECLARATIONS: u64 = 4;
/// The version since which plugins can be installed.
pub(crate) const FORMAT_VERSION_PLUGINS: u64 = 4;
/// The version since which there are storages and cold documents.
pub(crate) const FORMAT_VERSION_COLD_TIER: u64 = 4;
/// The version since which columns are changed in place, and decimals can have more than 38 digits.
pub(crate) const FORMAT_VERSION_RESHAPINGS: u64 = 5;
/// The version of directories with a rollup that continues earlier results.
pub(crate) const FORMAT_VERSION_RESUMED_ROLLUPS: u64 = 5;
/// The format since which tables can have the setting `graphql`.
pub(crate) const FORMAT_VERSION_GRAPHQL: u64 = 5;
/// The format since which foreign keys can be deferrable.
pub(crate) const FORMAT_VERSION_DEFERRALS: u64 = 5;
/// The format since which tables can be partitioned.
pub(crate) const FORMAT_VERSION_PARTITIONS: u64 = 5;
/// The format since which tables can have change logs and merge rules, or be replicas.
pub(crate) const FORMAT_VERSION_SYNC: u64 = 5;
/// The format since which row rules can follow references.
pub(crate) const FORMAT_VERSION_RULE_REFERENCES: u64 = 6;
/// The format since which a cluster can shard automatically, and partitioned tables can have change logs and any unique index.
pub(crate) const FORMAT_VERSION_ORDINARY_PARTITIONS: u64 = 6;
/// The format since which there are stored functions, triggers and generated columns.
pub(crate) const FORMAT_VERSION_ROUTINES: u64 = 6;
/// The format since which there are columns of the types of text search, and indexes of lexemes.
pub(crate) const FORMAT_VERSION_TEXT_SEARCH: u64 = 7;
/// The format since which rollups group by null, and count every document or refuse to be read.
pub(crate) const FORMAT_VERSION_COMPLETE_ROLLUPS: u64 = 7;
/// The format since which fields can have rules.
pub(crate) const FORMAT_VERSION_FIELD_RULES: u64 = 7;
/// The format since which columns can have files.
pub(crate) const FORMAT_VERSION_FILES: u64 = 7;
/// The format since which tables can have timers.
pub(crate) const FORMAT_VERSION_TIMERS: u64 = 7;
/// The format since which several shards of a table can share a group, and partitioned tables can have views and rollups.
pub(crate) const FORMAT_VERSION_SHARED_GROUPS: u64 = 7;
/// The format since which the rules of a table can be paused.
pub(crate) const FORMAT_VERSION_PAUSED_RULES: u64 = 7;
pub(crate) const HEADER: u8 = 0;
pub(crate) const DATABASE: u8 = 1;
pub(crate) const TABLE: u8 = 2;
pub(crate) const USER: u8 = 3;

type Result<T> = std::result::Result<T, CatalogError>;

/// Decodes the record of a table.
pub(crate) fn decode_table(record: &[u8]) -> Result<Table> {
    read_table(&Fields::of(view(record)?))
}

/// Reads the stored record of a table.
pub(crate) fn read_stored(snapshot: &dyn Snapshot, id: TableId) -> Result<Table> {
    let record = snapshot.get(METADATA_TREE, &id_key(TABLE, id.0))?;
    decode_table(&record.ok_or(CatalogError::Damaged("no record"))?)
}

pub(crate) fn put_header(batch: &mut Batch, state: &State) {
    // A size from the command line is not kept.
    let cache_bytes = state.server.cache.bytes.filter(|_| !state.server.cache.is_temporary);
    let fields = [
        ("format_version", whole(state.format_version)),
        ("server_id", uuid(state.server.id.0)),
        ("server_name", Datum::String(state.server.name.clone())),
        ("server_tags", Datum::array(state.server.tags.iter().cloned().map(Datum::String))),
        ("heartbeat_timeout_seconds", Datum::Number(state.cluster.heartbeat_timeout_seconds)),
        ("next_tree", whole(state.next_tree)),
        ("version", whole(state.version)),
    ];
    let cache = cache_bytes.map(|bytes| ("server_cache_bytes", whole(bytes)));
    let level = (state.level > 0).then(|| ("level", whole(state.level)));
    let revision = (state.revision > 0).then(|| ("revision", whole(state.revision)));
    let sharding = state.sharding.map(|sharding| ("sharding", sharding.record()));
    put(
        batch,
        [HEADER],
        &Datum::object(fields.into_iter().chain(cache).chain(level).chain(revision).chain(sharding)),
    );
}

pub(crate) fn put_database(batch: &mut Batch, database: &Database) {
    let mut fields = vec![("id", uuid(database.id.0)), ("name", Datum::String(database.name.clone()))];
    match &database.kind {
        DatabaseKind::Shared => {}
        DatabaseKind::Separate => fields.push(("separate", Datum::Bool(true))),
        DatabaseKind::Schema { parent, name } => {
            fields.extend([("parent", uuid(parent.0)), ("schema", Datum::String(name.clone()))]);
        }
    }
    put(batch, id_key(DATABASE, database.id.0), &Datum::object(fields));
}

pub(crate) fn delete_database(batch: &mut Batch, id: DatabaseId) {
    batch.delete(METADATA_TREE, id_key(DATABASE, id.0));
}

/// The record of one table.
pub(crate) fn get_table(snapshot: &dyn Snapshot, id: TableId) -> Result<Option<Table>> {
    snapshot.get(METADATA_TREE, &id_key(TABLE, id.0))?.map(|record| decode_table(&record)).transpose()
}

pub(crate) fn put_table(batch: &mut Batch, table: &Table) {
    let hook = table.write_hook.as_ref().map_or(Datum::Null, |hook| {
        Datum::object([
            ("function", Datum::Binary(hook.function.clone())),
            ("query", Datum::String(hook.query.clone())),
        ])
    });
    let fields = [
        ("id", uuid(table.id.0)),
        ("database", uuid(table.database.0)),
        ("name", Datum::String(table.name.clone())),
        ("primary_key", Datum::String(table.primary_key.clone())),
        ("tree", whole(table.tree.0)),
        ("soft", Datum::Bool(table.durability == Durability::Soft)),
        ("single_ack", Datum::Bool(table.write_acks == WriteAcks::Single)),
        ("shards", Datum::array(table.shards.iter().map(shard_record))),
        ("indexes", Datum::array(table.indexes.values().map(|index| index_record(index)))),
        ("write_hook", hook),
        ("data", table.data.clone()),
        ("expiry", table.expiry.as_ref().map_or(Datum::Null, expiry_record)),
    ];
    let rollups = (!table.rollups.is_empty())
        .then(|| ("rollups", Datum::array(table.rollups.iter().map(rollup_record))));
    let view = table.view.as_ref().map(|view| ("view", view.encode()));
    let dependents = (!table.dependents.is_empty())
        .then(|| ("views", Datum::array(table.dependents.iter().map(dependent_record))));
    let rules = table.rules.as_ref().map(|rules| ("rules", rules.record()));
    let long_keys = table.long_keys.then_some(("long_keys", Datum::Bool(true)));
    let graphql = table.graphql.as_ref().map(|settings| ("graphql", settings.describe()));
    let named =
        table.graphql.as_ref().map(|settings| ("graphql_named", Datum::array(settings.named_fields())));
    let declared = table.declared.as_ref().map(|declared| ("declared", declared.encode()));
    let proposal = table.proposal.as_ref().map(|proposal| ("proposal", proposal.record()));
    let cold = table.cold.as_ref().map(|policy| ("cold", policy.describe()));
    let partitioning = table.partitioning.record().map(|record| ("partitioning", record));
    let tiered = table.is_tiered.then_some(("tiered", Datum::Bool(true)));
    let sync = table.sync.record().map(|record| ("sync", record));
    let files = (!table.file_indexes.is_empty())
        .then(|| ("files", Datum::array(table.file_indexes.iter().map(HiddenIndex::record))));
    let optional =
        [sync, cold, tiered, declared, long_keys, proposal, rollups, rules, view, dependents, partitioning];
    let timers = table.timers.record().map(|record| ("timers", record));
    let optional = optional.into_iter().flatten().chain(files).chain(timers);
    let record = Datum::object(fields.into_iter().chain(graphql).chain(named).chain(optional));
    put(batch, id_key(TABLE, table.id.0), &record);
}

/// Deletes the record of a table and drops its trees.
pub(crate) fn delete_table(batch: &mut Batch, table: &Table) {
    batch.delete(METADATA_TREE, id_key(TABLE, table.id.0));
    table.trees().for_each(|tree| batch.drop_tree(tree));
}

pub(crate) fn put_user(batch: &mut Batch, user: &User) {
    put(batch, user_key(&user.name), &user_record(user));
}

pub(crate) fn user_record(user: &User) -> Datum {
    let credentials = &user.credentials;
    let databases = user.grants.databases.keys().map(|database| {
        let permissions = user.grants.record(Scope::Database(*database));
        Datum::object([("database", uuid(database.0)), ("permissions", permissions)])
    });
    let tables = user.grants.tables.keys().map(|(database, table)| {
        Datum::object([
            ("database", uuid(database.0)),
            ("table", uuid(table.0)),
            ("permissions", user.grants.record(Scope::Table(*database, *table))),
        ])
    });
    let fields = [
        ("name", Datum::String(user.name.clone())),
        ("salt", binary(&credentials.salt)),
        ("iterations", whole(credentials.iterations.into())),
        ("stored_key", binary(&credentials.stored_key)),
        ("server_key", binary(&credentials.server_key)),
        ("has_password", Datum::Bool(user.has_password)),
        ("global", user.grants.record(Scope::Global)),
        ("databases", Datum::array(databases)),
        ("tables", Datum::array(tables)),
    ];
    let role = user.role.map(|role| ("role", Datum::string(role.name())));
    let deleted_at = user.deleted_at_ms.map(|at| ("deleted_at_ms", whole(at)));
    let prepared = credentials.prepared.as_ref().map(|keys| {
        let keys = [("stored_key", binary(&keys.stored_key)), ("server_key", binary(&keys.server_key))];
        ("prepared", Datum::object(keys))
    });
    let fields =
        fields.into_iter().chain(prepared).chain(role).chain(deleted_at).chain(user.profile.fields());
    Datum::object(fields)
}

pub(crate) fn delete_user(batch: &mut Batch, name: &str) {
    batch.delete(METADATA_TREE, user_key(name));
}

pub(crate) fn index_record(index: &Index) -> Datum {
    let flags = index.kind.flags();
    let kind = match &index.kind {
        IndexKind::Named(name) => Some(("kind", Datum::string(name.to_string()))),
        IndexKind::Ordered { .. } | IndexKind::Geo { .. } => None,
    };
    let fields = [
        ("id", uuid(index.id.0)),
        ("name", Datum::String(index.name.clone())),
        ("tree", whole(index.tree.0)),
        ("multi", Datum::Bool(flags.multi)),
        ("geo", Datum::Bool(flags.geo)),
        ("unique", Datum::Bool(flags.unique)),
        ("function", Datum::Binary(index.function.clone())),
        ("query", Datum::String(index.query.clone())),
        ("ready", Datum::Bool(index.ready)),
    ];
    Datum::object(fields.into_iter().chain(kind))
}

fn expiry_record(expiry: &Expiry) -> Datum {
    Datum::object([
        ("id", uuid(expiry.id.0)),
        ("tree", whole(expiry.tree.0)),
        ("field", Datum::String(expiry.ttl.field.clone())),
        ("seconds", expiry.ttl.seconds.map_or(Datum::Null, Datum::Number)),
        ("ready", Datum::Bool(expiry.ready)),
    ])
}

fn rollup_record(rollup: &Rollup) -> Datum {
    let fields = [
        ("id", uuid(rollup.id.0)),
        ("tree", whole(rollup.tree.0)),
        ("rule", rollup.setup.encode(&rollup.rule)),
        ("ready", Datum::Bool(rollup.ready)),
    ];
    Datum::object(fields.into_iter().chain(rollup.target.map(|target| ("target", uuid(target.0)))))
}

fn dependent_record(view: &DependentView) -> Datum {
    Datum::object([
        ("into", Datum::String(view.rule.into.clone())),
        ("query", Datum::String(view.rule.query.clone())),
        ("target", uuid(view.target.0)),
        ("notes", whole(view.notes.0)),
        ("is_source", Datum::Bool(view.is_source)),
    ])
}

pub(crate) fn shard_record(shard: &ShardConfig) -> Datum {
    let servers = |ids: &[ServerId]| Datum::array(ids.iter().map(|id| uuid(id.0)));
    let fields = [
        ("primary", uuid(shard.primary.0)),
        ("replicas", servers(&shard.replicas)),
        ("nonvoting", servers(&shard.nonvoting)),
    ];
    let request = shard.request.as_ref().map(|request| ("request", request.record()));
    Datum::object(fields.into_iter().chain(request))
}

pub(crate) fn read_header(fields: &Fields<'_>) -> Result<State> {
    let found = fields.whole("format_version")?;
    if found > FORMAT_VERSION {
        return Err(CatalogError::NewerFormat { found, supported: FORMAT_VERSION });
    }
    let server = Server {
        id: ServerId(fields.uuid("server_id")?),
        name: fields.text("server_name")?,
        tags: read_tags(fields, "server_tags")?,
        // Only present if it was set.
        cache: match fields.find("server_cache_bytes") {
            None => CacheSetting::default(),
            Some(_) => CacheSetting { bytes: Some(fields.whole("server_cache_bytes")?), is_temporary: false },
        },
        started_ms: 0,
        level: 0,
    };
    Ok(State {
        format_version: found,
        version: fields.whole("version")?,
        server: Arc::new(server),
        others: Default::default(),
        is_member: false,
        level: fields.find("level").map_or(Ok(0), |_| fields.whole("level"))?,
        revision: fields.find("revision").map_or(Ok(0), |_| fields.whole("revision"))?,
        work: None,
        cluster: ClusterConfig { heartbeat_timeout_seconds: fields.number("heartbeat_timeout_seconds")? },
        sharding: fields.find("sharding").map(crate::AutomaticSharding::read).transpose()?,
        databases: BTreeMap::new(),
        databases_by_id: Default::default(),
        tables: Default::default(),
        users: Default::default(),
        storages: cold::built_in_storages(),
        linked_users: Arc::default(),
        plugins: Arc::default(),
        next_tree: fields.whole("next_tree")?,
        private_id: 0,
        position: LogPosition(0),
        members: Default::default(),
    })
}

pub(crate) fn read_database(fields: &Fields<'_>) -> Result<Database> {
    let id = DatabaseId(fields.uuid("id")?);
    let name = fields.text("name")?;
    let kind = if fields.find("parent").is_some() {
        DatabaseKind::Schema { parent: DatabaseId(fields.uuid("parent")?), name: fields.text("schema")? }
    } else if fields.find("separate").is_some() {
        DatabaseKind::Separate
    } else {
        DatabaseKind::Shared
    };
    Ok(Database { id, name, kind })
}

fn read_table(fields: &Fields<'_>) -> Result<Table> {
    let mut table = read_table_without_graphql(fields)?;
    if let Some(record) = fields.find("graphql") {
        table.graphql = Some(crate::graphql::read(&table, record, fields.find("graphql_named"))?);
    }
    Ok(table)
}

fn read_table_without_graphql(fields: &Fields<'_>) -> Result<Table> {
    Ok(Table {
        cold: cold::read_policy(fields.find("cold"))?,
        data: fields.field("data")?.to_datum(),
        database: DatabaseId(fields.uuid("database")?),
        declared: fields.find("declared").map(read_declared).transpose()?,
        // Missing in data directories from before expiry was supported.
        expiry: match fields.find("expiry") {
            None | Some(DatumRef::Null) => None,
            Some(expiry) => Some(read_expiry(&Fields::of(expiry))?),
        },
        id: TableId(fields.uuid("id")?),
        indexes: fields.items("indexes")?.map(|item| read_index(&Fields::of(item))).collect::<Result<_>>()?,
        // Only present if it is set.
        long_keys: fields.find("long_keys").is_some_and(|long_keys| long_keys.as_bool() == Some(true)),
        name: fields.text("name")?,
        primary_key: fields.text("primary_key")?,
        proposal: fields.find("proposal").map(Proposal::read).transpose()?,
        // Only present if there are any.
        rollups: match fields.find("rollups") {
            None => Vec::new(),
            Some(_) => {
                fields.items("rollups")?.map(|item| read_rollup(&Fields::of(item))).collect::<Result<_>>()?
            }
        },
        file_indexes: match fields.find("files") {
            None => Vec::new(),
            Some(_) => fields.items("files")?.map(HiddenIndex::read).collect::<Result<_>>()?,
        },
        rules: match fields.find("rules") {
            None => None,
            Some(rules) => Some(TableRules::read(rules, &fields.text("primary_key")?)?),
        },
        shards: fields.items("shards")?.map(|item| read_shard(&Fields::of(item))).collect::<Result<_>>()?,
        write_acks: if fields.bool("single_ack")? { WriteAcks::Single } else { WriteAcks::Majority },
        durability: if fields.bool("soft")? { Durability::Soft } else { Durability::Hard },
        tree: TreeId(fields.whole("tree")?),
        graphql: None,
        sync: fields.find("sync").map(SyncSettings::read).transpose()?.unwrap_or_default(),
        timers: fields.find("timers").map(Timers::read).transpose()?.unwrap_or_default(),
        is_tiered: fields.find("tiered").is_some(),
        partitioning: fields
            .find("partitioning")
            .map(crate::Partitioning::read)
            .transpose()?
            .unwrap_or_default(),
        view: fields
            .find("view")
            .map(|view| ViewLayout::decode(&view.to_datum()).ok_or(CatalogError::Damaged("a view")))
            .transpose()?,
        dependents: match fields.find("views") {
            None => Vec::new(),
            Some(_) => {
                fields.items("views")?.map(|item| read_dependent(&Fields::of(item))).collect::<Result<_>>()?
            }
        },
        write_hook: match fields.field("write_hook")? {
            DatumRef::Null => None,
            hook => {
                let hook = Fields::of(hook);
                let function = write_hook_function(hook.binary("function")?);
                Some(WriteHookConfig { function, query: hook.text("query")? })
            }
        },
    })
}

fn read_declared(record: DatumRef<'_>) -> Result<Arc<DeclarationLayout>> {
    DeclarationLayout::decode(&record.to_datum()).map(Arc::new).ok_or(CatalogError::Damaged("declarations"))
}

/// Converts a write hook to the format in which RethinkDB stores and returns it. Earlier versions
/// of this server stored it as an index function, with another prefix, four version bytes after it,
/// and two flags at the end.
fn write_hook_function(stored: Bytes) -> Bytes {
    const INDEX_PREFIX: &[u8] = b"$reql_index_function$";
    const HOOK_PREFIX: &[u8] = b"$reql_write_hook_function$";
    let inner = stored.strip_prefix(INDEX_PREFIX).and_then(|rest| rest.get(4..rest.len().checked_sub(2)?));
    inner.map_or_else(|| stored.clone(), |inner| [HOOK_PREFIX, inner].concat().into())
}

pub(crate) fn read_index(fields: &Fields<'_>) -> Result<(Text, Arc<Index>)> {
    let (function, geo, id) = (fields.binary("function")?, fields.bool("geo")?, fields.uuid("id")?);
    // Only present for named kinds.
    let named = fields.find("kind").and_then(|kind| kind.as_str());
    let flags = IndexFlags {
        multi: fields.bool("multi")?,
        geo,
        // Missing in data directories from before unique indexes were supported.
        unique: fields.find("unique").is_some_and(|unique| unique.as_bool() == Some(true)),
    };
    let kind = match named {
        Some(name) => Some(IndexKind::Named(name.into())),
        None => flags.kind(),
    };
    let index = Index {
        function,
        id: IndexId(id),
        kind: kind.ok_or(CatalogError::Damaged("the kind of an index"))?,
        name: fields.text("name")?,
        query: fields.text("query")?,
        ready: fields.bool("ready")?,
        tree: TreeId(fields.whole("tree")?),
    };
    Ok((index.name.clone(), Arc::new(index)))
}

fn read_expiry(fields: &Fields<'_>) -> Result<Expiry> {
    let field = fields.text("field")?;
    Ok(Expiry {
        id: IndexId(fields.uuid("id")?),
        ready: fields.bool("ready")?,
        ttl: TimeToLive {
            field,
            seconds: match fields.field("seconds")? {
                DatumRef::Null => None,
                _ => Some(fields.number("seconds")?),
            },
        },
        tree: TreeId(fields.whole("tree")?),
    })
}

fn read_rollup(fields: &Fields<'_>) -> Result<Rollup> {
    let (rule, setup) =
        RollupSetup::decode(&fields.field("rule")?.to_datum()).ok_or(CatalogError::Damaged("a rollup"))?;
    Ok(Rollup {
        id: IndexId(fields.uuid("id")?),
        ready: fields.bool("ready")?,
        rule,
        setup,
        // Missing until the target exists, and in records of earlier versions.
        target: fields.find("target").map(|_| fields.uuid("target").map(TableId)).transpose()?,
        tree: TreeId(fields.whole("tree")?),
    })
}

fn read_dependent(fields: &Fields<'_>) -> Result<DependentView> {
    Ok(DependentView {
        rule: ViewRule { into: fields.text("into")?, query: fields.text("query")? },
        is_source: fields.bool("is_source")?,
        notes: TreeId(fields.whole("notes")?),
        target: TableId(fields.uuid("target")?),
    })
}

pub(crate) fn read_shard(fields: &Fields<'_>) -> Result<ShardConfig> {
    let servers = |name: &'static str| -> Result<Vec<ServerId>> {
        let ids = fields.items(name)?.map(|id| read_uuid(id).map(ServerId));
        ids.collect::<Option<_>>().ok_or(CatalogError::Damaged(name))
    };
    Ok(ShardConfig {
        nonvoting: servers("nonvoting")?,
        primary: ServerId(fields.uuid("primary")?),
        replicas: servers("replicas")?,
        request: fields.find("request").map(crate::Replicas::read).transpose()?.map(Arc::new),
    })
}

pub(crate) fn read_user(fields: &Fields<'_>) -> Result<User> {
    let mut grants = Grants { global: Permissions::read(fields.field("global")?), ..Grants::default() };
    for item in fields.items("databases")? {
        let grant = Fields::of(item);
        let database = DatabaseId(grant.uuid("database")?);
        grants.databases.insert(database, Permissions::read(grant.field("permissions")?));
    }
    for item in fields.items("tables")? {
        let grant = Fields::of(item);
        let key = (DatabaseId(grant.uuid("database")?), TableId(grant.uuid("table")?));
        grants.tables.insert(key, Permissions::read(grant.field("permissions")?));
    }
    let credentials = ScramCredentials {
        salt: fields.exact("salt")?,
        iterations: u32::try_from(fields.whole("iterations")?)
            .map_err(|_| CatalogError::Damaged("iterations"))?,
        stored_key: fields.exact("stored_key")?,
        server_key: fields.exact("server_key")?,
        prepared: fields.find("prepared").map(read_keys).transpose()?.map(Box::new),
    };
    let role = fields
        .find("role")
        .map(|role| role.as_str().and_then(Role::parse).ok_or(CatalogError::Damaged("a role")))
        .transpose()?;
    let has_password = fields.bool("has_password")?;
    let deleted_at_ms = fields.find("deleted_at_ms").map(|_| fields.whole("deleted_at_ms")).transpose()?;
    let profile = UserProfile::read(fields)?;
    Ok(User { name: fields.text("name")?, credentials, has_password, grants, role, deleted_at_ms, profile })
}

fn read_keys(record: DatumRef<'_>) -> Result<ScramKeys> {
    let fields = Fields::of(record);
    Ok(ScramKeys::new(fields.exact("stored_key")?, fields.exact("server_key")?))
}

pub(crate) fn put(batch: &mut Batch, key: impl AsRef<[u8]>, record: &Datum) {
    batch.put(METADATA_TREE, key, packed::encode(record));
}

fn id_key(kind: u8, id: u128) -> [u8; 17] {
    let mut key = [kind; 17];
    key[1..].copy_from_slice(&id.to_be_bytes());
    key
}

fn user_key(name: &str) -> Vec<u8> {
    let mut key = vec![USER];
    key.extend_from_slice(name.as_bytes());
    key
}

pub(crate) fn whole(number: u64) -> Datum {
    Datum::Number(number as f64)
}

pub(crate) fn uuid(id: u128) -> Datum {
    binary(&id.to_be_bytes())
}

fn binary(bytes: &[u8]) -> Datum {
    Datum::Binary(Bytes::copy_from_slice(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The record of an index in data directories of format version 1.
    fn first_record(multi: bool, geo: bool, unique: Option<bool>) -> Datum {
        let unique = unique.map(|unique| ("unique", Datum::Bool(unique)));
        let fields = [
            ("id", uuid(7)),
            ("name", Datum::from("i")),
            ("tree", whole(20)),
            ("multi", Datum::Bool(multi)),
            ("geo", Datum::Bool(geo)),
            ("function", binary(b"f")),
            ("query", Datum::from("q")),
            ("ready", Datum::Bool(true)),
        ];
        Datum::object(fields.into_iter().chain(unique))
    }

    #[test]
    fn the_kinds_of_earlier_indexes_are_read_and_stored_unchanged() {
        let read = |record: &Datum| read_index(&Fields::of(record.view())).unwrap().1;
        for (multi, geo, unique, kind) in [
            (false, false, false, IndexKind::PLAIN),
            (true, false, true, IndexKind::Ordered { multi: true, unique: true }),
            (true, true, false, IndexKind::Geo { multi: true }),
        ] {
            let record = first_record(multi, geo, Some(unique));
            let index = read(&record);
            assert_eq!((&index.kind, index.function.as_ref()), (&kind, b"f".as_slice()));
            assert_eq!(packed::encode(&index_record(&index)), packed::encode(&record));
        }
        assert_eq!(
            read(&first_record(true, false, None)).kind,
            IndexKind::Ordered { multi: true, unique: false }
        );
        let words = Index {
            kind: IndexKind::Named("words".into()),
            ..(*read(&first_record(false, false, None))).clone()
        };
        assert_eq!(*read(&index_record(&words)), words);
        assert!(read_index(&Fields::of(first_record(false, true, Some(true)).view())).is_err());
    }

    #[test]
    fn hooks_of_earlier_versions_are_read_as_hooks() {
        let read = |stored: &'static [u8]| write_hook_function(Bytes::from_static(stored));
        assert_eq!(
            read(b"$reql_index_function$\x09\x07\x07\x07body\0\0"),
            &b"$reql_write_hook_function$body"[..]
        );
        for other in [&b"$reql_write_hook_function$body"[..], b"$reql_index_function$", b"anything"] {
            assert_eq!(read(other), other);
        }
    }
}

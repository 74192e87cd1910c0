//! The catalog of one statement.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};

use photondb_sql_plan::Table;
use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::objects::{Objects, Part, Relation};
use crate::oids::{self, OidAllocator};
use crate::source::{Owners, Source};
use crate::{functions, tables};

pub(crate) const PG_CATALOG: &str = "pg_catalog";
pub(crate) const INFORMATION_SCHEMA: &str = "information_schema";
pub(crate) const PUBLIC: &str = "public";
pub(crate) const OWNER: &str = "admin";

/// Computes system tables and functions. It keeps what it has read from its source, so each statement needs its own.
#[derive(Default)]
pub struct Catalog {
    databases: OnceLock<Box<Directory>>,
    schemas: OnceLock<Box<Directory>>,
    roles: OnceLock<Box<Directory>>,
    superusers: OnceLock<BTreeSet<String>>,
    owners: OnceLock<Box<Owners>>,
    objects: OnceLock<Result<Box<Objects>>>,
    /// The same without inferred columns, which is quicker.
    declared_objects: OnceLock<Result<Box<Objects>>>,
    /// The names of the schemas besides `public`, by those of their databases.
    schema_names: OnceLock<BTreeMap<String, String>>,
}

impl Catalog {
    /// All rows of a table that [`system_table`](crate::system_table) has returned.
    pub fn rows(&self, source: &dyn Source, table: &Table) -> Result<Vec<Vec<Value>>> {
        tables::rows(Context { catalog: self, source }, table)
    }

    /// The table and the position of the column that the sequence with an OID numbers.
    pub fn sequence(&self, source: &dyn Source, oid: u32) -> Result<(Arc<Table>, usize)> {
        match (Context { catalog: self, source }).declared_objects()?.relation(oid) {
            Some(Relation { table, part: Part::Sequence(position), .. }) => {
                Ok((Arc::clone(table), *position))
            }
            Some(other) => {
                Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{}\" is not a sequence", other.name)))
            }
            None => Err(Error::new(SqlState::UNDEFINED_TABLE, format!("no relation has the OID {oid}"))),
        }
    }

    /// Runs a system function, or converts a name to an OID (`regclassin`) or back (`regclassout`).
    pub fn call(&self, source: &dyn Source, name: &str, arguments: &[Value]) -> Result<Value> {
        functions::call(Context { catalog: self, source }, name, arguments)
    }
}

/// Names with their OIDs.
#[derive(Default)]
pub(crate) struct Directory {
    oids: BTreeMap<String, u32>,
    names: HashMap<u32, String>,
}

impl Directory {
    fn new(fixed: &[(&str, u32)], mut others: Vec<String>) -> Box<Self> {
        let mut oids: BTreeMap<_, _> = fixed.iter().map(|(name, oid)| ((*name).to_owned(), *oid)).collect();
        let mut allocator = OidAllocator::default();
        others.sort_unstable();
        for name in others {
            oids.entry(name).or_insert_with_key(|name| allocator.derive(0, name));
        }
        let names = oids.iter().map(|(name, oid)| (*oid, name.clone())).collect();
        Box::new(Self { oids, names })
    }

    pub(crate) fn oid(&self, name: &str) -> Option<u32> {
        self.oids.get(name).copied()
    }

    pub(crate) fn name(&self, oid: u32) -> Option<&str> {
        self.names.get(&oid).map(String::as_str)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, u32)> {
        self.oids.iter().map(|(name, oid)| (name.as_str(), *oid))
    }
}

/// A catalog with its source.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    catalog: &'a Catalog,
    pub(crate) source: &'a dyn Source,
}

impl<'a> Context<'a> {
    pub(crate) fn databases(self) -> &'a Directory {
        let read = || Directory::new(&[], [self.source.databases(), vec![self.source.database()]].concat());
        self.catalog.databases.get_or_init(read)
    }

    pub(crate) fn schemas(self) -> &'a Directory {
        self.catalog.schemas.get_or_init(|| {
            let fixed = [
                (PG_CATALOG, oids::CATALOG_SCHEMA),
                (INFORMATION_SCHEMA, oids::INFORMATION_SCHEMA),
                (PUBLIC, oids::PUBLIC_SCHEMA),
            ];
            let others = self.schema_names().values().cloned();
            Directory::new(&fixed, others.chain(self.source.temporary_schema().map(str::to_owned)).collect())
        })
    }

    fn schema_names(self) -> &'a BTreeMap<String, String> {
        let read = || self.source.schemas().into_iter().map(|(name, database)| (database, name)).collect();
        self.catalog.schema_names.get_or_init(read)
    }

    /// The name of the schema that a database is.
    pub(crate) fn schema_of<'b>(self, database: &'b str) -> &'b str
    where
        'a: 'b,
    {
        if database == self.source.database() {
            PUBLIC
        } else {
            self.schema_names().get(database).map_or(database, String::as_str)
        }
    }

    /// The name of the database that a schema is.
    pub(crate) fn database_of(self, schema: &str) -> String {
        let found = self.schema_names().iter().find(|(_, name)| *name == schema);
        if schema == PUBLIC {
            self.source.database()
        } else {
            found.map_or(schema, |(database, _)| database).to_owned()
        }
    }

    pub(crate) fn roles(self) -> &'a Directory {
        let names = || self.source.roles().into_iter().map(|role| role.name).collect();
        self.catalog.roles.get_or_init(|| Directory::new(&[(OWNER, oids::OWNER)], names()))
    }

    fn owners(self) -> &'a Owners {
        self.catalog.owners.get_or_init(|| Box::new(self.source.owners()))
    }

    /// The owner of the table with an id, and of its indexes and sequences.
    pub(crate) fn table_owner(self, id: u128) -> &'a str {
        self.owners().tables.get(&id).map_or(OWNER, String::as_str)
    }

    pub(crate) fn database_owner(self, name: &str) -> &'a str {
        self.owners().databases.get(name).map_or(OWNER, String::as_str)
    }

    pub(crate) fn schema_owner(self, name: &str) -> &'a str {
        self.database_owner(&self.database_of(name))
    }

    /// The OID of an owner. Clients join objects with their owners, so one whom the user cannot see counts as `admin`.
    pub(crate) fn owner_oid(self, name: &str) -> u32 {
        if name == OWNER { oids::OWNER } else { self.roles().oid(name).unwrap_or(oids::OWNER) }
    }

    pub(crate) fn is_superuser(self, user: &str) -> bool {
        let read = || {
            self.source.roles().into_iter().filter(|role| role.is_superuser).map(|role| role.name).collect()
        };
        user == OWNER || self.catalog.superusers.get_or_init(read).contains(user)
    }

    pub(crate) fn objects(self) -> Result<&'a Objects> {
        self.catalog
            .objects
            .get_or_init(|| Objects::read(self, true).map(Box::new))
            .as_deref()
            .map_err(Clone::clone)
    }

    /// The objects for questions that no inferred column concerns.
    pub(crate) fn declared_objects(self) -> Result<&'a Objects> {
        self.catalog
            .declared_objects
            .get_or_init(|| Objects::read(self, false).map(Box::new))
            .as_deref()
            .map_err(Clone::clone)
    }

    /// The OID of a schema, which also has the name of its database.
    pub(crate) fn schema_oid(self, name: &str) -> Option<u32> {
        if name == "pg_temp" {
            return self.temporary_schema();
        }
        self.schemas().oid(name).or_else(|| self.schemas().oid(self.schema_of(name)))
    }

    pub(crate) fn temporary_schema(self) -> Option<u32> {
        self.schemas().oid(self.source.temporary_schema()?)
    }

    /// The OIDs of the schemas of the search path. The temporary one is implicit, and so is `pg_catalog` unless it is named.
    pub(crate) fn search_path(self, with_implicit: bool) -> Vec<u32> {
        let mut path = Vec::new();
        for oid in
            self.source.search_path().iter().filter_map(|database| self.schema_oid(self.schema_of(database)))
        {
            if !path.contains(&oid) && (with_implicit || Some(oid) != self.temporary_schema()) {
                path.push(oid);
            }
        }
        if with_implicit && !path.contains(&oids::CATALOG_SCHEMA) {
            let position = path.iter().take_while(|oid| Some(**oid) == self.temporary_schema()).count();
            path.insert(position, oids::CATALOG_SCHEMA);
        }
        path
    }
}

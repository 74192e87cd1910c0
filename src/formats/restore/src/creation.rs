//! Creating databases and tables, with the settings that must precede their documents.

use std::collections::BTreeSet;

use photondb_client::Term;
use photondb_datum::Datum;

use crate::databases::{create_database, set_kinds};
use crate::description::{DATABASE_KINDS, EXACT_TIMES, declared_columns};
use crate::expiry::always_expires;
use crate::report::Severity;
use crate::restorer::{Destination, Restorer};
use crate::server::{Cause, configure, items};
use crate::target::{Target, UNFINISHED, names};

impl<D: Destination> Restorer<'_, D> {
    pub(crate) fn create_all(&mut self, targets: &[Target]) -> Result<(), D::Error> {
        let mut prepared = BTreeSet::new();
        for target in targets.iter().filter(|target| target.is_new()) {
            let name = self.label(target);
            let created = match target.existed {
                true => Ok(true),
                false => self.prepare(target, &mut prepared).and_then(|()| self.create_or_adopt(target)),
            };
            // Without its denials, a table gets no documents.
            let closed = created.and_then(|is_marked| self.deny(target, false).map(|()| is_marked));
            match closed {
                Ok(is_marked) => {
                    self.marked.extend(is_marked.then_some(name));
                }
                Err(error) if self.options.needs_all_tables || D::cause(&error) == Cause::Fatal => {
                    return Err(error);
                }
                Err(error) => {
                    self.report.add(Severity::Failure, format!("table {name}: {error}"));
                    self.abandoned.insert(name);
                }
            }
        }
        Ok(())
    }

    /// Creates a database if it is missing, and notes if it has no tables.
    fn prepare(&mut self, target: &Target, prepared: &mut BTreeSet<String>) -> Result<(), D::Error> {
        let database = target.name.database.as_str();
        if prepared.contains(database) {
            return Ok(());
        }
        if create_database(self.destination, database)? || self.options.final_database.is_some() {
            if let Some(original) = target.original() {
                self.created_databases.insert(self.label(target).database, original.database);
            }
            let restored = self.restore_kinds(target);
            self.keep(target, "the kind of the database", restored)?;
        }
        if names(self.destination, &Term::db(database).table_list())?.is_empty() {
            self.new_databases.insert(database.to_owned());
        }
        prepared.insert(database.to_owned());
        Ok(())
    }

    /// Makes a new database what the saved one was to SQL. A copy of a schema gets the name of the copy.
    fn restore_kinds(&mut self, target: &Target) -> Result<(), D::Error> {
        let name = self.label(target).database;
        let is_copy = target.description.as_ref().is_some_and(|saved| saved.database != name);
        let kinds = items(target.saved(DATABASE_KINDS));
        set_kinds(self.destination, &target.name.database, kinds, is_copy.then_some(name))
    }

    /// Like [`Restorer::create`], but takes over a table that the server has created since the restore began.
    fn create_or_adopt(&mut self, target: &Target) -> Result<bool, D::Error> {
        let error = match self.create(target) {
            Err(error) if target.is_set_up_by_server() && D::cause(&error) == Cause::Other => error,
            created => return created,
        };
        if !target.name.exists(self.destination)? {
            return Err(error);
        }

        let mark = Datum::object([(UNFINISHED, Datum::Bool(true))]);
        configure(self.destination, &target.term(), &Datum::object([("data", mark)]))?;
        Ok(true)
    }

    /// Returns whether the table is marked as unfinished.
    fn create(&mut self, target: &Target) -> Result<bool, D::Error> {
        let mut options = match target.columns.is_empty() {
            true => former_timestamp_columns(target),
            false => target.columns.table_options(),
        };
        add_file_columns(target, &mut options);
        options.push(("primary_key", target.primary_key.as_str().into()));

        // Only a table of SQL can have such a name. Its real settings follow.
        if photondb_catalog::check_name(photondb_catalog::NameKind::Table, &target.name.table).is_err() {
            options.push(("sql", Datum::object([("infers_columns", Datum::Null)])));
        }

        // The other declarations follow later, but this one decides where the table is.
        if target.description.as_ref().is_some_and(|saved| saved.is_in_memory()) {
            options.extend(target.saved("table_type").map(|table_type| ("table_type", table_type)));
        }

        let partition = target.saved_config("partition");
        let saved_shards =
            partition.as_ref().and_then(|_| items(target.saved_config("shards")).len().try_into().ok());
        options.extend(partition.map(|by| ("partition", by)));
        let counts = [("shards", self.options.shards.or(saved_shards)), ("replicas", self.options.replicas)];
        options.extend(
            counts.into_iter().filter_map(|(name, count)| Some((name, Datum::Number(count?.into())))),
        );
        options.extend(target.saved_config("durability").map(|durability| ("durability", durability)));
        options.extend(target.saved("long_keys").map(|long_keys| ("long_keys", long_keys)));
        if always_expires(target.saved("table_type")) {
            options.extend(target.saved("ttl").map(|ttl| ("ttl", ttl)));
        }
        let create = Term::db(&target.name.database).table_create(target.name.table.as_str());
        let create = options.iter().fold(create, |create, (name, value)| create.option(name, value));
        let mut is_marked = target.description.is_some();
        if is_marked {
            match self
                .destination
                .run(&create.option("data", Datum::object([(UNFINISHED, Datum::Bool(true))])))
            {
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                // RethinkDB and earlier versions lack the option. Other errors recur.
                created => is_marked = created.is_ok(),
            }
        }
        if !is_marked {
            self.destination.run(&create)?;
        }
        if let Some(sql) = &target.sql_settings {
            configure(self.destination, &target.term(), &Datum::object([("sql", sql.clone())]))?;
        }
        if saved_shards.is_some() && self.options.shards.or(self.options.replicas).is_none() {
            self.place_partitions(target)?;
        }
        Ok(is_marked)
    }
}

/// A field with values cannot become a column of files later.
fn add_file_columns(target: &Target, options: &mut Vec<(&'static str, Datum)>) {
    let mut columns = target.description.as_ref().map(crate::files::columns).unwrap_or_default();
    if columns.is_empty() {
        return;
    }
    if let Some(position) = options.iter().position(|(name, _)| *name == "columns") {
        let others = items(Some(options.remove(position).1));
        columns.retain(|column| others.iter().all(|other| other.get("name") != column.get("name")));
        columns.extend(others);
    }
    options.push(("columns", Datum::array(columns)));
}

/// The options that convert the timestamps of earlier versions' dumps. Those with microseconds are strings, and keys with
/// one are left out.
fn former_timestamp_columns(target: &Target) -> Vec<(&'static str, Datum)> {
    let Some(saved) = target.description.as_ref().filter(|saved| saved.field(EXACT_TIMES).is_none()) else {
        return Vec::new();
    };
    let declared = declared_columns(saved);
    let is_timestamp = |name: &Datum| {
        name.as_str().and_then(|name| declared.get(name)).is_some_and(|column| column.has_timestamps())
    };
    let bare = |column: Datum| {
        Some(Datum::object([
            ("name", column.get("name").filter(is_timestamp)?),
            ("type", column.get("type")?),
        ]))
    };
    let columns: Vec<_> = items(saved.field("columns")).into_iter().filter_map(bare).collect();
    if columns.is_empty() {
        return Vec::new();
    }
    let key = saved.field("key_columns").filter(|key| items(Some(key.clone())).iter().any(is_timestamp));
    [("columns", Datum::array(columns))].into_iter().chain(key.map(|key| ("key_columns", key))).collect()
}

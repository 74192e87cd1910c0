//! Creates, renames and drops the databases and tables of the destination, and knows which of them are copies.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::AUTH_DATABASE;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{Denials, EmptyDatabase, RestoreOptions, TableName, Target, UNFINISHED};

use super::MigrateArguments;
use super::catalog::{Catalog, Table, config_of, mark};
use super::definitions::Pair;
use super::difference::{Action, Difference, Failures, Remedy};
use super::documents::{BulkCopy, Documents};
use super::endpoint::{ANSWER_TIMEOUT, Servers, unless_fatal};
use super::portability::{self, RETHINKDB_SETTINGS};
use super::users::Users;
use crate::admin::schema::rename_table;
use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::destination::{self, Incomplete};
use crate::transfer::dump::Chosen;
use crate::transfer::table_choice::TableChoice;

/// One remedy may wait for another, such as dropping a table for the removal of a foreign key.
const PASSES_MAX: u32 = 2;

/// The definitions of both servers.
pub(super) struct Schema<'a> {
    arguments: &'a MigrateArguments,
    choices: Vec<TableChoice>,
    pub(super) source: Catalog,
    pub(super) destination: Catalog,
    pub(super) users: Users,
    /// What still differed after the last update.
    pub(super) differences: Vec<String>,
    /// The tables of the destination that are copies, with what this run may do to each.
    copies: BTreeMap<TableName, Action>,
    /// The databases that go with their last copy, if the source no longer has them.
    copied_databases: BTreeSet<String>,
    /// The copies that have had their bulk copy.
    loaded: BTreeSet<TableName>,
}

impl<'a> Schema<'a> {
    /// Reads both servers, and decides which tables are copies. Writes nothing.
    pub(super) fn read(arguments: &'a MigrateArguments, servers: &mut Servers) -> Result<Self, CommandError> {
        let choices = arguments.choices()?;
        if !choices.is_empty() || !(arguments.expects_copy() || arguments.follow || arguments.check) {
            // This refuses a mistyped name, and a first copy of nothing.
            Chosen::find(&mut servers.source.session, &choices, "--import", &Denials::default())?;
        }
        let source = read_source(servers, &choices)?;
        let destination = Catalog::read(&mut servers.destination.session, &choices)?;

        let mut copies = BTreeMap::new();
        for (name, table) in &destination.tables {
            // A run may have been killed between creating and marking a table, which then has nothing to lose.
            let is_marked = table.is_copy_from(&servers.source.identity)
                || source.has(name)
                    && table.description.documents_estimate() == Some(0)
                    && photondb_restore::is_unfinished(&mut servers.destination.session, name)?;
            // RethinkDB has no place for the mark, and `--verify` is also used on restored dumps.
            let may_be_unmarked_copy = (servers.destination.is_rethinkdb() || arguments.verify)
                && arguments.expects_copy()
                && source.databases.contains(&name.database);
            if is_marked && arguments.follow && arguments.expects_copy() {
                copies.insert(name.clone(), Action::Mirror);
            } else if is_marked || may_be_unmarked_copy || source.has(name) {
                copies.insert(name.clone(), arguments.action());
            }
        }
        let mirrored = copies.iter().filter(|(_, action)| **action == Action::Mirror);
        let copied_databases = mirrored.map(|(name, _)| name.database.clone()).collect();

        Ok(Self {
            arguments,
            choices,
            source,
            destination,
            users: Users::default(),
            differences: Vec::new(),
            copies,
            copied_databases,
            loaded: BTreeSet::new(),
        })
    }

    /// Fails if tables exist that this run must not write.
    pub(super) fn check_existing_tables(&self, servers: &mut Servers) -> Result<(), CommandError> {
        // A mirrored table is replaced as a whole, so nothing is mixed. But a server's own credentials are protected.
        let would_lose_credentials = self.pairs().any(|pair| {
            pair.name.database == AUTH_DATABASE && !pair.copy.is_copy_from(&servers.source.identity)
        });
        let is_checked = |name: &&TableName| would_lose_credentials || self.allowed(name) != Action::Mirror;
        let names = self.source.tables.keys().filter(is_checked);
        let mut targets: Vec<Target> = names.map(|name| self.target(name, servers)).collect();

        let session = &mut servers.destination.session;
        photondb_restore::look(session, &mut targets)?;
        photondb_restore::check(session, &targets, self.arguments.expects_copy()).map_err(|error| {
            error.unfinished(
                "--resume continues an earlier run, and --delete makes existing tables like the source",
            )
        })
    }

    /// The tables and empty databases of the destination that are not known to come from the source.
    pub(super) fn unrelated(&self) -> impl Iterator<Item = String> {
        let tables = self
            .destination
            .tables
            .keys()
            .filter(|name| !self.copies.contains_key(name) && name.database != AUTH_DATABASE);
        let databases = self
            .destination
            .databases
            .difference(&self.source.all_databases)
            .filter(|name| self.destination.empty_databases.contains(*name));
        tables.map(|name| format!("table {name}")).chain(databases.map(|name| format!("database {name}")))
    }

    /// The copies of tables that the source no longer has.
    pub(super) fn orphans(&self) -> impl Iterator<Item = &TableName> {
        self.copies.keys().filter(|name| self.destination.has(name) && !self.source.has(name))
    }

    /// The tables whose documents can be compared.
    pub(super) fn pairs(&self) -> impl Iterator<Item = Pair<'_>> {
        self.source.tables.iter().filter_map(|(name, original)| {
            let copy = self.destination.tables.get(name)?;
            let is_copy = self.copies.contains_key(name) || self.arguments.verify;
            (is_copy && has_same_key(original, copy)).then(|| Pair {
                name,
                original,
                copy,
                allowed: self.allowed(name),
            })
        })
    }

    pub(super) fn indexes_at_both_ends(&self) -> u64 {
        let shared = |pair: Pair<'_>| {
            let present = pair.copy.indexes();
            pair.original.indexes().keys().filter(|index| present.contains_key(*index)).count() as u64
        };
        self.pairs().map(shared).sum()
    }

    fn allowed(&self, name: &TableName) -> Action {
        let allowed = self.copies.get(name).copied().unwrap_or(Action::Compare);

        // What a limited user cannot see at the source has not been deleted there.
        let is_partly_hidden = match self.source.tables.get(name) {
            Some(table) => !table.omissions.is_empty(),
            None => self.source.tables.values().any(|table| !table.omissions.is_empty()),
        };
        if is_partly_hidden { allowed.min(Action::Write) } else { allowed }
    }

    /// Reads both servers again, and makes the destination like the source as far as the run may.
    pub(super) fn update(&mut self, servers: &mut Servers) -> Result<(), CommandError> {
        let before = std::mem::replace(&mut self.source, read_source(servers, &self.choices)?);
        self.read_destination(servers)?;
        self.differences = self.source.gaps();

        let mut failures = Failures::default();
        if !self.arguments.verify {
            self.create_databases(servers)?;
            self.rename_tables(servers, &before)?;
            self.mend(servers, &mut failures, Self::table_differences)?;
            self.load_tables(servers)?;
            self.mend(servers, &mut failures, Self::all_differences)?;
            self.mark_copies(servers)?;
        }

        let remaining = self.all_differences(servers);
        self.differences.extend(remaining.into_iter().map(|difference| failures.explain(difference)));
        if servers.destination.is_rethinkdb() {
            self.differences
                .extend(portability::obstacles(&self.source, self.arguments.no_secondary_indexes));
        }
        self.differences.extend(self.users.update(self.arguments, servers, &self.source)?);
        Ok(())
    }

    fn read_destination(&mut self, servers: &mut Servers) -> Result<(), CommandError> {
        let now = Catalog::read(&mut servers.destination.session, &self.choices)?;
        let before = std::mem::replace(&mut self.destination, now);

        // The destination creates the table of a view or a rollup itself, and may be the first to do so.
        for (name, parent) in self.destination.derived() {
            if !before.has(&name) && self.copies.get(&parent) == Some(&Action::Mirror) {
                self.copies.insert(name, Action::Mirror);
            }
        }

        // Whatever gets such a name later is not ours.
        self.copies.retain(|name, _| self.destination.has(name) || self.source.has(name));
        self.loaded.retain(|name| self.destination.has(name));
        self.copied_databases.retain(|name| self.destination.all_databases.contains(name));
        Ok(())
    }

    fn mend(
        &mut self,
        servers: &mut Servers,
        failures: &mut Failures,
        compare: impl Fn(&Self, &Servers) -> Vec<Difference>,
    ) -> Result<(), CommandError> {
        for _ in 0..PASSES_MAX {
            let differences = compare(self, servers);
            if !failures.apply(&mut servers.destination.session, &differences)? {
                break;
            }
            self.read_destination(servers)?;
        }
        Ok(())
    }

    fn create_databases(&mut self, servers: &mut Servers) -> Result<(), CommandError> {
        self.copied_databases.extend(self.source.databases.iter().cloned());
        let mut empty_databases = Vec::new();
        for name in self.source.databases.difference(&self.destination.all_databases) {
            empty_databases.push(if servers.destination.is_rethinkdb() {
                EmptyDatabase::new(name, Datum::Null)
            } else {
                EmptyDatabase::describe(&mut servers.source.session, name, &Denials::default())?
            });
        }
        if empty_databases.is_empty() {
            return Ok(());
        }

        let options =
            RestoreOptions { empty_databases, pauses_expiry: Some(false), ..RestoreOptions::default() };
        let progress = Progress::start(0, true);
        let session = &mut servers.destination.session;
        let restored =
            destination::restore(session, &mut [], &options, None, &progress, |_, _| Ok(Incomplete::new()))?;
        self.differences.extend(restored.failures);
        self.read_destination(servers)
    }

    /// Spares renamed tables another copy. Where that is not possible, they count as dropped and created.
    fn rename_tables(&mut self, servers: &mut Servers, before: &Catalog) -> Result<(), CommandError> {
        let mut has_renamed = false;
        for (name, table) in self.source.tables.iter().filter(|(name, _)| !self.destination.has(name)) {
            let is_former = |(old, known): &(&TableName, &Table)| *old != name && known.id() == table.id();
            let Some((old, _)) = before.tables.iter().find(is_former) else { continue };
            if self.allowed(old) != Action::Mirror {
                continue;
            }

            // The answer may get lost, so the name is claimed first.
            self.copies.insert(name.clone(), Action::Mirror);
            if let Err(error) = rename_table(&mut servers.destination.session, old, name) {
                unless_fatal(error)?;
            } else if !servers.destination.is_rethinkdb() {
                mark(&mut servers.destination.session, name, &servers.source.identity)?;
            }
            has_renamed = true;
        }
        if has_renamed { self.read_destination(servers) } else { Ok(()) }
    }

    /// Creates the missing tables, and gives them and those of an interrupted run their documents.
    fn load_tables(&mut self, servers: &mut Servers) -> Result<(), CommandError> {
        let missing: Vec<TableName> =
            self.source.tables.keys().filter(|name| !self.destination.has(name)).cloned().collect();
        self.copies.extend(missing.iter().map(|name| (name.clone(), Action::Mirror)));
        let existing = self.pairs().map(|pair| pair.name).filter(|name| !self.loaded.contains(name));
        let names: BTreeSet<TableName> = existing.cloned().chain(missing).collect();
        if names.is_empty() {
            return Ok(());
        }

        let mut targets: Vec<Target> = names.iter().map(|name| self.target(name, servers)).collect();
        photondb_restore::look(&mut servers.destination.session, &mut targets)?;
        for target in targets.iter_mut().filter(|target| target.existed && !target.is_unfinished) {
            // The restorer compares the bytes of index functions, and would build those of RethinkDB again.
            target.description = None;
        }
        let failures = self.restore(servers, &mut targets)?;

        self.differences.extend(failures);
        self.loaded.extend(names);
        self.read_destination(servers)
    }

    /// Runs the restorer with the source's documents, and returns what the destination has refused.
    fn restore(&self, servers: &mut Servers, targets: &mut [Target]) -> Result<Vec<String>, CommandError> {
        // The restorer starts the views and rollups of the tables that it creates. Others begin with an empty table.
        let mut computed = self.source.derived();
        computed.retain(|_, parent| {
            !targets.iter().any(|target| target.name == *parent && target.description.is_some())
        });

        let estimates = targets
            .iter()
            .filter_map(|target| self.source.tables[&target.name].description.documents_estimate());
        let progress = Progress::start(estimates.sum(), self.arguments.tool.quiet);
        let can_mark = !servers.destination.is_rethinkdb();
        let texts = |target: &Target| {
            (target.name.clone(), servers.texts(&self.source.tables[&target.name].description))
        };
        let texts: BTreeMap<_, _> = targets.iter().map(texts).collect();
        let bulk = BulkCopy {
            arguments: self.arguments,
            progress: &progress,
            product: servers.destination.identity.product,
        };
        let load = |session: &mut Session, tables: &[photondb_restore::Load<'_>]| {
            session.set_timeout(Some(ANSWER_TIMEOUT))?;
            let names = || tables.iter().map(|table| &table.target.name);
            for name in names().filter(|name| can_mark && self.allowed(name) == Action::Mirror) {
                mark(session, name, &servers.source.identity)?;
            }
            for name in names()
                .filter(|name| !computed.contains_key(name) && self.source.tables[*name].stores_documents())
            {
                let documents =
                    Documents::of(name, &self.source.tables[name], texts.get(name).cloned().flatten());
                match bulk.run(&documents, &mut servers.source, session) {
                    Ok(written) => servers.documents_written += written,
                    // The comparison meets this error again, or copies the rest.
                    Err(error) => drop(unless_fatal(error)?),
                }
            }

            // Indexes are built next, which takes any time.
            session.set_timeout(None)?;
            Ok(Incomplete::new())
        };

        let options = self.arguments.placement.options(self.arguments.no_secondary_indexes);
        let restored =
            destination::restore(&mut servers.destination.session, targets, &options, None, &progress, load);
        progress.finish();
        servers.destination.session.set_timeout(Some(ANSWER_TIMEOUT))?;
        Ok(restored?.failures)
    }

    fn target(&self, name: &TableName, servers: &Servers) -> Target {
        let mut target = Target::described(name.clone(), Some(self.source.tables[name].description.clone()));
        if servers.destination.is_rethinkdb() {
            // The restorer would try options that RethinkDB lacks. The definitions follow as differences.
            target.description = None;
        } else if self.allowed(name) == Action::Mirror {
            target.description =
                Some(self.source.tables[name].marked_description(name, &servers.source.identity));
        }
        target
    }

    /// A copy loses its mark if the source changes the setting `data`.
    fn mark_copies(&self, servers: &mut Servers) -> Result<(), CommandError> {
        if servers.destination.is_rethinkdb() {
            return Ok(());
        }
        let source = &servers.source.identity;
        let mut unmarked =
            self.pairs().filter(|pair| pair.allowed == Action::Mirror && !pair.copy.is_copy_from(source));
        unmarked.try_for_each(|pair| mark(&mut servers.destination.session, pair.name, source))
    }

    /// The databases and tables that only one side has.
    fn table_differences(&self, servers: &Servers) -> Vec<Difference> {
        let orphan = |name: &TableName| {
            let text = format!("table {name} is only at the destination");
            Difference::removal(text, table_drop(name), self.allowed(name))
        };
        let mut differences: Vec<_> = self.orphans().map(orphan).collect();

        for (name, original) in &self.source.tables {
            let predicate = match (self.destination.tables.get(name), self.destination.unreadable.get(name)) {
                (None, None) => "is missing".to_owned(),
                (None, Some(reason)) => format!("cannot be read at the destination: {reason}"),
                (Some(_), _) if !self.copies.contains_key(name) && !self.arguments.verify => {
                    "already exists at the destination, and is not a copy".to_owned()
                }
                (Some(copy), _) => {
                    if !has_same_key(original, copy) {
                        let text = format!("table {name} has another primary key");
                        let remedy = drop_for_another_copy(name, servers);
                        differences.push(Difference::removal(text, remedy, self.allowed(name)));
                    }
                    continue;
                }
            };
            differences.push(Difference::without_remedy(format!("table {name} {predicate}")));
        }

        for name in self.source.databases.difference(&self.destination.all_databases) {
            differences.push(Difference::without_remedy(format!("database {name} is missing")));
        }
        for name in self.copied_databases.difference(&self.source.all_databases) {
            if self.destination.empty_databases.contains(name) {
                let remedy = Term::call(TermType::DbDrop, &[name.as_str().into()], &[]);
                differences.push(Difference::removal(
                    format!("database {name} is only at the destination"),
                    remedy,
                    Action::Mirror,
                ));
            }
        }
        differences
    }

    fn all_differences(&self, servers: &Servers) -> Vec<Difference> {
        let is_way_back = servers.destination.is_rethinkdb();
        let settings = |catalog: &Catalog, table: &Table| {
            let mut settings = catalog.settings(table);
            settings.retain(|name, _| {
                !servers.include_rethinkdb() || RETHINKDB_SETTINGS.contains(&name.as_str())
            });
            settings
        };

        let mut differences = self.table_differences(servers);
        for pair in self.pairs() {
            differences.extend(pair.copy.omissions.iter().cloned().map(Difference::without_remedy));
            if pair.original.omissions.is_empty() && pair.copy.omissions.is_empty() {
                if !is_way_back || portability::hook_obstacle(pair.original).is_none() {
                    differences.extend(pair.write_hook());
                }
                differences.extend(pair.settings(
                    &settings(&self.source, pair.original),
                    &settings(&self.destination, pair.copy),
                ));
                differences.extend(pair.identities());
            }
            if !self.arguments.no_secondary_indexes {
                let wanted = if is_way_back { pair.portable_indexes() } else { pair.original.indexes() };
                differences.extend(pair.indexes(&wanted));
            }
        }
        differences
    }
}

fn read_source(servers: &mut Servers, choices: &[TableChoice]) -> Result<Catalog, CommandError> {
    let mut catalog = Catalog::read(&mut servers.source.session, choices)?;
    if servers.destination.is_rethinkdb() {
        catalog.omit_credentials();
    }
    Ok(catalog)
}

fn has_same_key(original: &Table, copy: &Table) -> bool {
    original.description.primary_key == copy.description.primary_key
}

fn table_drop(name: &TableName) -> Term {
    Term::db(&name.database).table_drop(name.table.as_str())
}

/// The rules and definitions that read the table stay, and the server only lets them lose one that is being restored.
fn drop_for_another_copy(name: &TableName, servers: &Servers) -> Remedy {
    if servers.destination.is_rethinkdb() {
        return table_drop(name).into();
    }
    let unfinished = Datum::object([("data", Datum::object([(UNFINISHED, Datum::Bool(true))]))]);
    Remedy::Queries(vec![config_of(name).update(unfinished), table_drop(name)])
}

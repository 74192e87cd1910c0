//! The steps of a restore, in their order.

use std::collections::{BTreeMap, BTreeSet};

use photondb_catalog::DELETED_ROWS_SUFFIX;
use photondb_datum::{Datum, Object};

use crate::databases::EmptyDatabase;
use crate::denials::Denials;
use crate::derived::Derivations;
use crate::grants::{SavedGrants, read_grants};
use crate::plugins::{self, Installation};
use crate::report::{Report, Severity};
use crate::server::{Cause, Server};
use crate::target::{TableName, Target};

/// A server, together with the documents that it is to get.
pub trait Destination: Server {
    /// Writes the documents of some tables, without their write hooks. Returns the tables for which that has failed, each
    /// with the reason. It is called a second time for views that could not be started.
    fn load(&mut self, tables: &[Load<'_>]) -> Result<Vec<(TableName, String)>, Self::Error>;

    /// Learns which of the [`RestoreOptions::empty_databases`] were missing.
    fn created_databases(&mut self, _names: &[String]) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Follows the documents and their checks, and precedes views and rules. Renames the database if there is a
    /// [`RestoreOptions::final_database`].
    fn publish(&mut self, _targets: &[Target]) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Learns about a step that may take long.
    fn announce(&mut self, _step: &str) {}
}

/// A table that needs its documents.
pub struct Load<'a> {
    /// The table.
    pub target: &'a Target,
    /// Whether documents that it has are newer than the saved ones, whatever the user has chosen. A rollup writes
    /// them, or replacing them would change their `_updated`.
    pub keeps_existing: bool,
}

/// How tables are restored.
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// Number of shards of created tables.
    pub shards: Option<u32>,
    /// Number of replicas of created tables.
    pub replicas: Option<u32>,
    /// Whether secondary indexes are left out.
    pub omits_indexes: bool,
    /// Whether new tables get no `ttl`, so that documents stay which have expired since they were saved. By default, that
    /// holds for those with such documents, except for the server's own tables.
    pub pauses_expiry: Option<bool>,
    /// The grants that new tables and databases get again.
    pub grants: SavedGrants,
    /// Whether it is an error if a table cannot be created, or closed.
    pub needs_all_tables: bool,
    /// The name that the database of all tables gets once it has their documents.
    pub final_database: Option<String>,
    /// The user who restores, if denials may concern them.
    pub user: Option<String>,
    /// The sources of the plugins to install.
    pub plugins: Vec<Object>,
    /// The databases to create although no table needs them.
    pub empty_databases: Vec<EmptyDatabase>,
}

/// The state of a restore. Its sets have the names that [`Restorer::label`] gives.
pub(crate) struct Restorer<'a, D> {
    pub(crate) destination: &'a mut D,
    pub(crate) options: &'a RestoreOptions,
    pub(crate) report: Report,
    /// Those that the server had at the start.
    pub(crate) denials: Denials,
    /// The rows that `permissions` had at the start, if there are saved ones.
    pub(crate) present_grants: Vec<Datum>,
    /// The databases that this restore has created, each with its saved name.
    pub(crate) created_databases: BTreeMap<String, String>,
    /// The databases that had no tables at the start.
    pub(crate) new_databases: BTreeSet<String>,
    /// Those among them whose owners have been set.
    pub(crate) owned_databases: BTreeSet<String>,
    /// The plugins that have other code here.
    pub(crate) different_plugins: BTreeSet<String>,
    pub(crate) marked: BTreeSet<TableName>,
    /// The tables that are missing, or lack documents. They get no further steps.
    pub(crate) abandoned: BTreeSet<TableName>,
    /// The tables that lack a setting.
    pub(crate) imperfect: BTreeSet<TableName>,
    /// The tables that lack a setting because of the user's permissions.
    pub(crate) denied: BTreeSet<TableName>,
    /// The tables that lack a check of their writes. They get no rules.
    pub(crate) unsafe_to_open: BTreeSet<TableName>,
    /// The tables that lack a rollup. Their documents must not expire.
    pub(crate) uncounted: BTreeSet<TableName>,
}

/// Restores tables, after [`look`](crate::look). Only fails if it cannot go on.
pub fn restore<D: Destination>(
    destination: &mut D,
    targets: &mut [Target],
    options: &RestoreOptions,
) -> Result<Report, D::Error> {
    let derivations = Derivations::of(targets);
    derivations.check_views::<D>(targets)?;

    let mut restorer = Restorer::new(destination, options);
    restorer.install_plugins()?;
    if targets.iter().any(|target| target.description.is_some()) {
        restorer.denials = Denials::read(restorer.destination)?.unwrap_or_default();
    }
    if !options.grants.is_empty() {
        restorer.present_grants = read_grants(restorer.destination)?;
    }
    let created =
        EmptyDatabase::restore_all(restorer.destination, &options.empty_databases, &mut restorer.report)?;
    restorer.destination.created_databases(&created)?;
    restorer.created_databases.extend(created.into_iter().map(|name| (name.clone(), name)));
    restorer.create_all(targets)?;
    targets.iter().try_for_each(|target| restorer.pause_present_timers(target))?;
    let stored = (0..targets.len()).filter(|position| !derivations.is_computed(targets, *position));
    restorer.load(targets, &derivations, stored)?;
    if !options.omits_indexes {
        restorer.destination.announce("building indexes");
        restorer.each(targets, Restorer::create_indexes)?;
        restorer.each(targets, Restorer::wait_for_indexes)?;
    }
    restorer.each(targets, Restorer::declare)?;
    // They need the keys of other tables.
    restorer.each(targets, Restorer::set_foreign_keys)?;
    // Views and rules may name their database.
    restorer.destination.publish(targets)?;
    if let Some(database) = &options.final_database {
        restorer.new_databases.insert(database.clone());
        targets.iter_mut().for_each(|target| target.name.database.clone_from(database));
    }
    let plain = restorer.start_views(targets, &derivations)?;
    if !plain.is_empty() {
        restorer.load(targets, &derivations, plain.into_iter())?;
    }
    restorer.resume_rollups(targets, &derivations)?;
    restorer.each(targets, Restorer::open)?;
    restorer.set_database_grants(targets)?;
    Ok(restorer.report)
}

impl<'a, D: Destination> Restorer<'a, D> {
    fn new(destination: &'a mut D, options: &'a RestoreOptions) -> Self {
        Self {
            destination,
            options,
            report: Report::default(),
            denials: Denials::default(),
            present_grants: Vec::new(),
            created_databases: BTreeMap::new(),
            new_databases: BTreeSet::new(),
            owned_databases: BTreeSet::new(),
            different_plugins: BTreeSet::new(),
            marked: BTreeSet::new(),
            abandoned: BTreeSet::new(),
            imperfect: BTreeSet::new(),
            denied: BTreeSet::new(),
            unsafe_to_open: BTreeSet::new(),
            uncounted: BTreeSet::new(),
        }
    }

    /// The name that a table has in the end.
    pub(crate) fn label(&self, target: &Target) -> TableName {
        TableName::new(
            self.options.final_database.as_ref().unwrap_or(&target.name.database),
            &target.name.table,
        )
    }

    pub(crate) fn is_abandoned(&self, target: &Target) -> bool {
        self.abandoned.contains(&self.label(target))
    }

    /// Returns the result of setting something, or reports its error. Fails if no other step can follow.
    pub(crate) fn keep<T>(
        &mut self,
        target: &Target,
        what: &str,
        result: Result<T, D::Error>,
    ) -> Result<Option<T>, D::Error> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) if D::cause(&error) == Cause::Fatal => Err(error),
            Err(error) => {
                let name = self.label(target);
                self.report
                    .add(Severity::Failure, format!("{what} of table {name} could not be set: {error}"));
                self.denied.extend((D::cause(&error) == Cause::Denied).then(|| name.clone()));
                self.imperfect.insert(name);
                Ok(None)
            }
        }
    }

    fn each(
        &mut self,
        targets: &[Target],
        step: fn(&mut Self, &Target) -> Result<(), D::Error>,
    ) -> Result<(), D::Error> {
        for target in targets.iter().filter(|target| target.description.is_some()) {
            if !self.is_abandoned(target) {
                step(self, target)?;
            }
        }
        Ok(())
    }

    fn install_plugins(&mut self) -> Result<(), D::Error> {
        for source in &self.options.plugins {
            let label = plugins::label(source);
            let reason = match plugins::install(self.destination, source) {
                Ok(Installation::New | Installation::Present) => continue,
                Ok(Installation::Different) => {
                    self.different_plugins.insert(label.clone());
                    "the server has this version with other code or another manifest".to_owned()
                }
                Err(error) if D::cause(&error) == Cause::Fatal => return Err(error),
                Err(error) => error.to_string(),
            };
            self.report.add(Severity::Failure, format!("plugin {label} could not be installed: {reason}"));
        }
        Ok(())
    }

    fn load(
        &mut self,
        targets: &[Target],
        derivations: &Derivations,
        positions: impl Iterator<Item = usize>,
    ) -> Result<(), D::Error> {
        let load = |position: usize| {
            let target = &targets[position];
            let keeps_existing = derivations.has_rollup_into(position)
                || target.name.table.ends_with(DELETED_ROWS_SUFFIX)
                || target.is_unfinished && target.saved("table_type").is_some();
            Load { target, keeps_existing: target.existed && keeps_existing }
        };
        let loads: Vec<_> = positions.map(load).filter(|load| !self.is_abandoned(load.target)).collect();
        for (name, reason) in self.destination.load(&loads)? {
            self.report.add(Severity::Failure, format!("table {name} is incomplete: {reason}"));
            self.abandoned.insert(name);
        }
        Ok(())
    }
}

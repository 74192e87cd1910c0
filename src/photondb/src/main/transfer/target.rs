//! The tables that a restore, an import or a migration writes to.

use std::collections::BTreeSet;

use clap::Args;
use photondb_archive::TableDescription;
use photondb_catalog::AUTH_DATABASE;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_exec::ExactTimes;
use photondb_files::DeclaredColumns;
use photondb_reql::TermType;
use photondb_table::Declarations;

use crate::command_error::CommandError;
use crate::progress::Progress;
use crate::session::Session;
use crate::transfer::deleted_rows;
use crate::transfer::table_choice::TableName;

/// The default primary key.
pub const PRIMARY_KEY_DEFAULT: &str = "id";

/// Options for creating tables.
#[derive(Debug, Args)]
pub struct Placement {
    /// Number of shards of created tables
    #[arg(long, value_name = "NUM")]
    shards: Option<u32>,

    /// Number of replicas of created tables
    #[arg(long, value_name = "NUM")]
    replicas: Option<u32>,
}

impl Placement {
    /// Adds the options to a `tableCreate` term.
    pub fn apply(&self, create: Term) -> Term {
        let with = |create: Term, name: &str, count: Option<u32>| match count {
            Some(count) => create.option(name, count),
            None => create,
        };
        with(with(create, "shards", self.shards), "replicas", self.replicas)
    }
}

/// A table to write to.
pub struct Target {
    /// Its name.
    pub name: TableName,
    /// Its primary key, indexes and write hook, if known.
    pub description: Option<TableDescription>,
    /// The name of the primary key.
    pub primary_key: String,
    /// The term for the table.
    pub term: Term,
    /// Whether the table existed before.
    pub existed: bool,
    /// The columns whose types a new table has before its first document.
    pub columns: DeclaredColumns,
    /// The setting `sql` that it has from the start.
    pub sql_settings: Option<Datum>,
}

impl Target {
    /// Creates a target from a description.
    pub fn described(name: TableName, description: Option<TableDescription>) -> Self {
        let primary_key = description.as_ref().map_or(PRIMARY_KEY_DEFAULT, |known| &known.primary_key);
        Self {
            term: name.term(),
            primary_key: primary_key.to_owned(),
            name,
            description,
            existed: false,
            columns: DeclaredColumns::default(),
            sql_settings: None,
        }
    }
}

/// The columns that a table declares.
pub fn declared_columns(description: &TableDescription) -> DeclaredColumns {
    let info = description.settings(&["primary_key", "columns", "key_columns", "sql"]);
    info.as_ref().map(DeclaredColumns::from_info).unwrap_or_default()
}

/// How the timestamps of a table keep their microseconds, if it declares any.
pub fn exact_times(description: &TableDescription) -> Option<ExactTimes> {
    ExactTimes::from_info(&description.settings(&ExactTimes::SETTINGS)?)
}

/// Checks which of the tables exist.
pub fn look(session: &mut Session, targets: &mut [Target]) -> Result<(), CommandError> {
    let databases: BTreeSet<String> = session.databases()?.into_iter().collect();
    let mut existing = BTreeSet::new();
    let wanted: BTreeSet<&String> = targets.iter().map(|target| &target.name.database).collect();
    for database in wanted.into_iter().filter(|database| databases.contains(*database)) {
        let tables = session.names(&Term::db(database).table_list())?;
        existing.extend(tables.into_iter().map(|table| (database.clone(), table)));
    }
    for target in targets {
        target.existed = existing.contains(&(target.name.database.clone(), target.name.table.clone()))
            || deleted_rows::exists(session, &target.name)?;
    }
    Ok(())
}

/// Checks for problems before anything is written.
pub fn check(session: &mut Session, targets: &[Target], may_exist: bool) -> Result<(), CommandError> {
    let existing: Vec<&Target> = targets.iter().filter(|target| target.existed).collect();
    let has_credentials = |target: &Target| target.name.database == AUTH_DATABASE;
    if existing.iter().any(|target| has_credentials(target)) && !targets.iter().all(has_credentials) {
        return Err(CommandError::Refused(format!(
            "the server has credentials, and writing older ones into `{AUTH_DATABASE}` would bring back revoked keys, \
             sessions and accounts; choose the other databases with --import, or that one alone"
        )));
    }
    if !may_exist && !existing.is_empty() {
        let names: Vec<String> = existing.iter().map(|target| target.name.to_string()).collect();
        return Err(CommandError::Refused(format!(
            "these tables already exist: {}; --force writes into them and replaces documents with the same key",
            names.join(", ")
        )));
    }
    for target in existing {
        let info = session.run(&target.term.info())?;
        let primary_key = info.get("primary_key");
        if primary_key.as_ref().and_then(Datum::as_str) != Some(&target.primary_key) {
            return Err(CommandError::Refused(format!(
                "table {} already exists, but its primary key is not `{}`",
                target.name, target.primary_key
            )));
        }
    }
    Ok(())
}

/// Creates the missing databases and tables.
pub fn create(session: &mut Session, targets: &[Target], placement: &Placement) -> Result<(), CommandError> {
    let mut databases: BTreeSet<String> = session.databases()?.into_iter().collect();
    for target in targets.iter().filter(|target| !target.existed) {
        let database = &target.name.database;
        if databases.insert(database.clone()) {
            session.run(&Term::call(TermType::DbCreate, &[database.as_str().into()], &[]))?;
        }
        let create = Term::db(database).table_create(target.name.table.as_str());
        let mut create = placement.apply(create.option("primary_key", target.primary_key.as_str()));
        if let Some(time_to_live) = target.description.as_ref().and_then(TableDescription::time_to_live) {
            create = create.option("ttl", time_to_live);
        }
        if target.description.as_ref().is_some_and(TableDescription::has_long_keys) {
            create = create.option("long_keys", true);
        }
        let times = target.description.as_ref().and_then(exact_times);
        let options = match times {
            Some(times) if target.columns.is_empty() => times.options,
            _ => target.columns.table_options(),
        };
        for (name, value) in &options {
            create = create.option(name, value);
        }
        session.run(&create)?;
        if let Some(sql) = &target.sql_settings {
            configure(session, target, &Datum::object([("sql", sql.clone())]), "settings for SQL")?;
        }
    }
    Ok(())
}

/// Creates indexes, if requested, and write hooks after all documents were inserted. Earlier, the
/// hooks would process the documents a second time. Then declarations are set, and rules open the tables. Foreign keys
/// are last, because they need the keys of other tables. Returns the number of indexes.
///
/// Errors are reported at the end, because another run would not set the declarations and rules of existing tables.
pub fn finish(
    session: &mut Session,
    targets: &[Target],
    with_indexes: bool,
    progress: &Progress,
) -> Result<u64, CommandError> {
    let mut indexes = 0;
    let mut failures = Failures::default();
    if with_indexes {
        progress.set_message("building indexes");
        for target in targets {
            indexes += create_indexes(session, target, &mut failures)?;
        }
        for target in targets {
            // Waiting for all at once would end at a failed one, before those that foreign keys need are ready.
            for index in
                session.names(&Term::call(TermType::IndexList, std::slice::from_ref(&target.term), &[]))?
            {
                let wait = Term::call(TermType::IndexWait, &[target.term.clone(), index.into()], &[]);
                failures.keep(session.run(&wait))?;
            }
        }
    }
    for target in targets {
        let has_hook = failures.keep(set_write_hook(session, target))?;
        let declared =
            set_declarations(session, target, &Declarations::OWN_SETTINGS, "declarations", progress);
        // Rules must not open a table whose writes are unchecked.
        if failures.keep(declared)? && has_hook {
            failures.keep(set_rules(session, target))?;
        }
    }
    for target in targets.iter().filter(|target| !target.existed) {
        failures.keep(set_flush_policy(session, target, progress))?;
    }
    for target in targets {
        failures.keep(set_declarations(session, target, &["foreign_keys"], "foreign keys", progress))?;
    }
    if failures.0.is_empty() { Ok(indexes) } else { Err(CommandError::Refused(failures.0.join("\n"))) }
}

/// The messages of the steps that have failed.
#[derive(Default)]
struct Failures(Vec<String>);

impl Failures {
    /// Returns whether a step has succeeded. Fails if no other one can follow.
    fn keep<T>(&mut self, result: Result<T, CommandError>) -> Result<bool, CommandError> {
        match result {
            Ok(_) => Ok(true),
            Err(error) if error.is_fatal() => Err(error),
            Err(error) => {
                self.0.push(error.to_string());
                Ok(false)
            }
        }
    }
}

/// Starts building the indexes of a table. Existing indexes with the same definition are kept.
/// Returns the number of indexes in the description.
fn create_indexes(
    session: &mut Session,
    target: &Target,
    failures: &mut Failures,
) -> Result<u64, CommandError> {
    let Some(description) = &target.description else { return Ok(0) };
    let there = match target.existed {
        true => session.run(&target.term.index_status())?,
        false => Datum::array([]),
    };
    for index in &description.indexes {
        let mut statuses = there.as_array().into_iter().flatten();
        let there = statuses
            .find(|status| status.get("index").as_ref().and_then(Datum::as_str) == Some(index.name.as_str()));
        if there.as_ref().and_then(|status| status.get("function")).as_ref() == Some(&index.function) {
            continue;
        }
        let name = index.name.as_str();
        if there.is_none() || failures.keep(session.run(&target.term.index_drop(name)))? {
            failures.keep(session.run(&target.term.index_create_with(name, index.function.clone())))?;
        }
    }
    Ok(description.indexes.len() as u64)
}

fn set_write_hook(session: &mut Session, target: &Target) -> Result<(), CommandError> {
    if let Some(hook) = target.description.as_ref().and_then(|description| description.write_hook.clone()) {
        session.run(&Term::call(TermType::SetWriteHook, &[target.term.clone(), hook.into()], &[]))?;
    }
    Ok(())
}

/// Sets some declarations of a new table. An existing one keeps its own.
fn set_declarations(
    session: &mut Session,
    target: &Target,
    names: &[&str],
    subject: &str,
    progress: &Progress,
) -> Result<(), CommandError> {
    let settings = target.description.as_ref().and_then(|description| description.settings(names));
    let Some(settings) = settings else { return Ok(()) };
    if !target.existed {
        return configure(session, target, &settings, subject);
    }
    let info = session.run(&target.term.info())?;
    if names.iter().any(|name| info.get(name) != settings.get(name)) {
        let name = &target.name;
        progress.note(&format!(
            "note: table {name} existed, and keeps its own {subject} instead of the saved ones"
        ));
    }
    Ok(())
}

/// Sets the rules of a new table. An existing one keeps its own, because an old dump must not open it again.
fn set_rules(session: &mut Session, target: &Target) -> Result<(), CommandError> {
    let rules = target.description.as_ref().and_then(TableDescription::rules);
    let Some(rules) = rules.filter(|_| !target.existed) else { return Ok(()) };
    configure(session, target, &Datum::object([("rules", rules)]), "rules")
}

/// A dump contains no storages, so a table stays hot if this server lacks its own.
fn set_flush_policy(session: &mut Session, target: &Target, progress: &Progress) -> Result<(), CommandError> {
    let settings = target.description.as_ref().and_then(|description| description.settings(&["cold"]));
    match settings.map(|settings| configure(session, target, &settings, "flush settings")) {
        Some(Err(CommandError::Refused(reason))) => {
            progress.note(&format!("note: {reason}"));
            Ok(())
        }
        result => result.unwrap_or(Ok(())),
    }
}

/// Changes some settings of a table. `subject` names them in the error.
fn configure(
    session: &mut Session,
    target: &Target,
    settings: &Datum,
    subject: &str,
) -> Result<(), CommandError> {
    let config = Term::call(TermType::Config, std::slice::from_ref(&target.term), &[]);
    let summary = session.run(&config.update(Term::from(settings)))?;
    match summary.get("first_error").as_ref().and_then(Datum::as_str) {
        Some(error) => Err(CommandError::Refused(format!(
            "the {subject} of table {} were refused: {error} Its documents were written.",
            target.name
        ))),
        None => Ok(()),
    }
}

//! The steps that all kinds of runs are made of. They take turns on one thread, so no write overtakes another.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use photondb_restore::TableName;

use super::catalog::items;
use super::difference::Action;
use super::endpoint::{Servers, unless_fatal};
use super::feeds::{Changes, Feeds};
use super::schema::Schema;
use super::table_copy::{State, TableCopy};
use super::{MigrateArguments, index_entries};
use crate::admin::status::field;
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::progress::Progress;

/// How long comparisons run before the feeds have their turn.
const COMPARISON_TURN: Duration = Duration::from_millis(500);
const INDEX_POLL_PAUSE: Duration = Duration::from_millis(200);
/// RethinkDB's feeds have no positions, and the source is never written. So its silence for this long, while it answers
/// other queries, is the sign that all changes have arrived.
const SILENCE: Duration = Duration::from_secs(1);
/// How long single changes may keep arriving at the end, and how long it may take with a backlog.
const SETTLING_MAX: Duration = Duration::from_secs(5);
const BACKLOG_MAX: Duration = Duration::from_secs(300);

pub(super) struct Migration<'a> {
    pub(super) arguments: &'a MigrateArguments,
    pub(super) servers: Servers,
    pub(super) schema: Schema<'a>,
    pub(super) tables: BTreeMap<TableName, TableCopy>,
    pub(super) source_feeds: Option<Feeds>,
    /// They reveal other writers, and failovers that may have lost writes.
    destination_feeds: Option<Feeds>,
    /// Whether the source's feeds have reported anything during this run.
    pub(super) has_source_changed: bool,
    /// When a feed last had more than one batch.
    last_backlog: Option<Instant>,
}

impl<'a> Migration<'a> {
    pub(super) fn new(arguments: &'a MigrateArguments, servers: Servers, schema: Schema<'a>) -> Self {
        Self {
            arguments,
            servers,
            schema,
            tables: BTreeMap::new(),
            source_feeds: None,
            destination_feeds: None,
            has_source_changed: false,
            last_backlog: None,
        }
    }

    /// Opens the connections for the feeds that this kind of run needs.
    pub(super) fn open_feeds(&mut self) -> Result<(), CommandError> {
        if !self.arguments.verify {
            self.source_feeds = self.servers.source.connect()?.map(Feeds::new);
        }
        if self.arguments.follow {
            self.destination_feeds = self.servers.destination.connect()?.map(Feeds::new);
        }
        Ok(())
    }

    /// Replaces all connections. Either server may have lost writes, so all tables are compared again.
    pub(super) fn reconnect(&mut self) -> Result<(), CommandError> {
        self.tables.clear();
        self.source_feeds = None;
        self.destination_feeds = None;
        self.servers.source.reconnect("source")?;
        self.servers.destination.reconnect("destination")
    }

    /// Brings the definitions up to date. New, replaced and failed tables then wait for a comparison.
    pub(super) fn update_schema(&mut self) -> Result<(), CommandError> {
        self.schema.update(&mut self.servers)?;

        let derived = self.schema.destination.derived();
        let mut outdated = std::mem::take(&mut self.tables);
        for mut pair in self.schema.pairs().filter(|pair| pair.original.stores_documents()) {
            if derived.contains_key(pair.name) {
                // The destination computes these rows itself.
                pair.allowed = Action::Compare;
            }
            let is_known = outdated.get(pair.name).is_some_and(|table| table.describes(&pair));
            let known = if is_known { outdated.remove(pair.name) } else { None };
            self.tables
                .insert(pair.name.clone(), known.unwrap_or_else(|| TableCopy::new(&pair, &self.servers)));
        }

        for (name, mut table) in outdated {
            table.reset(&mut self.servers, State::Waiting);
            for feeds in self.source_feeds.iter_mut().chain(&mut self.destination_feeds) {
                feeds.close(&name)?;
            }
        }
        Ok(())
    }

    pub(super) fn is_comparing(&self) -> bool {
        self.tables.values().any(TableCopy::needs_comparison)
    }

    /// Gives the comparisons one turn.
    pub(super) fn compare(&mut self) -> Result<(), CommandError> {
        let deadline = Instant::now() + COMPARISON_TURN;
        let mut tables: Vec<_> = self.tables.values_mut().filter(|table| table.needs_comparison()).collect();
        // The running one comes first, so only one holds batches.
        tables.sort_by_key(|table| matches!(table.state, State::Waiting));

        for table in tables {
            table.attempt(&mut self.servers, |table, servers| {
                if matches!(table.state, State::Waiting) {
                    // The feeds come first, so each write is seen by them or by the comparison.
                    for feeds in self.source_feeds.iter_mut().chain(&mut self.destination_feeds) {
                        feeds.close(&table.documents.name)?;
                        feeds.open(&table.documents)?;
                    }
                }
                table.compare(servers, deadline)
            })?;
            if Instant::now() >= deadline {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn finish_comparisons(&mut self) -> Result<(), CommandError> {
        let total: u64 = self.tables.values().map(|table| table.documents.estimate).sum();
        let progress = Progress::start(total, self.arguments.tool.quiet);
        progress.set_message("comparing");
        while self.is_comparing() {
            self.compare()?;
            self.apply_changes()?;
            let compared: u64 = self.tables.values().map(|table| table.compared).sum();
            progress.set_share(compared as f64 / total.max(1) as f64);
        }
        progress.finish();
        Ok(())
    }

    /// Gives the feeds one turn. Returns whether any had something to say.
    pub(super) fn apply_changes(&mut self) -> Result<bool, CommandError> {
        let poll =
            |feeds: &mut Option<Feeds>| feeds.as_mut().map_or_else(|| Ok(Changes::default()), Feeds::poll);
        let mut copies = poll(&mut self.destination_feeds)?;
        let mut originals = poll(&mut self.source_feeds)?;
        let has_changes = !originals.is_empty() || !copies.is_empty();
        self.has_source_changed |= !originals.is_empty();

        for (name, table) in &mut self.tables {
            if let Some(reason) = originals.lost.get(name).or(copies.lost.get(name)) {
                self.arguments.note(&format!("note: table {name} will be compared again: {reason}"));
                // A single run must end, even if the source is written faster than it can be read.
                let state =
                    if self.arguments.follow { State::Waiting } else { State::Failed(reason.clone()) };
                table.reset(&mut self.servers, state);
            }

            let changed = originals.keys.remove(name).unwrap_or_default();
            let written = copies.keys.remove(name).unwrap_or_default();
            table.attempt(&mut self.servers, |table, servers| {
                table.inspect(servers, &Vec::from_iter(written.difference(&changed).cloned()))?;
                table.apply(servers, &Vec::from_iter(changed))
            })?;
        }

        if originals.had_backlog || copies.had_backlog {
            self.last_backlog = Some(Instant::now());
        }
        Ok(has_changes)
    }

    /// Applies changes until no more arrive. Returns false if the tables keep being written.
    pub(super) fn wait_for_silence(&mut self) -> Result<bool, CommandError> {
        let started = Instant::now();
        let mut busy_until = started;
        let mut silent_since = started;
        loop {
            self.retry_mismatches()?;
            let polled = Instant::now();
            let has_changes = self.apply_changes()?;
            if !has_changes && !self.is_comparing() {
                if polled >= silent_since + SILENCE {
                    return Ok(true);
                }
                continue;
            }

            if self.is_comparing() {
                self.finish_comparisons()?;
                busy_until = Instant::now();
            }
            busy_until = busy_until.max(self.last_backlog.unwrap_or(started));
            silent_since = Instant::now();
            if polled > busy_until + SETTLING_MAX || polled > started + BACKLOG_MAX {
                return Ok(false);
            }
        }
    }

    pub(super) fn retry_mismatches(&mut self) -> Result<(), CommandError> {
        self.tables.values_mut().try_for_each(|table| table.attempt(&mut self.servers, TableCopy::retry))
    }

    /// Waits for the indexes that were being built at the last update of the schema, and notes those that fail.
    pub(super) fn wait_for_indexes(&mut self) -> Result<(), CommandError> {
        let building = self.schema.pairs().filter(|pair| pair.copy.is_building_indexes());
        for name in Vec::from_iter(building.map(|pair| pair.name.clone())) {
            self.arguments.note(&format!("note: waiting for the indexes of table {name}"));
            let failure = loop {
                let statuses = match self.servers.destination.session.run(&name.term().index_status()) {
                    Ok(statuses) => items(&statuses),
                    Err(error) => break Some(unless_fatal(error)?),
                };
                if let Some(error) = statuses.iter().find_map(|status| status.get("error")) {
                    break Some(plain_text(&error));
                }
                if statuses.iter().all(|status| field(status, &["ready"]).is_truthy()) {
                    break None;
                }
                self.apply_changes()?;
                sleep(INDEX_POLL_PAUSE);
            };
            self.schema.differences.extend(
                failure.map(|reason| format!("an index of table {name} could not be built: {reason}")),
            );
        }
        Ok(())
    }

    /// Compares the entries of the indexes of the tables whose documents are equal.
    pub(super) fn compare_indexes(&mut self) -> Result<(), CommandError> {
        let mut differences = Vec::new();
        for pair in self.schema.pairs() {
            if self.tables.get(pair.name).is_some_and(|table| table.differences().is_empty()) {
                differences.extend(index_entries::differences(&mut self.servers, &pair)?);
            }
        }
        self.schema.differences.extend(differences);
        Ok(())
    }

    /// Sentences for the documents whose copies have U+FFFD for what is no Unicode.
    pub(super) fn replacements(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (name, table) in &self.tables {
            let sentences = table.documents.flaws.borrow().replacements();
            found.extend(sentences.iter().map(|sentence| format!("table {name}: {sentence}")));
        }
        found
    }

    /// Sentences for everything that is not known to be equal.
    pub(super) fn differences(&self) -> Vec<String> {
        let documents = self.tables.values().flat_map(TableCopy::differences);
        self.schema.differences.iter().cloned().chain(documents).collect()
    }
}

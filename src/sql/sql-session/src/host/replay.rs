//! SQL's statements as the steps of a [`History`].

use std::hash::RandomState;
use std::sync::Arc;

use photondb_exec::{
    Digest, History, ReplayError, SharedDigest, StatementChance, StatementTables, StatementTransaction,
};
use photondb_sql_exec::Row;

use photondb_sql_value::{Error, Result};

use super::execution::{Runner, is_about_rows};
use super::sequences::SharedLog;
use super::transaction::Overlay;
use crate::errors::{check_inline_budget, conflict, from_reql, require_worker};
use crate::request::{Execution, Inputs, SessionFacts};
use crate::settings::Settings;
use crate::statement::{INLINE_TEXT_BYTES_MAX, Statement};
use crate::wire::settings_bytes;

/// Longer histories are replayed and committed on a worker, and keep only the text of their further statements.
pub(super) const SHORT_STEPS_MAX: usize = 16;

/// Records the statements of a transaction, and chooses those that a replay has to run.
pub(super) struct Recorder {
    pub(super) history: History<Step>,
    /// Whether the answers of queries must hold until the commit. At `READ COMMITTED`, they need not as long as the
    /// transaction only inserts, because then it cannot overwrite the changes of others.
    pub(super) checks_queries: bool,
    /// Whether the current attempt does not know about all reads.
    pub(super) lacks_reads: bool,
    /// The text and the settings of the last statement, which the next one often shares.
    last_text: Arc<str>,
    last_settings: Option<Settings>,
}

pub(super) type Step = Box<RecordedStatement>;

/// All that a statement needs to run again.
pub(super) struct RecordedStatement {
    text: Arc<str>,
    parsed: Option<Statement>,
    writes: bool,
    overlay: Option<Arc<Overlay>>,
    inputs: Inputs,
    facts: SessionFacts,
    conditions: Conditions,
}

/// What the host has chosen for a statement.
pub(super) struct Conditions {
    pub(super) chance: StatementChance,
    pub(super) seed: RandomState,
    pub(super) sequences: Option<SharedLog>,
    /// Whether columns are inferred within the transaction.
    pub(super) samples_own: bool,
}

/// Adds a row that is sent. `buffer` is reused for the next one.
pub(super) fn add_to_digest(digest: &mut Digest, row: &Row, buffer: &mut Vec<u8>) {
    buffer.clear();
    for value in row {
        value.pack(buffer);
    }
    digest.add_row(buffer);
}

/// `None` for an error that says nothing about rows.
pub(super) fn error_digest(error: &Error) -> Option<Digest> {
    is_about_rows(error).then(|| Digest::of_error(error.code.code()))
}

impl Recorder {
    pub(super) fn new(history: History<Step>) -> Self {
        Self {
            history,
            checks_queries: false,
            lacks_reads: false,
            last_text: Arc::default(),
            last_settings: None,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.history.step_count() + self.history.marker_count()
    }

    /// Whether the commit cannot rely on the reads of the current attempt.
    pub(super) fn needs_replay(&self) -> bool {
        self.lacks_reads && self.checks_queries
    }

    /// Takes the memory for a statement, before that runs.
    pub(super) fn reserve(
        &mut self,
        settings: &Settings,
        Execution { statement, inputs }: &Execution,
    ) -> Result<()> {
        let has_new_settings = self.last_settings.get_or_insert_with(|| settings.clone()) != settings;
        let settings_bytes = if has_new_settings { settings_bytes(settings).len() } else { 0 };
        let text_bytes = if *self.last_text == *statement.text() { 0 } else { statement.text().len() };
        let bytes = size_of::<RecordedStatement>() + settings_bytes + text_bytes + inputs.size_bytes();
        self.history.reserve(bytes).map_err(from_reql)?;
        if has_new_settings {
            self.last_settings = Some(settings.clone());
        }
        Ok(())
    }

    pub(super) fn add_statement(
        &mut self,
        Runner { facts, overlay, .. }: Runner<'_>,
        execution: &Execution,
        conditions: Conditions,
        answer: SharedDigest,
    ) {
        let Execution { statement, inputs } = execution;
        if *self.last_text != *statement.text() {
            self.last_text = statement.text().into();
        }
        self.checks_queries |= statement.effects().locks_rows || !facts.settings.is_read_committed();
        let is_short = self.len() < SHORT_STEPS_MAX && statement.text().len() <= INLINE_TEXT_BYTES_MAX;
        let recorded = RecordedStatement {
            text: Arc::clone(&self.last_text),
            parsed: is_short.then(|| statement.clone()),
            writes: execution.may_write(),
            overlay: overlay.cloned(),
            inputs: inputs.clone(),
            facts: SessionFacts {
                settings: self.last_settings.as_ref().unwrap_or(&facts.settings).clone(),
                ..facts.clone()
            },
            conditions,
        };
        self.history.add_step(Box::new(recorded), answer);
    }

    /// Runs all steps in a new attempt. Fails with a conflict if one of them has another answer there.
    pub(super) fn replay(&mut self, runner: Runner<'_>, attempt: &StatementTransaction) -> Result<()> {
        self.lacks_reads = self.history.has_open_result();
        let replayed = self.history.replay(attempt.fork(), |statement, expected| {
            if statement.writes || self.checks_queries {
                return statement.replay(runner, attempt, expected).map(Some);
            }
            self.lacks_reads = true;
            Ok(None)
        });
        replayed.map_err(|error| match error {
            ReplayError::Differs(statement) => conflict()
                .with_detail(format!("This statement now has another result: {:.200}", statement.text)),
            ReplayError::Void => conflict(),
            ReplayError::Failed(error) => error,
        })
    }
}

impl RecordedStatement {
    fn replay(
        &self,
        runner: Runner<'_>,
        attempt: &StatementTransaction,
        expected: &Digest,
    ) -> Result<Digest> {
        let runner = Runner { facts: &self.facts, overlay: self.overlay.as_ref(), ..runner };
        runner.set_deferrals(attempt);
        let found = runner.acting(|runner| {
            attempt
                .run(runner.caller, Some(&self.conditions.chance), |handle| {
                    self.run(runner, attempt, handle, expected)
                })
                .map_err(from_reql)?
        });
        check_inline_budget()?;
        found.or_else(|error| error_digest(&error).ok_or(error))
    }

    /// Runs the statement, and reads as many rows as the client has got.
    fn run(
        &self,
        runner: Runner<'_>,
        attempt: &StatementTransaction,
        handle: StatementTables,
        expected: &Digest,
    ) -> Result<Digest> {
        let statement = match &self.parsed {
            Some(statement) => statement.clone(),
            None => {
                require_worker().and_then(|()| Statement::parse(&self.text))?.pop().ok_or_else(conflict)?
            }
        };
        let execution = Execution { statement, inputs: self.inputs.clone() };
        let resources = runner.resources_in(attempt, handle, &self.conditions);
        let plan = runner.plan(&resources, &execution, self.conditions.samples_own)?;
        let mut stream = runner.start(resources, &plan, &execution)?;
        let mut digest = Digest::new(stream.changed_rows);
        let mut bytes = Vec::new();
        while digest.is_behind(expected) {
            match stream.next_row()? {
                Some(row) => add_to_digest(&mut digest, &row, &mut bytes),
                None => digest.complete(),
            }
        }
        Ok(digest)
    }
}

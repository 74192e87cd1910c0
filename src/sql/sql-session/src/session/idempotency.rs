//! Requests with an idempotency key. Their statements are one transaction, whose commit also stores their answer.

use photondb_exec::{IdempotencyKey, KEPT_ANSWER_BYTES_MAX};
use photondb_sql_plan::{Command, Syntax};
use photondb_sql_value::{Error, Reason, Result, SqlState};

use super::SqlSession;
use crate::request::{KeyedAnswer, Work};
use crate::statement::Statement;

/// What running some statements again would do. The worst case comes last.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Repetition {
    /// Nothing.
    Harmless,
    /// Whatever the functions of their queries do.
    Calls,
    /// It would write again.
    Writes,
    /// It would have an effect that no key can prevent, because it is not a part of a transaction on rows.
    Unguarded,
}

impl Repetition {
    /// For the statements of one request. Fails if a key cannot keep their effects from being repeated.
    pub(crate) fn of(statements: &[Statement]) -> Result<Self> {
        let repetition = statements.iter().map(Self::of_statement).max().unwrap_or(Self::Harmless);
        let is_command = |statement: &Statement, wanted: fn(&Command) -> bool| matches!(statement.syntax(), Syntax::Command(command) if wanted(command));
        let commits_early =
            statements.iter().rev().skip(1).any(|it| is_command(it, |it| matches!(it, Command::Commit)));
        let rolls_back = statements.iter().any(|it| is_command(it, |it| matches!(it, Command::Rollback)));

        if repetition == Self::Unguarded || repetition != Self::Harmless && (commits_early || rolls_back) {
            let message =
                "a request with an idempotency key must be one transaction that reads and writes rows";
            return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
                .with_hint("Nothing has run. Send definitions and administration without a key.")
                .because(Reason::NotTransactional));
        }
        Ok(repetition)
    }

    fn of_statement(statement: &Statement) -> Self {
        let effects = statement.effects();
        let command = match statement.syntax() {
            Syntax::Data(_) if effects.updates_users || effects.calls_own_function => return Self::Unguarded,
            Syntax::Data(_) if effects.write.is_some() || effects.changes_sequences => return Self::Writes,
            Syntax::Data(_) if effects.calls_routine || effects.calls_leader => return Self::Calls,
            Syntax::Data(_) => return Self::Harmless,
            Syntax::Definition(_) => return Self::Unguarded,
            Syntax::Command(command) => command,
        };
        match command {
            Command::ExecuteAs(_, inner) | Command::Explain { statement: inner, analyzes: true } => {
                Self::of_statement(&inner.as_ref().clone().into())
            }
            Command::Notify(..) => Self::Writes,
            Command::Administer(statement) if statement.is_read_only() => Self::Harmless,
            Command::Begin(..)
            | Command::Commit
            | Command::Rollback
            | Command::Savepoint(_)
            | Command::Release(_)
            | Command::RollbackTo(_)
            | Command::SetTransaction(_)
            | Command::SetConstraints(..)
            | Command::Set { .. }
            | Command::Reset(_)
            | Command::Show(_)
            | Command::Explain { .. }
            | Command::Lock(..)
            | Command::Use(_)
            | Command::Subscribe(_) => Self::Harmless,
            _ => Self::Unguarded,
        }
    }
}

impl SqlSession {
    /// Begins a transaction that only [`SqlSession::commit_once`] commits.
    pub(crate) fn begin_keyed(&mut self) {
        self.environment.facts.statement_time_us = super::now_us();
        self.block().is_keyed = true;
    }

    /// Commits it with its answer. Fails if a request with the same key has committed.
    pub(crate) async fn commit_once(
        &mut self,
        key: &IdempotencyKey,
        answer: &[u8],
        repetition: Repetition,
    ) -> Result<()> {
        let is_kept = answer.len() <= KEPT_ANSWER_BYTES_MAX;
        let answer = is_kept.then(|| String::from_utf8_lossy(answer).into_owned());
        let has_only_queries = repetition == Repetition::Calls;
        self.commit_by(Work::CommitOnce(KeyedAnswer { key: key.clone(), answer, has_only_queries })).await
    }

    /// Rolls the transaction back, and returns the answer of the request that has committed with this key.
    pub(crate) async fn recall(&mut self, key: &IdempotencyKey) -> Result<Option<String>> {
        self.end_block(false);
        self.cancellation.begin_statement(None);
        let recalled = self.send(Work::Recall(key.clone())).await;
        self.cancellation.end_statement();

        let (response, _) = recalled?;
        Ok((response.count > 0).then_some(response.text))
    }
}

//! Queries that list or end jobs. They must run even if those jobs occupy all workers.

use photondb_catalog::SYSTEM_DATABASE;
use photondb_datum::Datum;
use photondb_exec::{Answer, Outcome, Priority, ResultStream};
use photondb_reql::{Ast, ReqlError, TermId, TermType};
use photondb_table::Budget;

/// Larger queries are not examined, because that happens on the thread of their connection.
const TERMS_MAX: usize = 1024;

/// Whether a query uses no table but `rethinkdb.jobs`, and has no term that waits or makes rows without end.
pub(crate) fn is_job_control(ast: &Ast) -> bool {
    let has_name = |id: TermId, name: &str| {
        ast.args(id).last().and_then(|last| ast.constant(*last)?.as_str()) == Some(name)
    };
    let is_allowed = |(id, term): (TermId, TermType)| match term {
        TermType::Table => {
            // Without an argument, the database is that of the query's options.
            let is_system =
                |database| ast.term_type(database) == TermType::Db && has_name(database, SYSTEM_DATABASE);
            has_name(id, "jobs")
                && match ast.args(id) {
                    [database, _] => is_system(*database),
                    _ => ast.terms().any(|(other, _)| is_system(other)),
                }
        }
        TermType::Delete | TermType::ForEach => true,
        TermType::Range | TermType::Http | TermType::Javascript | TermType::Changes | TermType::Wait => false,
        _ => !term.info().effect.is_write(),
    };
    ast.len() <= TERMS_MAX && ast.has(TermType::Table) && ast.terms().all(is_allowed)
}

/// Gives the later batches of an answer the priority of its first one.
pub(crate) fn with_priority(mut answer: Answer, priority: Priority) -> Answer {
    if priority == Priority::Urgent
        && let Outcome::Stream(stream) = answer.outcome
    {
        answer.outcome = Outcome::Stream(Box::new(UrgentRows(stream)));
    }
    answer
}

struct UrgentRows(Box<dyn ResultStream>);

impl ResultStream for UrgentRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        self.0.next_batch(budget, out)
    }

    fn follows_writes(&self) -> bool {
        self.0.follows_writes()
    }

    fn priority(&self) -> Priority {
        Priority::Urgent
    }
}

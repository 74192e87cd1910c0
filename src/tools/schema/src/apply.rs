//! Running plans.

use std::collections::BTreeSet;

use photondb_datum::Datum;
use photondb_restore::{Cause, Server, items, text, write};

use crate::error::SchemaError;
use crate::model::Schema;
use crate::plan::{Plan, Step};

/// How often a plan is made and run. The second one undoes what the server adds by itself, such as the denials of a former view.
const ROUNDS_MAX: usize = 2;

/// What happens to a plan with a step that loses data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum DataLoss {
    /// None of its steps runs.
    Refused,
    /// It runs.
    Allowed,
}

/// What [`apply`] reports while it runs.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Progress<'a> {
    /// A step begins.
    Step(&'a Step),
    /// The server has accepted a step, but thinks that it is mistaken, or has only accepted a substitute.
    Warning(&'a Step, &'a str),
}

/// Runs a statement of SQL, which is the second argument, in a database or else in the default one.
pub type SqlRunner<'a, E> = dyn FnMut(Option<&str>, &str) -> Result<(), E> + 'a;

/// The plan that brings the databases of a schema on a server to it.
pub fn plan<S: Server>(server: &mut S, wanted: &Schema) -> Result<Plan, SchemaError<S::Error>> {
    let present = Schema::describe(server, &wanted.databases())?;
    let mut plan = Plan::new(&present, wanted)?;
    if let Some(accounts) = &wanted.accounts {
        plan.steps.extend(accounts.steps(server)?);
    }
    Ok(plan)
}

/// Changes a server until it has a schema, and returns the number of steps.
pub fn apply<S: Server>(
    server: &mut S,
    run_sql: &mut SqlRunner<'_, S::Error>,
    wanted: &Schema,
    data_loss: DataLoss,
    report: &mut dyn FnMut(Progress<'_>),
) -> Result<usize, SchemaError<S::Error>> {
    let mut count = 0;
    let mut next = plan(server, wanted)?;
    let mut rounds = 0;
    let mut outdating = BTreeSet::new();
    while rounds < ROUNDS_MAX && !next.steps.is_empty() {
        rounds += 1;
        let losses = next.losses();
        if data_loss == DataLoss::Refused && !losses.is_empty() {
            return Err(SchemaError::LosesData(losses));
        }

        let is_first = count == 0;
        for (position, step) in next.steps.iter().enumerate() {
            report(Progress::Step(step));
            match run(server, run_sql, step, report) {
                Ok(()) => {}
                // A plan begins with its checks.
                Err(error) if step.is_check && is_first => {
                    return Err(SchemaError::Check { step: step.with_place(), error });
                }
                Err(error) => {
                    let unenforced =
                        next.steps[position..].iter().flat_map(|it| it.constraints.clone()).collect();
                    return Err(SchemaError::Step { step: step.with_place(), error, unenforced });
                }
            }
            count += 1;
            if step.outdates_plan && outdating.insert(step.to_string()) {
                rounds -= 1;
                break;
            }
        }
        next = plan(server, wanted)?;
    }

    if next.steps.is_empty() {
        return Ok(count);
    }
    let lines = |step: &Step| [vec![step.with_place()], step.details.clone()].concat().join("\n    ");
    Err(SchemaError::StillDiffers(next.steps.iter().map(lines).collect()))
}

fn run<S: Server>(
    server: &mut S,
    run_sql: &mut SqlRunner<'_, S::Error>,
    step: &Step,
    report: &mut dyn FnMut(Progress<'_>),
) -> Result<(), S::Error> {
    if let Some(statement) = &step.statement {
        run_sql(statement.database.as_deref(), &statement.text)?;
    }

    let outcome = step.queries.iter().try_for_each(|query| {
        let summary = server.run(query)?;
        for warning in items(summary.get("warnings")).iter().filter_map(Datum::as_str) {
            report(Progress::Warning(step, warning));
        }
        text(&summary, "first_error").map_or(Ok(()), |error| Err(S::refusal(error)))
    });
    let Err(error) = outcome else { return Ok(()) };
    if let Some((fallback, difference)) = &step.fallback
        && S::cause(&error) == Cause::Other
    {
        report(Progress::Warning(step, &format!("{difference} The server has answered: {error}")));
        return write(server, fallback);
    }
    if let Some(cleanup) = &step.cleanup
        && S::cause(&error) != Cause::Fatal
    {
        // The error of the step says more than one of this query.
        drop(server.run(cleanup));
    }
    Err(error)
}

//! Running plans.

use photondb_restore::{Cause, Server, write};

use crate::error::SchemaError;
use crate::model::Schema;
use crate::plan::{Plan, Step};

/// How often a plan is made and run. The second one undoes what the server adds by itself, such as the denials of a view.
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

/// The plan that brings the databases of a schema on a server to it.
pub fn plan<S: Server>(server: &mut S, wanted: &Schema) -> Result<Plan, SchemaError<S::Error>> {
    let present = Schema::describe(server, &wanted.databases())?;
    Ok(Plan::new(&present, wanted)?)
}

/// Changes a server until it has a schema, and returns the number of steps. `announce` precedes each of them.
pub fn apply<S: Server>(
    server: &mut S,
    wanted: &Schema,
    data_loss: DataLoss,
    announce: &mut dyn FnMut(&Step),
) -> Result<usize, SchemaError<S::Error>> {
    let mut count = 0;
    let mut next = plan(server, wanted)?;
    for _ in 0..ROUNDS_MAX {
        if next.steps.is_empty() {
            break;
        }
        let losses = next.losses();
        if data_loss == DataLoss::Refused && !losses.is_empty() {
            return Err(SchemaError::LosesData(losses));
        }

        for step in &next.steps {
            announce(step);
            run(server, step).map_err(|error| SchemaError::Step { step: step.with_place(), error })?;
        }
        count += next.steps.len();
        next = plan(server, wanted)?;
    }

    if next.steps.is_empty() {
        return Ok(count);
    }
    let lines = |step: &Step| [vec![step.with_place()], step.details.clone()].concat().join("\n    ");
    Err(SchemaError::StillDiffers(next.steps.iter().map(lines).collect()))
}

fn run<S: Server>(server: &mut S, step: &Step) -> Result<(), S::Error> {
    let Err(error) = step.queries.iter().try_for_each(|query| write(server, query)) else { return Ok(()) };
    if let Some(cleanup) = &step.cleanup
        && S::cause(&error) != Cause::Fatal
    {
        // The error of the step says more than one of this query.
        drop(server.run(cleanup));
    }
    Err(error)
}

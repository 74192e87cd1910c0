//! The steps of a plan.

use std::fmt;

use photondb_client::Term;
use photondb_datum::Datum;

/// How the duration of a step depends on the rows. The numbers of rows are estimates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cost {
    /// It only changes metadata.
    Immediate,
    /// It reads all rows of a table, while other queries go on.
    Reads(u64),
    /// It writes all rows of a table.
    Rewrites(u64),
}

/// One change of a server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Step {
    /// The name of a database, or the full name of a table.
    pub target: String,
    /// What happens to it, such as ``build index `mail` ``.
    pub action: String,
    /// What goes away, after `- `, and what comes, after `+ `.
    pub details: Vec<String>,
    /// What it takes.
    pub cost: Cost,
    /// The data that it destroys.
    pub loss: Option<String>,
    /// The file and the line that ask for it.
    pub place: Option<String>,
    /// Whether it changes nothing, and only fails if something is in the way of later steps.
    pub(crate) is_check: bool,
    /// Whether it changes more than the planner knows, so that the further steps are planned again.
    pub(crate) outdates_plan: bool,
    /// The checks, keys and unique indexes that are not in force until it has succeeded.
    pub(crate) constraints: Vec<String>,
    /// Precedes the queries.
    pub(crate) statement: Option<Statement>,
    pub(crate) queries: Vec<Term>,
    /// Follows a failure, which would otherwise stand in the way of the next run.
    pub(crate) cleanup: Option<Term>,
    /// Takes the place of the queries if the server refuses them, with a warning about the difference.
    pub(crate) fallback: Option<(Term, &'static str)>,
}

/// A statement of SQL.
#[derive(Clone, Debug)]
pub(crate) struct Statement {
    pub database: Option<String>,
    pub text: String,
}

impl Step {
    pub(crate) fn new(target: &impl ToString, action: impl Into<String>, query: Term) -> Self {
        Self {
            target: target.to_string(),
            action: action.into(),
            details: Vec::new(),
            cost: Cost::Immediate,
            loss: None,
            place: None,
            is_check: false,
            outdates_plan: false,
            constraints: Vec::new(),
            statement: None,
            queries: vec![query],
            cleanup: None,
            fallback: None,
        }
    }

    /// The step as an object, for programs.
    pub fn describe(&self) -> Datum {
        let optional = |text: &Option<String>| text.clone().map_or(Datum::Null, Datum::from);
        Datum::object([
            ("target", self.target.as_str().into()),
            ("action", self.action.as_str().into()),
            ("cost", self.cost.to_string().into()),
            ("destroys", optional(&self.loss)),
            ("details", Datum::array(self.details.iter().cloned().map(Datum::from))),
            ("place", optional(&self.place)),
        ])
    }

    pub(crate) fn with_place(&self) -> String {
        self.place.as_ref().map_or_else(|| self.to_string(), |place| format!("{place}: {self}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.target, self.action)
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Immediate => f.write_str("immediate"),
            Self::Reads(count) => write!(f, "reads {}", rows(*count)),
            Self::Rewrites(count) => write!(f, "rewrites {}", rows(*count)),
        }
    }
}

pub(super) fn rows(count: u64) -> String {
    match count {
        0 => "no rows".to_owned(),
        1 => "about 1 row".to_owned(),
        _ => format!("about {count} rows"),
    }
}

//! The statements that define stored functions and triggers. Their types are still text.

use crate::{Language, ParameterMode, Stability, TableName, Trigger};

/// A statement about stored functions or a trigger.
#[derive(Clone, Debug)]
pub enum RoutineStatement {
    /// `CREATE FUNCTION`
    CreateFunction(NewFunction),
    /// `DROP FUNCTION`
    DropFunctions {
        /// The functions.
        functions: Vec<Signature>,
        /// Whether it has `IF EXISTS`.
        if_exists: bool,
        /// Whether it has `CASCADE`.
        cascades: bool,
    },
    /// `ALTER FUNCTION` or `COMMENT ON FUNCTION`
    ChangeFunction(Signature, FunctionChange),
    /// `GRANT EXECUTE` or `REVOKE EXECUTE`
    Grant {
        /// The functions that it names.
        functions: Vec<Signature>,
        /// The schemas of `ALL FUNCTIONS IN SCHEMA`.
        schemas: Vec<String>,
        /// The users, or `public`.
        users: Vec<String>,
        /// Whether it is `GRANT`.
        is_granted: bool,
    },
    /// `CREATE TRIGGER`
    CreateTrigger {
        /// Its table.
        table: TableName,
        /// Its function.
        function: TableName,
        /// Everything else.
        trigger: Box<Trigger>,
        /// Whether it has `OR REPLACE`.
        replaces: bool,
    },
    /// `DROP TRIGGER`, `ALTER TRIGGER` or `COMMENT ON TRIGGER`, with the table and the name.
    ChangeTrigger(TableName, String, TriggerChange),
}

/// `CREATE FUNCTION`
#[derive(Clone, Debug)]
pub struct NewFunction {
    /// Its name.
    pub name: TableName,
    /// Whether it has `OR REPLACE`.
    pub replaces: bool,
    /// Its parameters, and the columns of `RETURNS TABLE`.
    pub parameters: Vec<WrittenParameter>,
    /// The type after `RETURNS`.
    pub result: Option<String>,
    /// Whether it has `SETOF` or `TABLE`.
    pub is_set: bool,
    /// The language of its body.
    pub language: Language,
    /// Its body.
    pub body: String,
    /// Its other clauses.
    pub options: Vec<FunctionOption>,
}

/// A parameter as a statement has it.
#[derive(Clone, Debug)]
pub struct WrittenParameter {
    /// Its name, which may be empty.
    pub name: String,
    /// Its mode.
    pub mode: ParameterMode,
    /// Its type.
    pub ty: String,
    /// Its default.
    pub default: Option<String>,
}

/// The name of a function. It needs its parameters only if the name has several overloads.
#[derive(Clone, Debug)]
pub struct Signature {
    /// The name.
    pub name: TableName,
    /// The list in parentheses.
    pub parameters: Option<Vec<WrittenParameter>>,
}

/// A clause of `CREATE FUNCTION` that `ALTER FUNCTION` can change.
#[derive(Clone, Debug)]
pub enum FunctionOption {
    /// `IMMUTABLE`, `STABLE` or `VOLATILE`
    Stability(Stability),
    /// `STRICT`, or `CALLED ON NULL INPUT`
    Strict(bool),
    /// `SECURITY DEFINER` or `SECURITY INVOKER`
    Definer(bool),
    /// `SET`, with the elements of its value. There are none for `FROM CURRENT`.
    Set(String, Vec<String>),
    /// `RESET` of one setting, or of all.
    Reset(Option<String>),
    /// Advice for PostgreSQL's planner, with its value.
    Hint(&'static str, String),
}

/// What happens to a function.
#[derive(Clone, Debug)]
pub enum FunctionChange {
    /// `RENAME TO` or `SET SCHEMA`, as the new name.
    Rename(TableName),
    /// `OWNER TO`. `None` stands for the user of the session.
    SetOwner(Option<String>),
    /// `COMMENT ON`
    Comment(Option<String>),
    /// New clauses.
    Options(Vec<FunctionOption>),
}

/// What happens to a trigger.
#[derive(Clone, Debug)]
pub enum TriggerChange {
    /// `DROP`
    Drop {
        /// Whether it has `IF EXISTS`.
        if_exists: bool,
    },
    /// `RENAME TO`
    Rename(String),
    /// `COMMENT ON`
    Comment(Option<String>),
}

impl RoutineStatement {
    /// The tag of its completion.
    pub fn tag(&self) -> &'static str {
        match self {
            Self::CreateFunction(_) => "CREATE FUNCTION",
            Self::DropFunctions { .. } => "DROP FUNCTION",
            Self::ChangeFunction(_, FunctionChange::Comment(_))
            | Self::ChangeTrigger(.., TriggerChange::Comment(_)) => "COMMENT",
            Self::ChangeFunction(..) => "ALTER FUNCTION",
            Self::Grant { is_granted: true, .. } => "GRANT",
            Self::Grant { .. } => "REVOKE",
            Self::CreateTrigger { .. } => "CREATE TRIGGER",
            Self::ChangeTrigger(.., TriggerChange::Drop { .. }) => "DROP TRIGGER",
            Self::ChangeTrigger(..) => "ALTER TRIGGER",
        }
    }
}

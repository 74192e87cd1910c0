//! The definitions that `sqlparser` cannot read.

use photondb_sql_value::Type;

use crate::TableName;

/// A statement about an enum type, a sequence, or the owner or the comment of an object.
#[derive(Clone, Debug)]
pub struct ObjectStatement {
    /// Which kind of object it names.
    pub kind: ObjectKind,
    /// The object. For a constraint, its table.
    pub name: TableName,
    /// Whether it has `IF EXISTS` or `IF NOT EXISTS`.
    pub may_skip: bool,
    /// What it does.
    pub action: ObjectAction,
}

/// The kinds of objects in an [`ObjectStatement`].
#[derive(Clone, Debug, PartialEq)]
pub enum ObjectKind {
    /// `TYPE`
    Type,
    /// `SEQUENCE`
    Sequence,
    /// `INDEX`
    Index,
    /// `CONSTRAINT name ON`
    Constraint(String),
    /// `SCHEMA`
    Schema,
    /// `DATABASE`
    Database,
    /// `EXTENSION`
    Extension,
}

/// What an [`ObjectStatement`] does.
#[derive(Clone, Debug)]
pub enum ObjectAction {
    /// `CREATE TYPE … AS ENUM (labels)`
    CreateEnum(Vec<String>),
    /// `ALTER TYPE`
    AlterEnum(EnumChange),
    /// `CREATE SEQUENCE`
    CreateSequence(SequenceOptions),
    /// `ALTER SEQUENCE`
    AlterSequence(SequenceOptions),
    /// `RENAME TO` or `SET SCHEMA`, as the new name.
    Rename(TableName),
    /// `OWNER TO`. `None` stands for the user of the session.
    SetOwner(Option<String>),
    /// `COMMENT ON`
    Comment(Option<String>),
    /// `CREATE DATABASE`, with its owner.
    CreateDatabase(Option<String>),
    /// `CREATE SCHEMA`, with its owner.
    CreateSchema(Option<String>),
    /// `CREATE NAMESPACE`, which belongs to no database.
    CreateNamespace,
}

/// A change of an enum type's labels.
#[derive(Clone, Debug)]
pub enum EnumChange {
    /// `ADD VALUE`, with the neighbor and whether that precedes it.
    Add(String, Option<(String, bool)>),
    /// `RENAME VALUE`
    Rename(String, String),
}

/// The clauses of a sequence. An inner `None` stands for `NO` or `NONE`, or for `RESTART` without a number.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SequenceOptions {
    /// `AS`
    pub ty: Option<Type>,
    /// `INCREMENT`
    pub increment: Option<i64>,
    /// `MINVALUE`
    pub minimum: Option<Option<i64>>,
    /// `MAXVALUE`
    pub maximum: Option<Option<i64>>,
    /// `START`
    pub start: Option<i64>,
    /// `RESTART`
    pub restart: Option<Option<i64>>,
    /// `OWNED BY` a table's column.
    pub owner: Option<Option<(TableName, String)>>,
}

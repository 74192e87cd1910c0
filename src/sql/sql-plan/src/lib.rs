//! Parses SQL, and resolves its names and types by PostgreSQL's rules.
//!
//! Invariants: the result is a logical plan in which every column has an identity and every conversion is explicit. A clause is
//! either part of that plan or refused; none is ignored. Depths and sizes are limited, so later steps may recurse.
//!
//! Does not know about: documents, sessions, or how plans are run.
//!
//! # Limits
//!
//! Each step of a statement runs in a scope of `sql-value::budget`, which has the caller's memory and time. Values are
//! counted while they are built. Syntax trees and plans are measured with the allocator's counters for the thread, and
//! checkpoints stop the parser and the planner by unwinding.

mod administration;
mod binder;
mod command;
mod equivalence;
mod expr;
mod index_formula;
mod names;
mod objects;
mod parser;
mod plan;
pub mod procedural;
mod routine;
mod routine_statement;
mod schema;
mod statement;
pub mod template;
mod traversal;
mod vector_trigger;

pub use administration::{
    Administration, BackupStatement, Inspection, Secret, StorageOption, StorageStatement, Subscription,
    TableSelection, UserOptions, UserStatement,
};
pub use binder::{BoundCalls, Destination, bind_view_query};
pub use binder::{
    bind, bind_copy, bind_query, bind_row_expression, bind_table_expression, bind_with_enums, may_be_routine,
    qualified_text, renaming_subquery, with_absolute_times, with_column_names,
};
pub use command::{Command, CopyOption, TableLockMode, TransactionModes};
pub use expr::{Column, ColumnId, Comparison, Expr, ExprKind, SubqueryKind};
pub use index_formula::{ComputedPart, FIRST_COMPUTED_PART, IndexFormula, LetterCase};
pub use names::{TableName, custom_type_name, identifier, resolve_type, resolve_type_in, table_name};
pub use objects::{EnumChange, ObjectAction, ObjectKind, ObjectStatement, SequenceOptions};
pub use parser::{
    Statement, Syntax, expected_table_type, parse, parse_expression, parse_type, with_double_quotes,
};
pub use plan::{
    AggregateCall, CommonTableId, Field, FrameBound, FrameUnit, Join, JoinKind, Limit, LockStrength,
    LockWait, Plan, Recursive, RowLocking, Scan, Search, SetCall, SetOperator, SortKey, WindowCall,
};
pub use routine::{
    Language, ObjectName, PUBLIC_ROLE, Parameter, ParameterMode, Routine, RoutinePlace, RoutineType,
    Stability, Timing, Trigger, TriggerEvent, TriggerState,
};
pub use routine_statement::{
    FunctionChange, FunctionOption, NewFunction, RoutineStatement, Signature, TriggerChange, WrittenParameter,
};
pub use schema::{
    COLUMNS_MAX, Check, DELETED_COLUMN, Enumeration, ForeignKey, HiddenColumns, Identity, Index, IndexKind,
    ReferentialAction, RowSet, SEQUENCE_COLUMNS, Schema, SequenceFacts, Table, TableColumn, TableKind,
    sequence_call,
};
pub use sqlparser::ast;
pub use statement::{
    Action, Assignment, BoundStatement, Change, Insert, InsertSource, OnConflict, OutputColumn, Step,
    Targets, Write,
};
pub use vector_trigger::{TriggerConfiguration, VECTOR_TRIGGER_FUNCTIONS, VectorTrigger};

//! Tables as SQL sees them.

use std::sync::Arc;

use photondb_sql_value::{Kind, Result, Type};

use crate::index_formula::{ComputedPart, IndexFormula};
use crate::routine::{ObjectName, Routine, Trigger};

/// Finds the tables of one user, with one search path.
pub trait Schema {
    /// Finds a table or a view in a schema, or else in the search path.
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Arc<Table>>>;

    /// Finds a table by the name of its database, as the text of a view names it.
    fn table_in_database(&self, database: &str, name: &str) -> Result<Option<Arc<Table>>> {
        self.table(Some(database), name)
    }

    /// Finds an enum type like a table, and returns it with the name of its database.
    fn enumeration(&self, _schema: Option<&str>, _name: &str) -> Option<(String, Arc<Enumeration>)> {
        None
    }

    /// Finds the enum type of a parameter, or of a function's result.
    fn enumeration_with_oid(&self, _oid: u32) -> Option<Arc<Enumeration>> {
        None
    }

    /// The stored functions that a name can mean, without those that earlier ones hide.
    ///
    /// The text of a view or of a table's expression must mean the same in every session. Its `home` is the database of its
    /// object, where names are searched first, and then in the schema `public` beside it.
    fn routines(&self, _home: Option<&str>, _name: &crate::TableName) -> Vec<Arc<Routine>> {
        Vec::new()
    }

    /// The declared columns of a table whose rows a function takes or returns. This needs no permission.
    fn row_type(&self, _table: &ObjectName) -> Option<Arc<Table>> {
        None
    }
}

/// A table or a view.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Table {
    /// The id in the catalog of the database, or 0 for a system table.
    pub id: u128,
    /// How often columns were added, removed or renamed in its documents. A plan only runs at the same revision.
    pub revision: u64,
    /// Its stable OID.
    pub oid: u32,
    /// The name of its database, `pg_catalog` or `information_schema`.
    pub schema: String,
    /// Its name.
    pub name: String,
    /// Where its rows come from.
    pub kind: TableKind,
    /// The columns of `SELECT *`. In a plan, the hidden ones follow.
    pub columns: Vec<TableColumn>,
    /// Whether it has a column for each field that was found in its documents, so that others may be missing.
    pub is_sampled: bool,
    /// Its indexes, including the primary key unless that is hidden.
    pub indexes: Vec<Index>,
    /// The expressions that its indexes are ordered by.
    pub computed_parts: Vec<ComputedPart>,
    /// Its checks.
    pub checks: Vec<Check>,
    /// Its foreign keys.
    pub foreign_keys: Vec<ForeignKey>,
    /// Its triggers, in the order of their names.
    pub triggers: Vec<Trigger>,
    /// Whether SQL has to see each change of a row: for triggers, generated columns or checks.
    pub runs_on_writes: bool,
    /// Whether that holds for it, or for a table that the actions of foreign keys reach from it.
    pub may_fire_triggers: bool,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
    /// The same for its indexes, constraints and sequences, by their kinds and names, such as `index a_pkey`.
    pub part_comments: std::collections::BTreeMap<String, String>,
    /// The query of a materialized view that was created in SQL.
    pub definition: Option<String>,
    /// Whether it is a materialized view that follows its tables.
    pub is_live: bool,
    /// Whether it is one that awaits its first `REFRESH`.
    pub is_unpopulated: bool,
    /// What a user, shared or stream table has besides its columns.
    pub hidden: Option<HiddenColumns>,
    /// Which of its rows a scan reads.
    pub rows: RowSet,
}

/// Maximum number of columns of a table.
pub const COLUMNS_MAX: usize = 1600;

/// The hidden column that is true in deleted rows.
pub const DELETED_COLUMN: &str = "_deleted";

/// The columns that the server maintains, of which `_updated` is always one. The binder appends them to those of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HiddenColumns {
    /// Whether there is `_user`, so that a statement only finds the rows of its caller.
    pub has_user: bool,
    /// Whether there is `_deleted`.
    pub has_deleted: bool,
    /// Whether the index of `_updated` is ready.
    pub has_index: bool,
}

/// Some rows of a table that keeps deleted ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RowSet {
    /// Those that are not deleted.
    #[default]
    Live,
    /// Those that are.
    Deleted,
    /// Both kinds, which can have the same keys.
    All,
}

impl Table {
    /// Whether each user has their own rows.
    pub fn is_per_user(&self) -> bool {
        self.hidden.is_some_and(|hidden| hidden.has_user)
    }

    /// Whether it has the column `_deleted`.
    pub fn keeps_deleted_rows(&self) -> bool {
        self.hidden.is_some_and(|hidden| hidden.has_deleted)
    }
}

/// Where the rows of a table come from.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum TableKind {
    /// Documents that users write.
    #[default]
    Stored,
    /// Documents that the server derives from other tables.
    MaterializedView,
    /// A query with this text, in which the names of tables have their schemas.
    View(String),
    /// A description of the server.
    System,
    /// It has none, and stands for the sequence of its only column.
    Sequence,
    /// It has none, and stands for a type.
    Enum(Arc<Enumeration>),
    /// It has none, and stands for the overloads of a stored function.
    Function(Vec<Arc<Routine>>),
}

/// A column of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TableColumn {
    /// Its name, which is that of the field.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// Whether it has `NOT NULL`.
    pub is_required: bool,
    /// Whether the type is a guess from a sample of documents. A value that does not fit then reads as null.
    pub is_inferred: bool,
    /// Whether it is only `jsonb` because strings are mixed with other values, or because no value is known.
    pub is_mixed: bool,
    /// Whether at least half of its inferred values are strings, and none is an object or an array.
    pub is_mostly_text: bool,
    /// Whether it has inferred values, and all of them are strings, numbers or booleans.
    pub has_only_scalars: bool,
    /// Whether the server maintains it, and `*` leaves it out.
    pub is_hidden: bool,
    /// Its default, as text.
    pub default: Option<String>,
    /// The expression of `GENERATED ALWAYS AS … STORED`.
    pub generated: Option<String>,
    /// How it numbers new rows.
    pub identity: Option<Identity>,
    /// Whether the default reads the clock or a sequence, or has no form in ReQL. A statement then evaluates its text, with the
    /// time and the zone of its session. The table applies all other defaults.
    pub has_session_default: bool,
    /// The sequences of its schema that the default draws from.
    pub used_sequences: Vec<String>,
    /// The sequences of its schema that are dropped with it.
    pub owned_sequences: Vec<String>,
    /// The sequence of its identity.
    pub sequence: Option<Arc<SequenceFacts>>,
    /// Its type, or that of its elements, if that is an enum.
    pub enumeration: Option<Arc<Enumeration>>,
    /// How many decimal places the values of a `numeric` without a modifier have at least. Their own scales are not stored.
    pub scale_min: u32,
    /// The text of `COMMENT ON`.
    pub comment: Option<String>,
}

impl TableColumn {
    /// Its default, in which sequences have the name of a schema.
    pub fn default_in(&self, schema: &str) -> Option<String> {
        let qualify = |text: String, name: &String| {
            text.replace(&sequence_call(None, name), &sequence_call(Some(schema), name))
        };
        Some(self.used_sequences.iter().fold(self.default.clone()?, qualify))
    }
}

/// The text with which a default draws from a sequence.
pub fn sequence_call(schema: Option<&str>, name: &str) -> String {
    let parts: Vec<_> =
        schema.into_iter().chain([name]).map(photondb_sql_functions::quote_identifier).collect();
    format!("nextval('{}'::regclass)", parts.join(".").replace('\'', "''"))
}

/// A type whose values are labels.
#[derive(Clone, Debug, PartialEq)]
pub struct Enumeration {
    /// Its OID, which it also has in a dump.
    pub oid: u32,
    /// Its name, without the schema.
    pub name: String,
    /// Its values, in their order.
    pub labels: Vec<String>,
}

/// The columns that a query finds in a sequence.
pub const SEQUENCE_COLUMNS: [(&str, Kind); 3] =
    [("last_value", Kind::Int8), ("log_cnt", Kind::Int8), ("is_called", Kind::Bool)];

/// How a sequence counts.
#[derive(Clone, Debug, PartialEq)]
pub struct SequenceFacts {
    /// Its name, without the schema.
    pub name: String,
    /// The type of its numbers.
    pub ty: Type,
    /// The first number.
    pub start: i64,
    /// The step, which is positive.
    pub increment: i64,
    /// The lowest number.
    pub minimum: i64,
    /// The highest number.
    pub maximum: i64,
}

/// The ways to declare that a column numbers new rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    /// `serial`
    Serial,
    /// `GENERATED BY DEFAULT AS IDENTITY`
    ByDefault,
    /// `GENERATED ALWAYS AS IDENTITY`
    Always,
}

/// An index or a key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Index {
    /// Its name in SQL, which is also that of its constraint.
    pub name: String,
    /// The name of the secondary index, or `None` for the key under which documents are stored.
    pub stored_name: Option<String>,
    /// How it finds rows.
    pub kind: IndexKind,
    /// The positions of its columns in [`Table::columns`].
    pub columns: Vec<usize>,
    /// The columns whose values are stored as `[false, value]`, or `[true]` for null. A row that has null in any other
    /// column of the index is not in it.
    pub wrapped_columns: Vec<usize>,
    /// Whether its stored values have the user before its columns.
    pub has_user_prefix: bool,
    /// Whether it is the primary key.
    pub is_primary: bool,
    /// Whether it refuses equal values.
    pub is_unique: bool,
    /// Whether it has `NULLS NOT DISTINCT`.
    pub are_nulls_equal: bool,
    /// The access method that `CREATE INDEX` has named, such as `gin`.
    pub access_method: Option<String>,
    /// Whether it belongs to a `PRIMARY KEY` or `UNIQUE` constraint.
    pub is_constraint: bool,
    /// Whether it only exists for a foreign key. Queries use it, but the catalog does not list it.
    pub is_hidden: bool,
    /// Its parts as `CREATE INDEX` has named them, such as `lower(mail)` or `age DESC`. Empty if they are just its columns.
    pub expressions: Vec<String>,
    /// The undeclared fields that each write has to fill for it, with their expressions. Most indexes need none.
    pub computed_fields: Vec<(String, String)>,
    /// The condition of a partial index.
    pub predicate: Option<String>,
    /// How queries can use it if it is partial or has expressions. Its kind is then [`IndexKind::Opaque`].
    pub formula: Option<IndexFormula>,
    /// The expressions of the type `tsvector` whose lexemes it lists, if it is ready. The id of a column is its position.
    pub vectors: Vec<crate::Expr>,
}

/// How an index finds rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum IndexKind {
    /// By the values of its columns, and by their ranges.
    #[default]
    Ordered,
    /// By words.
    Text,
    /// By the distance that this operator computes: `<=>`, `<->` or `<#>`.
    Vector(&'static str),
    /// By its formula, or in a way that queries cannot use, or not yet.
    Opaque,
}

/// A condition that all rows meet.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Check {
    /// The name of the constraint.
    pub name: String,
    /// The condition, as text.
    pub condition: String,
    /// Whether ReQL cannot express it, so that SQL tests it as a trigger would.
    pub needs_sql: bool,
    /// The bound condition, if ReQL tests it in UTC although it depends on the time zone.
    pub in_zone: Option<crate::Expr>,
}

/// A reference to the rows of a table.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ForeignKey {
    /// The name of the constraint.
    pub name: String,
    /// The positions of the referring columns in [`Table::columns`].
    pub columns: Vec<usize>,
    /// The OID of the referenced table.
    pub table_oid: u32,
    /// The names of the referenced columns.
    pub references: Vec<String>,
    /// What a deletion of the referenced row does.
    pub on_delete: ReferentialAction,
    /// What a change of the referenced values does.
    pub on_update: ReferentialAction,
    /// `None` unless it is deferrable, and else whether it is initially deferred.
    pub is_deferred: Option<bool>,
}

/// What happens to referring rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ReferentialAction {
    /// The write is refused.
    #[default]
    NoAction,
    /// The write is refused, as `RESTRICT` has declared.
    Restrict,
    /// They are deleted, or get the new values.
    Cascade,
    /// Their columns become null.
    SetNull,
}

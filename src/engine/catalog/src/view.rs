//! The setting `views` of a table, and the records that connect a view with the tables that it reads.

use photondb_base::{TableId, TreeId};
use photondb_datum::{Datum, Text};
use thiserror::Error;

/// Maximum length of the query of a view in bytes.
const QUERY_BYTES_MAX: usize = 64 * 1024;
/// Maximum number of views of one source.
const VIEWS_MAX: usize = 64;

/// An element of the setting `views`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViewRule {
    /// The name of the table that contains the view. It is in the same database.
    pub into: Text,
    /// The query as text.
    pub query: Text,
}

/// A view with the tables that the names in its rule stand for.
#[derive(Clone, Debug, PartialEq)]
pub struct ViewDefinition {
    /// The rule.
    pub rule: ViewRule,
    /// The table that contains the view. It is created if it does not exist.
    pub target: TableId,
    /// The primary key that this table needs.
    pub primary_key: Text,
    /// The tables that the query reads, beginning with its source, and the indexes that it uses in each.
    pub inputs: Vec<(TableId, Vec<Text>)>,
}

/// A view that reads a table.
#[derive(Clone, Debug, PartialEq)]
pub struct DependentView {
    /// Its rule.
    pub rule: ViewRule,
    /// The table that contains it.
    pub target: TableId,
    /// The tree in which writes leave notes for it.
    pub notes: TreeId,
    /// Whether the table is its source. Otherwise, the view only joins it.
    pub is_source: bool,
}

/// Why a view cannot be created, or prevents a change.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum ViewRuleError {
    /// The setting has the wrong form.
    #[error(
        "`views` must be null, or an array of at most {VIEWS_MAX} objects with the strings `into` and `query`."
    )]
    Malformed,
    /// A rule has an unknown field.
    #[error("Unexpected key `{0}` in `views`; a view has `into` and `query`.")]
    UnexpectedKey(String),
    /// A query is too long.
    #[error("The query of a view can have at most {QUERY_BYTES_MAX} bytes.")]
    LongQuery,
    /// Two views have the same table.
    #[error("Table `{0}` can't contain a second view or rollup.")]
    TargetTaken(String),
    /// The table for a new view has documents.
    #[error(
        "A new view needs an empty table, which `{0}` is not. If `into` names a new table, it is created."
    )]
    TargetNotEmpty(String),
    /// The table for a view has another primary key.
    #[error(
        "This view needs the primary key `{key}`, which table `{table}` does not have. Drop that table first."
    )]
    TargetKey {
        /// The table.
        table: String,
        /// The name of the key.
        key: String,
    },
    /// The table of a view would have a setting that changes or refuses rows.
    #[error(
        "The view `{0}` can't have a unique index, a write hook or `ttl`: its query decides what it contains."
    )]
    TargetSetting(String),
    /// A view would read its own rows.
    #[error("The view `{0}` would depend on itself.")]
    Cycle(String),
    /// A join would read a view, which lags behind the other tables.
    #[error("The view `{0}` can't join another view, because it could then show half a transaction.")]
    JoinedView(String),
    /// A join uses an index of another kind than ordinary ones.
    #[error("A view can only join by an ordinary index, which `{0}` is not.")]
    IndexKind(String),
    /// A table or an index that a view needs would be dropped or get another name.
    #[error("The view `{view}` needs {what} under this name. Drop or remove the view first.")]
    InUse {
        /// The view.
        view: String,
        /// The table or the index.
        what: String,
    },
}

impl ViewRule {
    /// Parses the value of the setting `views`. Null stands for none.
    pub fn parse_all(setting: &Datum) -> Result<Vec<Self>, ViewRuleError> {
        let mut rules: Vec<Self> = Vec::new();
        let items = match setting {
            Datum::Null => return Ok(rules),
            Datum::Array(items) if items.len() <= VIEWS_MAX => items,
            _ => return Err(ViewRuleError::Malformed),
        };
        for item in items.iter() {
            let rule = Self::parse(&item)?;
            if rules.iter().any(|other| other.into == rule.into) {
                return Err(ViewRuleError::TargetTaken(rule.into.to_string()));
            }
            rules.push(rule);
        }
        Ok(rules)
    }

    fn parse(item: &Datum) -> Result<Self, ViewRuleError> {
        let mut names = item.as_object().ok_or(ViewRuleError::Malformed)?.keys();
        if let Some(name) = names.find(|name| !matches!(name.as_str(), "into" | "query")) {
            return Err(ViewRuleError::UnexpectedKey(name.to_string()));
        }
        let text =
            |name| item.get(name).and_then(|text| text.as_text().cloned()).ok_or(ViewRuleError::Malformed);
        let rule = Self { into: text("into")?, query: text("query")? };
        if rule.query.len() > QUERY_BYTES_MAX { Err(ViewRuleError::LongQuery) } else { Ok(rule) }
    }

    /// The element of the setting `views`.
    pub fn describe(&self) -> Datum {
        Datum::object([
            ("into", Datum::String(self.into.clone())),
            ("query", Datum::String(self.query.clone())),
        ])
    }
}

//! Rules as a part of a table, with their hidden indexes.

use std::any::Any;
use std::fmt;
use std::sync::{Arc, OnceLock};

use photondb_datum::{Datum, DatumRef, Text};
use photondb_table::IndexLayout;

use super::{FieldKind, RuleField, Rules};
use crate::codec::{
    FORMAT_VERSION_ACCESS, FORMAT_VERSION_FIELD_RULES, FORMAT_VERSION_PAUSED_RULES,
    FORMAT_VERSION_RULE_REFERENCES, whole,
};
use crate::command::Edit;
use crate::error::CatalogError;
use crate::hidden_index::HiddenIndex;
use crate::model::Table;
use crate::record::Fields;

/// The rules of a table.
#[derive(Clone, Debug, PartialEq)]
pub struct TableRules {
    /// The value that the user set.
    pub rules: Arc<Rules>,
    /// The version of the metadata that has set them. Other rules of the table have another one.
    pub version: u64,
    /// One for each ordinary field that the clauses compare. Paused rules keep those of their predecessors.
    pub indexes: Vec<HiddenIndex>,
    compiled: Compiled,
}

/// What the evaluator has made of the rules. A copy is empty, because tables are copied to be changed.
#[derive(Default)]
struct Compiled(OnceLock<Box<dyn Any + Send + Sync>>);

impl Clone for Compiled {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for Compiled {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl fmt::Debug for Compiled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Compiled")
    }
}

impl TableRules {
    /// The hidden index on a field. The primary key needs none.
    pub fn index_of(&self, field: &RuleField) -> Option<&HiddenIndex> {
        self.indexes.iter().find(|index| index.field == *field.text())
    }

    /// The result of `compile`, which is kept until the table changes. `None` if a result of another type is kept.
    pub fn compiled<T: Any + Send + Sync>(&self, compile: impl FnOnce() -> T) -> Option<&T> {
        self.compiled.0.get_or_init(|| Box::new(compile())).downcast_ref()
    }

    /// The part of a table's record.
    pub(crate) fn record(&self) -> Datum {
        Datum::object([
            ("definition", self.rules.describe()),
            ("indexes", Datum::array(self.indexes.iter().map(HiddenIndex::record))),
            ("version", whole(self.version)),
        ])
    }

    /// Reads the result of [`TableRules::record`].
    pub(crate) fn read(record: DatumRef<'_>, primary_key: &str) -> Result<Self, CatalogError> {
        let fields = Fields::of(record);
        let rules =
            fields.read("definition", |rules| Rules::parse(&rules.to_datum(), primary_key).ok()?)?;
        Ok(Self {
            rules: Arc::new(rules),
            indexes: fields.items("indexes")?.map(HiddenIndex::read).collect::<Result<_, _>>()?,
            version: fields.whole("version")?,
            compiled: Compiled::default(),
        })
    }
}

/// Whether the result of [`TableRules::record`] has an index that must be built.
pub(crate) fn has_unfinished_index(record: DatumRef<'_>) -> bool {
    let is_ready = |index: DatumRef<'_>| index.get("ready").and_then(DatumRef::as_bool) == Some(true);
    !Fields::of(record).items("indexes").is_ok_and(|mut indexes| indexes.all(is_ready))
}

impl Table {
    /// Whether it is closed to restricted users for a moment, until it gets its next rules.
    pub fn is_paused(&self) -> bool {
        self.rules.as_ref().is_some_and(|stored| stored.rules.is_paused)
    }
}

impl HiddenIndex {
    /// The index of a rule in the form that tables need.
    pub(crate) fn rule_layout(&self) -> IndexLayout {
        self.layout(format!("rule on {}", self.field), RuleField::index_function(&self.field))
    }
}

/// Sets or removes the rules of a table. Fields that they still compare keep their indexes. A new table has no
/// documents, so its indexes are complete.
pub(crate) fn set(
    edit: &mut Edit,
    table: &mut Table,
    rules: Option<Rules>,
    is_new: bool,
) -> Result<(), CatalogError> {
    if table.rules.as_ref().map(|known| known.rules.as_ref()) == rules.as_ref() {
        return Ok(());
    }
    let mut former = table.rules.take().map(|former| former.indexes).unwrap_or_default();
    if let Some(rules) = rules {
        edit.state.require_format(FORMAT_VERSION_ACCESS);
        if rules.referenced_tables().next().is_some() {
            edit.state.require_format(FORMAT_VERSION_RULE_REFERENCES);
        }
        if !rules.field_rules.is_empty() || rules.describe().get("undeclared").is_some() {
            admit_field_rules(edit, table, &rules)?;
        }
        let mut indexes: Vec<HiddenIndex> = Vec::new();
        if rules.is_paused {
            admit_pause(edit)?;
            indexes.append(&mut former);
        }
        for field in rules.fields().filter(|field| field.kind() == FieldKind::Ordinary) {
            let is_on_field = |index: &HiddenIndex| index.field == *field.text();
            if let Some(position) = former.iter().position(is_on_field) {
                indexes.push(former.remove(position));
            } else if !indexes.iter().any(is_on_field) {
                indexes.push(HiddenIndex::new(
                    field.text().clone(),
                    edit.new_tree_beside(table.tree),
                    is_new,
                ));
            }
        }
        let (rules, version) = (Arc::new(rules), edit.state.version + 1);
        table.rules = Some(TableRules { rules, version, indexes, compiled: Compiled::default() });
    }
    former.iter().for_each(|index| edit.batch.drop_tree(index.tree));
    Ok(())
}

/// Servers of the last release could not load a table with paused rules.
fn admit_pause(edit: &mut Edit) -> Result<(), CatalogError> {
    if !edit.state.is_upgraded() {
        let message = "Rules can only be paused when the upgrade of the cluster is finished.";
        return Err(CatalogError::Declarations(message.to_owned()));
    }
    edit.state.require_format(FORMAT_VERSION_PAUSED_RULES);
    Ok(())
}

/// Servers of the last release could not load a table with rules for fields.
fn admit_field_rules(edit: &mut Edit, table: &Table, rules: &Rules) -> Result<(), CatalogError> {
    let refuse = |message: String| Err(CatalogError::Declarations(message));
    if !edit.state.is_upgraded() {
        return refuse("Fields can only have rules when the upgrade of the cluster is finished.".to_owned());
    }
    let key_columns = &table.declarations().key_columns;
    if let Some(rule) = rules.field_rules.iter().find(|rule| key_columns.contains(&rule.name)) {
        return refuse(format!(
            "In `rules.fields.{}`: A column of the primary key cannot have a rule.",
            rule.name
        ));
    }
    let is_key = |name: &&Text| key_columns.contains(name) || **name == table.primary_key;
    for rule in rules.field_rules.iter().filter(|rule| rule.may_hide()) {
        if let Some(column) = table.generated_from(&rule.name).find(is_key) {
            let problem = format!("The primary key is computed from it in `{column}`, and would reveal it.");
            return refuse(format!("In `rules.fields.{}`: {problem}", rule.name));
        }
    }
    edit.state.require_format(FORMAT_VERSION_FIELD_RULES);
    Ok(())
}

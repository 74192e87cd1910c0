//! The field `graphql` of `table_config`.

use std::collections::{BTreeMap, BTreeSet};

use photondb_base::IndexKind;
use photondb_datum::{Datum, Text};
use photondb_table::{ColumnType, ScalarType};

use super::names::{DOCUMENT_FIELD, SCALARS, legal, scalar_name};
use super::{Result, invalid};
use crate::model::{Database, Table};
use crate::state::State;

/// Maximum number of fields, and of relations.
const ENTRIES_MAX: usize = 1600;
/// Maximum length of a name in bytes.
const NAME_BYTES_MAX: usize = 256;

/// How GraphQL serves a table.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct GraphqlSettings {
    /// Replaces the name of the table.
    pub name: Option<Text>,
    /// The types of fields that are no declared columns.
    pub fields: Option<BTreeMap<Text, ColumnType>>,
    /// The relations besides those of foreign keys, by their names.
    pub relations: BTreeMap<Text, RelationSetting>,
    /// Those of `fields` that a sample has found, and no user has named. Their names are data of the rows.
    pub(super) sampled: BTreeSet<Text>,
}

/// Finds rows of a table in the same database by the value of a field.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct RelationSetting {
    /// The field with the value.
    pub field: Text,
    /// The name of the other table.
    pub table: Text,
    /// Its index. `None` for its primary key.
    pub index: Option<Text>,
}

impl GraphqlSettings {
    /// Reads the setting. `None` for null. The error names the place of the mistake.
    pub fn parse(setting: &Datum) -> Result<Option<Self>> {
        if setting.is_null() {
            return Ok(None);
        }
        let mut settings = Self::default();
        for (key, value) in entries("", setting)? {
            match key.as_str() {
                "name" => settings.name = Some(checked_name(".name", text(".name", &value)?)?),
                "fields" => {
                    let fields = settings.fields.insert(BTreeMap::new());
                    for (field, name) in entries(".fields", &value)? {
                        fields.insert(field.clone(), field_type(&format!(".fields.{field}"), &name)?);
                    }
                }
                "relations" => {
                    for (name, relation) in entries(".relations", &value)? {
                        let relation = RelationSetting::parse(&format!(".relations.{name}"), &relation)?;
                        settings.relations.insert(checked_name(".relations", name)?, relation);
                    }
                }
                _ => {
                    return Err(invalid(
                        "",
                        format!("Expected `name`, `fields` or `relations`, but found `{key}`"),
                    ));
                }
            }
        }
        Ok(Some(settings))
    }

    /// The setting. It is stored in this form, beside the names of the fields that are not sampled.
    pub fn describe(&self) -> Datum {
        let type_name = |column_type: &ColumnType| {
            let name = scalar_name(column_type.scalar);
            if column_type.is_array { Datum::from(format!("[{name}]")) } else { Datum::from(name) }
        };
        let mut setting = Vec::from_iter(self.name.clone().map(|name| ("name", Datum::from(name))));
        if let Some(fields) = &self.fields {
            setting.push((
                "fields",
                Datum::object(fields.iter().map(|(name, it)| (name.clone(), type_name(it)))),
            ));
        }
        if !self.relations.is_empty() {
            let relations = self.relations.iter().map(|(name, it)| (name.clone(), it.describe()));
            setting.push(("relations", Datum::object(relations)));
        }
        Datum::object(setting)
    }

    /// Sets `fields` to the types in some documents. It leaves out those whose names would clash.
    pub fn infer_fields(&mut self, sample: &[Datum]) {
        let mut found: BTreeMap<Text, Option<ScalarType>> = BTreeMap::new();
        for (field, value) in sample.iter().filter_map(Datum::as_object).flat_map(|row| row.iter()) {
            if field.len() > NAME_BYTES_MAX || found.len() == ENTRIES_MAX && !found.contains_key(&field) {
                continue;
            }
            let known = found.entry(field).or_default();
            let scalar = match value {
                Datum::Null => continue,
                Datum::Bool(_) => ScalarType::Boolean,
                Datum::Number(_) => ScalarType::Double,
                Datum::String(_) => ScalarType::Text,
                Datum::Binary(_) => ScalarType::Bytea,
                _ if value.is_time() => ScalarType::TimestampTz,
                _ => ScalarType::Json,
            };
            *known = Some(if known.is_none_or(|known| known == scalar) { scalar } else { ScalarType::Json });
        }
        let mut found = Vec::from_iter(found);
        found.sort_by_key(|(field, _)| legal(field) != field.as_str());
        let mut taken = BTreeSet::from([DOCUMENT_FIELD.to_owned()]);
        found.retain(|(field, _)| taken.insert(legal(field)));
        let typed = |(field, scalar): (Text, Option<ScalarType>)| {
            (
                Text::from(field.as_str()),
                ColumnType { scalar: scalar.unwrap_or(ScalarType::Json), is_array: false },
            )
        };
        let fields: BTreeMap<Text, ColumnType> = found.into_iter().map(typed).collect();
        self.sampled = fields.keys().cloned().collect();
        self.fields = Some(fields);
    }

    /// Lets the sampled fields of `former` stay sampled if they are unchanged. `update` repeats them unasked.
    pub fn inherit_sample(&mut self, former: &Self) {
        let (Some(fields), Some(known)) = (&self.fields, &former.fields) else { return };
        self.sampled =
            former.sampled.iter().filter(|name| fields.get(*name) == known.get(*name)).cloned().collect();
    }

    /// The names of the fields that are not sampled.
    pub(crate) fn named_fields(&self) -> Vec<Datum> {
        let names = self.fields.iter().flat_map(BTreeMap::keys);
        names.filter(|name| !self.sampled.contains(*name)).cloned().map(Datum::String).collect()
    }

    /// Fails if a relation that `former` lacks names no table or index.
    pub fn check_relations(&self, state: &State, database: &Database, former: Option<&Self>) -> Result<()> {
        for (name, relation) in &self.relations {
            if former.is_some_and(|former| former.relations.get(name) == Some(relation)) {
                continue;
            }
            let table = &relation.table;
            let problem = match state.table_in(database, table) {
                Ok(target) if relation.has_index_in(target) => continue,
                Ok(_) => format!(
                    "Table `{table}` has no ordered index `{}`",
                    relation.index.as_deref().unwrap_or_default()
                ),
                Err(_) => format!("Table `{table}` does not exist"),
            };
            return Err(invalid(&format!(".relations.{name}"), problem));
        }
        Ok(())
    }
}

impl RelationSetting {
    fn parse(place: &str, setting: &Datum) -> Result<Self> {
        let mut parts = entries(place, setting)?;
        let mut take =
            |key: &str| parts.remove(key).map(|it| text(&format!("{place}.{key}"), &it)).transpose();
        match (take("field")?, take("table")?, take("index")?) {
            (Some(field), Some(table), index) if parts.is_empty() => Ok(Self { field, table, index }),
            _ => Err(invalid(place, "Expected `field`, `table` and optionally `index`")),
        }
    }

    fn describe(&self) -> Datum {
        let parts =
            [("field", Some(&self.field)), ("table", Some(&self.table)), ("index", self.index.as_ref())];
        Datum::object(parts.into_iter().filter_map(|(key, value)| Some((key, Datum::from(value?.clone())))))
    }

    pub(super) fn has_index_in(&self, target: &Table) -> bool {
        self.index.as_ref().is_none_or(|name| {
            *name == target.primary_key
                || target
                    .indexes
                    .get(name)
                    .is_some_and(|index| matches!(index.kind, IndexKind::Ordered { .. }))
        })
    }
}

/// The entries of an object. Null removes one, because `update` merges objects.
fn entries(place: &str, value: &Datum) -> Result<BTreeMap<Text, Datum>> {
    let Some(object) = value.as_object().filter(|object| !object.is_pseudo()) else {
        return Err(invalid(place, format!("Expected an object, but found {}", value.print_truncated())));
    };
    if object.len() > ENTRIES_MAX || object.keys().any(|key| key.len() > NAME_BYTES_MAX) {
        return Err(invalid(
            place,
            format!("Expected at most {ENTRIES_MAX} names of up to {NAME_BYTES_MAX} bytes"),
        ));
    }
    Ok(object.iter().filter(|(_, value)| !value.is_null()).collect())
}

fn text(place: &str, value: &Datum) -> Result<Text> {
    let text = value.as_str().filter(|text| text.len() <= NAME_BYTES_MAX).map(Text::from);
    text.ok_or_else(|| invalid(place, format!("Expected a string of up to {NAME_BYTES_MAX} bytes")))
}

fn checked_name(place: &str, name: Text) -> Result<Text> {
    let nearest = legal(&name);
    if nearest == name.as_str() {
        return Ok(name);
    }
    Err(invalid(place, format!("GraphQL does not allow the name `{name}`. Use one such as `{nearest}`")))
}

fn field_type(place: &str, value: &Datum) -> Result<ColumnType> {
    let name = text(place, value)?;
    let element = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let found = SCALARS.iter().find(|(known, _)| *known == element.unwrap_or(&name));
    found.map(|(_, scalar)| ColumnType { scalar: *scalar, is_array: element.is_some() }).ok_or_else(|| {
        let names = SCALARS.map(|(name, _)| name).join(", ");
        invalid(place, format!("Expected one of {names}, or a list such as [String], but found `{name}`"))
    })
}

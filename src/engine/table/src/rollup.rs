//! The rule of a rollup: a table with aggregates of another one for spans of time, its windows.

use photondb_base::IndexKind;
use photondb_datum::{Datum, Text, packed};
use photondb_series::{WindowError, Windows};
use thiserror::Error;

use crate::rollup_setup::RollupSetup;

/// The kind of the hidden index that each rollup has.
const INDEX_KIND: &str = "rollup";

/// Maximum number of fields that a rollup aggregates or groups by.
const FIELDS_MAX: usize = 64;

/// The name of the field with the number of documents in a window.
pub(crate) const COUNT_FIELD: &str = "count";

/// The names of the aggregates that a result has for each field.
pub(crate) const AGGREGATES: [&str; 6] = ["count", "sum", "min", "max", "first", "last"];

/// Which documents a rollup aggregates, and how.
#[derive(Clone, Debug, PartialEq)]
pub struct RollupRule {
    /// The name of the table that contains the aggregates. It is in the same database.
    pub into: Text,
    /// The field with the time of a document.
    pub time: Text,
    /// The length of a window in seconds, or in `unit`.
    pub every: f64,
    /// The unit of the calendar, if the windows follow it.
    pub unit: Option<Text>,
    /// The time zone of the calendar. UTC by default.
    pub timezone: Option<Text>,
    /// Whether the documents are results of a rollup even if none writes to their table.
    pub merge: bool,
    /// Whether a new rollup continues the results that its table has. Only its setup remembers this.
    pub resume: bool,
    /// The fields whose values have windows of their own.
    pub by: Vec<Text>,
    /// The fields whose numbers are aggregated.
    pub fields: Vec<Text>,
}

/// Why the setting `rollups` is invalid.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum RollupError {
    /// It is not an array of objects.
    #[error("`rollups` must be an array of objects, or null (got {0}).")]
    NotObjects(&'static str),
    /// A rollup has an unknown field.
    #[error(
        "Unexpected key `{0}` in `rollups`; a rollup has `into`, `time`, `every`, `unit`, `timezone`, `by`, `fields`, `merge` and `resume`."
    )]
    UnexpectedKey(String),
    /// The name of a table or a field is missing or not a string.
    #[error("`{0}` in `rollups` must be {1}.")]
    Invalid(&'static str, &'static str),
    /// The documents of a rollup would have two fields with the same name.
    #[error("A rollup can't use the field `{0}` twice; `count` and `id` are fields of the result.")]
    RepeatedField(String),
    /// Two rollups of a table have the same target.
    #[error("Two rollups can't have the same table `{0}` in `into`.")]
    RepeatedTarget(String),
    /// The length, the unit or the zone of the windows is wrong.
    #[error(transparent)]
    Windows(#[from] WindowError),
    /// A rollup of another one uses a field that its results lack.
    #[error(
        "`{name}` in `{key}` can't be used for a rollup of `{table}`: the rollup that writes this table does not have it in `{key}`."
    )]
    NotInSource {
        /// The field of the rule.
        key: &'static str,
        /// The name in it.
        name: String,
        /// The table with the results.
        table: String,
    },
    /// A rollup of another one would have to divide its windows.
    #[error(
        "The windows of the rollup into `{into}` must consist of whole windows of `{table}`. Choose lengths and time zones that fit, or summarize the original documents."
    )]
    SplitWindows {
        /// The target of the second rollup.
        into: String,
        /// The target of the first rollup.
        table: String,
    },
    /// A new rollup would write to a table whose rollup reads ordinary documents.
    #[error(
        "The rollup of `{table}` into `{into}` does not merge the results of another rollup. Give its rule `merge: true` first."
    )]
    NotMerged {
        /// The target of the existing rollup.
        into: String,
        /// The target of the new rollup.
        table: String,
    },
}

impl RollupRule {
    /// Parses the value of the setting `rollups`. Null stands for none.
    pub fn parse_all(datum: &Datum) -> Result<Vec<Self>, RollupError> {
        let rules: Vec<Self> = match datum {
            Datum::Null => Vec::new(),
            Datum::Array(rules) => rules.iter().map(|rule| Self::parse(&rule)).collect::<Result<_, _>>()?,
            other => return Err(RollupError::NotObjects(other.type_name())),
        };
        rules.iter().try_for_each(|rule| rule.windows().map(drop))?;
        match repeated(rules.iter().map(|rule| &rule.into)) {
            Some(into) => Err(RollupError::RepeatedTarget(into.to_string())),
            None => Ok(rules),
        }
    }

    /// Parses one rule, without looking up its unit and its zone.
    pub(crate) fn parse(datum: &Datum) -> Result<Self, RollupError> {
        let Datum::Object(object) = datum else { return Err(RollupError::NotObjects(datum.type_name())) };
        let known = ["into", "time", "every", "unit", "timezone", "by", "fields", "merge", "resume"];
        if let Some((name, _)) = object.iter().find(|(name, _)| !known.contains(&name.as_str())) {
            return Err(RollupError::UnexpectedKey(name.to_string()));
        }
        let name = |field, what| {
            let name = datum.get(field).and_then(|name| name.as_text().cloned());
            name.filter(|name| !name.is_empty()).ok_or(RollupError::Invalid(field, what))
        };
        let names = |field: &'static str| match datum.get(field) {
            None | Some(Datum::Null) => Ok(Vec::new()),
            Some(Datum::Array(names)) if names.len() <= FIELDS_MAX => names
                .iter()
                .map(|name| name.as_text().cloned().filter(|name| !name.is_empty()))
                .collect::<Option<Vec<Text>>>()
                .ok_or(RollupError::Invalid(field, "an array of field names")),
            _ => Err(RollupError::Invalid(field, "an array of at most 64 field names")),
        };
        let option = |field| datum.get(field).filter(|value| !value.is_null());
        let optional_name = |field, what| option(field).map(|_| name(field, what)).transpose();
        let flag = |field| {
            option(field)
                .map_or(Some(false), |flag| flag.as_bool())
                .ok_or(RollupError::Invalid(field, "true or false"))
        };
        let every = datum.get("every").and_then(|every| every.as_number()).filter(|every| *every >= 0.001);
        let rule = Self {
            into: name("into", "the name of a table")?,
            time: name("time", "the name of a field with a time")?,
            every: every.ok_or(RollupError::Invalid(
                "every",
                "a number of seconds, at least 0.001, or a number of the calendar's `unit`",
            ))?,
            unit: optional_name("unit", "a string, such as `day`")?,
            timezone: optional_name("timezone", "a string, such as `Europe/Berlin`")?,
            merge: flag("merge")?,
            resume: flag("resume")?,
            by: names("by")?,
            fields: names("fields")?,
        };
        let fixed = [Text::from_static("id"), Text::from_static(COUNT_FIELD)];
        match repeated(fixed.iter().chain(rule.names())) {
            Some(field) => Err(RollupError::RepeatedField(field.to_string())),
            None => Ok(rule),
        }
    }

    /// The element of the setting `rollups`.
    pub fn describe(&self) -> Datum {
        Datum::object(self.described_fields())
    }

    pub(crate) fn described_fields(&self) -> Vec<(&'static str, Datum)> {
        let names = |names: &[Text]| Datum::array(names.iter().cloned().map(Datum::String));
        let mut fields = vec![
            ("into", Datum::String(self.into.clone())),
            ("time", Datum::String(self.time.clone())),
            ("every", Datum::Number(self.every)),
            ("by", names(&self.by)),
            ("fields", names(&self.fields)),
        ];
        fields.extend(self.unit.clone().map(|unit| ("unit", Datum::String(unit))));
        fields.extend(self.timezone.clone().map(|zone| ("timezone", Datum::String(zone))));
        fields.extend(self.merge.then_some(("merge", Datum::Bool(true))));
        fields
    }

    /// The windows, by this program's database of time zones.
    pub(crate) fn windows(&self) -> Result<Windows, RollupError> {
        Ok(Windows::new(self.every, self.unit.as_deref(), self.timezone.as_deref())?)
    }

    /// The names of all fields that it reads.
    pub(crate) fn names(&self) -> impl Iterator<Item = &Text> {
        [&self.time].into_iter().chain(&self.by).chain(&self.fields)
    }

    /// Whether a name can be a path.
    pub(crate) fn has_dots(&self) -> bool {
        self.names().any(|name| name.contains('.'))
    }

    /// Whether a name stands for the aggregates of a field in the results, or for one of them.
    pub(crate) fn has_numbers_in(&self, name: &str) -> bool {
        let has = |name: &str| self.fields.iter().any(|field| field.as_str() == name);
        has(name)
            || name.rsplit_once('.').is_some_and(|(field, part)| has(field) && AGGREGATES.contains(&part))
    }

    /// The kind of the hidden index of a rollup. Its stored function is the rule with its setup, packed.
    pub fn index_kind() -> IndexKind {
        IndexKind::Named(INDEX_KIND.into())
    }

    /// The rule and the setup of a hidden index. `None` for indexes of other kinds.
    pub(crate) fn of_index(kind: &IndexKind, stored: &bytes::Bytes) -> Option<(Self, RollupSetup)> {
        let is_rollup = matches!(kind, IndexKind::Named(name) if **name == *INDEX_KIND);
        RollupSetup::decode(&is_rollup.then(|| packed::decode(stored.clone()).ok())??)
    }
}

/// A name that occurs twice.
fn repeated<'a>(names: impl Iterator<Item = &'a Text>) -> Option<&'a Text> {
    let mut seen = std::collections::BTreeSet::new();
    names.into_iter().find(|name| !seen.insert(name.as_str()))
}

#[cfg(test)]
mod tests {
    use photondb_datum::json;

    use super::*;

    fn parse(text: &str) -> Result<Vec<RollupRule>, RollupError> {
        RollupRule::parse_all(&json::parse(text.as_bytes(), json::ParseLimits::default()).unwrap())
    }

    #[test]
    fn rules_are_parsed_and_described() {
        let text = r#"[{"by":["device"],"every":300,"fields":["t"],"into":"m_5m","time":"ts"}]"#;
        let rules = parse(text).unwrap();
        assert_eq!(json::to_string(&Datum::array(rules.iter().map(RollupRule::describe))).unwrap(), text);
        let stored = packed::encode(&rules[0].describe());
        assert_eq!(RollupRule::of_index(&RollupRule::index_kind(), &stored).unwrap().0, rules[0]);
        assert_eq!(RollupRule::of_index(&IndexKind::Named("text".into()), &stored), None);
        assert_eq!((parse("null"), parse("[]")), (Ok(Vec::new()), Ok(Vec::new())));
        let short = parse(r#"[{"into":"a","time":"ts","every":1}]"#).unwrap();
        assert!(short[0].by.is_empty() && short[0].fields.is_empty());
    }

    #[test]
    fn mistakes_are_named() {
        let rule =
            |more: &str| parse(&format!(r#"[{{"into":"a","time":"ts","every":60{more}}}]"#)).unwrap_err();
        assert_eq!(parse("5").unwrap_err(), RollupError::NotObjects("NUMBER"));
        assert_eq!(parse("[5]").unwrap_err(), RollupError::NotObjects("NUMBER"));
        assert_eq!(rule(r#","hours":1"#), RollupError::UnexpectedKey("hours".to_owned()));
        assert!(matches!(rule(r#","by":"device""#), RollupError::Invalid("by", _)));
        assert!(matches!(rule(r#","fields":[1]"#), RollupError::Invalid("fields", _)));
        assert!(matches!(rule(r#","merge":1"#), RollupError::Invalid("merge", _)));
        assert!(matches!(rule(r#","unit":1"#), RollupError::Invalid("unit", _)));
        for windows in
            [r#","unit":"fortnight""#, r#","timezone":"UTC""#, r#","unit":"day","timezone":"Mars""#]
        {
            assert!(matches!(rule(windows), RollupError::Windows(_)), "{windows}");
        }
        for repeated in [r#","by":["ts"]"#, r#","fields":["count"]"#, r#","by":["x"],"fields":["x"]"#] {
            assert!(matches!(rule(repeated), RollupError::RepeatedField(_)), "{repeated}");
        }
        for every in ["0", "-60", "null", "\"1h\""] {
            let text = format!(r#"[{{"into":"a","time":"ts","every":{every}}}]"#);
            assert!(matches!(parse(&text).unwrap_err(), RollupError::Invalid("every", _)), "{every}");
        }
        let twice = r#"[{"into":"a","time":"ts","every":1},{"into":"a","time":"ts","every":2}]"#;
        assert_eq!(parse(twice).unwrap_err(), RollupError::RepeatedTarget("a".to_owned()));
    }
}

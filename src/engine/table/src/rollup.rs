//! The rule of a rollup: a table with aggregates of another one for equal time spans, its windows.

use photondb_base::IndexKind;
use photondb_datum::{Datum, Text, packed};
use thiserror::Error;

use crate::error::RowError;

/// The kind of the hidden index that each rollup has.
const INDEX_KIND: &str = "rollup";

/// Maximum number of fields that a rollup aggregates or groups by.
const FIELDS_MAX: usize = 64;

/// The name of the field with the number of documents in a window.
pub(crate) const COUNT_FIELD: &str = "count";

/// Which documents a rollup aggregates, and how.
#[derive(Clone, Debug, PartialEq)]
pub struct RollupRule {
    /// The name of the table that contains the aggregates. It is in the same database.
    pub into: Text,
    /// The field with the time of a document.
    pub time: Text,
    /// The length of a window in seconds.
    pub every: f64,
    /// The fields whose values have windows of their own.
    pub by: Vec<Text>,
    /// The fields whose numbers are aggregated.
    pub fields: Vec<Text>,
}

/// Why the setting `rollups` is invalid.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RollupError {
    /// It is not an array of objects.
    #[error("`rollups` must be an array of objects, or null (got {0}).")]
    NotObjects(&'static str),
    /// A rollup has an unknown field.
    #[error("Unexpected key `{0}` in `rollups`; a rollup has `into`, `time`, `every`, `by` and `fields`.")]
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
}

impl RollupRule {
    /// Parses the value of the setting `rollups`. Null stands for none.
    pub fn parse_all(datum: &Datum) -> Result<Vec<Self>, RollupError> {
        let rules: Vec<Self> = match datum {
            Datum::Null => Vec::new(),
            Datum::Array(rules) => rules.iter().map(|rule| Self::parse(&rule)).collect::<Result<_, _>>()?,
            other => return Err(RollupError::NotObjects(other.type_name())),
        };
        match repeated(rules.iter().map(|rule| &rule.into)) {
            Some(into) => Err(RollupError::RepeatedTarget(into.to_string())),
            None => Ok(rules),
        }
    }

    fn parse(datum: &Datum) -> Result<Self, RollupError> {
        let Datum::Object(object) = datum else { return Err(RollupError::NotObjects(datum.type_name())) };
        let known = ["into", "time", "every", "by", "fields"];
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
        let every = datum.get("every").and_then(|every| every.as_number()).filter(|every| *every >= 0.001);
        let rule = Self {
            into: name("into", "the name of a table")?,
            time: name("time", "the name of a field with a time")?,
            every: every.ok_or(RollupError::Invalid("every", "a number of seconds, at least 0.001"))?,
            by: names("by")?,
            fields: names("fields")?,
        };
        let fixed = [Text::from_static("id"), Text::from_static(COUNT_FIELD)];
        let all = fixed.iter().chain([&rule.time]).chain(&rule.by).chain(&rule.fields);
        match repeated(all) {
            Some(field) => Err(RollupError::RepeatedField(field.to_string())),
            None => Ok(rule),
        }
    }

    /// The element of the setting `rollups`.
    pub fn describe(&self) -> Datum {
        let names = |names: &[Text]| Datum::array(names.iter().cloned().map(Datum::String));
        Datum::object([
            ("into", Datum::String(self.into.clone())),
            ("time", Datum::String(self.time.clone())),
            ("every", Datum::Number(self.every)),
            ("by", names(&self.by)),
            ("fields", names(&self.fields)),
        ])
    }

    /// The kind of the hidden index of a rollup. Its stored function is the packed description of the rule.
    pub fn index_kind() -> IndexKind {
        IndexKind::Named(INDEX_KIND.into())
    }

    /// The rule of a hidden index. `None` for indexes of other kinds.
    pub(crate) fn of_index(kind: &IndexKind, stored: &[u8]) -> Option<Result<Self, RowError>> {
        let is_rollup = matches!(kind, IndexKind::Named(name) if **name == *INDEX_KIND);
        is_rollup.then(|| {
            let damaged = |_| RowError::new("the rule of a rollup is damaged");
            let described = packed::decode(bytes::Bytes::copy_from_slice(stored)).map_err(damaged)?;
            Self::parse(&described).map_err(|error| RowError::new(error.to_string()))
        })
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
        assert_eq!(RollupRule::of_index(&RollupRule::index_kind(), &stored), Some(Ok(rules[0].clone())));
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

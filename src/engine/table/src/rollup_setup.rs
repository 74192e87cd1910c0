//! The properties of a rollup that are decided when it is created.
//!
//! The entries of its index depend on them, so they are stored with the rule. All servers and all later versions then
//! put a document into the same window, even if they have another database of time zones.

use std::borrow::Cow;

use bytes::Bytes;
use photondb_datum::{Datum, Text, pseudo};
use photondb_series::{Calendar, Windows, approximate_start};

use crate::rollup::{RollupError, RollupRule};

/// The version of rollups that follow paths, merge summaries and have calendar windows.
const VERSION: f64 = 2.0;
/// The version of [complete](RollupSetup::is_complete) ones.
const VERSION_COMPLETE: f64 = 3.0;
/// The fields that a stored rule has in addition.
const SETUP_FIELDS: [&str; 5] = ["version", "zone_rules", "merges", "source", "resumes"];
/// Only so many dots of a name can divide it into the name of an object and a path in it.
const PATH_DOTS_MAX: usize = 16;
/// The precision of times in seconds.
const TIME_PRECISION: f64 = 0.001;

/// How a rollup applies its rule.
#[derive(Clone, Debug, PartialEq)]
pub struct RollupSetup {
    windows: Windows,
    input: Input,
    resumes: bool,
    is_complete: bool,
}

/// What a rollup reads.
#[derive(Clone, Debug, PartialEq)]
enum Input {
    /// The top-level fields of documents, as version 1 does.
    TopLevelFields,
    /// Any fields of documents.
    Documents,
    /// The results of another rollup, with its rule and its setup if they are known.
    Summaries(Option<Box<(RollupRule, RollupSetup)>>),
}

impl RollupSetup {
    /// The setup of a new rollup. `source` is the rollup that writes the table which it reads.
    pub fn new(rule: &RollupRule, source: Option<(&RollupRule, &Self)>) -> Result<Self, RollupError> {
        let mut setup = Self {
            windows: rule.windows()?,
            input: Input::Documents,
            resumes: rule.resume,
            is_complete: false,
        };
        if rule.merge || source.is_some() {
            // The source's own source is irrelevant.
            let source = source.map(|(rule, setup)| {
                Box::new((
                    rule.clone(),
                    Self {
                        windows: setup.windows.clone(),
                        input: Input::Documents,
                        resumes: false,
                        is_complete: false,
                    },
                ))
            });
            setup.input = Input::Summaries(source);
        }
        source.map_or(Ok(()), |source| setup.check_source(rule, source))?;
        Ok(setup)
    }

    /// The same setup, but [complete](Self::is_complete).
    pub fn completed(self) -> Self {
        Self { is_complete: true, ..self }
    }

    /// Whether null is a group, and the results are only read while they count every stored document that has a time, with
    /// all its values.
    pub fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Whether it has version 1, which neither follows paths nor merges summaries.
    pub fn is_first_version(&self) -> bool {
        self.input == Input::TopLevelFields
    }

    /// Whether the results that its table has at the start go on counting.
    pub(crate) fn resumes(&self) -> bool {
        self.resumes
    }

    /// Whether the documents that it reads are the results of another rollup.
    pub fn merges(&self) -> bool {
        matches!(self.input, Input::Summaries(_))
    }

    /// Whether a new rollup with the same rule might have other results: it would follow paths, merge the summaries
    /// of a source, group by null, or use newer rules of its time zone.
    pub fn is_outdated(&self, rule: &RollupRule, has_source: bool) -> bool {
        match &self.windows {
            _ if !self.is_complete && !rule.by.is_empty() => true,
            Windows::Fixed(_) => self.is_first_version() && (has_source || rule.has_dots()),
            Windows::Calendar(own) => {
                !matches!(rule.windows(), Ok(Windows::Calendar(new)) if new.rules() == own.rules())
            }
        }
    }

    /// Fails unless the results of `source` contain all that the rule needs.
    pub fn check_source(
        &self,
        rule: &RollupRule,
        (source, source_setup): (&RollupRule, &Self),
    ) -> Result<(), RollupError> {
        let missing = |key, name: &Text| RollupError::NotInSource {
            key,
            name: name.to_string(),
            table: source.into.to_string(),
        };
        if !self.merges() {
            return Err(RollupError::NotMerged {
                into: rule.into.to_string(),
                table: source.into.to_string(),
            });
        }
        if rule.time != source.time {
            return Err(missing("time", &rule.time));
        }
        if let Some(name) = rule.by.iter().find(|name| !source.by.contains(name)) {
            return Err(missing("by", name));
        }
        if let Some(name) = rule.fields.iter().find(|name| !source.has_numbers_in(name)) {
            return Err(missing("fields", name));
        }
        if !self.windows.consist_of(&source_setup.windows) {
            return Err(RollupError::SplitWindows {
                into: rule.into.to_string(),
                table: source.into.to_string(),
            });
        }
        Ok(())
    }

    /// The stored form of a rule with this setup.
    pub fn encode(&self, rule: &RollupRule) -> Datum {
        let mut fields = rule.described_fields();
        if !self.is_first_version() {
            fields
                .push(("version", Datum::Number(if self.is_complete { VERSION_COMPLETE } else { VERSION })));
        }
        if let Windows::Calendar(calendar) = &self.windows {
            fields.push(("zone_rules", Datum::Binary(Bytes::copy_from_slice(calendar.rules()))));
        }
        if let Input::Summaries(source) = &self.input {
            fields.push(("merges", Datum::Bool(true)));
            fields.extend(source.as_deref().map(|(rule, setup)| ("source", setup.encode(rule))));
        }
        fields.extend(self.resumes.then_some(("resumes", Datum::Bool(true))));
        Datum::object(fields)
    }

    /// The inverse of [`encode`](Self::encode). `None` for other values.
    pub fn decode(stored: &Datum) -> Option<(RollupRule, Self)> {
        let fields = stored.as_object()?.iter().filter(|(name, _)| !SETUP_FIELDS.contains(&name.as_str()));
        let rule = RollupRule::parse(&Datum::object(fields)).ok()?;
        let windows = match (&rule.unit, stored.get("zone_rules")) {
            (None, None) => Windows::Fixed(rule.every),
            (Some(unit), Some(Datum::Binary(rules))) => {
                Windows::Calendar(Calendar::with_rules(rule.every, unit, Cow::Owned(rules.to_vec())).ok()?)
            }
            _ => return None,
        };
        let is_complete = stored.get("version") == Some(Datum::Number(VERSION_COMPLETE));
        let input = match (stored.get("version"), stored.get("merges"), stored.get("source")) {
            (None, ..) => Input::TopLevelFields,
            (Some(version), ..) if version != Datum::Number(VERSION) && !is_complete => return None,
            (_, None, _) => Input::Documents,
            (_, _, None) => Input::Summaries(None),
            (_, _, Some(source)) => Input::Summaries(Some(Box::new(Self::decode(&source)?))),
        };
        Some((rule, Self { windows, input, resumes: stored.get("resumes").is_some(), is_complete }))
    }

    /// The value in a document that a name of the rule stands for.
    pub(crate) fn field(&self, document: &Datum, name: &str) -> Option<Datum> {
        if self.is_first_version() { document.get(name) } else { follow(document, name) }
    }

    /// The part of a window's key for a document's value of a field in `by`. `None` if the document has no window.
    pub(crate) fn group_key(&self, value: Option<Datum>) -> Option<Datum> {
        match value {
            _ if !self.is_complete => value,
            None | Some(Datum::Null) => Some(null_group()),
            Some(value) => (value != null_group()).then_some(value),
        }
    }

    /// The inverse of [`group_key`](Self::group_key).
    pub(crate) fn group_value(&self, key: Datum) -> Datum {
        if self.is_complete && key == null_group() { Datum::Null } else { key }
    }

    /// The start of the window that contains a time. `None` outside of the calendar, and for a summary that reaches
    /// into the next window.
    pub(crate) fn start_at(&self, seconds: f64) -> Option<f64> {
        let start = match (&self.input, &self.windows) {
            (Input::TopLevelFields, Windows::Fixed(every)) => approximate_start(seconds, *every),
            (_, windows) => windows.start_at(seconds)?,
        };
        if let Input::Summaries(Some(source)) = &self.input {
            // The time of a summary is rounded.
            let end = source.1.windows.end_at(seconds + TIME_PRECISION / 2.0)?;
            if end > self.windows.end_at(seconds)? {
                return None;
            }
        }
        // Adding 0 turns -0 into 0.
        Some(start + 0.0)
    }

    /// The start of a window as a time in the zone of the rule.
    pub(crate) fn time(&self, start: f64) -> Datum {
        pseudo::time(start, self.windows.offset_at(start).as_deref().unwrap_or(pseudo::TIME_ZONE_UTC))
    }
}

/// What stands for null in the key of a window, which cannot contain null itself.
fn null_group() -> Datum {
    Datum::array(["$null".into()])
}

/// The field with a name, or else the nested field whose names are joined by its dots. These can contain dots, too.
fn follow(value: &Datum, path: &str) -> Option<Datum> {
    value.get(path).or_else(|| {
        let mut dots = path.match_indices('.').take(PATH_DOTS_MAX);
        dots.find_map(|(dot, _)| follow(&value.get(&path[..dot])?, &path[dot + 1..]))
    })
}

#[cfg(test)]
mod tests {
    use photondb_datum::json;

    use super::*;

    fn parse(text: &str) -> Datum {
        json::parse(text.as_bytes(), json::ParseLimits::default()).unwrap()
    }

    fn new(fields: &str, source: Option<&(RollupRule, RollupSetup)>) -> (RollupRule, RollupSetup) {
        let rule = RollupRule::parse(&parse(&format!(r#"{{"into":"a","time":"ts",{fields}}}"#))).unwrap();
        let setup = RollupSetup::new(&rule, source.map(|(rule, setup)| (rule, setup))).unwrap();
        (rule, setup)
    }

    #[test]
    fn names_come_before_paths() {
        let document = parse(r#"{"a":{"b":1,"c":{"d":2},"e.f":3},"a.b":4,"a.c":{"g":5},"list":[{"b":6}]}"#);
        for (path, expected) in [("a.b", 4), ("a.c.d", 2), ("a.e.f", 3), ("a.c.g", 5)] {
            assert_eq!(follow(&document, path), Some(Datum::from(expected)), "{path}");
        }
        for path in ["a.", ".a", "a..b", "a.b.c", "list.b", "list.0", &".".repeat(100)] {
            assert_eq!(follow(&document, path), None, "{path}");
        }
    }

    #[test]
    fn rules_without_a_version_keep_their_meaning() {
        let stored = parse(r#"{"by":[],"every":60,"fields":["a.b"],"into":"a","time":"ts"}"#);
        let (rule, setup) = RollupSetup::decode(&stored).unwrap();
        assert_eq!(setup.encode(&rule), stored);
        assert_eq!(setup.field(&parse(r#"{"a":{"b":1}}"#), "a.b"), None);
        assert_eq!(setup.field(&parse(r#"{"a.b":1}"#), "a.b"), Some(Datum::from(1)));
        assert!(setup.is_outdated(&rule, false));
        assert_eq!(RollupSetup::decode(&parse(r#"{"every":60,"into":"a","time":"ts","version":4}"#)), None);
    }

    #[test]
    fn stored_rules_of_a_zone_are_used() {
        let (mut rule, setup) = new(r#""every":1,"unit":"day","timezone":"Asia/Tokyo""#, None);
        assert!(!setup.is_outdated(&rule, false));
        // As if the zone's rules had changed since they were stored.
        rule.timezone = Some("Asia/Dubai".into());
        let (rule, setup) = RollupSetup::decode(&setup.encode(&rule)).unwrap();
        assert_eq!(setup.start_at(0.0), Some(-9.0 * 3600.0));
        assert!(setup.is_outdated(&rule, false));
    }

    #[test]
    fn summaries_across_an_edge_have_no_window() {
        let hourly = new(r#""every":3600"#, None);
        let daily = new(r#""every":1,"unit":"day","timezone":"Asia/Singapore""#, Some(&hourly));
        assert_eq!(RollupSetup::decode(&daily.1.encode(&daily.0)).as_ref(), Some(&daily));
        // In 1970, days began at 16:30 UTC.
        let starts = [15.0, 16.0, 17.0].map(|hours| daily.1.start_at(hours * 3600.0));
        assert_eq!(starts, [Some(-7.5 * 3600.0), None, Some(16.5 * 3600.0)]);
    }
}

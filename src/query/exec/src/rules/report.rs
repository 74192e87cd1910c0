//! The report on which rule has decided about the rows of a query, for those who try rules as another user.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_catalog::{ClauseTest, ReadClause, WriteRule};
use photondb_datum::{Datum, DatumRef, Text};

use super::function::decide_row;
use super::view::claim;
use super::{RowView, ViewClause, WriteKind};

/// Tables up to this size are read without the indexes of their rules, so that the report includes the hidden rows.
pub(super) const SCANNED_ROWS_MAX: u64 = 10_000;
/// Maximum number of keys that are kept, so that a row which is checked twice counts once.
const KEYS_MAX: usize = 100_000;
/// Maximum number of characters of a value in a reason.
const QUOTED_CHARACTERS_MAX: usize = 80;

/// The decisions of a view.
pub(super) struct Report {
    primary_key: Text,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    checked_keys: BTreeSet<Datum>,
    /// By the name of a clause or a write rule.
    tallies: BTreeMap<Text, Tally>,
}

#[derive(Clone, Default)]
struct Tally {
    allowed: u64,
    denied: u64,
    /// The key of the first row that was denied, and the reason.
    first_denial: Option<(Datum, String)>,
}

impl Report {
    pub(super) fn new(primary_key: Text) -> Arc<Self> {
        Arc::new(Self { primary_key, state: Mutex::default() })
    }

    /// Records what the clauses say about a row, up to the first that shows it.
    #[cold]
    pub(super) fn note_read(&self, view: &RowView, row: DatumRef<'_>) {
        let key = self.key(row);
        let mut state = self.state.lock();
        if state.checked_keys.contains(&key) {
            return;
        }
        if state.checked_keys.len() < KEYS_MAX {
            state.checked_keys.insert(key.clone());
        }
        for stored in &view.rules().stored().read {
            let objection = match view.clauses().iter().find(|clause| *clause.name() == stored.name) {
                Some(clause) => objection(view, clause, row),
                None => Some(why_unusable(view, stored)),
            };
            let is_shown = objection.is_none();
            state.count(&stored.name, &key, objection);
            if is_shown {
                return;
            }
        }
    }

    /// Records the decision about a write of a row.
    pub(super) fn note_write(&self, kind: WriteKind, row: &Datum, objection: Option<String>) {
        self.state.lock().count(&kind.name().into(), &self.key(row.view()), objection);
    }

    /// One entry of a profile for each clause, and for each write rule that has been used.
    pub(super) fn describe(&self, view: &RowView) -> Vec<Datum> {
        let (state, rules) = (self.state.lock(), view.rules().stored());
        let unused = |reason| Tally { first_denial: Some((Datum::Null, reason)), ..Tally::default() };
        let mut entries = Vec::new();
        for stored in &rules.read {
            let is_usable = view.clauses().iter().any(|clause| *clause.name() == stored.name);
            let tally = match state.tallies.get(&stored.name) {
                Some(tally) => tally.clone(),
                None if is_usable => Tally::default(),
                None => unused(why_unusable(view, stored)),
            };
            entries.push(tally.describe(view, &stored.name, stored.described.clone()));
        }
        if rules.read.is_empty() {
            entries.push(unused("the table has no such rule".to_owned()).describe(view, "read", Datum::Null));
        }
        for kind in [WriteKind::Insert, WriteKind::Update, WriteKind::Delete] {
            let Some(tally) = state.tallies.get(kind.name()) else { continue };
            let clause = match kind.rule(rules) {
                WriteRule::Owned => {
                    Datum::object(rules.describe().get("owner").map(|field| ("owner", field)))
                }
                _ => rules.describe().get(kind.name()).unwrap_or(Datum::Null),
            };
            entries.push(tally.describe(view, kind.name(), clause));
        }
        entries
    }

    fn key(&self, row: DatumRef<'_>) -> Datum {
        row.get(&self.primary_key).map_or(Datum::Null, |key| key.to_datum())
    }
}

impl State {
    fn count(&mut self, rule: &Text, key: &Datum, objection: Option<String>) {
        let tally = self.tallies.entry(rule.clone()).or_default();
        match objection {
            None => tally.allowed += 1,
            Some(reason) => {
                tally.denied += 1;
                tally.first_denial.get_or_insert_with(|| (key.clone(), reason));
            }
        }
    }
}

impl Tally {
    fn describe(&self, view: &RowView, rule: &str, clause: Datum) -> Datum {
        let table = view.table_name();
        let (key, reason) = self
            .first_denial
            .clone()
            .map_or((Datum::Null, Datum::Null), |(key, reason)| (key, Datum::string(reason)));
        Datum::object([
            ("description", Datum::string(format!("The rule `{rule}` of table `{table}`."))),
            ("table", Datum::string(table)),
            ("rule", Datum::from(rule)),
            ("clause", clause),
            ("allowed", Datum::Number(self.allowed as f64)),
            ("denied", Datum::Number(self.denied as f64)),
            ("key", key),
            ("reason", reason),
        ])
    }
}

/// Why a clause does not show a row. `None` if it does.
fn objection(view: &RowView, clause: &ViewClause, row: DatumRef<'_>) -> Option<String> {
    if let Some(field) = clause.field().filter(|_| !clause.matches(row)) {
        let found = field.value(row).map(|value| value.to_datum());
        let wanted = match (&clause.reference, clause.values()) {
            (Some(reference), _) => format!("the key of a visible row of `{}`", reference.table.name),
            (None, [only]) => quote(only),
            (None, values) => {
                format!("one of {}", quote(&Datum::array(values.iter().take(QUOTED_CHARACTERS_MAX).cloned())))
            }
        };
        return Some(format!("`{}` is {}, not {wanted}", field.text(), quote_or_missing(found)));
    }
    let refusal = decide_row(clause.condition()?, &view.rules().env, view.auth(), row).err()?;
    Some(refusal.describe())
}

/// Why a clause holds for no row at all.
fn why_unusable(view: &RowView, clause: &ReadClause) -> String {
    let of_auth = |name: &Text| format!("`auth.{name}` is {}", quote_or_missing(claim(view.auth(), name)));
    match &clause.test {
        ClauseTest::FieldAndAuth(_, name) => format!("{}, which matches no row", of_auth(name)),
        ClauseTest::AuthAndValue(name, value) => format!("{}, not {}", of_auth(name), quote(value)),
        ClauseTest::FieldAndValue(..) | ClauseTest::Reference(..) | ClauseTest::None => {
            "its value matches no row".to_owned()
        }
    }
}

fn quote_or_missing(value: Option<Datum>) -> String {
    value.as_ref().map_or_else(|| "missing".to_owned(), quote)
}

fn quote(value: &Datum) -> String {
    let text = photondb_datum::json::to_string(value).unwrap_or_else(|_| value.print());
    match text.char_indices().nth(QUOTED_CHARACTERS_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

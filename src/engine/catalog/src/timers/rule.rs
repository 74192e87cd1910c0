//! The settings `due`, `schedule` and `deliver`.

use photondb_datum::{Datum, Text};
use photondb_schedule::Schedule;

/// The setting of a table whose rows have timers.
pub const DUE: &str = "due";
/// The setting of a function's table, with which the function runs by itself.
pub const SCHEDULE: &str = "schedule";
/// The setting of a table whose rows are requests.
pub const DELIVER: &str = "deliver";
/// A table has at most one of these settings.
pub const TIMER_SETTINGS: [&str; 3] = [DUE, SCHEDULE, DELIVER];
/// The field of a request with what is sent.
pub const REQUEST_BODY: &str = "body";
/// The setting that holds back each of them.
pub const TIMERS_PAUSED: &str = "timers_paused";

/// What the server does by itself for a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TimerRule {
    /// Calls a function for each row, at the time in one of its fields.
    Due {
        /// That field.
        field: Text,
        /// The function, which is in the database of the table.
        call: Text,
    },
    /// Calls a function at the times of a [`Schedule`]. The table stands for the function.
    Schedule {
        /// Its text.
        cron: Text,
        /// Its time zone.
        zone: Text,
    },
    /// Sends each row, and deletes it when that has succeeded.
    Deliver {
        /// The name of a destination.
        to: Text,
        /// The rows with the same value in this field are sent one after the other.
        order: Option<Text>,
        /// The function that gets the answer.
        then: Option<Text>,
    },
}

impl TimerRule {
    /// Reads the value of one of the [`TIMER_SETTINGS`]. Returns `None` for null.
    pub fn parse(setting: &str, value: &Datum) -> Result<Option<Self>, String> {
        if value.is_null() {
            return Ok(None);
        }

        let rule = Self::read(setting, value).ok_or_else(|| {
            let example = match setting {
                DUE => r#"{field: "remind_at", call: "remind"}"#,
                DELIVER => {
                    r#"{to: "billing", order: "team", then: "store_answer"}, of which only `to` is required"#
                }
                _ => r#"{cron: "0 3 * * *", zone: "Europe/Berlin"}"#,
            };
            format!("`{setting}` must be null, or an object with exactly the fields of {example}.")
        })?;
        if let Self::Schedule { cron, zone } = &rule {
            let first = Schedule::parse(cron, zone).and_then(|schedule| schedule.next_after(0));
            first
                .map_err(|error| format!("In `{SCHEDULE}`: {}.", error.to_string().trim_end_matches('.')))?;
        }
        Ok(Some(rule))
    }

    /// Only checks the form, so that a table opens even if a later version lacks its zone.
    pub(super) fn read(setting: &str, value: &Datum) -> Option<Self> {
        let text = |name| value.get(name)?.as_str().filter(|text| !text.is_empty()).map(Text::from);
        let rule = match setting {
            DUE => Self::Due { field: text("field")?, call: text("call")? },
            DELIVER => Self::Deliver { to: text("to")?, order: text("order"), then: text("then") },
            _ => Self::Schedule { cron: text("cron")?, zone: text("zone")? },
        };
        let given = value.as_object()?.iter().filter(|(_, value)| !value.is_null());
        (given.count() == rule.fields().count()).then_some(rule)
    }

    /// The name of its setting, and the value.
    pub fn describe(&self) -> (&'static str, Datum) {
        let setting = match self {
            Self::Due { .. } => DUE,
            Self::Schedule { .. } => SCHEDULE,
            Self::Deliver { .. } => DELIVER,
        };
        (setting, Datum::object(self.fields().map(|(name, text)| (name, Datum::String(text.clone())))))
    }

    /// The function that it names, in the database of its table.
    pub fn function(&self) -> Option<&Text> {
        match self {
            Self::Due { call, .. } => Some(call),
            Self::Deliver { then, .. } => then.as_ref(),
            Self::Schedule { .. } => None,
        }
    }

    /// The fields that it needs in the rows.
    pub fn columns(&self) -> Vec<&str> {
        match self {
            Self::Due { field, .. } => vec![field.as_str()],
            Self::Deliver { order, .. } => order.iter().map(Text::as_str).chain([REQUEST_BODY]).collect(),
            Self::Schedule { .. } => Vec::new(),
        }
    }

    /// Whether a field is among these.
    pub fn reads(&self, field: &str) -> bool {
        self.columns().contains(&field)
    }

    fn fields(&self) -> impl Iterator<Item = (&'static str, &Text)> {
        let fields = match self {
            Self::Due { field, call } => vec![("call", Some(call)), ("field", Some(field))],
            Self::Schedule { cron, zone } => vec![("cron", Some(cron)), ("zone", Some(zone))],
            Self::Deliver { to, order, then } => {
                vec![("order", order.as_ref()), ("then", then.as_ref()), ("to", Some(to))]
            }
        };
        fields.into_iter().filter_map(|(name, text)| Some((name, text?)))
    }
}

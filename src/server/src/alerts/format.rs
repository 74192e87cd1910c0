//! The bodies that receivers of alerts expect.

use std::time::UNIX_EPOCH;

use photondb_backup::time_text;
use photondb_datum::Datum;

use super::observation::text;
use super::tracker::{Alert, Event};

const DISCORD_BYTES_MAX: usize = 2000;
const PAGERDUTY_BYTES_MAX: usize = 1024;
/// The characters to which Discord gives a meaning inside a line.
const MARKUP: &str = "\\*_~`|[]<>#";

/// The kind of receiver behind a webhook.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AlertFormat {
    /// Our own object.
    Json,
    /// A message in a channel of Discord.
    Discord,
    /// Version 2 of PagerDuty's Events API.
    PagerDuty {
        /// The secret that selects the service.
        routing_key: String,
    },
    /// Version 2 of the API of Prometheus's Alertmanager.
    Alertmanager,
}

impl AlertFormat {
    pub(super) fn body(&self, alert: &Alert) -> Datum {
        match self {
            Self::Json => json(alert),
            Self::Discord => discord(alert),
            Self::PagerDuty { routing_key } => pagerduty(alert, routing_key),
            Self::Alertmanager => Datum::array(alertmanager(alert)),
        }
    }
}

fn summary(alert: &Alert) -> String {
    let description = text(&alert.issue.row, "description");
    let label = match alert.event {
        Event::Test => return format!("Test (PhotonDB): {description}"),
        Event::Ended => "Resolved",
        Event::Began | Event::Changed if alert.issue.is_critical() => "Critical",
        Event::Began | Event::Changed => "Warning",
    };
    format!("{label} (PhotonDB server {}): {description}", alert.server_name)
}

fn severity(is_critical: bool) -> Datum {
    Datum::from(if is_critical { "critical" } else { "warning" })
}

fn time_ms(alert: &Alert) -> u64 {
    alert.time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

fn shortened(text: &str, bytes_max: usize) -> Datum {
    Datum::from(&text[..text.floor_char_boundary(bytes_max)])
}

fn json(alert: &Alert) -> Datum {
    let event = match alert.event {
        Event::Began => "began",
        Event::Changed => "changed",
        Event::Ended => "ended",
        Event::Test => "test",
    };
    Datum::object([
        ("event", Datum::from(event)),
        ("issue", alert.issue.row.clone()),
        ("server", Datum::from(alert.server_name.as_str())),
        ("text", Datum::string(summary(alert))),
        ("time", Datum::Number((time_ms(alert) / 1000) as f64)),
    ])
}

/// Descriptions quote names that users have chosen, which must neither format the message nor notify anyone.
fn discord(alert: &Alert) -> Datum {
    let mut content = String::new();
    for character in summary(alert).chars() {
        if MARKUP.contains(character) {
            content.push('\\');
        }
        content.push(character);
    }
    Datum::object([
        ("allowed_mentions", Datum::object([("parse", Datum::array([]))])),
        ("content", shortened(&content, DISCORD_BYTES_MAX)),
    ])
}

fn pagerduty(alert: &Alert, routing_key: &str) -> Datum {
    let row = &alert.issue.row;
    let payload = Datum::object([
        ("class", Datum::string(text(row, "type"))),
        ("custom_details", row.clone()),
        ("severity", severity(alert.issue.is_critical())),
        ("source", Datum::from(alert.server_name.as_str())),
        ("summary", shortened(&summary(alert), PAGERDUTY_BYTES_MAX)),
        ("timestamp", Datum::string(time_text(time_ms(alert)))),
    ]);
    Datum::object([
        ("dedup_key", Datum::string(format!("photondb-{}", text(row, "id")))),
        ("event_action", Datum::from(if alert.event == Event::Ended { "resolve" } else { "trigger" })),
        ("payload", payload),
        ("routing_key", Datum::from(routing_key)),
    ])
}

/// Alertmanager knows an alert by its labels. So they leave out the server, which changes with the leader, and a new severity
/// ends one alert and begins another.
pub(super) fn alertmanager(alert: &Alert) -> Vec<Datum> {
    let row = &alert.issue.row;
    let entry = |severity: Datum, time_field: &'static str| {
        let labels = Datum::object([
            ("alertname", Datum::from("PhotonDBIssue")),
            ("id", Datum::string(text(row, "id"))),
            ("severity", severity),
            ("type", Datum::string(text(row, "type"))),
        ]);
        Datum::object([
            ("annotations", Datum::object([("summary", Datum::string(summary(alert)))])),
            ("labels", labels),
            (time_field, Datum::string(time_text(time_ms(alert)))),
        ])
    };

    let is_critical = alert.issue.is_critical();
    match alert.event {
        Event::Began | Event::Test => vec![entry(severity(is_critical), "startsAt")],
        Event::Changed => {
            vec![entry(severity(!is_critical), "endsAt"), entry(severity(is_critical), "startsAt")]
        }
        Event::Ended => vec![entry(severity(is_critical), "endsAt")],
    }
}

#[cfg(test)]
mod tests {
    use super::super::observation::TrackedIssue;
    use super::*;

    fn alert(event: Event, description: &str) -> Alert {
        let is_critical = Datum::Bool(event == Event::Changed);
        let row = Datum::object([
            ("id", "7".into()),
            ("critical", is_critical),
            ("description", description.into()),
        ]);
        Alert {
            event,
            issue: TrackedIssue { row, owner: None },
            server_name: format!("{event:?}"),
            time: UNIX_EPOCH,
        }
    }

    #[test]
    fn an_end_matches_its_beginning_under_another_leader() {
        let [began, changed, ended] =
            [Event::Began, Event::Changed, Event::Ended].map(|event| alert(event, ""));
        assert_eq!(text(&pagerduty(&ended, ""), "event_action"), "resolve");
        assert_eq!(pagerduty(&ended, "").get("dedup_key"), pagerduty(&began, "").get("dedup_key"));
        for later in [&changed, &ended] {
            assert_eq!(alertmanager(later)[0].get("labels"), alertmanager(&began)[0].get("labels"));
            assert_eq!(text(&alertmanager(later)[0], "endsAt"), "1970-01-01T00:00:00.000Z");
        }
        assert_eq!(alertmanager(&changed)[1].get("endsAt"), None);
    }

    #[test]
    fn texts_stay_plain_and_within_the_limits() {
        let long = alert(Event::Began, &"[a](b) é".repeat(1000));
        let content = text(&discord(&long), "content");
        assert!(content.contains(r"\[a\](b)") && content.len() <= 2000);
        assert!(text(&pagerduty(&long, "").get("payload").expect("a payload"), "summary").len() <= 1024);
    }
}

//! When lost spans are reported, so that a collector that is down does not fill the log.

use std::time::{Duration, Instant};

/// Minimum time between two warnings.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// What the log should say.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Report {
    /// So many spans were lost since the last report, the latest for this reason.
    Lost { spans: usize, reason: String },
    /// After a warning, the collector has accepted spans, and no others were lost.
    Recovered,
}

/// The losses that have not been reported.
#[derive(Default)]
pub(crate) struct Losses {
    spans: usize,
    reason: String,
    last_warning: Option<Instant>,
    health: Health,
}

/// Working -> Failing -> Recovering -> Working
#[derive(Default, PartialEq, Eq)]
enum Health {
    #[default]
    Working,
    Failing,
    Recovering,
}

impl Losses {
    pub(crate) fn note_loss(&mut self, spans: usize, reason: String) {
        self.spans += spans;
        self.reason = reason;
        self.health = Health::Failing;
    }

    pub(crate) fn note_success(&mut self) {
        if self.health == Health::Failing {
            self.health = Health::Recovering;
        }
    }

    /// The report that is due.
    pub(crate) fn report(&mut self, now: Instant) -> Option<Report> {
        if self.spans > 0 {
            if self.last_warning.is_some_and(|last| now < last + WARNING_INTERVAL) {
                return None;
            }
            self.last_warning = Some(now);
            return self.take_rest();
        }

        if self.health != Health::Recovering {
            return None;
        }
        self.health = Health::Working;
        Some(Report::Recovered)
    }

    /// Reports the losses at once, as at the end of the process.
    pub(crate) fn take_rest(&mut self) -> Option<Report> {
        let spans = std::mem::take(&mut self.spans);
        (spans > 0).then(|| Report::Lost { spans, reason: std::mem::take(&mut self.reason) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_loss_is_reported_but_only_once_a_minute() {
        let start = Instant::now();
        let lost = |spans, reason: &str| Some(Report::Lost { spans, reason: reason.to_owned() });
        let mut losses = Losses::default();
        losses.note_success();
        assert_eq!(losses.report(start), None);

        losses.note_loss(2, "down".to_owned());
        assert_eq!(losses.report(start), lost(2, "down"));

        for second in 1..60 {
            losses.note_loss(1, "slow".to_owned());
            losses.note_success();
            assert_eq!(losses.report(start + Duration::from_secs(second)), None);
        }

        let later = start + WARNING_INTERVAL;
        assert_eq!([(); 3].map(|()| losses.report(later)), [lost(59, "slow"), Some(Report::Recovered), None]);
    }
}

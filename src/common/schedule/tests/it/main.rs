//! The integration tests of `photondb-schedule`.

use jiff::Timestamp;
use photondb_schedule::{Schedule, ScheduleError};

fn second(time: &str) -> i64 {
    time.parse::<Timestamp>().unwrap().as_second()
}

#[track_caller]
fn assert_runs(text: &str, zone: &str, start: &str, expected: &[&str]) {
    let schedule = Schedule::parse(text, zone).unwrap();
    let mut time = second(start);
    for expected in expected {
        time = schedule.next_after(time).unwrap();
        assert_eq!(Timestamp::from_second(time).unwrap(), expected.parse().unwrap(), "{text}");
    }
}

#[test]
fn the_syntax_is_that_of_cron() {
    let start = "2027-01-01T00:00Z";
    assert_runs("0 3 * * *", "UTC", start, &["2027-01-01T03:00Z", "2027-01-02T03:00Z"]);
    assert_runs("0 0 * * *", "UTC", start, &["2027-01-02T00:00Z"]);
    assert_runs("*/20 * * * * *", "UTC", start, &["2027-01-01T00:00:20Z", "2027-01-01T00:00:40Z"]);
    assert_runs("@daily", "asia/kolkata", start, &["2027-01-02T00:00+05:30"]);
    assert_runs("0 9 * * mon-fri", "UTC", start, &["2027-01-01T09:00Z", "2027-01-04T09:00Z"]);
    assert_runs("0 0 29 2 *", "UTC", start, &["2028-02-29T00:00Z", "2032-02-29T00:00Z"]);
    assert_runs("0 0 L * *", "UTC", start, &["2027-01-31T00:00Z", "2027-02-28T00:00Z"]);
    for sunday in ["0 0 * * 0", "0 0 * * 7"] {
        assert_runs(sunday, "UTC", start, &["2027-01-03T00:00Z"]);
    }
    // With both a day and a weekday, either is enough.
    assert_runs("0 0 5 * sun", "UTC", start, &["2027-01-03T00:00Z", "2027-01-05T00:00Z"]);
}

#[test]
fn a_fixed_time_runs_once_when_the_clocks_change() {
    let zone = "Europe/Berlin";
    let spring = ["2027-03-28T03:00+02:00", "2027-03-28T14:30+02:00", "2027-03-29T02:30+02:00"];
    assert_runs("30 2,14 * * *", zone, "2027-03-28T00:00+01:00", &spring);
    let autumn = ["2027-10-31T02:30+02:00", "2027-10-31T14:30+01:00", "2027-11-01T02:30+01:00"];
    assert_runs("30 2,14 * * *", zone, "2027-10-31T00:00+02:00", &autumn);
    assert_runs("30 2 * * *", zone, "2027-10-31T02:10+01:00", &["2027-11-01T02:30+01:00"]);
}

#[test]
fn an_interval_keeps_its_length_when_the_clocks_change() {
    let schedule = Schedule::parse("*/30 * * * *", "America/New_York").unwrap();
    for start in ["2027-03-14T00:00-05:00", "2027-11-07T00:00-04:00"] {
        for time in (second(start)..).step_by(1800).take(10) {
            assert_eq!(schedule.next_after(time), Ok(time + 1800));
        }
    }
}

#[test]
fn a_daily_schedule_runs_each_day_of_a_year() {
    for zone in ["Europe/London", "America/Santiago", "Australia/Lord_Howe", "Africa/Cairo", "America/Havana"]
    {
        for text in ["0 0 * * *", "30 1 * * *", "15 2 * * *", "59 23 * * *"] {
            let schedule = Schedule::parse(text, zone).unwrap();
            let mut time = schedule.next_after(second("2027-01-01T00:00Z")).unwrap();
            for _ in 0..365 {
                let next = schedule.next_after(time).unwrap();
                assert!((23 * 3600..=25 * 3600).contains(&(next - time)), "{text} in {zone} after {time}");
                time = next;
            }
        }
    }
}

#[test]
fn mistakes_are_errors() {
    let long = "1,".repeat(600);
    for text in
        ["", "* * * *", "60 * * * *", "*/0 * * * *", "@reboot", "0 0 0 * * * 2030", "é * * * *", &long]
    {
        assert!(matches!(Schedule::parse(text, "UTC"), Err(ScheduleError::Syntax { .. })), "{text}");
    }
    assert_eq!(Schedule::parse("@daily", "+02").unwrap_err(), ScheduleError::Zone("+02".to_owned()));
    assert_eq!(Schedule::parse("0 0 30 2 *", "UTC").unwrap().next_after(0), Err(ScheduleError::NoNextTime));
    for time in [i64::MIN, i64::MAX, second("9000-01-01T00:00Z")] {
        assert_eq!(
            Schedule::parse("@daily", "UTC").unwrap().next_after(time),
            Err(ScheduleError::NoNextTime)
        );
    }
}

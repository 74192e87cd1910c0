//! Times in whole milliseconds and whole numbers, compared with calculations on integers.

use photondb_series::{
    Point, approximate_start, correlation, exponential_average, moving_average, rate, spectrum,
    start_of_step, step_of,
};

/// Milliseconds since 1970, from the year 1 to far beyond 9999.
const ORIGINS_MS: [i64; 6] =
    [-62_135_596_800_000, -500, 0, 1_700_000_000_000, 253_402_300_000_000, 1_700_000_000_000_000];

/// A counter that grows by 1 with each point.
fn counter(origin_ms: i64, interval_ms: i64) -> Vec<Point> {
    (0..200).map(|n| Point::new((origin_ms + n * interval_ms) as f64 / 1000.0, n as f64)).collect()
}

fn values(points: &[Point]) -> Vec<f64> {
    points.iter().map(|point| point.value).collect()
}

#[test]
fn a_value_as_old_as_the_span_is_outside() {
    for origin in ORIGINS_MS {
        for (interval, length) in [(100, 12), (1, 3), (1, 1), (7, 10), (1100, 3)] {
            let found = moving_average(&counter(origin, interval), (interval * length) as f64 / 1000.0);
            let expected = (0..200).map(|n| ((n + 1 - length).max(0) + n) as f64 / 2.0);
            assert_eq!(values(&found), Vec::from_iter(expected), "{origin} {interval} {length}");
        }
    }
    let microseconds: Vec<Point> = (0..4).map(|n| Point::new(8e15 + f64::from(n), n.into())).collect();
    assert_eq!(values(&moving_average(&microseconds, 2.0)), [0.0, 0.5, 1.5, 2.5]);
    assert_eq!(values(&moving_average(&microseconds, 1.25)), [0.0, 0.5, 1.5, 2.5]);
}

#[test]
fn results_do_not_depend_on_the_origin() {
    for origin in ORIGINS_MS {
        for interval in [1, 3, 100, 1001] {
            let (series, at_zero) = (counter(origin, interval), counter(0, interval));
            assert_eq!(values(&rate(&series)), [1000.0 / interval as f64; 199], "{origin} {interval}");
            assert_eq!(
                values(&exponential_average(&series, 0.01)),
                values(&exponential_average(&at_zero, 0.01))
            );
            assert_eq!(spectrum(&series), spectrum(&at_zero));
            let pairs: Vec<(f64, f64)> = series.iter().map(|point| (point.time, point.value)).collect();
            assert!(1.0 - correlation(&pairs).unwrap() < 1e-15, "{origin} {interval}");
        }
    }
    assert_eq!(spectrum(&counter(1_700_000_000_123, 1)).unwrap()[20].frequency, 100.0);
}

#[test]
fn steps_of_milliseconds_are_exact() {
    for origin in ORIGINS_MS {
        for length in [1, 3, 100, 700, 60_000] {
            for time in origin - 1500..origin + 1500 {
                let number = step_of(time as f64 / 1000.0, length as f64 / 1000.0);
                assert_eq!(number, time.div_euclid(length) as f64, "{time} {length}");
                let start = start_of_step(number, length as f64 / 1000.0);
                assert_eq!(start, (time - time.rem_euclid(length)) as f64 / 1000.0);
            }
        }
    }
}

#[test]
fn steps_of_large_whole_numbers_are_exact() {
    for origin in [1_700_000_000_000_000_i64, 9_000_000_000_000_000, -9_000_000_000_000_000] {
        for length in [2, 7, 1000, 1_000_000] {
            for time in origin - 1500..origin + 1500 {
                let number = step_of(time as f64, length as f64);
                assert_eq!(number, time.div_euclid(length) as f64, "{time} {length}");
                assert_eq!(start_of_step(number, length as f64), (time - time.rem_euclid(length)) as f64);
            }
        }
    }
}

#[test]
fn calculated_times_and_lengths_are_rounded() {
    assert_eq!(step_of(0.7 * 3.0, 0.7), 3.0);
    assert_eq!(step_of(0.9, 0.1 * 3.0), 3.0);
    assert_eq!(step_of(59.999_999_999_9, 60.0), 0.0);
    assert!((0..1000).map(f64::from).all(|n| step_of(n / 3.0, 1.0 / 3.0) == n));
}

#[test]
fn approximate_starts_keep_their_digits() {
    assert_eq!(approximate_start(1_700_000_000.25, 0.1), 1_700_000_000.2);
    assert_eq!(approximate_start(0.005, 0.0015), 3.0 * 0.0015);
    assert_eq!(approximate_start(1.7e15 - 1.0, 1000.0), 1.7e15);
}

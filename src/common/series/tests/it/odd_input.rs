//! Empty series, single points, equal times, constant and extreme values.

use photondb_series::{
    BucketMethod, Gaps, Point, Steps, StepsError, UnevenTimes, Windows, correlation, exponential_average,
    moving_average, percentiles, rate, sort, spectrum, start_of_step, step_of,
};

fn points<const N: usize>(pairs: [(f64, f64); N]) -> Vec<Point> {
    pairs.into_iter().map(|(time, value)| Point::new(time, value)).collect()
}

#[test]
fn nothing_and_a_single_point() {
    assert_eq!(percentiles(&mut [], &[50.0]), None);
    assert_eq!(percentiles(&mut [7.0], &[0.0, 50.0, 100.0]), Some(vec![7.0; 3]));
    assert_eq!((correlation(&[]), correlation(&[(1.0, 2.0)])), (None, None));
    assert_eq!(Steps::new(&[], &Windows::Fixed(1.0)).unwrap().resample(BucketMethod::Sum, Gaps::Empty), []);
    assert_eq!(spectrum(&[]), Ok(Vec::new()));
    let one = points([(5.0, -3.0)]);
    assert_eq!((moving_average(&one, 10.0), exponential_average(&one, 10.0)), (one.clone(), one.clone()));
    assert_eq!((rate(&[]), rate(&one)), (Vec::new(), Vec::new()));
    let waves = spectrum(&one).unwrap();
    assert_eq!((waves.len(), waves[0].frequency, waves[0].amplitude), (1, 0.0, 3.0));
}

#[test]
fn order_of_the_input_is_irrelevant() {
    let sorted = points([(1.0, 2.0), (1.0, 3.0), (2.0, -1.0)]);
    let mut shuffled = points([(2.0, -1.0), (1.0, 3.0), (1.0, 2.0)]);
    sort(&mut shuffled);
    assert_eq!(shuffled, sorted);
    assert_eq!(moving_average(&sorted, 5.0), points([(1.0, 2.5), (1.0, 2.5), (2.0, 4.0 / 3.0)]));
    assert_eq!(exponential_average(&sorted, 1.0), points([(1.0, 2.5), (1.0, 2.5), (2.0, 0.75)]));
}

#[test]
fn counters_can_restart_and_repeat_a_time() {
    let counter = points([(0.0, 100.0), (10.0, 150.0), (20.0, 30.0), (20.0, 40.0), (30.0, 40.0)]);
    assert_eq!(rate(&counter), points([(10.0, 5.0), (20.0, 4.0), (30.0, 0.0)]));
}

#[test]
fn moving_averages_do_not_accumulate_errors() {
    let huge = points([(0.0, 1e300), (1.0, 1.0), (2.0, 3.0), (3.0, 5.0)]);
    assert_eq!(moving_average(&huge, 2.0)[2..], points([(2.0, 2.0), (3.0, 4.0)]));
    let many: Vec<Point> = (0..10_000).map(|i| Point::new(f64::from(i), f64::from(i % 7))).collect();
    for (i, average) in moving_average(&many, 7.0).iter().enumerate().skip(6) {
        assert_eq!(average.value, 3.0, "{i}");
    }
}

#[test]
fn spans_below_the_precision_of_times() {
    let series = points([(1.7e9, 1.0), (1.7e9, 3.0), (1.7e9 + 1.0, 5.0)]);
    let expected = points([(1.7e9, 2.0), (1.7e9, 2.0), (1.7e9 + 1.0, 5.0)]);
    assert_eq!(moving_average(&series, 1e-9), expected);
    let far = points([(-1e308, 1.0), (1e308, 2.0)]);
    assert_eq!(moving_average(&far, 5.0), far);
}

#[test]
fn steps_that_are_no_exact_numbers() {
    for (seconds, parts) in
        [(0.1, 10.0), (0.3, 10.0 / 3.0), (0.001, 1000.0), (0.7, 10.0 / 7.0), (300.0, 1.0 / 300.0)]
    {
        for number in (0..5000).chain(17_000_000_000..17_000_005_000_u64).map(|number| number as f64) {
            if number / parts > 1e10 {
                continue;
            }
            let start = start_of_step(number, seconds);
            assert_eq!(step_of(start, seconds), number, "step {number} of {seconds} begins at {start}");
            // The last millisecond of the step before.
            if seconds > 0.001 {
                assert_eq!(
                    step_of(start - 0.001, seconds),
                    number - 1.0,
                    "before step {number} of {seconds}"
                );
            }
        }
    }
    let series: Vec<Point> = (0..30).map(|i| Point::new(f64::from(i) / 10.0, f64::from(i))).collect();
    let found = Steps::new(&series, &Windows::Fixed(0.1)).unwrap().resample(BucketMethod::Sum, Gaps::Empty);
    let found: Vec<Point> =
        found.iter().map(|bucket| Point::new(bucket.time, bucket.value.unwrap())).collect();
    assert_eq!(found, series);
}

#[test]
fn correlations_of_extreme_numbers() {
    assert_eq!(correlation(&[(0.0, 1.0), (5e-324, 2.0)]), None);
    let constant = 0.1;
    assert_eq!(correlation(&[(constant, 1.0), (constant, 2.0), (constant, 4.0)]), None);
    let lines: [fn(f64) -> f64; 4] = [|n| n, |n| n * 1e307, |n| n * 1e-307, |n| 1e15 + n];
    for x in lines {
        for y in lines {
            let pairs: Vec<(f64, f64)> = (-9..9).map(|n| (x(n.into()), y((-n).into()))).collect();
            let found = correlation(&pairs).unwrap();
            assert!((found + 1.0).abs() < 1e-14, "{found}");
        }
    }
}

#[test]
fn steps_before_the_origin_and_too_short_ones() {
    let series = points([(-7.5, 1.0), (-5.0, 2.0), (3.0, 4.0)]);
    let found = Steps::new(&series, &Windows::Fixed(5.0)).unwrap().resample(BucketMethod::Sum, Gaps::Linear);
    let found: Vec<(f64, Option<f64>)> = found.iter().map(|bucket| (bucket.time, bucket.value)).collect();
    assert_eq!(found, [(-10.0, Some(1.0)), (-5.0, Some(2.0)), (0.0, Some(4.0))]);
    let count =
        |series: &[Point], seconds| Steps::new(series, &Windows::Fixed(seconds)).map(|steps| steps.count());
    assert_eq!(count(&points([(1.7e9, 1.0)]), 1e-9), Err(StepsError::TooShort(1e-9)));
    assert_eq!(count(&points([(0.0, 1.0), (1e12, 1.0)]), 1.0), Ok(1e12 + 1.0));
}

#[test]
fn spectra_need_even_times() {
    let rounded = [0.0, 0.333, 0.667, 1.0, 1.333, 1.667].map(|time| Point::new(1.7e9 + time, time));
    assert_eq!(spectrum(&rounded).unwrap().len(), 4);
    for uneven in [[0.0, 1.0, 3.0], [0.0, 1.0, 1.0], [2.0, 2.0, 2.0]] {
        assert_eq!(spectrum(&uneven.map(|time| Point::new(time, 1.0))), Err(UnevenTimes));
    }
}

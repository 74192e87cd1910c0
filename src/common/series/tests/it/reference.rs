//! Compares results with those of NumPy 2, SciPy 1 and pandas 2 for the same numbers. Each test names the
//! function that calculated the expected values.

use photondb_series::{
    BucketMethod, Gaps, Point, Steps, Wave, Windows, correlation, exponential_average, moving_average,
    percentiles, spectrum,
};

const VALUES: [f64; 10] = [3.5, -1.25, 8.0, 8.0, 0.1, 12.75, 5.0, -7.5, 2.25, 9.0];
const OTHERS: [f64; 10] = [1.0, 2.5, -4.0, 6.0, 0.3, 9.5, 2.0, -3.0, 4.75, 7.0];
const TIMES: [f64; 10] = [0.0, 10.0, 25.0, 28.0, 40.0, 41.5, 60.0, 90.0, 100.0, 190.0];

fn points() -> Vec<Point> {
    TIMES.iter().zip(VALUES).map(|(time, value)| Point::new(*time, value)).collect()
}

fn values(points: &[Point]) -> Vec<f64> {
    points.iter().map(|point| point.value).collect()
}

#[track_caller]
fn assert_near(found: &[f64], expected: &[f64]) {
    assert_eq!(found.len(), expected.len());
    for (found, expected) in found.iter().zip(expected) {
        let error = (found - expected).abs();
        assert!(error <= 1e-12 * expected.abs().max(1.0), "{found} instead of {expected}");
    }
}

/// `numpy.percentile(VALUES, …)`
#[test]
fn percentiles_are_interpolated() {
    let percentages = [0.0, 5.0, 33.3, 50.0, 95.0, 99.9, 100.0];
    let found = percentiles(&mut VALUES.clone(), &percentages).unwrap();
    assert_near(&found, &[-7.5, -4.6875, 2.24355, 4.25, 11.062499999999996, 12.716250000000006, 12.75]);
}

/// `scipy.stats.pearsonr(VALUES, OTHERS)`
#[test]
fn correlation_is_pearsons() {
    let pairs: Vec<(f64, f64)> = VALUES.into_iter().zip(OTHERS).collect();
    assert_near(&[correlation(&pairs).unwrap()], &[0.6133492442553714]);
}

/// `pandas.Series(VALUES, index=TIMES).rolling('30s').mean()`
#[test]
fn moving_averages_cover_a_time_span() {
    let expected =
        [3.5, 1.125, 3.4166666666666665, 4.5625, 5.366666666666667, 7.2125, 5.95, -7.5, -2.625, 9.0];
    assert_near(&values(&moving_average(&points(), 30.0)), &expected);
}

/// `pandas.Series(VALUES).ewm(halflife='20s', times=TIMES).mean()`
#[test]
fn exponential_averages_forget_with_time() {
    let expected = [
        3.5,
        0.7175144212722016,
        4.331558340518322,
        5.634241311167083,
        3.6977774051628423,
        6.135669404962431,
        5.7514308124571425,
        -0.7285652974614234,
        0.4891559166001271,
        8.1697323990525,
    ];
    assert_near(&values(&exponential_average(&points(), 20.0)), &expected);
}

fn resampled(method: BucketMethod, gaps: Gaps) -> Vec<Option<f64>> {
    let points = points();
    let steps = Steps::new(&points, &Windows::Fixed(20.0)).unwrap();
    let buckets = steps.resample(method, gaps);
    assert_eq!(buckets.len() as f64, steps.count());
    assert!(buckets.iter().enumerate().all(|(i, bucket)| bucket.time == 20.0 * i as f64));
    buckets.into_iter().map(|bucket| bucket.value).collect()
}

/// `pandas.Series(VALUES, index=TIMES).resample('20s')`, with `mean()`, `sum()` and so on, and
/// `mean().interpolate('linear')`
#[test]
fn steps_are_aggregated_and_gaps_filled() {
    let cases = [
        (BucketMethod::Average, [1.125, 8.0, 6.425, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::Sum, [2.25, 16.0, 12.85, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::Min, [-1.25, 8.0, 0.1, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::Max, [3.5, 8.0, 12.75, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::First, [3.5, 8.0, 0.1, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::Last, [-1.25, 8.0, 12.75, 5.0, -7.5, 2.25, 9.0]),
        (BucketMethod::Count, [2.0, 2.0, 2.0, 1.0, 1.0, 1.0, 1.0]),
    ];
    for (method, expected) in cases {
        let found = resampled(method, Gaps::Empty);
        assert_eq!(found[6..9], [None, None, None]);
        assert_near(&found.into_iter().flatten().collect::<Vec<f64>>(), &expected);
    }
    let linear: Vec<f64> = resampled(BucketMethod::Average, Gaps::Linear).into_iter().flatten().collect();
    assert_near(&linear, &[1.125, 8.0, 6.425, 5.0, -7.5, 2.25, 3.9375, 5.625, 7.3125, 9.0]);
    assert_eq!(resampled(BucketMethod::Average, Gaps::Previous)[6..9], [Some(2.25); 3]);
    assert_eq!(resampled(BucketMethod::Count, Gaps::Constant(0.0))[6..9], [Some(0.0); 3]);
}

fn waves(values: impl IntoIterator<Item = f64>, step: f64) -> Vec<Wave> {
    let point = |(i, value)| Point::new(1.7e9 + i as f64 * step, value);
    spectrum(&values.into_iter().enumerate().map(point).collect::<Vec<Point>>()).unwrap()
}

#[track_caller]
fn assert_wave(found: &Wave, (frequency, amplitude, phase): (f64, f64, f64)) {
    assert_near(&[found.frequency, found.amplitude, found.phase], &[frequency, amplitude, phase]);
}

/// `f = numpy.fft.rfft(values)`: `abs(f) / n`, doubled for all frequencies that occur twice, and
/// `numpy.angle(f)`; the frequencies are `numpy.fft.rfftfreq(n, 0.5)`
#[test]
fn spectra_have_the_frequencies_of_the_series() {
    let of_nine = [
        (0.0, 3.427777777777778, 0.0),
        (0.2222222222222222, 4.034729959637335, -2.470785266218916),
        (0.4444444444444444, 2.193673302327321, -0.8456187966652429),
        (0.6666666666666666, 6.433889824329054, 1.2428714043251563),
        (0.8888888888888888, 0.9144173023672811, -1.8987147446610764),
    ];
    let of_eight = [
        (0.0, 3.575, 0.0),
        (0.25, 4.481408405322048, -2.913080993620924),
        (0.5, 3.6173194495371845, -2.277923349671067),
        (0.75, 6.084260736088559, 0.07977132557408977),
        (1.0, 0.5750000000000002, 0.0),
    ];
    for (count, expected) in [(9, of_nine), (8, of_eight)] {
        let found = waves(VALUES.into_iter().take(count), 0.5);
        assert_eq!(found.len(), expected.len());
        found.iter().zip(expected).for_each(|(found, expected)| assert_wave(found, expected));
    }
}

/// The same for `floor(1000 * sin(k * k))` with k from 0 to 1499
#[test]
fn long_series_of_any_length_keep_their_precision() {
    let found = waves((0..1500).map(|k| (1000.0 * f64::from(k * k).sin()).floor()), 1.0);
    assert_eq!(found.len(), 751);
    assert_wave(&found[0], (0.0, 1.708, 0.0));
    assert_wave(&found[1], (0.0006666666666666666, 5.5606021420271174, -0.40248066579981207));
    assert_wave(&found[77], (0.051333333333333335, 15.215257650171928, 1.1255955894463676));
    assert_wave(&found[750], (0.5, 58.332, std::f64::consts::PI));
}

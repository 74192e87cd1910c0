//! The discrete Fourier transform.

use std::f64::consts::PI;
use std::ops::{Add, Mul, Sub};

/// A complex number.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Complex {
    pub(crate) re: f64,
    pub(crate) im: f64,
}

impl Complex {
    /// The number with absolute value 1 and an angle of so many half turns.
    fn turned(half_turns: f64) -> Self {
        let (im, re) = (PI * half_turns).sin_cos();
        Self { re, im }
    }

    fn conjugate(self) -> Self {
        Self { re: self.re, im: -self.im }
    }
}

impl Add for Complex {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { re: self.re + other.re, im: self.im + other.im }
    }
}

impl Sub for Complex {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self { re: self.re - other.re, im: self.im - other.im }
    }
}

impl Mul for Complex {
    type Output = Self;

    fn mul(self, other: Self) -> Self {
        Self { re: self.re * other.re - self.im * other.im, im: self.re * other.im + self.im * other.re }
    }
}

/// Number of values that [`transform`] keeps in memory for `count` values.
pub(crate) fn work_values(count: usize) -> usize {
    if count.is_power_of_two() { 2 * count } else { 4 * convolution_length(count) }
}

/// The transform of any number of values.
pub(crate) fn transform(values: Vec<Complex>) -> Vec<Complex> {
    if values.len() < 2 {
        return values;
    }
    if values.len().is_power_of_two() {
        let roots = roots(values.len());
        let mut values = values;
        transform_power_of_two(&mut values, &roots);
        return values;
    }
    transform_by_convolution(&values)
}

/// A power of two with room for the convolution of `count` values.
fn convolution_length(count: usize) -> usize {
    (2 * count - 1).next_power_of_two()
}

/// The first half of the roots of 1, clockwise.
fn roots(count: usize) -> Vec<Complex> {
    (0..count / 2).map(|k| Complex::turned(-2.0 * k as f64 / count as f64)).collect()
}

/// Cooley and Tukey's algorithm.
fn transform_power_of_two(values: &mut [Complex], roots: &[Complex]) {
    let count = values.len();
    let shift = usize::BITS - count.trailing_zeros();
    for i in 0..count {
        let j = i.reverse_bits() >> shift;
        if i < j {
            values.swap(i, j);
        }
    }
    let mut half = 1;
    while half < count {
        let stride = count / (2 * half);
        for block in values.chunks_exact_mut(2 * half) {
            let (low, high) = block.split_at_mut(half);
            for (k, (a, b)) in low.iter_mut().zip(high).enumerate() {
                let turned = *b * roots[k * stride];
                (*a, *b) = (*a + turned, *a - turned);
            }
        }
        half *= 2;
    }
}

/// Bluestein's algorithm: expresses the transform as a convolution, whose length can be a power of two.
fn transform_by_convolution(values: &[Complex]) -> Vec<Complex> {
    let (count, length) = (values.len(), convolution_length(values.len()));
    // The angle of k² / count half turns. Whole turns are removed first, because they would cost digits.
    let chirp = |k: usize| {
        let square = (k as u128 * k as u128 % (2 * count as u128)) as f64;
        Complex::turned(-square / count as f64)
    };
    let roots = roots(length);
    let mut signal = vec![Complex::default(); length];
    let mut filter = vec![Complex::default(); length];
    for (k, value) in values.iter().enumerate() {
        signal[k] = *value * chirp(k);
        filter[k] = chirp(k).conjugate();
        if k > 0 {
            filter[length - k] = filter[k];
        }
    }
    transform_power_of_two(&mut signal, &roots);
    transform_power_of_two(&mut filter, &roots);
    for (signal, filter) in signal.iter_mut().zip(&filter) {
        // The conjugate makes the next transform an inverse one.
        *signal = (*signal * *filter).conjugate();
    }
    transform_power_of_two(&mut signal, &roots);
    let scale = Complex { re: 1.0 / length as f64, im: 0.0 };
    (0..count).map(|k| signal[k].conjugate() * scale * chirp(k)).collect()
}

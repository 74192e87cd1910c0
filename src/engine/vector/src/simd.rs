//! Sums over pairs of components, written so that the compiler turns them into vector instructions.
//!
//! This module contains the crate's only unsafe code: calls of functions that are compiled for AVX2,
//! after checking that the processor has it.
#![allow(unsafe_code)]

/// Number of bytes that are multiplied at once.
pub(crate) const BYTE_LANES: usize = 16;

/// The dot product of signed bytes from -127 to 127. The lengths are multiples of [`BYTE_LANES`].
#[inline]
pub(crate) fn dot_bytes(a: &[u8], b: &[u8]) -> i32 {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has AVX2.
        return unsafe { dot_bytes_avx2(a, b) };
    }
    plain_dot_bytes(a, b)
}

/// The same with 32 products in a step, which the compiler does not find by itself.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn dot_bytes_avx2(a: &[u8], b: &[u8]) -> i32 {
    use std::arch::x86_64::{
        _mm_add_epi32, _mm_cvtsi128_si32, _mm_extract_epi32, _mm_set_epi64x, _mm_unpackhi_epi64,
        _mm256_abs_epi8, _mm256_add_epi32, _mm256_castsi256_si128, _mm256_extracti128_si256,
        _mm256_madd_epi16, _mm256_maddubs_epi16, _mm256_set_m128i, _mm256_set1_epi16, _mm256_setzero_si256,
        _mm256_sign_epi8, _mm256_zextsi128_si256,
    };

    let load = |bytes: &[u8; BYTE_LANES]| {
        let bits = i128::from_le_bytes(*bytes);
        _mm_set_epi64x((bits >> 64) as i64, bits as i64)
    };
    let load_pair = |[low, high]: &[[u8; BYTE_LANES]; 2]| _mm256_set_m128i(load(high), load(low));
    // One factor must be unsigned, so the other one gets its sign. Two products fit into 16 bits.
    let products = |a, b| {
        let pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(a), _mm256_sign_epi8(b, a));
        _mm256_madd_epi16(pairs, _mm256_set1_epi16(1))
    };
    let (a_pairs, a_rest) = a.as_chunks().0.as_chunks();
    let (b_pairs, b_rest) = b.as_chunks().0.as_chunks();
    let mut sums = match (a_rest, b_rest) {
        ([a], [b]) => products(_mm256_zextsi128_si256(load(a)), _mm256_zextsi128_si256(load(b))),
        _ => _mm256_setzero_si256(),
    };
    for (a, b) in a_pairs.iter().zip(b_pairs) {
        sums = _mm256_add_epi32(sums, products(load_pair(a), load_pair(b)));
    }
    let four = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256::<1>(sums));
    let two = _mm_add_epi32(four, _mm_unpackhi_epi64(four, four));
    _mm_cvtsi128_si32(two).wrapping_add(_mm_extract_epi32::<1>(two))
}

#[inline]
fn plain_dot_bytes(a: &[u8], b: &[u8]) -> i32 {
    let product = |a: u8, b: u8| i32::from(i16::from(a as i8) * i16::from(b as i8));
    let mut sums = [0; BYTE_LANES];
    for (a, b) in a.as_chunks::<BYTE_LANES>().0.iter().zip(b.as_chunks::<BYTE_LANES>().0) {
        for lane in 0..BYTE_LANES {
            sums[lane] += product(a[lane], b[lane]);
        }
    }
    sums.iter().sum()
}

/// The dot product of little-endian 32-bit floats.
#[inline]
pub(crate) fn dot_floats(a: &[u8], b: &[u8]) -> f32 {
    sum_floats(a, b, |a, b| a * b)
}

/// The square of the distance of little-endian 32-bit floats.
#[inline]
pub(crate) fn squared_distance_floats(a: &[u8], b: &[u8]) -> f32 {
    sum_floats(a, b, |a, b| (a - b) * (a - b))
}

#[inline(always)]
fn sum_floats(a: &[u8], b: &[u8], term: impl Fn(f32, f32) -> f32) -> f32 {
    const LANES: usize = 8;
    let (a_chunks, a_rest) = a.as_chunks::<{ 4 * LANES }>();
    let (b_chunks, b_rest) = b.as_chunks::<{ 4 * LANES }>();
    let float = |bytes: &[u8; 4 * LANES], lane: usize| {
        f32::from_le_bytes([bytes[4 * lane], bytes[4 * lane + 1], bytes[4 * lane + 2], bytes[4 * lane + 3]])
    };
    let mut sums = [0f32; LANES];
    for (a, b) in a_chunks.iter().zip(b_chunks) {
        for (lane, sum) in sums.iter_mut().enumerate() {
            *sum += term(float(a, lane), float(b, lane));
        }
    }
    let rest = a_rest.as_chunks::<4>().0.iter().zip(b_rest.as_chunks::<4>().0);
    sums.iter().sum::<f32>()
        + rest.map(|(a, b)| term(f32::from_le_bytes(*a), f32::from_le_bytes(*b))).sum::<f32>()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sums_are_right_for_every_length() {
        for length in 0..70usize {
            let a: Vec<i8> = (0..length).map(|i| (i as i8).wrapping_mul(37)).collect();
            let b: Vec<i8> = (0..length).map(|i| -127 + (i % 5) as i8).collect();
            let expected: i32 = a.iter().zip(&b).map(|(a, b)| i32::from(*a) * i32::from(*b)).sum();
            let bytes = |values: &[i8]| values.iter().map(|value| *value as u8).collect::<Vec<_>>();
            if length.is_multiple_of(BYTE_LANES) {
                assert_eq!(dot_bytes(&bytes(&a), &bytes(&b)), expected);
                assert_eq!(plain_dot_bytes(&bytes(&a), &bytes(&b)), expected);
            }
            let floats = |values: &[i8]| {
                values.iter().flat_map(|value| f32::from(*value).to_le_bytes()).collect::<Vec<_>>()
            };
            assert_eq!(dot_floats(&floats(&a), &floats(&b)), expected as f32);
            let squares = a.iter().zip(&b).map(|(a, b)| (i32::from(*a) - i32::from(*b)).pow(2));
            assert_eq!(squared_distance_floats(&floats(&a), &floats(&b)), squares.sum::<i32>() as f32);
        }
    }
}

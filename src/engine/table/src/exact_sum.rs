//! A sum of floating-point numbers from which numbers can be removed without any error.

/// Enough for the 2,098 bits that finite doubles span, 64 bits of carries, and a sign.
const WORDS: usize = 34;
/// The lowest bit stands for 2 to this power, the smallest double.
const LOWEST_EXPONENT: i32 = -1074;
const FRACTION_BITS: u32 = 52;

/// A sum without rounding errors: a fixed-point number in two's complement, with the least significant word first.
#[derive(Clone, Debug, PartialEq)]
pub struct ExactSum([u64; WORDS]);

impl Default for ExactSum {
    fn default() -> Self {
        Self([0; WORDS])
    }
}

impl ExactSum {
    /// Adds a finite number.
    pub fn add(&mut self, number: f64) {
        let bits = number.abs().to_bits();
        let exponent = (bits >> FRACTION_BITS) as usize;
        let mantissa = bits & ((1 << FRACTION_BITS) - 1) | u64::from(exponent > 0) << FRACTION_BITS;
        let shift = exponent.saturating_sub(1);
        let magnitude = i128::from(mantissa) << (shift % 64);
        let mut carry = if number < 0.0 { -magnitude } else { magnitude };
        for word in &mut self.0[shift / 64..] {
            if carry == 0 {
                break;
            }
            carry += i128::from(*word);
            *word = carry as u64;
            carry >>= 64;
        }
    }

    /// The nearest double, which is infinite if the sum is too large.
    pub fn value(&self) -> f64 {
        let mut words = self.0;
        if self.is_negative() {
            let mut carry = true;
            for word in &mut words {
                (*word, carry) = (!*word).overflowing_add(u64::from(carry));
            }
        }
        let low = words.iter().rposition(|word| *word != 0).unwrap_or(0).saturating_sub(1);
        // One bit for all lower words is enough to round correctly.
        let has_rest = words[..low].iter().any(|word| *word != 0);
        let leading = u128::from(words[low + 1]) << 64 | u128::from(words[low]) | u128::from(has_rest);
        // A single factor could be out of range although the result is not.
        let exponent = 64 * low as i32 + LOWEST_EXPONENT;
        let magnitude = leading as f64 * power_of_two(exponent / 2) * power_of_two(exponent - exponent / 2);
        if self.is_negative() { -magnitude } else { magnitude }
    }

    /// The number of low words that are zero, the byte that fills the high ones, and the words between them.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let sign = if self.is_negative() { u64::MAX } else { 0 };
        let end = self.0.iter().rposition(|word| *word != sign).map_or(0, |last| last + 1);
        let start = self.0[..end].iter().position(|word| *word != 0).unwrap_or(end);
        let words = self.0[start..end].iter().flat_map(|word| word.to_le_bytes());
        [start as u8, sign as u8].into_iter().chain(words).collect()
    }

    /// The inverse of [`encode`](Self::encode). `None` for other bytes.
    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let ([start, sign], rest) = bytes.split_first_chunk()?;
        let (stored, []) = rest.as_chunks::<8>() else { return None };
        let mut sum = Self::default();
        let words = sum.0.get_mut(usize::from(*start)..).filter(|words| words.len() >= stored.len())?;
        words.fill(u64::from_le_bytes([*sign; 8]));
        words.iter_mut().zip(stored).for_each(|(word, bytes)| *word = u64::from_le_bytes(*bytes));
        Some(sum)
    }

    fn is_negative(&self) -> bool {
        self.0[WORDS - 1] >> 63 == 1
    }
}

/// The exponent must be that of a normal number.
fn power_of_two(exponent: i32) -> f64 {
    f64::from_bits(((exponent + 1023) as u64) << FRACTION_BITS)
}

#[cfg(test)]
mod tests {
    use photondb_base::{Random, SeededRandom};

    use super::*;

    fn sum(numbers: &[f64]) -> f64 {
        let mut sum = ExactSum::default();
        for number in numbers {
            sum.add(*number);
            assert_eq!(ExactSum::decode(&sum.encode()).as_ref(), Some(&sum));
        }
        sum.value()
    }

    #[test]
    fn only_the_result_is_rounded() {
        assert_eq!(sum(&[]), 0.0);
        assert_eq!(sum(&[0.1; 10]), 1.0);
        assert_eq!(sum(&[1e16, 1.0, 1e-16]), 1e16 + 2.0);
        assert_eq!(sum(&[1.5, 1e20, -1e20]), 1.5);
        assert_eq!(sum(&[f64::MAX, f64::MAX, -5e-324, -f64::MAX, -f64::MAX]), -5e-324);
        assert_eq!(sum(&[f64::MAX, f64::MAX]), f64::INFINITY);
        assert_eq!(sum(&[1.0, f64::EPSILON / 2.0, 1e-300]), 1.0 + f64::EPSILON);
    }

    #[test]
    fn two_numbers_have_the_sum_of_the_processor() {
        let random = SeededRandom::new(1);
        let any = || Some(f64::from_bits(random.next_u64())).filter(|n| n.is_finite()).unwrap_or(1.0);
        for _ in 0..5000 {
            let (first, removed) = (any(), any());
            let second = if random.below(2) == 0 { any() } else { first / -3.0 };
            assert_eq!(sum(&[first, removed, second, -removed]), first + second);
        }
    }
}

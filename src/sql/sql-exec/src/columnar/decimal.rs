//! Decimals that fit into the view of an Arrow array, for arithmetic without allocations.

use photondb_sql_value::Numeric;

/// The number `digits / 10^scale`, displayed with that scale.
#[derive(Clone, Copy)]
pub(crate) struct Decimal {
    pub digits: i64,
    pub scale: u8,
}

impl Decimal {
    /// The first byte of a larger number, which follows as a packed value.
    pub const LARGE: u8 = u8::MAX;
    /// Any digits fit into 128 bits when they are brought to this scale.
    const SCALE_MAX: u8 = 18;

    #[inline]
    pub fn new(digits: i128, scale: u8) -> Option<Self> {
        (scale <= Self::SCALE_MAX).then_some(Self { digits: digits.try_into().ok()?, scale })
    }

    pub fn from_numeric(number: &Numeric) -> Option<Self> {
        Self::new(number.to_scaled(number.scale())?, number.scale().try_into().ok()?)
    }

    pub fn to_numeric(self) -> Numeric {
        Numeric::from_scaled(self.digits.into(), self.scale.into())
    }

    #[inline]
    pub fn encode(self) -> [u8; 9] {
        let mut bytes = [self.scale; 9];
        bytes[1..].copy_from_slice(&self.digits.to_le_bytes());
        bytes
    }

    #[inline]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let [scale, digits @ ..] = <[u8; 9]>::try_from(bytes).ok()?;
        (scale != Self::LARGE).then(|| Self { digits: i64::from_le_bytes(digits), scale })
    }

    /// The digits of both numbers at the larger of their scales, and that scale.
    #[inline]
    pub fn align(self, other: Self) -> (i128, i128, u8) {
        let scale = self.scale.max(other.scale);
        let digits =
            |number: Self| i128::from(number.digits) * i128::from(10_i64.pow((scale - number.scale).into()));
        (digits(self), digits(other), scale)
    }

    #[inline]
    pub fn checked_add(self, other: Self) -> Option<Self> {
        let (left, right, scale) = self.align(other);
        Self::new(left + right, scale)
    }

    #[inline]
    pub fn checked_sub(self, other: Self) -> Option<Self> {
        let (left, right, scale) = self.align(other);
        Self::new(left - right, scale)
    }

    #[inline]
    pub fn checked_mul(self, other: Self) -> Option<Self> {
        Self::new(i128::from(self.digits) * i128::from(other.digits), self.scale + other.scale)
    }
}

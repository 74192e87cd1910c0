//! Reading and writing packed times without searching and sorting their fields.
//!
//! All times with a zone of the form `+hh:mm` have the same layout, apart from the size of their number.

use super::layout::{OBJECT, STRING_SHORT, number, number_bytes, object_tag};
use crate::pseudo::PseudoType;

/// A time zone of the form `+hh:mm`.
pub(crate) type Zone = [u8; 6];

/// The bytes between the offsets of the values and the number: the ends of the names, the names, and the first value.
const MIDDLE: &[u8; 38] = b"\x0b\x15\x1d$reql_type$epoch_timetimezone\x0a\x04TIME";
/// The offsets of the first value and of the number.
const TYPE_AT: u8 = 39;
const NUMBER_AT: u8 = 45;
const ZONE_HEAD: [u8; 2] = [STRING_SHORT, size_of::<Zone>() as u8];
const TIME: u8 = object_tag(Some(PseudoType::Time));

/// The seconds and the zone of a packed object with exactly the fields of a time, even if its tag is still that of a plain
/// object. `None` for other objects, and for zones of another length.
#[inline]
pub(super) fn read(bytes: &[u8]) -> Option<(f64, &Zone)> {
    let ([OBJECT | TIME, _, _, 3, TYPE_AT, NUMBER_AT, zone_at], rest) = bytes.split_first_chunk()? else {
        return None;
    };
    let (middle, rest) = rest.split_first_chunk()?;
    let (head, zone) = bytes.get(usize::from(*zone_at)..)?.split_first_chunk()?;
    if middle != MIDDLE || *head != ZONE_HEAD {
        return None;
    }
    Some((number(rest)?, zone.try_into().ok()?))
}

/// Appends the bytes of a time that precede its number.
pub(super) fn write_start(seconds: f64, out: &mut Vec<u8>) {
    let zone_at = NUMBER_AT + number_bytes(seconds) as u8;
    let total = zone_at + (ZONE_HEAD.len() + size_of::<Zone>()) as u8;
    out.extend_from_slice(&[TIME, 1, total, 3, TYPE_AT, NUMBER_AT, zone_at]);
    out.extend_from_slice(MIDDLE);
}

/// Appends the bytes of a time that follow its number.
pub(super) fn write_end(zone: &Zone, out: &mut Vec<u8>) {
    out.extend_from_slice(&ZONE_HEAD);
    out.extend_from_slice(zone);
}

//! Korean syllables while they are typed: a keyboard shows `ㅎ`, then `하`, and then `한`.

use std::ops::Range;

const FIRST_SYLLABLE: u32 = '가' as u32;
const FIRST_CONSONANT: u32 = 0x1100;
/// Unicode has all combinations of these, in this order. The first ending is none.
const CONSONANTS: u32 = 19;
const VOWELS: u32 = 21;
const ENDINGS: u32 = 28;

/// The syllables that a consonant, or a syllable without an ending, can become with more keys.
pub(crate) fn longer_syllables(form: &str) -> impl Iterator<Item = char> {
    let numbers = form.parse::<char>().ok().and_then(|letter| longer(letter.into()));
    numbers.unwrap_or_default().filter_map(|number| char::from_u32(FIRST_SYLLABLE + number))
}

fn longer(letter: u32) -> Option<Range<u32>> {
    if let Some(consonant) = letter.checked_sub(FIRST_CONSONANT).filter(|number| *number < CONSONANTS) {
        return Some(consonant * VOWELS * ENDINGS..(consonant + 1) * VOWELS * ENDINGS);
    }
    let number = letter.checked_sub(FIRST_SYLLABLE)?;
    (number < CONSONANTS * VOWELS * ENDINGS && number % ENDINGS == 0).then_some(number + 1..number + ENDINGS)
}

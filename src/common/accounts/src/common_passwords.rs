//! Recognizes the passwords that are tried first: well-known words, runs of keys, repetitions, and the user's own address.

/// Words that lead the lists of leaked passwords, usually with a few digits at their end.
const WORDS: &str = "admin administrator alexander baseball basketball batman butterfly changeme charlie chocolate computer \
    contrasena default dragon elizabeth football freedom hallo hello iloveu iloveyou internet jennifer jessica letmein liverpool \
    login master michael michelle monkey motdepasse mustang mypassword newpassword pass passwd password passwort photondb \
    pokemon princess secret senha shadow starwars summer sunshine superman test testing trustno user welcome whatever winter";

/// The alphabet, the digits, and paths over keyboards.
const RUNS: [&str; 11] = [
    "abcdefghijklmnopqrstuvwxyz",
    "01234567890123456789",
    "12345678910",
    "qwertyuiopasdfghjklzxcvbnm",
    "qwertzuiopasdfghjklyxcvbnm",
    "azertyuiopqsdfghjklmwxcvbn",
    "1q2w3e4r5t6y7u8i9o0p",
    "q1w2e3r4t5y6u7i8o9p0",
    "1qaz2wsx3edc4rfv5tgb",
    "zaq12wsxcde34rfv",
    "qazwsxedcrfvtgb",
];

/// So many digits and signs at the end add too little to a common word.
const SUFFIX_CHARACTERS_MAX: usize = 6;
/// A text of so few characters counts as common, however often it is repeated.
const UNIT_CHARACTERS_MAX: usize = 4;

/// Whether a password is easy to guess for somebody who knows the address.
pub(crate) fn is_common(password: &str, email: &str) -> bool {
    let password: Vec<char> = password.to_lowercase().chars().collect();
    let email = email.to_lowercase();
    let name = email.rsplit_once('@').map_or(email.as_str(), |(name, _)| name);
    let is_guessed = |stem: &[char]| {
        let text: String = stem.iter().collect();
        let unit = shortest_unit(stem);
        text == email || text == name || is_known(stem) || is_known(unit) || unit.len() <= UNIT_CHARACTERS_MAX
    };
    let suffix = password.iter().rev().take_while(|character| !character.is_alphabetic()).count();
    // Digits without a word before them are no suffix.
    let suffix = if suffix == password.len() { 0 } else { suffix.min(SUFFIX_CHARACTERS_MAX) };
    let is_word = |length: usize| {
        let stem = &password[..password.len() - length];
        is_known(stem) || stem.iter().copied().eq(name.chars())
    };
    is_guessed(&password) || (1..=suffix).any(is_word)
}

fn is_known(characters: &[char]) -> bool {
    let text: String = characters.iter().collect();
    let reversed: String = characters.iter().rev().collect();
    let spelled: String = characters.iter().copied().map(letter_of).collect();
    WORDS.split(' ').any(|word| word == spelled)
        || RUNS.iter().any(|run| run.contains(&text) || run.contains(&reversed))
}

/// The letter that a sign usually stands for.
fn letter_of(character: char) -> char {
    match character {
        '@' | '4' => 'a',
        '3' => 'e',
        '1' | '!' => 'i',
        '0' => 'o',
        '$' | '5' => 's',
        other => other,
    }
}

/// The shortest beginning whose repetition gives all characters.
fn shortest_unit(characters: &[char]) -> &[char] {
    let repeats = |length: &usize| characters[*length..] == characters[..characters.len() - length];
    &characters[..(1..=characters.len() / 2).find(repeats).unwrap_or(characters.len())]
}

//! `to_char`, `to_date`, `to_timestamp` and `to_number`, in the locale C.

mod number_input;
mod number_output;
mod number_template;
mod time_input;
mod time_output;
mod time_template;

use photondb_sql_value::{Error, Result, Scanner, SqlState};

use crate::call::Call;
use crate::function::{Function, scalar};
use crate::types::{DATE, FLOAT4, FLOAT8, INT4, INT8, INTERVAL, NUMERIC, TEXT, TIMESTAMP, TIMESTAMPTZ};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("to_char", &[TIMESTAMP, TEXT], TEXT, time_output::to_char).stable(),
    scalar("to_char", &[TIMESTAMPTZ, TEXT], TEXT, time_output::to_char).stable(),
    scalar("to_char", &[INTERVAL, TEXT], TEXT, time_output::to_char).stable(),
    scalar("to_char", &[INT4, TEXT], TEXT, number_output::to_char).stable(),
    scalar("to_char", &[INT8, TEXT], TEXT, number_output::to_char).stable(),
    scalar("to_char", &[FLOAT4, TEXT], TEXT, number_output::to_char).stable(),
    scalar("to_char", &[FLOAT8, TEXT], TEXT, number_output::to_char).stable(),
    scalar("to_char", &[NUMERIC, TEXT], TEXT, number_output::to_char).stable(),
    scalar("to_date", &[TEXT, TEXT], DATE, time_input::to_date).stable(),
    scalar("to_timestamp", &[TEXT, TEXT], TIMESTAMPTZ, time_input::to_timestamp).stable(),
    scalar("to_number", &[TEXT, TEXT], NUMERIC, number_input::to_number).stable(),
];

const MAX_TEMPLATE_BYTES: usize = 10_000;

/// The template, which is the second argument of all these functions.
fn template<'a>(call: &Call<'a>) -> Result<Scanner<'a>> {
    let text = call.text(1)?;
    if text.len() > MAX_TEMPLATE_BYTES {
        return Err(Error::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("a template can have at most {MAX_TEMPLATE_BYTES} bytes"),
        ));
    }
    Ok(Scanner(text))
}

/// Takes one character that is no pattern, or a text in double quotes.
fn read_literal(input: &mut Scanner<'_>, mut emit: impl FnMut(char)) {
    if input.eat_text("\\\"") {
        emit('"');
    } else if input.eat('"') {
        while let Some(character) = input.advance().filter(|character| *character != '"') {
            emit(if character == '\\' { input.advance().unwrap_or(character) } else { character });
        }
    } else if let Some(character) = input.advance() {
        emit(character);
    }
}

/// How a pattern is spelled, which decides how its words are written.
#[derive(Clone, Copy, PartialEq)]
enum Case {
    Upper,
    Lower,
    Capitalized,
}

impl Case {
    /// Takes a keyword that is spelled as given, or all in one case.
    fn read(input: &mut Scanner<'_>, keyword: &str) -> Option<Self> {
        let found = input.0.get(..keyword.len()).filter(|found| found.eq_ignore_ascii_case(keyword))?;
        let case = match (found.contains(char::is_uppercase), found.contains(char::is_lowercase)) {
            (_, false) => Self::Upper,
            (false, _) => Self::Lower,
            _ if found == keyword => Self::Capitalized,
            _ => return None,
        };
        input.eat_text(found).then_some(case)
    }

    fn apply(self, word: &str) -> String {
        match self {
            Self::Upper => word.to_ascii_uppercase(),
            Self::Lower => word.to_ascii_lowercase(),
            Self::Capitalized => word.to_owned(),
        }
    }
}

fn ordinal_suffix(digits: &str) -> &'static str {
    match digits.as_bytes() {
        [.., b'1', _] => "th",
        [.., b'1'] => "st",
        [.., b'2'] => "nd",
        [.., b'3'] => "rd",
        _ => "th",
    }
}

/// The Roman numeral of a number below 4,000.
fn roman(number: usize) -> String {
    const SHAPES: [&[usize]; 10] =
        [&[], &[0], &[0, 0], &[0, 0, 0], &[0, 1], &[1], &[1, 0], &[1, 0, 0], &[1, 0, 0, 0], &[0, 2]];
    let places = [(1000, b"M##"), (100, b"CDM"), (10, b"XLC"), (1, b"IVX")];
    places
        .iter()
        .flat_map(|(place, letters)| {
            SHAPES[number / place % 10].iter().map(|index| char::from(letters[*index]))
        })
        .collect()
}

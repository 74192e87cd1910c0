//! What the format of a cell says about its number.

/// Maximum length of the pattern of a code, in bytes.
const PATTERN_BYTES_MAX: usize = 32;
const DIGIT_PLACES: [char; 3] = ['0', '#', '?'];
/// In a format with one of these, zeros belong to a time, as in `hh:00` and `ss.000`.
const TIME_PARTS: [&str; 6] = [":", "yy", "dd", "mmm", "ss", "s.0"];

/// The format of times that have microseconds, of which spreadsheets show only three digits. In other cells, such
/// digits are rounding errors.
pub const FINE_TIME_FORMAT: &str = "yyyy-mm-dd hh:mm:ss.000\"...\"";

/// Ends the format of a decimal whose trailing zeros belong to its value. It shows nothing.
const SCALED_MARK: &str = "\"\"";
/// Spreadsheets show at most this many digits after the point.
const SCALE_MAX: usize = 30;

/// The format of a decimal that was written with this many digits after the point, if there is one.
pub fn scaled_format(scale: usize) -> Option<String> {
    (1..=SCALE_MAX).contains(&scale).then(|| format!("0.{}{SCALED_MARK}", "0".repeat(scale)))
}

/// The meaning of a format.
#[derive(Debug, PartialEq, Eq)]
pub enum NumberFormat {
    /// An amount, even if its unit has the letters of a date, as in `0.0 km`.
    Amount,
    /// A code with leading zeros, in a pattern such as `00000-0000`.
    Code(String),
    /// Hours, minutes or seconds without a date.
    Clock,
    /// [`FINE_TIME_FORMAT`].
    FineTime,
    /// A [`scaled_format`].
    Scaled(usize),
    Other,
}

impl NumberFormat {
    pub fn parse(format: &str) -> Self {
        let (shown, symbols) = first_section(&format.to_ascii_lowercase().replace("general", "#"));
        let has_condition = ["[<", "[>", "[="].iter().any(|start| format.contains(start));
        let is_code = shown.starts_with("00")
            && shown.ends_with('0')
            && shown.len() <= PATTERN_BYTES_MAX
            && shown.chars().all(|character| "0- ./".contains(character))
            && !symbols.contains(['.', '/']);
        let has_time = TIME_PARTS.iter().any(|part| symbols.contains(part));
        let scale = shown.len().saturating_sub("0.".len());
        if format == FINE_TIME_FORMAT {
            Self::FineTime
        } else if scaled_format(scale).is_some_and(|scaled| scaled == format) {
            Self::Scaled(scale)
        } else if is_code && !has_condition {
            Self::Code(shown)
        } else if symbols.contains(DIGIT_PLACES) && !has_time {
            Self::Amount
        } else if symbols.contains(['h', 's']) && !symbols.contains(['d', 'y']) {
            Self::Clock
        } else {
            Self::Other
        }
    }
}

/// The format of positive numbers without colours and padding: with its literal texts, and without them.
fn first_section(format: &str) -> (String, String) {
    let (mut shown, mut symbols) = (String::new(), String::new());
    let mut rest = format.chars();
    while let Some(character) = rest.next() {
        match character {
            ';' => break,
            '"' => shown.extend(rest.by_ref().take_while(|next| *next != '"')),
            '\\' => shown.extend(rest.next()),
            '[' => _ = rest.find(|next| *next == ']'),
            '_' | '*' => _ = rest.next(),
            _ => {
                shown.push(character);
                symbols.push(character);
            }
        }
    }
    (shown, symbols)
}

/// Fills the zeros of a pattern with the digits of a whole number, from the right.
pub fn written_code(pattern: &str, code: f64) -> String {
    let mut digits = code.to_string();
    let fill = |place| if place == '0' { digits.pop().unwrap_or('0') } else { place };
    let filled: Vec<char> = pattern.chars().rev().map(fill).collect();
    digits.extend(filled.iter().rev());
    digits
}

//! Notes and errors whose advice names options, without the syntax of any interface.

use std::fmt;

use crate::value::ColumnType;

/// Maximum number of notes about single columns or fields.
const FIELD_NOTES_MAX: usize = 20;

/// An option that messages can refer to. Every interface offers all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OptionName {
    /// The [`Format`](crate::Format) of the file.
    Format,
    /// [`ReadOptions::encoding`](crate::ReadOptions::encoding)
    Encoding,
    /// [`ReadOptions::delimiter`](crate::ReadOptions::delimiter)
    Delimiter,
    /// [`ReadOptions::no_quotes`](crate::ReadOptions::no_quotes)
    NoQuotes,
    /// [`ReadOptions::header_line`](crate::ReadOptions::header_line)
    HeaderLine,
    /// [`ReadOptions::no_header`](crate::ReadOptions::no_header)
    NoHeader,
    /// [`ReadOptions::custom_header`](crate::ReadOptions::custom_header)
    CustomHeader,
    /// [`ReadOptions::types`](crate::ReadOptions::types)
    Types,
    /// [`ReadOptions::decimal`](crate::ReadOptions::decimal)
    Decimal,
    /// [`ReadOptions::dates`](crate::ReadOptions::dates)
    Dates,
    /// [`ReadOptions::all_rows`](crate::ReadOptions::all_rows)
    AllRows,
    /// [`ReadOptions::text_marks`](crate::ReadOptions::text_marks)
    TextMarks,
    /// [`ReadOptions::sheet`](crate::ReadOptions::sheet)
    Sheet,
    /// [`ReadOptions::documents`](crate::ReadOptions::documents)
    Documents,
    /// [`ReadOptions::key_field`](crate::ReadOptions::key_field)
    KeyField,
    /// [`ReadOptions::as_written`](crate::ReadOptions::as_written)
    AsWritten,
    /// [`ReadOptions::extended_json`](crate::ReadOptions::extended_json)
    ExtendedJson,
}

impl OptionName {
    /// The name in snake case.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Format => "format",
            Self::Encoding => "encoding",
            Self::Delimiter => "delimiter",
            Self::NoQuotes => "no_quotes",
            Self::HeaderLine => "header_line",
            Self::NoHeader => "no_header",
            Self::CustomHeader => "custom_header",
            Self::Types => "types",
            Self::Decimal => "decimal",
            Self::Dates => "dates",
            Self::AllRows => "all_rows",
            Self::TextMarks => "text_marks",
            Self::Sheet => "sheet",
            Self::Documents => "documents",
            Self::KeyField => "key_field",
            Self::AsWritten => "as_written",
            Self::ExtendedJson => "extended_json",
        }
    }
}

/// The value that a message suggests for an option.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingValue {
    /// The option is a switch, and is turned on.
    On,
    /// This value, as the option's parser reads it.
    Exact(String),
    /// A value that the user has to supply, described as in `NAME,NAME,...`.
    Placeholder(&'static str),
    /// The message only names the option.
    Unspecified,
}

/// An option with a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The option.
    pub option: OptionName,
    /// Its value.
    pub value: SettingValue,
}

/// Writes settings in the syntax of an interface, such as flags or URL parameters.
pub type Syntax = fn(&[Setting]) -> String;

/// One way to read a file differently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Advice {
    /// The options to set together.
    pub settings: Vec<Setting>,
    /// What they achieve, as an imperative such as "keep the text". Empty if the value says it all.
    pub purpose: String,
}

impl Advice {
    /// Suggests an option with any kind of value.
    pub fn new(option: OptionName, value: SettingValue, purpose: &str) -> Self {
        Self { settings: vec![Setting { option, value }], purpose: purpose.to_owned() }
    }

    /// Suggests an option with an exact value.
    pub fn set(option: OptionName, value: impl ToString, purpose: &str) -> Self {
        Self::new(option, SettingValue::Exact(value.to_string()), purpose)
    }

    /// Suggests a type for a column, while the other types are detected.
    pub(crate) fn column_type(column: &str, kind: ColumnType, purpose: &str) -> Self {
        Self::set(OptionName::Types, format!("auto,{column}:{}", kind.name()), purpose)
    }

    /// Suggests that a column is read as text.
    pub(crate) fn keep_text(column: &str) -> Self {
        Self::column_type(column, ColumnType::String, "keep the text")
    }

    /// Suggests that quotes do not enclose cells.
    pub(crate) fn no_quotes() -> Self {
        Self::new(OptionName::NoQuotes, SettingValue::On, "read quotes as ordinary characters")
    }

    /// Suggests that JSON is imported as it is written.
    pub(crate) fn as_written(purpose: &str) -> Self {
        Self::new(OptionName::AsWritten, SettingValue::On, purpose)
    }

    /// Suggests that MongoDB's types are converted.
    pub(crate) fn extended_json() -> Self {
        Self::new(OptionName::ExtendedJson, SettingValue::On, "convert them")
    }
}

/// A note or an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// What was found. It names no options.
    pub text: String,
    /// Alternatives from which the user can choose.
    pub advice: Vec<Advice>,
}

impl Message {
    /// A message without advice.
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), advice: Vec::new() }
    }

    /// Adds an alternative.
    #[must_use]
    pub fn with(mut self, advice: Advice) -> Self {
        self.advice.push(advice);
        self
    }

    /// The text, followed by the advice in the syntax of an interface.
    pub fn render(&self, syntax: Syntax) -> String {
        let mut text = self.text.clone();
        let mut joint = "; use";
        for Advice { settings, purpose } in &self.advice {
            text.push_str(&format!("{joint} {}", syntax(settings)));
            joint = " or";
            if !purpose.is_empty() {
                text.push_str(&format!(" to {purpose}"));
                joint = ", or";
            }
        }
        text
    }
}

impl fmt::Display for Message {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.render(plain_syntax))
    }
}

/// Writes settings as `name=value`, for logs and tests.
pub(crate) fn plain_syntax(settings: &[Setting]) -> String {
    let written = settings.iter().map(|Setting { option, value }| match value {
        SettingValue::On | SettingValue::Unspecified => option.as_str().to_owned(),
        SettingValue::Exact(value) => format!("{}={value}", option.as_str()),
        SettingValue::Placeholder(value) => format!("{}={value}", option.as_str()),
    });
    written.collect::<Vec<String>>().join(" ")
}

/// Collects notes about single columns or fields. Those beyond the limit are only counted.
pub(crate) fn limited(mut notes: impl Iterator<Item = Message>) -> Vec<Message> {
    let mut shown: Vec<Message> = notes.by_ref().take(FIELD_NOTES_MAX).collect();
    match notes.count() {
        0 => {}
        more => shown.push(Message::new(format!("further notes about fields are not shown: {more}"))),
    }
    shown
}

/// Counts something that a note reports, and remembers its first occurrence.
#[derive(Default)]
pub struct Occurrences {
    count: u64,
    line: u64,
    example: String,
}

impl Occurrences {
    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Counts an occurrence on a line.
    pub fn add(&mut self, line: u64, example: impl FnOnce() -> String) {
        self.count += 1;
        if self.count == 1 {
            self.line = line;
            self.example = excerpt(&example());
        }
    }

    /// The note, unless nothing was counted.
    pub fn note(&self, what: &str, consequence: &str) -> Option<Message> {
        let Self { count, line, example } = self;
        let text = || format!("{what}: {count}, first on line {line} ({example}); {consequence}");
        (*count > 0).then(|| Message::new(text()))
    }
}

/// The start of a text from a file, short enough for a message.
pub(crate) fn excerpt(text: &str) -> String {
    const CHARACTERS_MAX: usize = 60;
    text.chars().take(CHARACTERS_MAX).collect()
}

//! The options of `COPY`.

use photondb_sql_value::{Error, Result, SqlState, Type, parse_bool};

use super::encoding::Encoding;

/// The checked options of a `COPY`, and its columns.
#[derive(Clone, Debug)]
pub struct CopyFormat {
    pub(super) columns: Vec<Column>,
    pub(super) is_csv: bool,
    pub(super) is_binary: bool,
    pub(super) delimiter: u8,
    pub(super) quote: u8,
    pub(super) escape: u8,
    pub(super) null: String,
    pub(super) header: Header,
    pub(super) encoding: Encoding,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) ty: Type,
    pub(super) forces_quote: bool,
    /// Whether the text for NULL means NULL even in quotes.
    pub(super) forces_null: bool,
    /// Whether the text for NULL is a value even without quotes.
    pub(super) forces_not_null: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Header {
    Absent,
    Present,
    /// It must have the names of the columns.
    Matching,
}

fn refused(message: impl Into<String>) -> Error {
    Error::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

fn syntax_error(message: String) -> Error {
    Error::new(SqlState::SYNTAX_ERROR, message)
}

impl CopyFormat {
    /// Checks options, each a name in lower case with its arguments, for the names and types of the columns.
    pub fn new(
        options: &[(String, Vec<String>)],
        columns: impl IntoIterator<Item = (String, Type)>,
        is_input: bool,
    ) -> Result<Self> {
        let arguments_of =
            |wanted: &str| options.iter().find(|(name, _)| name == wanted).map(|(_, arguments)| arguments);
        let name = arguments_of("format").map(|words| words.concat().to_lowercase());
        let is_csv = match name.as_deref() {
            None | Some("text" | "binary") => false,
            Some("csv") => true,

            Some(other) => {
                return Err(Error::invalid_parameter(format!("COPY format \"{other}\" not recognized")));
            }
        };
        let mut format = Self {
            columns: columns.into_iter().map(|(name, ty)| Column { name, ty, ..Column::default() }).collect(),
            is_csv,
            is_binary: name.as_deref() == Some("binary"),
            delimiter: if is_csv { b',' } else { b'\t' },
            quote: b'"',
            escape: b'"',
            null: if is_csv { "" } else { "\\N" }.to_owned(),
            header: Header::Absent,
            encoding: Encoding::Utf8,
        };
        for (index, (name, arguments)) in options.iter().enumerate() {
            if options[..index].iter().any(|(earlier, _)| earlier == name) {
                return Err(syntax_error(format!("the COPY option {name} is given twice")));
            }
            format.apply(name, arguments, is_input)?;
        }
        if arguments_of("escape").is_none() {
            format.escape = format.quote;
        }
        format.check().map(|()| format)
    }

    /// The code of the format in the protocol.
    pub fn code(&self) -> i8 {
        self.is_binary.into()
    }

    fn apply(&mut self, name: &str, arguments: &[String], is_input: bool) -> Result<()> {
        let text = || match arguments {
            [text] => Ok(text.as_str()),
            _ => Err(syntax_error(format!("the COPY option {name} needs one value"))),
        };
        let byte = || match text()?.as_bytes() {
            [byte] => Ok(*byte),
            _ => Err(refused(format!("COPY {name} must be a single one-byte character"))),
        };
        match name {
            "format" | "freeze" => {}
            _ if self.is_binary => return Err(syntax_error(format!("cannot specify {name} in BINARY mode"))),
            "delimiter" => self.delimiter = byte()?,
            "null" => text()?.clone_into(&mut self.null),
            "encoding" => self.encoding = Encoding::parse(text()?)?,
            "header" if arguments.is_empty() => self.header = Header::Present,
            "header" => self.header = Header::parse(text()?, is_input)?,
            "quote" | "escape" | "force_quote" | "force_null" | "force_not_null" if !self.is_csv => {
                return Err(refused(format!("the COPY option {name} needs the format csv")));
            }
            "quote" => self.quote = byte()?,
            "escape" => self.escape = byte()?,
            "force_quote" if is_input => return Err(refused("the option force_quote needs COPY TO")),
            "force_null" | "force_not_null" if !is_input => {
                return Err(refused(format!("the option {name} needs COPY FROM")));
            }
            "force_quote" => self.mark(arguments, |column| column.forces_quote = true)?,
            "force_null" => self.mark(arguments, |column| column.forces_null = true)?,
            "force_not_null" => self.mark(arguments, |column| column.forces_not_null = true)?,
            _ => return Err(syntax_error(format!("option \"{name}\" not recognized"))),
        }
        Ok(())
    }

    fn mark(&mut self, names: &[String], mark: fn(&mut Column)) -> Result<()> {
        if names == ["*"] {
            self.columns.iter_mut().for_each(mark);
            return Ok(());
        }
        names.iter().try_for_each(|name| {
            let column = self.columns.iter_mut().find(|column| column.name == *name);
            let unknown = || Error::new(SqlState::UNDEFINED_COLUMN, format!("COPY has no column \"{name}\""));
            column.map(mark).ok_or_else(unknown)
        })
    }

    /// Refuses options with which a file could be read in several ways.
    fn check(&self) -> Result<()> {
        let null = self.null.as_bytes();
        if [self.delimiter, self.quote, self.escape].iter().chain(null).any(|byte| b"\r\n".contains(byte)) {
            return Err(Error::invalid_parameter("the options of COPY cannot contain a line break"));
        }
        let is_reserved = match self.is_csv {
            true => self.delimiter == self.quote,
            false => matches!(self.delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9'),
        };
        if is_reserved {
            return Err(Error::invalid_parameter(format!(
                "COPY delimiter cannot be \"{}\"",
                char::from(self.delimiter)
            )));
        }
        if null.contains(&self.delimiter) || self.is_csv && null.contains(&self.quote) {
            return Err(refused("the text for NULL cannot contain the delimiter or the quote of COPY"));
        }
        Ok(())
    }
}

impl Header {
    fn parse(text: &str, is_input: bool) -> Result<Self> {
        match parse_bool(text) {
            Some(true) => Ok(Self::Present),
            Some(false) => Ok(Self::Absent),
            None if !text.eq_ignore_ascii_case("match") => {
                Err(syntax_error("the COPY option header must be true, false or match".to_owned()))
            }
            None if is_input => Ok(Self::Matching),
            None => Err(refused("HEADER MATCH needs COPY FROM")),
        }
    }
}

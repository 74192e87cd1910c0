//! Reading the documents of an array or a map inside a JSON text of any length.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;

use photondb_datum::Text;
use photondb_datum::json::{self, ParseLimits};

use super::lexer::{Lexeme, Lexer};
use crate::message::{Message, Occurrences};

/// Maximum length of the name of a field outside of the documents, in bytes.
const NAME_BYTES_MAX: usize = 64 * 1024;
/// The path of the outermost value.
const ROOT: &str = ".";

/// The names of the fields that lead to the documents: `hits.hits`, a JSON pointer such as
/// `/a.b/c`, or `.` for the outermost value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DocumentPath(pub Vec<String>);

impl FromStr for DocumentPath {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let unescape = |name: &str| name.replace("~1", "/").replace("~0", "~");
        match text.strip_prefix('/') {
            Some(pointer) => Ok(Self(pointer.split('/').map(unescape).collect())),
            None if text == ROOT => Ok(Self::default()),
            None if text.is_empty() => Err("the path is empty; `.` is the outermost value".to_owned()),
            None => Ok(Self(text.trim_start_matches('.').split('.').map(str::to_owned).collect())),
        }
    }
}

impl fmt::Display for DocumentPath {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_plain =
            |name: &String| !name.is_empty() && !name.starts_with('-') && !name.contains(['.', '/']);
        if self.0.is_empty() {
            formatter.write_str(ROOT)
        } else if self.0.iter().all(is_plain) {
            formatter.write_str(&self.0.join("."))
        } else {
            self.0
                .iter()
                .try_for_each(|name| write!(formatter, "/{}", name.replace('~', "~0").replace('/', "~1")))
        }
    }
}

/// Replaces everything but the documents at a path by spaces, so that lines stay correct.
#[derive(Default)]
pub struct PathFilter {
    path: DocumentPath,
    lexer: Lexer,
    /// Number of open brackets, and how many of them are on the path.
    depth: usize,
    depth_on_path: usize,
    /// Whether the innermost value on the path is an object.
    is_in_object: bool,
    /// The last string on the path, as written.
    string: Vec<u8>,
    /// The name of the field whose value follows.
    name: Option<Text>,
    /// The rest of a `null` between the documents. Firebase writes it for gaps in arrays.
    null_rest: &'static [u8],
    /// For each document that was passed on but not read yet, its key if it is in a map.
    keys: VecDeque<Option<Text>>,
    has_found: bool,
    /// The first line of the outermost value, until the path is found in it.
    searched_line: Option<u64>,
    /// The outermost values that lack the path.
    skipped: Occurrences,
    line_breaks: u64,
    problem: Option<String>,
}

impl PathFilter {
    pub fn new(path: DocumentPath) -> Self {
        Self { path, ..Self::default() }
    }

    /// Processes the next part of the text. Nothing is passed on after a problem.
    pub fn apply(&mut self, text: &mut [u8]) {
        for byte in text {
            let is_kept = self.problem.is_none() && self.push(*byte);
            if !is_kept && *byte != b'\n' {
                *byte = b' ';
            }
        }
    }

    /// Declares that no more text follows.
    pub fn finish(&mut self) {
        if self.depth > 0 {
            self.problem.get_or_insert_with(|| "the text ends before all its brackets are closed".to_owned());
        } else if !self.has_found {
            self.problem.get_or_insert_with(|| format!("there is no array or object at `{}`", self.path));
        }
    }

    /// The key of the next document, if it is in a map.
    pub fn next_key(&mut self) -> Option<Text> {
        self.keys.pop_front().flatten()
    }

    /// The line and the reason why no further documents follow.
    pub fn problem(&self) -> Option<(u64, &str)> {
        Some((self.line_breaks + 1, self.problem.as_deref()?))
    }

    /// The note about outermost values that lack the path.
    pub fn note(&self) -> Option<Message> {
        self.skipped.note("values without an array or object at the path", "these are skipped")
    }

    /// Returns whether the byte belongs to a document.
    fn push(&mut self, byte: u8) -> bool {
        self.line_breaks += u64::from(byte == b'\n');
        let lexeme = self.lexer.push(byte);
        let has_arrived = self.depth_on_path > self.path.0.len();
        if self.depth > self.depth_on_path {
            match (lexeme, byte) {
                (Lexeme::Plain, b'{' | b'[') => self.depth += 1,
                (Lexeme::Plain, b'}' | b']') => self.depth -= 1,
                _ => {}
            }
            return has_arrived;
        }
        let expects_name = self.is_in_object && self.name.is_none();
        match (lexeme, byte) {
            _ if self.null_rest.first() == Some(&byte) => self.null_rest = &self.null_rest[1..],
            _ if !self.null_rest.is_empty() => self.refuse_value(),
            (Lexeme::Blank, _) => {}
            (Lexeme::StringStart, _) if expects_name => self.string = vec![byte],
            (Lexeme::String, _) if expects_name && self.string.len() < NAME_BYTES_MAX => {
                self.string.push(byte)
            }
            (Lexeme::String, _) => {}
            (_, b':') if expects_name => self.read_name(),
            (_, b',') => self.name = None,
            (_, b'}' | b']') => self.close(),
            (_, b'{') if has_arrived && !expects_name => {
                self.depth += 1;
                self.keys.push_back(self.name.take());
                return true;
            }
            (_, b'n') if has_arrived => self.null_rest = b"ull",
            _ if has_arrived => self.refuse_value(),
            (_, b'{' | b'[') => self.open(byte == b'{'),
            _ => {}
        }
        false
    }

    fn read_name(&mut self) {
        let name = json::parse(&std::mem::take(&mut self.string), ParseLimits::default());
        self.name = name.ok().and_then(|name| name.as_text().cloned());
        if self.name.is_none() {
            self.problem = Some(format!("a name is invalid, or longer than {NAME_BYTES_MAX} bytes"));
        }
    }

    fn open(&mut self, is_object: bool) {
        if self.depth == 0 {
            self.searched_line = Some(self.line_breaks + 1);
        }
        let wanted = self.depth.checked_sub(1).and_then(|level| self.path.0.get(level));
        if self.name.take().as_deref() == wanted.map(String::as_str) {
            self.depth_on_path += 1;
            self.is_in_object = is_object;
            if self.depth_on_path > self.path.0.len() {
                self.has_found = true;
                self.searched_line = None;
            }
        }
        self.depth += 1;
    }

    fn close(&mut self) {
        self.depth = self.depth.saturating_sub(1);
        if let Some(line) = self.searched_line.take_if(|_| self.depth == 0) {
            self.skipped.add(line, || self.path.to_string());
        }
        self.depth_on_path = self.depth;
        self.is_in_object = self.depth > 0;
        self.name = None;
    }

    fn refuse_value(&mut self) {
        self.problem = Some(format!("`{}` contains a value that is not a document", self.path));
    }
}

//! Regular expressions in the syntax of RE2, which RethinkDB uses.
//!
//! They are rewritten for the `regex` crate. Its character classes contain Unicode characters where
//! those of RE2 are limited to ASCII, and some characters are special only there. Expressions that
//! RE2 rejects are rejected with the same messages.

use super::classes::{self, NOTHING, UnicodeClass};
use crate::error::EvalError;

/// Maximum count of a repetition, and maximum product of the counts of nested ones.
const REPETITION_MAX: u32 = 1000;
/// A longer number in braces is text.
const COUNT_DIGITS_MAX: usize = 9;
/// The library's parser has room for this many levels by default.
pub(super) const NESTING_USUAL: usize = 48;
const SURROGATES: std::ops::RangeInclusive<u32> = 0xD800..=0xDFFF;

/// An expression in the syntax of the `regex` crate.
#[derive(Debug, Default)]
pub(crate) struct Expression {
    pub(super) text: String,
    /// Number of its capturing groups. The library forgets the last ones if they are repeated zero times.
    pub(super) groups: usize,
    /// A bound on how deeply its groups and repetitions are nested.
    pub(super) nesting: usize,
    /// Whether PhotonDB 0.1.5 may have refused it or found other matches, so that the indexes of that release are wrong.
    pub(crate) has_changed: bool,
    /// A part that the RE2 in RethinkDB's releases, which is of 2015, does not know.
    pub(crate) addition: Option<String>,
}

pub(crate) fn rewrite(pattern: &str) -> Result<Expression, EvalError> {
    Rewriter::new(pattern).run().map_err(|refusal| refusal.into_error(pattern))
}

/// The error for a whole expression that cannot be compiled.
pub(super) fn refused(pattern: &str, what: &'static str) -> EvalError {
    Refusal { what, portion: String::new() }.into_error(pattern)
}

/// RE2's error for an invalid expression.
#[derive(Debug, PartialEq, Eq)]
struct Refusal {
    what: &'static str,
    portion: String,
}

impl Refusal {
    fn into_error(self, pattern: &str) -> EvalError {
        let Self { what, portion } = self;
        let detail = if portion.is_empty() { what.to_owned() } else { format!("{what}: {portion}") };
        EvalError::logic(format!("Error in regexp `{pattern}` (portion `{portion}`): {detail}"))
    }
}

fn refuse<T>(what: &'static str, portion: &str) -> Result<T, Refusal> {
    Err(Refusal { what, portion: portion.to_owned() })
}

type Rewritten<T> = Result<T, Refusal>;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Flags {
    any_case: bool,
    multi_line: bool,
    dot_matches_line_break: bool,
    lazy: bool,
}

/// An open group, with what holds again after it.
struct Group {
    flags: Flags,
    written_flags: Flags,
    /// The highest product of the counts of nested repetitions in it.
    count: u32,
}

/// What a repetition would apply to.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Operand {
    None,
    Item,
    /// An item that is repeated already.
    Repetition,
}

/// Rewrites an expression in one pass.
struct Rewriter<'a> {
    pattern: &'a str,
    at: usize,
    out: Expression,
    /// Start of the repetition that was just read, to report two in a row.
    repetition: Option<usize>,
    operand: Operand,
    /// The repetitions of the operand: the product of the counts of nested ones.
    count: u32,
    groups: Vec<Group>,
    flags: Flags,
    /// Flags are only written before the next item, because a repetition after them applies to the item before them.
    written_flags: Flags,
    /// The end of the last group that only sets flags.
    flags_end: usize,
}

impl<'a> Rewriter<'a> {
    fn new(pattern: &'a str) -> Self {
        Self {
            pattern,
            at: 0,
            out: Expression { text: String::with_capacity(pattern.len() + 16), ..Expression::default() },
            repetition: None,
            operand: Operand::None,
            count: 1,
            groups: Vec::new(),
            flags: Flags::default(),
            written_flags: Flags::default(),
            flags_end: 0,
        }
    }

    fn rest(&self) -> &'a str {
        &self.pattern[self.at..]
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn next(&mut self) -> Option<char> {
        let character = self.peek()?;
        self.at += character.len_utf8();
        Some(character)
    }

    /// Skips a text if it is next.
    fn take(&mut self, text: &str) -> bool {
        let is_next = self.rest().starts_with(text);
        if is_next {
            self.at += text.len();
        }
        is_next
    }

    /// What has been read since a position.
    fn since(&self, start: usize) -> &'a str {
        &self.pattern[start..self.at]
    }

    fn push(&mut self, text: &str) {
        self.out.text.push_str(text);
    }

    fn run(mut self) -> Rewritten<Expression> {
        while let Some(character) = self.peek() {
            let start = self.at;
            match character {
                '*' | '+' | '?' => {
                    self.next();
                    self.repeat(start, u32::from(character == '+'), (character == '?').then_some(1))?;
                    continue;
                }
                '{' if let Some((min, max)) = self.counts() => {
                    self.repeat(start, min, max)?;
                    continue;
                }
                '(' => self.open_group()?,
                ')' => self.close_group()?,
                '|' => {
                    self.next();
                    self.push("|");
                    self.operand = Operand::None;
                }
                '[' => self.class()?,
                '\\' => self.escape()?,
                '.' | '^' | '$' => {
                    self.next();
                    self.item(self.since(start));
                }
                literal => {
                    self.next();
                    self.literal(literal.into());
                }
            }
            self.repetition = None;
        }
        if !self.groups.is_empty() {
            return refuse("missing )", self.pattern);
        }

        self.out.has_changed |= self.out.nesting > NESTING_USUAL;
        Ok(self.out)
    }

    /// Begins something that can be repeated.
    fn item(&mut self, text: &str) {
        let wanted = self.flags;
        let written = std::mem::replace(&mut self.written_flags, self.flags);
        for (letter, is_wanted, is_written) in [
            ("i)", wanted.any_case, written.any_case),
            ("m)", wanted.multi_line, written.multi_line),
            ("s)", wanted.dot_matches_line_break, written.dot_matches_line_break),
        ] {
            if is_wanted != is_written {
                self.push(if is_wanted { "(?" } else { "(?-" });
                self.push(letter);
            }
        }

        self.push(text);
        self.operand = Operand::Item;
        self.count = 1;
    }

    fn literal(&mut self, code: u32) {
        match char::from_u32(code) {
            Some(character) => {
                self.item("");
                push_escaped(&mut self.out.text, character);
            }
            // No string contains half of a surrogate pair.
            None => self.item(NOTHING),
        }
    }

    fn set_count(&mut self, count: u32) {
        self.count = count;
        if let Some(group) = self.groups.last_mut() {
            group.count = count.max(group.count);
        }
    }

    /// Ends a repetition whose operator has been read since `start`.
    fn repeat(&mut self, start: usize, min: u32, max: Option<u32>) -> Rewritten<()> {
        let is_lazy = self.take("?") != self.flags.lazy;
        if let Some(first) = self.repetition {
            return refuse("bad repetition operator", self.since(first));
        }
        let highest = max.unwrap_or(min);
        if min > highest || highest > REPETITION_MAX {
            return refuse("invalid repetition size", self.since(start));
        }
        if self.operand == Operand::None {
            return refuse("no argument for repetition operator", self.since(start));
        }
        let count = self.count.saturating_mul(highest.max(1));
        if count > REPETITION_MAX {
            return refuse("invalid repetition size", self.since(start));
        }

        // Always in braces, so that the second of two operators cannot make the first one lazy.
        let limit = max.map(|max| max.to_string()).unwrap_or_default();
        self.push(&format!("{{{min},{limit}}}{}", if is_lazy { "?" } else { "" }));
        self.out.nesting += usize::from(self.operand == Operand::Repetition);
        self.out.has_changed |= start == self.flags_end || max == Some(0);
        self.set_count(count);
        self.operand = Operand::Repetition;
        self.repetition = Some(start);
        Ok(())
    }

    /// Reads `{2}`, `{2,}` or `{2,3}`. Anything else in braces is text, also a number with a leading zero.
    fn counts(&mut self) -> Option<(u32, Option<u32>)> {
        let inner = &self.rest()[1..];
        let length = inner.find(|character| !matches!(character, '0'..='9' | ','))?;
        if !inner[length..].starts_with('}') {
            return None;
        }

        let mut count = |digits: &str| {
            let is_text = digits.len() > COUNT_DIGITS_MAX || digits.len() > 1 && digits.starts_with('0');
            self.out.has_changed |= is_text;
            if is_text { None } else { digits.parse::<u32>().ok() }
        };
        let counts = match inner[..length].split_once(',') {
            None => count(&inner[..length]).map(|only| (only, Some(only)))?,
            Some((min, "")) => (count(min)?, None),
            Some((min, max)) => (count(min)?, Some(count(max)?)),
        };
        self.at += length + 2;
        Some(counts)
    }

    fn open_group(&mut self) -> Rewritten<()> {
        let start = self.at;
        self.next();
        if !self.take("?") {
            self.begin_group("(");
            return Ok(());
        }

        let rest = self.rest();
        let is_lookbehind = rest.starts_with("<=") || rest.starts_with("<!");
        if rest.len() > "P<".len() && self.take("P<") || !is_lookbehind && self.take("<") {
            return self.open_named_group(start);
        }

        let mut flags = self.flags;
        let mut is_negated = false;
        let end = loop {
            let flag = match self.next() {
                Some('i') => &mut flags.any_case,
                Some('m') => &mut flags.multi_line,
                Some('s') => &mut flags.dot_matches_line_break,
                Some('U') => &mut flags.lazy,
                Some('-') if !is_negated => {
                    is_negated = true;
                    continue;
                }
                Some(end @ (':' | ')')) if !self.pattern[..self.at - 1].ends_with('-') => break end,
                _ => return refuse("invalid perl operator", self.since(start)),
            };
            *flag = !is_negated;
        };

        let head = self.since(start);
        self.out.has_changed |= head == "(?)" || "imsU".chars().any(|flag| head.matches(flag).count() > 1);
        if end == ':' {
            self.begin_group("(?:");
        } else {
            self.flags_end = self.at;
        }
        self.flags = flags;
        Ok(())
    }

    /// The name has no effect on the result.
    fn open_named_group(&mut self, start: usize) -> Rewritten<()> {
        let Some((name, _)) = self.rest().split_once('>') else {
            return refuse("invalid named capture group", &self.pattern[start..]);
        };
        self.at += name.len() + 1;
        let head = self.since(start);
        if name.is_empty() || !name.chars().all(|character| character.is_alphanumeric() || character == '_') {
            return refuse("invalid named capture group", head);
        }

        if !head.is_ascii() || head.starts_with("(?<") {
            self.out.has_changed = true;
            self.out.addition = Some(head.to_owned());
        }
        self.begin_group("(");
        Ok(())
    }

    fn begin_group(&mut self, head: &str) {
        self.push(head);
        self.out.groups += usize::from(head == "(");
        self.groups.push(Group { flags: self.flags, written_flags: self.written_flags, count: 1 });
        self.out.nesting = self.out.nesting.max(self.groups.len());
        self.operand = Operand::None;
    }

    fn close_group(&mut self) -> Rewritten<()> {
        let Some(group) = self.groups.pop() else { return refuse("missing )", self.pattern) };
        self.next();
        self.push(")");

        self.flags = group.flags;
        self.written_flags = group.written_flags;
        self.set_count(group.count);
        self.operand = Operand::Item;
        Ok(())
    }

    /// Reads an escape sequence outside of a class.
    fn escape(&mut self) -> Rewritten<()> {
        if self.take("\\Q") {
            self.out.has_changed = true;
            while !self.take("\\E")
                && let Some(character) = self.next()
            {
                self.literal(character.into());
            }
            return Ok(());
        }

        // The last two can match within a character.
        self.out.has_changed |= self.rest().starts_with("\\B") || self.rest().starts_with("\\C");
        for (escape, text) in
            [("\\A", "\\A"), ("\\z", "\\z"), ("\\b", "(?-u:\\b)"), ("\\B", "(?-u:\\B)"), ("\\C", "(?s-u:.)")]
        {
            if self.take(escape) {
                self.item(text);
                return Ok(());
            }
        }

        match self.set()? {
            Some(set) => self.item(&set),
            None => {
                let code = self.escaped()?;
                self.literal(code);
            }
        }
        Ok(())
    }

    /// Reads an escape sequence for a set of characters, and returns it as a class.
    fn set(&mut self) -> Rewritten<Option<String>> {
        let set = match self.rest().as_bytes() {
            [b'\\', b'p' | b'P', ..] => return self.unicode_set().map(Some),
            [b'\\', letter, ..] => classes::perl(*letter),
            _ => None,
        };
        if set.is_some() {
            self.at += 2;
        }
        Ok(set.map(str::to_owned))
    }

    /// Reads `\pL`, `\P{Greek}` or `\p{^Greek}`.
    fn unicode_set(&mut self) -> Rewritten<String> {
        let start = self.at;
        let is_upper_case = self.rest().starts_with("\\P");
        self.at += 2;
        let name = if self.take("{") {
            let Some((name, _)) = self.rest().split_once('}') else {
                return refuse("invalid character class range", &self.pattern[start..]);
            };
            self.at += name.len() + 1;
            name
        } else {
            self.next();
            self.since(start + 2)
        };

        let is_negated = is_upper_case != name.starts_with('^');
        let name = name.strip_prefix('^').unwrap_or(name);
        let Some(UnicodeClass { text, is_in_rethinkdb }) = UnicodeClass::named(name, is_negated) else {
            return refuse("invalid character class range", self.since(start));
        };
        if !is_in_rethinkdb {
            self.out.addition = Some(self.since(start).to_owned());
        }
        self.out.has_changed |= matches!(name, "C" | "Cs");
        Ok(text)
    }

    /// Reads an escape sequence for one code point.
    fn escaped(&mut self) -> Rewritten<u32> {
        let start = self.at;
        self.next();
        let Some(character) = self.next() else { return refuse("trailing \\", "") };
        let code = match character {
            'a' => 0x7,
            'f' => 0xc,
            'n' => 0xa,
            'r' => 0xd,
            't' => 0x9,
            'v' => 0xb,
            '0' => self.octal(0),
            '1'..='7' if matches!(self.peek(), Some('0'..='7')) => self.octal(character as u32 - '0' as u32),
            'x' if let Some(code) = self.hexadecimal() => code,
            literal if literal.is_ascii() && !literal.is_ascii_alphanumeric() => literal.into(),
            _ => return refuse("invalid escape sequence", self.since(start)),
        };
        self.out.has_changed |= SURROGATES.contains(&code);
        Ok(code)
    }

    /// Reads up to two further digits.
    fn octal(&mut self, mut code: u32) -> u32 {
        for _ in 0..2 {
            let Some(digit) = self.peek().and_then(|digit| digit.to_digit(8)) else { break };
            code = code * 8 + digit;
            self.next();
        }
        code
    }

    /// Reads `7f` or `{1F600}`. It stops after the first wrong character, where RE2's message ends.
    fn hexadecimal(&mut self) -> Option<u32> {
        if !self.take("{") {
            let high = self.next()?;
            let low = self.next()?;
            return Some(high.to_digit(16)? * 16 + low.to_digit(16)?);
        }

        let mut code = self.next()?.to_digit(16)?;
        while !self.take("}") {
            code = code * 16 + self.next()?.to_digit(16)?;
            if code > char::MAX.into() {
                return None;
            }
        }
        Some(code)
    }

    fn class(&mut self) -> Rewritten<()> {
        let start = self.at;
        self.next();
        let head = if self.take("^") { "[^" } else { "[" };
        self.item(head);

        // A bracket at the start is a plain character.
        self.class_item(start)?;
        while !self.take("]") {
            self.out.has_changed |= self.peek() == Some('-') && !self.rest().starts_with("-]");
            self.class_item(start)?;
        }
        self.push("]");
        Ok(())
    }

    /// Reads a character, a range or a set within a class. A hyphen that continues no range is a plain character.
    fn class_item(&mut self, class: usize) -> Rewritten<()> {
        let start = self.at;
        if let Some(after) = self.rest().strip_prefix("[:") {
            let name = after.split_once(":]").map(|(name, _)| name);
            self.out.has_changed |= !name.is_some_and(classes::is_posix);
            if let Some(name) = name {
                self.at += name.len() + "[::]".len();
                if !classes::is_posix(name) {
                    return refuse("invalid character class range", self.since(start));
                }
                self.push(self.since(start));
                return Ok(());
            }
        }
        if let Some(set) = self.set()? {
            self.push(&set);
            return Ok(());
        }

        let low = self.class_character(class)?;
        let mut high = low;
        if self.rest().len() > 1 && !self.rest().starts_with("-]") && self.take("-") {
            high = self.class_character(class)?;
        }
        if high < low {
            return refuse("invalid character class range", self.since(start));
        }

        // A range loses the halves of surrogate pairs at its ends.
        let low = char::from_u32(low).unwrap_or('\u{E000}');
        let high = char::from_u32(high).unwrap_or('\u{D7FF}');
        if high < low {
            self.push(NOTHING);
            return Ok(());
        }
        push_escaped(&mut self.out.text, low);
        if high > low {
            self.push("-");
            push_escaped(&mut self.out.text, high);
        }
        Ok(())
    }

    fn class_character(&mut self, class: usize) -> Rewritten<u32> {
        match self.peek() {
            Some('\\') => self.escaped(),
            Some(character) => {
                self.next();
                Ok(character.into())
            }
            None => refuse("missing ]", &self.pattern[class..]),
        }
    }
}

fn push_escaped(out: &mut String, character: char) {
    if regex_syntax::is_meta_character(character) {
        out.push('\\');
    }
    out.push(character);
}

#[cfg(test)]
mod tests;

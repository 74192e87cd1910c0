//! Takes pieces from the start of a text.

/// The text that has not been read yet.
#[derive(Clone, Copy, Debug)]
pub struct Scanner<'a>(pub &'a str);

impl<'a> Scanner<'a> {
    /// Whether everything has been read.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The next character, without taking it.
    pub fn peek(&self) -> Option<char> {
        self.0.chars().next()
    }

    /// Takes the next character.
    pub fn advance(&mut self) -> Option<char> {
        self.peek().inspect(|character| self.0 = &self.0[character.len_utf8()..])
    }

    /// Takes this character if it comes next.
    pub fn eat(&mut self, character: char) -> bool {
        self.0.strip_prefix(character).map(|rest| self.0 = rest).is_some()
    }

    /// Takes this text if it comes next.
    pub fn eat_text(&mut self, text: &str) -> bool {
        self.0.strip_prefix(text).map(|rest| self.0 = rest).is_some()
    }

    /// Takes this text if it comes next in upper, lower or mixed case.
    pub fn eat_ignoring_case(&mut self, text: &str) -> bool {
        self.0.get(..text.len()).is_some_and(|start| start.eq_ignore_ascii_case(text) && self.eat_text(start))
    }

    /// Takes characters as long as they are accepted.
    pub fn take_while(&mut self, accepts: impl Fn(char) -> bool) -> &'a str {
        let start = *self;
        self.0 = self.0.trim_start_matches(accepts);
        self.since(start)
    }

    /// Takes any decimal digits.
    pub fn digits(&mut self) -> &'a str {
        self.take_while(|character| character.is_ascii_digit())
    }

    /// Takes any letters of ASCII.
    pub fn letters(&mut self) -> &'a str {
        self.take_while(|character| character.is_ascii_alphabetic())
    }

    /// Takes a sign, and returns it as -1 or 1.
    pub fn sign(&mut self) -> Option<i64> {
        if self.eat('-') { Some(-1) } else { self.eat('+').then_some(1) }
    }

    /// Skips white space.
    pub fn skip_spaces(&mut self) -> &mut Self {
        self.0 = self.0.trim_ascii_start();
        self
    }

    /// What has been read since an earlier copy was made.
    pub fn since(&self, start: Self) -> &'a str {
        &start.0[..start.0.len() - self.0.len()]
    }
}

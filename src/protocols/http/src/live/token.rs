//! The tokens with which clients resume changefeeds.

use std::fmt;

use uuid::Uuid;

/// Replaces the row in the token for the end of a feed.
const OVER: &str = "over";

/// The token of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Token {
    /// Identifies the run of the server. After a restart, it may have lost soft writes.
    pub(super) run: Uuid,
    pub(super) feed: Uuid,
    pub(super) row: u64,
}

impl Token {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('.');
        let token = Self {
            run: Uuid::try_parse(parts.next()?).ok()?,
            feed: Uuid::try_parse(parts.next()?).ok()?,
            row: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(token)
    }

    /// The token for the end of its feed, which cannot be continued.
    pub(super) fn of_end(self) -> String {
        format!("{}.{}.{OVER}", self.run.simple(), self.feed.simple())
    }

    /// Whether a text is such a token.
    pub(super) fn is_of_end(text: &str) -> bool {
        text.rsplit_once('.').is_some_and(|(_, row)| row == OVER)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}.{}", self.run.simple(), self.feed.simple(), self.row)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resume_tokens_round_trip() {
        let token = Token { run: Uuid::from_u128(1), feed: Uuid::from_u128(2), row: 3 };
        assert_eq!(Token::parse(&token.to_string()), Some(token));
        let text = token.to_string();
        for bad in ["", "..", &text[1..], &format!("{text}.1"), &format!("{text}x")] {
            assert_eq!(Token::parse(bad), None, "{bad}");
        }
    }
}

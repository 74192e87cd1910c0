//! Templates for numbers, such as `FM999,990.00`.

use photondb_sql_value::{Error, Result, Scanner, SqlState};

use super::{Case, read_literal};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Item {
    Digit,
    /// A digit that is also written if it is an insignificant zero.
    Zero,
    Point,
    Comma,
    Currency,
    /// `S`: plus or minus, next to the digits.
    AnchoredSign,
    Minus,
    Plus,
    Sign,
    Brackets,
    /// `V`: the number is multiplied by ten for each digit that follows.
    Shift,
    Exponent,
    /// `FM`: no padding.
    Compact,
    Roman(Case),
    Ordinal(Case),
    Literal(char),
    Ignored,
}

const KEYWORDS: &[(&str, Item)] = &[
    ("9", Item::Digit),
    ("0", Item::Zero),
    (".", Item::Point),
    ("D", Item::Point),
    (",", Item::Comma),
    ("G", Item::Comma),
    ("FM", Item::Compact),
    ("L", Item::Currency),
    ("SG", Item::Sign),
    ("SP", Item::Ignored),
    ("S", Item::AnchoredSign),
    ("MI", Item::Minus),
    ("PL", Item::Plus),
    ("PR", Item::Brackets),
    ("V", Item::Shift),
    ("EEEE", Item::Exponent),
    ("B", Item::Ignored),
    ("C", Item::Ignored),
];

impl Item {
    pub(super) fn is_digit(self) -> bool {
        matches!(self, Self::Digit | Self::Zero)
    }
}

pub(super) struct Template {
    pub(super) items: Vec<Item>,
}

impl Template {
    pub(super) fn parse(mut text: Scanner<'_>) -> Result<Self> {
        let input = &mut text;
        let mut items = Vec::new();
        while !input.is_empty() {
            let item =
                KEYWORDS.iter().find_map(|(keyword, item)| Case::read(input, keyword).and(Some(*item)));
            match item
                .or_else(|| Case::read(input, "RN").map(Item::Roman))
                .or_else(|| Case::read(input, "TH").map(Item::Ordinal))
            {
                Some(item) => items.push(item),
                None => read_literal(input, |character| items.push(Item::Literal(character))),
            }
        }
        let template = Self { items };
        template
            .contradiction()
            .map_or(Ok(template), |message| Err(Error::new(SqlState::SYNTAX_ERROR, message)))
    }

    fn contradiction(&self) -> Option<&'static str> {
        let count = |wanted: &[Item]| self.items.iter().filter(|item| wanted.contains(item)).count();
        let signs = count(&[Item::AnchoredSign, Item::Brackets])
            + count(&[Item::Minus, Item::Plus, Item::Sign]).min(1);
        if count(&[Item::Point, Item::Shift]) > 1 {
            Some("a template can have only one decimal point or \"V\"")
        } else if signs > 1 {
            Some("\"S\" and \"PR\" cannot be combined with other signs")
        } else if self.digits_after(Item::Brackets) + self.digits_after(Item::Exponent) > 0 {
            Some("\"PR\" and \"EEEE\" must follow all digits")
        } else if self.has(Item::Exponent) && signs + count(&[Item::Compact, Item::Shift]) > 0 {
            Some("\"EEEE\" can only be combined with digits and a decimal point")
        } else {
            None
        }
    }

    pub(super) fn has(&self, item: Item) -> bool {
        self.items.contains(&item)
    }

    pub(super) fn digits_after(&self, marker: Item) -> usize {
        self.items.iter().skip_while(|item| **item != marker).filter(|item| item.is_digit()).count()
    }

    pub(super) fn digits_before(&self, marker: Item) -> usize {
        self.items.iter().take_while(|item| **item != marker).filter(|item| item.is_digit()).count()
    }
}

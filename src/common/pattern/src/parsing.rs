//! Refuses patterns whose classes would take too much memory or time before any limit of the compiler applies.

use regex_automata::util::syntax::Config;
use regex_syntax::ast::parse::ParserBuilder;
use regex_syntax::ast::{self, Ast, ClassSetItem, ClassUnicode, Flag, Flags, Visitor};
use regex_syntax::hir::translate::{Translator, TranslatorBuilder};
use regex_syntax::hir::{Class, Hir, HirKind};

/// Maximum number of ranges in all Unicode classes of a pattern. `\pL` has about 700.
const RANGES_MAX: usize = 1 << 20;
/// Maximum number of characters whose other cases are looked up, which the library does one by one.
const FOLDED_CHARACTERS_MAX: usize = 64 << 20;
const ALL_CHARACTERS: usize = char::MAX as usize;

/// Why a pattern is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ParseError {
    /// Its syntax is wrong.
    Invalid,
    /// Its classes are too large.
    TooLarge,
}

/// Parses a pattern. Of the options, those for case, for lines, for `.`, for UTF-8 and for nesting apply.
pub fn parse(pattern: &str, options: Config) -> Result<Hir, ParseError> {
    let tree = ParserBuilder::new()
        .nest_limit(options.get_nest_limit())
        .build()
        .parse(pattern)
        .map_err(|_| ParseError::Invalid)?;
    ast::visit(
        &tree,
        ClassSizes { pattern, ignores_case: options.get_case_insensitive(), ranges: 0, folded_characters: 0 },
    )?;
    TranslatorBuilder::new()
        .case_insensitive(options.get_case_insensitive())
        .utf8(options.get_utf8())
        .multi_line(options.get_multi_line())
        .dot_matches_new_line(options.get_dot_matches_new_line())
        .build()
        .translate(pattern, &tree)
        .map_err(|_| ParseError::Invalid)
}

struct ClassSizes<'a> {
    pattern: &'a str,
    /// Whether the flag has been set anywhere so far.
    ignores_case: bool,
    ranges: usize,
    folded_characters: usize,
}

impl ClassSizes<'_> {
    fn note_flags(&mut self, flags: &Flags) {
        self.ignores_case |= flags.flag_state(Flag::CaseInsensitive) == Some(true);
    }

    fn add(&mut self, ranges: usize, characters: usize) -> Result<(), ParseError> {
        self.ranges += ranges;
        if self.ignores_case {
            self.folded_characters += characters;
        }
        if self.ranges > RANGES_MAX || self.folded_characters > FOLDED_CHARACTERS_MAX {
            return Err(ParseError::TooLarge);
        }
        Ok(())
    }

    fn add_unicode(&mut self, class: &ClassUnicode) -> Result<(), ParseError> {
        let alone = Translator::new()
            .translate(self.pattern, &Ast::class_unicode(class.clone()))
            .map_err(|_| ParseError::Invalid)?;
        let ranges = match alone.kind() {
            HirKind::Class(Class::Unicode(members)) => members.ranges(),
            _ => &[],
        };
        let characters =
            if class.is_negated() { ALL_CHARACTERS } else { ranges.iter().map(|range| range.len()).sum() };
        self.add(ranges.len(), characters)
    }
}

impl Visitor for ClassSizes<'_> {
    type Output = ();
    type Err = ParseError;

    fn finish(self) -> Result<(), ParseError> {
        Ok(())
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), ParseError> {
        match node {
            Ast::Flags(setting) => self.note_flags(&setting.flags),
            Ast::Group(group) if let Some(flags) = group.flags() => self.note_flags(flags),
            Ast::ClassUnicode(class) => self.add_unicode(class)?,
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), ParseError> {
        match item {
            ClassSetItem::Unicode(class) => self.add_unicode(class),
            ClassSetItem::Range(range) => {
                self.add(1, (range.end.c as usize).saturating_sub(range.start.c as usize))
            }
            ClassSetItem::Bracketed(class) if class.negated => self.add(1, ALL_CHARACTERS),
            ClassSetItem::Ascii(class) if class.negated => self.add(1, ALL_CHARACTERS),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_large_classes_are_refused() {
        for (flags, class) in
            [("", r"\pL"), ("(?i)", r"\p{Any}"), ("(?i)", r"[ -\x{10ffff}]"), ("(?i)", "[[^0]a]")]
        {
            let parsed = |count| parse(&format!("{flags}{}", class.repeat(count)), Config::new()).err();
            assert_eq!(parsed(2), None, "{class}");
            assert_eq!(parsed(2000), Some(ParseError::TooLarge), "{class}");
        }
    }
}

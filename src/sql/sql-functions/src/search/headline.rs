//! `ts_headline`: excerpts of a text, in which the words of a query are marked.

use std::cmp::Reverse;
use std::ops::Range;

use photondb_sql_value::budget::{check_room, check_time};
use photondb_sql_value::search::{self, Configuration, PieceKind, TsQuery, pieces};
use photondb_sql_value::{Environment, Error, Kind, Result, SqlState, Value, parse_bool, parse_text};

use super::covers::{Occurrence, covers};
use super::{REGCONFIG, TSQUERY, configured};
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::limits::append;
use crate::types::TEXT;

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("ts_headline", &[REGCONFIG, TEXT, TSQUERY, TEXT], TEXT, headline).optional(1),
    scalar("ts_headline", &[TEXT, TSQUERY, TEXT], TEXT, headline).optional(1).stable(),
];

fn headline(call: &Call<'_>) -> Result<Value> {
    let (configuration, call) = configured(call)?;
    Ok(Headlines::new(configuration, &call)?.of(call.text(0)?)?.into())
}

/// Makes the headlines for one query.
pub(super) struct Headlines {
    configuration: Configuration,
    query: TsQuery,
    options: Options,
}

struct Options {
    words_max: usize,
    words_min: usize,
    /// Excerpts avoid to end with words of at most so many bytes.
    short_word: usize,
    /// With 0, the headline is one excerpt that begins at its match if it can.
    fragments_max: usize,
    keeps_all: bool,
    marks: [String; 2],
    delimiter: String,
}

/// A text, divided for a query. Excerpts are ranges of its words.
struct Document<'a> {
    text: &'a str,
    options: &'a Options,
    words: Vec<Word>,
    tags: Vec<Range<usize>>,
}

struct Word {
    place: Range<usize>,
    is_marked: bool,
    /// Whether an excerpt may end with it.
    is_good_end: bool,
}

impl Headlines {
    /// The arguments of the call are a document, a query and perhaps options.
    pub fn new(configuration: Configuration, call: &Call<'_>) -> Result<Self> {
        let options = Options::parse(call.optional(2, Call::text)?.unwrap_or_default(), call.environment)?;
        Ok(Self { configuration, query: search::query(call.text(1)?)?, options })
    }

    pub fn of(&self, text: &str) -> Result<String> {
        let (document, covers) = self.divide(text)?;
        let excerpts = match self.options.fragments_max {
            _ if self.options.keeps_all => Vec::from_iter(Some(0..document.words.len())),
            0 => Vec::from_iter(document.best_excerpt(&covers)?),
            _ => document.best_fragments(&covers)?,
        };

        let mut out = String::new();
        if excerpts.is_empty() {
            document.write(0..self.options.words_min.min(document.words.len()), &mut out)?;
        }
        for (number, excerpt) in excerpts.into_iter().enumerate() {
            append(&mut out, if number == 0 { "" } else { &self.options.delimiter })?;
            document.write(excerpt, &mut out)?;
        }
        Ok(out)
    }

    /// The words of a text, and the ranges of them that are covers.
    fn divide<'a>(&'a self, text: &'a str) -> Result<(Document<'a>, Vec<Range<usize>>)> {
        let mut document = Document { text, options: &self.options, words: Vec::new(), tags: Vec::new() };
        let mut occurrences = Vec::new();
        let mut their_words = Vec::new();
        let mut position = 0;
        for piece in pieces(text) {
            check_room(size_of_val(&document.words[..]) + size_of_val(&occurrences[..]))?;
            check_time(self.query.nodes().len())?;
            if piece.kind == PieceKind::Tag {
                document.tags.push(piece.place);
                continue;
            }

            position += 1;
            let lexeme = self.configuration.lexeme(text, &piece).unwrap_or_default();
            let fitting = self.query.operands().enumerate().filter(|(_, operand)| operand.fits(&lexeme));
            let operands: Vec<usize> = fitting.map(|(number, _)| number).collect();
            let is_marked = !operands.is_empty();
            if is_marked {
                occurrences.push(Occurrence { position, operands });
                their_words.push(document.words.len());
            }

            // The parts of a compound follow it, and are shown in its place.
            if piece.kind != PieceKind::Compound {
                let is_long = piece.kind != PieceKind::Number && piece.place.len() > self.options.short_word;
                document.words.push(Word {
                    place: piece.place,
                    is_marked,
                    is_good_end: is_marked || is_long,
                });
            }
        }

        let covers = covers(&self.query, &occurrences)?.into_iter();
        Ok((
            document,
            covers.map(|cover| their_words[*cover.start()]..their_words[*cover.end()] + 1).collect(),
        ))
    }
}

impl Document<'_> {
    fn marked(&self, excerpt: &Range<usize>) -> usize {
        self.words[excerpt.clone()].iter().filter(|word| word.is_marked).count()
    }

    /// The first excerpt with a whole cover, the most marked words, and a good end, in this order of importance.
    fn best_excerpt(&self, covers: &[Range<usize>]) -> Result<Option<Range<usize>>> {
        let mut best = None;
        for cover in covers {
            let excerpt = self.excerpt_for(cover);
            check_time(excerpt.len())?;
            let has_good_end = excerpt.end < self.words.len() && self.words[excerpt.end - 1].is_good_end;
            let quality = (excerpt.end >= cover.end, self.marked(&excerpt), has_good_end);
            if best.as_ref().is_none_or(|(known, _)| quality > *known) {
                best = Some((quality, excerpt));
            }
        }
        Ok(best.map(|(_, excerpt)| excerpt))
    }

    /// Lengthens or shortens a cover to the allowed number of words. It only grows backwards at the end of the text.
    fn excerpt_for(&self, cover: &Range<usize>) -> Range<usize> {
        let Options { words_min, words_max, .. } = *self.options;
        let mut excerpt = cover.start..cover.end.min(cover.start + words_max);
        if excerpt.len() == words_max {
            while excerpt.len() > words_min && !self.words[excerpt.end - 1].is_good_end {
                excerpt.end -= 1;
            }
            return excerpt;
        }

        let may_grow = |excerpt: &Range<usize>, edge: usize| {
            excerpt.len() < words_max && (excerpt.len() < words_min || !self.words[edge].is_good_end)
        };
        while excerpt.end < self.words.len() && may_grow(&excerpt, excerpt.end - 1) {
            excerpt.end += 1;
        }
        if excerpt.len() < words_min {
            while excerpt.start > 0 && may_grow(&excerpt, excerpt.start) {
                excerpt.start -= 1;
            }
        }
        excerpt
    }

    /// The parts of covers with the most marked words, each in the middle of its neighbours, in the order of the text.
    fn best_fragments(&self, covers: &[Range<usize>]) -> Result<Vec<Range<usize>>> {
        let mut candidates = Vec::new();
        for cover in covers {
            check_time(cover.len())?;
            check_room(size_of_val(&candidates[..]))?;
            let marked: Vec<usize> = cover.clone().filter(|index| self.words[*index].is_marked).collect();
            let mut rest = &marked[..];
            while let Some(&first) = rest.first() {
                let count = rest.partition_point(|index| index - first < self.options.words_max);
                candidates.push((count, first..rest[count - 1] + 1));
                rest = &rest[count..];
            }
        }
        candidates.sort_by_key(|(count, fragment)| (Reverse(*count), fragment.len()));

        let mut chosen: Vec<Range<usize>> = Vec::new();
        for (_, fragment) in candidates {
            let place = chosen.partition_point(|other| other.end <= fragment.start);
            let free_start = place.checked_sub(1).map_or(0, |previous| chosen[previous].end);
            let free_end = chosen.get(place).map_or(self.words.len(), |next| next.start);
            if fragment.end <= free_end && chosen.len() < self.options.fragments_max {
                chosen.insert(place, self.with_neighbours(fragment, free_start..free_end));
            }
        }
        Ok(chosen)
    }

    fn with_neighbours(&self, fragment: Range<usize>, free: Range<usize>) -> Range<usize> {
        let is_good_end = |index: &usize| self.words[*index].is_good_end;
        let room = self.options.words_max - fragment.len();
        let earliest = fragment.start.saturating_sub(room / 2).max(free.start);
        let start = (earliest..fragment.start).find(is_good_end).unwrap_or(fragment.start);

        let latest = (start + self.options.words_max).min(free.end);
        start..(fragment.end..latest).rfind(is_good_end).map_or(fragment.end, |last| last + 1)
    }

    /// Appends some words. What precedes the first word of the text and follows its last one belongs to them.
    fn write(&self, excerpt: Range<usize>, out: &mut String) -> Result<()> {
        let has_margins =
            self.options.fragments_max == 0 || self.options.keeps_all || self.marked(&excerpt) == 0;
        let words = &self.words[excerpt.clone()];
        let mut written = match words.first() {
            Some(first) if excerpt.start > 0 || !has_margins => first.place.start,
            _ => 0,
        };
        for Word { place, is_marked, .. } in words {
            self.write_between(written..place.start, out)?;
            let [before, after] =
                self.options.marks.each_ref().map(|mark| if *is_marked { mark.as_str() } else { "" });
            [before, &self.text[place.clone()], after].iter().try_for_each(|part| append(out, part))?;
            written = place.end;
        }

        if excerpt.end == self.words.len() && has_margins {
            self.write_between(written..self.text.len(), out)?;
        }
        Ok(())
    }

    /// Appends the text between two words. An excerpt could cut elements apart, so it has spaces instead of tags.
    fn write_between(&self, mut place: Range<usize>, out: &mut String) -> Result<()> {
        let end = place.end;
        let tags = self.tags[self.tags.partition_point(|tag| tag.start < place.start)..].iter();
        for tag in tags.take_while(|tag| tag.end <= end && !self.options.keeps_all) {
            append(out, &self.text[place.start..tag.start])?;
            append(out, " ")?;
            place.start = tag.end;
        }
        append(out, &self.text[place])
    }
}

impl Options {
    /// Reads a list such as `MaxWords=10, StartSel='<em>'`.
    fn parse(text: &str, environment: &dyn Environment) -> Result<Self> {
        let mut words_max = 35;
        let mut words_min = 15;
        let mut short_word = 3;
        let mut fragments_max = 0;
        let mut keeps_all = false;
        let mut marks = ["<b>", "</b>"].map(str::to_owned);
        let mut delimiter = " ... ".to_owned();
        for (name, value) in pairs(text)? {
            let number = || {
                parse_text(&value, Kind::Int4.into(), environment).map(|number| number.as_int().unwrap_or(0))
            };
            match name.to_ascii_lowercase().as_str() {
                "maxwords" => words_max = number()?,
                "minwords" => words_min = number()?,
                "shortword" => short_word = number()?,
                "maxfragments" => fragments_max = number()?,
                "highlightall" => keeps_all = parse_bool(&value) == Some(true),
                "startsel" => marks[0] = value,
                "stopsel" => marks[1] = value,
                "fragmentdelimiter" => delimiter = value,
                _ => {
                    return Err(Error::invalid_parameter(format!(
                        "unrecognized headline parameter: \"{name}\""
                    )));
                }
            }
        }

        let rules = [
            (words_min < words_max, "MinWords must be less than MaxWords"),
            (words_min > 0, "MinWords must be positive"),
            (short_word >= 0, "ShortWord must be >= 0"),
            (fragments_max >= 0, "MaxFragments must be >= 0"),
        ];
        if let Some((_, message)) = rules.iter().find(|(holds, _)| !holds && !keeps_all) {
            return Err(Error::invalid_parameter(*message));
        }
        let [words_max, words_min, short_word, fragments_max] =
            [words_max, words_min, short_word, fragments_max].map(crate::call::to_count);
        Ok(Self { words_max, words_min, short_word, fragments_max, keeps_all, marks, delimiter })
    }
}

/// The names and values in a list of options. Commas or spaces separate them, unless a value is in quotes.
fn pairs(list: &str) -> Result<Vec<(&str, String)>> {
    let invalid =
        || Error::new(SqlState::SYNTAX_ERROR, format!("invalid parameter list format: \"{list:.200}\""));
    let is_separator = |character: char| character == ',' || character.is_ascii_whitespace();
    let mut pairs = Vec::new();
    let mut rest = list.trim_start_matches(is_separator);
    while !rest.is_empty() {
        let (name, value) = rest.split_once('=').ok_or_else(invalid)?;
        let value = value.trim_ascii_start();
        let value = value.strip_prefix('E').filter(|value| value.starts_with('\'')).unwrap_or(value);
        let (value, after) = match value.chars().next().ok_or_else(invalid)? {
            quote @ ('\'' | '"') => quoted(&value[1..], quote).ok_or_else(invalid)?,
            _ => {
                let (word, after) = value.split_once(is_separator).unwrap_or((value, ""));
                (word.to_owned(), after)
            }
        };
        pairs.push((name.trim_ascii().trim_matches('"'), value));
        rest = after.trim_start_matches(is_separator);
    }
    Ok(pairs)
}

/// A value up to its closing quote, and the text after that. A doubled quote stands for one.
fn quoted(mut text: &str, quote: char) -> Option<(String, &str)> {
    let mut value = String::new();
    loop {
        let (part, after) = text.split_once(quote)?;
        value.push_str(part);
        let Some(rest) = after.strip_prefix(quote) else {
            return Some((if quote == '\'' { value.replace("\\\\", "\\") } else { value }, after));
        };
        value.push(quote);
        text = rest;
    }
}

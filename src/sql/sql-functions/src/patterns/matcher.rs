//! Compiled regular expressions, and each thread's cache of them.
//!
//! The crate `regex` returns the match that backtracking would find first, but PostgreSQL the longest or the
//! shortest one. Both start at the same position, so where they can differ, a second search finds the right end.

use std::cell::RefCell;
use std::ops::Range;
use std::rc::Rc;

use photondb_sql_value::{Environment, Error, Result};
use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::pikevm::{Cache, PikeVM};
use regex_automata::util::captures::Captures;
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input, MatchKind};

use super::translation::{Flags, Preference, invalid, translate};

const MAX_CACHED_PATTERNS: usize = 32;
const MAX_CACHE_BYTES: usize = 16 << 20;

/// Each state of a search holds the bounds of all groups, so this limits the size times the number of groups.
const MAX_COMPILED_BYTES: usize = 32 << 20;

thread_local! {
    /// The newest comes first.
    static CACHE: RefCell<Vec<Rc<Matcher>>> = const { RefCell::new(Vec::new()) };
}

/// The byte offsets of a match and of its groups.
#[derive(PartialEq)]
pub(super) struct Match {
    pub range: Range<usize>,
    pub groups: Vec<Option<Range<usize>>>,
}

impl Match {
    /// The group with this number, where 0 is the whole match.
    pub fn group(&self, number: usize) -> Option<Range<usize>> {
        if number == 0 { Some(self.range.clone()) } else { self.groups.get(number - 1)?.clone() }
    }
}

/// A search that does not stop at the first match.
struct ExhaustiveSearch {
    machine: PikeVM,
    cache: RefCell<Cache>,
}

impl ExhaustiveSearch {
    fn new(pattern: &str, syntax: syntax::Config) -> Result<Self> {
        let machine = PikeVM::builder()
            .syntax(syntax)
            .configure(PikeVM::config().match_kind(MatchKind::All))
            .build(pattern)
            .map_err(|_| too_complex())?;
        Ok(Self { cache: machine.create_cache().into(), machine })
    }

    fn run(&self, input: &Input<'_>) -> Captures {
        let mut captures = self.machine.create_captures();
        self.machine.search(&mut self.cache.borrow_mut(), input, &mut captures);
        captures
    }
}

fn too_complex() -> Error {
    invalid("it is too complex")
}

/// A compiled regular expression.
pub(super) struct Matcher {
    source: String,
    flags: Flags,
    regex: Regex,
    group_names: Vec<String>,
    prefers_shortest: bool,
    has_ambiguous_groups: bool,
    exhaustive: Option<ExhaustiveSearch>,
    /// Shows whether the groups depend on the order of backtracking, which PostgreSQL ignores.
    mirrored: Option<ExhaustiveSearch>,
}

impl Matcher {
    /// Compiles the expression, unless this thread has done so recently.
    pub fn cached(source: &str, flags: Flags) -> Result<Rc<Self>> {
        CACHE.with_borrow_mut(|cache| {
            if let Some(matcher) =
                cache.iter().find(|matcher| matcher.source == source && matcher.flags == flags)
            {
                return Ok(matcher.clone());
            }
            let matcher = Rc::new(Self::compile(source, flags)?);
            let mut bytes = matcher.size_bytes();
            cache.truncate(MAX_CACHED_PATTERNS - 1);
            cache.retain(|older| {
                bytes += older.size_bytes();
                bytes <= MAX_CACHE_BYTES
            });
            cache.insert(0, matcher.clone());
            Ok(matcher)
        })
    }

    fn size_bytes(&self) -> usize {
        self.regex.memory_usage() * self.regex.captures_len()
    }

    fn compile(source: &str, flags: Flags) -> Result<Self> {
        let (translation, options) = translate(source, flags)?;
        let syntax =
            syntax::Config::new().case_insensitive(options.ignores_case).multi_line(options.anchors_lines);
        let regex = Regex::builder().syntax(syntax).build(&translation.pattern).map_err(|error| {
            if error.syntax_error().is_some() {
                invalid("invalid count of repetitions")
            } else {
                too_complex()
            }
        })?;
        let groups = translation.pattern.matches("(?<").count();
        let mut matcher = Self {
            source: source.into(),
            flags,
            regex,
            group_names: (1..=groups).map(|number| format!("g{number}")).collect(),
            prefers_shortest: translation.preference == Some(Preference::Shortest),
            has_ambiguous_groups: groups > 0 && translation.has_ambiguous_groups,
            exhaustive: None,
            mirrored: None,
        };
        if matcher.size_bytes() > MAX_COMPILED_BYTES {
            return Err(too_complex());
        }
        if translation.has_choices {
            matcher.exhaustive = Some(ExhaustiveSearch::new(&translation.pattern, syntax)?);
        }
        if groups > 0 && translation.mirrored != translation.pattern {
            matcher.mirrored = Some(ExhaustiveSearch::new(&translation.mirrored, syntax)?);
        }
        Ok(matcher)
    }

    pub fn is_match(&self, text: &str) -> bool {
        self.regex.is_match(text)
    }

    fn to_match(&self, captures: &Captures) -> Option<Match> {
        let groups =
            self.group_names.iter().map(|name| captures.get_group_by_name(name).map(|span| span.range()));
        Some(Match { range: captures.get_match()?.range(), groups: groups.collect() })
    }

    /// The first match at or after the offset. Its groups are only valid if they are needed.
    fn find(&self, text: &str, offset: usize, needs_groups: bool) -> Result<Option<Match>> {
        let Some(first) = self.regex.find(Input::new(text).range(offset..)) else { return Ok(None) };
        let input =
            Input::new(text).range(first.start()..).anchored(Anchored::Yes).earliest(self.prefers_shortest);
        let found = match &self.exhaustive {
            Some(search) => self.to_match(&search.run(&input)),
            None if needs_groups => {
                let mut captures = self.regex.create_captures();
                self.regex.search_captures(&input, &mut captures);
                self.to_match(&captures)
            }
            None => Some(Match { range: first.range(), groups: Vec::new() }),
        };
        let disagrees = |search: &ExhaustiveSearch| self.to_match(&search.run(&input)) != found;
        if needs_groups && (self.has_ambiguous_groups || self.mirrored.as_ref().is_some_and(disagrees)) {
            return Err(Error::unsupported("reading groups that can divide a match in several ways")
                .with_hint(
                    "Avoid overlapping alternatives and nested repetition: write (Mrs?) for (Mr|Mrs).",
                ));
        }
        Ok(found)
    }

    /// All matches from the offset on, which do not overlap.
    pub fn matches(
        &self,
        text: &str,
        offset: usize,
        needs_groups: bool,
        environment: &dyn Environment,
    ) -> impl Iterator<Item = Result<Match>> {
        let mut next = Some(offset);
        std::iter::from_fn(move || {
            let offset = next.take().filter(|offset| *offset <= text.len())?;
            let found = environment.check_cancelled().and_then(|()| self.find(text, offset, needs_groups));
            if let Ok(Some(Match { range, .. })) = &found {
                let step = text[range.end..].chars().next().map_or(1, char::len_utf8);
                next = Some(if range.is_empty() { range.end + step } else { range.end });
            }
            found.transpose()
        })
    }
}

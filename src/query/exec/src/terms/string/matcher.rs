//! Finding patterns in strings.
//!
//! Patterns that are a fixed text are searched for directly. Others are compiled, in two stages: the
//! first engine is cheap to compile and slow to run, because a pattern may be made from a row and used
//! once. A pattern that is used more gets an engine that is fast to run. All threads share the compiled
//! patterns, and with them the states of their automata.

use std::cell::RefCell;
use std::hash::BuildHasher;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, OnceLock, Weak};

use hashbrown::HashMap;
use parking_lot::Mutex;
use photondb_base::{Cancel, inline_budget};
use photondb_datum::Text;
use photondb_pattern::{LimitedSearch, ParseError, Slots};
use regex_automata::meta::{Config, Regex};
use regex_automata::util::syntax;
use regex_automata::{Input, MatchKind};
use rustc_hash::FxBuildHasher;
use smallvec::{SmallVec, smallvec};

use super::backtracker::{Backtracker, PATTERN_BYTES_MAX};
use super::expression::{self, Expression, NESTING_USUAL};
use super::literal::Literal;
use crate::environment::Environment;
use crate::error::{EvalError, Result};

/// Maximum memory for the states of an automaton, for each thread that uses it at the same time.
const STATES_BYTES_MAX: usize = 1 << 20;
/// Estimated memory for the states of an automaton.
const STATES_BYTES: usize = 16 << 10;
/// Memory of the cached patterns of one generation. There are two.
const GENERATION_BYTES_MAX: usize = 4 << 20;
/// Bytes to search with the first engine, until compiling the second one is worthwhile.
const FIRST_ENGINE_BYTES_MAX: usize = 32 << 10;
/// The cost of starting a search, in bytes that could be searched instead.
const SEARCH_BYTES: usize = 32;
/// Number of patterns that a thread finds without asking the shared cache.
const RECENT_MAX: usize = 256;
/// Estimated memory for compiling a pattern, for each of its bytes.
const COMPILATION_BYTES: usize = 128;
/// Patterns that need more memory are only used where it counts towards the limit of a query.
const UNCOUNTED_BYTES_MAX: usize = 2 << 20;

/// Maximum nesting of groups, as in RE2. Each can take this many levels of the library's tree, and this much stack.
const NESTING_MAX: usize = 1000;
const LEVELS_PER_GROUP: usize = 5;
const STACK_BYTES_PER_GROUP: usize = 64 << 10;

/// A match and its groups. Groups that did not take part in the match are `None`.
pub(crate) struct Found {
    pub(crate) whole: Range<usize>,
    pub(crate) groups: SmallVec<[Option<Range<usize>>; 4]>,
}

/// Returns the first match of a pattern. With `\B` and `\C`, it can begin and end within a character.
pub(super) fn find(env: &Environment, pattern: &str, subject: &str) -> Result<Option<Found>> {
    if let Some(Ok(found)) = Literal::parse(pattern).map(|literal| literal.find(subject)) {
        return Ok(found.map(|whole| Found { whole, groups: SmallVec::new() }));
    }
    Search::new(env, pattern)?.find_bytes(env, subject, 0)
}

/// A compiled pattern that fits into the memory of its query.
pub(crate) struct Search(Arc<Matcher>);

impl Search {
    pub(crate) fn new(env: &Environment, pattern: &str) -> Result<Self> {
        let check_room =
            |bytes| if bytes > UNCOUNTED_BYTES_MAX { env.memory.check_room(bytes) } else { Ok(()) };
        check_room(pattern.len() * COMPILATION_BYTES)?;
        let matcher = matcher_of_any_size(pattern)?;
        check_room(matcher.group_bytes)?;
        Ok(Self(matcher))
    }

    /// The first match of whole characters from a byte position on. Anchors still see the whole subject.
    pub(crate) fn find(&self, env: &Environment, subject: &str, mut from: usize) -> Result<Option<Found>> {
        while let Some(found) = self.find_bytes(env, subject, from)? {
            let is_whole = |range: &std::ops::Range<usize>| subject.get(range.clone()).is_some();
            if found.groups.iter().flatten().chain([&found.whole]).all(is_whole) {
                return Ok(Some(found));
            }
            env.check_cancelled()?;
            from = found.whole.start + 1;
        }
        Ok(None)
    }

    fn find_bytes(&self, env: &Environment, subject: &str, from: usize) -> Result<Option<Found>> {
        let mut slots: SmallVec<[Option<_>; 12]> = smallvec![None; 2 * (1 + self.0.rewritten.groups)];
        let known = &mut slots[..self.0.first.slot_count()];
        if !self.0.search(subject, from, known, || env.check_cancelled())? {
            return Ok(None);
        }
        let mut ranges = slots.chunks_exact(2).map(|ends| Some(ends[0]?.get()..ends[1]?.get()));
        let whole = ranges.next().flatten();
        Ok(whole.map(|whole| Found { whole, groups: ranges.collect() }))
    }
}

/// Whether a pattern has a match. After an error, the caller must use the evaluator,
/// which knows the limits of the query.
pub(crate) fn is_match(pattern: &str, subject: &str) -> Result<bool> {
    if let Some(Ok(found)) = Literal::parse(pattern).map(|literal| literal.find(subject)) {
        return Ok(found.is_some());
    }
    matcher(pattern)?.is_match(subject)
}

/// A compiled pattern.
pub(super) struct Matcher {
    rewritten: Expression,
    /// The first engine only searches subjects that contain this text.
    required: Option<Literal<'static>>,
    limited: LimitedSearch,
    /// The memory that a search may need for groups.
    group_bytes: usize,
    first: Backtracker,
    /// `None` if it cannot be compiled, because it would be too large.
    second: OnceLock<Option<Regex>>,
    /// The cost of the searches so far, in bytes that the first engine has read.
    searched: AtomicUsize,
}

impl Matcher {
    fn new(pattern: &str) -> Result<Self> {
        let rewritten = expression::rewrite(pattern)?;
        with_stack_for(rewritten.nesting, || Self::compile(pattern, rewritten))
    }

    fn compile(pattern: &str, rewritten: Expression) -> Result<Self> {
        let parsed = photondb_pattern::parse(&rewritten.text, syntax_of(&rewritten)).map_err(|error| {
            expression::refused(pattern, if error == ParseError::TooLarge { TOO_LARGE } else { INVALID })
        })?;
        let first = Backtracker::new(&parsed).map_err(|error| {
            expression::refused(pattern, if error.size_limit().is_some() { TOO_LARGE } else { INVALID })
        })?;
        let required = Literal::required_by(&parsed);
        let limited = LimitedSearch::new(&parsed, first.nfa().clone(), MatchKind::LeftmostFirst);
        Ok(Self {
            rewritten,
            required,
            group_bytes: limited.group_bytes(),
            limited,
            first,
            second: OnceLock::new(),
            searched: AtomicUsize::new(0),
        })
    }

    /// See [`is_match`].
    pub(super) fn is_match(&self, subject: &str) -> Result<bool> {
        self.search(subject, 0, &mut [], || {
            if Cancel::is_current_cancelled() { Err(needs_evaluator()) } else { Ok(()) }
        })
    }

    /// See [`Backtracker::search`].
    fn search(
        &self,
        subject: &str,
        from: usize,
        slots: &mut Slots,
        check_cancelled: impl Fn() -> Result<()>,
    ) -> Result<bool> {
        let check = |steps| {
            inline_budget::before_steps(steps)?;
            check_cancelled()
        };
        self.limited.run(&Input::new(subject).range(from..), slots, check, |input, slots| {
            self.search_at_once(subject, input, slots)
        })
    }

    fn search_at_once(&self, subject: &str, input: &Input<'_>, slots: &mut Slots) -> bool {
        if self.second.get().is_none() {
            let may_match = self.required.as_ref().is_none_or(|text| text.find(subject) != Ok(None));
            // The first engine tries all alternatives at each position, so large patterns cost more.
            let cost = if may_match {
                (SEARCH_BYTES + subject.len()) * (1 + self.rewritten.text.len() / 64)
            } else {
                1
            };
            if self.searched.fetch_add(cost, Ordering::Relaxed) + cost <= FIRST_ENGINE_BYTES_MAX {
                return may_match && self.first.search(input, slots);
            }
        }
        match self.second.get_or_init(|| with_stack_for(self.rewritten.nesting, || self.compile_second())) {
            Some(second) if slots.is_empty() => second.is_match(input.clone()),
            Some(second) => second.search_slots(input, slots).is_some(),
            None => self.first.search(input, slots),
        }
    }

    fn compile_second(&self) -> Option<Regex> {
        let config =
            Config::new().nfa_size_limit(Some(PATTERN_BYTES_MAX)).hybrid_cache_capacity(STATES_BYTES_MAX);
        let second = Regex::builder()
            .configure(config.utf8_empty(false))
            .syntax(syntax_of(&self.rewritten))
            .build(&self.rewritten.text)
            .ok()?;
        CACHE.lock().count(second.memory_usage() + STATES_BYTES);
        Some(second)
    }

    /// Memory of the engines that are compiled.
    fn bytes(&self) -> usize {
        let second = self
            .second
            .get()
            .and_then(Option::as_ref)
            .map_or(0, |second| second.memory_usage() + STATES_BYTES);
        size_of::<Self>() + self.rewritten.text.len() + self.first.bytes() + self.group_bytes + second
    }
}

/// Like RE2, the engines match bytes.
fn syntax_of(expression: &Expression) -> syntax::Config {
    let groups = expression.nesting.clamp(NESTING_USUAL, NESTING_MAX);
    syntax::Config::new().utf8(false).nest_limit(((groups + 2) * LEVELS_PER_GROUP) as u32)
}

/// The library's compilers are recursive.
fn with_stack_for<T>(nesting: usize, compile: impl FnOnce() -> T) -> T {
    if nesting <= NESTING_USUAL {
        return compile();
    }
    stacker::grow(nesting.min(NESTING_MAX) * STACK_BYTES_PER_GROUP, compile)
}

/// Fails if a pattern is invalid or too large.
pub(crate) fn check_pattern(pattern: &str) -> Result<()> {
    matcher_of_any_size(pattern).map(drop)
}

const TOO_LARGE: &str = "pattern too large - compile failed";
const INVALID: &str = "invalid perl operator";

/// The compiled patterns that were used last. When the first generation is full, it becomes the
/// second one, whose patterns are removed unless they are used again.
#[derive(Default)]
struct Cache {
    first: HashMap<Text, Arc<Matcher>>,
    first_bytes: usize,
    second: HashMap<Text, Arc<Matcher>>,
}

impl Cache {
    fn get(&mut self, pattern: &Text) -> Option<Arc<Matcher>> {
        if let Some(known) = self.first.get(pattern) {
            return Some(Arc::clone(known));
        }
        let (pattern, known) = self.second.remove_entry(pattern)?;
        self.insert(pattern, Arc::clone(&known));
        Some(known)
    }

    fn insert(&mut self, pattern: Text, matcher: Arc<Matcher>) {
        self.count(pattern.len() + matcher.bytes());
        self.first.insert(pattern, matcher);
    }

    /// Adds memory to the first generation.
    fn count(&mut self, bytes: usize) {
        if self.first_bytes > GENERATION_BYTES_MAX {
            self.second = std::mem::take(&mut self.first);
            self.first_bytes = 0;
        }
        self.first_bytes += bytes;
    }
}

static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(Mutex::default);

/// Patterns that a thread has used, by their hashes. They belong to the shared cache.
type Recent = Vec<Option<(Text, Weak<Matcher>)>>;

thread_local! {
    static RECENT: RefCell<Recent> = RefCell::new(vec![None; RECENT_MAX]);
}

fn needs_evaluator() -> EvalError {
    EvalError::logic("This search needs the limits of a query.")
}

/// Returns the compiled form of a pattern that needs little memory.
pub(super) fn matcher(pattern: &str) -> Result<Arc<Matcher>> {
    if pattern.len() * COMPILATION_BYTES > UNCOUNTED_BYTES_MAX || Cancel::is_current_cancelled() {
        return Err(needs_evaluator());
    }
    Some(matcher_of_any_size(pattern)?)
        .filter(|matcher| matcher.group_bytes <= UNCOUNTED_BYTES_MAX)
        .ok_or_else(needs_evaluator)
}

fn matcher_of_any_size(pattern: &str) -> Result<Arc<Matcher>> {
    let place = FxBuildHasher.hash_one(pattern) as usize % RECENT_MAX;
    RECENT.with_borrow_mut(|recent| {
        if let Some((known, matcher)) = &recent[place]
            && known.as_str() == pattern
            && let Some(matcher) = matcher.upgrade()
        {
            return Ok(matcher);
        }
        let pattern = Text::from(pattern);
        let matcher = shared_matcher(&pattern)?;
        recent[place] = Some((pattern, Arc::downgrade(&matcher)));
        Ok(matcher)
    })
}

fn shared_matcher(pattern: &Text) -> Result<Arc<Matcher>> {
    if let Some(known) = CACHE.lock().get(pattern) {
        return Ok(known);
    }
    let matcher = Arc::new(Matcher::new(pattern)?);
    CACHE.lock().insert(pattern.clone(), Arc::clone(&matcher));
    Ok(matcher)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(pattern: &str, subject: &str) -> Result<Option<Found>> {
        super::find(&Environment::detached(Arc::new(photondb_base::ManualClock::default())), pattern, subject)
    }

    fn found(pattern: &str, subject: &str) -> Option<(String, Vec<Option<String>>)> {
        let part = |range: &Range<usize>| subject[range.clone()].to_owned();
        let (pattern, found) = (Text::from(pattern), find(&Text::from(pattern), subject).unwrap());
        assert_eq!(is_match(&pattern, subject).unwrap(), found.is_some(), "{pattern} in {subject}");
        let found = found?;
        Some((part(&found.whole), found.groups.iter().map(|group| group.as_ref().map(part)).collect()))
    }

    #[test]
    fn groups_are_returned_by_both_engines() {
        let subject = format!("{}key=value", " ".repeat(100));
        let expected = ("key=value".to_owned(), vec![Some("key".to_owned()), None, Some("value".to_owned())]);
        for _ in 0..FIRST_ENGINE_BYTES_MAX / 50 {
            assert_eq!(found("(\\w+)(:)?=(\\w+)", &subject), Some(expected.clone()));
            assert_eq!(found("(\\w+)(:)=(\\w+)", &subject), None);
            assert_eq!(found("k.y", &subject), Some(("key".to_owned(), vec![])));
        }
        let matcher = matcher(&Text::from("(\\w+)(:)?=(\\w+)")).unwrap();
        assert!(matcher.second.get().is_some_and(Option::is_some));
    }

    #[test]
    fn groups_that_are_repeated_zero_times_are_null() {
        assert_eq!(found("(a)(b){0}", "ab"), Some(("a".to_owned(), vec![Some("a".to_owned()), None])));
    }

    #[test]
    fn literal_search_agrees_with_the_regex_engine() {
        for pattern in
            ["a", "^ab", "b$", "^abab$", "(?i)AB", "(?i)ask", "(?i)B$", "a\\+", "", "$", "^", "(?i)"]
        {
            let regex = Regex::new(&expression::rewrite(pattern).unwrap().text).unwrap();
            for subject in
                ["", "a", "abab", "xABab", "task", "TASK a+", "\u{17f}a\u{17f}\u{212a}", "ab\n", "\nab"]
            {
                let expected = regex.find(subject).map(|found| found.range());
                let found = find(&Text::from(pattern), subject).unwrap().map(|found| found.whole);
                assert_eq!(found, expected, "{pattern} in {subject}");
            }
        }
    }

    proptest::proptest! {
        #[test]
        fn engines_agree(
            pattern in r"(\(\?i\))?([aksé.|^$]|\[aA\]|\[kKé\]|\\b|\(a\|k\)|[ak.][*+?]){0,5}",
            subjects in proptest::collection::vec("[aAkKs é\u{212a}\u{17f}]{0,6}", 20),
        ) {
            let matcher = Matcher::new(&pattern).unwrap();
            let second = Regex::new(&matcher.rewritten.text).unwrap();
            for subject in &subjects {
                let [mut slots, mut expected] = [(); 2].map(|()| vec![None; matcher.first.slot_count()]);
                let expected = second.search_slots(&subject.into(), &mut expected).map(|_| expected);
                assert_eq!(matcher.is_match(subject).unwrap(), expected.is_some(), "{pattern} in {subject}");
                let is_found = matcher.search(subject, 0, &mut slots, || Ok(())).unwrap();
                assert_eq!(is_found.then_some(slots), expected, "{pattern} in {subject}");
            }
        }
    }

    #[test]
    fn empty_matches_within_characters_hide_no_others() {
        assert!((0..FIRST_ENGINE_BYTES_MAX / SEARCH_BYTES).all(|_| is_match("\\B|é", "aéa").unwrap()));
    }

    #[test]
    fn first_engine_searches_long_subjects() {
        let subject = "-".repeat(100_000) + &"a".repeat(100);
        assert!(Matcher::new("[ab]{100}").unwrap().first.search(&Input::new(&subject), &mut []));
    }

    #[test]
    fn a_cancelled_query_stops_its_search_but_not_that_of_an_index() {
        let subject = "ab".repeat(100_000);
        let cancel = Cancel::default();
        cancel.cancel();
        assert!(cancel.scope(|| is_match("[ab]{100}d", &subject)).is_err());
        assert!(cancel.scope(|| find("[ab]{100}d", &subject)).unwrap().is_none());
    }

    #[test]
    fn groups_count_towards_the_memory_limit() {
        let error = find(&"(a)".repeat(5000), "a").err().unwrap();
        assert!(error.message().starts_with("Query over its memory limit"), "{}", error.message());
    }

    #[test]
    fn unused_patterns_are_removed() {
        let mut cache = Cache::default();
        let matcher = Arc::new(Matcher::new("[a-z]+x").unwrap());
        cache.insert("kept".into(), Arc::clone(&matcher));
        let count = 3 * GENERATION_BYTES_MAX / matcher.bytes();
        for number in 0..count {
            cache.insert(format!("{number}").into(), Arc::clone(&matcher));
            assert!(cache.get(&"kept".into()).is_some());
        }
        assert!(cache.get(&"0".into()).is_none());
        assert!(cache.first.len() + cache.second.len() < count);
    }

    #[test]
    fn patterns_that_are_too_large_are_refused() {
        let error = find(&Text::from("\\pL{1000}"), "a").err().unwrap();
        assert!(
            error.message().ends_with("(portion ``): pattern too large - compile failed"),
            "{}",
            error.message()
        );
    }
}

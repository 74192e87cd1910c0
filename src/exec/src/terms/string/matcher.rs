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
use std::sync::{Arc, OnceLock, Weak};

use hashbrown::HashMap;
use parking_lot::Mutex;
use photondb_datum::Text;
use regex_automata::meta::{BuildError, Config, Regex};
use rustc_hash::FxBuildHasher;
use smallvec::{SmallVec, smallvec};

use super::expression;
use super::literal::Literal;
use crate::error::Result;

/// Maximum size of a compiled pattern in bytes.
const PATTERN_BYTES_MAX: usize = 10 << 20;
/// Maximum memory for the states of an automaton, for each thread that uses it at the same time.
const STATES_BYTES_MAX: usize = 1 << 20;
/// Estimated memory for the states of an automaton.
const STATES_BYTES: usize = 16 << 10;
/// Memory of the cached patterns of one generation. There are two.
const GENERATION_BYTES_MAX: usize = 4 << 20;
/// Bytes to search with the first engine, until compiling the second one is worthwhile.
const FIRST_ENGINE_BYTES_MAX: usize = 2048;
/// The cost of starting a search, in bytes that could be searched instead.
const SEARCH_BYTES: usize = 32;
/// Number of patterns that a thread finds without asking the shared cache.
const RECENT_MAX: usize = 512;

/// A match and its groups. Groups that did not take part in the match are `None`.
pub(super) struct Found {
    pub(super) whole: Range<usize>,
    pub(super) groups: SmallVec<[Option<Range<usize>>; 4]>,
}

/// Returns the first match of a pattern.
pub(super) fn find(pattern: &str, subject: &str) -> Result<Option<Found>> {
    if let Some(Ok(found)) = Literal::parse(pattern).map(|literal| literal.find(subject)) {
        return Ok(found.map(|whole| Found { whole, groups: SmallVec::new() }));
    }
    let matcher = matcher(pattern)?;
    let regex = matcher.engine(subject.len());
    if regex.captures_len() == 1 {
        let found = regex.find(subject);
        return Ok(found.map(|found| Found { whole: found.range(), groups: SmallVec::new() }));
    }
    // Two slots for each group, the first of which is the whole match.
    let mut slots: SmallVec<[Option<_>; 12]> = smallvec![None; regex.captures_len() * 2];
    if regex.search_slots(&subject.into(), &mut slots).is_none() {
        return Ok(None);
    }
    let mut ranges = slots.chunks_exact(2).map(|ends| Some(ends[0]?.get()..ends[1]?.get()));
    let whole = ranges.next().flatten();
    Ok(whole.map(|whole| Found { whole, groups: ranges.collect() }))
}

/// Whether a pattern has a match.
pub(crate) fn is_match(pattern: &str, subject: &str) -> Result<bool> {
    if let Some(Ok(found)) = Literal::parse(pattern).map(|literal| literal.find(subject)) {
        return Ok(found.is_some());
    }
    Ok(matcher(pattern)?.is_match(subject))
}

/// A compiled pattern.
pub(super) struct Matcher {
    /// The pattern in the syntax of `regex_automata`.
    rewritten: String,
    first: Regex,
    /// `None` if it cannot be compiled, because it would be too large.
    second: OnceLock<Option<Regex>>,
    /// Number of bytes searched so far.
    searched: AtomicUsize,
}

impl Matcher {
    fn new(pattern: &str) -> Result<Self> {
        let rewritten = expression::rewrite(pattern)?;
        let first = compile(&rewritten, false).map_err(|error| {
            expression::refused(pattern, if error.size_limit().is_some() { TOO_LARGE } else { INVALID })
        })?;
        Ok(Self { rewritten, first, second: OnceLock::new(), searched: AtomicUsize::new(0) })
    }

    pub(super) fn is_match(&self, subject: &str) -> bool {
        self.engine(subject.len()).is_match(subject)
    }

    /// The engine for searching so many more bytes.
    fn engine(&self, bytes: usize) -> &Regex {
        if let Some(second) = self.second.get() {
            return second.as_ref().unwrap_or(&self.first);
        }
        let searched = self.searched.fetch_add(bytes + SEARCH_BYTES, Ordering::Relaxed);
        if searched + bytes <= FIRST_ENGINE_BYTES_MAX {
            return &self.first;
        }
        let second = self.second.get_or_init(|| compile(&self.rewritten, true).ok());
        second.as_ref().unwrap_or(&self.first)
    }

    /// Memory that the pattern will need.
    fn bytes(&self) -> usize {
        // The second engine is about twice as large as the first one.
        3 * self.first.memory_usage() + STATES_BYTES
    }
}

const TOO_LARGE: &str = "pattern too large - compile failed";
const INVALID: &str = "invalid perl operator";

/// Compiles a pattern for few searches or for many.
fn compile(rewritten: &str, for_many: bool) -> std::result::Result<Regex, Box<BuildError>> {
    let config = Config::new()
        .nfa_size_limit(Some(PATTERN_BYTES_MAX))
        .hybrid_cache_capacity(STATES_BYTES_MAX)
        .auto_prefilter(for_many)
        .hybrid(for_many)
        .onepass(for_many);
    Regex::builder().configure(config).build(rewritten).map_err(Box::new)
}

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
        if self.first_bytes > GENERATION_BYTES_MAX {
            self.second = std::mem::take(&mut self.first);
            self.first_bytes = 0;
        }
        self.first_bytes += pattern.len() + matcher.bytes();
        self.first.insert(pattern, matcher);
    }
}

static CACHE: OnceLock<Mutex<Cache>> = OnceLock::new();

/// Patterns that a thread has used, by their hashes. They belong to the shared cache.
type Recent = [Option<(Text, Weak<Matcher>)>; RECENT_MAX];

thread_local! {
    static RECENT: RefCell<Recent> = const { RefCell::new([const { None }; RECENT_MAX]) };
}

/// Returns the compiled form of a pattern.
pub(super) fn matcher(pattern: &str) -> Result<Arc<Matcher>> {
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
    let cache = CACHE.get_or_init(Mutex::default);
    if let Some(known) = cache.lock().get(pattern) {
        return Ok(known);
    }
    let matcher = Arc::new(Matcher::new(pattern)?);
    cache.lock().insert(pattern.clone(), Arc::clone(&matcher));
    Ok(matcher)
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn literal_search_agrees_with_the_regex_engine() {
        for pattern in
            ["a", "^ab", "b$", "^abab$", "(?i)AB", "(?i)ask", "(?i)B$", "a\\+", "", "$", "^", "(?i)"]
        {
            let regex = Matcher::new(pattern).unwrap().first;
            for subject in
                ["", "a", "abab", "xABab", "task", "TASK a+", "\u{17f}a\u{17f}\u{212a}", "ab\n", "\nab"]
            {
                let expected = regex.find(subject).map(|found| found.range());
                let found = find(&Text::from(pattern), subject).unwrap().map(|found| found.whole);
                assert_eq!(found, expected, "{pattern} in {subject}");
            }
        }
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

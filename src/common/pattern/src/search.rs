//! Chooses between the library's search and one in steps.

use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering};

use regex_automata::hybrid::dfa::{Cache, DFA};
use regex_automata::nfa::thompson::NFA;
use regex_automata::util::primitives::NonMaxUsize;
use regex_automata::{Input, MatchKind};
use regex_syntax::hir::{Hir, HirKind};

use crate::simulation::simulate;

/// The most work that the library gets at once, in bytes of the subject times the width of the pattern.
const UNINTERRUPTED_WORK_MAX: usize = 1 << 24;
/// The work between two checks of a search in steps. Less needs no check.
const CHECKED_WORK: usize = 1 << 16;
/// The work that is reported as one step. Most searches need far less than their bound.
const STEP_WORK: usize = 1 << 10;
/// Copying this many positions of groups takes as long as following a state.
const SLOTS_PER_WORK: usize = 16;
/// Number of lazy DFAs that a thread keeps, and the memory for the states of each.
const KEPT_DFAS_MAX: usize = 3;
const DFA_BYTES_MAX: usize = 1 << 20;

static NEXT_ID: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The newest comes first.
    static DFAS: RefCell<Vec<LazyDfa>> = const { RefCell::new(Vec::new()) };
}

/// The start and the end of a match, and then those of each group.
pub type Slots = [Option<NonMaxUsize>];

/// Searches for one pattern, and asks at intervals whether it may go on.
pub struct LimitedSearch {
    id: u64,
    nfa: NFA,
    kind: MatchKind,
    /// A bound on the work for one byte.
    width: usize,
}

struct LazyDfa {
    id: u64,
    automaton: DFA,
    states: Cache,
}

/// What a lazy DFA has found out.
enum MatchEnd {
    At(usize),
    Absent,
    /// It cannot find the boundaries of words outside of ASCII.
    Unknown,
}

impl LimitedSearch {
    /// The search for a pattern and its automaton. With [`MatchKind::All`], inputs must be anchored.
    pub fn new(pattern: &Hir, nfa: NFA, kind: MatchKind) -> Self {
        let width = width(pattern).saturating_mul(1 + nfa.group_info().slot_len() / SLOTS_PER_WORK);
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), nfa, kind, width }
    }

    /// The memory that a search may need for the groups of all states, in bytes.
    pub fn group_bytes(&self) -> usize {
        2 * self.nfa.states().len() * self.nfa.group_info().slot_len() * size_of::<usize>()
    }

    /// Returns whether there is a match in a subject of UTF-8, and stores as many of its positions as there are slots.
    ///
    /// `library` does the same without interruption. `check` gets the number of steps that follow, and can end the search.
    #[inline]
    pub fn run<E>(
        &self,
        input: &Input<'_>,
        slots: &mut Slots,
        check: impl Fn(usize) -> Result<(), E>,
        library: impl FnOnce(&Input<'_>, &mut Slots) -> bool,
    ) -> Result<bool, E> {
        match self.work(input) {
            ..CHECKED_WORK => {}
            work @ CHECKED_WORK..UNINTERRUPTED_WORK_MAX => check(work / STEP_WORK)?,
            _ => return self.run_in_steps(input, slots, &check, library),
        }
        Ok(library(input, slots))
    }

    #[inline]
    fn work(&self, input: &Input<'_>) -> usize {
        input.get_span().len().saturating_mul(self.width)
    }

    #[cold]
    fn run_in_steps<E>(
        &self,
        input: &Input<'_>,
        slots: &mut Slots,
        check: &dyn Fn(usize) -> Result<(), E>,
        library: impl FnOnce(&Input<'_>, &mut Slots) -> bool,
    ) -> Result<bool, E> {
        let interval_mask = (CHECKED_WORK / self.width).next_power_of_two() - 1;
        let before_byte = |position: usize| {
            if position & interval_mask == 0 { check(CHECKED_WORK / STEP_WORK) } else { Ok(()) }
        };
        let mut input = input.clone().earliest(input.get_earliest() || slots.is_empty());
        match self.match_end(&input, &before_byte)? {
            MatchEnd::Absent => return Ok(false),
            // An empty match within a character only counts for an automaton of bytes.
            MatchEnd::At(end) if input.is_char_boundary(end) || !self.nfa.is_utf8() => {
                if slots.is_empty() {
                    return Ok(true);
                }
                input.set_end(end);
                if self.work(&input) < UNINTERRUPTED_WORK_MAX {
                    return Ok(library(&input, slots));
                }
            }
            MatchEnd::At(_) | MatchEnd::Unknown => {}
        }
        simulate(&self.nfa, self.kind, &input, slots, &before_byte)
    }

    fn match_end<E>(
        &self,
        input: &Input<'_>,
        before_byte: &impl Fn(usize) -> Result<(), E>,
    ) -> Result<MatchEnd, E> {
        let kept = DFAS.with_borrow_mut(|all| all.extract_if(.., |dfa| dfa.id == self.id).next());
        let Some(mut dfa) = kept.or_else(|| self.new_dfa()) else { return Ok(MatchEnd::Unknown) };
        let end = dfa.match_end(input, before_byte);
        if self.nfa.memory_usage() <= DFA_BYTES_MAX {
            DFAS.with_borrow_mut(|all| {
                all.truncate(KEPT_DFAS_MAX - 1);
                all.insert(0, dfa);
            });
        }
        end
    }

    fn new_dfa(&self) -> Option<LazyDfa> {
        let config = DFA::config()
            .match_kind(self.kind)
            .unicode_word_boundary(true)
            .cache_capacity(DFA_BYTES_MAX)
            .skip_cache_capacity_check(true);
        let automaton = DFA::builder().configure(config).build_from_nfa(self.nfa.clone()).ok()?;
        Some(LazyDfa { id: self.id, states: automaton.create_cache(), automaton })
    }
}

impl LazyDfa {
    fn match_end<E>(
        &mut self,
        input: &Input<'_>,
        before_byte: &impl Fn(usize) -> Result<(), E>,
    ) -> Result<MatchEnd, E> {
        let Self { automaton, states, .. } = self;
        let Ok(mut state) = automaton.start_state_forward(states, input) else {
            return Ok(MatchEnd::Unknown);
        };
        let mut end = MatchEnd::Absent;
        // A match shows one byte after its end.
        for position in input.start()..=input.end() {
            before_byte(position)?;
            let next = match input.haystack().get(position) {
                Some(byte) => automaton.next_state(states, state, *byte),
                None => automaton.next_eoi_state(states, state),
            };
            state = match next {
                Ok(next) if !next.is_quit() => next,
                _ => return Ok(MatchEnd::Unknown),
            };
            if state.is_match() {
                end = MatchEnd::At(position);
            }
            if state.is_dead() || state.is_match() && input.get_earliest() {
                break;
            }
        }
        Ok(end)
    }
}

/// How many states of a pattern can be active at once. A class has many states, but is only in one of them.
fn width(pattern: &Hir) -> usize {
    let inner = match pattern.kind() {
        HirKind::Empty | HirKind::Class(_) | HirKind::Look(_) => 0,
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Capture(group) => width(&group.sub),
        HirKind::Repetition(repetition) => {
            width(&repetition.sub).saturating_mul(repetition.max.unwrap_or(repetition.min).max(1) as usize)
        }
        HirKind::Concat(parts) | HirKind::Alternation(parts) => {
            parts.iter().map(width).fold(0, usize::saturating_add)
        }
    };
    inner.saturating_add(1)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use regex_automata::Anchored;
    use regex_automata::nfa::thompson::pikevm::PikeVM;
    use regex_automata::util::syntax;

    use super::*;

    fn search(pattern: &str, kind: MatchKind) -> LimitedSearch {
        LimitedSearch::new(&syntax::parse(pattern).unwrap(), NFA::new(pattern).unwrap(), kind)
    }

    fn compare(pattern: &str, kind: MatchKind, input: &Input<'_>) {
        let mut search = search(pattern, kind);
        let engine = PikeVM::builder()
            .configure(PikeVM::config().match_kind(kind))
            .build_from_nfa(search.nfa.clone())
            .unwrap();
        let library = |input: &Input<'_>, slots: &mut Slots| {
            engine.search_slots(&mut engine.create_cache(), input, slots).is_some()
        };
        let mut slots = vec![None; search.nfa.group_info().slot_len()];
        let expected = library(input, &mut slots).then(|| slots.clone());
        for width in [1, UNINTERRUPTED_WORK_MAX] {
            search.width = width;
            let run = |slots: &mut Slots| {
                search.run_in_steps(input, slots, &|_| Ok::<(), ()>(()), library).unwrap()
            };
            slots.fill(None);
            assert_eq!(run(&mut slots).then(|| slots.clone()), expected, "{pattern} in {input:?}");
            assert_eq!(run(&mut []), expected.is_some(), "{pattern} in {input:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn steps_find_what_the_library_finds(
            pattern in r"(([abé.]|\(a\|ab\)|\(b\*\)|\(\(a\)\|é\|\))([*+?]\??)?|[|^$]|\\b|\(\?-u:\\b\)){0,5}",
            before in "[aé ]?",
            subject in "[abé ]{0,8}",
        ) {
            let text = format!("{before}{subject}");
            let input = Input::new(&text).range(before.len()..);
            compare(&pattern, MatchKind::LeftmostFirst, &input);
            for is_shortest in [false, true] {
                compare(&pattern, MatchKind::All, &input.clone().anchored(Anchored::Yes).earliest(is_shortest));
            }
        }
    }

    #[test]
    fn long_searches_are_interrupted() {
        let subject = "aé".repeat(100_000);
        for pattern in ["(.*a.{200}){20}c", r"\b(.*a.{200}){20}c"] {
            let checks = Cell::new(0);
            let check = |_| if checks.replace(checks.get() + 1) < 10 { Ok(()) } else { Err("stopped") };
            let found = search(pattern, MatchKind::LeftmostFirst).run(
                &Input::new(&subject),
                &mut [],
                check,
                |_, _| false,
            );
            assert_eq!(found, Err("stopped"));
        }
    }
}

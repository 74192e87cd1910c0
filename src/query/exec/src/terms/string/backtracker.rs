//! The engine for the first searches with a pattern. It is cheap to compile, and takes linear time like all others.

use std::cell::RefCell;

use parking_lot::Mutex;
use regex_automata::Input;
use regex_automata::nfa::thompson::backtrack::{BoundedBacktracker, Cache};
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::nfa::thompson::{BuildError, Compiler, Config, NFA};
use regex_automata::util::primitives::NonMaxUsize;
use regex_syntax::hir::Hir;

/// Maximum size of a compiled pattern in bytes.
pub(super) const PATTERN_BYTES_MAX: usize = 10 << 20;
/// Compilers and caches are not used again after they have grown to this size.
const REUSED_BYTES_MAX: usize = 64 << 10;
/// Maximum number of idle compilers.
const COMPILERS_MAX: usize = 8;

/// A new compiler fills a table of 320 kB for its first class with Unicode characters, such as `.`. That takes many
/// times longer than compiling a pattern.
static COMPILERS: Mutex<Vec<Compiler>> = Mutex::new(Vec::new());

thread_local! {
    static CACHE: RefCell<Option<Cache>> = const { RefCell::new(None) };
}

pub(super) struct Backtracker(BoundedBacktracker);

impl Backtracker {
    pub(super) fn new(pattern: &Hir) -> Result<Self, Box<BuildError>> {
        let mut compiler = COMPILERS.lock().pop().unwrap_or_else(Compiler::new);
        let nfa = compiler
            .configure(Config::new().utf8(false).nfa_size_limit(Some(PATTERN_BYTES_MAX)))
            .build_from_hir(pattern)?;
        let mut idle = COMPILERS.lock();
        if nfa.memory_usage() <= REUSED_BYTES_MAX && idle.len() < COMPILERS_MAX {
            idle.push(compiler);
        }
        drop(idle);
        Ok(Self(BoundedBacktracker::new_from_nfa(nfa)?))
    }

    pub(super) fn nfa(&self) -> &NFA {
        self.0.get_nfa()
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.get_nfa().memory_usage()
    }

    /// Number of positions in a match: the start and the end of the whole, and of each group.
    pub(super) fn slot_count(&self) -> usize {
        self.0.get_nfa().group_info().slot_len()
    }

    /// Returns whether there is a match, and stores as many of its positions as there are slots.
    pub(super) fn search(&self, input: &Input<'_>, slots: &mut [Option<NonMaxUsize>]) -> bool {
        let mut cache = CACHE.take().unwrap_or_else(|| self.0.create_cache());
        cache.reset(&self.0);
        let found = self.0.try_search_slots(&mut cache, input, slots);
        CACHE.set(Some(cache).filter(|cache| cache.memory_usage() <= REUSED_BYTES_MAX));
        // Backtracking needs a bit for each state and each byte, and refuses subjects that are too long for that.
        let simulate = |_| {
            let engine = PikeVM::new_from_nfa(self.0.get_nfa().clone())
                .expect("both engines accept the same patterns");
            engine.search_slots(&mut engine.create_cache(), input, slots)
        };
        found.unwrap_or_else(simulate).is_some()
    }
}

//! Pike's algorithm on the library's NFA: all states that can be reached advance together, in the order of their priority.

use regex_automata::nfa::thompson::{NFA, State};
use regex_automata::util::primitives::{NonMaxUsize, StateID};
use regex_automata::{Input, MatchKind};

use crate::Slots;

/// The states that wait for one byte, and the slots of each.
#[derive(Default)]
struct Threads {
    states: Vec<StateID>,
    slots: Vec<Option<NonMaxUsize>>,
}

enum Task {
    Visit(StateID),
    RestoreSlot(usize, Option<NonMaxUsize>),
}

/// Follows the transitions that take no byte.
struct Closure<'a> {
    nfa: &'a NFA,
    subject: &'a [u8],
    /// For each state, the position at which it was last reached.
    reached_at: Vec<usize>,
    tasks: Vec<Task>,
}

/// Searches like the library's `PikeVM`, but calls `before_byte` with each position.
pub(crate) fn simulate<E>(
    nfa: &NFA,
    kind: MatchKind,
    input: &Input<'_>,
    slots: &mut Slots,
    before_byte: &impl Fn(usize) -> Result<(), E>,
) -> Result<bool, E> {
    let subject = input.haystack();
    let mut closure =
        Closure { nfa, subject, reached_at: vec![usize::MAX; nfa.states().len()], tasks: Vec::new() };
    let mut current = Threads::default();
    let mut next = Threads::default();
    let mut unset = vec![None; slots.len()];
    let mut is_found = false;
    for position in input.start()..=input.end() {
        before_byte(position)?;
        let may_start = !is_found && (position == input.start() || !input.get_anchored().is_anchored());
        if !may_start && current.states.is_empty() || is_found && input.get_earliest() {
            break;
        }
        if may_start && (input.is_char_boundary(position) || !nfa.is_utf8()) {
            closure.add(nfa.start_anchored(), position, &mut unset, &mut current);
        }
        for (number, state) in current.states.iter().enumerate() {
            let own_slots = &mut current.slots[number * slots.len()..][..slots.len()];
            let target = match nfa.state(*state) {
                State::ByteRange { trans } => trans.matches(subject, position).then_some(trans.next),
                State::Sparse(transitions) => transitions.matches(subject, position),
                State::Dense(transitions) => transitions.matches(subject, position),
                State::Match { .. } => {
                    is_found = true;
                    slots.copy_from_slice(own_slots);
                    if kind != MatchKind::All {
                        break;
                    }
                    None
                }
                _ => None,
            };
            if let Some(target) = target {
                closure.add(target, position + 1, own_slots, &mut next);
            }
        }
        std::mem::swap(&mut current, &mut next);
        next.states.clear();
        next.slots.clear();
    }
    Ok(is_found)
}

impl Closure<'_> {
    /// Adds a state and those that it leads to. `slots` is the same afterwards.
    fn add(&mut self, start: StateID, position: usize, slots: &mut Slots, threads: &mut Threads) {
        self.tasks.push(Task::Visit(start));
        while let Some(task) = self.tasks.pop() {
            match task {
                Task::RestoreSlot(slot, value) => slots[slot] = value,
                Task::Visit(state) => self.visit(state, position, slots, threads),
            }
        }
    }

    fn visit(&mut self, state: StateID, position: usize, slots: &mut Slots, threads: &mut Threads) {
        if std::mem::replace(&mut self.reached_at[state.as_usize()], position) == position {
            return;
        }
        match self.nfa.state(state) {
            State::Union { alternates } => {
                self.tasks.extend(alternates.iter().rev().copied().map(Task::Visit))
            }
            State::BinaryUnion { alt1, alt2 } => self.tasks.extend([Task::Visit(*alt2), Task::Visit(*alt1)]),
            State::Look { look, next } if self.nfa.look_matcher().matches(*look, self.subject, position) => {
                self.tasks.push(Task::Visit(*next))
            }
            State::Look { .. } | State::Fail => {}
            State::Capture { next, slot, .. } => {
                if let Some(value) = slots.get_mut(slot.as_usize()) {
                    self.tasks.push(Task::RestoreSlot(slot.as_usize(), *value));
                    *value = NonMaxUsize::new(position);
                }
                self.tasks.push(Task::Visit(*next));
            }
            State::ByteRange { .. } | State::Sparse(_) | State::Dense(_) | State::Match { .. } => {
                threads.states.push(state);
                threads.slots.extend_from_slice(slots);
            }
        }
    }
}

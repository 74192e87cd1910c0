//! The variables that are visible for an expression.

use std::cell::{OnceCell, RefCell};
use std::ops::Deref;
use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};
use photondb_plan::{FunctionTemplate, Input, Slot};

use crate::error::Result;
use crate::kept::KeptValues;
use crate::memory::{MemoryBudget, Purpose, Reservation};

/// The variables that a closure has captured, and the values that only depend on them.
pub(crate) struct Captures {
    values: Arc<[Datum]>,
    kept: KeptValues,
}

impl Captures {
    pub(crate) fn new(values: Arc<[Datum]>) -> Self {
        Self { values, kept: KeptValues::default() }
    }
}

impl Deref for Captures {
    type Target = [Datum];

    fn deref(&self) -> &[Datum] {
        &self.values
    }
}

/// A variable of a single call. Its last use takes the value out of it, so that the value can be changed in
/// place.
pub(crate) struct OwnVariable {
    value: RefCell<Option<Datum>>,
    /// Whether the last use of a field releases it.
    releases_fields: bool,
    /// The field that the result of the call replaces, if its name is computed.
    replaced: OnceCell<Text>,
    /// In the first argument: the texts that the call has built. A guard would keep them from growing in place.
    built_texts: RefCell<Reservation>,
}

impl OwnVariable {
    pub(crate) fn new(value: Datum) -> Self {
        Self {
            value: RefCell::new(Some(value)),
            releases_fields: false,
            replaced: OnceCell::new(),
            built_texts: RefCell::new(Reservation::new(Purpose::Values)),
        }
    }

    /// Counts new bytes of a text until the call ends.
    pub(crate) fn count_built_text(&self, budget: &Arc<MemoryBudget>, bytes: usize) -> Result<()> {
        self.built_texts.borrow_mut().grow(budget, bytes)
    }

    pub(crate) fn built_text_bytes(&self) -> usize {
        self.built_texts.borrow().used_bytes()
    }

    /// The first argument of a function of `fold` or `reduce`.
    pub(crate) fn accumulator(value: Datum, function: &FunctionTemplate) -> Self {
        let has_fields =
            |object: &Object| function.accumulator_fields.iter().all(|name| object.contains_key(name));
        Self { releases_fields: value.as_object().is_some_and(has_fields), ..Self::new(value) }
    }

    pub(crate) fn is_plain_object(&self) -> bool {
        self.value.borrow().as_ref().is_some_and(Datum::is_plain_object)
    }

    /// See [`Input::ReplacedName`].
    pub(crate) fn set_replaced(&self, name: &Text) {
        self.replaced.get_or_init(|| name.clone());
    }

    /// Drops the reference to a field that a term has read, if nothing needs the field later.
    pub(crate) fn release_field(&self, name: Text, value: &mut Datum, input: Input) {
        let is_unused = match (input, &*value) {
            (Input::LastOfField, Datum::Object(_))
            | (Input::LastOfField | Input::MergedField, Datum::Array(_) | Datum::String(_)) => {
                self.releases_fields
            }
            (Input::ReplacedField, Datum::Array(_) | Datum::String(_)) => self.replaced.get() == Some(&name),
            _ => false,
        };
        if is_unused && let Some(Datum::Object(object)) = &mut *self.value.borrow_mut() {
            object.release_field(name);
            if let (Input::MergedField | Input::ReplacedField, Datum::Array(array)) = (input, value) {
                array.track_literals();
            }
        }
    }

    /// Drops the reference to an item that a term has read for the last time.
    pub(crate) fn release_item(&self, index: usize) {
        if let Some(Datum::Array(items)) = &mut *self.value.borrow_mut()
            && items.is_unshared()
            && index < items.len()
        {
            items.replace(index, Datum::Null);
        }
    }

    pub(crate) fn read(&self, is_last_use: bool) -> Datum {
        let value = if is_last_use { self.value.take() } else { self.value.borrow().clone() };
        debug_assert!(value.is_some(), "a variable is read after its last use");
        value.unwrap_or(Datum::Null)
    }
}

#[derive(Clone, Copy)]
enum Variables<'a> {
    Shared(&'a [Datum]),
    Own(&'a [OwnVariable]),
    Captured(&'a Captures),
}

impl<'a> Variables<'a> {
    fn is_empty(self) -> bool {
        match self {
            Self::Shared(values) => values.is_empty(),
            Self::Own(values) => values.is_empty(),
            Self::Captured(values) => values.is_empty(),
        }
    }

    fn borrow(self, position: u16) -> Option<&'a Datum> {
        match self {
            Self::Shared(values) => Some(&values[usize::from(position)]),
            Self::Captured(values) => Some(&values[usize::from(position)]),
            Self::Own(_) => None,
        }
    }

    fn read(self, position: u16, is_last_use: bool) -> Datum {
        match self {
            Self::Shared(values) => values[usize::from(position)].clone(),
            Self::Captured(values) => values[usize::from(position)].clone(),
            Self::Own(values) => values[usize::from(position)].read(is_last_use),
        }
    }

    /// All values. Those that were taken are null.
    fn to_vec(self) -> Vec<Datum> {
        match self {
            Self::Shared(values) => values.to_vec(),
            Self::Captured(values) => values.to_vec(),
            Self::Own(values) => {
                values.iter().map(|own| own.value.borrow().clone().unwrap_or(Datum::Null)).collect()
            }
        }
    }
}

/// The variables of one call of a function.
#[derive(Clone, Copy)]
pub(crate) struct Frame<'a> {
    captures: Variables<'a>,
    parameters: Variables<'a>,
}

impl<'a> Frame<'a> {
    /// The frame outside of all functions.
    pub(crate) const EMPTY: Frame<'static> = Frame::new(&[], &[]);

    pub(crate) const fn new(captures: &'a [Datum], parameters: &'a [Datum]) -> Self {
        Self { captures: Variables::Shared(captures), parameters: Variables::Shared(parameters) }
    }

    /// The frame of one of many calls of a closure.
    pub(crate) fn of_closure(captures: &'a Captures, parameters: &'a [Datum]) -> Self {
        Self { captures: Variables::Captured(captures), parameters: Variables::Shared(parameters) }
    }

    /// The values that all calls of the closure share.
    pub(crate) fn kept(&self) -> Option<&'a KeptValues> {
        if let Variables::Captured(captures) = self.captures { Some(&captures.kept) } else { None }
    }

    /// The frame of a call that owns its arguments.
    pub(crate) fn with_own_parameters(captures: &'a Captures, parameters: &'a [OwnVariable]) -> Self {
        Self { captures: Variables::Captured(captures), parameters: Variables::Own(parameters) }
    }

    /// The frame of the only call of a function, which owns all variables.
    pub(crate) fn own(captures: &'a [OwnVariable], parameters: &'a [OwnVariable]) -> Self {
        Self { captures: Variables::Own(captures), parameters: Variables::Own(parameters) }
    }

    /// Whether this frame is outside of all functions.
    pub(crate) fn is_query(&self) -> bool {
        self.parameters.is_empty() && self.captures.is_empty()
    }

    /// The first argument, if the call owns it.
    pub(crate) fn accumulator(&self) -> Option<&'a OwnVariable> {
        if let Variables::Own(parameters) = self.parameters { parameters.first() } else { None }
    }

    /// Borrows the value of a variable. `None` if the call owns it.
    #[inline]
    pub(crate) fn borrow(&self, slot: Slot) -> Option<&'a Datum> {
        match slot {
            Slot::Parameter(position) => self.parameters.borrow(position),
            Slot::Capture(position) => self.captures.borrow(position),
        }
    }

    /// Returns the value of a variable. See [`is_last_use`](photondb_plan::Expression::is_last_use).
    #[inline]
    pub(crate) fn read(&self, slot: Slot, is_last_use: bool) -> Datum {
        match slot {
            Slot::Parameter(position) => self.parameters.read(position, is_last_use),
            Slot::Capture(position) => self.captures.read(position, is_last_use),
        }
    }

    /// The values of all variables, for expressions that are evaluated later: captures and parameters.
    pub(crate) fn to_vecs(self) -> (Vec<Datum>, Vec<Datum>) {
        (self.captures.to_vec(), self.parameters.to_vec())
    }
}

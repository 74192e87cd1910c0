//! What is the same in each call of a function: the values of constant terms, and functions without outside
//! variables. See [`Constancy`](photondb_plan::Constancy).

use std::sync::{Arc, OnceLock};

use photondb_datum::Datum;
use photondb_geometry::Shape;
use photondb_plan::KEPT_MAX;
use photondb_reql::TermId;

use crate::function::Function;
use crate::row_expression::{Compiled, Members};

type Place = OnceLock<Kept>;

/// Number of places after those of the plan. They store arguments that are variables or literals.
const REPEATED_MAX: u8 = 4;

/// What a run of a plan, or a closure, has evaluated. Errors are not stored, because their backtraces may differ.
#[derive(Default)]
pub(crate) struct KeptValues(OnceLock<Box<[Place]>>);

enum Kept {
    Value(Box<KeptValue>),
    /// Has a compiled form after some calls.
    Function(Arc<Function>),
}

/// The value of a constant term.
pub(crate) struct KeptValue {
    pub(crate) datum: Datum,
    /// The term to which errors about it refer.
    pub(crate) site: TermId,
    /// The shape of a geometry, if it has been converted.
    pub(crate) shape: OnceLock<Shape>,
    /// The elements of an array, if it is searched often.
    pub(crate) members: Compiled<Members>,
}

impl KeptValues {
    fn place(&self, place: u8) -> Option<&Place> {
        let places = self.0.get_or_init(|| (0..KEPT_MAX + REPEATED_MAX).map(|_| Place::new()).collect());
        places.get(usize::from(place))
    }

    /// The value at a position.
    #[inline]
    pub(crate) fn get(&self, place: u8) -> Option<&KeptValue> {
        match self.0.get()?.get(usize::from(place))?.get()? {
            Kept::Value(value) => Some(value),
            Kept::Function(_) => None,
        }
    }

    pub(crate) fn set(&self, place: u8, value: &Datum, site: TermId) {
        let value =
            || KeptValue { datum: value.clone(), site, shape: OnceLock::new(), members: Compiled::default() };
        if let Some(place) = self.place(place) {
            // Another thread may have stored the same value.
            place.get_or_init(|| Kept::Value(Box::new(value())));
        }
    }

    /// The entry for the first value that an argument has had. `None` if it is another one now.
    pub(crate) fn repeated(&self, value: &Datum, site: TermId) -> Option<&KeptValue> {
        let mut entries = (KEPT_MAX..KEPT_MAX + REPEATED_MAX).filter_map(|place| {
            self.set(place, value, site);
            self.get(place)
        });
        entries.find(|kept| kept.site == site).filter(|kept| kept.datum.is_clone_of(value))
    }

    /// The function at a position. `create` returns it if it is not stored yet.
    pub(crate) fn function(&self, place: u8, create: impl Fn() -> Arc<Function>) -> Arc<Function> {
        match self.place(place).map(|place| place.get_or_init(|| Kept::Function(create()))) {
            Some(Kept::Function(function)) => Arc::clone(function),
            _ => create(),
        }
    }
}

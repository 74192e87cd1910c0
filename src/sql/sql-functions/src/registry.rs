//! All functions, by name.

use std::sync::LazyLock;

use rustc_hash::FxHashMap;

use crate::function::Function;

static TABLES: &[&[Function]] = &[
    crate::datetime::arithmetic::FUNCTIONS,
    crate::datetime::construction::FUNCTIONS,
    crate::datetime::extraction::FUNCTIONS,
    crate::datetime::rounding::FUNCTIONS,
    crate::datetime::schedule::FUNCTIONS,
    crate::formatting::FUNCTIONS,
    crate::system::FUNCTIONS,
    crate::system::PRIVILEGE_FUNCTIONS,
    crate::system::ADVISORY_FUNCTIONS,
    crate::numbers::decimal::FUNCTIONS,
    crate::numbers::float::OPERATORS,
    crate::numbers::float::FUNCTIONS,
    crate::numbers::integer::FUNCTIONS,
    crate::numbers::trigonometry::FUNCTIONS,
    crate::numbers::vector::FUNCTIONS,
    crate::strings::binary::FUNCTIONS,
    crate::strings::quoting::FUNCTIONS,
    crate::strings::signatures::FUNCTIONS,
    crate::strings::slicing::FUNCTIONS,
    crate::strings::text::FUNCTIONS,
    crate::patterns::like::FUNCTIONS,
    crate::patterns::regexp::FUNCTIONS,
    crate::json::access::FUNCTIONS,
    crate::json::construction::FUNCTIONS,
    crate::json::containment::FUNCTIONS,
    crate::json::mixed::FUNCTIONS,
    crate::json::modification::FUNCTIONS,
    crate::json::path::FUNCTIONS,
    crate::strings::hashing::FUNCTIONS,
    crate::enums::FUNCTIONS,
    crate::aggregates::collection::FUNCTIONS,
    crate::aggregates::ordered::FUNCTIONS,
    crate::aggregates::reduction::EXTREMES,
    crate::aggregates::reduction::INTEGER_FUNCTIONS,
    crate::aggregates::reduction::FUNCTIONS,
    crate::aggregates::statistics::DISPERSIONS,
    crate::aggregates::statistics::FUNCTIONS,
    crate::arrays::FUNCTIONS,
    crate::general::FUNCTIONS,
    crate::window::FUNCTIONS,
    crate::search::headline::FUNCTIONS,
    crate::search::json::FUNCTIONS,
    crate::search::queries::FUNCTIONS,
    crate::search::ranking::FUNCTIONS,
    crate::search::vectors::FUNCTIONS,
];

static BY_NAME: LazyLock<FxHashMap<&str, Vec<&Function>>> = LazyLock::new(|| {
    let mut by_name = FxHashMap::<_, Vec<_>>::default();
    all_functions().for_each(|function| by_name.entry(function.name).or_default().push(function));
    by_name
});

/// Every overload of every function and operator, in a fixed order.
pub fn all_functions() -> impl Iterator<Item = &'static Function> {
    TABLES.iter().copied().flatten()
}

/// The functions or operators with this name.
pub fn overloads(name: &str) -> &'static [&'static Function] {
    BY_NAME.get(name).map_or(&[], Vec::as_slice)
}

//! Chooses among overloads by PostgreSQL's rules for type conversion.

use photondb_sql_value::{
    CastContext, Error, Kind, Result, SqlState, Type, Value, cast_context, common_type,
};

use crate::function::Function;
use crate::registry::overloads;
use crate::types::TypePattern;
use crate::unsupported;

const TEXT: Type = Type::new(Kind::Text);

/// The overload for some argument types.
#[derive(Clone, Debug, PartialEq)]
pub struct Resolution {
    /// The chosen overload.
    pub function: &'static Function,
    /// The type to which each argument must be cast. One that needs no cast keeps its modifier.
    pub arguments: Vec<Type>,
    /// The type of the result; `record` if there are several columns.
    pub result: Type,
    /// The named output columns of a set function.
    pub columns: Vec<(&'static str, Type)>,
}

/// Which kind of function fits a call best.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BestFit {
    /// A built-in one, or none at all.
    BuiltIn,
    /// A stored one.
    Stored,
    /// One of each, equally.
    Both,
}

/// A function that takes part in a choice.
trait Overload: Copy {
    /// The parameter for an argument.
    fn parameter(self, index: usize) -> TypePattern;

    fn accepts(self, types: &[Type]) -> bool;
}

impl Overload for &Function {
    fn parameter(self, index: usize) -> TypePattern {
        self.parameters[index.min(self.parameters.len() - 1)]
    }

    fn accepts(self, types: &[Type]) -> bool {
        takes(self, types.len()) && fits(self, types) && polymorphic_type(self, types).is_some()
    }
}

#[derive(Clone, Copy)]
enum Rival<'a> {
    BuiltIn(&'static Function),
    Stored(&'a [TypePattern]),
}

impl Overload for Rival<'_> {
    fn parameter(self, index: usize) -> TypePattern {
        match self {
            Self::BuiltIn(function) => function.parameter(index),
            Self::Stored(parameters) => parameters[index],
        }
    }

    fn accepts(self, types: &[Type]) -> bool {
        match self {
            Self::BuiltIn(function) => function.accepts(types),
            Self::Stored(_) => fits(self, types),
        }
    }
}

/// Lets the built-in functions of a name compete with stored ones that accept the arguments. Each of these is given by its
/// parameters for the arguments. `pg_catalog` comes first in every search path, so it wins if the types are the same.
pub fn best_fit(name: &str, types: &[Type], stored: &[Vec<TypePattern>]) -> BestFit {
    let built_in = overloads(name).iter().copied().filter(|function| function.accepts(types));
    let is_hidden = |parameters: &[TypePattern]| {
        let mut functions = built_in.clone();
        functions
            .any(|function| pairs(function, types).map(|(pattern, _)| pattern).eq(parameters.iter().copied()))
    };
    let stored = stored.iter().map(Vec::as_slice).filter(|parameters| !is_hidden(parameters));
    let rivals = built_in.clone().map(Rival::BuiltIn).chain(stored.map(Rival::Stored)).collect();

    let best = narrowed(rivals, types);
    match best.iter().filter(|rival| matches!(rival, Rival::Stored(_))).count() {
        0 => BestFit::BuiltIn,
        count if count == best.len() => BestFit::Stored,
        _ => BestFit::Both,
    }
}

/// Finds the function to call with arguments of these types.
pub fn resolve_function(name: &str, types: &[Type]) -> Result<Resolution> {
    let candidates = best_matches(name, types);
    if let [function] = candidates[..] {
        return instantiate(function, types);
    }
    unsupported::check(name, types)?;
    let names = type_names(types).join(", ");
    Err(with_cast_hint(match candidates.len() {
        0 if matches!(name, "greatest" | "least") => Error::new(
            SqlState::DATATYPE_MISMATCH,
            format!("{} types {names} cannot be matched", name.to_uppercase()),
        ),
        0 => Error::new(SqlState::UNDEFINED_FUNCTION, format!("function {name}({names}) does not exist")),
        _ => Error::new(SqlState::AMBIGUOUS_FUNCTION, format!("function {name}({names}) is not unique")),
    }))
}

/// Finds the prefix operator for one operand, or the infix operator for two.
pub fn resolve_operator(symbol: &str, types: &[Type]) -> Result<Resolution> {
    // An operand of unknown type is first assumed to have the type of the other one.
    let exact = match *types {
        [known, other] | [other, known] if is_unknown(other) => exact_match(symbol, &[known, known]),
        _ => None,
    };
    let candidates = exact.map_or_else(|| best_matches(symbol, types), |function| vec![function]);
    if let [function] = candidates[..] {
        return instantiate(function, types);
    }
    unsupported::check(symbol, types)?;
    let mut words = type_names(types);
    words.insert(types.len() / 2, symbol.to_owned());
    let usage = words.join(" ");
    Err(with_cast_hint(match candidates.len() {
        0 => Error::new(SqlState::UNDEFINED_FUNCTION, format!("operator does not exist: {usage}")),
        _ => Error::new(SqlState::AMBIGUOUS_FUNCTION, format!("operator is not unique: {usage}")),
    }))
}

fn with_cast_hint(error: Error) -> Error {
    error.with_hint("Check the name and the types of the arguments. An explicit cast may be needed.")
}

fn type_names(types: &[Type]) -> Vec<String> {
    types.iter().map(|ty| ty.without_modifier().to_string()).collect()
}

fn is_unknown(ty: Type) -> bool {
    ty.kind == Kind::Unknown && !ty.is_array
}

fn is_exact(pattern: TypePattern, ty: Type) -> bool {
    pattern == TypePattern::Exact(ty.without_modifier())
}

fn takes(function: &Function, count: usize) -> bool {
    let declared = function.parameters.len();
    count + function.optional_parameters >= declared && (count <= declared || function.is_variadic)
}

/// Each argument's parameter and type.
fn pairs(function: impl Overload, types: &[Type]) -> impl Iterator<Item = (TypePattern, Type)> {
    types.iter().enumerate().map(move |(index, ty)| (function.parameter(index), *ty))
}

fn exact_match(name: &str, types: &[Type]) -> Option<&'static Function> {
    overloads(name).iter().copied().find(|function| {
        takes(function, types.len()) && pairs(*function, types).all(|(pattern, ty)| is_exact(pattern, ty))
    })
}

/// The overloads that fit best. More than one means that the call is ambiguous.
fn best_matches(name: &str, types: &[Type]) -> Vec<&'static Function> {
    if let Some(function) = exact_match(name, types) {
        return vec![function];
    }
    narrowed(overloads(name).iter().copied().filter(|function| function.accepts(types)).collect(), types)
}

/// Those that fit best among some overloads that accept the arguments.
///
/// PostgreSQL finds `'[1]' <-> '[2]'` ambiguous. Here, literals are only taken for values of text search if nothing else fits.
fn narrowed<T: Overload>(candidates: Vec<T>, types: &[Type]) -> Vec<T> {
    let mut best = by_postgresql_rules(candidates, types);
    let guesses_search = |(pattern, ty)| {
        is_unknown(ty)
            && matches!(pattern, TypePattern::Exact(wanted) if matches!(wanted.kind, Kind::Tsvector | Kind::Tsquery))
    };
    let count = best.len();
    keep_if_any(&mut best, |function| !pairs(*function, types).any(guesses_search));
    if best.len() < count { by_postgresql_rules(best, types) } else { best }
}

fn by_postgresql_rules<T: Overload>(mut candidates: Vec<T>, types: &[Type]) -> Vec<T> {
    keep_most(&mut candidates, types, is_exact);
    keep_most(&mut candidates, types, |pattern, ty| {
        is_exact(pattern, ty) || (is_preferred(pattern) && same_category(pattern, TypePattern::Exact(ty)))
    });
    if candidates.len() > 1 {
        narrow_by_categories(&mut candidates, types);
    }
    let mut known = types.iter().filter(|ty| !is_unknown(**ty)).map(|ty| ty.without_modifier());
    if candidates.len() > 1
        && let Some(first) = known.next()
        && known.all(|ty| ty == first)
    {
        let assumed = vec![first; types.len()];
        keep_if_any(&mut candidates, |function| function.accepts(&assumed));
    }
    candidates
}

/// Keeps the candidates for which the most arguments pass the test.
fn keep_most<T: Overload>(candidates: &mut Vec<T>, types: &[Type], test: fn(TypePattern, Type) -> bool) {
    let score = |function: &T| pairs(*function, types).filter(|&(pattern, ty)| test(pattern, ty)).count();
    let best = candidates.iter().map(score).max();
    candidates.retain(|function| Some(score(function)) == best);
}

fn keep_if_any<T>(candidates: &mut Vec<T>, test: impl Fn(&T) -> bool) {
    if candidates.iter().any(&test) {
        candidates.retain(test);
    }
}

fn is_preferred(pattern: TypePattern) -> bool {
    matches!(pattern, TypePattern::Exact(ty) if !ty.is_array && ty.kind.is_preferred())
}

fn same_category(left: TypePattern, right: TypePattern) -> bool {
    match (left, right) {
        (TypePattern::Exact(left), TypePattern::Exact(right)) => left.category() == right.category(),
        (TypePattern::Exact(_), _) | (_, TypePattern::Exact(_)) => false,
        _ => true,
    }
}

/// Takes each unknown argument as a string if a candidate wants one, or else as the category that all want.
fn narrow_by_categories<T: Overload>(candidates: &mut Vec<T>, types: &[Type]) {
    let mut choices = Vec::new();
    for index in (0..types.len()).filter(|index| is_unknown(types[*index])) {
        let patterns = || candidates.iter().map(|function| function.parameter(index));
        let first = candidates[0].parameter(index);
        let category = match patterns().find(|pattern| same_category(*pattern, TypePattern::Exact(TEXT))) {
            Some(string) => string,
            None if patterns().all(|pattern| same_category(pattern, first)) => first,
            None => return,
        };
        let has_preferred =
            patterns().any(|pattern| is_preferred(pattern) && same_category(pattern, category));
        choices.push((index, category, has_preferred));
    }
    keep_if_any(candidates, |function| {
        choices.iter().all(|&(index, category, has_preferred)| {
            let pattern = function.parameter(index);
            same_category(pattern, category) && is_preferred(pattern) == has_preferred
        })
    });
}

fn is_coercible(from: Type, to: Type) -> bool {
    is_unknown(from) || from.without_modifier() == to || cast_context(from, to) == Some(CastContext::Implicit)
}

fn fits(function: impl Overload, types: &[Type]) -> bool {
    pairs(function, types).all(|(pattern, ty)| match pattern {
        TypePattern::Exact(wanted) => is_coercible(ty, wanted),
        TypePattern::NonArray => !ty.is_array,
        _ => true,
    })
}

/// The type of the elements, if the type is an array.
fn element_type(ty: Type) -> Option<Type> {
    Some(ty.element()).filter(|element| *element != ty)
}

/// The type for which the polymorphic parameters stand: unknown if no argument has one, `None` if they conflict.
fn polymorphic_type(function: &Function, types: &[Type]) -> Option<Type> {
    let mut elements = Vec::new();
    for (pattern, ty) in pairs(function, types).filter(|(_, ty)| !is_unknown(*ty)) {
        match pattern {
            TypePattern::Element | TypePattern::Compatible => elements.push(ty.without_modifier()),
            TypePattern::Array | TypePattern::CompatibleArray => {
                elements.push(element_type(ty)?.without_modifier())
            }
            _ => {}
        }
    }
    let has = |pattern| function.parameters.contains(&pattern);
    if has(TypePattern::Compatible) || has(TypePattern::CompatibleArray) {
        let common = if elements.is_empty() { TEXT } else { common_type(&elements)? };
        let is_nested = common.is_array && has(TypePattern::CompatibleArray);
        return (!is_nested && elements.iter().all(|ty| is_coercible(*ty, common))).then_some(common);
    }
    let first = elements.first().copied().unwrap_or(Type::new(Kind::Unknown));
    elements.iter().all(|ty| *ty == first).then_some(first)
}

/// Values of `character(n)` get their padding from the modifier, so a result that consists of them needs it too.
fn padding_modifier(function: &Function, types: &[Type]) -> i32 {
    let mut modifiers = pairs(function, types)
        .filter(|(pattern, _)| !matches!(pattern, TypePattern::Exact(ty) if ty.kind != Kind::Bpchar))
        .map(|(_, ty)| if ty.kind == Kind::Bpchar { ty.modifier } else { -1 });
    modifiers.next().filter(|first| modifiers.all(|modifier| modifier == *first)).unwrap_or(-1)
}

fn instantiate(function: &'static Function, types: &[Type]) -> Result<Resolution> {
    if function.name == "unnest" && function.is_variadic {
        return instantiate_unnest(function, types);
    }
    let element = polymorphic_type(function, types).filter(|ty| !is_unknown(*ty));
    let concrete = |pattern| match (pattern, element) {
        (TypePattern::Exact(ty), _) => Ok(ty),
        (TypePattern::Any | TypePattern::NonArray, _) => Ok(TEXT),
        (_, None) => Err(Error::new(
            SqlState::DATATYPE_MISMATCH,
            "could not determine polymorphic type because input has type unknown",
        )),
        (TypePattern::Element | TypePattern::Compatible, Some(element)) => Ok(element),
        (_, Some(array)) if array.is_array && function.name == "array_agg" && Value::can_nest(array.kind) => {
            Ok(array)
        }
        (_, Some(element)) if element.is_array => Err(Error::unsupported("an array of several dimensions")),
        (_, Some(element)) => Ok(element.array()),
    };
    let arguments = pairs(function, types).map(|(pattern, ty)| match pattern {
        TypePattern::Any | TypePattern::NonArray | TypePattern::Array if !is_unknown(ty) => Ok(ty),
        // A cast of `int2vector` would lose that its subscripts start at 0.
        TypePattern::CompatibleArray if function.result != pattern && element_type(ty) == element => Ok(ty),
        _ => concrete(pattern).map(|wanted| if wanted == ty.without_modifier() { ty } else { wanted }),
    });
    let columns = function.columns.iter().map(|&(name, pattern)| Ok((name, concrete(pattern)?)));
    let mut result = concrete(function.result)?;
    if result.kind == Kind::Bpchar {
        result.modifier = padding_modifier(function, types);
    }
    Ok(Resolution {
        function,
        arguments: arguments.collect::<Result<_>>()?,
        result,
        columns: columns.collect::<Result<_>>()?,
    })
}

/// `unnest` of several arrays has a column for each, which no signature can express.
fn instantiate_unnest(function: &'static Function, types: &[Type]) -> Result<Resolution> {
    let columns = types.iter().map(|ty| Ok((function.name, resolve_function(function.name, &[*ty])?.result)));
    Ok(Resolution {
        function,
        arguments: types.to_vec(),
        result: Kind::Record.into(),
        columns: columns.collect::<Result<_>>()?,
    })
}

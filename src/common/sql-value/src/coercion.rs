//! Which types can be converted to which, and where that happens without being asked for.

use crate::{Kind, Type};

/// The place of a conversion. Each one also allows the conversions of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CastContext {
    /// An operand or an argument.
    Implicit,
    /// A value that is stored in a column.
    Assignment,
    /// `CAST` or `::`.
    Explicit,
}

/// The first context that allows a conversion, or `None` if there is no such conversion.
pub fn cast_context(from: Type, to: Type) -> Option<CastContext> {
    match (from.is_array, to.is_array) {
        _ if from.is(Kind::Unknown) => Some(CastContext::Implicit),
        _ if from.kind == Kind::Enum && to.kind == Kind::Enum && from != to => None,
        (true, false) if to.kind == Kind::OidVector && from.kind.is_oid() => Some(CastContext::Explicit),
        (false, false) | (true, true) => scalar_context(from.kind, to.kind),
        (true, false) => (to.kind.is_string() || (to.kind == Kind::Vector && from.kind.is_number()))
            .then_some(CastContext::Assignment),
        (false, true) => match from.kind {
            Kind::Int2Vector | Kind::OidVector => cast_context(from.element(), to.element()),
            Kind::Vector if to.kind == Kind::Float4 => Some(CastContext::Implicit),
            other => other.is_string().then_some(CastContext::Explicit),
        },
    }
}

fn scalar_context(from: Kind, to: Kind) -> Option<CastContext> {
    use CastContext::{Assignment, Explicit, Implicit};
    use Kind::{
        Bool, Char, Date, Float4, Float8, Int2, Int4, Int8, Interval, Json, Jsonb, Name, Numeric, Oid,
        Regclass, Text, Time, Timestamp, Timestamptz, Varchar,
    };

    for widening in
        [&[Int2, Int4, Int8, Numeric, Float4, Float8][..], &[Date, Timestamp, Timestamptz], &[Time, Interval]]
    {
        let rank = |kind| widening.iter().position(|other| *other == kind);
        if let Some((from, to)) = rank(from).zip(rank(to)) {
            return Some(if from <= to { Implicit } else { Assignment });
        }
    }
    Some(match (from, to) {
        _ if from == to || from == Kind::Unknown => Implicit,
        (Name | Char, Text) | (Text | Varchar, Regclass) => Implicit,
        (Kind::Regproc, Kind::Regprocedure) | (Kind::Regprocedure, Kind::Regproc) => Implicit,
        (Int2 | Int4 | Int8 | Oid, _) if to.is_oid() => Implicit,
        (Int2 | Int4 | Int8 | Oid, Kind::Regconfig) | (Kind::Regconfig, Oid) => Implicit,
        (_, Oid) if from.is_oid() => Implicit,
        (_, Int4 | Int8) if from.is_oid() => Assignment,
        (Timestamp | Timestamptz, Time) | (Json, Jsonb) | (Jsonb, Json) => Assignment,
        (Int4, Bool | Char) | (Bool | Char, Int4) | (Jsonb, Bool) => Explicit,
        (Jsonb, _) if to.is_number() => Explicit,
        _ if from.is_string() && from != Name && to.is_string() => Implicit,
        _ if to.is_string() || (from.is_string() && to == Char) => Assignment,
        _ if from.is_string() => Explicit,
        _ => return None,
    })
}

/// The type of a `UNION`, `CASE` or `COALESCE` of these types. It has a modifier only if all have the same one.
pub fn common_type(types: &[Type]) -> Option<Type> {
    let converts = |from, to| cast_context(from, to) == Some(CastContext::Implicit);
    let mut known = types.iter().copied().filter(|candidate| !candidate.is(Kind::Unknown));
    let mut best = known.next().unwrap_or(Kind::Text.into());
    for next in known {
        if next.category() != best.category() {
            return None;
        }
        if (best.is_array || !best.kind.is_preferred()) && converts(best, next) && !converts(next, best) {
            best = next;
        }
    }
    if types.iter().all(|other| *other == best) {
        return Some(best);
    }
    types.iter().all(|other| converts(*other, best)).then_some(best.without_modifier())
}

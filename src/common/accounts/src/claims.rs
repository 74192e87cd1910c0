//! What may be among the claims that row rules see.

use serde_json::Value;

use crate::Object;
use crate::error::{Result, invalid};

/// The fields of `auth` that no claim replaces.
const RESERVED: [&str; 4] = ["uid", "provider", SECOND_FACTOR, SECOND_FACTOR_AT];
/// Whether the session is raised. It is missing if the account has no second factor.
pub const SECOND_FACTOR: &str = "second_factor";
/// When the session was raised.
pub const SECOND_FACTOR_AT: &str = "second_factor_at";
/// Marks objects that the database would not take as they are.
const PSEUDO_TYPE: &str = "$reql_type$";
/// Maximum size of an account's claims as JSON, in bytes.
const CLAIMS_BYTES_MAX: usize = 8192;
/// Maximum nesting of a claim's value.
const DEPTH_MAX: usize = 10;

/// Checks claims that are set for an account.
pub(crate) fn check(claims: &Object) -> Result<()> {
    for (name, value) in claims {
        check_name(name)?;
        if !is_plain(value) {
            return Err(invalid(format!(
                "The claim `{name}` must be plain JSON, without `{PSEUDO_TYPE}`, and at most {DEPTH_MAX} levels deep."
            )));
        }
    }
    if serde_json::to_vec(claims).is_ok_and(|text| text.len() <= CLAIMS_BYTES_MAX) {
        return Ok(());
    }
    Err(invalid(format!("The claims of an account have at most {CLAIMS_BYTES_MAX} bytes.")))
}

pub(crate) fn check_name(name: &str) -> Result<()> {
    if RESERVED.contains(&name) || name == PSEUDO_TYPE {
        return Err(invalid(format!("`{name}` cannot be the name of a claim.")));
    }
    Ok(())
}

/// Copies the named claims of a provider. Dots lead to nested fields, which stay nested where rules can reach them so.
pub(crate) fn select<'a>(claims: &Object, names: impl Iterator<Item = &'a str>) -> Object {
    let mut selected = Object::new();
    for name in names {
        let Some((path, value)) = find(claims, name).filter(|(_, value)| is_plain(value)) else { continue };
        let can_nest = path.len() <= DEPTH_MAX
            && path.first().is_some_and(|first| !RESERVED.contains(first))
            && path.iter().all(|field| !field.contains('.') && *field != PSEUDO_TYPE);
        if can_nest {
            insert(&mut selected, &path, value);
        } else {
            selected.insert(name.to_owned(), value.clone());
        }
    }
    selected
}

/// The fields that a name leads through, and its value. Fields may have dots themselves, and longer ones come first.
fn find<'a>(object: &'a Object, name: &'a str) -> Option<(Vec<&'a str>, &'a Value)> {
    if let Some(value) = object.get(name) {
        return Some((vec![name], value));
    }
    name.rmatch_indices('.').find_map(|(dot, _)| {
        let field = &name[..dot];
        let (mut path, value) = find(object.get(field)?.as_object()?, &name[dot + 1..])?;
        path.insert(0, field);
        Some((path, value))
    })
}

fn insert(object: &mut Object, path: &[&str], value: &Value) {
    let Some((&field, rest)) = path.split_first() else { return };
    if rest.is_empty() {
        object.insert(field.to_owned(), value.clone());
    } else if let Value::Object(inner) = object.entry(field).or_insert_with(|| Object::new().into()) {
        insert(inner, rest, value);
    }
}

pub(crate) fn is_plain(value: &Value) -> bool {
    is_plain_within(value, DEPTH_MAX)
}

fn is_plain_within(value: &Value, depth: usize) -> bool {
    let is_plain = |inner| depth > 0 && is_plain_within(inner, depth - 1);
    match value {
        Value::Array(items) => items.iter().all(is_plain),
        Value::Object(fields) => !fields.contains_key(PSEUDO_TYPE) && fields.values().all(is_plain),
        _ => true,
    }
}

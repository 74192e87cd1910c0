//! What is known about the documents that the filters of a feed keep. With it, a writer finds the feeds that a change can
//! concern without calling their functions.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_table::{DatumRange, NarrowOp};

/// Maximum number of conditions, and of fields in one. Writers check them, so they must be cheap. Leaving a condition out
/// is always correct.
const CONDITIONS_MAX: usize = 8;
/// Maximum number of ranges in a condition. Single values do not count.
const RANGES_MAX: usize = 64;
/// Larger values are not combined with those of other fields, in bytes.
const TUPLE_VALUE_BYTES_MAX: usize = 1024;

/// A place in a document.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DocumentField {
    /// The value at a path of field names.
    Value(Vec<Text>),
    /// The elements of the array in a field.
    Elements(Text),
}

/// A field has a value in a range.
#[derive(Clone, Debug)]
pub struct FieldBound {
    /// The field.
    pub field: DocumentField,
    /// The range.
    pub range: DatumRange,
}

/// Holds for a document if at least one of its bounds does.
pub type Condition = Vec<FieldBound>;

/// A field by whose values a change finds feeds.
pub trait RouteField: Send + Sync {
    /// Fields of a table with the same name have the same values.
    fn name(&self) -> &str;

    /// Visits the values of a document.
    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum));

    /// Whether a document can have several values.
    fn is_list(&self) -> bool {
        true
    }

    /// What a document has at a path if this field has a value. `None` if that is not known.
    fn implied_value(&self, _value: &Datum, _path: &[Text]) -> Option<Datum> {
        None
    }
}

/// The values of a field that lead to a feed.
#[derive(Clone)]
pub struct FieldRoute {
    /// The field.
    pub field: Arc<dyn RouteField>,
    /// Single values, in ascending order.
    pub values: Vec<Datum>,
    /// Further values.
    pub ranges: Vec<DatumRange>,
}

/// What all documents have in common that the filters of a feed keep.
pub struct FeedFilter {
    /// Each such document matches at least one route of every list.
    pub routes: Vec<Vec<FieldRoute>>,
    /// The indexes that contain all of them, if the feed would otherwise read its whole table.
    pub narrowing: Option<Box<NarrowOp>>,
}

impl FeedFilter {
    /// Prepares conditions that all hold. `None` if nothing useful is known.
    pub fn new(conditions: Vec<Condition>, narrowing: Option<NarrowOp>) -> Option<Arc<Self>> {
        let mut equalities = BTreeMap::new();
        let mut routes = Vec::new();
        for condition in
            intersect(conditions).into_iter().filter(|condition| condition.iter().all(is_decidable))
        {
            match as_equality(&condition) {
                Some((path, value)) => drop(equalities.insert(path.to_vec(), value.clone())),
                None => routes.extend(routes_of(condition)),
            }
        }

        // Together, equalities are at least as selective as the best of them, which is not known.
        if !equalities.is_empty() {
            let (paths, values): (Vec<_>, Vec<_>) = equalities.into_iter().take(CONDITIONS_MAX).unzip();
            let field = Arc::new(FieldTuple { name: format!("\0{paths:?}"), paths });
            routes.insert(0, vec![FieldRoute { field, values: vec![values.into()], ranges: Vec::new() }]);
        }
        routes.truncate(CONDITIONS_MAX);
        routes.shrink_to_fit();

        let is_useful = !routes.is_empty() || narrowing.is_some();
        is_useful.then(|| Arc::new(Self { routes, narrowing: narrowing.map(Box::new) }))
    }

    /// The value that all kept documents have at a path, if the filters ask for a single one.
    pub fn required_value(&self, path: &[Text]) -> Option<Datum> {
        // The equalities come first.
        let [route] = self.routes.first()?.as_slice() else { return None };
        let [value] = route.values.as_slice() else { return None };
        route.field.implied_value(value, path)
    }

    /// False only if the filters drop a document.
    pub fn may_keep(&self, document: &Datum) -> bool {
        self.routes.iter().all(|routes| routes.iter().any(|route| route.may_match(document)))
    }
}

impl FieldRoute {
    fn may_match(&self, document: &Datum) -> bool {
        // A writer must not search a long list once for each feed.
        if self.field.is_list() {
            return true;
        }

        let mut is_found = false;
        self.field.visit_values(document, &mut |value| {
            is_found = self.values.binary_search(value).is_ok()
                || self.ranges.iter().any(|range| range.contains(value));
        });
        is_found
    }
}

/// Combines the conditions on the same value, such as a lower and an upper bound.
fn intersect(conditions: Vec<Condition>) -> Vec<Condition> {
    let mut combined: Vec<Condition> = Vec::new();
    for condition in conditions.into_iter().take(RANGES_MAX) {
        let path = only_path(&condition);
        let can_combine = |known: &&mut Condition| {
            path.is_some()
                && only_path(known) == path
                && known.len().saturating_mul(condition.len()) <= RANGES_MAX
        };
        let Some(known) = combined.iter_mut().find(can_combine) else {
            combined.push(condition);
            continue;
        };

        for FieldBound { field, range } in std::mem::take(known) {
            let ranges = condition.iter().map(|other| range.intersection(&other.range));
            known.extend(ranges.map(|range| FieldBound { field: field.clone(), range }));
        }
    }
    combined
}

/// The path of the value that all bounds of a condition are about.
fn only_path(condition: &[FieldBound]) -> Option<&[Text]> {
    let field = &condition.first()?.field;
    match field {
        DocumentField::Value(path) if condition.iter().all(|bound| bound.field == *field) => Some(path),
        _ => None,
    }
}

fn as_equality(condition: &[FieldBound]) -> Option<(&[Text], &Datum)> {
    let [FieldBound { field: DocumentField::Value(path), range }] = condition else { return None };

    // Equal values can be packed in different sizes, so this leaves a margin.
    let value = range.as_point().filter(|value| value.packed_bytes() <= TUPLE_VALUE_BYTES_MAX / 8)?;
    Some((path, value))
}

/// Whether a bound is false for documents in which its path does not lead through objects. In ReQL, the field of an
/// array is an array, and arrays sort before all other values, of which `false` is the first.
fn is_decidable(bound: &FieldBound) -> bool {
    let is_nested = matches!(&bound.field, DocumentField::Value(path) if path.len() > 1);
    match &bound.range.left {
        Bound::Included(lowest) | Bound::Excluded(lowest) => !is_nested || *lowest >= Datum::Bool(false),
        Bound::Unbounded => !is_nested,
    }
}

/// One route for each field of a condition. `None` if checking them would take too long.
fn routes_of(condition: Condition) -> Option<Vec<FieldRoute>> {
    let mut routes = BTreeMap::new();
    for FieldBound { field, range } in condition {
        let route = routes.entry(field).or_insert_with_key(|field| {
            // The zero distinguishes it from the fields of rules.
            let field = Arc::new(NamedField { name: format!("\0{field:?}"), field: field.clone() });
            FieldRoute { field, values: Vec::new(), ranges: Vec::new() }
        });
        match range.as_point() {
            Some(value) => route.values.push(value.clone()),
            None => route.ranges.push(range),
        }
    }

    let mut routes: Vec<FieldRoute> = routes.into_values().collect();
    routes.iter_mut().for_each(|route| route.values.sort());
    let ranges: usize = routes.iter().map(|route| route.ranges.len()).sum();
    (routes.len() <= CONDITIONS_MAX && ranges <= RANGES_MAX).then_some(routes)
}

fn value_at(document: &Datum, path: &[Text]) -> Option<Datum> {
    let (first, rest) = path.split_first()?;
    rest.iter().try_fold(document.get(first)?, |parent, name| parent.get(name))
}

struct NamedField {
    name: String,
    field: DocumentField,
}

impl RouteField for NamedField {
    fn name(&self) -> &str {
        &self.name
    }

    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum)) {
        match &self.field {
            DocumentField::Value(path) => value_at(document, path).iter().for_each(visit),
            DocumentField::Elements(name) => {
                if let Some(Datum::Array(elements)) = document.get(name) {
                    elements.iter().for_each(|element| visit(&element));
                }
            }
        }
    }

    fn is_list(&self) -> bool {
        matches!(self.field, DocumentField::Elements(_))
    }
}

/// Several fields, whose small values form one array.
struct FieldTuple {
    name: String,
    paths: Vec<Vec<Text>>,
}

impl RouteField for FieldTuple {
    fn name(&self) -> &str {
        &self.name
    }

    fn visit_values(&self, document: &Datum, visit: &mut dyn FnMut(&Datum)) {
        let is_small = |value: &Datum| value.packed_bytes() <= TUPLE_VALUE_BYTES_MAX;
        let values: Option<Vec<Datum>> =
            self.paths.iter().map(|path| value_at(document, path).filter(is_small)).collect();
        if let Some(values) = values {
            visit(&values.into());
        }
    }

    fn is_list(&self) -> bool {
        false
    }

    fn implied_value(&self, value: &Datum, path: &[Text]) -> Option<Datum> {
        value.as_array()?.get(self.paths.iter().position(|known| known == path)?)
    }
}

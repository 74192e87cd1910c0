//! Finding the items of a path in a document.

use photondb_sql_value::{Environment, Error, Json, Numeric, Result, SqlState};

use super::syntax::{Node, Path, Step, Test};
use crate::json::as_elements;
use crate::limits::check_size;

type Visitor<'a> = &'a mut dyn FnMut(&Json) -> Result<()>;

/// What the parts of a path refer to.
#[derive(Clone, Copy)]
pub(super) struct Evaluation<'a> {
    is_strict: bool,
    /// Whether a missing field or element is an error.
    checks_structure: bool,
    root: &'a Json,
    current: &'a Json,
    last: i64,
    variables: Option<&'a Json>,
    environment: &'a dyn Environment,
}

/// Whether a filter takes an error for an unknown result.
pub(super) fn is_about_data(error: &Error) -> bool {
    error.state().code().starts_with("22")
}

/// `None` after an error about the data.
fn known<T>(result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if is_about_data(&error) => Ok(None),
        other => other.map(Some),
    }
}

impl<'a> Evaluation<'a> {
    pub fn new(
        path: &Path,
        root: &'a Json,
        variables: Option<&'a Json>,
        environment: &'a dyn Environment,
    ) -> Self {
        let is_strict = path.is_strict;
        Self { is_strict, checks_structure: is_strict, root, current: root, last: 0, variables, environment }
    }

    /// Adds the items of a part to a list, up to the first error.
    pub fn collect(self, node: &Node, items: &mut Vec<Json>) -> Result<()> {
        self.visit(node, &mut |item| {
            items.push(item.clone());
            check_size(size_of_val(&items[..]))
        })
    }

    /// The items of an operand. A lax path takes those of an array in its place.
    fn operand(self, node: &Node) -> Result<Vec<Json>> {
        let mut items = Vec::new();
        self.visit(node, &mut |item| {
            items.extend_from_slice(self.unwrapped(item));
            check_size(size_of_val(&items[..]))
        })?;
        Ok(items)
    }

    fn unwrapped(self, item: &Json) -> &[Json] {
        if self.is_strict { std::slice::from_ref(item) } else { as_elements(item) }
    }

    fn number(self, node: &Node, state: SqlState, role: &str) -> Result<Numeric> {
        match &self.operand(node)?[..] {
            [Json::Number(number)] => Ok(number.clone()),
            _ => Err(Error::new(state, format!("{role} is not a single numeric value"))),
        }
    }

    fn visit(self, node: &Node, visit: Visitor<'_>) -> Result<()> {
        match node {
            Node::Literal(value) => visit(value),
            Node::Root => visit(self.root),
            Node::Current => visit(self.current),
            Node::Last => visit(&Json::Number(self.last.into())),
            Node::Variable(name) => visit(self.variables.and_then(|all| all.get(name)).ok_or_else(|| {
                Error::new(SqlState::UNDEFINED_OBJECT, format!("could not find jsonpath variable \"{name}\""))
            })?),
            Node::Access(start, steps) => self.visit(start, &mut |item| self.follow(item, steps, visit)),
            Node::Sign(operand, is_minus) => self.operand(operand)?.iter().try_for_each(|item| match item {
                Json::Number(number) if *is_minus => visit(&Json::Number(number.negate())),
                Json::Number(_) => visit(item),
                _ => Err(Error::new(
                    SqlState::SQL_JSON_NUMBER_NOT_FOUND,
                    "a sign in a jsonpath needs a number",
                )),
            }),
            Node::Arithmetic(left, operator, right) => {
                let operand = |node| {
                    self.number(node, SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, "an operand in a jsonpath")
                };
                let compute = match operator {
                    '+' => Numeric::add,
                    '-' => Numeric::sub,
                    '*' => Numeric::mul,
                    '/' => Numeric::div,
                    _ => Numeric::rem,
                };
                visit(&Json::Number(compute(&operand(left)?, &operand(right)?)?))
            }
            Node::Test(test) => visit(&self.test(test)?.map_or(Json::Null, Json::Bool)),
        }
    }

    fn misfit(self, state: SqlState, message: &str) -> Result<()> {
        if self.checks_structure { Err(Error::new(state, message)) } else { Ok(()) }
    }

    fn follow(self, item: &Json, steps: &[Step], visit: Visitor<'_>) -> Result<()> {
        self.environment.check_cancelled()?;
        let Some((step, rest)) = steps.split_first() else { return visit(item) };
        let mut next = |item: &Json| self.follow(item, rest, visit);
        let is_array = matches!(item, Json::Array(_));
        match step {
            Step::Descendants(first, last) => {
                Self { checks_structure: false, ..self }.descend(item, 0, [*first, *last], rest, visit)
            }
            Step::Method("type") => next(&Json::String(item.type_name().into())),
            Step::AllElements | Step::Elements(_) | Step::Method("size") if self.is_strict && !is_array => {
                self.misfit(
                    SqlState::SQL_JSON_ARRAY_NOT_FOUND,
                    "this part of a jsonpath can only be applied to an array",
                )
            }
            Step::Method("size") => next(&Json::Number((as_elements(item).len() as i64).into())),
            Step::AllElements => as_elements(item).iter().try_for_each(next),
            Step::Elements(ranges) => ranges.iter().try_for_each(|(first, last)| {
                self.range(as_elements(item), first, last.as_ref().unwrap_or(first))?
                    .iter()
                    .try_for_each(&mut next)
            }),
            _ => self.unwrapped(item).iter().try_for_each(|item| match (step, item) {
                (Step::Filter(test), _) => match (Evaluation { current: item, ..self }).test(test)? {
                    Some(true) => next(item),
                    _ => Ok(()),
                },
                (Step::Method(method), _) => next(&Json::Number(call(method, item)?)),
                (Step::Field(name), _) => item.get(name).map_or_else(
                    || {
                        self.misfit(
                            SqlState::SQL_JSON_MEMBER_NOT_FOUND,
                            &format!("JSON object does not contain key \"{name}\""),
                        )
                    },
                    &mut next,
                ),
                (_, Json::Object(fields)) => fields.iter().try_for_each(|(_, value)| next(value)),
                _ => self.misfit(SqlState::SQL_JSON_OBJECT_NOT_FOUND, ".* can only be applied to an object"),
            }),
        }
    }

    fn range<'e>(self, elements: &'e [Json], first: &Node, last: &Node) -> Result<&'e [Json]> {
        let state = SqlState::INVALID_SQL_JSON_SUBSCRIPT;
        let end = elements.len() as i64 - 1;
        let position = |node| {
            let number = Self { last: end, ..self }.number(node, state, "jsonpath array subscript")?;
            number
                .truncate(0)
                .to_i64()
                .ok_or_else(|| Error::new(state, "jsonpath array subscript is out of range"))
        };
        let (first, last) = (position(first)?, position(last)?);
        if first < 0 || first > last || last > end {
            self.misfit(state, "jsonpath array subscript is out of bounds")?;
        }
        Ok(elements.get(first.max(0) as usize..(last.min(end) + 1).max(0) as usize).unwrap_or_default())
    }

    /// Follows the steps from an item and from everything in it. The level `last` alone stands for scalars.
    fn descend(
        self,
        item: &Json,
        level: usize,
        [first, last]: [usize; 2],
        steps: &[Step],
        visit: Visitor<'_>,
    ) -> Result<()> {
        let is_leaf = level > 0 && !matches!(item, Json::Array(_) | Json::Object(_));
        if level >= first || first == usize::MAX && is_leaf {
            self.follow(item, steps, visit)?;
        }
        let mut deeper = |item| self.descend(item, level + 1, [first, last], steps, visit);
        match item {
            Json::Array(elements) if level < last => elements.iter().try_for_each(deeper),
            Json::Object(fields) if level < last => fields.iter().try_for_each(|(_, value)| deeper(value)),
            _ => Ok(()),
        }
    }

    fn test(self, test: &Test) -> Result<Option<bool>> {
        match test {
            Test::Compare(left, orders, right) => self.any_pair(left, right, |left, right| {
                Ok(match (left, right) {
                    (Json::Array(_) | Json::Object(_), other) | (other, Json::Array(_) | Json::Object(_))
                        if !matches!(other, Json::Null) =>
                    {
                        None
                    }
                    _ if left.type_name() == right.type_name() => Some(orders.contains(&left.compare(right))),
                    // Null only differs from other values.
                    (Json::Null, _) | (_, Json::Null) => {
                        Some(orders.len() == 2 && orders.iter().all(|order| order.is_ne()))
                    }
                    _ => None,
                })
            }),
            Test::StartsWith(left, right) => self.any_pair(left, right, |left, right| match (left, right) {
                (Json::String(text), Json::String(start)) => Ok(Some(text.starts_with(&**start))),
                _ => Ok(None),
            }),
            Test::LikeRegex(node, pattern, flags) => {
                self.any_pair(node, &Node::Literal(Json::Null), |item, _| match item {
                    Json::String(text) => crate::patterns::matches_with_flags(text, pattern, flags).map(Some),
                    _ => Ok(None),
                })
            }
            Test::Exists(node) => {
                let mut is_found = false;
                let result = known(self.visit(node, &mut |_| {
                    is_found = true;
                    Ok(())
                }))?;
                Ok(Some(is_found).filter(|_| result.is_some() || is_found && !self.is_strict))
            }
            Test::Connected(tests, decisive) => {
                let mut result = Some(!decisive);
                for test in tests {
                    match self.test(test)? {
                        Some(value) if value == *decisive => return Ok(Some(value)),
                        value => result = result.and(value),
                    }
                }
                Ok(result)
            }
            Test::Not(test) => Ok(self.test(test)?.map(|value| !value)),
            Test::IsUnknown(test) => Ok(Some(self.test(test)?.is_none())),
        }
    }

    /// Whether a test holds for any two items. In a strict path, one unknown result decides.
    fn any_pair(
        self,
        left: &Node,
        right: &Node,
        test: impl Fn(&Json, &Json) -> Result<Option<bool>>,
    ) -> Result<Option<bool>> {
        let Some((left, right)) = known(self.operand(left))?.zip(known(self.operand(right))?) else {
            return Ok(None);
        };
        let (mut is_found, mut is_unknown) = (false, false);
        for left in &left {
            self.environment.check_cancelled()?;
            for right in &right {
                let result = test(left, right)?;
                is_found |= result == Some(true);
                is_unknown |= result.is_none();
            }
        }
        Ok(Some(is_found).filter(|_| !is_unknown || is_found && !self.is_strict))
    }
}

/// Applies a method for numbers.
fn call(method: &str, item: &Json) -> Result<Numeric> {
    let failure = || {
        Error::new(
            SqlState::NON_NUMERIC_SQL_JSON_ITEM,
            format!("jsonpath item method .{method}() needs a numeric value"),
        )
    };
    match (method, item) {
        ("abs", Json::Number(number)) => Ok(number.abs()),
        ("floor", Json::Number(number)) => Ok(number.floor()),
        ("ceiling", Json::Number(number)) => Ok(number.ceil()),
        ("double", Json::Number(number)) if number.to_f64().is_finite() => Ok(number.clone()),
        ("double", Json::String(text)) => {
            let number = text.trim().parse::<f64>().ok().filter(|number| number.is_finite());
            Numeric::from_f64(number.ok_or_else(failure)?)
        }
        _ => Err(failure()),
    }
}

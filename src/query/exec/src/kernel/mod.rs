//! Functions that are applied to whole columns of rows.
//!
//! The rule of [`row_expression`](crate::row_expression) holds here, too: a kernel answers only where it is sure. For
//! other rows its result is [`Tag::Unknown`], and their documents are processed in the usual way, so errors always come
//! from the evaluator. [`Tag::Missing`] stands for the error that `default` handles. A function returns `None` if it
//! supports no row at all.

mod arithmetic;
mod comparison;
mod condition;

use std::cell::RefCell;
use std::rc::Rc;

use photondb_datum::column::{Column, ColumnBuilder, Tag};
use photondb_datum::{DatumRef, Text};
use photondb_table::FieldPath;
use smallvec::SmallVec;

use crate::row_expression::RowExpression;

pub(crate) use comparison::{compare_row, tag_and_payload};

/// Maximum number of columns for one scan. Conditions on further fields need the documents.
const FIELDS_MAX: usize = 16;
/// Fields that are nested more deeply are not cached.
const PATH_NAMES_MAX: usize = 8;
/// Fields with longer names are not cached.
const NAME_BYTES_MAX: usize = 128;

/// For each row: [`Tag::True`], [`Tag::False`], [`Tag::Missing`] or [`Tag::Unknown`].
pub(crate) type Truths = Vec<Tag>;

/// A value for each row.
#[derive(Clone)]
pub(crate) enum Operand<'a> {
    /// The part of the document to which some names lead.
    Path(SmallVec<[&'a Text; 2]>),
    Constant(DatumRef<'a>),
    Column(Rc<Column<'a>>),
}

impl<'a> Operand<'a> {
    pub(crate) fn document() -> Self {
        Self::Path(SmallVec::new())
    }

    pub(crate) fn field(&self, name: &'a Text) -> Option<Self> {
        match self {
            Self::Path(names) if names.len() < PATH_NAMES_MAX && name.len() <= NAME_BYTES_MAX => {
                Some(Self::Path(names.iter().copied().chain([name]).collect()))
            }
            _ => None,
        }
    }
}

/// Evaluates expressions for a batch of rows.
pub(crate) struct Kernel<'a> {
    rows: usize,
    input: Input<'a>,
}

enum Input<'a> {
    Columns(&'a [FieldPath], &'a [Column<'a>]),
    /// There are no rows. The fields that are asked for are collected.
    Probe(&'a RefCell<Vec<FieldPath>>),
}

impl<'a> Kernel<'a> {
    pub(crate) fn new(fields: &'a [FieldPath], columns: &'a [Column<'a>], rows: usize) -> Self {
        Self { rows, input: Input::Columns(fields, columns) }
    }

    /// A kernel without rows, which adds the fields that expressions need to a list.
    pub(crate) fn probe(fields: &'a RefCell<Vec<FieldPath>>) -> Self {
        Self { rows: 0, input: Input::Probe(fields) }
    }

    /// The values of an operand. `None` for whole documents.
    pub(crate) fn column(&self, operand: &Operand<'a>) -> Option<Rc<Column<'a>>> {
        let names = match operand {
            Operand::Column(column) => return Some(Rc::clone(column)),
            Operand::Constant(value) => return Some(Rc::new(Column::repeated(*value, self.rows))),
            Operand::Path(names) => Some(names).filter(|names| !names.is_empty())?,
        };
        let is_wanted = |path: &FieldPath| path.iter().eq(names.iter().copied());
        Some(Rc::new(match self.input {
            Input::Columns(fields, columns) => {
                columns[fields.iter().position(is_wanted)?].slice(0..self.rows)
            }
            Input::Probe(fields) => {
                let mut fields = fields.borrow_mut();
                if !fields.iter().any(is_wanted) {
                    (fields.len() < FIELDS_MAX)
                        .then(|| fields.push(names.iter().copied().cloned().collect()))?;
                }
                Column::new(Vec::new(), Vec::new())
            }
        }))
    }

    /// The value of an expression whose parameter is `row`.
    pub(crate) fn operand(&self, expression: &'a RowExpression, row: &Operand<'a>) -> Option<Operand<'a>> {
        use RowExpression as E;
        let column = match expression {
            E::Constant(value) => return Some(Operand::Constant(value.view())),
            E::Parameter(0) => return Some(row.clone()),
            E::Field(object, name) => return self.operand(object, row)?.field(name.name()),
            E::Arithmetic(operator, operands) if operands.len() > 1 => {
                let first = self.values(&operands[0], row)?;
                operands[1..].iter().try_fold(first, |left, right| {
                    Some(Rc::new(arithmetic::calculate(*operator, &left, &*self.values(right, row)?)))
                })?
            }
            E::Rounded(round, number) => {
                Rc::new(arithmetic::convert(&*self.values(number, row)?, Tag::Number, round))
            }
            E::EpochTime(time) => {
                Rc::new(arithmetic::convert(&*self.values(time, row)?, Tag::Time, |seconds| seconds))
            }
            E::NoString(value) => {
                let has_none = |column: &Rc<Column<'a>>| {
                    !column.tags().iter().any(|tag| matches!(tag, Tag::String | Tag::Other))
                };
                self.values(value, row).filter(has_none)?
            }
            E::Default(value, fallback) => {
                let value = self.values(value, row)?;
                let exists =
                    value.tags().iter().map(|tag| Tag::from(!matches!(tag, Tag::Null | Tag::Missing)));
                choose(&exists.collect::<Truths>(), value, self.values(fallback, row)?)
            }
            E::Branch(parts) => {
                let (pairs, [otherwise]) = parts.as_chunks() else { return None };
                pairs.iter().try_rfold(self.values(otherwise, row)?, |otherwise, [test, value]| {
                    Some(choose(&self.truths(test, row)?, self.values(value, row)?, otherwise))
                })?
            }
            _ if condition::is_boolean(expression) => {
                Rc::new(Column::new(self.truths(expression, row)?, vec![0.0; self.rows]))
            }
            _ => return None,
        };
        Some(Operand::Column(column))
    }

    /// The value of an expression as a column.
    pub(crate) fn values(&self, expression: &'a RowExpression, row: &Operand<'a>) -> Option<Rc<Column<'a>>> {
        self.column(&self.operand(expression, row)?)
    }
}

/// Collects the keys of an order or a group, unless they are so many that their memory matters.
pub(crate) fn key_columns<'a>(
    keys: impl ExactSizeIterator<Item = Option<Rc<Column<'a>>>>,
) -> Option<Vec<Rc<Column<'a>>>> {
    if keys.len() > FIELDS_MAX { None } else { keys.collect() }
}

/// Takes each row from one of two columns.
fn choose<'a>(tests: &[Tag], if_true: Rc<Column<'a>>, if_false: Rc<Column<'a>>) -> Rc<Column<'a>> {
    if count(tests, Tag::True) == tests.len() {
        return if_true;
    }
    let mut builder = ColumnBuilder::new(tests.len());
    for (row, test) in tests.iter().enumerate() {
        match test {
            Tag::True => builder.push_row(&if_true, row),
            Tag::False => builder.push_row(&if_false, row),
            failure => builder.push_tag(*failure),
        }
    }
    Rc::new(builder.finish())
}

/// The result of an operation that does not support the tag of its operand.
#[inline]
fn failure(tag: Tag) -> Tag {
    if tag == Tag::Missing { Tag::Missing } else { Tag::Unknown }
}

/// Number of rows with a tag.
pub(crate) fn count(tags: &[Tag], wanted: Tag) -> usize {
    // Sums of bytes fill the vector registers.
    let of_block = |block: &[Tag]| block.iter().map(|tag| u8::from(*tag == wanted)).sum::<u8>();
    tags.chunks(128).map(|block| usize::from(of_block(block))).sum()
}

/// The first row from `start` on whose tag satisfies a condition.
#[inline]
pub(crate) fn find(tags: &[Tag], start: usize, is_wanted: impl Fn(Tag) -> bool) -> Option<usize> {
    const BLOCK: usize = 32;
    let has_none = |block: &&[Tag; BLOCK]| !block.iter().fold(false, |any, tag| any | is_wanted(*tag));
    let start = start + BLOCK * tags[start..].as_chunks().0.iter().take_while(has_none).count();
    tags[start..].iter().position(|tag| is_wanted(*tag)).map(|row| start + row)
}

/// Where a truth is `open`, replaces it by the verdict on the tag of the same row.
#[inline]
pub(crate) fn refine(truths: &mut [Tag], open: Tag, tags: &[Tag], verdict: impl Fn(Tag) -> Tag) {
    for (truth, tag) in truths.iter_mut().zip(tags) {
        let verdict = verdict(*tag);
        *truth = if *truth == open { verdict } else { *truth };
    }
}

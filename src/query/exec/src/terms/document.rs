//! Terms that are applied to an object, or to each object in a sequence.

use std::sync::Arc;

use photondb_datum::packed::Writer;
use photondb_datum::{Datum, DatumRef, Object, PseudoType, merge_into};
use photondb_plan::{Determinism, Input, Operation};
use photondb_reql::{TermId, TermType};

use crate::deferred::Deferred;
use crate::encoding::{Decoded, Decoder, Encode, Encoder, part, unknown};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::{Function, NativeFunction};
use crate::kernel::{Kernel, Operand, Truths};
use crate::path::Path;
use crate::planner::{Formula, Projection, Reshaping};
use crate::row_expression::{Answer, Fallback, plain_object};
use crate::sequence::{FilterDefault, RowTransform, Sequence, Stage};
use crate::terms::object::{Subject, answer_nested, element, plain, subject};
use crate::value::{Kind, Value};

pub(crate) use super::object::literal;

/// The paths in the arguments.
fn paths(call: &Invocation<'_>) -> Result<Path> {
    Path::of_arguments(&call.data_from(1)?)
}

pub(crate) fn pluck(call: &Invocation<'_>) -> Result<Value> {
    match subject(call.value(0)?, "pluck", None)? {
        Subject::Object(row) => call.answer(paths(call)?.project(plain(&row, "pluck", None)?)),
        Subject::Rows(rows) => call.answer_sequence(pluck_rows(call, rows)),
    }
}

/// Appends the paths in the arguments of a term.
fn encode_paths(paths: &Result<Path>, out: &mut Encoder<'_>) -> Option<()> {
    out.result(paths, |out, paths| {
        out.datum(&paths.to_datum());
        Some(())
    })
}

fn decode_paths(input: &mut Decoder<'_>) -> Decoded<Result<Path>> {
    let argument = input.result(Decoder::datum)?;
    Ok(argument.and_then(|argument| Path::of_arguments(&[argument])))
}

/// `pluck` or `without` for each row. Invalid paths are an error only if there is a row.
pub(crate) struct Reduction {
    paths: Result<Path>,
    /// Whether the fields are kept instead of removed.
    keep: bool,
    site: TermId,
}

impl Reduction {
    fn stage(call: &Invocation<'_>, keep: bool) -> Stage {
        Stage::Apply(Arc::new(Self { paths: paths(call), keep, site: call.site }))
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        Ok(Self { paths: decode_paths(input)?, keep: input.flag()?, site: input.site()? })
    }

    fn reduced(&self, row: &Datum) -> Result<Datum> {
        let object = element(row, if self.keep { "pluck" } else { "without" }, None)?;
        let paths = self.paths.as_ref().map_err(EvalError::clone)?;
        Ok(if self.keep { paths.project(object) } else { paths.unproject(object.clone()) })
    }
}

impl RowTransform for Reduction {
    fn apply(&self, _: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        self.reduced(row).map(Some).map_err(|error| error.at(self.site))
    }

    fn keeps(&self, field: &str) -> bool {
        let paths = self.paths.as_ref();
        if self.keep {
            paths.is_ok_and(|paths| paths.has_whole(field))
        } else {
            paths.is_ok_and(|paths| !paths.mentions(field))
        }
    }

    fn reshaping(&self) -> Reshaping<'_> {
        match &self.paths {
            Ok(paths) if self.keep => Reshaping::Project(Projection::Pluck(paths.clone())),
            Ok(paths) => Reshaping::Project(Projection::Without(paths.clone())),
            Err(_) => Reshaping::Other,
        }
    }

    fn write(&self, row: DatumRef<'_>, out: &mut Writer) -> std::result::Result<(), Fallback> {
        let object = plain_object(row)?;
        let paths = self.paths.as_ref().map_err(|_| Fallback::Unsure)?;
        if self.keep {
            paths.write_projection(object, out);
            return Ok(());
        }
        paths.write_rest(object, out)
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::REDUCTION);
        encode_paths(&self.paths, out)?;
        out.flag(self.keep);
        out.site(self.site)
    }
}

fn pluck_rows(call: &Invocation<'_>, rows: Sequence) -> Sequence {
    rows.with(Reduction::stage(call, true))
}

pub(crate) fn without(call: &Invocation<'_>) -> Result<Value> {
    match subject(call.value(0)?, "without", None)? {
        Subject::Object(row) => call.answer(paths(call)?.unproject(plain(&row, "without", None)?.clone())),
        Subject::Rows(rows) => call.answer_sequence(rows.with(Reduction::stage(call, false))),
    }
}

/// `hasFields` as the predicate for each row.
pub(crate) struct HasFields(Result<Path>);

impl NativeFunction for HasFields {
    fn call(&self, _: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        let row = arguments.first().unwrap_or(&Datum::Null);
        let object = element(row, "has_fields", None)?;
        Ok(Datum::Bool(self.0.as_ref().map_err(EvalError::clone)?.is_in(object.view())))
    }

    fn answer<'a>(&'a self, rows: &[DatumRef<'a>]) -> Answer<'a> {
        let object = plain_object(*rows.first().ok_or(Fallback::Unsure)?)?;
        let path = self.0.as_ref().map_err(|_| Fallback::Unsure)?;
        Ok(DatumRef::Bool(path.is_in(object)))
    }

    fn truths<'a>(&'a self, kernel: &Kernel<'a>, row: &Operand<'a>) -> Option<Truths> {
        kernel.has_fields(self.0.as_ref().ok()?, row)
    }

    fn formula(&self, row: &Formula) -> Formula {
        let Ok(paths) = &self.0 else { return Formula::Opaque };
        Formula::Call(TermType::HasFields, vec![row.clone(), Formula::Constant(paths.to_datum())])
    }

    fn determinism(&self) -> Determinism {
        Determinism::ALWAYS
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::HAS_FIELDS);
        encode_paths(&self.0, out)
    }
}

impl HasFields {
    /// The predicate that all documents satisfy.
    pub(crate) fn of_nothing() -> Self {
        Self(Ok(Path::All(Vec::new())))
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        decode_paths(input).map(Self)
    }
}

fn rows_with_fields(call: &Invocation<'_>, rows: Sequence) -> Sequence {
    let predicate = Function::native(Arc::new(HasFields(paths(call))), call.site);
    rows.with(Stage::Filter { predicate: Arc::new(predicate), default: FilterDefault::Skip })
}

pub(crate) fn has_fields(call: &Invocation<'_>) -> Result<Value> {
    match subject(call.value(0)?, "has_fields", None)? {
        Subject::Object(row) => {
            call.answer(Datum::Bool(paths(call)?.is_in(plain(&row, "has_fields", None)?.view())))
        }
        Subject::Rows(rows) => call.answer_sequence(rows_with_fields(call, rows)),
    }
}

/// `hasFields` followed by `pluck`. Single objects are refused.
pub(crate) fn with_fields(call: &Invocation<'_>) -> Result<Value> {
    match subject(call.value(0)?, "has_fields", None)? {
        Subject::Object(row) => {
            let has = paths(call)?.is_in(plain(&row, "has_fields", None)?.view());
            plain(&Datum::Bool(has), "pluck", None)?;
            call.answer(Datum::Bool(has))
        }
        Subject::Rows(rows) => call.answer_sequence(pluck_rows(call, rows_with_fields(call, rows))),
    }
}

/// Fails for pseudo-types, which cannot be merged as a whole. Literals are refused by [`merge_into`].
pub(crate) fn check_mergeable(patch: &Datum) -> Result<()> {
    match patch.as_object().and_then(Object::pseudo_type) {
        None | Some(PseudoType::Literal) => Ok(()),
        Some(_) => {
            let message = format!("Cannot merge objects of type `{}`.", patch.type_name());
            Err(EvalError::logic(message))
        }
    }
}

/// A value that is merged into objects.
struct Patch {
    source: PatchSource,
    /// The argument that contains it.
    site: TermId,
}

enum PatchSource {
    Value(Datum),
    Function(Arc<Function>),
    /// Evaluated for each row.
    Expression(Deferred),
}

impl Patch {
    fn of_value(value: Value) -> Result<Self> {
        let site = value.site;
        let source = match value.kind {
            Kind::Function(function) => PatchSource::Function(function),
            Kind::Datum(datum) => PatchSource::Value(datum),
            Kind::Row(row) => PatchSource::Value(row.datum),
            kind => return Err(Value::new(kind, site).type_error("FUNCTION")),
        };
        Ok(Self { source, site })
    }

    /// An argument that is merged into many rows. Errors are raised for the first row.
    fn of_argument(call: &Invocation<'_>, position: usize) -> Result<Self> {
        let expression = call.expression(position)?;
        if expression.determinism == Determinism::ALWAYS
            || matches!(expression.operation, Operation::Function(_))
        {
            return Self::of_value(call.value(position)?);
        }
        let source = PatchSource::Expression(Deferred::new(expression, call.frame));
        Ok(Self { source, site: expression.site })
    }

    fn apply(&self, env: &Arc<Environment>, row: Datum) -> Result<Datum> {
        let computed;
        let patch = match &self.source {
            PatchSource::Value(patch) => patch,
            PatchSource::Function(function) => {
                computed = function.datum(env, std::slice::from_ref(&row))?;
                &computed
            }
            PatchSource::Expression(deferred) => {
                return Self::of_value(deferred.value(env)?)?.apply(env, row);
            }
        };
        check_mergeable(patch).map_err(|error| error.at(self.site))?;
        Ok(merge_into(row, patch)?)
    }
}

impl Encode for Patch {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.site(self.site)?;
        match &self.source {
            PatchSource::Value(datum) => {
                out.byte(0);
                out.datum(datum);
                Some(())
            }
            PatchSource::Function(function) => {
                out.byte(1);
                function.encode(out)
            }
            PatchSource::Expression(deferred) => {
                out.byte(2);
                deferred.write(out)
            }
        }
    }
}

impl Patch {
    fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let site = input.site()?;
        let source = match input.byte()? {
            0 => PatchSource::Value(input.datum()?),
            1 => PatchSource::Function(input.function()?),
            2 => PatchSource::Expression(Deferred::decode(input)?),
            _ => return unknown(),
        };
        Ok(Self { source, site })
    }
}

/// `merge` for each row. Arguments that cannot be merged are an error only if there is a row.
pub(crate) struct Merging {
    patches: Vec<Result<Patch>>,
    site: TermId,
}

impl Merging {
    fn merged(&self, env: &Arc<Environment>, row: &Datum) -> Result<Datum> {
        element(row, "merge", None)?;
        let mut row = row.clone();
        for patch in &self.patches {
            row = patch.as_ref().map_err(EvalError::clone)?.apply(env, row)?;
        }
        row.check_depth()?;
        Ok(row)
    }

    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let patches = input.list(|input| input.result(Patch::decode))?;
        Ok(Self { patches, site: input.site()? })
    }
}

impl RowTransform for Merging {
    fn apply(&self, env: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        self.merged(env, row).map(Some).map_err(|error| error.at(self.site))
    }

    fn reshaping(&self) -> Reshaping<'_> {
        let function = |patch: &Result<Patch>| match &patch.as_ref().ok()?.source {
            PatchSource::Value(value) => Some(Arc::new(Function::constant(value.clone(), self.site))),
            PatchSource::Function(function) => Some(Arc::clone(function)),
            PatchSource::Expression(_) => None,
        };
        self.patches.iter().map(function).collect::<Option<_>>().map_or(Reshaping::Other, Reshaping::Merge)
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::MERGING);
        out.list(&self.patches, |out, patch| out.result(patch, |out, patch| patch.encode(out)))?;
        out.site(self.site)
    }
}

pub(crate) fn merge(call: &Invocation<'_>) -> Result<Value> {
    if call.call.input == Input::Merged
        && let Some(accumulator) = call.frame.accumulator().filter(|own| own.is_plain_object())
    {
        // While the accumulator is not shared, the patch can change its fields in place.
        let patch = Patch::of_value(call.value(1)?)?;
        return answer_nested(call, patch.apply(call.env, accumulator.read(true))?);
    }
    match subject(call.value(0)?, "merge", None)? {
        Subject::Object(mut row) => {
            for position in 1..call.count() {
                row = Patch::of_value(call.value(position)?)?.apply(call.env, row)?;
            }
            answer_nested(call, row)
        }
        Subject::Rows(rows) => {
            let patches = (1..call.count()).map(|position| Patch::of_argument(call, position)).collect();
            let merging = Merging { patches, site: call.site };
            call.answer_sequence(rows.with(Stage::Apply(Arc::new(merging))))
        }
    }
}

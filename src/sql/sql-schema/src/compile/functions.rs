//! The functions and operators that can be compiled.

use photondb_sql_plan::{Expr, LetterCase};
use photondb_sql_value::{Kind, Result, Type, Value};

use super::members::is_json;
use super::numbers::Digits;
use super::{Compiler, Term};

/// The range of the lengths of stored values.
const LENGTH: Digits = Digits::integer(8);
/// What `lower` and `upper` become.
const CASE_METHODS: [&str; 2] = [".coerceTo(\"_LOWER_\")", ".coerceTo(\"_UPPER_\")"];
/// The same in the release `7b9be18f`.
pub(crate) const ASCII_CASE_METHODS: [&str; 2] = [".downcase()", ".upcase()"];

/// The call that converts a text to a case.
pub(super) fn case_method(case: LetterCase) -> &'static str {
    CASE_METHODS[case as usize]
}

pub(super) fn is_text(expr: &Expr) -> bool {
    expr.ty.is(Kind::Text) || expr.ty.is(Kind::Varchar)
}

fn is_number(expr: &Expr) -> bool {
    !expr.ty.is_array && expr.ty.kind.is_number()
}

impl Compiler<'_> {
    pub(super) fn call(&mut self, name: &str, arguments: &[Expr], ty: Type) -> Result<Term> {
        let term = match (name, arguments) {
            ("gen_random_uuid" | "uuid_generate_v4", []) => Some(Term::required("r.uuid()")),
            ("random", []) => Some(Term::required("r.random()")),
            ("+" | "-" | "*" | "/" | "%", [left, right]) if arguments.iter().all(is_number) => {
                Some(self.arithmetic(name, left, right, ty)?)
            }
            ("mod", [left, right]) => Some(self.arithmetic("%", left, right, ty)?),
            ("-" | "abs" | "floor" | "ceil", [value]) if is_number(value) => {
                Some(self.unary_arithmetic(name, value)?)
            }
            ("num_nulls" | "num_nonnulls", _) => {
                let values: Vec<String> = self.terms(arguments)?.into_iter().map(|term| term.text).collect();
                let test = if name == "num_nulls" { "eq" } else { "ne" };
                Some(
                    Term::required(format!(
                        "r.expr([{}]).count(item => item.{test}(null))",
                        values.join(", ")
                    ))
                    .with_digits(LENGTH),
                )
            }
            ("length" | "char_length" | "character_length" | "cardinality" | "vector_dims", [value]) => {
                Some(self.unary(value, |value| format!("{value}.count()"))?.with_digits(LENGTH))
            }
            ("->", [json, key]) if is_json(json) && is_text(key) => Some(self.json_member(json, key)?),
            ("->>", [json, key]) if is_json(json) && is_text(key) => Some(self.text_member(json, key)?),
            (_, [first, ..]) if first.ty.is_array || first.ty.is(Kind::Jsonb) => {
                self.container_call(name, arguments)?
            }
            (_, [_, ..]) if arguments.iter().all(is_text) => self.text_call(name, arguments)?,
            _ => self.time_call(name, arguments)?,
        };
        let types: Vec<String> = arguments.iter().map(|argument| argument.ty.to_string()).collect();
        term.ok_or_else(|| self.refusal(format!("{name}({})", types.join(", "))))
    }

    pub(super) fn text_constant(&self, expr: &Expr) -> Result<String> {
        match self.constant(expr)? {
            Some(Value::Text(text)) => Ok(text.to_string()),
            _ => Err(self.refusal("a pattern, a unit or a zone that is not a constant text")),
        }
    }

    fn text_call(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Term>> {
        Ok(Some(match (name, arguments) {
            ("lower" | "upper", [text]) => {
                let method = case_method(if name == "lower" { LetterCase::Lower } else { LetterCase::Upper });
                self.unary(text, |text| format!("{text}{method}"))?
            }
            ("||", [left, right]) => {
                self.binary(left, right, |left, right| format!("{left}.add({right})"))?
            }
            ("octet_length", [text]) => {
                self.unary(text, |text| format!("{text}.coerceTo(\"binary\").count()"))?.with_digits(LENGTH)
            }
            ("btrim" | "ltrim" | "rtrim", [text]) => {
                let kept = match name {
                    "ltrim" => "[^ ].*",
                    "rtrim" => "^.*[^ ]",
                    _ => "[^ ](?:.*[^ ])?",
                };
                self.unary(text, |text| format!("{text}.match(\"(?s){kept}\")(\"str\").default(\"\")"))?
            }
            ("starts_with", [text, start]) => self
                .binary(text, start, |text, start| format!("{text}.slice(0, {start}.count()).eq({start})"))?,
            ("strpos", [text, part]) => {
                let position = |text: &str, part: &str| {
                    let found = "parts => r.branch(parts.count().lt(2), 0, parts(0).count().add(1))";
                    format!("r.branch({part}.eq(\"\"), 1, {text}.split({part}, 1).do({found}))")
                };
                self.binary(text, part, position)?.with_digits(LENGTH)
            }
            ("~~" | "~~*" | "!~~" | "!~~*" | "~" | "~*" | "!~" | "!~*", [text, pattern]) => {
                self.pattern_match(name, text, pattern)?
            }
            _ => return Ok(None),
        }))
    }

    fn container_call(&mut self, name: &str, arguments: &[Expr]) -> Result<Option<Term>> {
        let term = match (name, arguments) {
            ("array_length", [array, dimension]) if self.constant(dimension)? == Some(Value::Int(1)) => {
                self.unary(array, |array| format!("r.branch({array}.isEmpty(), null, {array}.count())"))?.with_digits(LENGTH)
            }
            ("<@", [part, whole]) | ("@>", [whole, part]) if part.ty.kind.is_string() || part.ty.kind.is_integer() => {
                self.binary(part, whole, |part, whole| format!("{part}.contains(null).not().and({part}.difference({whole}).isEmpty())"))?
            }
            ("jsonb_typeof", [json]) => self.unary(json, |json| {
                let null = format!("{json}.eq({{\"{}\": null}})", photondb_sql_value::stored::JSON_NULL_FIELD);
                let long = super::members::is_long_number(json);
                format!("r.branch({json}.typeOf().eq(\"BOOL\"), \"boolean\", {null}, \"null\", {long}, \"number\", {json}.typeOf().downcase())")
            })?,
            ("?", [json, key]) => self.binary(json, key, |json, key| {
                format!(
                    "r.branch({json}.typeOf().eq(\"OBJECT\"), {json}.keys(), {json}.typeOf().eq(\"ARRAY\"), {json}, [{json}])\
                     .contains({key})"
                )
            })?,
            _ => return Ok(None),
        };
        Ok(Some(Term { is_nullable: true, ..term }))
    }
}

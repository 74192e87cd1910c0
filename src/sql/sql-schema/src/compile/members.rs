//! The members of JSON objects.

use photondb_sql_plan::{Expr, ExprKind};
use photondb_sql_value::stored::JSON_NULL_FIELD;
use photondb_sql_value::{Kind, Result};

use super::functions::is_text;
use super::{Compiler, Failure, Term};

/// Both types have the same stored form.
pub(super) fn is_json(expr: &Expr) -> bool {
    expr.ty.is(Kind::Json) || expr.ty.is(Kind::Jsonb)
}

impl Compiler<'_> {
    /// `json -> key`. A member that is JSON's null differs from a missing one.
    pub(super) fn json_member(&mut self, json: &Expr, key: &Expr) -> Result<Term> {
        let member = self.binary(json, key, |json, key| {
            let exists = format!("{json}.typeOf().eq(\"OBJECT\").and({json}.keys().contains({key}))");
            format!("r.branch({exists}, {json}({key}).default({{\"{JSON_NULL_FIELD}\": null}}), null)")
        })?;
        Ok(Term { is_nullable: true, ..member })
    }

    /// `json ->> key`. It fails for the values that ReQL would write differently.
    pub(super) fn text_member(&mut self, json: &Expr, key: &Expr) -> Result<Term> {
        // `json` gives a number as it was written, such as `1.0`, which ReQL cannot see. A check then falls to SQL.
        let keeps_text = json.ty.is(Kind::Json);
        if keeps_text && self.purpose == super::CHECK {
            return Err(self.refusal("->> of json"));
        }
        let plain = if keeps_text { "true|false" } else { "true|false|-?[0-9]+" };

        let member = self.plain_member(json, key)?;
        let failure = self.raise(Failure::Inexact);
        Ok(self.strict([member], |[value]| {
            let is_plain = format!("{value}.toJsonString().match(\"^({plain})$\")");
            format!(
                "r.branch({value}.typeOf().eq(\"STRING\"), {value}, {is_plain}, {value}.toJsonString(), {failure})"
            )
        }))
    }

    /// Like [`Compiler::term`], for a value that is only compared with those of other rows, or with null. So `->>` need not
    /// fail for objects and fractions, although their text is not that of SQL.
    pub fn unique_term(&mut self, expr: &Expr) -> Result<Term> {
        if let ExprKind::Call(function, arguments) = &expr.kind
            && let ("->>", [json, key]) = (function.name, &arguments[..])
            && is_json(json)
            && is_text(key)
        {
            let member = self.plain_member(json, key)?;
            return Ok(self.strict([member], |[value]| {
                format!("r.branch({value}.typeOf().eq(\"STRING\"), {value}, {value}.toJsonString())")
            }));
        }
        self.term(expr)
    }

    /// A member as ReQL sees it, or null. A long number is the string of its digits.
    fn plain_member(&mut self, json: &Expr, key: &Expr) -> Result<Term> {
        let member = self.binary(json, key, |json, key| {
            format!("r.branch({json}.typeOf().eq(\"OBJECT\"), {json}({key}).default(null), null)")
        })?;
        let member = Term { is_nullable: true, ..member };
        Ok(self.strict([member], |[value]| {
            format!("r.branch({}, {value}(\"{JSON_NULL_FIELD}\"), {value})", is_long_number(value))
        }))
    }
}

/// The test whether a value stands for a number that no double holds.
pub(super) fn is_long_number(value: &str) -> String {
    format!(
        "{value}.typeOf().eq(\"OBJECT\").and({value}(\"{JSON_NULL_FIELD}\").default(null).typeOf().eq(\"STRING\"))"
    )
}

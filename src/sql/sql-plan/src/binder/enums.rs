//! Enum types. Their values are their labels, so the binder adds the checks of new ones, and the positions for their order.

use std::sync::Arc;

use photondb_sql_functions::invalid_label;
use photondb_sql_value::{CastContext, Error, Kind, Result, Type, Value};
use sqlparser::ast;

use super::{Binder, TEXT, literals};
use crate::names::{custom_type, resolve_type, resolve_type_in, table_name};
use crate::{Enumeration, Expr, ExprKind, SortKey, Table};

fn labels(enumeration: &Enumeration) -> Expr {
    Expr::literal(
        Value::Array(enumeration.labels.iter().map(|label| Value::text(label)).collect()),
        TEXT.array(),
    )
}

impl Binder<'_> {
    pub(super) fn note_enums(&mut self, table: &Table) {
        self.enums.extend(table.columns.iter().filter_map(|column| column.enumeration.clone()));
    }

    fn enumeration(&self, ty: Type) -> Option<Arc<Enumeration>> {
        let oid = ty.enum_oid()?;
        let known = self.enums.iter().find(|known| known.oid == oid).cloned();
        known.or_else(|| self.routine_schema?.enumeration_with_oid(oid))
    }

    fn known_enumeration(&self, ty: Type) -> Result<Arc<Enumeration>> {
        self.enumeration(ty).ok_or_else(|| {
            Error::unsupported("an enum type that only a parameter has").with_hint("Cast the parameter.")
        })
    }

    /// The type that a cast names. Without a schema, the only enums are those that are known already.
    pub(super) fn data_type(&mut self, data_type: &ast::DataType) -> Result<Type> {
        if let Some((written, is_array)) = custom_type(data_type) {
            let name = table_name(written)?;
            let found = match self.schema {
                Some(schema) => {
                    schema.enumeration(name.schema.as_deref(), &name.name).map(|(database, found)| {
                        let span =
                            written.0.last().and_then(ast::ObjectNamePart::as_ident).map(|last| last.span);
                        self.named_types
                            .extend(span.filter(|_| !self.is_in_view).map(|span| (span, database)));
                        found
                    })
                }
                None => self.enums.iter().find(|known| known.name == name.name).cloned(),
            };
            if let Some(found) = found {
                let ty = Type { is_array, ..Type::enumeration(found.oid) };
                self.enums.extend(self.enumeration(ty).is_none().then_some(found));
                return Ok(ty);
            }
        }
        self.schema.map_or_else(|| resolve_type(data_type), |schema| resolve_type_in(data_type, schema))
    }

    /// Lets a value that has just got an enum type fail unless it is a label.
    pub(super) fn checked_label(&mut self, value: Expr) -> Result<Expr> {
        let ty = value.ty;
        let Some(enumeration) = self.enumeration(ty) else { return Ok(value) };
        if let ExprKind::Literal(constant) = &value.kind {
            let values =
                if let Value::Array(elements) = constant { elements } else { std::slice::from_ref(constant) };
            let mut texts = values.iter().filter_map(Value::as_text);
            return match texts.find(|text| enumeration.labels.iter().all(|label| label != text)) {
                Some(text) => Err(invalid_label(&enumeration.name, text)),
                None => Ok(value),
            };
        }
        let arguments = vec![as_text(value), labels(&enumeration), literals::text(&enumeration.name)];
        Ok(Expr { ty, ..self.call("enum_in", arguments)? })
    }

    /// What stands for a value in its order. Only for an enum is that something else: its position.
    pub(super) fn rank(&mut self, value: Expr) -> Result<Expr> {
        let has_enum_field = || self.fields_of(&value).iter().flatten().any(|(_, ty)| ty.kind == Kind::Enum);
        if value.ty.kind == Kind::Enum && value.ty.is_array || has_enum_field() {
            return Err(Error::unsupported("ordering arrays or records of an enum type"));
        }
        if value.ty.kind != Kind::Enum {
            return Ok(value);
        }
        let arguments = vec![labels(&*self.known_enumeration(value.ty)?), as_text(value)];
        self.call("array_position", arguments)
    }

    pub(super) fn rank_keys(&mut self, keys: Vec<SortKey>) -> Result<Vec<SortKey>> {
        keys.into_iter().map(|key| Ok(SortKey { expr: self.rank(key.expr)?, ..key })).collect()
    }

    /// The value of a type with a rank.
    pub(super) fn with_rank(&mut self, rank: Expr, ty: Type) -> Result<Expr> {
        if ty.kind != Kind::Enum {
            return Ok(rank);
        }
        let arguments = vec![labels(&*self.known_enumeration(ty)?), rank];
        Ok(cast(self.call("array_element", arguments)?, ty))
    }

    /// Binds `enum_first`, `enum_last` or `enum_range` for the type of their argument.
    pub(super) fn enum_constant(&mut self, function: &str, ty: Type) -> Result<Expr> {
        let enumeration = self.known_enumeration(ty)?;
        let label =
            |label: Option<&String>| Expr::literal(label.map_or(Value::Null, |label| Value::text(label)), ty);
        Ok(match function {
            "enum_first" => label(enumeration.labels.first()),
            "enum_last" => label(enumeration.labels.last()),
            _ => Expr { ty: ty.array(), ..labels(&enumeration) },
        })
    }
}

fn cast(value: Expr, ty: Type) -> Expr {
    Expr { kind: ExprKind::Cast(Box::new(value), CastContext::Explicit), ty }
}

fn as_text(value: Expr) -> Expr {
    let ty = Type { is_array: value.ty.is_array, ..TEXT };
    cast(value, ty)
}

//! Keeps the variables and the results of enum types to their labels.

use std::sync::Arc;

use photondb_sql_functions::invalid_label;
use photondb_sql_plan::{Enumeration, OutputColumn};
use photondb_sql_value::{Error, Result, Type, Value};

use super::{Backend, Interpreter, inputs_of};

/// The enum types that a backend without a catalog has been asked for.
#[derive(Default)]
pub(super) struct Enums {
    known: Vec<Arc<Enumeration>>,
    /// The OIDs that variables may have, and that have to be asked for before the next value is converted.
    wanted: Vec<u32>,
}

impl<B: Backend> Interpreter<'_, B> {
    fn enumeration(&self, oid: u32) -> Option<Arc<Enumeration>> {
        let learned = self.enums.known.iter().find(|known| known.oid == oid).cloned();
        learned.or_else(|| self.backend.enumeration(oid))
    }

    /// Notes the types of columns that variables may take.
    pub(super) fn note_enums(&mut self, columns: &[OutputColumn]) {
        for oid in columns.iter().filter_map(|column| column.ty.enum_oid()) {
            if !self.enums.wanted.contains(&oid) && self.enumeration(oid).is_none() {
                self.enums.wanted.push(oid);
            }
        }
    }

    pub(super) async fn learn_enums(&mut self) -> Result<()> {
        while let Some(oid) = self.enums.wanted.pop() {
            let lost = || Error::internal("the labels of an enum type are missing");
            let text = "SELECT pg_typeof($1)::text, enum_range($1)::text[]".to_owned();
            let query = self.backend.parse(text).await?.pop().ok_or_else(lost)?;
            let row = self.first_row(&query, inputs_of(vec![(Value::Null, Type::enumeration(oid))])).await?;
            let [(Value::Text(name), _), (Value::Array(labels), _)] = &row[..] else { return Err(lost()) };
            let labels = labels.iter().filter_map(Value::as_text).map(str::to_owned).collect();
            self.enums.known.push(Arc::new(Enumeration { oid, name: name.to_string(), labels }));
        }
        Ok(())
    }

    /// Fails if a value has just got an enum type, and is no label of that.
    pub(super) fn check_labels(&self, value: &Value, ty: Type) -> Result<()> {
        let Some(enumeration) = ty.enum_oid().and_then(|oid| self.enumeration(oid)) else { return Ok(()) };
        let values = if let Value::Array(elements) = value { elements } else { std::slice::from_ref(value) };
        let mut texts = values.iter().filter_map(Value::as_text);
        match texts.find(|text| enumeration.labels.iter().all(|label| label != text)) {
            Some(text) => Err(invalid_label(&enumeration.name, text)),
            None => Ok(()),
        }
    }
}

//! The function of a write together with the conditions of its selection, which the table tests under each row's lock.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_table::{
    ByteForm, ByteReader, ByteWriter, Evaluator, RowError, Source, WriteCondition, WriteFunction,
};

use super::modify::decode_unconditional;
use super::selection::Conditions;
use super::{CONDITIONAL, row_error};
use crate::encoding::{self, Decoded, Encode, Loaded};
use crate::environment::Environment;
use crate::sequence::{RowRef, Stage, keeps};

struct Conditional {
    env: Arc<Environment>,
    conditions: Conditions,
    function: Arc<dyn WriteFunction>,
}

impl Conditions {
    /// Restricts a function to the rows that satisfy the conditions.
    pub(super) fn guard(
        self,
        env: &Arc<Environment>,
        function: Arc<dyn WriteFunction>,
    ) -> Arc<dyn WriteFunction> {
        if self.sources.is_empty() && self.filters.is_empty() {
            return function;
        }
        Arc::new(Conditional { env: Arc::clone(env), conditions: self, function })
    }
}

impl WriteCondition for Conditional {
    fn sources(&self) -> &[Source] {
        &self.conditions.sources
    }

    fn holds(&self, row: &Datum) -> Result<bool, RowError> {
        for filter in &self.conditions.filters {
            if let Stage::Filter { predicate, default } = filter
                && !keeps(&self.env, predicate, default, &RowRef::Borrowed(row)).map_err(row_error)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl WriteFunction for Conditional {
    fn new_row(&self, old: &Datum) -> Result<Datum, RowError> {
        self.function.new_row(old)
    }

    fn derivations(&self) -> photondb_table::Derivations {
        self.function.derivations()
    }

    fn condition(&self) -> Option<&dyn WriteCondition> {
        Some(self)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        let Conditions { sources, filters } = &self.conditions;
        let filters = encoding::encode(&self.env, |out| out.list(filters, |out, filter| filter.encode(out)))?;

        let mut out = ByteWriter::default();
        out.byte(CONDITIONAL);
        out.bytes(&self.function.encode()?);
        sources.write(&mut out)?;
        out.raw(&filters);
        Some(out.into_bytes())
    }
}

/// Decodes the function of a write.
pub(crate) fn decode_write_function(
    encoded: Bytes,
    evaluator: &dyn Evaluator,
) -> Decoded<Arc<dyn WriteFunction>> {
    if encoded.first() != Some(&CONDITIONAL) {
        return decode_unconditional(encoded, evaluator);
    }

    let mut input = ByteReader::new(encoded.slice(1..), evaluator);
    let function = decode_unconditional(input.bytes()?, evaluator)?;
    let sources = Vec::<Source>::read(&mut input)?;
    let Loaded { value: filters, env, .. } =
        encoding::decode(input, |input, _| input.list(|input| input.stage()))?;
    Ok(Conditions { sources, filters }.guard(&env, function))
}

//! The byte form of functions.

use std::sync::Arc;

use photondb_datum::{Datum, FieldLookup};
use photondb_plan::Operation;
use photondb_table::ByteFormError;

use super::{Body, Function};
use crate::encoding::{Decoded, Decoder, Encode, Encoder, OpenExpression, unknown};
use crate::frame::Frame;
use crate::pattern::{Pattern, PatternSites};
use crate::row_expression::Compiled;

impl Encode for Function {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        let sites = |out: &mut Encoder<'_>, sites: &PatternSites| {
            out.site(sites.absent)?;
            out.site(sites.no_object)
        };
        out.site(self.site)?;
        match &self.body {
            Body::Closure { template, captures, .. } => {
                out.byte(0);
                out.closure(template, captures)
            }
            Body::Field(lookup) => {
                out.byte(1);
                out.bytes(lookup.name().as_bytes());
                Some(())
            }
            Body::Constant(datum) => {
                out.byte(2);
                out.datum(datum);
                Some(())
            }
            Body::NoField(datum) => {
                out.byte(3);
                out.datum(datum);
                Some(())
            }
            Body::Matching(pattern, places) => {
                out.byte(4);
                out.datum(&Datum::Object(pattern.to_object()));
                sites(out, places)
            }
            Body::MatchingObject { object, sites: places, .. } => {
                out.byte(5);
                object.encode(out)?;
                sites(out, places)
            }
            Body::Native(native) => {
                out.byte(6);
                native.encode(out)
            }
        }
    }
}

impl Decoder<'_> {
    pub(crate) fn function(&mut self) -> Decoded<Arc<Function>> {
        let site = self.site()?;
        let body = match self.byte()? {
            0 => {
                let OpenExpression { expression, values } = self.expression()?;
                let Operation::Function(template) = &expression.operation else {
                    return Err(ByteFormError::Malformed("a function is none"));
                };
                Function::closure(template, Frame::new(&[], &values)).body
            }
            1 => Body::Field(FieldLookup::new(self.text()?)),
            2 => Body::Constant(self.datum()?),
            3 => Body::NoField(self.datum()?),
            4 => match self.datum()? {
                Datum::Object(object) => Body::Matching(Pattern::new(&object), self.pattern_sites()?),
                _ => return Err(ByteFormError::Malformed("a pattern is no object")),
            },
            5 => {
                let (object, sites) = (self.function()?, self.pattern_sites()?);
                Body::MatchingObject { object, compiled: Compiled::default(), sites }
            }
            6 => Body::Native(self.native_function()?),
            _ => return unknown(),
        };
        Ok(Arc::new(Function { body, site }))
    }

    fn pattern_sites(&mut self) -> Decoded<PatternSites> {
        Ok(PatternSites { absent: self.site()?, no_object: self.site()? })
    }
}

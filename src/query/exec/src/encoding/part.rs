//! The parts of programs that belong to single terms. Each file of a term encodes its own.

use std::sync::Arc;

use super::{Decoded, Decoder, unknown};
use crate::deferred::Deferred;
use crate::function::{Computed, NativeFunction};
use crate::sequence::{RowCount, RowTransform};
use crate::terms::array::IsKept;
use crate::terms::document::{HasFields, Merging, Reduction};
use crate::terms::geometry::{IntersectionCount, Related};
use crate::terms::join::{RightSide, Zip};
use crate::terms::object::FieldOfRows;
use crate::terms::search::Equals;
use crate::terms::table::Copies;

pub(crate) const FIELD_OF_ROWS: u8 = 0;
pub(crate) const REDUCTION: u8 = 1;
pub(crate) const MERGING: u8 = 2;
pub(crate) const ZIP: u8 = 3;

pub(crate) const COPIES: u8 = 0;
pub(crate) const INTERSECTION_COUNT: u8 = 1;

pub(crate) const HAS_FIELDS: u8 = 0;
pub(crate) const EQUALS: u8 = 1;
pub(crate) const DEFERRED: u8 = 2;
pub(crate) const COMPUTED: u8 = 3;
pub(crate) const IS_KEPT: u8 = 4;
pub(crate) const RIGHT_SIDE: u8 = 5;
pub(crate) const RELATED: u8 = 6;

impl Decoder<'_> {
    pub(crate) fn transform(&mut self) -> Decoded<Arc<dyn RowTransform>> {
        Ok(match self.byte()? {
            FIELD_OF_ROWS => Arc::new(FieldOfRows::decode(self)?),
            REDUCTION => Arc::new(Reduction::decode(self)?),
            MERGING => Arc::new(Merging::decode(self)?),
            ZIP => Arc::new(Zip),
            _ => return unknown(),
        })
    }

    pub(super) fn count(&mut self) -> Decoded<Arc<dyn RowCount>> {
        Ok(match self.byte()? {
            COPIES => Arc::new(Copies::decode(self)?),
            INTERSECTION_COUNT => Arc::new(IntersectionCount::decode(self)?),
            _ => return unknown(),
        })
    }

    pub(crate) fn native_function(&mut self) -> Decoded<Arc<dyn NativeFunction>> {
        Ok(match self.byte()? {
            HAS_FIELDS => Arc::new(HasFields::decode(self)?),
            EQUALS => Arc::new(Equals(self.datum()?)),
            DEFERRED => Arc::new(Deferred::decode(self)?),
            COMPUTED => Arc::new(Computed(Deferred::decode(self)?)),
            IS_KEPT => Arc::new(IsKept::decode(self)?),
            RIGHT_SIDE => Arc::new(RightSide::decode(self)?),
            RELATED => Arc::new(Related::decode(self)?),
            _ => return unknown(),
        })
    }
}

//! Extracts the links from a graph of `instant_distance`, which exposes them only by serialization.

use std::fmt;

use instant_distance::{Hnsw, Point};
use serde::ser::{Impossible, Serialize, SerializeSeq, SerializeStruct, SerializeTuple, Serializer};

use super::{node_of, sortable};
use crate::limits::LINKS_MIN;

/// The field with the lowest layer, which contains all points.
const LOWEST_LAYER: &str = "zero";
/// The value of an unused link.
const UNUSED: u32 = u32::MAX;

/// The links of all points, in the order of the points.
#[derive(Default)]
pub(super) struct Links {
    /// Where the links of each point end.
    ends: Vec<u32>,
    targets: Vec<u32>,
}

impl Links {
    /// The links of the lowest layer. `None` if the graph has another form than expected.
    pub(super) fn of<P: Point + Serialize>(graph: &Hnsw<P>, points: usize) -> Option<Self> {
        let mut links = Self { ends: Vec::with_capacity(points), targets: Vec::new() };
        graph.serialize(&mut links).ok()?;
        (links.ends.len() == points).then_some(links)
    }

    pub(super) fn len(&self) -> usize {
        self.ends.len()
    }

    /// The links of a point, the nearest first.
    pub(super) fn get(&self, point: u32) -> &[u32] {
        let point = point as usize;
        let start = if point == 0 { 0 } else { self.ends[point - 1] };
        &self.targets[start as usize..self.ends[point] as usize]
    }

    /// Adds links to near points, up to [`LINKS_MIN`] for each. Candidates are the points that link to a
    /// point, and the targets of its targets. Searches need less effort then.
    pub(super) fn enriched(&self, distance: &impl Fn(u32, u32) -> f32) -> Self {
        let points = self.len() as u32;
        let mut sources = vec![Vec::new(); self.len()];
        for point in 0..points {
            self.get(point).iter().for_each(|target| sources[*target as usize].push(point));
        }
        let mut enriched = Self::default();
        // The last point for which each point was a candidate.
        let mut seen = vec![UNUSED; self.len()];
        let mut near = Vec::new();
        for point in 0..points {
            let own = self.get(point);
            seen[point as usize] = point;
            own.iter().for_each(|target| seen[*target as usize] = point);
            enriched.targets.extend_from_slice(own);
            if own.len() < LINKS_MIN {
                let candidates =
                    own.iter().flat_map(|target| self.get(*target)).chain(&sources[point as usize]);
                let new =
                    candidates.filter(|other| std::mem::replace(&mut seen[**other as usize], point) != point);
                near.extend(new.map(|other| sortable(distance(point, *other), *other)));
                near.sort_unstable();
                enriched.targets.extend(near.drain(..).take(LINKS_MIN - own.len()).map(node_of));
            }
            enriched.ends.push(enriched.targets.len() as u32);
        }
        enriched
    }
}

/// Refuses values that a graph does not contain.
macro_rules! refuse {
    ($($method:ident($($argument:ty),*) -> $result:ty;)*) => {
        $(fn $method(self, $(_: $argument),*) -> Result<$result, fmt::Error> { Err(fmt::Error) })*
    };
}

impl Serializer for &mut Links {
    type Ok = ();
    type Error = fmt::Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeStruct = Self;
    type SerializeTupleStruct = Impossible<(), fmt::Error>;
    type SerializeTupleVariant = Impossible<(), fmt::Error>;
    type SerializeMap = Impossible<(), fmt::Error>;
    type SerializeStructVariant = Impossible<(), fmt::Error>;

    fn serialize_u32(self, target: u32) -> Result<(), fmt::Error> {
        if target != UNUSED {
            self.targets.push(target);
        }
        Ok(())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        value: &T,
    ) -> Result<(), fmt::Error> {
        value.serialize(self)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    fn serialize_struct(self, _: &'static str, _: usize) -> Result<Self, fmt::Error> {
        Ok(self)
    }

    refuse! {
        serialize_bool(bool) -> ();
        serialize_i8(i8) -> ();
        serialize_i16(i16) -> ();
        serialize_i32(i32) -> ();
        serialize_i64(i64) -> ();
        serialize_u8(u8) -> ();
        serialize_u16(u16) -> ();
        serialize_u64(u64) -> ();
        serialize_f32(f32) -> ();
        serialize_f64(f64) -> ();
        serialize_char(char) -> ();
        serialize_str(&str) -> ();
        serialize_bytes(&[u8]) -> ();
        serialize_none() -> ();
        serialize_unit() -> ();
        serialize_unit_struct(&'static str) -> ();
        serialize_unit_variant(&'static str, u32, &'static str) -> ();
        serialize_tuple_struct(&'static str, usize) -> Self::SerializeTupleStruct;
        serialize_tuple_variant(&'static str, u32, &'static str, usize) -> Self::SerializeTupleVariant;
        serialize_map(Option<usize>) -> Self::SerializeMap;
        serialize_struct_variant(&'static str, u32, &'static str, usize) -> Self::SerializeStructVariant;
    }

    fn serialize_some<T: Serialize + ?Sized>(self, _: &T) -> Result<(), fmt::Error> {
        Err(fmt::Error)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        _: u32,
        _: &'static str,
        _: &T,
    ) -> Result<(), fmt::Error> {
        Err(fmt::Error)
    }
}

impl SerializeStruct for &mut Links {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_field<T: Serialize + ?Sized>(
        &mut self,
        name: &'static str,
        value: &T,
    ) -> Result<(), fmt::Error> {
        if name == LOWEST_LAYER { value.serialize(&mut **self) } else { Ok(()) }
    }

    fn end(self) -> Result<(), fmt::Error> {
        Ok(())
    }
}

impl SerializeSeq for &mut Links {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), fmt::Error> {
        value.serialize(&mut **self)
    }

    fn end(self) -> Result<(), fmt::Error> {
        Ok(())
    }
}

/// The links of one point.
impl SerializeTuple for &mut Links {
    type Ok = ();
    type Error = fmt::Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), fmt::Error> {
        value.serialize(&mut **self)
    }

    fn end(self) -> Result<(), fmt::Error> {
        self.ends.push(self.targets.len() as u32);
        Ok(())
    }
}

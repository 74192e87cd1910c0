//! Changes the arrays of variables and of their fields in place, so that a loop fills one in linear time.
//!
//! Such an array has nulls after its elements as room to grow, and its slot knows its true length.

use std::sync::Arc;

use photondb_sql_plan::procedural::{Query, Usage};
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};

use super::variables::Place;
use super::{Backend, Interpreter, Typed};

fn has_several_dimensions(elements: &[Value]) -> bool {
    matches!(elements.first(), Some(Value::Array(_)))
}

fn lost_array() -> Error {
    Error::internal("a variable has lost its array")
}

impl<B: Backend> Interpreter<'_, B> {
    /// The length of a variable or a field that holds an array of one dimension.
    pub(super) fn array_length(&self, place: Place<'_>) -> Option<usize> {
        let slot = &self.variables[place.slot];
        let (position, (Value::Array(elements), ty)) = slot.content.find(place.field)? else { return None };
        let length = slot.lengths.get(&position).copied().unwrap_or(elements.len());
        (ty.is_array && !has_several_dimensions(elements)).then_some(length)
    }

    /// An array with its room to grow, if it has any.
    pub(super) fn padded_array(&self, place: Place<'_>) -> Option<Typed> {
        let slot = &self.variables[place.slot];
        let (position, array) = slot.content.find(place.field)?;
        slot.lengths.contains_key(&position).then(|| array.clone())
    }

    /// Runs `target := query`.
    pub(super) async fn assign_result(&mut self, target: &[String], query: &Query) -> Result<()> {
        let place = self.whole_place(target)?;
        let is_appended = |name: &&photondb_sql_plan::procedural::Name| {
            name.usage == Usage::Appended
                && !query.reads_tables
                && self
                    .whole_place(&name.path)
                    .is_ok_and(|own| own.slot == place.slot && own.field == place.field)
        };
        let Some((name, length)) = query.names.first().filter(is_appended).zip(self.array_length(place))
        else {
            let value = self.evaluate(query).await?;
            return self.assign(target, value);
        };

        // With an empty array in its place, the query computes only the new elements.
        let (_, &(_, ty)) = self.variables[place.slot].content.find(place.field).ok_or_else(lost_array)?;
        self.learn_enums().await?;
        let prepared = self.prepare_with(query, Some((name, (Value::Array(Arc::default()), ty))))?;
        let added = self.evaluate_prepared(prepared).await?;
        match self.convert(added, ty)? {
            Value::Array(added) if !has_several_dimensions(&added) => self.overwrite(place, length, &added),
            Value::Array(_) if length > 0 => Err(Error::unsupported("an array with several dimensions")),
            other => self.assign(target, (other, ty)),
        }
    }

    /// Sets an element of an array, which grows with nulls if necessary.
    pub(super) fn assign_element(&mut self, target: &[String], position: Typed, value: Typed) -> Result<()> {
        let place = self.whole_place(target)?;
        let (array, ty) = match self.padded_array(place) {
            Some(padded) => padded,
            None => self.read(place)?.typed(),
        };
        if !ty.is_array {
            return Err(Error::unsupported(format!("assigning to a part of a value of the type {ty}")));
        }
        let Value::Int(position) = self.convert(position, Kind::Int4.into())? else {
            return Err(Error::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "array subscript in assignment must not be null",
            ));
        };

        let elements: &[Value] = if let Value::Array(elements) = &array { elements } else { &[] };
        if has_several_dimensions(elements) {
            return Err(Error::unsupported("assigning to an element of an array with several dimensions"));
        }
        if position < 1 || position > 1 && elements.is_empty() {
            return Err(Error::unsupported("an array that does not begin at 1"));
        }
        let index = position as usize - 1;
        let value = self.convert(value, ty.element())?;
        if self.array_length(place).is_some() {
            // Another reference would force a copy.
            drop(array);
            return self.overwrite(place, index, &[value]);
        }

        // It is null, so the element is its first one.
        self.assign(target, (Value::Array([value].into()), ty))
    }

    /// Writes elements from an index on, into a variable for which [`Self::array_length`] has a result.
    fn overwrite(&mut self, place: Place<'_>, start: usize, new: &[Value]) -> Result<()> {
        let slot = &mut self.variables[place.slot];
        slot.check_changeable()?;
        let (position, _) = slot.content.find(place.field).ok_or_else(lost_array)?;
        let Some((Value::Array(elements), _)) = slot.content.value_mut(position) else {
            return Err(lost_array());
        };
        let length = slot.lengths.get(&position).copied().unwrap_or(elements.len());
        let end = start + new.len();
        let capacity = if end > elements.len() { end.max(length + length / 2) } else { elements.len() };

        let replaced = (start..end).map(|index| elements.get(index).unwrap_or(&Value::Null).size_bytes());
        let bytes = slot.bytes
            + (capacity - elements.len()) * size_of::<Value>()
            + new.iter().map(Value::size_bytes).sum::<usize>()
            - replaced.sum::<usize>();
        self.memory.resize(self.memory.used_bytes() - slot.bytes + bytes)?;
        slot.bytes = bytes;

        if capacity > elements.len() {
            let room = std::iter::repeat_n(Value::Null, capacity - elements.len());
            *elements = elements.iter().cloned().chain(room).collect();
        }
        Arc::make_mut(elements)[start..end].clone_from_slice(new);
        slot.lengths.insert(position, length.max(end));
        Ok(())
    }
}

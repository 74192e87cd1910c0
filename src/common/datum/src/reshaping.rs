//! Changes of the fields of all documents of a table. They are stored, so that old documents can be adapted later.

use bytes::Bytes;

use crate::datum::Datum;
use crate::object::Object;
use crate::packed;
use crate::text::Text;

/// A change of one field at the top of a document.
#[derive(Clone, Debug, PartialEq)]
pub enum FieldChange {
    /// Gives a field a value.
    Set(Text, Datum),
    /// Gives a field that no document has the value of another one.
    Copy {
        /// The existing field.
        from: Text,
        /// The new one.
        to: Text,
    },
    /// Removes a field.
    Remove(Text),
}

/// Changes of fields, in their order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reshaping(pub Vec<FieldChange>);

/// Where the value of a field in a reshaped document comes from.
#[derive(Clone, Debug, PartialEq)]
pub enum FieldOrigin {
    /// From this field of the original.
    Field(Text),
    /// It is the same in all documents.
    Value(Datum),
    /// No document has the field.
    Missing,
}

impl FieldChange {
    /// The field that it changes.
    pub fn target(&self) -> &Text {
        match self {
            Self::Set(name, _) | Self::Copy { to: name, .. } | Self::Remove(name) => name,
        }
    }

    fn encode(&self) -> Datum {
        let text = |name: &Text| Datum::String(name.clone());
        match self {
            Self::Set(name, value) => Datum::object([("set", text(name)), ("value", value.clone())]),
            Self::Copy { from, to } => Datum::object([("copy", text(from)), ("to", text(to))]),
            Self::Remove(name) => Datum::object([("remove", text(name))]),
        }
    }

    fn decode(record: &Datum) -> Option<Self> {
        let text = |field| record.get(field)?.as_text().cloned();
        if let Some(name) = text("set") {
            return Some(Self::Set(name, record.get("value")?));
        }
        if let Some(from) = text("copy") {
            return Some(Self::Copy { from, to: text("to")? });
        }
        text("remove").map(Self::Remove)
    }
}

impl Reshaping {
    /// The changed document.
    pub fn apply(&self, document: Object) -> Object {
        self.0.iter().fold(document, |document, change| match change {
            FieldChange::Set(name, value) => document.with(name.clone(), value.clone()),
            FieldChange::Copy { from, to } => match document.get(from) {
                Some(value) => document.with(to.clone(), value),
                None => document,
            },
            FieldChange::Remove(name) => document.without(name),
        })
    }

    /// The same for a packed document. `None` if the bytes are not one.
    pub fn apply_packed(&self, document: Bytes) -> Option<Bytes> {
        let document = packed::decode(document).ok()?.as_object()?.clone();
        Some(packed::encode(&Datum::Object(self.apply(document))))
    }

    /// Traces a field back through the changes.
    pub fn origin(&self, field: &Text) -> FieldOrigin {
        let mut field = field;
        for change in self.0.iter().rev() {
            match change {
                _ if change.target() != field => {}
                FieldChange::Set(_, value) => return FieldOrigin::Value(value.clone()),
                FieldChange::Copy { from, .. } => field = from,
                FieldChange::Remove(_) => return FieldOrigin::Missing,
            }
        }
        FieldOrigin::Field(field.clone())
    }

    /// The stored form.
    pub fn encode(&self) -> Bytes {
        packed::encode(&Datum::array(self.0.iter().map(FieldChange::encode)))
    }

    /// Reads the result of [`Reshaping::encode`].
    pub fn decode(stored: Bytes) -> Option<Self> {
        let changes = packed::decode(stored).ok()?;
        changes.as_array()?.iter().map(|change| FieldChange::decode(&change)).collect::<Option<_>>().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_agree_with_the_changed_document() {
        let reshaping = Reshaping(vec![
            FieldChange::Copy { from: "a".into(), to: "b".into() },
            FieldChange::Remove("a".into()),
            FieldChange::Set("a".into(), Datum::from(7)),
            FieldChange::Copy { from: "a".into(), to: "c".into() },
            FieldChange::Copy { from: "absent".into(), to: "d".into() },
            FieldChange::Remove("z".into()),
        ]);
        assert_eq!(Reshaping::decode(reshaping.encode()), Some(reshaping.clone()));
        let original = Datum::object([("a", Datum::from(1)), ("y", Datum::Null), ("z", Datum::from(2))]);
        let changed = reshaping.apply(original.as_object().unwrap().clone());
        assert_eq!(format!("{changed:?}"), r#"{"a":7,"b":1,"c":7,"y":null}"#);
        for field in ["a", "b", "c", "d", "y", "z"] {
            let traced = match reshaping.origin(&field.into()) {
                FieldOrigin::Field(name) => original.get(&name),
                FieldOrigin::Value(value) => Some(value),
                FieldOrigin::Missing => None,
            };
            assert_eq!(traced, changed.get(field), "{field}");
        }
    }
}

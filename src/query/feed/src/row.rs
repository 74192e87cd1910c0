//! The rows that a feed delivers.

use std::sync::Arc;

use photondb_datum::{Datum, Object, Text};

/// The type of a row, with the names of `includeTypes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RowType {
    Add,
    Remove,
    Change,
    Initial,
    State,
}

impl RowType {
    const fn name(self) -> &'static str {
        match self {
            Self::Add => "add",
            Self::Remove => "remove",
            Self::Change => "change",
            Self::Initial => "initial",
            Self::State => "state",
        }
    }
}

/// Creates rows. Shared by all feeds, so that field names are allocated once.
#[derive(Clone, Debug)]
pub(crate) struct RowFormat {
    new_val: Text,
    old_val: Text,
    new_offset: Text,
    old_offset: Text,
    kind: Text,
    types: bool,
    offsets: bool,
}

/// A document with its offset, which only ordered feeds have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Side<'a> {
    pub(crate) document: &'a Datum,
    pub(crate) offset: Option<usize>,
}

/// All row formats, shared by all feeds.
pub(crate) struct RowFormats([Arc<RowFormat>; 4]);

impl Default for RowFormats {
    fn default() -> Self {
        let kinds = [(false, false), (false, true), (true, false), (true, true)];
        Self(kinds.map(|(types, offsets)| Arc::new(RowFormat::new(types, offsets))))
    }
}

impl RowFormats {
    pub(crate) fn get(&self, types: bool, offsets: bool) -> &Arc<RowFormat> {
        let [plain, with_offsets, with_types, with_both] = &self.0;
        match (types, offsets) {
            (false, false) => plain,
            (false, true) => with_offsets,
            (true, false) => with_types,
            (true, true) => with_both,
        }
    }
}

impl RowFormat {
    fn new(types: bool, offsets: bool) -> Self {
        Self {
            new_val: "new_val".into(),
            old_val: "old_val".into(),
            new_offset: "new_offset".into(),
            old_offset: "old_offset".into(),
            kind: "type".into(),
            types,
            offsets,
        }
    }

    /// Whether rows contain offsets.
    pub(crate) fn offsets(&self) -> bool {
        self.offsets
    }

    /// A row for a change without offsets.
    pub(crate) fn change(&self, old: Option<&Datum>, new: Option<&Datum>) -> Datum {
        let side = |document| Side { document, offset: None };
        self.placed_change(old.map(side), new.map(side))
    }

    /// A row for a change. Contains the offsets if the feed has them.
    pub(crate) fn placed_change(&self, old: Option<Side<'_>>, new: Option<Side<'_>>) -> Datum {
        let kind = match (&old, &new) {
            (None, _) => RowType::Add,
            (_, None) => RowType::Remove,
            _ => RowType::Change,
        };
        let mut fields = Vec::with_capacity(5);
        self.push_side(&mut fields, &self.new_val, &self.new_offset, new);
        self.push_side(&mut fields, &self.old_val, &self.old_offset, old);
        self.finish(fields, kind)
    }

    /// A row for an initial value. Null if the document of the feed does not exist.
    pub(crate) fn initial(&self, document: Datum, offset: Option<usize>) -> Datum {
        let mut fields = vec![(self.new_val.clone(), document)];
        if let (true, Some(offset)) = (self.offsets, offset) {
            fields.push((self.new_offset.clone(), number(offset)));
        }
        self.finish(fields, RowType::Initial)
    }

    /// A row for a state of the feed.
    pub(crate) fn state(&self, name: &'static str) -> Datum {
        self.finish(vec![("state".into(), name.into())], RowType::State)
    }

    /// The row that reports lost changes to a slow reader.
    pub(crate) fn skipped(&self, count: u64) -> Datum {
        let message = format!("Changefeed cache over array size limit, skipped {count} elements.");
        Datum::object([("error", message.into())])
    }

    fn push_side(&self, fields: &mut Vec<(Text, Datum)>, value: &Text, place: &Text, side: Option<Side<'_>>) {
        fields.push((value.clone(), side.map_or(Datum::Null, |side| side.document.clone())));
        if self.offsets {
            let offset = side.and_then(|side| side.offset);
            fields.push((place.clone(), offset.map_or(Datum::Null, number)));
        }
    }

    fn finish(&self, mut fields: Vec<(Text, Datum)>, kind: RowType) -> Datum {
        if self.types {
            fields.push((self.kind.clone(), kind.name().into()));
        }
        Datum::Object(fields.into_iter().collect::<Object>())
    }
}

fn number(offset: usize) -> Datum {
    Datum::Number(offset as f64)
}

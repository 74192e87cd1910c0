//! What the principal of a write may do with each row: the rules of the table, and the permission to delete.

use std::sync::Arc;

use photondb_base::IndexId;
use photondb_catalog::{FieldKind, RuleField};
use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_table::{DatumRange, Quota, RowError, RowOwners, Source, TableError, WriteRules};

use super::FileReader;
use crate::restricted::LIMIT_REACHED;
use crate::rules::{Denial, Referrers, RowView, ViewClause, WriteKind};

/// Maximum nesting of a row that is written under rules. Other users read it, with clients that convert values recursively.
const ROW_DEPTH_MAX: usize = 500;

/// The rules for one write of a principal.
pub(super) struct PrincipalRules {
    view: Option<Arc<RowView>>,
    /// The error for a deletion, if the principal lacks the permission.
    deletion_refusal: Option<RowError>,
    owner: Option<Owner>,
    caller: Option<Text>,
    /// Only if the write can insert rows.
    referrers: Option<Referrers>,
    /// Only if the table may have columns of files.
    files: Option<FileReader>,
}

/// The principal as the owner of rows.
struct Owner {
    view: Arc<RowView>,
    uid: Text,
}

impl PrincipalRules {
    pub(super) fn new(view: Option<&Arc<RowView>>, deletion_refusal: Option<RowError>) -> Self {
        let owner = view.and_then(|view| Some(Owner { uid: view.owner()?.1, view: Arc::clone(view) }));
        Self { view: view.cloned(), deletion_refusal, owner, caller: None, referrers: None, files: None }
    }

    pub(super) fn with_caller(self, caller: Option<Text>) -> Self {
        Self { caller, ..self }
    }

    pub(super) fn with_files(self, files: Option<FileReader>) -> Self {
        Self { files, ..self }
    }

    pub(super) fn with_referrers(self, referrers: Option<Referrers>) -> Self {
        Self { referrers, ..self }
    }
}

impl RowView {
    /// The field of the rule `owner`, and the principal's value for it. `None` for a visitor, who owns nothing.
    pub(crate) fn owner(&self) -> Option<(&RuleField, Text)> {
        let field = self.rules().owner()?;
        match self.auth().get("uid")? {
            Datum::String(uid) => Some((field, uid)),
            _ => None,
        }
    }
}

impl WriteRules for PrincipalRules {
    fn caller(&self) -> Option<&Text> {
        self.caller.as_ref()
    }

    fn is_restricted(&self) -> bool {
        self.view.is_some()
    }

    fn may_set_time(&self) -> bool {
        self.view.is_none()
    }

    fn is_visible(&self, row: &Datum) -> bool {
        self.view.as_ref().is_none_or(|view| view.is_visible(row))
    }

    fn hides_fields(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.hides_fields)
    }

    fn masked(&self, row: &Datum) -> Option<Datum> {
        self.view.as_ref()?.masked(row.view())
    }

    fn guard_fields(&self, stored: &Datum, given: Datum) -> Result<Datum, RowError> {
        match &self.view {
            Some(view) => view.guard_fields(stored, given),
            None => Ok(given),
        }
    }

    fn complete(&self, row: Datum) -> Datum {
        let Some(owner) = &self.owner else { return row };
        // Primary keys are completed where they are generated.
        match owner.view.rules().owner().filter(|field| field.kind() == FieldKind::Ordinary) {
            Some(field) => with_missing(&row, &mut field.path(), &owner.uid).unwrap_or(row),
            None => row,
        }
    }

    fn check(&self, old: &Datum, new: &Datum) -> Result<(), RowError> {
        if let Some(refusal) = self.deletion_refusal.as_ref().filter(|_| new.is_null()) {
            return Err(refusal.clone());
        }
        let Some(view) = &self.view else { return Ok(()) };
        if new.depth() > ROW_DEPTH_MAX && new.depth() > old.depth() {
            return Err(RowError::new(format!(
                "{LIMIT_REACHED}a row may be nested {ROW_DEPTH_MAX} levels deep."
            )));
        }

        let kind = match (old, new) {
            (Datum::Null, _) => WriteKind::Insert,
            (_, Datum::Null) => WriteKind::Delete,
            _ => WriteKind::Update,
        };
        view.allows_write(kind, old, new).map_err(|denial| RowError::new(denial.to_string()))
    }

    fn is_key_reserved(&self, row: &Datum) -> Result<bool, TableError> {
        let (Some(view), Some(referrers)) = (&self.view, &self.referrers) else { return Ok(false) };

        // A key that names the writer as the owner has never belonged to another user.
        let is_owner_in_key = view.rules().owner().is_some_and(|field| field.kind() != FieldKind::Ordinary);
        if is_owner_in_key && view.owner_clause().is_some_and(|owner| owner.matches(row.view())) {
            return Ok(false);
        }

        let uid = view.auth().get("uid").filter(RuleField::is_comparable);
        referrers.reserve(row, uid.as_ref())
    }

    fn may_name_file(&self, record: &Datum) -> Result<bool, TableError> {
        self.files.as_ref().map_or(Ok(false), |files| files.may_name(record))
    }

    fn quota(&self) -> Option<&dyn Quota> {
        let owner = self.owner.as_ref()?;
        owner.view.rules().rows_max().map(|_| owner as &dyn Quota)
    }
}

impl Quota for Owner {
    fn owner(&self) -> &[u8] {
        self.uid.as_bytes()
    }

    fn rows_max(&self) -> u64 {
        self.view.rules().rows_max().unwrap_or_default()
    }

    fn source(&self) -> Source {
        let uid = Datum::String(self.uid.clone());
        let index = self.view.owner_clause().and_then(ViewClause::index);
        rows_of_owner(self.view.rules().owner(), index, uid)
    }

    fn counts(&self, row: &Datum) -> bool {
        self.view.owner_clause().is_some_and(|clause| clause.matches(row.view()))
    }

    fn refusal(&self) -> RowError {
        let reason = format!("you own the maximum number of rows, which is {}", self.rows_max());
        RowError::new(Denial { rule: "rows_max", table: self.view.table_name(), reason }.to_string())
    }
}

/// A source with all rows of an owner, and perhaps others. `index` is the hidden one on the field.
fn rows_of_owner(field: Option<&RuleField>, index: Option<IndexId>, uid: Datum) -> Source {
    match (field, index) {
        (Some(field), Some(index)) if field.kind() == FieldKind::Ordinary => {
            Source::Index { index, ranges: vec![DatumRange::point(uid)] }
        }
        (Some(field), _) => field.keys_of(&uid),
        (None, _) => Source::Primary(DatumRange::all()),
    }
}

/// A copy of an object with a text at a path. `None` if the path has a value, or leads through one that is no object.
fn with_missing(row: &Datum, path: &mut dyn Iterator<Item = &Text>, text: &Text) -> Option<Datum> {
    let fields = row.as_object().filter(|_| row.pseudo_type().is_none())?;
    let name = path.next()?;
    let value = match fields.get(name) {
        Some(inner) => with_missing(&inner, path, text)?,
        None => nested(path, text),
    };
    let mut builder = fields.clone().into_builder();
    builder.insert(name.clone(), value);
    Some(Datum::Object(builder.build()))
}

/// A text within one object for each name.
fn nested(path: &mut dyn Iterator<Item = &Text>, text: &Text) -> Datum {
    let Some(name) = path.next() else { return Datum::String(text.clone()) };
    let mut builder = ObjectBuilder::new();
    builder.insert(name.clone(), nested(path, text));
    Datum::Object(builder.build())
}

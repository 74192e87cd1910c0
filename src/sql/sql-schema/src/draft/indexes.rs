//! Adding, renaming and removing indexes.

use photondb_base::IndexKind;
use photondb_catalog::{self as catalog, Definition, IndexOptions};
use photondb_datum::Text;
use photondb_exec::sql_keys::NO_ENTRY;
pub(super) use photondb_exec::sql_keys::wrapped;
use photondb_reql::index_function::IndexFunction;
use photondb_reql::print_index_create;
use photondb_reql::text::TextQuery;
use photondb_sql_plan::{Expr, ExprKind, TableColumn, parse_expression};
use photondb_sql_value::{Error, Kind, Result, SqlState, Type};
use photondb_table::{KeyIndex, UPDATED_COLUMN, USER_COLUMN, UniqueKey};

use super::computed::calls_routine;
use super::lexeme_indexes::LEXEMES;
use super::{Draft, mentions, with_renamed_column};
use crate::compile::{Compiler, has_stored_equality, quoted};
use crate::described_indexes::{index_name, primary_key_name};
use crate::lookup::{has_index, relation_exists};
use crate::notes::{IndexMethod, IndexNote};

/// The definition of an existing index.
pub(super) fn options(index: &catalog::Index) -> IndexOptions {
    IndexOptions {
        name: index.name.clone(),
        kind: index.kind.clone(),
        function: index.function.clone(),
        query: index.query.clone(),
    }
}

fn define(name: &str, function: IndexFunction) -> Result<IndexOptions> {
    let stored = function.encode().map_err(|error| Error::internal(error.to_string()))?;
    let query = print_index_create(name, &function).into();
    Ok(IndexOptions { name: name.into(), kind: function.kind, function: stored.into(), query })
}

/// The fields of an index whose function only returns these.
fn fields(function: &[u8]) -> Option<Vec<Text>> {
    IndexFunction::decode(function).ok()?.fields()
}

pub(super) fn check_unique_type(ty: Type) -> Result<()> {
    if has_stored_equality(ty) {
        Ok(())
    } else {
        Err(Error::unsupported(format!("a unique key of type {ty}")))
    }
}

pub(super) fn listed(parts: Vec<String>) -> String {
    if parts.len() == 1 { parts.concat() } else { format!("[{}]", parts.join(", ")) }
}

impl IndexNote {
    pub(crate) fn texts(&mut self) -> impl Iterator<Item = &mut String> {
        self.parts.iter_mut().map(|(text, _)| text).chain(&mut self.predicate)
    }
}

impl Draft<'_> {
    /// The stored name of the secondary index that has a name in SQL.
    pub fn stored_index(&self, name: &str) -> Option<String> {
        let keys = self.declarations.unique_keys.iter().map(|key| (&key.name, true));
        let mut all = keys.chain(self.indexes.values().map(|index| (&index.name, index.kind.is_unique())));
        let (stored, _) = all.find(|(stored, is_unique)| {
            index_name(&self.table.name, &self.notes, stored, *is_unique) == name
        })?;
        Some(stored.to_string())
    }

    pub fn is_constraint_index(&self, stored: &str) -> bool {
        match self.indexes.contains_key(stored) {
            true => self.notes.indexes.get(stored).is_some_and(|note| note.is_constraint),
            false => self.notes.unique_keys.get(stored) != Some(&false),
        }
    }

    /// Whether a table, a view or an index of the schema has a name.
    pub fn is_relation(&self, name: &str) -> bool {
        let mut others = self.state.tables_of(self.database).filter(|table| table.id != self.id);
        name == self.table.name
            || !self.key_columns().is_empty() && name == primary_key_name(&self.table.name, &self.notes)
            || self.stored_index(name).is_some()
            || others.any(|table| table.name == *name || has_index(table, name))
    }

    pub fn check_relation_name(&self, name: &str) -> Result<()> {
        let is_stored = self.indexes.contains_key(name)
            || self.declarations.indexes(&self.primary_key).iter().any(|key| *key.name == *name);
        if is_stored || self.is_relation(name) { Err(relation_exists(name)) } else { Ok(()) }
    }

    /// Compiles an index, and adds or replaces it. A unique one on plain columns becomes a key, to which others can refer.
    pub fn add_index(&mut self, name: &str, mut note: IndexNote) -> Result<()> {
        let bind = |text: &str, ty| self.bind(&parse_expression(text)?, ty);
        let parts: Vec<Expr> = note.parts.iter().map(|(text, _)| bind(text, None)).collect::<Result<_>>()?;
        let predicate =
            note.predicate.as_deref().map(|text| bind(text, Some(Type::new(Kind::Bool)))).transpose()?;
        if !parts.iter().chain(&predicate).all(|part| self.is_immutable(part)) {
            return Err(Error::new(
                SqlState::INVALID_OBJECT_DEFINITION,
                "the functions of an index must be immutable",
            ));
        }
        parts.iter().filter(|_| note.is_unique).try_for_each(|part| check_unique_type(part.ty))?;
        let is_wrapped = |is_required: bool| {
            if note.is_unique { note.are_nulls_equal } else { !is_required && parts.len() > 1 }
        };
        let plain = parts.iter().map(|part| {
            self.plain_column(part).map(|column| (column.name.clone(), is_wrapped(column.is_required)))
        });
        note.columns =
            plain.collect::<Option<_>>().filter(|_| note.method == IndexMethod::Ordered).unwrap_or_default();
        let columns: Vec<Text> = note.columns.iter().map(|(name, _)| name.as_str().into()).collect();
        let is_plain_key =
            note.is_unique && !note.are_nulls_equal && predicate.is_none() && !columns.is_empty();
        if is_plain_key && columns != self.key_columns() {
            self.drop_index(name);
            self.declarations.unique_keys.push(UniqueKey { name: name.into(), columns });
            self.notes.unique_keys.insert(name.to_owned(), note.is_constraint);
            return Ok(());
        }
        let ordered = IndexKind::Ordered { multi: false, unique: note.is_unique };
        let lexemes = self.lexeme_value(name, &mut note, &parts)?;
        let (kind, body) = match &note.method {
            _ if let Some(body) = &lexemes => (IndexKind::Named(LEXEMES.into()), body.clone()),
            IndexMethod::Ordered => match self.ordered_value(&note, &parts, predicate.as_ref()) {
                // Without its entries, queries are slower, and give the same results.
                Err(error) if error.state() == SqlState::FEATURE_NOT_SUPPORTED && !note.is_unique => {
                    self.host.notice(format!("index \"{name}\" stays empty: {}", error.message()));
                    note.method = IndexMethod::Empty;
                    note.access_method.get_or_insert_with(|| "btree".to_owned());
                    note.columns.clear();
                    (ordered, NO_ENTRY.to_owned())
                }
                Err(error)
                    if error.state() == SqlState::FEATURE_NOT_SUPPORTED && self.can_compute_index(&parts) =>
                {
                    (ordered, self.computed_index_value(name, &mut note, &parts)?)
                }
                value => {
                    self.remove_computed_fields(&mut note);
                    (ordered, value?)
                }
            },
            IndexMethod::Empty | IndexMethod::Lexemes => (ordered, NO_ENTRY.to_owned()),
            _ if predicate.is_some() => return Err(Error::unsupported("a partial text or vector index")),
            IndexMethod::Text(language) => {
                (IndexKind::Named("text".into()), self.text_value(&parts, language.as_deref())?)
            }
            IndexMethod::Vector(metric) => {
                (IndexKind::Named("vector".into()), self.vector_value(&parts, metric)?)
            }
        };
        note.reql = format!("row => {body}");
        let function = TextQuery::parse(&note.reql)
            .map_err(|error| Error::new(SqlState::STATEMENT_TOO_COMPLEX, error.message))?
            .ast;
        let index = define(name, IndexFunction { function, kind })?;
        self.host
            .shards()
            .check_index(&index.kind, &index.function)
            .map_err(|error| Error::invalid_parameter(error.message))?;
        self.indexes.insert(name.to_owned(), index);
        self.notes.indexes.insert(name.to_owned(), note);
        Ok(())
    }

    fn plain_column(&self, part: &Expr) -> Option<&TableColumn> {
        let ExprKind::Column(id) = part.kind else { return None };
        self.table.columns.get(id.0 as usize)
    }

    fn field(&self, part: &Expr) -> Option<String> {
        self.plain_column(part).map(|column| format!("row({})", quoted(&column.name)))
    }

    fn ordered_value(&self, note: &IndexNote, parts: &[Expr], predicate: Option<&Expr>) -> Result<String> {
        if parts.iter().chain(predicate).any(calls_routine) {
            return Err(Error::unsupported("a stored function in an index"));
        }

        let mut compiler = Compiler::new(self.host, "an index", &self.table.columns);
        let mut values = Vec::from_iter(self.is_per_user.then(|| format!("row({})", quoted(USER_COLUMN))));
        for (position, part) in parts.iter().enumerate() {
            let term = if note.is_unique { compiler.unique_term(part)? } else { compiler.term(part)? };
            // Objects and arrays with null are no keys, and equal computed decimals may differ in form.
            let is_ambiguous = part.ty.kind == Kind::Numeric && term.is_wide() && self.field(part).is_none();
            if note.is_unique && (is_ambiguous || part.ty.is_array || part.ty.kind == Kind::Jsonb) {
                return Err(Error::unsupported(format!("this unique index on {}", part.ty)));
            }
            let value = self.field(part).unwrap_or(term.text);
            let is_wrapped =
                note.columns.get(position).map_or(note.are_nulls_equal, |(_, is_wrapped)| *is_wrapped);
            values.push(if is_wrapped { wrapped(&value) } else { value });
        }
        let value = match predicate {
            Some(predicate) => {
                format!("r.branch({}, {}, null)", compiler.term(predicate)?.text, listed(values))
            }
            None => listed(values),
        };
        if note.is_unique && compiler.can_fail {
            return Err(Error::unsupported("a unique index on an expression that can fail"));
        }
        Ok(value)
    }

    fn text_value(&self, parts: &[Expr], language: Option<&str>) -> Result<String> {
        let field = |part: &Expr| {
            self.field(part).filter(|_| part.ty.kind.is_string() || part.ty.kind == Kind::Jsonb)
        };
        let fields = parts.iter().map(field).collect::<Option<_>>();
        let fields =
            fields.ok_or_else(|| Error::unsupported("a text index on anything but columns with text"))?;
        let language =
            language.map(|language| format!(", language: {}", quoted(language))).unwrap_or_default();
        Ok(format!("({{text: {}{language}}})", listed(fields)))
    }

    fn vector_value(&self, parts: &[Expr], metric: &str) -> Result<String> {
        let field =
            parts.first().filter(|part| parts.len() == 1 && part.ty.is(Kind::Vector) && part.ty.modifier > 0);
        let field = field.and_then(|part| Some((self.field(part)?, part.ty.modifier)));
        let (field, dimensions) = field
            .ok_or_else(|| Error::invalid_parameter("a vector index needs one column of type vector(n)"))?;
        Ok(format!("({{vector: {field}, dimensions: {dimensions}, metric: {}}})", quoted(metric)))
    }

    pub(super) fn index_note(&self, index: &IndexOptions) -> Option<IndexNote> {
        self.notes.indexes.get(index.name.as_str()).filter(|note| note.describes(&index.function)).cloned()
    }

    /// The indexes whose functions SQL does not understand.
    pub(super) fn opaque_indexes(&self) -> impl Iterator<Item = &IndexOptions> {
        self.indexes
            .values()
            .filter(|index| self.index_note(index).is_none() && fields(&index.function).is_none())
    }

    /// The indexes that are known to read a column.
    fn indexes_on(&self, column: &str) -> Vec<IndexOptions> {
        let reads = |index: &&IndexOptions| match self.index_note(index) {
            Some(mut note) => note.texts().any(|text| mentions(text, column)),
            None => fields(&index.function).is_some_and(|fields| fields.contains(&column.into())),
        };
        self.indexes.values().filter(reads).cloned().collect()
    }

    /// Adapts the indexes to a column that has a new name or type.
    pub(super) fn recompile_indexes(&mut self, old: &str, new: &str) -> Result<()> {
        for index in self.indexes_on(old) {
            if let Some(mut note) = self.index_note(&index) {
                for text in note.texts() {
                    *text = with_renamed_column(text, old, new)?;
                }
                self.add_index(&index.name, note)?;
            } else if let Some(mut fields) = fields(&index.function).filter(|_| old != new) {
                fields.iter_mut().filter(|field| ***field == *old).for_each(|field| *field = new.into());
                self.indexes.insert(
                    index.name.to_string(),
                    define(&index.name, IndexFunction::of_fields(&fields, index.kind))?,
                );
            }
        }
        Ok(())
    }

    pub(super) fn drop_indexes_on(&mut self, column: &str) {
        self.indexes_on(column).iter().for_each(|index| self.drop_index(&index.name));
    }

    pub fn drop_index(&mut self, stored: &str) {
        if let Some(mut note) = self.indexes.remove(stored).and_then(|index| self.index_note(&index)) {
            self.remove_computed_fields(&mut note);
        }
        self.declarations.unique_keys.retain(|key| key.name != *stored);
    }

    /// Renames an existing index, which may be the primary key.
    pub fn rename_index(&mut self, old: &str, new: &str) -> Result<()> {
        self.check_relation_name(new)?;
        self.notes.move_comment(old, new);
        let Some(stored) = self.stored_index(old) else {
            self.notes.primary_key = Some(new.to_owned());
            return Ok(());
        };
        if let Some(index) = self.indexes.remove(&stored) {
            self.indexes.insert(new.to_owned(), IndexOptions { name: new.into(), ..index });
            let note = self.notes.indexes.remove(&stored).unwrap_or_default();
            self.notes.indexes.insert(new.to_owned(), note);
        } else {
            self.declarations
                .unique_keys
                .iter_mut()
                .filter(|key| key.name == *stored)
                .for_each(|key| key.name = new.into());
            self.notes.unique_keys.insert(new.to_owned(), self.is_constraint_index(&stored));
        }
        Ok(())
    }

    /// The declarations with their notes, and all indexes.
    pub fn definition(&mut self) -> Result<Definition> {
        let mut comments = std::mem::take(&mut self.notes.comments);
        comments.retain(|key, _| match key.split_once(' ') {
            Some(("sequence", column)) => {
                self.declarations.column(column).is_some_and(|column| column.is_identity())
            }
            Some((_, name)) => self.constraint(name).is_some() || self.stored_index(name).is_some(),
            None => false,
        });
        self.notes.comments = comments;
        let Self { declarations, notes, indexes, .. } = self;
        notes.checks.retain(|name, _| declarations.checks.iter().any(|check| check.name == **name));
        notes.unique_keys.retain(|name, _| declarations.unique_keys.iter().any(|key| key.name == **name));
        notes.foreign_keys.retain(|name, _| declarations.foreign_keys.iter().any(|key| key.name == **name));
        notes.indexes.retain(|name, _| indexes.contains_key(name));
        declarations.sql = notes.encode()?;
        let primary_key = self.stored_primary_key();
        let checked = self.stored_declarations().checked(self.id, &primary_key);
        let declarations =
            checked.map_err(|error| Error::unsupported("this definition").with_detail(error.to_string()))?;
        let mut keys = declarations.indexes(&primary_key);
        let by_time = [USER_COLUMN, UPDATED_COLUMN].map(Text::from);
        if declarations.table_type.is_some() && !self.holds_deleted_rows() {
            keys.push(KeyIndex {
                name: &by_time[1],
                columns: &by_time[usize::from(!self.is_per_user)..],
                is_unique: false,
            });
        }
        let indexes =
            keys.iter().map(|key| self.key_index(key)).chain(self.indexes.values().cloned().map(Ok));
        Ok(Definition { indexes: indexes.collect::<Result<_>>()?, declarations })
    }

    fn key_index(&self, key: &KeyIndex<'_>) -> Result<IndexOptions> {
        if self.indexes.contains_key(key.name.as_str()) {
            return Err(relation_exists(key.name));
        }
        let kind = IndexKind::Ordered { multi: false, unique: key.is_unique };
        match self.old.as_ref().and_then(|old| old.indexes.get(key.name)) {
            Some(index) if index.kind == kind && fields(&index.function).as_deref() == Some(key.columns) => {
                Ok(options(index))
            }
            _ => define(key.name, IndexFunction::of_fields(key.columns, kind)),
        }
    }
}

//! Relations and constraints, by their OIDs and names.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use photondb_sql_plan::{
    Check, Enumeration, ForeignKey, Index, Routine, SequenceFacts, Table, TableColumn, TableKind, Trigger,
};
use photondb_sql_value::Result;

use crate::catalog::{Context, INFORMATION_SCHEMA, PG_CATALOG, PUBLIC};
use crate::oids::OidAllocator;
use crate::tables::system_tables;

/// System tables from this OID on are views in PostgreSQL.
const SYSTEM_VIEW_OID_MIN: u32 = 12_000;

/// A row of `pg_class`.
#[derive(Clone)]
pub(crate) struct Relation {
    pub oid: u32,
    pub name: Arc<str>,
    pub schema: Arc<str>,
    pub schema_oid: u32,
    /// The table that it is, or belongs to.
    pub table: Arc<Table>,
    pub part: Part,
}

/// Which part of its table a relation is.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Part {
    Rows,
    /// The index at this position.
    Index(usize),
    /// The counter of the column at this position.
    Sequence(usize),
}

impl Relation {
    /// Its `relkind`.
    pub(crate) fn kind(&self) -> char {
        match (self.part, &self.table.kind) {
            (Part::Index(_), _) => 'i',
            (Part::Sequence(_), _) => 'S',
            (Part::Rows, TableKind::View(_)) => 'v',
            (Part::Rows, TableKind::System) if self.oid >= SYSTEM_VIEW_OID_MIN => 'v',
            (Part::Rows, TableKind::MaterializedView) => 'm',
            (Part::Rows, _) => 'r',
        }
    }

    pub(crate) fn index(&self) -> Option<&Index> {
        if let Part::Index(position) = self.part { self.table.indexes.get(position) } else { None }
    }

    pub(crate) fn sequence(&self) -> Option<&SequenceFacts> {
        let Part::Sequence(position) = self.part else { return None };
        self.table.columns.get(position)?.sequence.as_deref()
    }

    /// The text of `COMMENT ON`.
    pub(crate) fn comment(&self) -> Option<&String> {
        match self.part {
            _ if self.oid == self.table.oid => self.table.comment.as_ref(),
            Part::Sequence(position) => {
                self.table.part_comments.get(&format!("sequence {}", self.table.columns.get(position)?.name))
            }
            _ => self.table.part_comments.get(&format!("index {}", self.name)),
        }
    }

    /// The OID of the type of its rows, or 0.
    pub(crate) fn row_type(&self) -> u32 {
        if self.part == Part::Rows && !self.is_system() { crate::oids::companion(self.oid) } else { 0 }
    }

    /// Whether it describes the server.
    pub(crate) fn is_system(&self) -> bool {
        self.table.kind == TableKind::System
    }
}

/// A row of `pg_constraint`.
pub(crate) struct Constraint {
    pub oid: u32,
    pub name: String,
    /// Its table.
    pub relation: Relation,
    pub rule: Rule,
}

impl Constraint {
    pub(crate) fn comment(&self) -> Option<&String> {
        self.relation.table.part_comments.get(&format!("constraint {}", self.name))
    }

    /// `None` unless it is deferrable, and else whether it is initially deferred.
    pub(crate) fn is_deferred(&self) -> Option<bool> {
        if let Rule::Reference(key) = &self.rule { key.is_deferred } else { None }
    }
}

/// What a constraint demands.
pub(crate) enum Rule {
    /// Distinct values in the index with this OID.
    Key(Box<Index>, u32),
    Check(Check),
    Reference(ForeignKey),
}

/// The other side of a foreign key.
pub(crate) struct Target<'a> {
    pub relation: &'a Relation,
    /// The positions of the referenced columns.
    pub columns: Vec<usize>,
    /// The unique index of these columns.
    pub index: Option<&'a Relation>,
}

/// An enum type.
pub(crate) struct EnumType {
    pub facts: Arc<Enumeration>,
    pub schema_oid: u32,
    pub comment: Option<String>,
    /// The id of the table that stands for it, if the user sees that.
    pub table: Option<u128>,
}

/// A stored function.
pub(crate) struct StoredFunction {
    pub oid: u32,
    pub schema_oid: u32,
    pub routine: Arc<Routine>,
}

/// A trigger with its table.
pub(crate) struct StoredTrigger {
    pub oid: u32,
    pub function_oid: u32,
    pub relation: Relation,
    pub trigger: Trigger,
}

/// All relations and constraints that a user may see.
#[derive(Default)]
pub(crate) struct Objects {
    pub relations: Vec<Relation>,
    pub constraints: Vec<Constraint>,
    pub functions: Vec<StoredFunction>,
    /// Those whose functions the user may see.
    pub triggers: Vec<StoredTrigger>,
    /// By their OIDs.
    pub enums: std::collections::BTreeMap<u32, EnumType>,
    /// The OIDs of the tables at either end of a foreign key.
    pub linked_tables: HashSet<u32>,
    relation_by_oid: HashMap<u32, usize>,
    relation_by_name: HashMap<(u32, Arc<str>), usize>,
    relation_by_part: HashMap<(u32, Part), usize>,
    constraint_by_oid: HashMap<u32, usize>,
    allocator: OidAllocator,
}

impl Objects {
    pub(crate) fn read(context: Context<'_>, infers_columns: bool) -> Result<Self> {
        let own = context.source.database();
        let mut tables = context.source.tables(infers_columns)?;
        // SQL cannot name the databases that have these names.
        tables.retain(|table| {
            table.schema == own || ![PUBLIC, PG_CATALOG, INFORMATION_SCHEMA].contains(&table.schema.as_str())
        });
        tables.sort_by(|a, b| (&a.schema, &a.name).cmp(&(&b.schema, &b.name)));
        if context.source.setting("application_name")? == "pg_dump" {
            tables.iter_mut().for_each(show_reql_view_as_table);
        }

        let mut objects = Self::default();
        for table in tables.into_iter().chain(system_tables()) {
            let is_system = table.kind == TableKind::System;
            let schema: Arc<str> =
                if is_system { &table.schema } else { context.schema_of(&table.schema) }.into();
            let Some(schema_oid) = context.schemas().oid(&schema) else { continue };
            let part = match &table.kind {
                // A restored copy has the same OID.
                TableKind::Enum(facts) if table.schema != own && objects.enums.contains_key(&facts.oid) => {
                    continue;
                }
                TableKind::Enum(facts) => {
                    objects.enums.insert(
                        facts.oid,
                        EnumType {
                            facts: Arc::clone(facts),
                            schema_oid,
                            comment: table.comment.clone(),
                            table: Some(table.id),
                        },
                    );
                    continue;
                }
                TableKind::Function(overloads) => {
                    for routine in overloads {
                        let types: Vec<_> = routine.inputs().map(|input| &input.ty).collect();
                        let oid = objects.allocator.derive(table.oid, &format!("{types:?}"));
                        objects.functions.push(StoredFunction {
                            oid,
                            schema_oid,
                            routine: Arc::clone(routine),
                        });
                    }
                    continue;
                }
                TableKind::Sequence => Part::Sequence(0),
                _ => Part::Rows,
            };
            objects.add(Relation {
                oid: table.oid,
                name: table.name.as_str().into(),
                schema,
                schema_oid,
                table,
                part,
            });
        }
        // Afterwards, so that a name means the table if an index has it too.
        for relation in objects.relations.clone().iter().filter(|relation| relation.part == Part::Rows) {
            objects.add_parts(relation);
        }
        Ok(objects)
    }

    fn add_parts(&mut self, owner: &Relation) {
        let table = &owner.table;
        for (position, index) in table.indexes.iter().enumerate().filter(|(_, index)| !index.is_hidden) {
            let oid = self.add_part(owner, &index.name, Part::Index(position));
            if index.is_constraint || index.is_primary {
                self.add_constraint(owner, &index.name, Rule::Key(Box::new(index.clone()), oid));
            }
        }
        for (position, column) in table.columns.iter().enumerate() {
            if let Some(sequence) = &column.sequence {
                self.add_part(owner, &sequence.name, Part::Sequence(position));
            }
            // The user may not see the schema of the type.
            if let Some(facts) = &column.enumeration {
                let schema_oid = owner.schema_oid;
                self.enums.entry(facts.oid).or_insert_with(|| EnumType {
                    facts: Arc::clone(facts),
                    schema_oid,
                    comment: None,
                    table: None,
                });
            }
        }
        for trigger in &table.triggers {
            let is_called = |function: &&StoredFunction| {
                let place = &function.routine.place;
                (&place.database, &place.name) == (&trigger.function.database, &trigger.function.name)
                    && function.routine.parameters.is_empty()
            };
            let function_oid = match trigger.function.is_built_in() {
                true => crate::routines::ROUTINES.named(&trigger.function.name).first().copied(),
                false => self.functions.iter().find(is_called).map(|function| function.oid),
            };
            let Some(function_oid) = function_oid else {
                continue;
            };
            let oid = self.allocator.derive(owner.oid, &format!("trigger {}", trigger.name));
            self.triggers.push(StoredTrigger {
                oid,
                function_oid,
                relation: owner.clone(),
                trigger: trigger.clone(),
            });
        }
        for check in &table.checks {
            self.add_constraint(owner, &check.name, Rule::Check(check.clone()));
        }
        for key in &table.foreign_keys {
            // Its definition would reveal a table that the user may not see.
            if self.relation(key.table_oid).is_some() {
                self.linked_tables.extend([table.oid, key.table_oid]);
                self.add_constraint(owner, &key.name, Rule::Reference(key.clone()));
            }
        }
    }

    fn add_part(&mut self, owner: &Relation, name: &str, part: Part) -> u32 {
        let oid = self.allocator.derive(owner.oid, name);
        self.add(Relation { oid, name: name.into(), part, ..owner.clone() });
        oid
    }

    fn add(&mut self, relation: Relation) {
        let position = self.relations.len();
        self.relation_by_oid.insert(relation.oid, position);
        self.relation_by_name.entry((relation.schema_oid, Arc::clone(&relation.name))).or_insert(position);
        self.relation_by_part.insert((relation.table.oid, relation.part), position);
        self.relations.push(relation);
    }

    fn add_constraint(&mut self, owner: &Relation, name: &str, rule: Rule) {
        let oid = self.allocator.derive(owner.oid, &format!("constraint {name}"));
        self.constraint_by_oid.insert(oid, self.constraints.len());
        self.constraints.push(Constraint { oid, name: name.to_owned(), relation: owner.clone(), rule });
    }

    pub(crate) fn relation(&self, oid: u32) -> Option<&Relation> {
        self.relations.get(*self.relation_by_oid.get(&oid)?)
    }

    /// The relation with a name in the first of some schemas that has one.
    pub(crate) fn find(&self, schemas: &[u32], name: &str) -> Option<&Relation> {
        self.relations
            .get(*schemas.iter().find_map(|schema| self.relation_by_name.get(&(*schema, name.into())))?)
    }

    pub(crate) fn part(&self, table: &Table, part: Part) -> Option<&Relation> {
        self.relations.get(*self.relation_by_part.get(&(table.oid, part))?)
    }

    pub(crate) fn function(&self, oid: u32) -> Option<&StoredFunction> {
        self.functions.iter().find(|function| function.oid == oid)
    }

    pub(crate) fn trigger(&self, oid: u32) -> Option<&StoredTrigger> {
        self.triggers.iter().find(|trigger| trigger.oid == oid)
    }

    /// Whether PostgreSQL would have triggers for a table, which include those of foreign keys.
    pub(crate) fn has_triggers(&self, relation: &Relation) -> bool {
        self.linked_tables.contains(&relation.oid)
            || relation.part == Part::Rows && !relation.table.triggers.is_empty()
    }

    pub(crate) fn constraint(&self, oid: u32) -> Option<&Constraint> {
        self.constraints.get(*self.constraint_by_oid.get(&oid)?)
    }

    /// The relations whose `relkind` is one of these letters.
    pub(crate) fn with_kinds(&self, kinds: &'static str) -> impl Iterator<Item = &Relation> {
        self.relations.iter().filter(move |relation| kinds.contains(relation.kind()))
    }

    /// The columns of the tables whose `relkind` is one of these letters, with their positions.
    pub(crate) fn columns(
        &self,
        kinds: &'static str,
    ) -> impl Iterator<Item = (&Relation, usize, &TableColumn)> {
        self.with_kinds(kinds).flat_map(|relation| {
            relation
                .table
                .columns
                .iter()
                .enumerate()
                .map(move |(position, column)| (relation, position, column))
        })
    }

    pub(crate) fn indexes(&self) -> impl Iterator<Item = (&Relation, &Index)> {
        self.relations.iter().filter_map(|relation| Some((relation, relation.index()?)))
    }

    pub(crate) fn sequences(&self) -> impl Iterator<Item = (&Relation, &SequenceFacts)> {
        self.relations.iter().filter_map(|relation| Some((relation, relation.sequence()?)))
    }

    /// The foreign key that a constraint is, and its other side.
    pub(crate) fn reference<'a>(
        &'a self,
        constraint: &'a Constraint,
    ) -> Option<(&'a ForeignKey, Target<'a>)> {
        let Rule::Reference(key) = &constraint.rule else { return None };
        let relation = self.relation(key.table_oid)?;
        let table = &relation.table;
        let columns: Vec<usize> =
            key.references.iter().filter_map(|name| column_position(table, name)).collect();
        let fits = |index: &Index| {
            index.is_unique
                && index.columns.len() == columns.len()
                && columns.iter().all(|column| index.columns.contains(column))
        };
        let index =
            table.indexes.iter().position(fits).and_then(|position| self.part(table, Part::Index(position)));
        Some((key, Target { relation, columns, index }))
    }
}

pub(crate) fn column_position(table: &Table, name: &str) -> Option<usize> {
    table.columns.iter().position(|column| column.name == name)
}

/// `pg_dump` gives up at a view that has no query in SQL. Of a table, it saves the rows.
fn show_reql_view_as_table(table: &mut Arc<Table>) {
    if table.kind == TableKind::MaterializedView && table.definition.is_none() {
        Arc::make_mut(table).kind = TableKind::Stored;
    }
}

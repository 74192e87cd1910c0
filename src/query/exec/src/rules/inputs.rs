//! The tables, fields and indexes on which the meaning of rules depends. In doubt, a name counts as used.

use std::collections::BTreeSet;

use photondb_catalog::{ClauseTest, Rules, RulesError, WriteRule};
use photondb_datum::{Datum, Text};
use photondb_plan::FunctionTemplate;
use photondb_reql::{Ast, TermId, TermType};

use super::LookedUpTable;
use super::function::{Uses, parse};
use super::lookup::Lookup;
use super::writes::WriteKind;

/// What the rules of a table read.
#[derive(Debug)]
#[non_exhaustive]
pub struct RuleInputs {
    /// The fields of the rows that they decide about.
    pub own: UsedNames,
    /// The tables in `with` and `references`, each with the names of its fields and indexes.
    pub looked_up: Vec<(LookedUpTable, UsedNames)>,
}

/// The names of fields and indexes that some functions may use.
#[derive(Clone, Debug, Default)]
pub struct UsedNames {
    names: BTreeSet<Text>,
    /// Whether a function computes names, or treats all fields alike.
    has_all: bool,
    has_primary_key: bool,
}

impl RuleInputs {
    /// Analyses rules.
    pub fn new(rules: &Rules) -> Result<Self, RulesError> {
        let mut own = UsedNames::default();
        for text in rules.read.iter().filter_map(|clause| clause.condition.as_ref()) {
            own.add_function(&*parse("where", text, &["auth", "row"], Uses::Nothing)?);
        }
        for kind in [WriteKind::Insert, WriteKind::Update, WriteKind::Delete] {
            if let WriteRule::Function(text) = kind.rule(rules) {
                own.add_function(&*parse(kind.name(), text, kind.parameters(), Uses::Time)?);
            }
        }
        // A function in `with` can return whole rows, whose fields the other rules read through `auth`.
        let mut through_auth = own.clone();
        let of_fields = || rules.field_rules.iter().flat_map(|rule| rule.read.iter().chain(&rule.write));
        for clause in rules.read.iter().chain(of_fields()) {
            if let ClauseTest::FieldAndAuth(_, path) | ClauseTest::AuthAndValue(path, _) = &clause.test {
                through_auth.names.extend(path.split('.').skip(1).map(Text::from));
            }
        }
        let compared = rules.fields().chain(of_fields().filter_map(|clause| clause.field()));
        own.names.extend(compared.filter_map(|field| field.path().next().cloned()));
        own.names.extend(rules.field_rules.iter().map(|rule| rule.name.clone()));
        let mut looked_up = Vec::new();
        for (name, text) in &rules.with {
            let lookup = Lookup::parse(name, text)?;
            let mut names = through_auth.clone();
            names.add_function(&lookup.template);
            looked_up.extend(lookup.tables.into_iter().map(|table| (table, names.clone())));
        }

        let primary_key = UsedNames { has_primary_key: true, ..UsedNames::default() };
        looked_up.extend(rules.referenced_tables().map(|table| (table.clone(), primary_key.clone())));
        Ok(Self { own, looked_up })
    }
}

/// Fails if a `where` reads a hidden field. Which rows are visible would reveal something about it.
pub(super) fn check_conditions(rules: &Rules) -> Result<(), RulesError> {
    for (clause, text) in rules.read.iter().filter_map(|clause| Some((clause, clause.condition.as_ref()?))) {
        let mut used = UsedNames::default();
        used.add_function(&*parse("where", text, &["auth", "row"], Uses::Nothing)?);
        if let Some(rule) = rules.field_rules.iter().find(|rule| rule.may_hide() && used.contains(&rule.name))
        {
            let problem = format!("It may read the field `{}`, and would reveal it.", rule.name);
            return Err(RulesError::new(&format!("{}.where", clause.name), problem));
        }
    }
    Ok(())
}

impl UsedNames {
    /// Whether a field or an index may be used.
    pub fn contains(&self, name: &str) -> bool {
        self.has_all || self.names.contains(&Text::from(name))
    }

    /// Whether rows are found by their primary key, without naming it.
    pub fn has_primary_key(&self) -> bool {
        self.has_primary_key
    }

    fn add_function(&mut self, function: &FunctionTemplate) {
        let ast = function.ast.as_ref();
        let is_auth = |id: &TermId| {
            ast.term_type(*id) == TermType::Var && ast.variable(*id) == function.parameters.first().copied()
        };
        for (id, term) in ast.terms() {
            let arguments = ast.args(id);
            let reads_claim = matches!(term, TermType::Bracket | TermType::GetField)
                && arguments.first().is_some_and(is_auth);
            if reads_claim || matches!(term, TermType::Db | TermType::Table) {
                continue;
            }
            let options = ast.optargs(id);
            for operand in arguments.iter().chain(options.iter().map(|(_, value)| value)) {
                if let Some(value) = ast.constant(*operand) {
                    self.add_constant(value);
                }
            }
            if term == TermType::MakeObj {
                self.names.extend(options.iter().map(|(name, _)| name.clone()));
            }
            let searches =
                matches!(term, TermType::Get | TermType::GetAll | TermType::Between | TermType::EqJoin);
            self.has_primary_key |= searches && ast.optarg(id, "index").is_none();
            self.has_all |= has_unknown_names(ast, id, term);
        }
    }

    fn add_constant(&mut self, value: &Datum) {
        match value {
            Datum::String(text) => {
                self.names.insert(text.clone());
            }
            Datum::Array(items) => items.to_vec().iter().for_each(|item| self.add_constant(item)),
            Datum::Object(fields) => {
                for (name, value) in fields.iter() {
                    self.names.insert(name.as_str().into());
                    self.add_constant(&value);
                }
            }
            _ => {}
        }
    }
}

/// Whether a term may read fields or indexes that the function does not spell out.
fn has_unknown_names(ast: &Ast, id: TermId, term: TermType) -> bool {
    let is_computed = |id: &TermId| {
        let is_spelled_out =
            matches!(ast.term_type(*id), TermType::Func | TermType::MakeObj | TermType::Asc | TermType::Desc);
        ast.constant(*id).is_none() && !is_spelled_out
    };
    if ast.optarg(id, "index").as_ref().is_some_and(is_computed) {
        return true;
    }
    let Some((subject, operands)) = ast.args(id).split_first() else { return false };
    let is_field = matches!(ast.term_type(*subject), TermType::Bracket | TermType::GetField);
    let is_row = matches!(
        ast.term_type(*subject),
        TermType::Var | TermType::Get | TermType::Without | TermType::Merge
    );
    match term {
        TermType::Bracket
        | TermType::GetField
        | TermType::HasFields
        | TermType::WithFields
        | TermType::Pluck
        | TermType::Without
        | TermType::OrderBy
        | TermType::Group
        | TermType::Min
        | TermType::Max
        | TermType::Sum
        | TermType::Avg => operands.iter().any(is_computed),
        TermType::Filter => operands.iter().any(is_computed) && !ast.has(TermType::ImplicitVar),
        TermType::EqJoin => operands.first().is_some_and(is_computed),
        TermType::Keys | TermType::Values | TermType::ToJsonString => !is_field,
        TermType::CoerceTo | TermType::Count => is_row,
        _ => false,
    }
}

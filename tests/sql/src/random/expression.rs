//! Typed expressions from templates. They avoid errors that depend on the order of evaluation.
//!
//! In a template, `{i}` is an expression of the type with that letter, `{r}` one of the result's type, and `{x}` one
//! of a type that is chosen once. `{#x}` is a literal, `{?xi}` a query with such columns, and `{=}` a comparison.

use super::Generator;
use super::tables::{Column, Type};
use super::tree::{Node, sql};

const ANY_TYPE: &[&str] = &[
    "coalesce({r}, {r})",
    "nullif({r}, {r})",
    "greatest({r}, {r})",
    "least({r}, {r})",
    "CASE WHEN {b} THEN {r} ELSE {r} END",
    "CASE WHEN {b} THEN {r} END",
    "CASE {x} WHEN {x} THEN {r} WHEN {#x} THEN {r} END",
    "(ARRAY[{r}, {r}])[{i}]",
];
const SUBQUERY_TESTS: &[&str] = &[
    "EXISTS ({?x})",
    "(NOT EXISTS ({?x}))",
    "({x} IN ({?x}))",
    "({x} NOT IN ({?x}))",
    "({x} {=} ANY ({?x}))",
    "({x} {=} ALL ({?x}))",
    "(({x}, {i}) IN ({?xi}))",
    "(({x}, {i}) NOT IN ({?xi}))",
];
/// Conditions that a key or an index can answer.
const COLUMN_TESTS: &[&str] = &[
    "{x} = {#x}",
    "{x} {=} {#x}",
    "{#x} {=} {x}",
    "{x} IN ({#x}, {#x}, {#x})",
    "{x} BETWEEN {#x} AND {#x}",
    "{x} IS NULL",
    "{x} IS NOT NULL",
    "{x} = ANY (ARRAY[{#x}, {#x}])",
    "{s} LIKE 'a%'",
    "{i} {=} {#n}",
    "{i} {=} {#l}",
    "{n} {=} 2.495",
    "{d} {=} {#t}",
    "({x}, {i}) {=} ({#x}, {#i})",
    "({x} = {#x} OR {x} {=} {#x})",
];

fn scalar_templates(result: Type) -> &'static [&'static str] {
    match result {
        Type::Integer => &[
            "({i} + {i})",
            "({i} - {i})",
            "({i} * {#i})",
            "({i} / nullif({i}, 0))",
            "({i} % 3)",
            "(- {i})",
            "abs({i})",
            "length({s})",
            "CAST({n} AS int)",
            "CAST({f} AS int)",
            "CAST({b} AS int)",
            "(({d} - {d}) % 7)",
            "extract(month FROM {d})::int",
            "strpos({s}, {s})",
        ],
        Type::BigInteger => &["({l} + {i})", "({l} - {l})", "({l} / 2)", "({l} % 5)", "CAST({i} AS bigint)"],
        Type::Decimal => &[
            "({n} + {n})",
            "({n} - {i})",
            "({n} * {i})",
            "round({n} * {n}, 2)",
            "round({n} / nullif({n}, 0), 2)",
            "CAST({f} AS numeric(20, 2))",
            "abs({n})",
            "({n} % 2)",
        ],
        Type::Float => &["({f} + {f})", "({f} - {i})", "({f} * {#f} + 0)", "({f} / 2)", "floor({f})"],
        Type::Text => &[
            "({s} || {s})",
            "upper({s})",
            "substr({s}, {i}, 2)",
            "trim({s})",
            "CAST({x} AS text)",
            "concat({x}, {s})",
            "replace({s}, 'a', {s})",
            "({n} * {n} / 3)::text",
            "({t} - {t})::text",
            "(jsonb_build_object('k', {x}) ->> 'k')",
            "ROW({x}, {s})::text",
        ],
        Type::Boolean => &[
            "({x} {=} {x})",
            "({x} = {x})",
            "({i} {=} {l})",
            "({n} {=} {i})",
            "({f} {=} {n})",
            "({b} AND {b})",
            "({b} OR {b})",
            "({x} = {x} OR {b})",
            "(NOT {b})",
            "({x} IS NULL)",
            "({x} IS NOT NULL)",
            "({b} IS NOT TRUE)",
            "({b} IS FALSE)",
            "({x} IS DISTINCT FROM {x})",
            "({x} IS NOT DISTINCT FROM {x})",
            "({x} NOT BETWEEN {x} AND {x})",
            "({x} IN ({x}, {#x}))",
            "({x} NOT IN ({#x}, {#x}))",
            "({s} LIKE '%b%')",
            "({s} NOT ILIKE '_')",
            "(({x}, {i}) {=} ({x}, {i}))",
            "({x} {=} ALL (ARRAY[{x}, {x}]))",
        ],
        Type::Date => &["({d} + {i})", "({d} - {i})", "CAST({t} AS date)"],
        Type::Timestamp => {
            &["({d} + interval '1 month')", "({t} - {i} * interval '12 hours')", "date_trunc('week', {t})"]
        }
    }
}

/// Each aggregate, and the cast that gives its result the wanted type.
fn aggregate_templates(result: Type) -> &'static [(&'static str, &'static str)] {
    match result {
        Type::Integer => &[
            ("min({i})", ""),
            ("max({i})", ""),
            ("count(*)", "::int"),
            ("count({x})", "::int"),
            ("sum({i})", "::int"),
            ("bit_or({i})", ""),
        ],
        Type::BigInteger => &[("count(*)", ""), ("count({x})", ""), ("sum({i})", ""), ("max({l})", "")],
        Type::Decimal => &[("sum({n})", ""), ("min({n})", ""), ("avg({n})", "::numeric(20, 2)")],
        Type::Float => &[("sum({f})", ""), ("max({f})", "")],
        Type::Text => &[
            ("min({s})", ""),
            ("max({s})", ""),
            ("avg({i})", "::text"),
            ("avg({n})", "::text"),
            ("sum({l})", "::text"),
            ("stddev({i})", "::text"),
        ],
        Type::Boolean => &[("bool_and({b})", ""), ("bool_or({b})", "")],
        Type::Date | Type::Timestamp => &[("min({r})", ""), ("max({r})", "")],
    }
}

/// What an expression can use.
#[derive(Clone, Copy)]
pub(super) struct Scope<'a> {
    pub(super) columns: &'a [Column],
    /// How many more levels of operators there may be.
    pub(super) depth: u32,
    /// How many more levels of subqueries there may be.
    pub(super) nesting: u32,
}

impl<'a> Scope<'a> {
    pub(super) fn flat(columns: &'a [Column], depth: u32) -> Self {
        Self { columns, depth, nesting: 0 }
    }
}

impl Generator {
    pub(super) fn expression(&mut self, result: Type, scope: Scope<'_>) -> Node {
        let is_test = result == Type::Boolean;
        if scope.depth == 0 || self.chance(if is_test { 10 } else { 50 }) {
            return Node::from(self.operand(result, scope.columns)).typed(result);
        }
        let template = if scope.nesting > 0 && self.chance(30) {
            if !is_test || self.chance(10) {
                return sql!["(", self.single_value(result, scope.columns, scope.nesting - 1), ")"]
                    .typed(result);
            }
            self.pick(SUBQUERY_TESTS)
        } else if self.chance(if is_test { 10 } else { 30 }) {
            self.pick(ANY_TYPE)
        } else {
            self.pick(scalar_templates(result))
        };
        self.expand(template, result, Scope { depth: scope.depth - 1, ..scope }).typed(result)
    }

    /// A column, or now and then a literal.
    pub(super) fn operand(&mut self, value_type: Type, columns: &[Column]) -> String {
        let fitting: Vec<_> = columns.iter().filter(|column| column.1 == value_type).collect();
        if fitting.is_empty() || self.chance(8) {
            self.literal(value_type, 10)
        } else {
            self.pick(&fitting).0.clone()
        }
    }

    pub(super) fn column_test(&mut self, columns: &[Column]) -> Node {
        let template = self.pick(COLUMN_TESTS);
        self.expand(template, Type::Boolean, Scope::flat(columns, 0)).typed(Type::Boolean)
    }

    fn expand(&mut self, template: &str, result: Type, scope: Scope<'_>) -> Node {
        let chosen = if scope.columns.is_empty() { self.any_type() } else { self.pick(scope.columns).1 };
        let types = |letters: &str| -> Vec<_> {
            let all = Type::LETTERS.into_iter().chain([("r", result), ("x", chosen)]);
            letters
                .chars()
                .filter_map(|letter| all.clone().find(|(name, _)| name.starts_with(letter)))
                .map(|(_, found)| found)
                .collect()
        };
        let parts = template.split(['{', '}']).enumerate().map(|(index, part)| match part.chars().next() {
            _ if index % 2 == 0 => part.into(),
            Some('=') => self.pick(&["=", "<>", "<", "<=", ">", ">="]).into(),
            Some('#') => self.literal(types(part)[0], 7).into(),
            Some('?') => self.query(&types(part), scope.columns, scope.nesting - 1),
            _ => self.expression(types(part)[0], scope),
        });
        Node::list(parts, "")
    }

    /// An aggregate of a group, or of a window if there is one.
    pub(super) fn aggregate(&mut self, result: Type, columns: &[Column], window: Option<Node>) -> Node {
        let scope = Scope::flat(columns, 1);
        let (template, mut cast) = self.pick(aggregate_templates(result));
        let distinct =
            if window.is_none() && !template.contains('*') && self.chance(20) { "(DISTINCT " } else { "(" };
        let call = if window.is_none() && result == Type::Text && self.chance(40) {
            let (column, _) = self.pick(columns);
            cast = "::text";
            sql![
                self.pick(&["array_agg", "jsonb_agg"]),
                distinct,
                &column,
                " ORDER BY ",
                &column,
                self.direction(),
                ")"
            ]
        } else {
            self.expand(&template.replacen('(', distinct, 1), result, scope)
        };
        // The columns of a window may be aggregates, which a filter cannot contain.
        let filter_percent = if columns.iter().any(|(column, _)| column.contains('(')) { 0 } else { 15 };
        let filter = self.maybe(filter_percent, |this| {
            sql![" FILTER (WHERE ", this.expression(Type::Boolean, scope), ")"]
        });
        sql![call, filter, window.unwrap_or_default(), cast]
    }

    /// A window function. If it `may_count_rows`, it may order by all columns and use the positions of rows.
    pub(super) fn window(&mut self, result: Type, columns: &[Column], may_count_rows: bool) -> Node {
        let partition = self.maybe(60, |this| sql!["PARTITION BY ", this.pick(columns).0, " "]);
        let (first, first_type) = self.pick(columns);
        let mut order = first + self.direction();
        let counts_rows = may_count_rows && self.chance(50);
        if counts_rows {
            order.extend(columns.iter().flat_map(|(column, _)| [", ", column]));
        }
        let unit = match first_type {
            _ if counts_rows => " ROWS",
            Type::Integer | Type::BigInteger | Type::Decimal | Type::Float => {
                self.pick(&[" RANGE", " GROUPS"])
            }
            _ => " GROUPS",
        };
        let start = self.pick(&["UNBOUNDED PRECEDING", "2 PRECEDING", "CURRENT ROW", "1 FOLLOWING"]);
        let ends = ["UNBOUNDED FOLLOWING", "1 FOLLOWING", "CURRENT ROW", "1 PRECEDING"];
        let end = self.pick(if start.ends_with("PRECEDING") { &ends } else { &ends[..2] });
        let frame = self.maybe(50, |_| sql![unit, " BETWEEN ", start, " AND ", end]);
        let order =
            if counts_rows || self.chance(80) { sql!["ORDER BY ", order, frame] } else { Node::default() };
        let window = sql![" OVER (", partition, order, ")"];
        let templates: &[_] = match (result, counts_rows) {
            (Type::Integer | Type::BigInteger, false) => &["rank()", "dense_rank()"],
            (Type::Text, false) => &["percent_rank()", "cume_dist()"],
            (_, false) => &[],
            (Type::Integer, true) => &["row_number()", "ntile(3)", "lag({r})"],
            (_, true) => {
                &["lag({r})", "lead({r}, 2, {r})", "first_value({r})", "last_value({r})", "nth_value({r}, 2)"]
            }
        };
        if templates.is_empty() || self.chance(40) {
            return self.aggregate(result, columns, Some(window));
        }
        let template = self.pick(templates);
        sql![self.expand(template, result, Scope::flat(columns, 0)), window, "::", result.name()]
    }
}

//! Queries with joins, subqueries, groups, windows and set operations. Their columns are named `c1`, `c2` and so on.

use super::Generator;
use super::expression::Scope;
use super::tables::{Column, Relation, Type};
use super::tree::{Node, sql};

impl Generator {
    pub(super) fn statement(&mut self) -> Node {
        self.alias_count = 0;
        self.reads_large_table = false;
        let types = self.row_types();
        let nesting = self.pick(&[0, 1, 1, 2]);
        if self.chance(20) {
            return self.lookup();
        } else if self.chance(90) {
            return self.query(&types, &[], nesting);
        }
        let shared_types = self.row_types();
        // The body may join it with itself, so it must be small.
        self.reads_large_table = true;
        let shared = self.query(&shared_types, &[], 0);
        self.reads_large_table = false;
        let table_count = self.relations.len();
        // Half of all choices then fall on it.
        self.relations.resize(
            2 * table_count,
            Relation { name: "shared".to_owned(), columns: output_columns(&shared_types) },
        );
        let body = self.query(&types, &[], nesting);
        self.relations.truncate(table_count);
        sql![sql!["WITH shared AS (", shared, ") "].optional(), body]
    }

    /// A query of one table, which its key or an index may serve.
    fn lookup(&mut self) -> Node {
        let Relation { name, columns } = self.relation();
        let tested = [self.pick(&columns), self.pick(&columns)];
        let second = self.maybe(50, |this| sql![" AND ", this.column_test(&tested)]);
        let filter = self.maybe(85, |this| sql![" WHERE ", this.column_test(&tested), second]);
        let selected = &tested[..self.random.usize(1..3)];
        let list = Node::list(selected.iter().map(|(column, _)| column.into()), ", ");
        sql![
            "SELECT ",
            list,
            " FROM ",
            name,
            filter,
            self.maybe(60, |this| this.order_and_limit(selected.len()))
        ]
    }

    pub(super) fn query(&mut self, types: &[Type], outer: &[Column], nesting: u32) -> Node {
        let first = self.select(types, outer, nesting);
        let second = self.maybe(12, |this| {
            let operator = this.pick(&[" UNION", " INTERSECT", " EXCEPT"]);
            sql![operator, this.pick(&[" (", " ALL ("]), this.query(types, outer, 0), ")"]
        });
        sql![first, second, self.maybe(25, |this| this.order_and_limit(types.len()))]
    }

    /// A query with one column and at most one row.
    pub(super) fn single_value(&mut self, result: Type, outer: &[Column], nesting: u32) -> Node {
        if self.chance(35) {
            return sql![self.select(&[result], outer, nesting), " ORDER BY 1", self.direction(), " LIMIT 1"];
        }
        let (source, columns) = self.filtered_source(outer, nesting);
        sql!["SELECT ", self.aggregate(result, &columns, None), source]
    }

    fn select(&mut self, types: &[Type], outer: &[Column], nesting: u32) -> Node {
        let (source, mut columns) = self.filtered_source(outer, nesting);
        let is_grouped = self.chance(25);
        let grouping = if is_grouped { self.grouping(types, &mut columns) } else { Node::default() };
        let has_windows = self.chance(15);
        let visible = if self.chance(20) { [&columns, outer].concat() } else { columns.clone() };
        let scope = Scope { columns: &visible, depth: 2, nesting: if is_grouped { 0 } else { nesting } };
        let distinct = self.maybe(12, |_| "DISTINCT ".into());
        let items = types.iter().enumerate().map(|(index, result)| {
            let value = match has_windows && self.chance(60) {
                true => self.window(*result, &columns, index == 0).typed(*result),
                false => self.expression(*result, scope),
            };
            sql![value, format!(" AS c{}", index + 1)]
        });
        sql!["SELECT ", distinct, Node::list(items, ", "), source, grouping]
    }

    /// `GROUP BY` and `HAVING`. Replaces the columns by the keys and some aggregates.
    fn grouping(&mut self, types: &[Type], columns: &mut Vec<Column>) -> Node {
        let mut results: Vec<_> = (0..self.random.usize(..3)).map(|_| self.pick(columns)).collect();
        let keys = results.iter().map(|(key, _)| &**key).collect::<Vec<_>>().join(", ");
        let clause = if keys.is_empty() {
            String::new()
        } else if self.chance(15) {
            results.push((format!("grouping({keys})"), Type::Integer));
            format!(" GROUP BY {} ({keys})", self.pick(&["ROLLUP", "CUBE", "GROUPING SETS"]))
        } else {
            format!(" GROUP BY {keys}")
        };
        results
            .extend(types.iter().map(|result| (self.aggregate(*result, columns, None).to_string(), *result)));
        *columns = results;
        let having =
            self.maybe(30, |this| sql![" HAVING ", this.expression(Type::Boolean, Scope::flat(columns, 1))]);
        sql![Node::from(clause).optional(), having]
    }

    /// `FROM` and `WHERE`.
    fn filtered_source(&mut self, outer: &[Column], nesting: u32) -> (Node, Vec<Column>) {
        let tables = self.pick(if outer.is_empty() { &[1, 1, 2, 2, 3] } else { &[1, 1, 1, 1, 2] });
        let (source, columns) = self.join(tables, outer, nesting);
        let visible = [&columns, outer].concat();
        let mut conditions = Vec::new();
        if !outer.is_empty() && self.chance(65) {
            let operator = self.pick(&[" = ", " = ", " = ", " < ", " <> "]);
            conditions.push(self.link(&columns, operator, outer));
        }
        if self.chance(12) {
            conditions.push(self.column_test(&columns));
        }
        if self.chance(if nesting > 0 { 55 } else { 20 }) {
            conditions.push(self.expression(Type::Boolean, Scope { columns: &visible, depth: 2, nesting }));
        }
        let keyword = if conditions.is_empty() { "" } else { " WHERE " };
        (sql![" FROM ", source, sql![keyword, Node::list(conditions, " AND ")].optional()], columns)
    }

    fn join(&mut self, tables: usize, outer: &[Column], nesting: u32) -> (Node, Vec<Column>) {
        if tables == 1 {
            let is_derived = nesting > 0 && self.chance(25);
            return self.source(is_derived, outer, nesting);
        }
        let right_tables = self.random.usize(1..tables);
        let (left, left_columns) = self.join(tables - right_tables, outer, nesting);
        let kind = self.pick(&["", "", " LEFT", " LEFT", " RIGHT", " FULL", " CROSS"]);
        let is_lateral = nesting > 0 && !matches!(kind, " RIGHT" | " FULL") && self.chance(15);
        let (right, right_columns) = if is_lateral {
            self.source(true, &left_columns, nesting)
        } else {
            self.join(right_tables, outer, nesting)
        };
        let right = match right_tables {
            _ if is_lateral => sql!["LATERAL ", right],
            1 => right,
            _ => sql!["(", right, ")"],
        };
        let columns = [&left_columns[..], &right_columns].concat();
        let operator = if kind == " FULL" || self.chance(80) {
            " = "
        } else {
            self.pick(&[" < ", " IS NOT DISTINCT FROM "])
        };
        let link = self.link(&left_columns, operator, &right_columns);
        let scope =
            Scope { columns: &columns, depth: 1, nesting: if kind == " FULL" { 0 } else { nesting.min(1) } };
        let connective = if kind == " FULL" || self.chance(80) { " AND " } else { " OR " };
        let more = self.maybe(35, |this| sql![connective, this.expression(Type::Boolean, scope)]);
        let condition = if kind == " CROSS" { Node::default() } else { sql![" ON ", link, more] };
        (sql![left, sql![kind, " JOIN ", right, condition].optional()], columns)
    }

    /// A comparison of columns from both lists, if they have a type in common.
    fn link(&mut self, left: &[Column], operator: &str, right: &[Column]) -> Node {
        let pairs: Vec<_> =
            left.iter().flat_map(|a| right.iter().filter(|b| a.1 == b.1).map(|b| [&*a.0, &*b.0])).collect();
        let operands = if pairs.is_empty() { ["1", "1"] } else { self.pick(&pairs) };
        Node::from(operands.join(operator)).typed(Type::Boolean)
    }

    fn source(&mut self, is_derived: bool, outer: &[Column], nesting: u32) -> (Node, Vec<Column>) {
        let (source, columns) = if is_derived {
            let types = self.row_types();
            (sql!["(", self.query(&types, outer, nesting - 1), ")"], output_columns(&types))
        } else {
            let Relation { name, columns } = self.relation();
            (name.into(), columns)
        };
        self.alias_count += 1;
        let alias = format!("r{}", self.alias_count);
        (
            sql![source, " ", &alias],
            columns.into_iter().map(|(name, value_type)| (format!("{alias}.{name}"), value_type)).collect(),
        )
    }

    fn relation(&mut self) -> Relation {
        if !self.large_tables.is_empty() && !self.reads_large_table && self.chance(60) {
            self.reads_large_table = true;
            return self.large_tables[self.random.usize(..self.large_tables.len())].clone();
        }
        let relation = self.relations[self.random.usize(..self.relations.len())].clone();
        // Empty results prove little.
        if relation.name == "tiny" && self.chance(80) { self.relation() } else { relation }
    }

    /// Orders by all columns, so that only identical rows are tied.
    fn order_and_limit(&mut self, width: usize) -> Node {
        let mut keys: Vec<_> =
            (1..=width).map(|position| format!("{position}{}", self.direction())).collect();
        self.random.shuffle(&mut keys);
        let limit = self.maybe(60, |this| format!(" LIMIT {}", this.random.u32(..7)).into());
        let offset = self.maybe(25, |this| format!(" OFFSET {}", this.random.u32(..4)).into());
        sql![" ORDER BY ", keys.join(", "), limit, offset]
    }

    pub(super) fn direction(&mut self) -> &'static str {
        self.pick(&["", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
    }

    fn row_types(&mut self) -> Vec<Type> {
        (0..self.random.usize(1..4)).map(|_| self.any_type()).collect()
    }

    /// An optional part, in this percentage of the calls.
    pub(super) fn maybe(&mut self, percent: u32, part: impl FnOnce(&mut Self) -> Node) -> Node {
        if self.chance(percent) { part(self).optional() } else { Node::default() }
    }
}

fn output_columns(types: &[Type]) -> Vec<Column> {
    (1..).zip(types).map(|(position, value_type)| (format!("c{position}"), *value_type)).collect()
}

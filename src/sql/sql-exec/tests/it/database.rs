//! Tables in memory that count what is read, with a budget and a way to cancel.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use photondb_sql_exec::{
    Access, Context, Cursor, MemoryBudget, PreparedQuery, Row, Sink, Statistics, TableReader,
};
use photondb_sql_plan::{Action, Field, Index, IndexKind, Schema, Syntax, Table, TableColumn, bind, parse};
use photondb_sql_value::{
    Environment, Error, FixedEnvironment, Kind, Result, SqlState, TimeZone, Type, Value, to_text,
};

/// `users (id, name, position)` has 100 rows. `orders (id, user_id, amount)` has 10 for each user.
pub struct Database {
    tables: Vec<(Arc<Table>, Vec<Row>)>,
    pub rows_read: Arc<AtomicUsize>,
    pub free_bytes: AtomicUsize,
    /// The statement is cancelled after this many checks.
    pub remaining_checks: AtomicUsize,
    time_zone: TimeZone,
}

fn table(name: &str, columns: [(&str, Kind); 3], indexed: usize, kind: IndexKind) -> Arc<Table> {
    let column = |(name, kind): (&str, Kind)| TableColumn {
        name: name.into(),
        ty: Type::new(kind),
        is_required: name == "id",
        ..TableColumn::default()
    };
    let key =
        Index { name: "key".into(), columns: vec![0], is_primary: true, is_unique: true, ..Index::default() };
    let index_name = columns[indexed].0.to_owned();
    let index = Index {
        name: index_name.clone(),
        stored_name: Some(index_name),
        columns: vec![indexed],
        kind,
        ..Index::default()
    };
    Arc::new(Table {
        name: name.into(),
        columns: columns.map(column).into(),
        indexes: vec![key, index],
        ..Table::default()
    })
}

impl Database {
    pub fn new() -> Arc<Self> {
        let users = table(
            "users",
            [("id", Kind::Int4), ("name", Kind::Text), ("position", Kind::Vector)],
            2,
            IndexKind::Vector("<->"),
        );
        let orders = table(
            "orders",
            [("id", Kind::Int4), ("user_id", Kind::Int4), ("amount", Kind::Int4)],
            1,
            IndexKind::Ordered,
        );
        let user = |id: i32| vec![id.into(), format!("user {id}").into(), Value::Vector([id as f32].into())];
        let order = |id: i32| vec![id.into(), (id % 100).into(), (id % 7).into()];
        Arc::new(Self {
            tables: vec![(users, (0..100).map(user).collect()), (orders, (0..1000).map(order).collect())],
            rows_read: Arc::default(),
            free_bytes: AtomicUsize::new(1 << 30),
            remaining_checks: AtomicUsize::new(usize::MAX),
            time_zone: TimeZone::default(),
        })
    }

    pub fn prepare(&self, text: &str) -> PreparedQuery {
        let Syntax::Data(statement) = parse(text).unwrap().remove(0).syntax else {
            panic!("not a query: {text}")
        };
        let Action::Query(plan) = bind(&statement, self, &[]).unwrap().action else {
            panic!("not a query: {text}")
        };
        PreparedQuery::new(plan, self).unwrap()
    }

    pub fn context(self: &Arc<Self>) -> Context {
        Context {
            reader: self.clone(),
            environment: self.clone(),
            parameters: [].into(),
            budget: self.clone(),
            spill_directory: None,
            uses_fast_path: true,
        }
    }

    /// The result as text, with commas between values and semicolons between rows.
    pub fn query(&self, text: &str, context: &Context) -> std::result::Result<String, SqlState> {
        let query = self.prepare(text);
        let free_bytes = self.free_bytes.load(Relaxed);
        let rows = query.run(context).and_then(|rows| rows.collect());
        assert_eq!(self.free_bytes.load(Relaxed), free_bytes, "memory was not given back: {text}");
        let line = |row: &Row| {
            let values = row
                .iter()
                .zip(query.columns())
                .map(|(value, column)| to_text(value, column.ty, self).unwrap());
            values.collect::<Vec<_>>().join(",")
        };
        Ok(rows.map_err(|error| error.state())?.iter().map(line).collect::<Vec<_>>().join(";"))
    }

    fn rows(&self, table: &Table) -> &[Row] {
        &self.tables.iter().find(|(other, _)| other.name == table.name).unwrap().1
    }
}

impl Schema for Database {
    fn table(&self, _: Option<&str>, name: &str) -> Result<Option<Arc<Table>>> {
        Ok(self.tables.iter().map(|(table, _)| table).find(|table| table.name == name).cloned())
    }
}

impl Statistics for Database {
    fn estimated_rows(&self, table: &Table) -> u64 {
        self.rows(table).len() as u64
    }

    fn is_stored_in_order(&self, _: &Table, _: usize) -> bool {
        true
    }
}

impl TableReader for Database {
    fn count(&self, table: &Arc<Table>) -> Result<Option<u64>> {
        Ok(Some(self.estimated_rows(table)))
    }

    fn open(&self, table: &Arc<Table>, fields: &[Field], access: Access<'_>) -> Result<Box<dyn Cursor>> {
        let mut rows: Vec<&Row> = self.rows(table).iter().collect();
        let key = |row: &Row, index: usize| row[table.indexes[index].columns[0]].as_int().unwrap();
        match access {
            Access::All => {}
            Access::Keys { index, keys } => rows.retain(|row| keys.contains(&vec![key(row, index).into()])),
            Access::Range { index, lower, upper, is_reverse, .. } => {
                let number = |bound: Bound<&Value>| bound.map(|value| value.as_int().unwrap());
                rows.retain(|row| {
                    std::ops::RangeBounds::contains(&(number(lower), number(upper)), &key(row, index))
                });
                rows.sort_by_key(|row| if is_reverse { -key(row, index) } else { key(row, index) });
            }
            Access::Nearest { vector, count, .. } => {
                rows.sort_by_key(|row| key(row, 0).abs_diff(vector[0] as i64));
                rows.truncate(count);
            }
            Access::Search { .. } | Access::Lexemes { .. } => panic!("there is no text index"),
        }
        let value = |row: &Row, field: &Field| {
            if let Field::Column(column) = field {
                row[*column].clone()
            } else {
                panic!("{field:?} is not needed")
            }
        };
        let rows: Vec<Row> =
            rows.into_iter().map(|row| fields.iter().map(|field| value(row, field)).collect()).collect();
        Ok(Box::new(CountingCursor(rows.into_iter(), self.rows_read.clone())))
    }
}

struct CountingCursor(std::vec::IntoIter<Row>, Arc<AtomicUsize>);

impl Cursor for CountingCursor {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        let count = self.0.read(wanted, sink)?;
        self.1.fetch_add(count, Relaxed);
        Ok(count)
    }
}

fn take(supply: &AtomicUsize, amount: usize) -> bool {
    supply.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(amount)).is_ok()
}

impl MemoryBudget for Database {
    fn try_reserve(&self, bytes: usize) -> bool {
        take(&self.free_bytes, bytes)
    }

    fn release(&self, bytes: usize) {
        self.free_bytes.fetch_add(bytes, Relaxed);
    }
}

impl Environment for Database {
    fn time_zone(&self) -> &TimeZone {
        &self.time_zone
    }

    fn transaction_time(&self) -> i64 {
        0
    }

    fn statement_time(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        FixedEnvironment::default().random()
    }

    fn check_cancelled(&self) -> Result<()> {
        if take(&self.remaining_checks, 1) {
            Ok(())
        } else {
            Err(Error::new(SqlState::QUERY_CANCELED, "cancelled"))
        }
    }

    fn system_function(&self, name: &str, _: &[Value]) -> Result<Value> {
        Err(Error::unsupported(name))
    }
}

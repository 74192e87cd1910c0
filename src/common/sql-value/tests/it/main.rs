//! Properties of values. Their agreement with PostgreSQL is tested in `tests/sql/logic`.

mod budget;
mod forms;
mod numeric;
mod strategy;

//! Tests of plans and limits on tables in memory. `tests/sql` compares results with PostgreSQL's.

mod database;
mod limits;
mod plans;

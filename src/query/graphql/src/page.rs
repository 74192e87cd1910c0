//! A page of a list, at the root of a query or within a row: `{nodes, pageInfo}`.

use photondb_datum::Datum;

use crate::error::Result;
use crate::limits::FIRST_DEFAULT;
use crate::order::Order;
use crate::response::{Output, Selected};
use crate::rows::Projection;
use crate::selection::{Merged, Planner};
use crate::source::Source;

/// What the arguments and the selected fields of a page ask for.
pub(crate) struct Page<'a> {
    pub(crate) order: Order,
    pub(crate) cursor: Option<Vec<Datum>>,
    /// The value of `first`, if it is given.
    pub(crate) requested: Option<usize>,
    /// The number of rows to fetch. One beyond the page shows that there is another.
    pub(crate) length: usize,
    pub(crate) projection: Projection<'a>,
    pub(crate) fields: Vec<Selected>,
}

impl<'a> Planner<'a> {
    pub(crate) fn page(&self, source: &'a Source, merged: &Merged<'a>) -> Result<Page<'a>> {
        let order = Order::read(source, &self.arguments, &self.arguments.get(merged.field, "orderBy")?)?;
        let after = self.arguments.get(merged.field, "after")?;
        let cursor = after.as_str().map(|it| order.read_cursor(it)).transpose()?;
        let requested = self.first(merged.field)?;
        let first = requested.unwrap_or(FIRST_DEFAULT);

        let mut length = first;
        let mut projection = Projection::new(source);
        let fields = self.object(&merged.selections, |merged| {
            if merged.field.name == "nodes" {
                return Ok(Output::Nodes(first, self.row(merged, &mut projection)?));
            }
            let info = self.object(&merged.selections, |merged| {
                if merged.field.name == "hasNextPage" {
                    length = first + 1;
                    return Ok(Output::HasNextPage(first));
                }
                projection.columns.extend(order.keys.iter().map(|key| key.column.clone()));
                Ok(Output::EndCursor(first, order.clone()))
            });
            info.map(Output::Object)
        })?;
        Ok(Page { order, cursor, requested, length, projection, fields })
    }
}

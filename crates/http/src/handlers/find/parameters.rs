//! The parameters that reads and writes by filter share: `where`, a range of ids, `order`, and the limits on the plan.

use bonsaidb_core::arc_bytes::serde::Bytes;
use bonsaidb_core::connection::HasSchema;
use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{Filter, Order, Segment};
use bonsaidb_core::internal::request::query;
use bonsaidb_local::AsyncDatabase;

use super::field::limited;
use crate::block_in_place::run_cpu_bound;
use crate::handlers::lists::take_range;
use crate::handlers::{Problem, Query, Result};
use crate::lookup::Collection;

/// A query, with the collection that it reads.
pub struct CollectionQuery {
    pub database: AsyncDatabase,
    pub collection: Collection,
    pub query: query::Query,
    pub(super) evaluator: Evaluator,
}

impl CollectionQuery {
    /// Binds each parameter by itself, so that an error can name it.
    pub fn take(
        database: AsyncDatabase,
        collection: Collection,
        parameters: &mut Query,
    ) -> Result<Self> {
        let evaluator = database.schematic().evaluator(&collection.name)?;
        let filter = parameters.take_with("where", |text| {
            let filter = text.parse::<Filter>()?;
            run_cpu_bound(text.len() * 64, || {
                let filter = evaluator.translate_filter(filter)?;
                evaluator.predicate(&filter)?;
                Ok(filter)
            })
        })?;
        let ids = take_range(parameters, &collection.layout)?;
        let mut query = query::Query::new(collection.name.clone())
            .and(filter.unwrap_or_default())
            .within(&ids.keys.map(Bytes::into_vec));
        query.prefix = ids.prefix;
        let order = parameters.take_with("order", |text| {
            let mut order = limited(Order::parse_list(text)?)?;
            for key in &mut order {
                (key.path, _) = evaluator.translate_path(&key.path)?;
                evaluator.ordered_column(&key.path)?;
            }
            Ok(order)
        })?;
        query.order = match (order, parameters.take_flag("desc")?) {
            (order, false) => order.unwrap_or_default(),
            (None, true) => vec![Order {
                path: vec![Segment::Id],
                descending: true,
            }],
            (Some(_), true) => {
                return Err(Problem::invalid(
                    "`desc` is for the order of ids: write `order=-field` instead",
                ));
            }
        };
        query.require_index = parameters.take_flag("require_index")?;
        query.skip_unreadable = parameters.take_flag("skip_unreadable")?;
        query.scan_budget = parameters.take_number("scan_budget")?;
        Ok(Self {
            database,
            collection,
            query,
            evaluator,
        })
    }
}

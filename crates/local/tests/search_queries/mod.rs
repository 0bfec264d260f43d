//! Tests of full-text searches as queries: their filters, orders, pages, shards and limits.

mod fixture;
mod limits;
mod paging;
mod results;

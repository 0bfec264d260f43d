//! The fixed limits of listings, queries and shards.

/// The most transactions that one call of `list_executed_transactions` returns.
pub const LIST_TRANSACTIONS_MAX_RESULTS: u32 = 1000;

/// The default number of transactions that `list_executed_transactions` returns.
pub const LIST_TRANSACTIONS_DEFAULT_RESULT_COUNT: u32 = 100;

/// The most shards that a database can have.
pub const SHARDS_MAX: u16 = 64;

/// The most sort keys, grouping fields, aggregates or selected fields of one query.
pub const QUERY_COLUMNS_MAX: usize = 64;

//! Tests of queries by filter.

mod aggregates;
mod corner_cases;
mod expiry_index;
mod fallback;
mod fixture;
mod folded;
mod generated_ids;
mod limits;
mod natural_ids;
mod paging;
mod parallel;
mod plans;
mod spilling;
mod unreadable;

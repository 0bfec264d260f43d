//! Tests of queries by filter.

mod aggregates;
mod fixture;
mod limits;
mod paging;
mod plans;
mod spilling;
mod unreadable;

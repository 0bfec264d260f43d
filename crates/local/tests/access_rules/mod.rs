//! Access rules and validators, case by case.

mod cascades;
mod closures;
mod fixture;
mod ids;
mod operators;
mod reads;
mod recreated;
#[cfg(feature = "shards")]
mod shards;
mod sharing;
mod unreadable;
mod upserts;
mod validators;
mod writes;

//! Types that change between the releases of a program.

mod conversions;
mod fills;
mod history;
mod index_rebuilds;
mod keep;
mod migrate;
mod new_expiry;
mod opening;
mod page_tokens;
mod renamed_collections;
mod restored_steps;
#[cfg(feature = "full")]
mod restored_types;
mod salvage;
mod steps;
mod unchanged;
mod unique_fill;

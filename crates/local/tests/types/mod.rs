//! Types that change between the releases of a program.

mod conversions;
mod fills;
mod flattened_enums;
mod history;
mod index_rebuilds;
mod keep;
mod migrate;
mod new_expiry;
mod opaque_parts;
mod opening;
mod page_tokens;
mod removed_paths;
#[cfg(feature = "search")]
mod renamed_collections;
#[cfg(feature = "full")]
mod restored_steps;
#[cfg(feature = "full")]
mod restored_types;
mod salvage;
mod serialized_transactions;
mod steps;
mod unchanged;
mod unique_fill;

//! The integration tests of this crate, one module per behaviour. One executable compiles much faster than many.

mod derives;
mod document_forms;
mod fields;
mod keep;
mod key_composite;
mod key_derive;
mod key_descriptions;
mod key_helpers;
mod key_layouts;
mod key_malformed;
mod key_order;
mod key_prefix;
mod key_ranges;
mod key_time;
mod key_types;
mod key_value_builders;
mod key_value_numbers;
mod key_value_operations;
mod key_vectors;
mod pot_without_types;
#[cfg(all(
    feature = "chrono",
    feature = "jiff",
    feature = "json",
    feature = "rust_decimal",
    feature = "time",
    feature = "uuid"
))]
mod types;
mod validated_writes;

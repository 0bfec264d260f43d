//! The tests of this crate from outside, a module for each behaviour. They are one program, because that compiles much faster.

mod derives;
mod key_composite;
mod key_derive;
mod key_descriptions;
mod key_layouts;
mod key_malformed;
mod key_order;
mod key_prefix;
mod key_ranges;
mod key_time;
mod key_value_builders;
mod key_value_numbers;
mod key_value_operations;
mod key_values;
mod key_vectors;
mod pot_without_types;

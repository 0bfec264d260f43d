//! Types that change between the releases of a program.

mod access_rules;
mod deployment;
mod expired_default;
mod flattened;
mod keep;
mod migrations;
mod opaque_parts;
mod other_callers;
mod other_structs;
mod programs;
mod read_back;
mod renamed_collections;
mod renamed_fields;
mod renamed_parts;
mod renamed_unique;
mod renamed_variants;
mod rows;
mod skipping;
mod skipping_by_callers;

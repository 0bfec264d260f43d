//! Types that change between the releases of a program.

mod deployment;
mod expired_default;
mod keep;
mod migrations;
mod opaque_parts;
mod other_callers;
mod programs;
mod renamed_collections;
mod renamed_fields;

//! Types that change between the releases of a program.

mod conversions;
mod renamed_collections;
mod restored_steps;
mod steps;
mod keep;
mod unchanged;
mod unique_fill;

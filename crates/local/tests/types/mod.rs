//! Types that change between the releases of a program.

mod conversions;
mod unique_fill;

//! Types that change between the releases of a program.

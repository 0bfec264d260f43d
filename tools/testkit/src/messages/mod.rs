//! Golden listings of a protocol's messages: one line for each struct and each enum variant.
//!
//! A line has all that decides the bytes in postcard: the number of the variant, and the order and
//! types of the fields. The lines come from `Deserialize`, so no variant or nested type is missed.

mod tracer;

use serde::Deserialize;

use self::tracer::Tracer;

/// The listing of some message types, and of all types within them.
#[derive(Default)]
#[must_use]
pub struct Messages {
    tracer: Tracer,
    elsewhere: Tracer,
}

impl Messages {
    /// Sets the value of a field that refuses arbitrary bytes.
    pub fn sample(mut self, field: &'static str, bytes: Vec<u8>) -> Self {
        self.tracer.samples.insert(field, bytes.leak());
        self
    }

    /// Adds a type.
    pub fn with<T: Deserialize<'static>>(mut self) -> Self {
        self.tracer.explore::<T>();
        self
    }

    /// Leaves out a type that another listing has, and all types within it.
    pub fn without<T: Deserialize<'static>>(mut self) -> Self {
        self.elsewhere.explore::<T>();
        self
    }

    /// Compares the listing with [the frozen one](crate::golden::assert_listing).
    pub fn assert_golden(self, package: &str, name: &str) {
        let current = &self.tracer.into_lines() - &self.elsewhere.into_lines();
        crate::golden::assert_listing(package, name, current);
    }
}

//! Golden listings of a protocol's messages: one line for each struct and each enum variant.
//!
//! A line has all that decides the bytes in postcard: the number of the variant, and the order and
//! types of the fields. The lines come from `Deserialize`, so no variant or nested type is missed.

mod tracer;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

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

    /// Compares the listing with `tests/golden/NAME.txt` in the folder of a package.
    ///
    /// With `WRITE_GOLDEN` set, it adds new lines to that file. It never changes or removes one.
    pub fn assert_golden(self, package: &str, name: &str) {
        let path = Path::new(package).join(format!("tests/golden/{name}.txt"));
        let text = fs::read_to_string(&path).unwrap_or_default();
        let frozen: BTreeSet<_> = text.lines().map(str::to_owned).collect();
        let current = &self.tracer.into_lines() - &self.elsewhere.into_lines();
        let lost: Vec<_> = frozen.difference(&current).collect();
        let new: Vec<_> = current.difference(&frozen).collect();
        assert!(
            lost.is_empty(),
            "the frozen messages of `{name}` have changed from {lost:#?} to {new:#?}: see \"File \
             formats\" in CONTRIBUTING.md"
        );
        if !new.is_empty() {
            assert!(
                crate::golden::is_writing(),
                "`{name}` lacks {new:#?}: run this test with WRITE_GOLDEN=1"
            );
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, Vec::from_iter(current).join("\n") + "\n").unwrap();
        }
    }
}

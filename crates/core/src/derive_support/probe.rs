//! `Probe`: a marker by which generated code tests whether a type implements a trait.

use std::marker::PhantomData;

/// A marker for autoref specialization. A method on `&Probe<T>` resolves to the trait that `Probe<T>` implements if its bounds hold,
/// and otherwise to a fallback that `&Probe<T>` implements.
#[derive(Debug)]
pub struct Probe<T>(PhantomData<fn() -> T>);

impl<T> Probe<T> {
    #[must_use]
    #[allow(clippy::new_without_default)]
    pub const fn new() -> Self {
        Self(PhantomData)
    }
}

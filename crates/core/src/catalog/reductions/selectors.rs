//! The view aggregates that select one value: `Min`, `Max`, `First` and `Last`.

use std::cmp::Ordering;
use std::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::{Reduction, display};

/// A wrapped value, because some formats write `Some(None)` as `None`.
type Wrapped<T> = (T,);

/// Declares a reduction that chooses one of its values.
macro_rules! choice {
    ($(#[$doc:meta])* $name:ident: $bound:path, |$current:ident, $next:ident| $replaces:expr) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Eq, PartialEq, Serialize, Deserialize)]
        pub struct $name<T>(Option<Wrapped<T>>);

        impl<T> $name<T> {
            /// Returns the value, unless there is none.
            pub const fn get(&self) -> Option<&T> {
                match &self.0 {
                    Some((value,)) => Some(value),
                    None => None,
                }
            }

            /// Returns the value, unless there is none.
            pub fn into_inner(self) -> Option<T> {
                self.0.map(|(value,)| value)
            }
        }

        impl<T> Default for $name<T> {
            fn default() -> Self {
                Self(None)
            }
        }

        /// The value, or `-` if there is none.
        impl<T: Display> Display for $name<T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                display(self.get(), f)
            }
        }

        impl<T: $bound + Clone + Send + Sync + 'static> Reduction for $name<T> {
            fn shape() -> super::Shape {
                super::Shape::Choice
            }

            fn append(&mut self, next: &Self) {
                let replaces = match (self.get(), next.get()) {
                    (Some($current), Some($next)) => $replaces,
                    (current, _) => current.is_none(),
                };
                if replaces {
                    self.0.clone_from(&next.0);
                }
            }
        }
    };
}

choice! {
    /// The smallest value. Unordered values, such as NaN, are ignored.
    Min: PartialOrd, |current, next| next < current
}
choice! {
    /// The greatest value. Unordered values, such as NaN, are ignored.
    Max: PartialOrd, |current, next| next > current
}
choice! {
    /// The value of the first mapping: of the smallest key, and there of the smallest document id.
    First: Sized, |_current, _next| false
}
choice! {
    /// The value of the last mapping: of the greatest key, and there of the greatest document id.
    Last: Sized, |_current, _next| true
}

/// Returns the value, unless it is unordered like NaN.
fn comparable<T: PartialOrd>(value: T) -> Option<Wrapped<T>> {
    (value.partial_cmp(&value) == Some(Ordering::Equal)).then_some((value,))
}

impl<T: PartialOrd> Min<T> {
    /// The minimum of one value.
    pub fn of(value: T) -> Self {
        Self(comparable(value))
    }
}

impl<T: PartialOrd> Max<T> {
    /// The maximum of one value.
    pub fn of(value: T) -> Self {
        Self(comparable(value))
    }
}

impl<T> First<T> {
    /// The first of one value.
    pub const fn of(value: T) -> Self {
        Self(Some((value,)))
    }
}

impl<T> Last<T> {
    /// The last of one value.
    pub const fn of(value: T) -> Self {
        Self(Some((value,)))
    }
}

//! A macro for the setters of builders.

/// Defines methods that take `self`, assign one field, and return `self`:
/// `setters! { pub const fn limit(count: u32) { limit = Some(count) } }`.
#[doc(hidden)]
#[macro_export]
macro_rules! __setters {
    ($(
        $(#[$attribute:meta])*
        $visibility:vis $($words:ident)+ $(<$generic:ident: $bound:path>)?
        ($($parameters:tt)*) { $($assignment:tt)+ }
    )+) => {$(
        $(#[$attribute])*
        #[must_use = "the method returns the changed builder"]
        $visibility $($words)+ $(<$generic: $bound>)? (mut self, $($parameters)*) -> Self {
            self.$($assignment)+;
            self
        }
    )+};
}

//! Internal macros that implement `Eq`, `Hash` and `Ord` for a type by comparing one derived value, where `#[derive]`
//! would compare the wrong fields or add wrong bounds.

/// Implements `PartialEq`, `Eq` and `Hash` by a key.
macro_rules! eq_by {
    ([$($generics:tt)*] $type:ty, |$this:ident| $key:expr) => {
        impl<$($generics)*> PartialEq for $type {
            fn eq(&self, other: &Self) -> bool {
                PartialEq::eq(&{ let $this = self; $key }, &{ let $this = other; $key })
            }
        }

        impl<$($generics)*> Eq for $type {}

        impl<$($generics)*> std::hash::Hash for $type {
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                let $this = self;
                std::hash::Hash::hash(&$key, state);
            }
        }
    };
}

/// Implements `PartialOrd` and `Ord` by a key, as well as the traits of [`eq_by`].
macro_rules! ord_by {
    ([$($generics:tt)*] $type:ty, |$this:ident| $key:expr) => {
        $crate::support::by_key::eq_by!([$($generics)*] $type, |$this| $key);

        impl<$($generics)*> PartialOrd for $type {
            fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
                Some(self.cmp(other))
            }
        }

        impl<$($generics)*> Ord for $type {
            fn cmp(&self, other: &Self) -> std::cmp::Ordering {
                Ord::cmp(&{ let $this = self; $key }, &{ let $this = other; $key })
            }
        }
    };
}

pub(crate) use {eq_by, ord_by};

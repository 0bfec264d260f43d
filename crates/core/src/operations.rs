//! The tables of operations, for crates that serve, forward or guard them.
//!
//! A table is a macro that hands one row per operation to another macro. Rows hold unqualified
//! names: code that uses a table imports this module.

pub use crate::Error;
pub use crate::connection::{
    self, AccessPolicy, Range, SensitiveString, SerializedQueryKey, Sort, TransactionsAfter,
    ViewQuery,
};
pub use crate::document::{DocumentId, Header, OwnedDocument};
pub use crate::keyvalue::{AppliedWithKeys, KeyOperation, KeyRange, KeyTransaction, Output};
pub use crate::permissions::bonsai::{
    DatabaseAction, DocumentAction, KeyValueAction, PubSubAction, ServerAction, TransactionAction,
    ViewAction,
};
pub use crate::permissions::needs::{Needs, Resource};
pub use crate::schema::view::map::{MappedSerializedDocuments, MappedSerializedValue, Serialized};
pub use crate::schema::{
    CollectionName, Nameable, NamedReference, SchemaName, SchemaSummary, ViewName,
};
pub use crate::transaction::{Executed, OperationResult, Transaction};

/// The async implementation of a trait for a handle that wraps another one: each operation calls that of the same name.
///
/// `$through` is a macro that is given `self`, a name, and the call with that name in it. It says what the name stands for.
#[doc(hidden)]
#[macro_export]
macro_rules! __forwarding {
    ($through:ident, $trait:path, [$($header:tt)*], {$($others:tt)*}; $({
        $(#[$cfg:meta])* $name:ident $operation:ident [$($generics:tt)*] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        $($header)* {
            $($others)*

            $(async fn $name<$($generics)*>(&self, $($argument: $param),*) -> Result<$output, $crate::Error> {
                $through!(self, inner => <_ as $trait>::$name(inner, $($argument),*).await)
            })*
        }
    };
}

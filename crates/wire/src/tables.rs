//! The operations of the tables: for each a type with its arguments, and for each table a function that has one carried
//! out.

#[allow(clippy::wildcard_imports)] // the names in the tables' rows
use bonsaidb_core::operations::*;

use crate::operation::reads;
use crate::{Operation, decode, encode, handles, tag};

/// Returns the name of the operation with this tag, for metrics and logs.
#[must_use]
pub fn name(tag: u32) -> Option<&'static str> {
    low_level::name(tag)
        .or_else(|| handles::name(tag))
        .or_else(|| database::name(tag))
        .or_else(|| key_value::name(tag))
        .or_else(|| pubsub::name(tag))
        .or_else(|| subscriber::name(tag))
        .or_else(|| storage::name(tag))
}

/// An owned argument as the operation takes it.
macro_rules! lent {
    (lend $value:ident) => {
        &$value
    };
    ($pass:ident $value:ident) => {
        $value
    };
}

/// The module of one table.
macro_rules! table {
    ($(#[$docs:meta])* $module:ident, $text:literal, $trait:path; $({
        $(#[$cfg:meta])* $name:ident $operation:ident [$($generics:tt)*] (
            $($argument:ident: $param:ty => $pass:ident $owned:ty as $seen:ty),*
        ) -> $output:ty; $($needs:tt)*
    })*) => {
        $(#[$docs])*
        pub mod $module {
            use serde::{Deserialize, Serialize};

            #[allow(clippy::wildcard_imports, unused_imports)]
            use super::*;

            $(
                #[doc = concat!("`", stringify!($name), "` with its arguments.")]
                #[allow(missing_docs)] // those of the method
                #[derive(Clone, Debug, Serialize, Deserialize)]
                pub struct $operation {
                    $(pub $argument: $owned),*
                }

                impl Operation for $operation {
                    const TAG: u32 = tag(concat!($text, ".", stringify!($name)));
                    const IS_REPEATABLE: bool = reads(stringify!($name));
                    type Output = $output;
                }
            )*

            /// The name of the operation with this tag, if the table has it.
            pub(crate) const fn name(tag: u32) -> Option<&'static str> {
                match tag {
                    $($operation::TAG => Some(stringify!($operation)),)*
                    _ => None,
                }
            }

            /// Checks what the operation with this tag needs of a session, if the table has it and its arguments decode.
            pub fn check(tag: u32, arguments: &[u8], session: Option<&bonsaidb_core::connection::Session>, database: &str) -> Option<Result<(), Error>> {
                match tag {
                    $($operation::TAG => {
                        let $operation { $($argument),* } = decode(arguments).ok()?;
                        $(#[allow(unused_variables)] let $argument: $seen = &$argument;)*
                        Some(Needs::check($($needs)*, session, database))
                    })*
                    _ => None,
                }
            }

            /// Has `target` carry out the operation with this tag, if the table has it, and encodes the answer.
            #[deny(unreachable_patterns)] // two operations with one tag
            pub async fn serve<T: $trait>(
                target: &T,
                tag: u32,
                arguments: &[u8],
            ) -> Option<Result<Vec<u8>, Error>> {
                Some(match tag {
                    $($operation::TAG => match decode::<$operation>(arguments) {
                        Ok($operation { $($argument),* }) => {
                            let answer = target.$name($(lent!($pass $argument)),*).await;
                            answer.and_then(|answer| encode(&answer))
                        }
                        Err(error) => Err(error),
                    },)*
                    _ => return None,
                })
            }
        }
    };
}

macro_rules! low_level {
    ($($rows:tt)*) => {
        table! {
            /// Reading and writing documents.
            low_level, "low_level", bonsaidb_core::connection::AsyncLowLevelConnection; $($rows)*
        }
    };
}
bonsaidb_core::__low_level_operations!(low_level);

macro_rules! connection {
    ($($rows:tt)*) => {
        table! {
            /// What else there is to ask a database.
            database, "connection", bonsaidb_core::connection::AsyncConnection; $($rows)*
        }
    };
}
bonsaidb_core::__connection_operations!(connection);

macro_rules! key_value {
    ($($rows:tt)*) => {
        table! {
            /// The key-value store.
            key_value, "key_value", bonsaidb_core::keyvalue::AsyncKeyValue; $($rows)*
        }
    };
}
bonsaidb_core::__key_value_operations!(key_value);

macro_rules! pubsub {
    ($($rows:tt)*) => {
        table! {
            /// Publishing.
            pubsub, "pubsub", bonsaidb_core::pubsub::AsyncPubSub; $($rows)*
        }
    };
}
bonsaidb_core::__pubsub_operations!(pubsub);

macro_rules! subscriber {
    ($($rows:tt)*) => {
        table! {
            /// What a subscriber does.
            subscriber, "subscriber", bonsaidb_core::pubsub::AsyncSubscriber; $($rows)*
        }
    };
}
bonsaidb_core::__subscriber_operations!(subscriber);

macro_rules! storage {
    ($($rows:tt)*) => {
        table! {
            /// What a storage does as a whole.
            storage, "storage", bonsaidb_core::connection::AsyncStorageConnection; $($rows)*
        }
    };
}
bonsaidb_core::__storage_operations!(storage);

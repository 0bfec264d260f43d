//! The error type of all connections. `docs/reference/errors.md` lists its messages.

mod broken_reference;
pub mod display;
mod incomplete_view;
mod insert;
pub mod networking;
mod newer_document;
mod origin;
mod quota;
mod refusal;
mod step_failure;
mod unique_violation;

use std::fmt::Display;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use self::broken_reference::BrokenReference;
pub use self::incomplete_view::IncompleteView;
pub use self::insert::InsertError;
pub use self::newer_document::NewerDocument;
pub use self::quota::QuotaExceeded;
pub use self::refusal::Refusal;
pub use self::step_failure::StepFailure;
use crate::auth::statements::PermissionDenied;
use crate::value::document::{DocumentId, Header, InvalidHexadecimal};
use crate::value::key::NextValueError;
use crate::value::key::time::TimeError;
use crate::value::names::{ApiName, CollectionName, InvalidNameError, SchemaName, ViewName};

/// A result whose error is an [`Error`] by default.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// An error of an operation on a connection. Each message names the thing at fault.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub enum Error {
    /// A database was opened as one schema, but holds another.
    #[error(
        "database `{database_name}` was made with the schema `{stored_schema}`, and is opened with \
         `{schema}`: if you renamed the schema, give it the former name, `#[schema(name = \"{}\", \
         ..)]`; else use another database", stored_schema.name
    )]
    SchemaMismatch {
        /// The database that was opened.
        database_name: String,
        /// The schema it was opened with.
        schema: SchemaName,
        /// The schema it was created with.
        stored_schema: SchemaName,
    },
    /// The schema is registered already.
    #[error("schema `{0}` is registered twice: call `with_schema` once for each")]
    SchemaAlreadyRegistered(SchemaName),
    /// The storage does not know the schema.
    #[error(
        "schema `{0}` is not registered: pass it to `with_schema` of the storage's configuration"
    )]
    SchemaNotRegistered(SchemaName),
    /// Two views of one collection have the same name.
    #[error("view `{0}` is defined twice: give one of the two another name")]
    ViewAlreadyRegistered(ViewName),
    /// The text cannot name a database.
    #[error(
        "`{0}` cannot name a database: the first character must be an ASCII letter, a digit or \
         `_`, the others ASCII letters, digits, `.` or `-`; names that the storage uses itself \
         are taken"
    )]
    InvalidDatabaseName(String),
    /// No database has this name.
    #[error(
        "there is no database `{0}`: check the spelling and the case, or create it with \
         `create_database`"
    )]
    DatabaseNotFound(String),
    /// The view is not part of the database's schema.
    #[error(
        "the view is not part of the database's schema: list it in `#[collection(views = [..])]` \
         of its collection, and that in `#[schema(collections = [..])]`"
    )]
    ViewNotFound,
    /// The collection is not part of the database's schema. Programs for BonsaiDb 0.5 match it without fields, so it has no name.
    #[error(
        "the collection is not part of the database's schema: list it in `#[schema(collections = \
         [..])]`"
    )]
    CollectionNotFound,
    /// The server has no such API.
    #[error("the server has no api `{0}`: `with_api` of its configuration adds it")]
    ApiNotFound(ApiName),
    /// The name belongs to another database.
    #[error("the database name `{0}` is already taken, perhaps in another case")]
    DatabaseNameAlreadyTaken(String),
    /// The transport failed.
    #[error("{0}")]
    Networking(networking::Error),
    /// The name is used by two collections of one schema.
    #[error("two collections of the schema have the same name: give one of them another")]
    CollectionAlreadyDefined,
    /// There is no document of this id.
    #[error("there is no {}", display::Document(.0, .1))]
    DocumentNotFound(CollectionName, Box<DocumentId>),
    /// A document id is limited to [`DocumentId::MAX_LENGTH`] bytes.
    #[error("the id of a document is too long: it may have 65,535 bytes")]
    DocumentIdTooLong,
    /// An optimistic concurrency check failed: the id is taken, or the revision is outdated. Holds the stored header.
    #[error("{}", display::conflict(.0, .1))]
    DocumentConflict(CollectionName, Box<Header>),
    /// Two documents emit the same key in a unique view.
    ///
    /// The message names the fields of the index. It has their values too if the session may get one of the two documents, or if it
    /// only inserts documents, under an `#[index]`, in a schema without validators. `Debug` omits both.
    #[error(
        "{}",
        unique_violation::message(view, conflicting_document, existing_document)
    )]
    UniqueKeyViolation {
        /// The unique view.
        #[serde(with = "unique_violation")]
        view: ViewName,
        /// The document being written. A new one has the id that it would have got.
        conflicting_document: Box<Header>,
        /// The document that holds the key.
        existing_document: Box<Header>,
    },
    /// No id could be assigned to a new document.
    #[error("a new document of `{0}` cannot be given an id, as {1}: store it with `insert`")]
    DocumentPush(CollectionName, NextValueError),
    /// A text is not an encoded name.
    #[error(transparent)]
    InvalidName(#[from] InvalidNameError),
    /// The session lacks the permission.
    #[error(transparent)]
    PermissionDenied(#[from] PermissionDenied),
    /// A password could not be hashed.
    #[error("password: {0}")]
    Password(String),
    /// No such user, or no such group or role to link it with.
    #[error("there is no such user, group or role")]
    UserNotFound,
    /// Bytes that should be text are not UTF-8.
    #[error("this is not text: {0}")]
    InvalidUnicode(String),
    /// Authentication failed.
    #[error("the name, the password or the token is wrong")]
    InvalidCredentials,
    /// The view has no reduce function.
    #[error(
        "the view has no `reduce` function: write one, or use a built-in reduction with the \
         argument `reduce` of `#[view(..)]`"
    )]
    ReduceUnimplemented,
    /// A key-value operation would store NaN.
    #[error("NaN cannot be stored in the key-value store")]
    NotANumber,
    /// A time could not be converted.
    #[error(transparent)]
    Time(#[from] TimeError),
    /// The disk is full. Nothing is lost: free some space and retry.
    #[error("{0}")]
    DiskFull(String),
    /// An error of the program's own code, or one that the API of 0.5 reports as text, such as a failed serialization.
    #[error("{}{error}", origin::Prefix(origin))]
    Other {
        /// The part that failed.
        origin: String,
        /// Its message.
        error: String,
    },
    /// A view could not index some documents, so its results could be wrong. A unique view also refuses writes until
    /// they are repaired or deleted.
    #[error(transparent)]
    IncompleteView(Box<IncompleteView>),
    /// The natural id in the contents of a document is not the id that it is stored under.
    #[error(
        "{} has the natural id {} in its contents: an id cannot change, so delete the document \
         and insert another one",
        display::Document(collection, id),
        display::Id(natural_id)
    )]
    NaturalIdMismatch {
        /// The collection of the document.
        collection: CollectionName,
        /// The id that it was to be stored under.
        id: Box<DocumentId>,
        /// The id in its contents.
        natural_id: Box<DocumentId>,
    },
    /// A session wrote an id or contents that do not decode as the types of the collection.
    #[error("the document is not one of `{collection}`, and was not stored: {reason}")]
    InvalidDocument {
        /// The collection that was written to.
        collection: CollectionName,
        /// The decoding error.
        reason: String,
    },
    /// A node cannot serve the request now, for example because it reaches no leader. A retry or another node may succeed. The outcome of
    /// a write that fails like this is unknown: it may have been committed, or may be committed later.
    #[error("unavailable: {0}")]
    Unavailable(String),
    /// This connection, database or build does not support the operation or one of its options.
    #[error("{0}")]
    Unsupported(String),
    /// An argument is malformed, or does not apply to its target. The same request will fail again.
    #[error("{0}")]
    InvalidRequest(String),
    /// JSON input is malformed, or does not match the expected type.
    #[error("json: {message}")]
    InvalidJson {
        /// The path of the field at fault, such as `address.zip`, if it is known.
        field: Option<String>,
        /// The problem. It names that field too.
        message: String,
    },
    /// The request exceeds a limit on size, count or duration. The message states the limit.
    #[error("limit: {0}")]
    LimitExceeded(String),
    /// A stream, subscription, page token or change feed position is no longer valid. Start again from the current state.
    #[error("{0}")]
    Expired(String),
    /// A peer sent a malformed or unexpected message.
    #[error("protocol: {0}")]
    Protocol(String),
    /// A function of the program, such as `map` or `reduce`, broke its contract.
    #[error("{0}")]
    UserCode(String),
    /// A task panicked, or the operating system failed outside of storage I/O. The request is not at fault.
    #[error("{0}")]
    Internal(String),
    /// Logins are throttled: too many have failed from one address, or too many are queued.
    #[error("too many logins have failed or are waiting; try again in a minute")]
    TooManyLogins,
    /// The storage failed. A full disk is [`DiskFull`](Self::DiskFull).
    #[error("{message}")]
    Storage {
        /// The class of the failure.
        kind: StorageErrorKind,
        /// The file, database or document at fault, and the remedy.
        message: String,
    },
    /// A write refers to a document that does not exist at the end of its transaction.
    #[error("{0}, which does not exist: store that document first, or in the same transaction")]
    ReferenceNotFound(Box<BrokenReference>),
    /// A transaction deletes a document that a field with `on_delete = restrict` still refers to.
    #[error(
        "{0}, which therefore cannot be deleted: remove the reference first, or in the same \
         transaction"
    )]
    DocumentReferenced(Box<BrokenReference>),
    /// Other writers have changed what a [transaction](crate::transaction) read. It has written nothing.
    #[error(
        "other writers changed what the transaction read from `{collection}` (attempts: \
         {attempts}): retry it, read less, or use field updates"
    )]
    TransactionConflict {
        /// The collection of the last conflict.
        collection: CollectionName,
        /// The number of failed attempts.
        attempts: u32,
    },
    /// A write would lose a part of a document that a newer program wrote, or a request would mean something else to a program
    /// with other types. Nothing was written.
    #[error("{0}")]
    NewerDocument(Box<NewerDocument>),
    /// Too many writes wait for a database of a cluster, or a write under access rules or validators keeps conflicting with others.
    /// Nothing was written. A client retries by itself, and returns this error when its timeout leaves no time for that.
    #[error(
        "database `{database}` is overloaded, and nothing was written: try again in {} ms",
        retry_after.as_millis()
    )]
    Overloaded {
        /// The database that was written to.
        database: String,
        /// The time to wait before a retry.
        retry_after: Duration,
    },
    /// A validator of the application has refused a write. Nothing was written.
    #[error("{0}")]
    Refused(Box<Refusal>),
    /// A filter, an order or an update names a field that the type of the collection does not have.
    #[error("{0}")]
    UnknownField(String),
    /// A function of the program, such as `map` or a validator, panicked.
    #[error("{function} panicked: {message}")]
    Panicked {
        /// The function, and what it was called for.
        function: String,
        /// The message of the panic.
        message: String,
    },
    /// A [step](crate::transaction::Steps) has failed. Its earlier batches stay, and the next opening resumes it.
    #[error("{0}; mend the step, or open with `defer_steps()` and repair the data")]
    StepFailed(Box<StepFailure>),
    /// The program names a collection that a step has renamed. Holds the former name, and the new one.
    #[error("collection `{0}` was renamed to `{1}`: update the program")]
    CollectionRenamed(CollectionName, Box<CollectionName>),
    /// The write is beyond a limit of its end user. Nothing was written.
    #[error("{0}")]
    QuotaExceeded(QuotaExceeded),
}

/// The class of an [`Error::Storage`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum StorageErrorKind {
    /// A read, write or sync failed. After a failed commit, the storage refuses writes until it is reopened.
    Io,
    /// Stored data is corrupt or missing.
    Damaged,
    /// The files have a format or key type that this program cannot use.
    Incompatible,
    /// Another process or handle has the folder open.
    Locked,
    /// The operation must write, and the storage is read-only.
    ReadOnly,
    /// The storage is closed, or belongs to the parent of a forked process.
    Closed,
}

/// Defines a constructor for each variant that holds only a message.
macro_rules! constructors {
    ($($name:ident => $variant:ident,)*) => {$(
        #[doc = concat!("Returns [`Error::", stringify!($variant), "`] with this message.")]
        pub fn $name(message: impl Display) -> Self {
            Self::$variant(message.to_string())
        }
    )*};
}

impl Error {
    constructors! {
        unavailable => Unavailable,
        unsupported => Unsupported,
        invalid_request => InvalidRequest,
        limit_exceeded => LimitExceeded,
        expired => Expired,
        protocol => Protocol,
        user_code => UserCode,
        internal => Internal,
    }

    /// Returns [`Error::InvalidJson`] with this message, and without a field.
    pub fn invalid_json(message: impl Display) -> Self {
        Self::InvalidJson {
            field: None,
            message: message.to_string(),
        }
    }

    /// Returns [`Error::Refused`], as in `Error::refused("title", "must not be empty")`. The field may be empty.
    pub fn refused(field: impl Display, reason: impl Display) -> Self {
        Self::Refused(Box::new(Refusal {
            collection: None,
            field: field.to_string(),
            reason: reason.to_string(),
            operation: None,
        }))
    }

    /// Returns [`Error::Storage`] of the kind [`Damaged`](StorageErrorKind::Damaged).
    pub fn damaged(message: impl Display) -> Self {
        Self::Storage {
            kind: StorageErrorKind::Damaged,
            message: message.to_string(),
        }
    }

    /// Returns [`Error::CollectionRenamed`].
    #[doc(hidden)]
    #[must_use]
    pub fn collection_renamed(former: &CollectionName, new: &CollectionName) -> Self {
        Self::CollectionRenamed(former.clone(), Box::new(new.clone()))
    }

    /// Returns the error for a failure of the operating system's random number generator.
    #[doc(hidden)]
    pub fn no_entropy(error: impl Display) -> Self {
        Self::Internal(format!("cannot generate random numbers: {error}"))
    }

    /// Returns whether this is [`Error::Unavailable`], so that a retry or another node may succeed.
    #[must_use]
    pub const fn is_unavailable(&self) -> bool {
        matches!(self, Self::Unavailable(_))
    }

    /// Returns the stable number of the variant in the client-server protocol.
    #[must_use]
    pub const fn code(&self) -> u16 {
        match self {
            Self::SchemaMismatch { .. } => 1,
            Self::SchemaAlreadyRegistered(..) => 2,
            Self::SchemaNotRegistered(..) => 3,
            Self::ViewAlreadyRegistered(..) => 4,
            Self::InvalidDatabaseName(..) => 5,
            Self::DatabaseNotFound(..) => 6,
            Self::ViewNotFound => 7,
            Self::CollectionNotFound => 8,
            Self::ApiNotFound(..) => 9,
            Self::DatabaseNameAlreadyTaken(..) => 10,
            Self::Networking(..) => 11,
            Self::CollectionAlreadyDefined => 12,
            Self::DocumentNotFound(..) => 13,
            Self::DocumentIdTooLong => 14,
            Self::DocumentConflict(..) => 15,
            Self::UniqueKeyViolation { .. } => 16,
            Self::DocumentPush(..) => 17,
            Self::InvalidName(..) => 18,
            Self::PermissionDenied(..) => 19,
            Self::Password(..) => 20,
            Self::UserNotFound => 21,
            Self::InvalidUnicode(..) => 22,
            Self::InvalidCredentials => 23,
            Self::ReduceUnimplemented => 24,
            Self::NotANumber => 25,
            Self::Time(..) => 26,
            Self::DiskFull(..) => 27,
            Self::Other { .. } => 28,
            Self::IncompleteView(..) => 29,
            Self::NaturalIdMismatch { .. } => 30,
            Self::InvalidDocument { .. } => 31,
            Self::Unavailable(..) => 32,
            Self::Unsupported(..) => 33,
            Self::InvalidRequest(..) => 34,
            Self::InvalidJson { .. } => 35,
            Self::LimitExceeded(..) => 36,
            Self::Expired(..) => 37,
            Self::Protocol(..) => 38,
            Self::UserCode(..) => 39,
            Self::Internal(..) => 40,
            Self::TooManyLogins => 41,
            Self::Storage { .. } => 42,
            Self::ReferenceNotFound(..) => 43,
            Self::DocumentReferenced(..) => 44,
            Self::TransactionConflict { .. } => 45,
            Self::NewerDocument(..) => 46,
            Self::Overloaded { .. } => 47,
            Self::Refused(..) => 48,
            Self::UnknownField(..) => 49,
            Self::Panicked { .. } => 50,
            Self::StepFailed(..) => 51,
            Self::CollectionRenamed(..) => 52,
            Self::QuotaExceeded(_) => 53,
        }
    }

    /// Returns [`Error::Other`] of the two rendered texts.
    pub fn other(origin: impl Display, error: impl Display) -> Self {
        Self::other_erased(&origin, &error)
    }

    #[cold]
    fn other_erased(origin: &dyn Display, error: &dyn Display) -> Self {
        Self::Other {
            origin: origin.to_string(),
            error: error.to_string(),
        }
    }

    /// Prefixes the message of an error of the program's own code with the thing at fault. The other variants name it already.
    #[doc(hidden)]
    #[must_use]
    pub fn context(mut self, subject: impl FnOnce() -> String) -> Self {
        if let Self::Other { error: message, .. }
        | Self::UserCode(message)
        | Self::InvalidDocument {
            reason: message, ..
        }
        | Self::Panicked {
            function: message, ..
        } = &mut self
        {
            *message = format!("{}: {message}", subject());
        }
        self
    }
}

crate::support::impl_from! { for Error:
    |error: crate::value::serialization::Error| Self::other("pot", error);
    #[cfg(feature = "compat")]
    |error: transmog_pot::pot::Error| Self::other("pot", error);
    [T] |error: InsertError<T>| error.error;
    |error: std::string::FromUtf8Error| Self::InvalidUnicode(error.to_string());
    |error: InvalidHexadecimal| Self::other("invalid hexadecimal", error);
}

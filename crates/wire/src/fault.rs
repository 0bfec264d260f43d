//! [`Fault`]: the wire format of an error in an RPC response, with a stable code and a message.

use bonsaidb_core::Error;
use bonsaidb_core::api::ApiName;
use bonsaidb_core::arc_bytes::serde::Bytes;
use serde::{Deserialize, Serialize};

use crate::control::ApiMessage;
use crate::{decode, encode};

/// The error of a request. A client that does not know the code still has the message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// See [`Error::code`].
    pub code: u16,
    /// The message.
    pub text: String,
    /// The error itself, encoded.
    pub detail: Vec<u8>,
}

/// The code of an error that belongs to a custom API.
const API: u16 = 0;
/// The code by which a server asks for the description of a request's types.
const UNKNOWN_TYPES: u16 = u16::MAX;

impl Fault {
    /// Returns the answer to a request that was not executed, since the server does not know its [types](crate::TypesHeader).
    pub fn unknown_types() -> Self {
        Self {
            code: UNKNOWN_TYPES,
            text: "send the request again, with the description of its types".to_owned(),
            detail: Vec::new(),
        }
    }

    /// Whether this is [`unknown_types`](Self::unknown_types).
    pub const fn is_unknown_types(&self) -> bool {
        self.code == UNKNOWN_TYPES
    }

    /// Wraps the error of a custom API.
    pub fn of_api(name: ApiName, error: Bytes) -> Self {
        let text = format!("api `{name}` returned an application error");
        let response = error;
        Self {
            code: API,
            text,
            detail: encode(&ApiMessage { name, response }).unwrap_or_default(),
        }
    }

    /// Returns the name of the custom API whose error this is, and the error.
    ///
    /// # Errors
    ///
    /// The fault itself, if it is not a custom API's error.
    pub fn into_api_error(self) -> Result<(ApiName, Bytes), Self> {
        match decode::<ApiMessage>(&self.detail) {
            Ok(ApiMessage { name, response }) if self.code == API => Ok((name, response)),
            _ => Err(self),
        }
    }
}

impl From<&Error> for Fault {
    fn from(error: &Error) -> Self {
        Self {
            code: error.code(),
            text: error.to_string(),
            detail: encode(error).unwrap_or_default(),
        }
    }
}

impl From<Error> for Fault {
    fn from(error: Error) -> Self {
        Self::from(&error)
    }
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        match decode::<Self>(&fault.detail) {
            // Another version may have another variant of this number.
            Ok(error) if error.code() == fault.code => error,
            _ => Self::internal(fault.text),
        }
    }
}

#[cfg(test)]
mod tests {
    use bonsaidb_core::api::ApiName;
    use bonsaidb_core::document::{DocumentId, Header, Revision};
    use bonsaidb_core::key::NextValueError;
    use bonsaidb_core::key::time::TimeError;
    use bonsaidb_core::networking;
    use bonsaidb_core::permissions::Permissions;
    use bonsaidb_core::permissions::bonsai::{BonsaiAction, ServerAction, bonsaidb_resource_name};
    use bonsaidb_core::schema::{CollectionName, Qualified, SchemaName, ViewName};

    use super::*;

    #[allow(clippy::too_many_lines)] // a table
    fn every_error() -> Vec<Error> {
        let text = || "text".to_owned();
        let (schema, collection) = (SchemaName::private("s"), CollectionName::private("c"));
        let view = ViewName {
            collection: collection.clone(),
            name: "v".into(),
        };
        let id = DocumentId::from_u64(7);
        let header = Box::new(Header {
            id: id.clone(),
            revision: Revision::new(b"contents"),
        });
        let denied = Permissions::default().check(
            bonsaidb_resource_name(),
            &BonsaiAction::Server(ServerAction::Connect),
        );
        let name = CollectionName::parse_encoded("no name").unwrap_err();
        vec![
            Error::SchemaMismatch {
                database_name: text(),
                schema: schema.clone(),
                stored_schema: schema.clone(),
            },
            Error::SchemaAlreadyRegistered(schema.clone()),
            Error::SchemaNotRegistered(schema),
            Error::ViewAlreadyRegistered(view.clone()),
            Error::InvalidDatabaseName(text()),
            Error::DatabaseNotFound(text()),
            Error::ViewNotFound,
            Error::CollectionNotFound,
            Error::ApiNotFound(ApiName::private("a")),
            Error::DatabaseNameAlreadyTaken(text()),
            Error::Networking(networking::Error::RequestTimeout),
            Error::CollectionAlreadyDefined,
            Error::DocumentNotFound(collection.clone(), Box::new(id.clone())),
            Error::DocumentIdTooLong,
            Error::DocumentConflict(collection.clone(), header.clone()),
            Error::UniqueKeyViolation {
                view: view.clone(),
                conflicting_document: header.clone(),
                existing_document: header,
            },
            Error::DocumentPush(collection.clone(), NextValueError::WouldWrap),
            Error::InvalidName(name),
            Error::PermissionDenied(denied.unwrap_err()),
            Error::Password(text()),
            Error::UserNotFound,
            Error::InvalidUnicode(text()),
            Error::InvalidCredentials,
            Error::ReduceUnimplemented,
            Error::NotANumber,
            Error::Time(TimeError::DeltaNotRepresentable),
            Error::DiskFull(text()),
            Error::other("origin", "error"),
            Error::IncompleteView(Box::new(bonsaidb_core::IncompleteView {
                view,
                count: 1,
                documents: vec![(id.clone(), text())],
            })),
            Error::NaturalIdMismatch {
                collection: collection.clone(),
                id: Box::new(id.clone()),
                natural_id: Box::new(id),
            },
            Error::InvalidDocument {
                collection,
                reason: text(),
            },
            Error::Unavailable(text()),
            Error::Unsupported(text()),
            Error::InvalidRequest(text()),
            Error::invalid_json(text()),
            Error::LimitExceeded(text()),
            Error::Expired(text()),
            Error::Protocol(text()),
            Error::UserCode(text()),
            Error::Internal(text()),
            Error::TooManyLogins,
            Error::damaged(text()),
            Error::ReferenceNotFound(reference()),
            Error::DocumentReferenced(reference()),
            Error::TransactionConflict {
                collection: reference().collection,
                attempts: 64,
            },
            Error::NewerDocument(Box::new(bonsaidb_core::NewerDocument {
                collection: reference().collection,
                id: reference().target_id,
                stored_version: 2,
                known_version: 2,
                unknown_fields: vec![text()],
                reason: Some(text()),
            })),
            Error::Overloaded {
                database: text(),
                retry_after: std::time::Duration::from_millis(250),
            },
            Error::refused(text(), text()),
            Error::UnknownField(text()),
            Error::Panicked {
                function: text(),
                message: text(),
            },
            Error::StepFailed(Box::new(bonsaidb_core::StepFailure {
                database: text(),
                step: text(),
                document: Some((reference().collection, DocumentId::from_u64(7))),
                cause: text(),
            })),
            Error::collection_renamed(&reference().collection, &reference().target),
            Error::QuotaExceeded(bonsaidb_core::QuotaExceeded::Documents(7)),
        ]
    }

    fn reference() -> Box<bonsaidb_core::BrokenReference> {
        Box::new(bonsaidb_core::BrokenReference {
            collection: "private.bugs".parse().unwrap(),
            id: None,
            field: "team".to_owned(),
            target: "private.teams".parse().unwrap(),
            target_id: Some(DocumentId::from_u64(7)),
        })
    }

    #[test]
    fn every_error_round_trips() {
        for (code, error) in (1..).zip(every_error()) {
            let fault = Fault::from(&error);
            assert_eq!(fault.code, code);
            let sent = encode(&fault).unwrap();
            let back = Error::from(decode::<Fault>(&sent).unwrap());
            assert_eq!(format!("{back:?}"), format!("{error:?}"));
        }
    }

    #[test]
    fn an_unknown_error_has_its_text() {
        let fault = Fault {
            code: 9_999,
            text: "something new".to_owned(),
            detail: vec![0xff; 3],
        };
        assert!(Error::from(fault).to_string().contains("something new"));
    }
}

//! A database client that records each request and response for the linearizability check.

use std::sync::Arc;

use bonsaidb::client::AsyncRemoteDatabase;
use bonsaidb::core::Error;
use bonsaidb::core::document::Revision;
use bonsaidb::core::keyvalue::AsyncKeyValue;
use bonsaidb::core::schema::{SerializedCollection, SerializedView};

use super::history::{Call, Event, History, Kind, Object, Outcome};
use crate::schema::{Claim, ClaimsByKey, Item, Register, Sums};

#[derive(Clone)]
pub struct Client {
    /// The only node that it knows. None if it has all addresses.
    pub pinned: Option<usize>,
    pub database: AsyncRemoteDatabase,
    pub history: Arc<History>,
}

impl Client {
    pub async fn read(&self, object: Object) {
        let (database, key) = (&self.database, object.key);
        let read = async {
            let value = match object.kind {
                Kind::Document => {
                    let document = Register::get_async(&key, database).await?;
                    document.map(|document| digest(&document.header.revision))
                }
                Kind::Key | Kind::Counter => database.get_key(name(object)).into_u64().await?,
                Kind::Claim => {
                    let claims = ClaimsByKey::entries_async(database).with_key(&key);
                    claims.query().await?.first().map(|claim| claim.source.id)
                }
                Kind::Sum => Some(
                    Sums::entries_async(database)
                        .with_key(&key)
                        .reduce()
                        .await?,
                ),
            };
            Ok(Outcome::Value(value.unwrap_or(0)))
        };
        self.record(object, Call::Read, read).await;
    }

    /// Changes an object. `slot` is below 63, and differs for each write to it.
    pub async fn write(&self, object: Object, slot: u64) {
        let (database, key) = (&self.database, object.key);
        let (value, amount) = (key * 100 + slot + 1, 1_u64 << slot);
        match object.kind {
            Kind::Document if slot.is_multiple_of(3) => {
                self.overwrite(object, Register { value }).await;
            }
            Kind::Document => self.update(object, Register { value }).await,
            Kind::Claim => self.claim(object, value).await,
            Kind::Key => {
                let set = async {
                    database.set_numeric_key(name(object), value).await?;
                    Ok(Outcome::Done)
                };
                self.record(object, Call::Write(value), set).await;
            }
            Kind::Counter => {
                let increment = async {
                    let sum = database.increment_key_by(name(object), amount).await?;
                    Ok(Outcome::Value(sum))
                };
                self.record(object, Call::Add(amount), increment).await;
            }
            Kind::Sum => {
                let insert = async {
                    Item { key, amount }.push_into_async(database).await?;
                    Ok(Outcome::Done)
                };
                self.record(object, Call::Add(amount), insert).await;
            }
        }
    }

    async fn overwrite(&self, object: Object, register: Register) {
        let call = Call::Write(digest_of(&register));
        let overwrite = async {
            Register::overwrite_async(&object.key, register, &self.database).await?;
            Ok(Outcome::Done)
        };
        self.record(object, call, overwrite).await;
    }

    /// Reads a document, then replaces that revision. Inserts it if the read returned none.
    async fn update(&self, object: Object, register: Register) {
        let (mut found, mut old) = (None, 0);
        let read = async {
            found = Register::get_async(&object.key, &self.database).await?;
            old = found.as_ref().map_or(0, |old| digest(&old.header.revision));
            Ok(Outcome::Value(old))
        };
        self.record(object, Call::Read, read).await;
        let new = digest_of(&register);
        let update = async {
            if let Some(mut document) = found {
                document.contents = register;
                document.update_async(&self.database).await?;
            } else {
                Register::insert_async(&object.key, register, &self.database).await?;
            }
            Ok(Outcome::Done)
        };
        self.record(object, Call::CompareAndSet { old, new }, update)
            .await;
    }

    async fn claim(&self, object: Object, id: u64) {
        let insert = async {
            let claim = Claim { key: object.key };
            match claim
                .insert_into_async(&id, &self.database)
                .await
                .map_err(Error::from)
            {
                Err(Error::UniqueKeyViolation {
                    existing_document, ..
                }) => Ok(Outcome::Conflict(existing_document.id.deserialize()?)),
                result => result.map(|_| Outcome::Done),
            }
        };
        self.record(object, Call::CompareAndSet { old: 0, new: id }, insert)
            .await;
    }

    async fn record(
        &self,
        object: Object,
        call: Call,
        request: impl Future<Output = Result<Outcome, Error>>,
    ) {
        let begin = self.history.now();
        let outcome = request.await.unwrap_or_else(|error| match error {
            Error::DocumentConflict(_, header) => Outcome::Conflict(digest(&header.revision)),
            Error::DocumentNotFound(..) => Outcome::Conflict(0),
            error => Outcome::Unknown(error.to_string()),
        });
        // The time is taken under the lock, so events are sorted by their end.
        let mut events = self.history.events();
        events.push(Event {
            pinned: self.pinned,
            object,
            call,
            outcome,
            begin,
            end: self.history.now(),
        });
    }
}

fn name(object: Object) -> String {
    format!("{:?}-{}", object.kind, object.key)
}

fn digest(revision: &Revision) -> u64 {
    u64::from_le_bytes(std::array::from_fn(|at| revision.sha256[at]))
}

fn digest_of(register: &Register) -> u64 {
    let bytes = Register::serialize(register).expect("a number can be serialized");
    digest(&Revision::new(&bytes))
}

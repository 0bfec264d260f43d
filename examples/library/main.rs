//! An example of types that reach other languages: a library whose collections and custom API derive `JsonSchema`.
//! `tools/clients/typed.mts` is its client in TypeScript.
//!
//! ```text
//! library serve
//! curl -H "Authorization: Bearer $TOKEN" localhost:5645/api/openapi.json > openapi.json
//! npx openapi-typescript openapi.json --output library.d.ts
//! ```

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::process::ExitCode;

use bonsaidb::app::App;
use bonsaidb::core::api::Api;
use bonsaidb::core::async_trait::async_trait;
use bonsaidb::core::key::time::TimestampAsMilliseconds;
use bonsaidb::prelude::*;
use bonsaidb::server::api::{Handler, HandlerError, HandlerResult, HandlerSession};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection, JsonSchema)]
#[collection(name = "authors")]
struct Author {
    #[natural_id]
    name: String,
}

#[derive(Serialize, Deserialize, Collection, JsonSchema)]
#[collection(name = "books")]
struct Book {
    title: String,
    #[references]
    author: Ref<Author>,
    genre: Genre,
    loan: Option<Loan>,
    /// The stars that each reader has given.
    #[serde(default)]
    ratings: BTreeMap<String, u8>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
enum Genre {
    Novel,
    Poetry,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
struct Loan {
    reader: String,
    since: TimestampAsMilliseconds,
}

#[derive(Schema)]
#[schema(name = "library", collections = [Author, Book])]
struct Library;

#[derive(Debug, Serialize, Deserialize, Api, JsonSchema)]
#[api(name = "borrow", response = Loan, error = Unavailable)]
struct Borrow {
    book: u64,
    reader: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
enum Unavailable {
    Unknown,
    Lent,
}

impl Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this book is not available")
    }
}

#[async_trait]
impl Handler<Borrow> for Library {
    async fn handle(session: HandlerSession<'_>, request: Borrow) -> HandlerResult<Borrow> {
        let db = session.as_client.database::<Self>("library").await?;
        let book = Book::get_async(&request.book, &db).await?;
        let mut book = book.ok_or(HandlerError::Api(Unavailable::Unknown))?;
        let loan = Loan {
            reader: request.reader,
            since: TimestampAsMilliseconds::now(),
        };
        if book.contents.loan.replace(loan.clone()).is_some() {
            return Err(HandlerError::Api(Unavailable::Lent));
        }
        book.update_async(&db).await?;
        Ok(loan)
    }
}

fn main() -> ExitCode {
    App::<Library>::new("library")
        .api::<Library, Borrow>()
        .run()
}

//! The browser client of the to-do example. It follows the change feed, and writes the user's edits.

mod list;

use std::convert::Infallible;
use std::rc::Rc;

use bonsaidb::client::url::Url;
use bonsaidb::client::{AsyncClient, AsyncRemoteDatabase};
use bonsaidb::core::Error;
use bonsaidb::core::pubsub::{AsyncPubSub, AsyncSubscriber};
use bonsaidb::prelude::*;
use js_sys::Promise;
use js_sys::futures::{JsFuture, spawn_local};

use crate::{DATABASE, Task};
use list::{Command, List};

/// Starts the page.
pub fn start() {
    let list = Rc::new(List::find());
    spawn_local(async move {
        match connect(&list).await {
            Ok(database) => {
                let (changed, shown) = (database.clone(), Rc::clone(&list));
                list.listen(move |command| {
                    let (database, list) = (changed.clone(), Rc::clone(&shown));
                    spawn_local(async move {
                        match execute(&command, &database).await {
                            Ok(()) => list.show_success(&command),
                            Err(error) => list.show_failure(&command, &error),
                        }
                    });
                });
                stay_connected(&database, &list).await;
            }
            Err(error) => list.set_status(&error.to_string()),
        }
    });
}

/// Returns the database at the page's origin.
async fn connect(list: &List) -> Result<AsyncRemoteDatabase, Error> {
    let url = Url::parse(&list.database_url()).map_err(|error| Error::other("page", error))?;
    let client = AsyncClient::new(url)?;
    client.database::<Task>(DATABASE).await
}

/// Shows every change, and connects again when the connection is lost.
async fn stay_connected(database: &AsyncRemoteDatabase, list: &List) {
    loop {
        let Err(_) = follow(database, list).await;
        list.set_status("The connection is lost. Trying again…");
        pause().await;
    }
}

/// Shows every change until the connection is lost.
async fn follow(database: &AsyncRemoteDatabase, list: &List) -> Result<Infallible, Error> {
    // Nothing is published. The subscriber only detects a lost connection.
    let subscriber = database.create_subscriber().await?;
    let mut changes = database.changes().await?.of::<Task>();
    list.show(&Task::find_async(database).documents().await?);
    list.set_status("");
    loop {
        tokio::select! {
            change = changes.next_change() => {
                change?;
                list.show(&Task::find_async(database).documents().await?);
            }
            _ = subscriber.receiver().receive_async() =>
                return Err(Error::other("page", "the connection is lost")),
        }
    }
}

/// Applies a user action. A task that another page has deleted stays deleted.
async fn execute(command: &Command, database: &AsyncRemoteDatabase) -> Result<(), Error> {
    match command {
        Command::Add(text) => {
            let text = text.clone();
            let task = Task { text, done: false };
            task.push_into_async(database).await?;
        }
        Command::Tick(id, done) => {
            let task = Task::find_async(database).filter(|t| t.id().eq(*id));
            task.update(|t| t.done.set(*done)).await?;
        }
        Command::Delete(id) => {
            Task::delete_async(id, database).await?;
        }
    }
    Ok(())
}

/// Waits for a second.
async fn pause() {
    let timer = Promise::new(&mut |resolve, _| {
        let window = web_sys::window().expect("a page has a window");
        let set = window.set_timeout_with_callback_and_timeout_and_arguments_0(&resolve, 1_000);
        set.expect("every browser has timers");
    });
    let _ = JsFuture::from(timer).await;
}

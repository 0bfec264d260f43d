//! A site of recipes that are private, shared with a household, or public. See `README.md`.

use bonsaidb::app::{App, SignUp, embed};
use bonsaidb::core::{Error, Result, access::Write};
use bonsaidb::{files::Photos, prelude::*};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "cooks", validate = copy_name)]
#[access(read = anyone)]
struct Cook {
    name: Option<String>,
}

#[allow(clippy::unnecessary_wraps)] // the signature of a validator
fn copy_name(cook: &mut Cook, _: Option<&Cook>, write: &mut Write<'_>) -> Result<()> {
    if !write.is_operator() {
        cook.name = write.username().map(String::from);
    }
    Ok(())
}

/// A household. Its founder joins it as the others do: by the secret of its invitation.
#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "homes", id = uuid_v7, validate = set_founder)]
#[access(scope = id, members = Member, read = member, create = users, write = user(founder))]
struct Home {
    name: String,
    invitation: String,
    #[references(on_delete = cascade)]
    founder: Ref<Cook>,
}

fn set_founder(home: &mut Home, _: Option<&Home>, write: &mut Write<'_>) -> Result<()> {
    if !write.is_operator() {
        home.founder = Ref::new(write.user_id()?);
    }
    Ok(())
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "members", id = uuid_v7, validate = check_invitation)]
#[membership(cook, home)]
#[access(read = parent(home), create = user(cook), delete = user(cook) | parent(home))]
#[index(home, cook, unique)]
struct Member {
    #[references(on_delete = cascade)]
    cook: Ref<Cook>,
    #[references(on_delete = cascade)]
    home: Ref<Home>,
    invitation: String,
}

fn check_invitation(new: &mut Member, _: Option<&Member>, write: &mut Write<'_>) -> Result<()> {
    match write.get_unrestricted::<Home>(new.home.id())? {
        Some(home) if home.contents.invitation == new.invitation || write.is_operator() => Ok(()),
        _ => Err(Error::refused("invitation", "is no longer valid")),
    }
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "recipes", id = uuid_v7)]
#[access(scope = home, members = Member, write = user(author), move = user(author))]
#[access(read = user(author) | member | anyone.when(public))]
#[search(title ^ 3, text, language = english)]
struct Recipe {
    title: String,
    text: String,
    photo: Option<String>,
    public: bool,
    #[references(on_delete = clear)]
    home: Option<Ref<Home>>,
    #[references(on_delete = cascade)]
    author: Ref<Cook>,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "comments", id = uuid_v7)]
#[access(read = parent(recipe) | user(author))]
#[access(create = user(author), delete = user(author) | parent(recipe))]
struct Comment {
    text: String,
    #[references(on_delete = cascade)]
    recipe: Ref<Recipe>,
    #[references(on_delete = cascade)]
    author: Ref<Cook>,
}

#[derive(Schema)]
#[schema(name = "recipes", collections = [Recipe, Comment, Home, Member, Cook])]
#[schema(include = [Photos<Recipe>])]
struct Site;

fn main() -> std::process::ExitCode {
    App::<Site>::new("recipes")
        .sign_up(SignUp::with_profile::<Cook>().document_bytes_max(16 << 10))
        .static_files(embed!("page"))
        .run()
}

//! The definitions that `#[access]`, `#[membership]` and validators add to a schema, and the schemas that are refused.

use bonsaidb_core::access;
use bonsaidb_core::access::{Audience, Write};
use bonsaidb_core::connection::Session;
use bonsaidb_core::document::{BorrowedDocument, DocumentId};
use bonsaidb_core::internal::catalog::rules::{Grant, Group};
use bonsaidb_core::internal::expr::syntax::Segment;
use bonsaidb_core::key::{Key, KeyEncoding};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, document_resource_name, parse_action_name,
};
use bonsaidb_core::permissions::{ActionNameList, Statement};
use bonsaidb_core::schema::{Collection, Ref, Schema, SerializedCollection};
use bonsaidb_core::{Error, Result};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Serialize, Deserialize, Key)]
enum Role {
    Guest,
    Owner,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "teams", validate = refuse, validate_delete = Self::keep)]
#[access(scope = name, members = Member, read = anyone, create = users, write = Role::Owner)]
struct Team {
    #[natural_id]
    name: String,
}

impl Team {
    fn keep(&self, _: &mut Write<'_>) -> Result<()> {
        Err(Error::refused("", &self.name))
    }
}

fn refuse<T>(_: &mut T, _: Option<&T>, _: &mut Write<'_>) -> Result<()> {
    Err(Error::refused("", "no"))
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "members")]
#[membership(user, team, role)]
#[access(
    scope = team,
    members = Member,
    read = member,
    create = Role::Owner,
    delete = Role::Owner | user(user)
)]
struct Member {
    user: u64,
    #[references(on_delete = cascade)]
    team: Ref<Team>,
    role: Role,
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "tags", primary_key = String)]
struct Tag;

#[derive(Schema)]
#[schema(name = "teams", collections = [Team, Member, Tag])]
struct Teams;

/// Builds `Teams` with one more collection, and returns the names and versions of its indexes.
macro_rules! define {
    ($(#[$attribute:meta])* { $($fields:tt)* }) => {{
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "added")]
        $(#[$attribute])*
        struct Added { $($fields)* }

        #[derive(Schema)]
        #[schema(name = "all", include = [Teams], collections = [Added])]
        struct All;

        All::schematic().map(|schematic| {
            let views = schematic.eager_views_in_collection(&Added::collection_name());
            views
                .map(|view| (view.view_name().name.to_string(), view.version()))
                .unzip::<_, _, Vec<_>, Vec<_>>()
        })
    }};
}

#[track_caller]
fn refused<T: std::fmt::Debug>(result: Result<T>, part: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}

#[test]
fn grants_default_to_write_and_then_to_nobody() {
    let schematic = Teams::schematic().unwrap().without_views();
    let [teams, members] = [Team::collection_name(), Member::collection_name()]
        .map(|name| schematic.rules(&name).unwrap());
    assert!(matches!(
        teams.create[..],
        [Grant {
            group: Group::Users,
            ..
        }]
    ));
    assert!(matches!(
        &teams.delete[..],
        [Grant { group: Group::Role(role), .. }]
            if *role == *Role::Owner.as_ord_bytes().unwrap()
    ));
    assert_eq!(teams.scope.as_ref().unwrap().column.path(), [Segment::Id]);
    assert!(members.update.is_empty());
    assert!(matches!(
        &members.delete[..],
        [_, grant] if grant.user().unwrap().path() == ["user".into()]
    ));
    assert!(
        schematic
            .validators(&Team::collection_name())
            .unwrap()
            .delete
            .is_some()
    );
    assert!(schematic.is_governed() && !Tag::schematic().unwrap().is_governed());
}

#[test]
fn the_index_of_memberships_splits_into_user_scope_and_role() {
    let schematic = Teams::schematic().unwrap();
    let index = &schematic
        .membership(&Member::collection_name())
        .unwrap()
        .index;
    let index = schematic.view_by_name(index).unwrap();
    let member = Member {
        user: 7,
        team: Ref::new("a\0b".to_owned()),
        role: Role::Guest,
    };
    let contents = <Member as SerializedCollection>::serialize(&member).unwrap();
    let entries = index
        .map(&BorrowedDocument::new(DocumentId::from_u64(1), contents))
        .unwrap();
    let fields = index.index_definition().unwrap().split_key(&entries[0].key);
    assert_eq!(
        fields.unwrap(),
        [
            &7_u64.to_be_bytes()[..],
            b"a\0b",
            &member.role.as_ord_bytes().unwrap()
        ]
    );
}

#[test]
fn a_scope_has_one_index() {
    let referring =
        define!(#[access(scope = team, members = Member)] { #[references] team: Ref<Team> });
    assert_eq!(referring.unwrap().0, ["_references-team"]);
    let shared = define!(
        #[membership(user, team)] #[access(scope = team, members = Self)] { user: u64, team: u8 }
    );
    assert_eq!(shared.unwrap().0, ["_scope", "_members"]);
    let apart = define!(
        #[membership(user, team)] #[access(scope = user, read = owner)] { user: u64, team: u8 }
    );
    assert_eq!(apart.unwrap().0, ["_scope", "_members-scope", "_members"]);
}

#[test]
fn indexes_change_with_their_fields_and_not_with_grants() {
    let first = define!(#[access(scope = a)] { a: u64, b: u64 }).unwrap();
    assert_eq!(
        first,
        define!(#[access(scope = a, read = owner)] { a: u64 }).unwrap()
    );
    for changed in [
        define!(#[access(scope = b)] { a: u64, b: u64 }),
        define!(#[access(scope = a)] { #[serde(rename = "b")] a: u64 }),
        define!(#[access(scope = a)] #[serde(rename_all = "UPPERCASE")] { a: u64 }),
    ] {
        assert_ne!(first, changed.unwrap());
    }
}

#[test]
fn a_scope_must_fit_its_members() {
    type Optional = Option<u64>;
    refused(
        Team::schematic(),
        "`private.members`, which is not part of the schema",
    );
    refused(
        define!(
            #[access(scope = id, members = Member)]
            {}
        ),
        "the same type",
    );
    refused(
        define!(#[access(scope = a, members = Member)] { #[references] a: Ref<Tag> }),
        "a scope of `private.tags`",
    );
    refused(
        define!(#[access(scope = a)] { a: u32 }),
        "not the id of a user",
    );
    refused(
        define!(#[membership(a, b)] { a: u64, b: Optional }),
        "is optional",
    );
    refused(
        define!(#[access(read = parent(a))] { a: u64 }),
        "no foreign key",
    );
}

#[test]
fn users_cannot_write_their_own_memberships_without_a_validator() {
    macro_rules! members {
        ($($attributes:tt)*) => {
            define!(
                #[membership(user, team, role)]
                $($attributes)* { user: u64, team: u64, role: String }
            )
        };
    }
    for open in [
        members!(#[access(scope = team, members = Self, create = "owner" | users)]),
        members!(#[access(update = user(user))]),
        members!(#[access(scope = user, update = owner)]),
        members!(#[access(scope = user, members = Self, write = "owner")]),
    ] {
        refused(open, "lets users join any scope");
    }
    for promoting in [
        members!(#[access(scope = team, members = Self, create = member)]),
        members!(#[access(scope = team, members = Self, update = user(user))]),
    ] {
        refused(promoting, "lets members choose their own role");
    }
    members!(#[collection(validate = refuse)] #[access(create = users)]).unwrap();
    members!(#[access(scope = team, write = owner)]).unwrap();
    define!(
        #[membership(user, team)]
        #[access(scope = team, members = Self, write = member)] { user: u64, team: u8 }
    )
    .unwrap();
}

fn session(statements: Vec<Statement>) -> Session {
    Session {
        permissions: statements.into(),
        ..Session::default()
    }
}

#[test]
fn statements_allow_what_a_rule_can_grant() {
    let id = DocumentId::from_u64(1);
    let allowed = |audience, action| {
        let session = session(access::statements(
            &Teams::schematic().unwrap(),
            "db",
            audience,
        ));
        let action = BonsaiAction::Database(DatabaseAction::Document(action));
        [
            Team::collection_name(),
            Member::collection_name(),
            Tag::collection_name(),
        ]
        .map(|name| session.allowed_to(document_resource_name("db", &name, &id), &action))
    };
    assert_eq!(
        allowed(Audience::Anonymous, DocumentAction::Get),
        [true, false, false]
    );
    assert_eq!(
        allowed(Audience::Anonymous, DocumentAction::Insert),
        [false; 3]
    );
    assert_eq!(
        allowed(Audience::Users, DocumentAction::Get),
        [true, true, false]
    );
    assert_eq!(
        allowed(Audience::Users, DocumentAction::Update),
        [true, false, false]
    );
}

#[test]
fn all_actions_of_databases_make_no_operator() {
    let is_operator = |action| {
        let mut statement = Statement::for_any();
        statement.actions = Some(ActionNameList::List(vec![
            parse_action_name(action).unwrap(),
        ]));
        access::is_operator(&session(vec![statement]), "db")
    };
    assert!(is_operator("Access.Bypass") && !is_operator("Database"));
}

#[test]
fn rules_that_let_one_user_obstruct_or_outrank_others_are_refused() {
    let bookmark = define!(
        #[access(scope = user, write = owner)] { user: u64, #[references] team: Ref<Team> }
    );
    refused(bookmark, "block deletions");
    let ranks = define!(
        #[membership(user, team, rank)]
        #[access(scope = team, members = Added, write = "owner" | "admin")]
        { user: u64, team: u64, rank: String }
    );
    refused(ranks, "one role take another");
}

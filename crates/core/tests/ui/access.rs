//! Compile-fail cases for `#[access(..)]`, `#[membership(..)]` and validators.

use bonsaidb_core::schema::Collection;
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
struct Opaque;

macro_rules! collections {
    ($($(#$attribute:tt)* $name:ident;)*) => {$(
        #[derive(Serialize, Deserialize, Collection)]
        #[collection(name = "issues")]
        $(#$attribute)*
        struct $name {
            id: u64,
            user: u64,
            team: String,
            role: bool,
            parent: Option<u64>,
            opaque: Opaque,
            #[serde(skip)]
            cache: u64,
        }
    )*};
}

collections! {
    #[membership(user, team, role)] Member;
    #[membership(user, team)] Peer;
    #[access(update = user(parent))] Valid;

    #[access(scope = taem)] Misspelt;
    #[access(scope = cache)] Skipped;
    #[access(scope = user, read = parent(parent))] ScopeAndParent;
    #[access(scope = opaque)] NoKey;
    #[access(scope = id)] Ambiguous;
    #[access(list = users)] UnknownOperation;
    #[access(read = everyone)] UnknownGrant;
    #[access(read = users || anyone)] OtherOperator;
    #[access(read = anyone.when(user > 1))] OtherCondition;
    #[access(delete = user(team))] NoUser;
    #[access(read = owner)] OwnerWithoutScope;
    #[access(scope = team, read = member)] WithoutMembers;
    #[access(scope = team, read = Role::Owner)] RoleWithoutMembers;
    #[access(members = Member)] WithoutScope;
    #[access(scope = team, members = Member, read = owner)] OwnerOfTeam;
    #[access(scope = team, members = Valid)] NoMemberships;
    #[access(scope = team, members = Member, read = Opaque)] OtherRole;
    #[access(scope = team, members = Peer, read = true)] NoRoles;
    #[access(write = users, create = users, update = users, delete = users)] Unused;
    #[membership(user)] TooFew;
    #[membership(parent, team)] OptionalUser;
    #[collection(validate = check)] OtherSignature;
}

fn check(_: &OtherSignature) -> bool {
    true
}

#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "misplaced")]
struct Misplaced {
    #[access(read = nobody)]
    salary: u64,
}

fn main() {}

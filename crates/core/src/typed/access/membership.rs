//! `Membership`: the trait of the collections that say which users belong to which scope.

use crate::typed::schema::SerializedCollection;
use crate::value::key::Key;

/// A collection whose documents make users members of scopes. `#[membership(..)]` implements it.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a collection of memberships",
    label = "no memberships",
    note = "name its fields, below `#[derive(Collection)]`: `#[membership(user, team, role)]`"
)]
pub trait Membership: SerializedCollection {
    /// The type of the scope's field.
    type Scope: for<'k> Key<'k>;
}

//! The tickets of the typed-records benchmark, for each of its databases.

use native_db::{ToKey, native_db};
use native_model::{Model, native_model};

use crate::bonsai::Indexed;
use crate::native::modelled;

crate::ticket_type::define_ticket!();

impl Indexed for Ticket {
    type ByAuthor = TicketByAuthorAndCreatedAt;
    type ByGroup = TicketByProjectAndStatusAndPriority;
}

modelled!(Ticket);

//! The printed summary of the earthquakes example, computed by queries and views.

use std::error::Error;
use std::io::Write;

use bonsaidb::core::schema::SerializedView;
use bonsaidb::prelude::*;

use crate::calendar;
use crate::schema::{ByDay, ByWholeMagnitude, Earthquake};

/// Writes a summary of all earthquakes in the database.
pub fn print(database: &impl Connection, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    writeln!(out, "reports: {}", Earthquake::find(database).count()?)?;

    writeln!(out)?;
    for group in ByWholeMagnitude::entries(database).reduce_grouped()? {
        writeln!(out, "magnitude {}: {}", group.key, group.value)?;
    }

    writeln!(out)?;
    for group in ByDay::entries(database).reduce_grouped()? {
        writeln!(out, "{}: {}", calendar::date(group.key), group.value)?;
    }

    writeln!(out)?;
    let strongest = Earthquake::find(database)
        .filter(|e| e.magnitude.is_some())
        .order_by(|e| e.magnitude.desc())
        .first()?;
    if let Some(document) = strongest {
        let earthquake = document.contents;
        let place = earthquake.place.as_deref().unwrap_or("at an unknown place");
        let magnitude = earthquake.magnitude.unwrap_or_default();
        writeln!(out, "strongest: {} M{magnitude:.1} {place}", earthquake.id)?;
    }
    let strong = Earthquake::find(database)
        .filter(|e| e.magnitude.ge(4.5))
        .count()?;
    writeln!(out, "magnitude 4.5 or more: {strong}")?;
    let felt = Earthquake::find(database).sum(|e| e.felt)?;
    writeln!(out, "felt reports: {felt}")?;
    Ok(())
}

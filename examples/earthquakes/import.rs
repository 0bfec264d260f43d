//! The import of earthquake reports into the database, in one transaction.

use std::fmt::{self, Display};
use std::time::Duration;

use bonsaidb::prelude::*;
use indicatif::{ProgressBar, ProgressStyle};

use crate::schema::Earthquake;

/// The counts of an import.
#[derive(Default)]
pub struct Imported {
    new: usize,
    already_there: usize,
    /// Existing reports for which the file had a newer version.
    updated: usize,
    /// Existing reports that were newer than the file's.
    kept: usize,
}

/// Inserts new reports, and updates revised ones.
///
/// Seismic networks revise their reports for weeks, so a later feed may differ.
pub fn import(
    earthquakes: &[Earthquake],
    database: &impl Connection,
) -> Result<Imported, bonsaidb::core::Error> {
    let progress = progress_bar(earthquakes.len());
    // All changes commit together. The closure may run again, so it counts from zero.
    let imported = database.transact(|tx| {
        let mut imported = Imported::default();
        progress.set_position(0);
        for earthquake in earthquakes {
            progress.inc(1);
            let Some(mut stored) = Earthquake::get(&earthquake.id, tx)? else {
                earthquake.clone().push_into(tx)?;
                imported.new += 1;
                continue;
            };
            imported.already_there += 1;
            if is_older(earthquake, &stored.contents) {
                imported.kept += 1;
            } else if *earthquake != stored.contents {
                stored.contents.clone_from(earthquake);
                stored.update(tx)?;
                imported.updated += 1;
            }
        }
        progress.set_message("storing");
        Ok(imported)
    })?;
    progress.finish_and_clear();
    Ok(imported)
}

fn is_older(earthquake: &Earthquake, stored: &Earthquake) -> bool {
    match (earthquake.updated_ms, stored.updated_ms) {
        (Some(file), Some(stored)) => file < stored,
        _ => false,
    }
}

/// Makes a progress bar, which is shown on standard error if that is a terminal.
fn progress_bar(reports: usize) -> ProgressBar {
    let style = ProgressStyle::with_template("{msg} {wide_bar} {pos}/{len}");
    let progress = ProgressBar::new(reports as u64)
        .with_style(style.expect("the template is valid"))
        .with_message("comparing");
    progress.enable_steady_tick(Duration::from_millis(50));
    progress
}

impl Display for Imported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            new,
            already_there,
            updated,
            kept,
        } = self;
        match (new, already_there) {
            (0, 0) => write!(f, "the file has no reports")?,
            (0, _) => write!(
                f,
                "all {already_there} reports are here since an earlier run"
            )?,
            (_, 0) => write!(f, "imported {new} reports")?,
            _ => write!(
                f,
                "imported {new} reports, {already_there} were already there"
            )?,
        }
        if *updated > 0 {
            write!(f, "\nupdated {updated} of those already there")?;
        }
        if *kept > 0 {
            write!(
                f,
                "\nkept {kept} of those already there, which are newer than in the file"
            )?;
        }
        Ok(())
    }
}

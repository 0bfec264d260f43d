//! The result of the command `backup`, as JSON and as text.

use bonsaidb_local::{BackupInfo, Error, UnreadableBackup};
use serde::{Deserialize, Serialize};

use super::{BackupCommand, failed};

/// The result of a [`BackupCommand`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct BackupReport {
    /// The backups that were added or listed.
    backups: Vec<Summary>,
    unreadable: Vec<String>,
    /// What a restore did to each database, and warnings.
    pub(super) notes: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Summary {
    number: u32,
    age_seconds: u64,
    databases: Vec<String>,
    missing: Vec<String>,
}

impl BackupReport {
    pub(super) fn extend(
        &mut self,
        backups: impl IntoIterator<Item = Result<BackupInfo, UnreadableBackup>>,
    ) {
        for backup in backups {
            match backup {
                Ok(backup) => self.backups.push(Summary {
                    number: backup.number,
                    age_seconds: backup.made_at.elapsed().unwrap_or_default().as_secs(),
                    databases: backup.databases,
                    missing: backup.missing,
                }),
                Err(unreadable) => self.unreadable.push(unreadable.to_string()),
            }
        }
    }

    /// Prints the result of `command`.
    ///
    /// # Errors
    ///
    /// Fails if a verification has found unreadable backups.
    pub fn print(&self, command: &BackupCommand) -> Result<(), Error> {
        for backup in &self.backups {
            let number = backup.number;
            match command {
                BackupCommand::Add { .. } => println!("added backup {number}"),
                BackupCommand::List { .. } => println!(
                    "{number}  {} ago  {}",
                    age(backup.age_seconds),
                    backup.databases.join(", ")
                ),
                _ => {}
            }
            if !backup.missing.is_empty() {
                println!(
                    "backup {number} has no current copy of {}",
                    backup.missing.join(", ")
                );
            }
        }
        for line in self.unreadable.iter().chain(&self.notes) {
            println!("{line}");
        }
        if matches!(command, BackupCommand::Verify { .. }) {
            if let count @ 1.. = self.unreadable.len() {
                return Err(failed(format!("{count} backups cannot be restored")));
            }
            println!("all {} backups can be restored", self.backups.len());
        }
        Ok(())
    }
}

/// Formats an age in a suitable unit.
fn age(seconds: u64) -> String {
    let (count, unit) = match seconds {
        0..120 => (seconds, "seconds"),
        120..7_200 => (seconds / 60, "minutes"),
        7_200..172_800 => (seconds / 3_600, "hours"),
        _ => (seconds / 86_400, "days"),
    };
    format!("{count} {unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_are_short() {
        for (seconds, expected) in [
            (90, "90 seconds"),
            (600, "10 minutes"),
            (10_000, "2 hours"),
            (300_000, "3 days"),
        ] {
            assert_eq!(age(seconds), expected);
        }
    }
}

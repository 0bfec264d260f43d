//! The names of exported files, tables and columns: valid on every system, and distinct without regard to case.

use std::collections::HashSet;

/// The characters of a file name without its extensions. Each takes up to 4 of its 255 bytes.
const STEM_CHARS_MAX: usize = 55;

/// The names that are taken in one scope, without their case.
#[derive(Default)]
pub struct Names(HashSet<String>);

impl Names {
    /// Takes `wanted`, or else the first free one of `wanted_2`, `wanted_3` and so on.
    pub fn take(&mut self, wanted: &str) -> String {
        let wanted = if wanted.is_empty() {
            "_".to_owned()
        } else {
            wanted.replace('\0', "_")
        };
        let (mut name, mut number) = (wanted.clone(), 1);
        while !self.0.insert(name.to_lowercase().to_uppercase()) {
            number += 1;
            name = format!("{wanted}_{number}");
        }
        name
    }

    /// Takes the name of a collection's file, without the extension.
    pub fn take_file_stem(&mut self, collection: &str) -> String {
        let safe = |(index, c): (usize, char)| {
            if c.is_alphanumeric() || (index > 0 && matches!(c, '-' | '.')) {
                c
            } else {
                '_'
            }
        };
        let stem = collection
            .chars()
            .take(STEM_CHARS_MAX)
            .enumerate()
            .map(safe)
            .collect::<String>();
        // Windows reserves the names of devices with any extension.
        let base = stem.split('.').next().unwrap_or_default().to_lowercase();
        let is_device = matches!(&*base, "aux" | "con" | "nul" | "prn")
            || matches!(base.strip_suffix(char::is_numeric), Some("com" | "lpt"));
        self.take(&if is_device { format!("_{stem}") } else { stem })
    }
}

#[cfg(test)]
mod tests {
    use super::Names;

    #[test]
    fn file_names_are_portable_and_distinct() {
        let mut names = Names::default();
        for (collection, stem) in [
            ("shop.order-lines", "shop.order-lines"),
            ("notes", "notes"),
            ("Notes", "Notes_2"),
            ("notes_2", "notes_2_2"),
            ("../up", "_._up"),
            ("/etc/passwd", "_etc_passwd"),
            (r"C:\a*?", "C__a__"),
            ("AUX.notes", "_AUX.notes"),
            ("com¹", "_com¹"),
            ("", "_"),
            ("笔记", "笔记"),
            (&"a".repeat(300), &"a".repeat(55)),
        ] {
            assert_eq!(names.take_file_stem(collection), stem);
        }
    }
}

//! A minimal `Cargo.toml` reader, with which the derive macros find the name under which the application depends on
//! BonsaiDb.
//!
//! Cargo passes no dependency names to a procedural macro. The crates `proc-macro-crate` and `toml` could read them, but every program would
//! wait for them to compile. This module uses only the event parser that both are built on.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use toml_parser::Source;
use toml_parser::parser::{Event, EventKind, parse_document};

const SECTIONS: [&str; 3] = ["dependencies", "dev-dependencies", "dev_dependencies"];

/// The direct dependencies of a package, for any target: from the key in the manifest to the package name.
pub struct Dependencies(BTreeMap<String, String>);

impl Dependencies {
    /// Reads those of the package being compiled. There are none if its manifest is unreadable, as with other build systems.
    pub fn current() -> Self {
        let folder = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
        Self::of(&folder, |folder| {
            fs::read_to_string(folder.join("Cargo.toml")).ok()
        })
    }

    /// Reads those of the package in `folder`. `read` returns the manifest in a folder.
    fn of(folder: &Path, read: impl Fn(&Path) -> Option<String>) -> Self {
        let load = |folder: &Path| Manifest::parse(&read(folder).unwrap_or_default());
        let manifest = load(folder);
        let load_root = || match manifest.get(&["package", "workspace"]) {
            Some(root) => Some(load(&folder.join(root))),
            None => folder.ancestors().map(load).find(Manifest::is_workspace),
        };
        let (mut root, mut packages) = (None, BTreeMap::new());
        for (path, value) in &manifest.0 {
            let path = path.iter().map(String::as_str).collect::<Vec<_>>();
            let (["target", _, section, key, field @ ..] | [section, key, field @ ..]) = &*path
            else {
                continue;
            };
            if !SECTIONS.contains(section) {
                continue;
            }
            let renamed = match field {
                ["package"] => Some(&**value),
                ["workspace"] => {
                    let root = root.get_or_insert_with(load_root).as_ref();
                    root.and_then(|root| root.get(&["workspace", "dependencies", key, "package"]))
                }
                _ => None,
            };
            if renamed.is_some() || !packages.contains_key(*key) {
                packages.insert((*key).to_owned(), renamed.unwrap_or(key).to_owned());
            }
        }
        Self(packages)
    }

    /// Returns whether code names a dependency by this identifier.
    pub fn has_crate(&self, name: &str) -> bool {
        self.0.keys().any(|key| key.replace('-', "_") == name)
    }

    /// Returns the identifier by which code names `package`, if that is a dependency. Of several versions, one that is not renamed wins.
    pub fn crate_name(&self, package: &str) -> Option<String> {
        let versions = self.0.iter().filter(|(_, name)| *name == package);
        let (key, _) = versions.min_by_key(|(key, _)| *key != package)?;
        Some(key.replace('-', "_"))
    }
}

/// The scalars of a manifest, each with its full dotted key. Syntax errors are ignored: Cargo has validated the file.
struct Manifest(Vec<(Vec<String>, String)>);

impl Manifest {
    fn parse(text: &str) -> Self {
        let source = Source::new(text);
        let mut events = Vec::<Event>::new();
        parse_document(&source.lex().into_vec(), &mut events, &mut ());

        // `scopes` holds the length of `path` at each open table and array.
        let (mut scalars, mut path, mut scopes) = (Vec::new(), Vec::new(), Vec::new());
        for event in events {
            let mut text = String::new();
            match (event.kind(), source.get(event)) {
                (EventKind::StdTableOpen | EventKind::ArrayTableOpen, _) => scopes.clear(),
                (
                    EventKind::StdTableClose
                    | EventKind::ArrayTableClose
                    | EventKind::InlineTableOpen
                    | EventKind::ArrayOpen,
                    _,
                ) => scopes.push(path.len()),
                (EventKind::InlineTableClose | EventKind::ArrayClose, _) => _ = scopes.pop(),
                (EventKind::Scalar, Some(raw)) => {
                    _ = raw.decode_scalar(&mut text, &mut ());
                    scalars.push((path.clone(), text));
                }
                (EventKind::SimpleKey, Some(raw)) => {
                    raw.decode_key(&mut text, &mut ());
                    path.push(text);
                    continue;
                }
                _ => continue,
            }
            path.truncate(scopes.last().copied().unwrap_or(0));
        }
        Self(scalars)
    }

    fn get(&self, path: &[&str]) -> Option<&str> {
        let (_, value) = self.0.iter().find(|(key, _)| key == path)?;
        Some(value)
    }

    fn is_workspace(&self) -> bool {
        let mut tables = self.0.iter().filter_map(|(path, _)| path.first());
        tables.any(|table| table == "workspace")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The name of `bonsaidb-core` in the package `/root/app`, among these manifests.
    fn name(manifests: &[(&str, &str)]) -> Option<String> {
        let dependencies = Dependencies::of(Path::new("/root/app"), |folder| {
            let found = manifests.iter().find(|(at, _)| Path::new(at) == folder)?;
            Some(found.1.to_owned())
        });
        dependencies.crate_name("bonsaidb-core")
    }

    #[test]
    fn every_form_of_a_dependency_is_found() {
        for (manifest, expected) in [
            ("[dependencies]\nbonsaidb-core = '1'", "bonsaidb_core"),
            (
                "[dependencies]\nmy-db = { package = 'bonsaidb-core' }",
                "my_db",
            ),
            (
                "[[bin]]\nname = 'a'\n[dependencies]\nx = { features = ['a', 'b'] } # c\n\"db\" = \
                 { features = [], package = 'bonsaidb-core', path = '.' }",
                "db",
            ),
            ("[dev-dependencies.db]\npackage = 'bonsaidb-core'", "db"),
            (
                "[target.'cfg(unix)'.dependencies]\ndb.package = 'bonsaidb-core'",
                "db",
            ),
        ] {
            assert_eq!(name(&[("/root/app", manifest)]).as_deref(), Some(expected));
        }
    }

    #[test]
    fn a_second_version_under_another_name_is_passed_over() {
        let manifest = "[dependencies]\na = { package = 'bonsaidb-core' }\nbonsaidb-core = \
                        '1'\nz.package = 'bonsaidb-core'";
        assert_eq!(
            name(&[("/root/app", manifest)]).as_deref(),
            Some("bonsaidb_core")
        );
    }

    #[test]
    fn another_package_under_the_name_is_not_found() {
        let manifest = "[dependencies]\nbonsaidb-core = { package = 'other' }";
        assert_eq!(name(&[("/root/app", manifest)]), None);
    }

    #[test]
    fn a_name_is_inherited_from_the_workspace() {
        let member = "[dependencies]\ndb.workspace = true\n";
        let root = "[workspace.dependencies]\ndb = { package = 'bonsaidb-core' }";
        let (both, pointing) = (
            format!("{member}{root}"),
            format!("package.workspace = '../w'\n{member}"),
        );
        for manifests in [
            &[("/root/app", member), ("/root", "[package]"), ("/", root)][..],
            &[("/root/app", &both)],
            &[("/root/app", &pointing), ("/root/app/../w", root)],
        ] {
            assert_eq!(name(manifests).as_deref(), Some("db"));
        }
    }

    #[test]
    fn a_missing_or_malformed_manifest_has_no_dependencies() {
        assert_eq!(name(&[]), None);
        assert_eq!(name(&[("/root/app", "[dependencies")]), None);
    }
}

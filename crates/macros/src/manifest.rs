//! The dependencies of the package that is being compiled, as its `Cargo.toml` names them.
//!
//! Cargo tells a procedural macro nothing about dependencies. The crate `proc-macro-crate` reads them too, but its TOML editor
//! takes three times as long to compile as this parser, and every program waits for it.

use std::path::{Path, PathBuf};
use std::{env, fs};

use toml::de::{DeTable, DeValue};

const SECTIONS: [&str; 3] = ["dependencies", "dev-dependencies", "dev_dependencies"];

/// The direct dependencies of a package, for any target.
pub struct Dependencies(Vec<Dependency>);

struct Dependency {
    package: String,
    /// The key in the manifest. It differs from `package` if the dependency is renamed.
    key: String,
}

impl Dependencies {
    /// Those of the package that is being compiled. There are none if its manifest cannot be read, as with other build systems.
    pub fn current() -> Self {
        let folder = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
        Self::of(&folder, |folder| {
            fs::read_to_string(folder.join("Cargo.toml")).ok()
        })
    }

    /// Those of the package in `folder`. `read` returns the manifest in a folder.
    fn of(folder: &Path, read: impl Fn(&Path) -> Option<String>) -> Self {
        let text = read(folder).unwrap_or_default();
        let Some(manifest) = parse(&text) else {
            return Self(Vec::new());
        };
        let mut dependencies = Vec::new();
        let mut inherited = Vec::new();
        for (key, entry) in declared(&manifest) {
            match field(entry, &["workspace"]) {
                Some(_) => inherited.push(key),
                None => dependencies.push(Dependency::new(key, Some(entry))),
            }
        }
        if !inherited.is_empty() {
            let text = workspace_manifest(folder, &manifest, read).unwrap_or_default();
            let root = parse(&text);
            for key in inherited {
                let path = ["workspace", "dependencies", key];
                let entry = root.as_ref().and_then(|root| field(root, &path));
                dependencies.push(Dependency::new(key, entry));
            }
        }
        Self(dependencies)
    }

    /// Returns the identifier by which code names `package`, if that is a dependency. Of several versions, one under its own name comes first.
    pub fn crate_name(&self, package: &str) -> Option<String> {
        let versions = self.0.iter().filter(|one| one.package == package);
        let dependency = versions.min_by_key(|one| one.key != package)?;
        Some(dependency.key.replace('-', "_"))
    }
}

impl Dependency {
    fn new(key: &str, entry: Option<&DeValue<'_>>) -> Self {
        let package = entry.and_then(|entry| field(entry, &["package"])?.as_str());
        Self {
            package: package.unwrap_or(key).to_owned(),
            key: key.to_owned(),
        }
    }
}

/// The entries of all sections of dependencies, also of those below `[target.*]`.
fn declared<'a>(manifest: &'a DeValue<'a>) -> Vec<(&'a str, &'a DeValue<'a>)> {
    let targets = entries(field(manifest, &["target"])).map(|(_, target)| target);
    let mut declared = Vec::new();
    for scope in [manifest].into_iter().chain(targets) {
        for section in SECTIONS {
            declared.extend(entries(field(scope, &[section])));
        }
    }
    declared
}

/// The root manifest of a package's workspace: the one that `package.workspace` names, or the nearest one with `[workspace]`.
fn workspace_manifest(
    folder: &Path,
    manifest: &DeValue<'_>,
    read: impl Fn(&Path) -> Option<String>,
) -> Option<String> {
    if let Some(root) = field(manifest, &["package", "workspace"]).and_then(DeValue::as_str) {
        return read(&folder.join(root));
    }
    let is_root = |text: &String| parse(text).is_some_and(|one| one.get("workspace").is_some());
    folder.ancestors().filter_map(read).find(is_root)
}

fn parse(text: &str) -> Option<DeValue<'_>> {
    Some(DeValue::Table(DeTable::parse(text).ok()?.into_inner()))
}

fn field<'a>(value: &'a DeValue<'a>, path: &[&str]) -> Option<&'a DeValue<'a>> {
    path.iter()
        .try_fold(value, |value, key| Some(value.get(*key)?.get_ref()))
}

fn entries<'a>(table: Option<&'a DeValue<'a>>) -> impl Iterator<Item = (&'a str, &'a DeValue<'a>)> {
    let entries = table.and_then(DeValue::as_table).into_iter().flatten();
    entries.map(|(key, value)| (&**key.get_ref(), value.get_ref()))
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
        let manifest = "[dependencies]\na = { package = 'bonsaidb-core' }\nbonsaidb-core = '1'\nz.package = 'bonsaidb-core'";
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

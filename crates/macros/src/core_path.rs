//! The resolution of the import path for `bonsaidb-core` in macro-generated code, which depends on the BonsaiDb crate
//! that the application uses.
//!
//! The first of these among the dependencies of the crate that is being compiled, under whatever name it has there:
//! `bonsaidb`, `bonsaidb-server`, `bonsaidb-local`, `bonsaidb-client`, `bonsaidb-core`. All but the last re-export it as
//! `core`. `FileConfig` looks for the files crate likewise. A crate of this list names itself by its own name, in tests and examples too: its library says `extern crate self`.

use proc_macro2::Span;
use syn::{Error, Ident, Path, Result, parse_quote};

use crate::arguments::Once;
use crate::manifest::Dependencies;

const CRATES: [&str; 5] = [
    "bonsaidb",
    "bonsaidb-server",
    "bonsaidb-local",
    "bonsaidb-client",
    CORE,
];
const CORE: &str = "bonsaidb-core";
const FILES: &str = "bonsaidb-files";

/// The path given as `core = path`, or the default one.
pub fn core_path(given: &Once<Path>) -> Path {
    given.get().cloned().unwrap_or_else(default_core_path)
}

/// The path given as `actionable = path`, or that of the module of the default core crate.
pub fn actionable_path(given: &Once<Path>) -> Path {
    given.get().cloned().unwrap_or_else(|| {
        let core = default_core_path();
        parse_quote!(#core::actionable)
    })
}

/// The path given as `files = path`, or that of the files crate: `bonsaidb::files`, or `bonsaidb_files` itself.
pub fn files_path(given: &Once<Path>) -> Result<Path> {
    match given.get() {
        Some(path) => Ok(path.clone()),
        None => choose_files(&current_package(), lookup()),
    }
}

/// The default path of the core crate.
fn default_core_path() -> Path {
    choose(&current_package(), lookup())
}

/// The package that is being compiled.
fn current_package() -> String {
    std::env::var("CARGO_PKG_NAME").unwrap_or_default()
}

/// Looks up the name that a package has among the dependencies, if it is one.
fn lookup() -> impl Fn(&str) -> Option<String> {
    let dependencies = Dependencies::current();
    move |package| dependencies.crate_name(package)
}

fn choose_files(
    current_package: &str,
    dependency: impl Fn(&str) -> Option<String>,
) -> Result<Path> {
    let known_as = |name: &str| {
        let own = (name == current_package).then(|| name.replace('-', "_"));
        let known_as = own.or_else(|| dependency(name))?;
        Some(Ident::new(&known_as, Span::call_site()))
    };
    if let Some(facade) = known_as("bonsaidb").filter(|_| current_package != FILES) {
        Ok(parse_quote!(::#facade::files))
    } else if let Some(files) = known_as(FILES) {
        Ok(parse_quote!(::#files))
    } else {
        let text = "neither `bonsaidb` nor `bonsaidb-files` is among the dependencies: add one, \
                    or say where it is\nhelp: #[file_config(files = path::to::bonsaidb_files)]";
        Err(Error::new(Span::call_site(), text))
    }
}

/// `dependency` returns a package's name in this crate, if it is a dependency.
fn choose(current_package: &str, dependency: impl Fn(&str) -> Option<String>) -> Path {
    let known = if let Some(own) = CRATES.into_iter().find(|name| *name == current_package) {
        Some((own, own.replace('-', "_")))
    } else {
        CRATES
            .into_iter()
            .find_map(|name| Some((name, dependency(name)?)))
    };
    let (name, known_as) = known.unwrap_or((CORE, CORE.replace('-', "_")));
    let known_as = Ident::new(&known_as, Span::call_site());
    if name == CORE {
        parse_quote!(::#known_as)
    } else {
        parse_quote!(::#known_as::core)
    }
}

#[cfg(test)]
mod tests {
    use quote::ToTokens;

    use super::{choose, choose_files};

    fn chosen(current_package: &str, dependencies: &[(&str, &str)]) -> String {
        let path = choose(current_package, |name| {
            let found = dependencies.iter().find(|(known, _)| *known == name)?;
            Some(found.1.to_owned())
        });
        path.to_token_stream().to_string().replace(' ', "")
    }

    #[test]
    fn the_outermost_dependency_is_named() {
        let mut dependencies = vec![
            ("bonsaidb-core", "bonsaidb_core"),
            ("bonsaidb-client", "bonsaidb_client"),
            ("bonsaidb-local", "bonsaidb_local"),
            ("bonsaidb-server", "bonsaidb_server"),
            ("bonsaidb", "bonsaidb"),
        ];
        for expected in [
            "::bonsaidb::core",
            "::bonsaidb_server::core",
            "::bonsaidb_local::core",
            "::bonsaidb_client::core",
            "::bonsaidb_core",
        ] {
            assert_eq!(chosen("app", &dependencies), expected);
            dependencies.pop();
        }
    }

    #[test]
    fn renamed_dependencies_are_honoured() {
        assert_eq!(chosen("app", &[("bonsaidb-core", "db")]), "::db");
        assert_eq!(chosen("app", &[("bonsaidb", "db")]), "::db::core");
    }

    #[test]
    fn the_crates_name_themselves() {
        let dependencies = [("bonsaidb", "bonsaidb"), ("bonsaidb-core", "bonsaidb_core")];
        assert_eq!(
            chosen("bonsaidb-local", &dependencies),
            "::bonsaidb_local::core"
        );
        assert_eq!(chosen("bonsaidb-core", &dependencies), "::bonsaidb_core");
    }

    #[test]
    fn without_any_the_core_crate_is_named() {
        assert_eq!(chosen("app", &[]), "::bonsaidb_core");
    }

    #[test]
    fn the_files_crate_is_found_or_missed() {
        let chosen = |current_package: &str, dependencies: &[(&str, &str)]| {
            let path = choose_files(current_package, |name| {
                let found = dependencies.iter().find(|(known, _)| *known == name)?;
                Some(found.1.to_owned())
            });
            let text = |path: syn::Path| path.to_token_stream().to_string().replace(' ', "");
            path.map(text).map_err(|error| error.to_string())
        };
        let both = [("bonsaidb", "db"), ("bonsaidb-files", "bonsaidb_files")];
        assert_eq!(chosen("app", &both), Ok("::db::files".into()));
        assert_eq!(chosen("app", &both[1..]), Ok("::bonsaidb_files".into()));
        assert_eq!(chosen("bonsaidb", &[]), Ok("::bonsaidb::files".into()));
        assert_eq!(
            chosen("bonsaidb-files", &both),
            Ok("::bonsaidb_files".into())
        );
        let error = chosen("app", &[]).unwrap_err();
        assert!(error.contains("`bonsaidb-files`") && error.contains("files = "));
    }
}

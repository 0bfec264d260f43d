//! The layering rules for the top-level modules of a crate.
//!
//! Each crate in `crates/` lists its layers in its manifest, lowest first. A layer is one or more module names:
//!
//! ```toml
//! [package.metadata.tidy]
//! layers = ["error ids", "wal", "database"]
//! ```
//!
//! 1. Every top-level module is in exactly one layer. Or each of its children is, as `folder/child`.
//! 2. A module imports only from its own layer and lower ones.
//! 3. No import cycle holds more than a fifth of the crate's lines.

use std::fs;
use std::path::Path;

use crate::Finding;
use crate::imports::ModuleGraph;
use crate::workspace::{Package, Workspace};

const CYCLE_PERCENT_MAX: usize = 20;

/// Checks every crate in `crates/`.
pub(crate) fn check(workspace: &Workspace) -> Vec<Finding> {
    crates(workspace)
        .flat_map(|(folder, package)| {
            violations(folder, &parse(workspace, folder, package), &package.layers)
        })
        .collect()
}

/// Describes `crates/<name>`: its modules with lines and imports, its largest cycle, and the violations of its layers.
///
/// Returns `None` if there is no such crate.
pub fn report(workspace: &Workspace, name: &str) -> Option<String> {
    let (folder, package) = crates(workspace).find(|(folder, _)| folder.ends_with(name))?;
    let graph = parse(workspace, folder, package);
    let components = graph.components();
    let mut lines = Vec::new();
    for module in components.concat() {
        let imports = Vec::from_iter(graph.imported_by(module)).join(" ");
        lines.push(format!("{:6} {module} -> {imports}", graph.lines[module]));
    }
    let order = components.iter().map(|component| component.join(" "));
    lines.push(format!("actual layers = {:?}", order.collect::<Vec<_>>()));
    lines.push(largest_cycle(&graph).map_or("no import cycle".to_owned(), |(_, text)| text));
    lines.extend(
        violations(folder, &graph, &package.layers)
            .iter()
            .map(Finding::to_string),
    );
    Some(lines.join("\n"))
}

fn crates(workspace: &Workspace) -> impl Iterator<Item = (&Path, &Package)> {
    workspace.packages.iter().filter_map(|package| {
        let folder = package
            .manifest
            .parent()?
            .strip_prefix(&workspace.root)
            .ok()?;
        (folder.parent()? == Path::new("crates")).then_some((folder, package))
    })
}

fn parse(workspace: &Workspace, folder: &Path, package: &Package) -> ModuleGraph {
    let names = package.layers.iter().flat_map(|layer| layer.split(' '));
    let split: Vec<_> = names
        .filter_map(|name| Some(name.split_once('/')?.0))
        .collect();
    let read = |file: &Path| fs::read_to_string(workspace.root.join(file)).ok();
    ModuleGraph::parse(&folder.join("src/lib.rs"), &split, &read)
}

/// Returns the largest cycle's share of the crate in percent, rounded up, and its description.
fn largest_cycle(graph: &ModuleGraph) -> Option<(usize, String)> {
    let (lines, modules) = graph.largest_cycle()?;
    let percent = (lines * 100).div_ceil(graph.lines.values().sum());
    let modules = modules.join(" ");
    Some((
        percent,
        format!("the import cycle `{modules}` holds {lines} lines, {percent} % of the crate"),
    ))
}

fn violations(folder: &Path, graph: &ModuleGraph, layers: &[String]) -> Vec<Finding> {
    let listed = || layers.iter().flat_map(|layer| layer.split(' '));
    let mut problems = Vec::new();
    for module in graph.lines.keys() {
        if listed().filter(|name| name == module).count() != 1 {
            problems.push(format!(
                "list `{module}` once in `package.metadata.tidy.layers`"
            ));
        }
    }
    for name in listed().filter(|name| !graph.lines.contains_key(*name)) {
        problems.push(format!("`{name}` is in the layers, but is not a module"));
    }
    if let Some((percent, cycle)) = largest_cycle(graph)
        && percent > CYCLE_PERCENT_MAX
    {
        problems.push(format!("{cycle}; the limit is {CYCLE_PERCENT_MAX} %"));
    }
    let manifest = folder.join("Cargo.toml");
    let in_manifest = |problem| Finding::new(manifest.to_string_lossy(), problem);
    let mut findings = problems.into_iter().map(in_manifest).collect::<Vec<_>>();

    let layer_of = |module: &str| {
        layers
            .iter()
            .position(|layer| layer.split(' ').any(|name| name == module))
    };
    for import in &graph.imports {
        if let (Some(from), Some(to)) = (layer_of(&import.from), layer_of(&import.to))
            && from < to
        {
            let problem = format!(
                "line {}: `{}` points up, from `{}` to `{}`",
                import.line, import.path, import.from, import.to
            );
            findings.push(Finding::new(import.file.to_string_lossy(), problem));
        }
    }
    findings.sort();
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::imports::tests::graph;

    /// Checks a crate in which `a` and `b`, of one line each, import each other, and `c` imports `a`.
    fn problems(layers: &[&str], lines_of_c: usize) -> Vec<String> {
        let graph = graph(&[
            ("lib.rs", "mod a; mod b; mod c;"),
            ("a.rs", "//! A.\nuse crate::b::B;"),
            ("b.rs", "use crate::a::A;"),
            ("c.rs", &"use crate::a::A;\n".repeat(lines_of_c)),
        ]);
        let layers = layers.iter().map(ToString::to_string).collect::<Vec<_>>();
        violations(Path::new(""), &graph, &layers)
            .iter()
            .map(Finding::to_string)
            .collect()
    }

    #[test]
    fn an_upward_import_is_reported_with_its_line() {
        assert_eq!(
            problems(&["a", "b", "c"], 8),
            ["a.rs: line 2: `b::B` points up, from `a` to `b`"]
        );
    }

    #[test]
    fn a_cycle_within_a_layer_may_hold_a_fifth() {
        assert!(problems(&["a b", "c"], 8).is_empty());
        assert!(problems(&["a b", "c"], 7)[0].contains("`a b` holds 2 lines, 23 %"));
    }

    #[test]
    fn the_layers_list_each_module_once() {
        for layers in [&["a b"][..], &["a b", "c", "c"], &["a b", "c d"]] {
            assert_eq!(problems(layers, 8).len(), 1, "{layers:?}");
        }
    }
}

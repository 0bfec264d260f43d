//! The lint for stale source paths in the documentation: a name such as `store/src/wal/{queue,writer}.rs` must exist.

use std::path::PathBuf;

/// Returns the names in `text` with which none of `sources` ends.
pub(crate) fn missing(text: &str, sources: &[PathBuf]) -> Vec<String> {
    let quoted = text
        .lines()
        .flat_map(|line| line.split('`').skip(1).step_by(2));
    quoted
        .filter(|name| name.rsplit('.').next() == Some("rs") && !name.contains([' ', '*', '<']))
        .flat_map(expand)
        .filter(|name| !sources.iter().any(|source| source.ends_with(name)))
        .collect()
}

fn expand(name: &str) -> Vec<String> {
    match name.split(['{', '}']).collect::<Vec<_>>()[..] {
        [before, choices, after] => choices
            .split(',')
            .map(|choice| format!("{before}{choice}{after}"))
            .collect(),
        _ => vec![name.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_file_that_has_moved_is_found() {
        let sources = ["crates/a/src/log/queue.rs".into()];
        let missing = super::missing(
            "`queue.rs`, `log/{queue,writer}.rs`, `src/queue.rs`",
            &sources,
        );
        assert_eq!(missing, ["log/writer.rs", "src/queue.rs"]);
    }
}

//! End-to-end tests of the dictionary example.

use std::process::Command;

/// Returns the output, or the errors of a failed run.
fn run(arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(env!("CARGO_BIN_EXE_dictionary"))
        .args(arguments)
        .output()
        .unwrap();
    if output.status.success() {
        Ok(String::from_utf8(output.stdout).unwrap())
    } else {
        Err(String::from_utf8(output.stderr).unwrap())
    }
}

#[test]
fn the_tour_prints_the_expected_hits() {
    assert_eq!(
        run(&[]).unwrap(),
        include_str!("../dictionary/expected.txt")
    );
}

#[test]
fn another_file_is_searched_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("trees.tsv");
    let arguments = ["--file", path.to_str().unwrap(), "pots"];
    assert!(run(&arguments).unwrap_err().contains("trees.tsv"));

    std::fs::write(&path, "oak\tA large tree.\nbonsai\n").unwrap();
    assert!(run(&arguments).unwrap_err().contains("line 2 has no tab"));

    // One of two documents of equal length has the word once, so its score is ln 2.
    std::fs::write(&path, "oak\tA large tree.\nbonsai\tA potted tree.\n").unwrap();
    let expected = "2 entries\n\nSearch: pots  (1 found)\n   0.69  bonsai: A [potted] tree.\n";
    assert_eq!(run(&arguments).unwrap(), expected);
}

//! A test that the derive macros work when a user's manifest renames `bonsaidb-core`.

#[test]
fn derives_survive_a_renamed_dependency() {
    assert_eq!(
        bonsaidb_macros_renamed::names(),
        [
            "private.drawing",
            "private.shapes",
            "private.shapes.BySides",
            "Line",
            "Some(1)"
        ]
    );
}

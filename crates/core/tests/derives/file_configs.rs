//! Tests of `#[derive(FileConfig)]`.

use std::any::TypeId;

use bonsaidb_files::{BonsaiFiles, FileConfig};

fn settings<C: FileConfig>() -> (TypeId, usize, [String; 2]) {
    let names = [C::files_name(), C::blocks_name()].map(|name| name.to_string());
    (TypeId::of::<C::Metadata>(), C::BLOCK_SIZE, names)
}

#[test]
fn explicit_arguments_override_defaults() {
    #[derive(FileConfig)]
    #[file_config(metadata = Vec<u8>, block_size = 1_000)]
    #[file_config(authority = "a", files_name = "f", blocks_name = "b")]
    struct Given<const N: usize>;

    let names = ["a.f", "a.b"].map(String::from);
    let expected = (TypeId::of::<Vec<u8>>(), 1_000, names);
    assert_eq!(settings::<Given<1>>(), expected);
}

#[test]
fn omitted_arguments_have_the_defaults() {
    #[derive(FileConfig)]
    struct Plain;

    assert_eq!(settings::<Plain>(), settings::<BonsaiFiles>());
}

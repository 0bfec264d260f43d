//! Compile-fail cases for `#[derive(FileConfig)]`.

use bonsaidb_files::FileConfig;

#[derive(FileConfig)]
#[file_config(authority = "a")]
struct AuthorityAlone;

#[derive(FileConfig)]
#[file_config(files_name = "a")]
struct WithoutBlocks;

#[derive(FileConfig)]
#[file_config(blocks_name = "a")]
struct WithoutFiles;

#[derive(FileConfig)]
#[file_config(name = "a")]
struct Unknown;

#[derive(FileConfig)]
#[file_config(block_size = 1, block_size = 2)]
struct Twice;

#[derive(FileConfig)]
#[file_config(block_size = "1")]
struct NotAnInteger;

#[derive(FileConfig)]
#[file_config(metadata = String, block_size = 0.5)]
struct OneMistakeAlone;

fn main() {
    let _ = OneMistakeAlone::build_with_metadata("a", String::new());
}

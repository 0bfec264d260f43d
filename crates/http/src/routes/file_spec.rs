//! The parameters and responses of the routes for files.

use super::spec::Parameter;

pub const FOLDER: &[Parameter] = &[
    Parameter::optional(
        "prefix",
        r#""/pictures/""#,
        "The prefix of the files' folders",
    ),
    Parameter::optional("limit", "100", "The maximum number of files, up to 1000"),
    Parameter::optional(
        "after",
        r#""2a.5b1e0c7d9f3a6481.7c01e5d2""#,
        "The field `after` of the previous page",
    ),
];

pub const VERSION: &[Parameter] = &[Parameter::optional(
    "v",
    r#""2""#,
    "Any text that changes with the file, for caches",
)];

pub const THUMBNAIL: &[Parameter] = &[Parameter::optional(
    "thumbnail",
    "256",
    "Shrink an image to 128, 256, 512 or 1024 pixels",
)];

pub const DOWNLOAD: &[Parameter] = &[
    Parameter::optional("Range", r#""bytes=0-1023""#, "One range of bytes"),
    Parameter::optional(
        "If-Range",
        r#""\"9f0c-400\"""#,
        "Obey `Range` only if the file has this `ETag`",
    ),
    Parameter::optional(
        "If-None-Match",
        r#""\"9f0c-400\"""#,
        "Return 304 if the file has this `ETag`",
    ),
];

macro_rules! one_file {
    () => {
        r#"{
            "name": "tree.png",
            "size": 65536,
            "type": "image/png",
            "created": "2031-03-20T04:31:47Z"
        }"#
    };
}

pub const FILE: &str = one_file!();
pub const ATTACHMENTS: &str = concat!("[", one_file!(), "]");
pub const FILES: &str = concat!(
    r#"{"items": ["#,
    one_file!(),
    r#"], "after?": "/tree.png"}"#
);

//! Key encoding of paths: a tag for each component, followed by its names as fields of a composite key.
//!
//! Rust compares paths by components, so `a/b` sorts before `a.rs`, and equals `a//b/`. The key of a folder is a prefix of exactly
//! the keys of the paths that start with it.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf, Prefix};

use super::{
    ByteSource, CompositeKeyDecoder, InvalidKey, Key, KeyEncoding, KeyLayout, KeyVisitor,
    append_field,
};

// The order is that of the variants of `Prefix` and `Component`.
const VERBATIM: u8 = 2;
const VERBATIM_UNC: u8 = 3;
const VERBATIM_DISK: u8 = 4;
const DEVICE: u8 = 5;
const UNC: u8 = 6;
const DISK: u8 = 7;
const ROOT: u8 = 8;
const CURRENT: u8 = 9;
const PARENT: u8 = 10;
const NORMAL: u8 = 11;

/// Returns the key of a path, as this platform splits it.
pub(crate) fn encode(path: &str) -> Vec<u8> {
    let mut key = Vec::new();
    let mut append = |tag: &[u8], names: &[&OsStr]| {
        key.extend_from_slice(tag);
        for name in names {
            append_field(&mut key, name.as_encoded_bytes(), None);
        }
    };
    for component in Path::new(path).components() {
        match component {
            Component::Prefix(prefix) => match prefix.kind() {
                Prefix::Verbatim(name) => append(&[VERBATIM], &[name]),
                Prefix::VerbatimUNC(server, share) => append(&[VERBATIM_UNC], &[server, share]),
                Prefix::VerbatimDisk(letter) => append(&[VERBATIM_DISK, letter], &[]),
                Prefix::DeviceNS(name) => append(&[DEVICE], &[name]),
                Prefix::UNC(server, share) => append(&[UNC], &[server, share]),
                Prefix::Disk(letter) => append(&[DISK, letter], &[]),
            },
            Component::RootDir => append(&[ROOT], &[]),
            Component::CurDir => append(&[CURRENT], &[]),
            Component::ParentDir => append(&[PARENT], &[]),
            Component::Normal(name) => append(&[NORMAL], &[name]),
        }
    }
    key
}

/// Returns the text of a key of any platform. The separator is `/`, unless the path has a prefix of Windows.
pub(crate) fn decode(key: &[u8]) -> Option<String> {
    let name = |from: &mut CompositeKeyDecoder<'_, '_>| from.decode::<String>().ok();
    let byte = |from: &mut CompositeKeyDecoder<'_, '_>| from.decode::<u8>().ok();
    let from = &mut CompositeKeyDecoder::default_for(ByteSource::Borrowed(key));
    let separator = if matches!(key, [VERBATIM..=DISK, ..]) {
        '\\'
    } else {
        '/'
    };
    let (mut text, mut previous) = (String::new(), ROOT);
    while from.consumed() < key.len() {
        if previous > ROOT {
            text.push(separator);
        }
        previous = byte(from)?;
        let component = match previous {
            VERBATIM => format!(r"\\?\{}", name(from)?),
            VERBATIM_UNC => format!(r"\\?\UNC\{}\{}", name(from)?, name(from)?),
            VERBATIM_DISK => format!(r"\\?\{}:", char::from(byte(from)?)),
            DEVICE => format!(r"\\.\{}", name(from)?),
            UNC => format!(r"\\{}\{}", name(from)?, name(from)?),
            DISK => format!("{}:", char::from(byte(from)?)),
            ROOT => separator.into(),
            CURRENT => ".".into(),
            PARENT => "..".into(),
            NORMAL => name(from)?,
            _ => return None,
        };
        text += &component;
    }
    Some(text)
}

impl<'k> Key<'k> for PathBuf {
    const CAN_OWN_BYTES: bool = false;

    fn from_ord_bytes<'e>(bytes: ByteSource<'k, 'e>) -> Result<Self, Self::Error> {
        // A name with a separator in it would be a second key of another path.
        let text = decode(&bytes).filter(|text| encode(text) == *bytes);
        text.map(Self::from).ok_or(InvalidKey("PathBuf"))
    }
}

macro_rules! impl_path_encoding {
    ($($path:ty),+) => {$(
        /// A path that is not Unicode has no encoding, as in serde.
        impl KeyEncoding<PathBuf> for $path {
            type Error = InvalidKey;

            const LENGTH: Option<usize> = None;

            fn describe<Visitor: KeyVisitor>(visitor: &mut Visitor) {
                visitor.visit_other("Path");
            }

            fn layout() -> KeyLayout {
                KeyLayout::Path
            }

            fn as_ord_bytes(&self) -> Result<Cow<'_, [u8]>, Self::Error> {
                Ok(encode(self.to_str().ok_or(InvalidKey("str"))?).into())
            }
        }
    )+};
}

impl_path_encoding!(PathBuf, Path);

//! The search for misspelt fields in the constant of an update, which serde [ignores](crate::value::ignored) silently.

use crate::Result;
use crate::expr::reflect::Codec;
use crate::value::ignored::ignored_paths;
use crate::value::serialization::{Value, to_vec};

/// Returns a field of `input` that the type has ignored. `output` is the serialized form of what it has read.
pub(super) fn unknown_name(codec: &Codec, input: &Value, output: &[u8]) -> Result<Option<String>> {
    let round_trip = |input: &Value| {
        let written = codec.write(&*codec.convert(input).ok()?).ok()?;
        Value::from_slice(&written).ok()
    };
    let input = (input, to_vec(input)?.len());
    let paths = ignored_paths(input, &Value::from_slice(output)?, &round_trip)?;
    Ok(paths.into_iter().next().and_then(|mut names| names.pop()))
}

//! The parsing and validation of URL query parameters for the JSON API.

use std::str::FromStr;

use percent_encoding::percent_decode_str;

use crate::problem::{Problem, Result};

const PARAMETERS_MAX: usize = 256;

/// The query parameters of a request. Reading one removes it, so that unused ones can be reported.
#[derive(Clone, Debug, Default)]
pub struct Query(Vec<(String, String)>);

impl Query {
    pub fn parse(text: &str) -> Result<Self> {
        let pairs = text.split('&').filter(|pair| !pair.is_empty());
        if pairs.clone().count() > PARAMETERS_MAX {
            return Err(Problem::invalid(format!(
                "a request may have at most {PARAMETERS_MAX} parameters"
            )));
        }
        let pairs = pairs.map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            // Form encoding writes a space as `+`.
            let decode = |text: &str| decode(&text.replace('+', " "));
            Ok((decode(name)?, decode(value)?))
        });
        Ok(Self(pairs.collect::<Result<_>>()?))
    }

    pub fn take(&mut self, name: &str) -> Option<String> {
        let index = self.0.iter().position(|(other, _)| other == name)?;
        Some(self.0.remove(index).1)
    }

    pub fn take_required(&mut self, name: &str) -> Result<String> {
        let missing = || Problem::invalid(format!("the parameter `{name}` is missing"));
        self.take(name).ok_or_else(missing)
    }

    /// Takes a boolean parameter whose value is optional, such as `desc`.
    pub fn take_flag(&mut self, name: &str) -> Result<bool> {
        match self.take(name).as_deref() {
            None | Some("false") => Ok(false),
            Some("" | "true") => Ok(true),
            Some(value) => Err(Problem::invalid(format!(
                "`{name}` is a flag, and cannot be `{value}`"
            ))),
        }
    }

    pub fn take_number<T: FromStr>(&mut self, name: &str) -> Result<Option<T>> {
        let parse = |value: String| {
            let parsed = value.parse();
            parsed
                .map_err(|_| Problem::invalid(format!("`{name}` must be a number, not `{value}`")))
        };
        self.take(name).map(parse).transpose()
    }

    /// Takes and parses a parameter. An error names it.
    pub fn take_with<T>(
        &mut self,
        name: &str,
        parse: impl FnOnce(&str) -> Result<T>,
    ) -> Result<Option<T>> {
        let parsed = self.take(name).map(|text| parse(&text)).transpose();
        parsed.map_err(|problem| Problem::of_parameter(name, problem))
    }

    /// Returns whether any of these parameters is left.
    pub fn has_any(&self, names: &[&str]) -> bool {
        self.0.iter().any(|(name, _)| names.contains(&&**name))
    }

    /// Returns all values of a parameter.
    pub fn take_all(&mut self, name: &str) -> Vec<String> {
        std::iter::from_fn(|| self.take(name)).collect()
    }

    /// Rejects unknown and repeated parameters, before the handler has any effect.
    /// `known` has the name of each parameter, and whether it may be repeated.
    pub fn check<'a>(&self, known: &(impl Iterator<Item = (&'a str, bool)> + Clone)) -> Result<()> {
        for (index, (name, _)) in self.0.iter().enumerate() {
            let Some((_, is_list)) = known.clone().find(|(other, _)| other == name) else {
                let names = known.clone().map(|(name, _)| format!("`{name}`"));
                let names = names.collect::<Vec<_>>().join(", ");
                let names = if names.is_empty() { "none" } else { &names };
                return Err(Problem::invalid(format!(
                    "`{name}` is not a parameter of this request, which has {names}"
                )));
            };
            if !is_list && self.0[..index].iter().any(|(other, _)| other == name) {
                return Err(Problem::invalid(format!("`{name}` is given twice")));
            }
        }
        Ok(())
    }

    /// Fails if a parameter was not taken.
    pub fn finish(&self) -> Result<()> {
        match self.0.first() {
            Some((name, _)) => Err(Problem::invalid(format!(
                "`{name}` cannot be combined with the rest of this request"
            ))),
            None => Ok(()),
        }
    }
}

/// Percent-decodes a path segment or a parameter.
pub fn decode(text: &str) -> Result<String> {
    let decoded = percent_decode_str(text).decode_utf8();
    let decoded = decoded.map_err(|_| Problem::invalid(format!("`{text}` is not valid text")))?;
    Ok(decoded.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plus_is_a_space() {
        let mut query = Query::parse("where=@.a+==+1%2B1&desc").unwrap();
        assert_eq!(query.take("where").unwrap(), "@.a == 1+1");
        assert!(query.take_flag("desc").unwrap());
        query.finish().unwrap();
    }
}

//! The collections that the parameters of a query read besides its own. Its handler and its live subscription both need them.

use bonsaidb_core::internal::expr::evaluate::Evaluator;
use bonsaidb_core::internal::expr::syntax::{
    DisplayPath, Joined, Order, Relation, parse_includes, parse_paths,
};
use bonsaidb_core::internal::request::query::include::Include;

use crate::problem::{Problem, Result};

/// The parameters other than `where` that may have joins.
pub const JOINING: [&str; 6] = ["fields", "group", "having", "include", "order", "reduce"];

/// An include, and its form in the response.
pub struct Named {
    pub include: Include,
    pub name: String,
    pub is_list: bool,
}

/// Parses the parameter `include`.
pub fn includes(evaluator: &Evaluator, text: &str) -> Result<Vec<Named>> {
    let mut all = Vec::<Named>::new();
    for (path, referrers) in parse_includes(text)? {
        let (name, is_list, include) = if let Some(referrers) = referrers {
            // Two of one collection need different names.
            let short = referrers.collection.name.to_string();
            let name = if all.iter().any(|one| one.name == short) {
                referrers.to_string()
            } else {
                short
            };
            (
                name,
                true,
                Include::Referrers(path, evaluator.translate_referrers(referrers)?.into()),
            )
        } else {
            let (name, (path, _)) = (
                DisplayPath(&path).to_string(),
                evaluator.translate_path(&path)?,
            );
            let column = evaluator.column(&path)?;
            let target = evaluator.target_of(&column).ok_or_else(|| {
                Problem::invalid(format!("`{name}` is not known as a foreign key or a `Ref`"))
            })?;
            (name, !column.is_key(), Include::Targets(path, target))
        };
        all.push(Named {
            include,
            name,
            is_list,
        });
    }
    Ok(all)
}

/// Returns the collections that one of the [`JOINING`] parameters reads, or `where`.
pub fn relations(evaluator: &Evaluator, name: &str, text: &str) -> Result<Vec<Relation>> {
    let mut paths = match name {
        "include" => {
            return Ok(includes(evaluator, text)?
                .iter()
                .flat_map(|one| one.include.relations())
                .collect());
        }
        "having" | "where" => return Ok(evaluator.translate_filter(text.parse()?)?.relations()),
        "order" => Order::parse_list(text)?
            .into_iter()
            .map(|key| key.path)
            .collect(),
        _ => parse_paths(text)?,
    };
    for path in &mut paths {
        evaluator.resolve_path(path);
    }
    Ok(paths.relations())
}

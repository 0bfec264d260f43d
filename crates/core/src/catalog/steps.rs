//! The steps of a schema at run time, and the checks of their names and collections.

use std::any::Any;
use std::sync::Arc;

use crate::catalog::Schematic;
use crate::value::names::{CollectionName, Qualified};
use crate::{Error, Result};

/// A named change of data that runs once in each database.
#[derive(Clone, Debug)]
pub struct Step {
    /// The name, unique within the schema.
    pub name: String,
    /// The work.
    pub action: StepAction,
}

/// The work of a step. The closures take a transaction, which this layer does not know.
#[derive(Clone, Debug)]
pub enum StepAction {
    /// Calls a closure for each document of a collection.
    Each(CollectionName, Arc<dyn Any + Send + Sync>),
    /// Calls a closure in one transaction.
    Once(Arc<dyn Any + Send + Sync>),
    /// Renames the first collection to the second.
    Rename(CollectionName, CollectionName),
}

/// A former name of one of the schema's collections.
#[derive(Clone, Debug)]
pub struct Rename {
    /// The step that declares it.
    pub step: String,
    /// The former name.
    pub former: CollectionName,
    /// The name in the schema, after all later steps.
    pub new: CollectionName,
}

/// Checks the steps of a schema. Returns its renames, with those of the collections of attachments.
pub(super) fn resolve(schematic: &Schematic) -> Result<Vec<Rename>> {
    let (steps, mut renames) = (schematic.steps(), Vec::<Rename>::new());
    for (position, Step { name, action }) in steps.iter().enumerate() {
        let refuse = |problem: String| {
            let schema = &schematic.name;
            Error::invalid_request(format!("step `{name}` of schema `{schema}` {problem}"))
        };
        let check_listed = |collection: &CollectionName| {
            let listed = schematic.collection(collection).map(drop);
            listed.map_err(|_| {
                refuse(format!(
                    "names `{collection}`, which the schema lacks: list it in \
                     `#[schema(collections = [..])]`, or remove the step"
                ))
            })
        };
        if steps[..position].iter().any(|other| other.name == *name) {
            let text = "is declared twice: give the one that has not run yet another name";
            return Err(refuse(text.to_owned()));
        }
        match action {
            StepAction::Each(collection, _) => check_listed(collection)?,
            StepAction::Once(_) => {}
            StepAction::Rename(former, new) => {
                if schematic.collection(former).is_ok()
                    || renames.iter().any(|other| other.former == *former)
                {
                    return Err(refuse(format!(
                        "renames `{former}`, which the schema still uses: remove its type, and do \
                         not use a former name again"
                    )));
                }
                let new = last_name(new, &steps[position + 1..]);
                check_listed(new)?;
                let pairs = with_attachments(schematic, former, new).into_iter();
                renames.extend(pairs.map(|(former, new)| Rename {
                    step: name.clone(),
                    former,
                    new,
                }));
            }
        }
    }
    Ok(renames)
}

fn last_name<'a>(name: &'a CollectionName, later: &'a [Step]) -> &'a CollectionName {
    later.iter().fold(name, |name, step| match &step.action {
        StepAction::Rename(former, new) if former == name => new,
        _ => name,
    })
}

/// The collections of attachments have the name of their documents' collection, and a suffix.
fn with_attachments(
    schematic: &Schematic,
    former: &CollectionName,
    new: &CollectionName,
) -> Vec<(CollectionName, CollectionName)> {
    let mut pairs = vec![(former.clone(), new.clone())];
    let attachments = schematic.attachments().iter();
    for one in attachments.filter(|one| one.documents == *new) {
        for part in [&one.entries, &one.chunks] {
            if let Some(suffix) = part.name.as_ref().strip_prefix(new.name.as_ref()) {
                let name = format!("{}{suffix}", former.name.as_ref());
                let former = CollectionName::new(former.authority.clone(), name);
                pairs.push((former, part.clone()));
            }
        }
    }
    pairs
}

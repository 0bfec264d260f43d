//! The translation of expressions on the JSON of documents to expressions on their Rust values. The HTTP API calls it.
//!
//! The two differ for a field with serde's `with`. A constant goes through the field's function, so a comparison keeps the order
//! and the indexes of the type. What has no counterpart in the type, such as a part of hexadecimal text, is evaluated on the stored
//! value. A constant does not show which form it has, so an expression must be translated exactly once.

mod conversion;
mod derived;
mod target;

pub use self::conversion::Conversion;
use self::target::Target;
use super::Evaluator;
use super::bind::Binder;
use super::location::Location;
use crate::Result;
use crate::expr::syntax::{
    Aggregate, Edit, Filter, Literal, Path, Referrers, Segment, Test, Update, UpdateStep,
};

#[allow(clippy::missing_errors_doc)] // They are among those of binding.
impl Evaluator {
    /// Translates a filter.
    pub fn translate_filter(&self, mut filter: Filter) -> Result<Filter> {
        filter.check()?;
        self.resolve_filter(&mut filter);
        let binder = Binder::new(&self.source);
        translate_filter(&binder, &binder.root(), &mut filter)?;
        // Without fuel, a path stays as it is.
        binder.fuel.spend(1).map(|()| filter)
    }

    /// Translates an update.
    pub fn translate_update(&self, mut update: Update) -> Result<Update> {
        let binder = Binder::new(&self.source);
        for change in &mut update.changes {
            if let UpdateStep::Field(path, Edit::Assign(input)) = change {
                let (field, value) = (
                    Target::resolve(&binder, &binder.root(), path)?,
                    self.target(input)?,
                );
                // A computed number is in the unit that documents show.
                *path = if value.conversion().is_some() {
                    field.path
                } else {
                    field.stored_unless(Conversion::keeps_numbers)
                };
                *input = value.path;
            } else if let UpdateStep::Field(path, edit) = change {
                *path = translate_edit(Target::resolve(&binder, &binder.root(), path)?, edit)?;
            }
        }
        binder.fuel.spend(1).map(|()| update)
    }

    /// Translates a path to select, sort or group by. Also returns the conversion that its values need.
    pub fn translate_path(&self, path: &[Segment]) -> Result<(Path, Option<Conversion>)> {
        let target = self.target(path)?;
        let conversion = target.conversion();
        Ok((target.path, conversion))
    }

    /// Translates an aggregate.
    pub fn translate_aggregate(&self, mut aggregate: Aggregate) -> Result<Aggregate> {
        if let Some(path) = aggregate.path_mut() {
            self.resolve_path(path);
        }
        derived::translate_aggregate(&Binder::new(&self.source), &mut aggregate).map(|_| aggregate)
    }

    /// Translates the referrers to include.
    pub fn translate_referrers(&self, mut referrers: Referrers) -> Result<Referrers> {
        self.resolve_referrers(&mut referrers);
        derived::translate_subquery(
            &Binder::new(&self.source),
            &mut referrers,
            &mut Aggregate::Count,
        )
        .map(|_| referrers)
    }

    fn target(&self, path: &[Segment]) -> Result<Target> {
        let (binder, mut path) = (Binder::new(&self.source), path.to_vec());
        self.resolve_path(&mut path);
        Target::resolve(&binder, &binder.root(), &path)
    }
}

fn translate_filter(binder: &Binder<'_>, scope: &Location, filter: &mut Filter) -> Result<()> {
    each_test(filter, &mut |path, test| {
        let target = Target::resolve(binder, scope, path)?;
        *path = match (target.conversion(), test) {
            (_, Test::CompareField(_, other)) => {
                *other = Target::resolve(binder, scope, other)?.path;
                target.path
            }
            (None, Test::Any(inner)) => {
                let elements = binder.elements(&mut binder.column(scope, &target.path)?)?;
                translate_filter(binder, &elements, inner)?;
                target.path
            }
            (None, _) => target.path,
            (Some(conversion), test) => match converted_test(&conversion, path, test)? {
                Some(converted) => {
                    *test = converted;
                    target.path
                }
                None => target.stored_unless(Conversion::keeps_text),
            },
        };
        Ok(())
    })
}

/// Returns the same test for the value of the type, if there is one.
fn converted_test(conversion: &Conversion, path: &[Segment], test: &Test) -> Result<Option<Test>> {
    let mut test = test.clone();
    match (&mut test, conversion.elements()) {
        (Test::Compare(comparison, literal), _) => {
            *literal = conversion.operand(path, literal, comparison.is_order())?;
        }
        (Test::In(literals), _) => {
            for literal in literals {
                *literal = conversion.operand(path, literal, false)?;
            }
        }
        (Test::Contains(literal), Some(elements)) => {
            *literal = elements.operand(path, literal, false)?;
        }
        (Test::Any(inner), Some(elements)) => {
            let mut is_complete = true;
            each_test(inner, &mut |below, test| {
                if below.is_empty()
                    && let Some(converted) = converted_test(&elements, path, test)?
                {
                    *test = converted;
                } else {
                    is_complete = false;
                }
                Ok(())
            })?;
            return Ok(is_complete.then_some(test));
        }
        (Test::IsMissing, _) => {}
        _ => return Ok(None),
    }
    Ok(Some(test))
}

fn each_test(
    filter: &mut Filter,
    visit: &mut dyn FnMut(&mut Path, &mut Test) -> Result<()>,
) -> Result<()> {
    match filter {
        Filter::And(all) | Filter::Or(all) => {
            all.iter_mut().try_for_each(|one| each_test(one, visit))
        }
        Filter::Not(inner) => each_test(inner, visit),
        Filter::Field(path, test) => visit(path, test),
        Filter::Invalid(_) => Ok(()),
    }
}

/// Converts the constant of an edit, and returns its path.
fn translate_edit(target: Target, edit: &mut Edit) -> Result<Path> {
    let Some(conversion) = target.conversion() else {
        return Ok(target.path);
    };
    match (edit, conversion.elements()) {
        // The updater limits the size of a struct or list, and finds misspelt fields in it.
        (
            Edit::Set(Literal::Value(_))
            | Edit::Push(Literal::Value(_))
            | Edit::Remove(Literal::Value(_)),
            _,
        )
        | (Edit::Push(_) | Edit::Remove(_), None) => return Ok(target.stored_unless(|_| false)),
        (Edit::Set(literal), _) => *literal = conversion.constant(&target.path, literal)?,
        (Edit::Push(literal), Some(elements)) => {
            *literal = elements.constant(&target.path, literal)?;
        }
        (Edit::Remove(literal), Some(elements)) => {
            *literal = elements.operand(&target.path, literal, false)?;
        }
        (Edit::Increment(_) | Edit::Decrement(_), _) => {
            return Ok(target.stored_unless(Conversion::keeps_numbers));
        }
        (Edit::Unset | Edit::Assign(_), _) => {}
    }
    Ok(target.path)
}

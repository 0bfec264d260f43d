//! `Target`: a path into the JSON of a document, resolved to one that the binder takes.

use super::conversion::Conversion;
use super::derived::translate_expression;
use crate::Result;
use crate::expr::evaluate::bind::Binder;
use crate::expr::evaluate::errors::unknown_field;
use crate::expr::evaluate::location::Location;
use crate::expr::evaluate::step::Step;
use crate::expr::reflect::Shape;
use crate::expr::syntax::{Expression, Path, Segment};

/// The deepest nesting of flattened fields that is searched for a name.
const FLATTENED_DEPTH_MAX: usize = 4;

#[derive(Clone)]
pub(super) struct Target {
    pub path: Path,
    /// The conversion of its values, and the length of the path to the field that has the function.
    form: Option<(Conversion, usize)>,
    /// `None` once the rest of the path needs no translation. The binder reports the mistakes in it.
    location: Option<Location>,
}

impl Target {
    pub fn resolve(binder: &Binder<'_>, scope: &Location, path: &[Segment]) -> Result<Self> {
        let mut target = Self {
            path: Vec::new(),
            form: None,
            location: Some(scope.clone()),
        };
        for (position, segment) in path.iter().enumerate() {
            let rest = &path[position + 1..];
            match segment {
                Segment::Compute(expression) => {
                    let mut expression = Expression::clone(expression);
                    let conversion = translate_expression(binder, scope, &mut expression)?;
                    target.path.extend(expression.into_path());
                    (target.form, target.location) =
                        (conversion.map(|one| (one, target.path.len())), None);
                }
                Segment::Target(name) => {
                    let inner = binder.within(&*binder.source.other(name)?, |inner| {
                        Self::resolve(inner, &inner.root(), rest)
                    })?;
                    return Ok(target.followed_by(segment, inner));
                }
                Segment::Each if target.form.is_none() => {
                    let elements = binder.elements(&mut binder.column(scope, &target.path)?)?;
                    return Ok(target.followed_by(segment, Self::resolve(binder, &elements, rest)?));
                }
                _ => target.enter(binder, segment)?,
            }
        }
        Ok(target)
    }

    fn followed_by(mut self, step: &Segment, mut rest: Self) -> Self {
        self.path.push(step.clone());
        self.form = rest
            .form
            .map(|(conversion, length)| (conversion, self.path.len() + length));
        self.path.append(&mut rest.path);
        self
    }

    pub fn conversion(&self) -> Option<Conversion> {
        self.form.map(|(conversion, _)| conversion)
    }

    /// Returns the path of the stored value, unless the value of the type `is_alike`.
    pub fn stored_unless(mut self, is_alike: fn(&Conversion) -> bool) -> Path {
        if self.conversion().is_some_and(|one| !is_alike(&one)) {
            self.make_stored();
        }
        self.path
    }

    fn make_stored(&mut self) {
        if let Some((_, length)) = self.form.take() {
            self.path
                .insert(length, Segment::Member(Location::AS_STORED.into()));
            self.location = None;
        }
    }

    fn enter(&mut self, binder: &Binder<'_>, segment: &Segment) -> Result<()> {
        let Some((conversion, length)) = self.form else {
            return self.enter_plain(binder, segment);
        };
        if let Segment::Name(name) = segment
            && let Some((prefix, suffix)) = conversion.affixes()
        {
            let own = name
                .strip_prefix(&prefix)
                .and_then(|rest| rest.strip_suffix(&suffix));
            let own = own.ok_or_else(|| unknown_field(segment, &[]))?;
            self.form = None;
            return self.enter_plain(binder, &own.into());
        }
        match (segment, conversion.elements()) {
            (Segment::Index(_) | Segment::Name(_) | Segment::Each, Some(elements)) => {
                self.push(binder, segment);
                self.form = Some((elements, length));
                return Ok(());
            }
            (Segment::Length, Some(_)) => {}
            (Segment::Lower | Segment::Length, _) if conversion.keeps_text() => {}
            _ => self.make_stored(),
        }
        self.push(binder, segment);
        Ok(())
    }

    /// Moves on from a value that has no form. Its flattened fields may have one.
    fn enter_plain(&mut self, binder: &Binder<'_>, segment: &Segment) -> Result<()> {
        let parent = self.clone();
        self.push(binder, segment);
        let (Some(from), Segment::Name(_)) = (&parent.location, segment) else {
            return Ok(());
        };
        let skips_form = self.location.as_ref().map(|to| {
            let passed = to.steps.len().saturating_sub(to.tail.is_none().into());
            let mut steps = to.steps[..passed].iter().skip(from.steps.len());
            steps.any(|step| step.form().is_some())
        });
        if skips_form != Some(false) {
            match parent.search(binder, segment, 0) {
                Some(found) => *self = found,
                None if skips_form.is_some() => return Err(unknown_field(segment, &[])),
                None => {}
            }
        }
        Ok(())
    }

    /// Finds a name in the inline members that have a form.
    fn search(&self, binder: &Binder<'_>, segment: &Segment, depth: usize) -> Option<Self> {
        let mut location = self
            .location
            .clone()
            .filter(|_| depth < FLATTENED_DEPTH_MAX)?;
        location.unwrap();
        let (structure, variant) = match (location.steps.last(), location.ty.shape()) {
            (Some(&Step::Variant(structure, variant)), _) => (structure, Some(variant)),
            (_, Shape::Structure(structure)) => (structure(), None),
            _ => return None,
        };
        let inline = structure
            .children(variant)
            .filter(|(_, member)| member.is_inline());
        let found = inline.filter_map(|(_, member)| {
            binder.fuel.spend(1).ok()?;
            let mut inner = self.clone();
            inner.push(binder, &member.segment());
            if inner.form.is_none() {
                return inner.search(binder, segment, depth + 1);
            }
            inner.enter(binder, segment).ok()?;
            binder
                .location(&location, &inner.path[self.path.len()..])
                .ok()?;
            Some(inner)
        });
        // A stored value may seem to have any name, so a typed one comes first.
        found.min_by_key(|inner| inner.location.is_none())
    }

    fn push(&mut self, binder: &Binder<'_>, segment: &Segment) {
        self.path.push(segment.clone());
        let from = self.location.take().filter(|from| from.tail.is_none());
        self.location =
            from.and_then(|from| binder.location(&from, std::slice::from_ref(segment)).ok());
        let typed = self.location.as_ref().filter(|to| to.tail.is_none());
        let conversion = typed.and_then(|to| Conversion::new(to.ty, to.steps.last()?.form()?));
        self.form = conversion.map(|conversion| (conversion, self.path.len()));
    }
}

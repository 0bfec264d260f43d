//! The search for fields whose default differs between reads.

use super::{Absent, Change, Difference, Field, Step, Type, flattened};

impl Type {
    /// Whether a field at any depth has a computed default.
    pub fn has_computed(&self) -> bool {
        let is_computed = |field: &Field| field.absent == Absent::Computed;
        matches!(self, Self::Struct(one) if one.fields.iter().any(is_computed))
            || self.parts().any(Self::has_computed)
    }

    /// Lists the fields that have a computed default, as differences from a type that lacks them.
    pub fn computed_fields(&self) -> Vec<Difference> {
        let mut found = Vec::new();
        self.find_computed(&mut Vec::new(), &mut found);
        found
    }

    fn find_computed(&self, path: &mut Vec<Step>, found: &mut Vec<Difference>) {
        let depth = path.len();
        for (position, child) in self.children().enumerate() {
            path.extend(match self {
                Self::Struct(one) => Some(Step::Field(one.fields[position].name.clone())),
                Self::Enum(one) => Some(Step::Variant(one.variants[position].name.clone())),
                Self::Tuple(_) => Some(Step::Position(position)),
                Self::Map(_) if position == 0 => Some(Step::Key),
                Self::Map(_) | Self::List(_) | Self::Set(_) => Some(Step::Element),
                _ => None,
            });
            if matches!(self, Self::Struct(one) if one.fields[position].absent == Absent::Computed)
            {
                let (path, change) = (path.clone(), Change::FieldAdded(Absent::Computed));
                found.push(Difference { path, change });
            }
            child.find_computed(path, found);
            path.truncate(depth);
        }
        let Self::Struct(one) = self else { return };
        for (position, ty) in one.flattened().iter().enumerate() {
            let first = found.len();
            ty.find_computed(path, found);
            for Difference { path, .. } in &mut found[first..] {
                flattened::add_step(path, depth, position, ty);
            }
        }
    }
}

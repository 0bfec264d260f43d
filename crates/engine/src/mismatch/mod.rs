//! [`Mismatch`]: the differences between a caller's type of one collection and the types that evaluate and wrote its documents, in the
//! form in which requests are checked against them.
//!
//! It is a pure function of descriptions. `callers` applies it to requests.

mod cache;
mod expressions;
mod locations;
mod values;

use std::sync::Arc;

use bonsaidb_core::internal::value::types::{
    Absent, Change, Difference, DocumentType, Step, compare,
};

pub(crate) use self::cache::Mismatches;
pub(crate) use self::expressions::Use;
pub(crate) use self::locations::Cause;
use self::locations::{Form, Location, Locations, Mark};
use crate::documents::RecordedTypes;

/// The cause of a refusal, if there is one.
pub(crate) type Verdict = Result<(), Arc<Cause>>;

const RENAMED: &str = "has another name in another program";
const RENAMED_HERE: &str = "has its former name in the program that has the database";
const MERGED: &str =
    "is a variant that one of the two programs has renamed, or merged with another";
const UNKNOWN: &str = "is unknown to the program that has the database";
const UNKNOWN_HERE: &str = "is unknown to this program";
const RETYPED: &str = "has another type in the program that has the database";
const RECODED: &str = "is stored by another `with` in another program (if that is the same code, \
                       add `#[fields(was_with = \"its path there\")]`)";
const VARIANTS: &str = "is an enum whose variants differ between the two programs";
const COMPUTED: &str = "has a default that differs at each read, and the program that has the \
                        database does not store it";
const UNREADABLE: &str = "has a value that this program cannot read";

/// The marked locations of a caller's type.
#[derive(Debug)]
pub(crate) struct Mismatch {
    locations: Locations,
    /// The version of the caller's type.
    version: u16,
    /// Whether anything differs that a request could meet.
    matters: bool,
    /// Whether a document may have a field that the caller would miss or misread, or lack one for which it computes a default.
    pub may_miss_fields: bool,
    /// Whether the caller may write a field under a name that this program misses.
    may_write_unread: bool,
    /// A field whose stored values this program misses, if it is the caller. Any `map` function may read it.
    missed_by_views: Mark,
}

impl Mismatch {
    /// Compares a `caller`, which may be this program, with this program's `own` type and the recorded ones. Returns `None` if no
    /// request can tell them apart.
    fn new(
        caller: &DocumentType,
        own: &DocumentType,
        recorded: &RecordedTypes,
        is_held: &dyn Fn(&DocumentType) -> bool,
    ) -> Option<Self> {
        let mut this = Self {
            locations: Locations::of(&caller.contents),
            version: caller.version,
            matters: false,
            may_miss_fields: false,
            may_write_unread: false,
            missed_by_views: None,
        };
        let is_own = caller.fingerprint() == own.fingerprint();
        let (mut previous, mut is_newer) = (None::<&DocumentType>, false);
        for writer in recorded.all().map(|ty| &**ty).chain([own]) {
            this.matters |= writer.version > caller.version;
            // Documents of earlier versions are converted.
            if writer.version != caller.version {
                continue;
            }
            if let Some(previous) = previous.replace(writer) {
                for difference in compare(&writer.contents, &previous.contents) {
                    this.mark_renamed_again(&difference);
                }
            }
            for difference in compare(&writer.contents, &caller.contents) {
                this.mark_written(&difference);
                if std::ptr::eq(writer, own) && !is_own {
                    this.mark_evaluated(&difference);
                } else if is_own && is_held(writer) {
                    this.mark_held(&difference, is_newer);
                }
            }
            is_newer |= writer.fingerprint() == own.fingerprint();
        }
        if !is_own && own.version == caller.version {
            let types = || recorded.all().map(|ty| &**ty).chain([own, caller]);
            let is_removed = |path: &str| {
                let mut removed = types().flat_map(|ty| &ty.removed);
                removed.any(|one| one == path)
            };
            for difference in compare(&own.contents, &caller.contents) {
                this.mark_replaced(&difference, &is_removed);
            }
        }
        if !std::ptr::eq(caller, own) {
            this.mark_computed(caller, own);
        }
        this.locations.propagate();
        this.matters.then_some(this)
    }

    /// Marks what a document of another writer can have, and the caller cannot read.
    fn mark_written(&mut self, difference: &Difference) {
        let (path, parent) = (&*difference.path, parent(difference));
        let cause = cause(difference, UNREADABLE);
        match &difference.change {
            Change::FieldRenamedByWriter(name) => self.mark_missed(difference, name),
            Change::FieldAdded(Absent::Error) => {
                if let Some((location, field)) = self.find_field(path) {
                    location.required.entry(field).or_insert(cause);
                    self.matters = true;
                }
            }
            Change::Narrowed | Change::KindChanged => {
                self.mark(path, |at| &mut at.narrower, &cause);
            }
            Change::VariantRemoved => self.mark(parent, |at| &mut at.narrower, &cause),
            Change::FieldRemoved | Change::FieldReplaced(_) => {
                let form =
                    (self.locations.find_struct(parent)).map(|at| &self.locations.0[at].form);
                if matches!(form, Some(Form::Struct(true))) {
                    self.mark(parent, |at| &mut at.narrower, &cause);
                }
            }
            _ => {}
        }
    }

    /// Marks the computed defaults of the caller. This program stores only its own.
    fn mark_computed(&mut self, caller: &DocumentType, own: &DocumentType) {
        let mut filled = Vec::<usize>::new();
        if own.version == caller.version {
            let computed = own.contents.computed_fields();
            filled.extend(
                computed
                    .iter()
                    .filter_map(|one| self.locations.find(&one.path)),
            );
        }
        for difference in caller.contents.computed_fields() {
            if let Some((location, field)) = self.find_field(&difference.path)
                && !filled.contains(&field)
            {
                location
                    .computed
                    .insert(field, cause(&difference, COMPUTED));
                (self.matters, self.may_miss_fields) = (true, true);
            }
        }
    }

    /// Returns the struct that has the field at the end of a path, and the location of that field.
    fn find_field(&mut self, path: &[Step]) -> Option<(&mut Location, usize)> {
        let parent = self.locations.find_struct(path.split_last()?.1)?;
        let field = self.locations.find(path)?;
        Some((&mut self.locations.0[parent], field))
    }

    /// Returns the field of the caller whose later name is at the end of a path.
    fn find_missed(&self, path: &[Step]) -> Option<(usize, Arc<Cause>)> {
        let (Step::Field(name), parent) = path.split_last()? else {
            return None;
        };
        let location = self.locations.resolve(self.locations.find(parent)?);
        location.missed.get(name).cloned()
    }

    /// Follows a field through several renames, of which the last may no longer have the caller's name as an alias.
    fn mark_renamed_again(&mut self, difference: &Difference) {
        if let Change::FieldRenamedByWriter(name) = &difference.change
            && let Some((Step::Field(former), parent)) = difference.path.split_last()
            && let Some(index) = self.locations.find_struct(parent)
            && let location = &mut self.locations.0[index]
            && let Some(field) = location.missed.get(former).cloned()
            && !location.names.contains_key(name)
        {
            location.missed.insert(name.clone(), field);
        }
    }

    /// Marks a field of the caller that this program has under another name, without an alias: each would miss the other's values.
    ///
    /// The recorded types tell of the rename. Without them, the rule of opening holds: it is one unless a field is `removed`.
    fn mark_replaced(&mut self, difference: &Difference, is_removed: &dyn Fn(&str) -> bool) {
        let (Change::FieldRemoved | Change::FieldReplaced(_), Some((Step::Field(name), parent))) =
            (&difference.change, difference.path.split_last())
        else {
            return;
        };
        if let Change::FieldReplaced(theirs) = &difference.change
            && self.find_missed(&difference.path).is_none()
        {
            let renamed = Difference {
                path: [parent, &[Step::Field(theirs.clone())]].concat(),
                change: Change::FieldRenamedByWriter(name.clone()),
            };
            if !is_removed(&renamed.field()) && !is_removed(&difference.field()) {
                self.mark_missed(&renamed, name);
            }
        }
        if let Some((field, cause)) = self.find_missed(&difference.path) {
            self.locations.0[field].unread = Some(cause);
            self.may_write_unread = true;
        }
    }

    fn mark_missed(&mut self, difference: &Difference, name: &str) {
        if let Some((Location { missed, .. }, field)) = self.find_field(&difference.path) {
            missed.insert(name.to_owned().into(), (field, cause(difference, RENAMED)));
            (self.matters, self.may_miss_fields) = (true, true);
        }
    }

    /// Marks what this program, which evaluates the requests, understands differently from their caller.
    fn mark_evaluated(&mut self, difference: &Difference) {
        let (path, parent) = (&*difference.path, parent(difference));
        match &difference.change {
            Change::FieldRenamedByWriter(_) => self.mark_field(difference, RENAMED),
            Change::FieldAdded(_) => self.mark_field(difference, UNKNOWN),
            Change::FieldRenamed(_) => {
                self.mark_field(difference, RENAMED_HERE);
                self.mark(path, |at| &mut at.unread, &cause(difference, RENAMED_HERE));
                self.may_write_unread = true;
            }
            Change::FieldRemoved | Change::FieldReplaced(_) => {
                let cause = cause(difference, UNKNOWN_HERE);
                self.mark(parent, |at| &mut at.partial, &cause);
                self.mark(parent, |at| &mut at.unordered, &cause);
            }
            Change::WithChanged(_) => self.mark_recoded(difference),
            Change::KindChanged => {
                self.mark(path, |at| &mut at.changed, &cause(difference, RETYPED));
            }
            Change::VariantAdded => {
                self.mark(path, |at| &mut at.unknown, &cause(difference, UNKNOWN));
                self.mark_variants(parent);
            }
            Change::VariantRenamed(other) | Change::VariantRenamedByWriter(other) => {
                self.mark_merged(difference, other);
            }
            Change::VariantRemoved | Change::VariantCaptured => self.mark_variants(parent),
            Change::VariantsReordered => self.mark_variants(path),
            Change::DefaultChanged | Change::Widened | Change::Narrowed => {}
        }
    }

    /// Marks what this program would evaluate wrongly in the documents of a held type, which `is_newer` or older.
    fn mark_held(&mut self, difference: &Difference, is_newer: bool) {
        match &difference.change {
            Change::FieldRenamedByWriter(_) => {
                self.mark_field(difference, RENAMED);
                self.missed_by_views = Some(cause(difference, RENAMED));
            }
            // The type that had the alias need not be held.
            Change::FieldRemoved | Change::FieldReplaced(_) => {
                if let Some((field, cause)) = self.find_missed(&difference.path) {
                    self.locations.0[field].changed = Some(Arc::clone(&cause));
                    self.mark(parent(difference), |at| &mut at.partial, &cause);
                    self.missed_by_views = Some(cause);
                }
            }
            Change::WithChanged(_) => {
                self.mark_recoded(difference);
                self.missed_by_views = Some(cause(difference, RECODED));
            }
            Change::VariantRenamedByWriter(other) if is_newer => {
                self.mark_merged(difference, other);
            }
            Change::VariantRemoved | Change::VariantCaptured if is_newer => {
                self.mark_variants(parent(difference));
            }
            _ => {}
        }
    }

    fn mark_field(&mut self, difference: &Difference, text: &'static str) {
        let cause = cause(difference, text);
        self.mark(&difference.path, |at| &mut at.changed, &cause);
        self.mark(parent(difference), |at| &mut at.partial, &cause);
    }

    /// With another `with`, each of the two types would misread the values of the other.
    fn mark_recoded(&mut self, difference: &Difference) {
        let (path, cause) = (&*difference.path, cause(difference, RECODED));
        self.mark_field(difference, RECODED);
        self.mark(path, |at| &mut at.unread, &cause);
        self.mark(path, |at| &mut at.misread, &cause);
        (self.may_miss_fields, self.may_write_unread) = (true, true);
    }

    /// Either name of a merged variant would match both.
    fn mark_merged(&mut self, difference: &Difference, other: &str) {
        let (parent, cause) = (parent(difference), cause(difference, MERGED));
        let mut path = difference.path.clone();
        if let Some(
            Step::Variant(name)
            | Step::Flattened {
                variant: Some(name),
                ..
            },
        ) = path.last_mut()
        {
            *name = other.to_owned().into();
        }
        self.mark(&difference.path, |at| &mut at.changed, &cause);
        self.mark(&path, |at| &mut at.changed, &cause);
        self.mark_variants(parent);
    }

    fn mark_variants(&mut self, path: &[Step]) {
        let whole = Difference {
            path: path.to_vec(),
            change: Change::VariantsReordered,
        };
        self.mark(path, |at| &mut at.unordered, &cause(&whole, VARIANTS));
    }

    fn mark(&mut self, path: &[Step], mark: fn(&mut Location) -> &mut Mark, cause: &Arc<Cause>) {
        if let Some(index) = self.locations.find(path) {
            mark(&mut self.locations.0[index]).get_or_insert_with(|| Arc::clone(cause));
            self.matters = true;
        }
    }

    /// Whether only the documents that a write returns can be refused.
    fn affects_only_answers(&self) -> bool {
        let whole = &self.locations.0[0];
        !self.may_miss_fields && whole.changed_below.is_none() && whole.unordered.is_none()
    }

    /// Fails if a view whose fields are not known may have missed the values of one.
    pub fn check_custom_view(&self) -> Verdict {
        refuse(self.missed_by_views.as_ref())
    }
}

fn parent(difference: &Difference) -> &[Step] {
    let path = &difference.path;
    &path[..path.len().saturating_sub(1)]
}

fn cause(difference: &Difference, text: &'static str) -> Arc<Cause> {
    let mut field = difference.field();
    if field.len() > Cause::FIELD_BYTES_MAX {
        field = String::from_utf8_lossy(&field.as_bytes()[..Cause::FIELD_BYTES_MAX]).into_owned();
    }
    let text = match &difference.change {
        Change::FieldRenamedByWriter(name) => format!("{text} (`{name:.100}`)").into(),
        _ => text.into(),
    };
    Arc::new(Cause { field, text })
}

fn refuse(mark: Option<&Arc<Cause>>) -> Verdict {
    mark.map_or(Ok(()), |cause| Err(Arc::clone(cause)))
}

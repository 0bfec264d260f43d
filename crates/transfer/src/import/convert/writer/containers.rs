//! The writing of lists and objects, and the matching of their names with fields.

use std::borrow::Cow;
use std::collections::HashSet;

use bonsaidb_core::Result;
use bonsaidb_core::internal::value::json::Json;

use super::Writer;
use crate::Cell;
use crate::error::invalid;
use crate::import::convert::input::{Input, push_quoted};
use crate::import::convert::list;
use crate::import::convert::mapping::{NO_SUCH_FIELD, bad_cell};
use crate::import::convert::names::{folded, spelling};
use crate::import::convert::plan::{ANY, Field, INTEGERS, Id, UNDECLARED};
use crate::import::convert::row::{Entry, Item, Part};
use crate::import::convert::scalar::Scalar;

use crate::import::convert::target::Target;
use crate::import::convert::time::{DurationForm, TimeForm};
use crate::import::source::Role;

/// The number of names after which a struct that flattens a map is not asked about each new one of a large object.
const HIDDEN_FIELDS_MAX: usize = 64;
/// The most entries of an object that are compared with one another.
const COMPARED_ENTRIES_MAX: usize = 256;

impl Writer<'_> {
    pub(super) fn container(&mut self, id: Id, target: Target, json: Json<'_>) -> Result<()> {
        let is_array = json.as_str().starts_with('[');
        let (id, target) = match target {
            Target::List(_) | Target::Tuple if is_array => (id, target),
            Target::Struct | Target::Map | Target::Enum if !is_array => (id, target),
            Target::Scalar(
                Scalar::Time(TimeForm::Struct(_)) | Scalar::Duration(DurationForm::Struct),
            ) if !is_array => (INTEGERS, Target::Map),
            _ if self.is_extended() || !self.context.mapping.ignored.is_empty() => {
                if target == Target::Any {
                    (ANY, target)
                } else {
                    (UNDECLARED, Target::Unread)
                }
            }
            _ => {
                self.out.json.push_str(json.as_str());
                return Ok(());
            }
        };
        if is_array {
            return self.list(
                id,
                target,
                &mut json.children().map(Input::of_json).map(Item::Value),
            );
        }
        let (mut children, mut entries) = (json.children(), Vec::new());
        let not_unicode = || invalid("a text is not valid Unicode");
        while let Some((name, value)) = children.next().zip(children.next()) {
            entries.push((
                name.name().ok_or_else(not_unicode)?,
                Item::Value(Input::of_json(value)),
            ));
        }
        if json.as_str().starts_with('"') {
            return Err(not_unicode());
        }
        self.object(id, target, &entries)
    }

    /// Writes bytes, or the text of a list.
    pub(super) fn list_text(&mut self, id: Id, target: Target, input: &Input<'_>) -> Result<()> {
        if let Some(elements) = input.text().and_then(list::parse) {
            let is_nested =
                |one: &Input<'_>| matches!(one, Input::Untyped(text) if text.starts_with('{'));
            let element = self.plan.element(id);
            if self.plan[element].target == Target::Scalar(Scalar::Text)
                && elements.iter().any(is_nested)
            {
                return Err(self.refusal(input, "expected a list of one dimension"));
            }
            return self.list(id, target, &mut elements.into_iter().map(Item::Value));
        }
        let element = self.plan.element(id);
        match (target, self.plan[element].target, input) {
            (Target::List(_), Target::Unknown, _) => {
                self.list(id, target, &mut [Item::Value(Input::Null)].into_iter())
            }
            (Target::List(Some(_)), Target::Scalar(Scalar::Unsigned(8)), Input::Text(digits)) => {
                self.scalar(
                    Scalar::ByteList,
                    &Input::Untyped(digits.replace('-', "").into()),
                )
            }
            (_, Target::Scalar(Scalar::Unsigned(8)), _) => self.scalar(Scalar::ByteList, input),
            _ => Err(self.refusal(input, "expected a sequence")),
        }
    }

    fn list(
        &mut self,
        id: Id,
        target: Target,
        elements: &mut dyn Iterator<Item = Item<'_>>,
    ) -> Result<()> {
        self.out.json.push('[');
        for (index, item) in elements.enumerate() {
            let element = match target {
                Target::Tuple => self.plan.field(id, &index.to_string()).node,
                Target::List(_) => self.plan.element(id),
                _ => id,
            };
            self.out.json.extend((index > 0).then_some(','));
            self.out.indexes.push((self.out.path.len(), index));
            let start = self.out.json.len();
            self.write(element, &item)?;
            self.null_unless_written(start);
            self.out.indexes.pop();
        }
        self.out.json.push(']');
        Ok(())
    }

    /// Writes a row, or its columns for a nested struct. That is `None` if they are all empty.
    pub(super) fn columns(&mut self, id: Id, parts: &[Part<'_>]) -> Result<()> {
        let (item, start) = (Item::Columns(parts), self.out.json.len());
        let target = self.target(id, &Input::Json(Json::unchecked("{}")));
        // `mongoexport --fields tags.0,tags.1` gives each element a column.
        let is_list = matches!(target, Target::List(_) | Target::Tuple)
            && parts
                .iter()
                .enumerate()
                .all(|(index, part)| part.entry().0.parse() == Ok(index));
        let may_be_empty = is_list && target == Target::List(None);
        if !may_be_empty && !self.out.path.is_empty() && item.is_null(self.context.cells) {
            self.empty(id, target, &Input::Null);
            if self.out.json.len() > start || self.context.converts_choices {
                return Ok(());
            }
            self.out.has_choices = true; // If empty fields do not make the struct, it may have a default.
        }
        if target == Target::Option {
            let inner = self.plan.element(id);
            return self.write(inner, &item);
        }
        let mut entries: Vec<_> = parts.iter().map(Part::entry).collect();
        if is_list {
            let is_absent = |(_, item): &mut Entry<'_>| {
                target == Target::List(None) && item.is_null(self.context.cells)
            };
            while entries.pop_if(is_absent).is_some() {}
            return self.list(id, target, &mut entries.into_iter().map(|(_, item)| item));
        }
        self.object(id, target, &entries)
    }

    fn object(&mut self, id: Id, target: Target, entries: &[Entry<'_>]) -> Result<()> {
        let id = if target == Target::Struct {
            self.variant(id, entries)
        } else {
            id
        };
        let target = if id == ANY { Target::Any } else { target };
        if target == Target::Map {
            self.check_keys(id, entries)?;
        }
        let is_open = target == Target::Struct && !self.plan[id].is_closed;
        // The position of all fields that have none of their own.
        let rest = match target {
            Target::Struct | Target::Enum if !is_open => None,
            Target::Struct | Target::Map => Some(self.plan.element(id)),
            Target::Any => Some(ANY),
            _ => Some(UNDECLARED),
        };
        let map = rest.filter(|rest| {
            !is_open || !matches!(self.plan[*rest].target, Target::Unknown | Target::Unread)
        });
        let object = Object {
            id,
            map,
            is_map: !is_open && map.is_some(),
            entries,
        };
        self.out.json.push('{');
        let mut unasked = HIDDEN_FIELDS_MAX;
        for (name, item) in entries {
            // Each key of a large flattened map would cost a read, so the rest waits until that map is known.
            if is_open
                && rest.is_some_and(|rest| self.plan[rest].target == Target::Unknown)
                && self.plan.declared(id, name).is_none()
            {
                let Some(left) = unasked.checked_sub(1) else {
                    continue;
                };
                unasked = left;
            }
            match item {
                Item::Columns(parts) if self.has_dotted_names(&object, name, parts) => {
                    for &column in parts.iter().flat_map(|part| &part.columns) {
                        self.entry(
                            &object,
                            &self.context.mapping.columns[column].name,
                            &Item::Column(column),
                        )?;
                    }
                }
                _ => self.entry(&object, name, item)?,
            }
        }
        if let Some(rest) =
            rest.filter(|rest| is_open && self.plan[*rest].target == Target::Unknown)
        {
            self.key("\u{1}"); // Only a flattened map reads this name.
            self.probe(rest);
        }
        self.out.json.push('}');
        Ok(())
    }

    /// Returns the struct that the tags of an object select. For an untagged enum, its names do.
    fn variant(&mut self, mut id: Id, entries: &[Entry<'_>]) -> Id {
        let cells = self.context.cells;
        if !self.plan[id].choices.is_empty() {
            let present = entries.iter().filter(|(_, item)| !item.is_null(cells));
            id = self.plan.variant(
                id,
                &present
                    .map(|(name, _)| &**name)
                    .collect::<Vec<_>>()
                    .join(","),
            );
        }
        while let Some(tag) = &self.plan[id].tag {
            let value = match entries.iter().find(|(name, _)| folded(name) == *tag) {
                Some((_, Item::Value(input))) => input.clone(),
                Some((_, Item::Column(column))) => {
                    Input::of_cell(cells[*column]).unwrap_or(Input::Null)
                }
                _ => Input::Null,
            };
            id = self.plan.variant(id, &value.digits().unwrap_or_default());
        }
        id
    }

    /// Returns whether the dots in the names of some columns are part of the names of fields.
    fn has_dotted_names(&self, object: &Object<'_>, head: &str, parts: &[Part<'_>]) -> bool {
        let whole = &self.context.mapping.columns[parts[0].columns[0]].name;
        self.out.path.is_empty()
            && self.plan.declared(object.id, head).is_none()
            && (object.map.is_some()
                || self.plan[object.id].is_closed
                || self.plan.declared(object.id, whole).is_some())
    }

    fn entry(&mut self, object: &Object<'_>, name: &str, item: &Item<'_>) -> Result<()> {
        let (length, start) = (self.out.path.len(), self.out.json.len());
        self.out.path.push('.');
        self.out.path.push_str(name);
        if let Some(field) = self.field(object, name, item)? {
            let name = field.renamed.as_deref().unwrap_or(name);
            self.key(name);
            let value = self.out.json.len();
            self.write(field.node, item)?;
            if object.is_map && matches!(item, Item::Value(_)) {
                self.null_unless_written(value); // An entry has no default.
            } else if self.out.json.len() == value {
                self.out.json.truncate(start);
            } else if !self.plan[field.node].choices.is_empty() && !item.is_null(self.context.cells)
            {
                self.out.fragile.push(name.to_owned());
            }
        }
        self.out.path.truncate(length);
        Ok(())
    }

    fn key(&mut self, name: &str) {
        if !self.out.json.ends_with('{') {
            self.out.json.push(',');
        }
        push_quoted(name, &mut self.out.json);
        self.out.json.push(':');
    }

    /// Returns the field of an entry, or `None` if it is left out.
    fn field(&mut self, object: &Object<'_>, name: &str, item: &Item<'_>) -> Result<Option<Field>> {
        let (id, mapping, cells) = (object.id, self.context.mapping, self.context.cells);
        if let Some(path) = mapping.ignored.get(self.path()) {
            self.out.omitted.insert(path.clone());
            return Ok(None);
        }
        let is_in_map =
            object.is_map || (object.map.is_some() && self.plan.declared(id, name).is_none());
        let known = &self.plan[id].fields;
        let is_own = is_in_map
            && (known.len().min(object.entries.len()) < HIDDEN_FIELDS_MAX
                || known.contains_key(name));
        let mut field = match object.map {
            Some(node) if object.is_map || (is_in_map && !is_own) => Field::new(node),
            _ => self.plan.field(id, name),
        };
        if self.context.spelling > 0 && !is_in_map && self.plan.is_hidden(field.node) {
            field.renamed =
                Some(spelling(name, self.context.spelling)).filter(|spelled| spelled != name);
        }
        // `_id` is no spelling of a field `id` that the input has too.
        let is_taken = |own: &String| {
            object
                .entries
                .iter()
                .take(COMPARED_ENTRIES_MAX)
                .any(|(other, _)| other == own)
        };
        if field.renamed.as_ref().is_some_and(is_taken) {
            field = Field::new(object.map.unwrap_or(UNDECLARED));
        }
        if field.has_aliases && item.is_null(cells) && self.has_other_name(object, name, field.node)
        {
            return Ok(None);
        }
        let is_undeclared = field.node == UNDECLARED && !object.is_map;
        let is_only_id = match *item {
            Item::Column(column) if mapping.columns[column].role == Role::IdAndField => {
                let is_unread = !object.is_map && self.plan[field.node].target == Target::Unread;
                is_unread || (is_in_map && field.node != UNDECLARED && !mapping.renumbers)
            }
            Item::Column(column) if is_undeclared && !cells[column].is_null() => {
                return Err(bad_cell(mapping, cells, column, NO_SUCH_FIELD));
            }
            Item::Column(column) if cells[column] == Cell::Missing => return Ok(None),
            _ => {
                is_undeclared
                    && self.out.indexes.is_empty()
                    && self.context.id_field == Some(self.path())
            }
        };
        self.out.omits_id |= is_only_id;
        Ok((!is_only_id).then_some(field))
    }

    /// Returns whether an empty entry gives way to another name of its field. A table has a column for each.
    fn has_other_name(&self, object: &Object<'_>, name: &str, node: Id) -> bool {
        let (cells, parent) = (
            self.context.cells,
            self.path().strip_suffix(name).unwrap_or_default(),
        );
        let mut entries = object.entries.iter().take(COMPARED_ENTRIES_MAX);
        entries.any(|(other, item)| {
            let is_missing = matches!(*item, Item::Column(at) if cells[at] == Cell::Missing);
            !is_missing
                && (**other < *name || !item.is_null(cells))
                && self
                    .plan
                    .declared(object.id, other)
                    .is_some_and(|field| field.node == node)
                && !self
                    .context
                    .mapping
                    .ignored
                    .contains(&format!("{parent}{other}"))
        })
    }

    /// Fails if two names are one key of a map, such as `1` and `01` for integers. The second would replace the first.
    fn check_keys(&self, id: Id, entries: &[Entry<'_>]) -> Result<()> {
        let mut seen = HashSet::new();
        for (name, _) in entries {
            let key = self.plan[id].key.and_then(|key| {
                let mut json = String::new();
                key.write(
                    &Input::Untyped(name.as_ref().into()),
                    self.hints(),
                    &mut json,
                )
                .ok()?;
                // `1.0` and `1.00` are one decimal.
                let digits = json.trim_matches('"');
                Some(match key {
                    Scalar::Decimal if digits.contains('.') => digits
                        .trim_end_matches('0')
                        .trim_end_matches('.')
                        .to_owned(),
                    Scalar::Decimal => digits.to_owned(),
                    _ => json,
                })
            });
            if !seen.insert(key.map_or(Cow::Borrowed(&**name), Cow::Owned)) {
                return Err(self.refusal(&Input::Text(name.clone()), "the map has that key twice"));
            }
        }
        Ok(())
    }
}

/// An object that is being written.
struct Object<'a> {
    id: Id,
    /// The position of the values of the map that it is, or that it flattens.
    map: Option<Id>,
    is_map: bool,
    entries: &'a [Entry<'a>],
}

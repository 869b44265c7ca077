//! Finds the rows that only tell of one new image tag. A comment makes them one line.

use std::collections::BTreeSet;

use super::group_by;
use super::object::Part;
use super::releases::Release;
use super::rows::Row;
use crate::field_change::FieldView;
use crate::verb::Verb;
use crate::version_change::images_of_one_repository;

/// A new version of one image, wherever it runs.
pub(super) struct ImageItem<'r> {
    pub(super) field: &'r FieldView,
    /// The positions of its rows.
    pub(super) rows: BTreeSet<usize>,
}

/// The images that would otherwise take several lines.
pub(super) fn find(rows: &[Row]) -> Vec<ImageItem<'_>> {
    let of_images = rows.iter().enumerate().filter_map(|(position, row)| {
        let field = only_field(row).filter(|field| images_of_one_repository(field).is_some())?;
        Some(((&field.before, &field.after), (position, row, field)))
    });
    let mut taken = BTreeSet::new();
    let mut items = Vec::new();
    for (_, uses) in group_by(of_images) {
        let Some(&(_, first, field)) = uses.first() else { continue };
        let mut own: BTreeSet<usize> = uses.iter().map(|(position, ..)| *position).collect();
        for (position, row) in rows.iter().enumerate() {
            let belongs =
                is_only_heading(row) && uses.iter().any(|(_, user, _)| is_release_of(row, user));
            if belongs && taken.insert(position) {
                own.insert(position);
            }
        }
        if own.len() > 1 || !first.members.is_empty() {
            items.push(ImageItem { field, rows: own });
        }
    }
    items
}

/// A row with a danger or a flag keeps its own line.
fn is_routine_update(row: &Row) -> bool {
    let description = &row.description;
    description.verb == Verb::Update
        && !description.risk.is_dangerous()
        && description.risk.tags().is_empty()
}

fn only_field(row: &Row) -> Option<&FieldView> {
    match row.description.parts.as_slice() {
        [Part::Field(field)] if is_routine_update(row) && !field.is_text => Some(field),
        _ => None,
    }
}

fn is_release_of(row: &Row, user: &Row) -> bool {
    matches!((&row.release, &user.release),
        (Some(Release::Is(own)), Some(Release::Deploys(other))) if own == other)
}

/// Whether the row of a release has nothing but the rows below it.
fn is_only_heading(row: &Row) -> bool {
    is_routine_update(row) && row.description.parts.is_empty()
}

//! The slowest part of rendering. It depends only on the plan, so it can run while the policies
//! are being evaluated.

use std::sync::Arc;

use countersign_manifest::document::plan::PlanDocument;
use countersign_manifest::parallel;
use countersign_project::custody::masked::Masker;

use super::Detail;
use super::field_change::{self, FieldView};
use super::lost_comments::{self, LostComments};
use super::masking::PageMasker;
use super::plan_texts::PlanTexts;
use super::text_diff::DiffSet;

/// The precomputed field changes, lost comments and diffs of a plan.
#[derive(Clone, Debug)]
pub struct Prerendered<'p> {
    /// The source plan; pages of other plans ignore this data.
    pub(super) plan: &'p PlanDocument,
    /// The detail level of the diffs; `None` if they were not computed.
    pub(super) detail: Option<Detail>,
    /// The changed fields of each change, in plan order.
    pub(super) fields: Vec<Vec<FieldView>>,
    /// The lost comments.
    pub(super) losses: LostComments,
    /// The diffs.
    pub(super) diffs: Arc<DiffSet>,
    /// What masked the fields and diffs, and must mask the rest of the page.
    pub(super) masker: Option<Arc<PageMasker>>,
}

impl<'p> Prerendered<'p> {
    /// Precomputes the data for `plan`. Skips the diffs if `detail` is `None`.
    pub fn new(plan: &'p PlanDocument, detail: Option<Detail>) -> Self {
        let texts =
            detail.map(|detail| PlanTexts::new(plan, detail, None).all()).unwrap_or_default();
        Self {
            plan,
            detail,
            fields: parallel::map(&plan.effect.changes, field_change::changed_fields),
            losses: lost_comments::count_lost(plan.effect.files()),
            diffs: Arc::new(texts),
            masker: None,
        }
    }

    /// For a caller that compares the objects itself.
    pub(super) fn without_fields(plan: &'p PlanDocument) -> Self {
        Self {
            plan,
            detail: None,
            fields: vec![Vec::new(); plan.effect.changes.len()],
            losses: LostComments::default(),
            diffs: Arc::default(),
            masker: None,
        }
    }

    /// The same without secrets. It is computed in order, so that their numbers are reproducible.
    pub(super) fn masked(plan: &'p PlanDocument, detail: Detail, masker: &Masker) -> Self {
        let masker = PageMasker::new(&plan.effect, masker);
        let changes = plan.effect.changes.iter();
        Self {
            plan,
            detail: Some(detail),
            fields: changes.map(|one| masker.fields(one)).collect(),
            losses: lost_comments::count_lost(plan.effect.files()),
            diffs: Arc::new(PlanTexts::new(plan, detail, Some(&masker)).all()),
            masker: Some(Arc::new(masker)),
        }
    }
}

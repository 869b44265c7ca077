//! Derives the kind of a change from its steps.

use countersign_manifest::document::effect::Step;

/// What a change does to the object as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    Create,
    Update,
    Delete,
    Replace,
    NoOp,
}

impl ChangeKind {
    /// Any unrecognized sequence of steps counts as a replacement, the worst case.
    pub(crate) fn from_steps(actions: &[Step]) -> Self {
        match actions {
            [] => Self::NoOp,
            [Step::Create] => Self::Create,
            [Step::Update] => Self::Update,
            [Step::Delete] => Self::Delete,
            [_, ..] => Self::Replace,
        }
    }

    /// Whether the existing object is deleted.
    pub(crate) fn deletes(self) -> bool {
        matches!(self, Self::Delete | Self::Replace)
    }
}

//! Derives the kind of a change from its steps.

use countersign_manifest::document::effect::Step;

/// What a change does to the object as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeKind {
    /// The object is new.
    Create,
    /// It is changed in place.
    Update,
    /// It is deleted for good.
    Delete,
    /// It is deleted and created.
    Replace,
    /// It stays as it is.
    NoOp,
}

impl ChangeKind {
    /// Any unrecognized sequence of steps counts as a replacement, the worst case.
    pub fn from_steps(actions: &[Step]) -> Self {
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

//! What happens to an object.

use countersign_manifest::document::effect::Step;
use countersign_risk::objects::class::change_kind::ChangeKind;

/// What a review says that a change does to its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Verb {
    Keep,
    Create,
    Update,
    Delete,
    /// It is deleted and created, because it cannot be updated.
    Replace,
    /// A root module begins to manage it.
    Import,
    /// It gets another address or owner.
    Move,
    /// A root module stops managing it.
    Forget,
    /// It leaves Git, and stays in the cluster.
    Leave,
    /// A controller deletes and creates it, although Git keeps it.
    Recreate,
    /// It is deleted, and created under another name.
    Rename,
    /// No build shows what happens to it.
    Unbuilt,
}

impl Verb {
    /// What the steps of a change alone tell.
    pub(crate) fn of(steps: &[Step]) -> Self {
        match ChangeKind::from_steps(steps) {
            ChangeKind::NoOp => Self::Keep,
            ChangeKind::Create => Self::Create,
            ChangeKind::Update => Self::Update,
            ChangeKind::Delete => Self::Delete,
            ChangeKind::Replace => Self::Replace,
        }
    }

    pub(crate) fn word(self) -> &'static str {
        match self {
            Self::Keep => "keep",
            Self::Create => "create",
            Self::Update => "update",
            Self::Delete => "delete",
            Self::Replace => "replace",
            Self::Import => "import",
            Self::Move => "move",
            Self::Forget => "forget",
            Self::Leave => "leave",
            Self::Recreate => "recreate",
            Self::Rename => "rename",
            Self::Unbuilt => "unbuilt",
        }
    }
}

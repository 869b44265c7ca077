//! How a plan comes before the gate. That decides who cannot approve it, and what can take the place
//! of the quorum.

use std::collections::BTreeMap;
use std::path::PathBuf;

use countersign_core::document::ids::Label;
use countersign_core::trust::quorum::Editors;
use countersign_manifest::document::basis::{Basis, PushRange};
use countersign_project::trusted::Trusted;

/// How a plan comes before the gate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Submission {
    /// It is only read, and may yet go either way.
    #[default]
    Draft,
    /// By `apply` or `verify`, where no forge vouches for anything.
    Direct {
        /// People whose private key this process can read without a passphrase, with the key's path.
        /// Their approvals do not count.
        exposed: BTreeMap<Label, PathBuf>,
        /// Whether it continues an apply, which has passed the gate in whatever way it came.
        resumes: bool,
    },
    /// In a pull request that is being checked.
    Request {
        /// `None` if the check is not told who opened it.
        author: Option<Author>,
        /// The people who made the plan's edits.
        editors: Editors,
    },
    /// In a pull request whose author another run of the check excludes: it is merged, in a merge
    /// queue, or being signed.
    Merged {
        /// The people who made the plan's edits.
        editors: Editors,
    },
    /// This program made it from a merge. Only such a plan can have a standing approval, and it can
    /// have no other.
    Standing(PushRange),
    /// The same, for a plan that is to pass under `sign-from`.
    Unsigned(PushRange),
}

/// The author of a pull request, who is treated as a requester of its plans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Author {
    /// A person in the trust root.
    Person(Label),
    /// A login that is not mapped to a person.
    Login(String),
}

impl Author {
    /// The person behind a login, if the rules know one.
    pub fn of_login(login: &str, trusted: &Trusted) -> Self {
        trusted.person_for_login(login).map_or_else(|| Self::Login(login.to_owned()), Self::Person)
    }
}

impl Submission {
    /// A plan that is verified or applied by hand.
    pub fn direct() -> Self {
        Self::Direct { exposed: BTreeMap::new(), resumes: false }
    }

    /// How a plan comes again that has passed on this basis; `None` if a person has signed it.
    pub fn of_basis(basis: &Basis) -> Option<Self> {
        match basis {
            Basis::Standing(used) => Some(Self::Standing(used.merge.clone())),
            Basis::Unsigned(merge) => Some(Self::Unsigned(merge.clone())),
            Basis::Emergency(_) => None,
        }
    }

    /// The merge that this program has made the plan from.
    pub fn made_from(&self) -> Option<&PushRange> {
        if let Self::Standing(merge) | Self::Unsigned(merge) = self { Some(merge) } else { None }
    }

    /// The people who made the plan's edits; `None` outside a pull request.
    pub fn editors(&self) -> Option<&Editors> {
        match self {
            Self::Request { editors, .. } | Self::Merged { editors } => Some(editors),
            Self::Draft | Self::Direct { .. } | Self::Standing(_) | Self::Unsigned(_) => None,
        }
    }

    /// Who opened the pull request, if that is known.
    pub(super) fn author(&self) -> Option<&Author> {
        if let Self::Request { author, .. } = self { author.as_ref() } else { None }
    }

    /// Where this process can read a person's private key.
    pub(super) fn exposed_key(&self, person: &Label) -> Option<&PathBuf> {
        if let Self::Direct { exposed, .. } = self { exposed.get(person) } else { None }
    }
}

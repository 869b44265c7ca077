//! Finds approvals that count, although the author of the pull request may have given them.

use countersign_core::document::ids::Label;
use countersign_core::document::statement::Decision;
use countersign_project::trusted::Trusted;

use crate::{Author, OfflineChecks};

/// An approval that may be the author's.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuthorDoubt {
    /// The author's login is nobody's that the rules know, and an approver has none.
    UnknownLogin {
        /// The approver.
        person: Label,
        /// The author's login. Untrusted text.
        login: String,
    },
    /// An emergency's plan has an ordinary approval too. `ci merged` is not told the author, and would
    /// count it in place of the emergency, or as its review.
    BesideEmergency {
        /// The approver.
        person: Label,
        /// The name of the approval's file. Untrusted text.
        file: String,
    },
}

pub(super) fn find_doubt(
    checks: &OfflineChecks,
    author: &Author,
    trusted: &Trusted,
) -> Option<AuthorDoubt> {
    let requests = &trusted.config.requests;
    let may_be_author = |person: &Label| match author {
        Author::Person(author) => author == person,
        Author::Login(login) => !requests.is_bot(login) && !requests.logins.contains_key(person),
    };
    if checks.basis().is_some() {
        return approval_beside_emergency(checks, &may_be_author);
    }
    // The quorum has left out an author who is known.
    let Author::Login(login) = author else { return None };
    let mut people = checks.quorum()?.counted.iter().map(|counted| &counted.principal);
    let person = people.find(|person| may_be_author(person))?.clone();
    Some(AuthorDoubt::UnknownLogin { person, login: login.clone() })
}

fn approval_beside_emergency(
    checks: &OfflineChecks,
    may_be_author: &dyn Fn(&Label) -> bool,
) -> Option<AuthorDoubt> {
    let requester = checks.plan().document().proposal.requested_by.as_ref();
    checks.approvals().iter().find_map(|approval| {
        let statement = approval.statement().filter(|said| said.decision == Decision::Approve)?;
        let person = &statement.principal;
        let is_known = requester == Some(person) || checks.is_emergency_signer(person);
        (may_be_author(person) && !is_known).then(|| AuthorDoubt::BesideEmergency {
            person: person.clone(),
            file: approval.name.clone(),
        })
    })
}

//! Assesses a cloud resource, in a stack or a root module alike: rule files, then the checks that
//! need code.

mod expiry;
mod firewall;
mod iam_conditions;
mod iam_documents;
mod iam_grants;
mod iam_policies;
mod net_effect;

use std::borrow::Cow;

use countersign_core::document::ids::Pointer;
use countersign_manifest::document::effect::{Certainty, Class, Flag};

use super::{Evaluation, Match, RuleSet, Subject};

pub use iam_documents::POLICY_DOCUMENT;
pub use iam_policies::{check_deferred, is_policy_field};
pub use net_effect::NetEffect;

/// Applies all rules. `account` is the resource's AWS account, or empty if that is not known.
pub fn evaluate<'r>(
    rules: &'r RuleSet,
    subject: &Subject<'_>,
    account: &str,
    plan: &NetEffect,
) -> Evaluation<'r> {
    let mut out = rules.evaluate(subject);
    if plan.supersedes(subject) {
        // What a user's own rules say about the deletion stands.
        out.matches.retain(|one| rules.is_own(&one.rule));
        out.is_superseded = true;
        let says = "other resources of this plan allow the same; there can be a gap between them";
        out.possible(Class::Disruptive, "cloud.superseded", says);
        return out;
    }
    if plan.precedes(subject) {
        out.flag(&[], "cloud.succeeds", "allows what other resources of this plan allowed");
        return out;
    }
    firewall::check(subject, plan, &mut out);
    expiry::check(subject, &mut out);
    iam_policies::check(subject, account, plan, &mut out);
    out
}

impl Evaluation<'_> {
    fn flag(&mut self, flags: &'static [Flag], rule: &str, says: impl Into<Cow<'static, str>>) {
        let (class, certainty, path) = (Class::None, Certainty::Certain, Pointer::default());
        let (rule, says) = (rule.to_owned(), says.into());
        self.matches.push(Match { rule, class, certainty, flags, path, says });
    }

    fn possible(&mut self, class: Class, rule: &str, says: impl Into<Cow<'static, str>>) {
        let (certainty, path, flags) = (Certainty::Possible, Pointer::default(), &[]);
        let (rule, says) = (rule.to_owned(), says.into());
        self.matches.push(Match { rule, class, certainty, flags, path, says });
    }
}

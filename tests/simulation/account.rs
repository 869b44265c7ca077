//! Who has signed what. This is the truth that the judges are compared with, so it uses no code of the
//! product and reads none of its records.
//!
//! It is generous: a signature counts for each edit that its signer saw. The product may ask for more,
//! such as a new signature for a stale plan, but never for less.

use std::collections::BTreeSet;

use std::collections::BTreeMap;

use crate::settings::{Edit, Environment, Setting, Values};
use crate::story::{Number, Person, Setup, Variant};

pub(crate) const HOUR: i64 = 3_600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Decision {
    Approval,
    Emergency,
    Rejection,
}

/// A person, with the key that they had when they signed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Signer {
    pub(crate) person: Person,
    /// How many keys they had before this one.
    pub(crate) key: u32,
}

impl Signer {
    pub(crate) fn under(rules: &Values, person: Person) -> Self {
        Self { person, key: if person == Person::Bob { rules[&Setting::Key] } else { 0 } }
    }

    fn is_enrolled(self, rules: &Values) -> bool {
        self.key == Self::under(rules, self.person).key
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Signature {
    pub(crate) request: Number,
    pub(crate) signer: Signer,
    pub(crate) decision: Decision,
    pub(crate) edits: Vec<Edit>,
    pub(crate) time: i64,
}

/// What lets an edit into an environment, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Basis {
    Nothing,
    SignFrom,
    Rule,
    /// The signatures of this pull request, which may be a duplicate of the merged one.
    People(Number),
}

/// The basis of one edit in one environment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Finding {
    pub(crate) edit: Edit,
    pub(crate) environment: Environment,
    pub(crate) basis: Basis,
}

/// A step from one state of main to another, real or proposed.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) request: Option<Number>,
    /// Has the rules that the change is judged by.
    pub(crate) before: Values,
    pub(crate) after: Values,
}

impl Change {
    pub(crate) fn edits(&self) -> Vec<Edit> {
        Edit::between(&self.before, &self.after)
    }
}

#[derive(Default)]
pub(crate) struct Account {
    setup: Setup,
    /// Those that are neither used nor withdrawn.
    signatures: Vec<Signature>,
    /// What the newest check of each pull request has seen.
    pub(crate) checked_edits: BTreeMap<Number, Vec<Edit>>,
    /// Who has signed the auto-approval rule for the images of prod.
    pub(crate) rule_signers: Vec<Signer>,
}

impl Account {
    pub(crate) fn new(setup: Setup) -> Self {
        Self { setup, ..Self::default() }
    }

    /// An approval withdraws its signer's rejection, and the other way round.
    pub(crate) fn add(&mut self, new: Signature) {
        // A key cannot block its own replacement.
        let is_about_own_key = new.signer.person == Person::Bob
            && matches!(new.edits[..], [Edit { setting: Setting::Key, .. }]);
        if new.decision == Decision::Rejection && is_about_own_key && !self.setup.commits_records()
        {
            return;
        }
        self.signatures.retain(|old| {
            old.request != new.request
                || old.signer.person != new.signer.person
                || (old.decision == Decision::Rejection) == (new.decision == Decision::Rejection)
        });
        self.signatures.push(new);
    }

    /// Uses up the approvals that a merge has needed, if they have signed all of it.
    pub(crate) fn spend(&mut self, change: &Change, findings: &[Finding]) {
        // Signatures that fall short in one environment are used in none.
        if findings.iter().any(|finding| finding.basis < Basis::Rule) {
            return;
        }
        self.signatures.retain(|signature| {
            let is_needed =
                findings.iter().any(|finding| finding.basis == Basis::People(signature.request));
            // A pull request that is stacked on this one has more edits, and is still open.
            let is_merged =
                change.request == Some(signature.request) || signature.edits == change.edits();
            !(is_needed && is_merged)
        });
    }

    /// A committed rejection is about one plan, and ends with it.
    pub(crate) fn note_new_plans(&mut self, request: Number) {
        if self.setup.commits_records() {
            self.signatures
                .retain(|old| old.request != request || old.decision != Decision::Rejection);
        }
    }

    pub(crate) fn is_rejected(&self, request: Number, rules: &Values) -> bool {
        self.signatures.iter().any(|signature| {
            signature.request == request
                && signature.decision == Decision::Rejection
                && signature.signer.is_enrolled(rules)
        })
    }

    pub(crate) fn judge(&self, change: &Change, now: i64) -> Vec<Finding> {
        let mut findings = Vec::new();
        for edit in change.edits() {
            for &environment in self.setup.reach(edit.setting) {
                let basis = self.basis(change, edit, environment, now);
                findings.push(Finding { edit, environment, basis });
            }
        }
        findings
    }

    fn basis(&self, change: &Change, edit: Edit, environment: Environment, now: i64) -> Basis {
        let rules = &change.before;
        let others = self.signatures.iter().map(|signature| signature.request);
        for request in change.request.into_iter().chain(others) {
            let valid: Vec<&Signature> = self
                .signatures
                .iter()
                .filter(|signature| signature.request == request && signature.edits.contains(&edit))
                .filter(|signature| now < signature.time + self.validity(signature.decision))
                .collect();
            if !self.is_rejected(request, rules)
                && are_enough(&valid, edit.setting, environment, rules)
            {
                return Basis::People(request);
            }
        }
        // Of two pull requests with the same diff, the judges take the one that is not rejected.
        let mut twins = self.checked_edits.iter().filter(|(_, edits)| **edits == change.edits());
        if change.request.is_some_and(|request| self.is_rejected(request, rules))
            && twins.all(|(twin, _)| self.is_rejected(*twin, rules))
        {
            Basis::Nothing
        } else if environment == Environment::Prod
            && matches!(edit.setting, Setting::Image(_))
            && meet_quorum(self.rule_signers.iter().copied(), environment, rules)
        {
            Basis::Rule
        } else if self.setup.has(Variant::SignFrom) && edit.setting.workload().is_some() {
            Basis::SignFrom
        } else {
            Basis::Nothing
        }
    }

    fn validity(&self, decision: Decision) -> i64 {
        match decision {
            Decision::Emergency => HOUR,
            _ if self.setup.has(Variant::FirstEdition) => 8 * HOUR,
            _ => 96 * HOUR,
        }
    }
}

fn are_enough(
    signatures: &[&Signature],
    setting: Setting,
    environment: Environment,
    rules: &Values,
) -> bool {
    if !setting.is_rule()
        && signatures.iter().any(|signature| signature.decision == Decision::Emergency)
    {
        return true;
    }
    let approvals = signatures.iter().filter(|signature| signature.decision == Decision::Approval);
    let mut signers: Vec<Signer> = approvals.map(|approval| approval.signer).collect();
    // The author counts only when she replaces somebody's key, and a third person agrees.
    let has_witness =
        signers.iter().any(|signer| matches!(signer.person, Person::Carol | Person::Dave));
    if !(setting == Setting::Key && has_witness) {
        signers.retain(|signer| signer.person != Person::Alice);
    }
    meet_quorum(signers.into_iter(), environment, rules)
}

pub(crate) fn meet_quorum(
    signers: impl Iterator<Item = Signer>,
    environment: Environment,
    rules: &Values,
) -> bool {
    let mut people: BTreeSet<Person> =
        signers.filter(|signer| signer.is_enrolled(rules)).map(|signer| signer.person).collect();
    match environment {
        Environment::Staging => !people.is_empty(),
        Environment::Prod => {
            people.remove(&Person::Dave);
            people.len() >= rules[&Setting::Quorum] as usize
        }
    }
}

/// People who together can approve anything.
pub(crate) fn quorum(rules: &Values) -> &'static [Person] {
    &[Person::Bob, Person::Carol][..rules[&Setting::Quorum] as usize]
}

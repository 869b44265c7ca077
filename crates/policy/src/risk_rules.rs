//! The risk rule files in policy bundles. A plan carries a copy of them, and is denied unless the
//! copy equals the trusted files.

use std::collections::BTreeMap;

use countersign_core::collect::CollectMap as _;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::proposal::Proposal;
use countersign_risk::rules::format::RuleFile;
use countersign_risk::rules::{RuleFileError, RuleSet};

use super::bundle::{Bundle, BundleFile, FileRole};
use super::test::{Outcome, TestResult};
use super::verdict::{Finding, Verdict};

fn texts(files: &[BundleFile]) -> BTreeMap<String, String> {
    let own = files.iter().filter(|file| file.role == FileRole::Risk);
    own.map(|file| (file.name(), file.text.clone())).collect_map()
}

fn to_problems(RuleFileError { file, line, message }: RuleFileError) -> Vec<Problem> {
    vec![Problem::in_file(file, line, message).hint("`countersign schema risk` prints the format")]
}

impl Bundle {
    /// The proposal with this bundle's risk rules in place of any others.
    pub fn with_risk_rules(&self, proposal: Proposal) -> Proposal {
        Proposal { risk_rules: texts(self.files()), ..proposal }
    }
}

/// Checks that the rule files among `files` are valid.
pub(super) fn check(files: &[BundleFile]) -> Result<(), Vec<Problem>> {
    RuleSet::with_files(&texts(files)).map(drop).map_err(to_problems)
}

/// Adds a denial if the plan was assessed with other rule files than the bundle's.
pub fn deny_other_rules(bundle: &Bundle, proposal: &Proposal, verdict: &mut Verdict) {
    let (trusted, used) = (texts(bundle.files()), &proposal.risk_rules);
    let mut names = trusted.keys().chain(used.keys());
    let Some(name) = names.find(|name| trusted.get(*name) != used.get(*name)) else { return };
    verdict.deny.push(Finding {
        rule: "countersign.plan.risk_rules".to_owned(),
        message: format!(
            "the risk rules of {name} have changed since the plan was made; plan again"
        ),
        change: String::new(),
        // A name that only the plan has is untrusted.
        file: if trusted.contains_key(name) { name.clone() } else { "plan.json".to_owned() },
        line: 1,
        ..Finding::default()
    });
    verdict.deny.sort();
}

/// Runs the tests of the bundle's rule files.
pub fn run_tests(bundle: &Bundle) -> Result<Vec<TestResult>, Vec<Problem>> {
    let texts = texts(bundle.files());
    let rules = RuleSet::with_files(&texts).map_err(to_problems)?;
    let mut results = Vec::new();
    for (name, text) in &texts {
        let file = RuleFile::parse(name, text).map_err(to_problems)?;
        results.extend(file.tests(text).map(|(line, test)| TestResult {
            name: format!("{}: {}", file.product.as_str(), test.name.as_str()),
            file: name.clone(),
            line,
            outcome: test.run(&rules).map_or_else(Outcome::Error, |()| Outcome::Passed),
        }));
    }
    Ok(results)
}

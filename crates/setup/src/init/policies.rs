//! The folder of policies: `policies`, unless another tool has a folder of that name.

use countersign_core::document::exit_code::Code;
use countersign_gate::policy::evaluate::{PolicyError, WorkerLimits, run_tests};
use countersign_policy::bundle::FileRole;
use countersign_project::files::{Folder, Mode};
use countersign_project::policy::folders::{BundleFolder, load_bundle};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

/// An example of a policy, for the user to change.
const EXAMPLE: &str = include_str!("replicas.rego");
/// Its tests.
const TESTS: &str = include_str!("replicas_test.rego");
/// Prices for the user to fill in.
const PRICES: &str = include_str!("prices.yaml");
/// Names of the folder, the usual one first.
const NAMES: [&str; 2] = ["policies", "countersign-policies"];

/// The folder that was chosen.
pub(super) struct Policies {
    /// Its name.
    pub(super) folder: &'static str,
    /// The number of rule files it already contains.
    rules: usize,
    /// Whether `policies` belongs to another tool.
    default_taken: bool,
}

impl Policies {
    /// Chooses the folder. Nothing is written yet.
    pub(super) fn find(
        root: &Folder,
        session: &mut Session<'_, '_>,
    ) -> Result<Self, WorkflowError> {
        for (index, folder) in NAMES.into_iter().enumerate() {
            let rules = match root.kind(folder)? {
                None => Some(0),
                Some(false) => None,
                Some(true) => {
                    let inner = root.folder(folder)?;
                    count_rule_files(folder, inner, session)
                }
            };
            if let Some(rules) = rules {
                return Ok(Self { folder, rules, default_taken: index > 0 });
            }
        }
        let [first, second] = NAMES;
        Err(WorkflowError::new(
            Code::Error,
            format!("{first}/ and {second}/ both hold something else"),
        )
        .hint(format!("move what is in {second}/, which is for policies of Countersign")))
    }

    /// Writes the prices file and, if there are no policies yet, an example with tests.
    pub(super) fn write(&self, root: &Folder) -> Result<(), WorkflowError> {
        let folder = root.ensure_folder(self.folder)?;
        if folder.kind("prices.yaml")?.is_none() {
            folder.create("prices.yaml", PRICES.as_bytes(), Mode::Open)?;
        }
        if self.rules > 0 {
            return Ok(());
        }
        for (name, text) in [("replicas.rego", EXAMPLE), ("replicas_test.rego", TESTS)] {
            let text = text.replace("policies/", &format!("{}/", self.folder));
            folder.create(name, text.as_bytes(), Mode::Open)?;
        }
        Ok(())
    }

    /// Summarizes the result for display.
    pub(super) fn describe(&self) -> String {
        let what = match self.rules {
            0 => "an example policy and a price list".to_owned(),
            1 => "already has 1 policy file".to_owned(),
            many => format!("already has {many} policy files"),
        };
        let other = if self.default_taken { "; policies/ is another tool's" } else { "" };
        format!("{what}; the built-in policies apply too{other}")
    }
}

/// Counts the rule files in a folder. Returns `None` if it has anything other than Countersign
/// policies, such as Kyverno or conftest policies.
fn count_rule_files(name: &str, folder: Folder, session: &mut Session<'_, '_>) -> Option<usize> {
    if folder.entries().ok()?.is_empty() {
        return Some(0);
    }
    let bundle = load_bundle(false, &[BundleFolder::for_plans(name, folder)]).ok()?;
    let rules = bundle.files().iter().filter(|file| file.role == FileRole::Rules).count();
    let program = session.process().program.clone();
    // Running the tests validates the rules first.
    match run_tests(&program, &bundle, WorkerLimits::default()) {
        Ok(_) | Err(PolicyError::NoTests) if rules > 0 => Some(rules),
        Ok(_) | Err(_) => None,
    }
}

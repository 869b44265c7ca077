//! Checks that policies work, without a plan: they compile, and their tests pass.

use std::path::Path;

use countersign_manifest::diagnostic::Problem;
use countersign_policy::builtin;
use countersign_policy::bundle::{Bundle, FileRole};
use countersign_policy::input::PolicyInput;
use countersign_policy::protocol::Request;
use countersign_policy::test::{Outcome, TestResult};

use super::evaluate::{PolicyError, WorkerLimits, run_test_request, test_request};

/// Checks the policies that a pull request brings. `program` is the Countersign executable.
///
/// Policies that the request leaves alone are not checked: if they are broken already, that must not
/// stop the revocation of a key.
///
/// # Errors
/// As [`check_policies`].
pub fn check_changed_policies(
    program: &Path,
    previous: &Bundle,
    proposed: &Bundle,
) -> Result<(), PolicyError> {
    // The digest leaves out the tests, and the files leave out the settings of their bundles.
    let is_unchanged =
        previous.digest() == proposed.digest() && previous.files() == proposed.files();
    if is_unchanged { Ok(()) } else { check_policies(program, proposed) }
}

/// Compiles the policies and runs their tests. Policies need not have tests.
///
/// # Errors
/// [`PolicyError::Refused`] with each mistake or failed test, or why the worker gave no answer.
pub fn check_policies(program: &Path, bundle: &Bundle) -> Result<(), PolicyError> {
    if bundle.files().iter().all(|file| file.bundle == builtin::NAME) {
        return Ok(());
    }
    let limits = WorkerLimits::default();
    let results = match run_test_request(program, bundle, &test_request(bundle), limits) {
        // Conftest's tests may call functions that only `conftest verify` has. No verdict loads them.
        Err(PolicyError::Refused(problems)) if are_in_conftest_tests(&problems, bundle) => {
            run_test_request(program, bundle, &without_conftest_tests(bundle), limits)?
        }
        results => results?,
    };
    let failures: Vec<Problem> = results.iter().filter_map(describe_failure).collect();
    if failures.is_empty() { Ok(()) } else { Err(PolicyError::Refused(failures)) }
}

fn are_in_conftest_tests(problems: &[Problem], bundle: &Bundle) -> bool {
    let tests: Vec<String> = bundle
        .files()
        .iter()
        .filter(|file| file.role == FileRole::Tests && file.input != PolicyInput::Plan)
        .map(|file| file.name())
        .collect();
    problems.iter().all(|problem| tests.contains(&problem.file))
}

fn without_conftest_tests(bundle: &Bundle) -> Request {
    let mut request = test_request(bundle);
    for set in request.sets.iter_mut().filter(|set| set.input != PolicyInput::Plan) {
        set.modules.retain(|module| !module.tests);
    }
    request
}

fn describe_failure(test: &TestResult) -> Option<Problem> {
    let message = match &test.outcome {
        Outcome::Passed | Outcome::Skipped => return None,
        Outcome::Failed => format!("the test {} fails", test.name),
        Outcome::Error(error) => format!("the test {} cannot be run: {error}", test.name),
    };
    let problem = Problem::in_file(&test.file, test.line, message);
    Some(problem.hint("fix the policy or its test; `countersign policy test` runs the tests"))
}

//! Runs a policy worker with an empty environment and a timeout. Every outcome other than a valid,
//! timely response is a distinct error.

use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use countersign_core::document::canonical::{self, CanonicalError};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_manifest::diagnostic::Problem;
use countersign_manifest::document::plan::{PlanDocument, rules_for};
use countersign_plan::Plan;
use countersign_policy::bundle::{Bundle, summarize_problems};
use countersign_policy::protocol::{Request, Task, WorkerResponse, build_request};
use countersign_policy::test::{TestReport, TestResult};
use countersign_policy::verdict::Verdict;
use countersign_policy::{builtin, worker};
use countersign_project::subprocess::{self, Limits, RunError};
use countersign_project::workflow_error::WorkflowError;
use rustix::process::Signal;
use thiserror::Error;

use super::live_text;
use super::recent_responses::{self, Question};

/// Maximum size of a worker's response.
const MAX_RESPONSE_BYTES: u64 = 256 << 20;
/// How much of a worker's stderr is quoted in errors.
const MAX_STDERR_BYTES: usize = 4 << 10;
/// Resource limits of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkerLimits {
    /// CPU time; also the engine's wall-clock limit for one evaluation.
    pub cpu_seconds: u64,
    /// Address space, in bytes.
    pub memory_bytes: u64,
    /// Wall-clock time after which the worker is killed.
    pub wall_seconds: u64,
}

impl Default for WorkerLimits {
    /// Enough for a plan of 64 MiB and a few hundred rules.
    fn default() -> Self {
        Self { cpu_seconds: 60, memory_bytes: 4 << 30, wall_seconds: 120 }
    }
}

/// Why there is no verdict. None of these is a pass.
#[derive(Debug, Error)]
pub enum PolicyError {
    /// The policies are invalid, or failed on this plan.
    #[error("{}", summarize_problems(.0))]
    Refused(Vec<Problem>),
    /// There is no test to run.
    #[error("the policies have no tests: no rule named test_… in a file that ends in _test.rego")]
    NoTests,
    /// An older plan could not be serialized after deriving it with the current rules.
    #[error("the plan cannot be given to the policies")]
    Document(#[source] CanonicalError),
    /// The worker could not be started.
    #[error("the policy worker {program} cannot be started", program = .program.display())]
    Start {
        /// The program.
        program: PathBuf,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The worker timed out and was killed.
    #[error("the policies did not decide within {seconds} s, and were stopped")]
    Timeout {
        /// The limit.
        seconds: u64,
    },
    /// The worker exceeded its CPU time limit.
    #[error("the policies used more than {seconds} s of processor time, and were stopped")]
    CpuLimit {
        /// The limit.
        seconds: u64,
    },
    /// The worker was killed by a signal.
    #[error("the policy worker was ended by signal {signal}{}", stderr_suffix(.said))]
    Signal {
        /// The signal.
        signal: i32,
        /// What it wrote to stderr, shortened.
        said: String,
    },
    /// The worker exited with a non-zero code.
    #[error("the policy worker ended with code {code}{}", stderr_suffix(.said))]
    Code {
        /// The code.
        code: i32,
        /// What it wrote to stderr, shortened.
        said: String,
    },
    /// The response exceeds the size limit.
    #[error("the policies answered more than {MAX_RESPONSE_BYTES} bytes")]
    TooLarge,
    /// The worker exited successfully without a response.
    #[error("the policy worker returned no response")]
    EmptyResponse,
    /// The input of the policies cannot be restored from the plan.
    #[error("the plan cannot be unpacked for the policies")]
    Unpack(#[source] Box<countersign_plan::OpenError>),
    /// The response could not be parsed.
    #[error("the policy worker gave an answer that cannot be read")]
    InvalidResponse(#[source] serde_json::Error),
    /// The response is for a different task.
    #[error("the policy worker returned the wrong kind of response")]
    Mismatch,
    /// Reading the response failed.
    #[error("the policy worker's answer cannot be received")]
    Pipe(#[source] std::io::Error),
}

fn stderr_suffix(said: &str) -> String {
    if said.is_empty() { String::new() } else { format!(": {said:?}") }
}

impl PolicyError {
    /// The problems in the policies; empty for other kinds of error.
    pub fn problems(&self) -> &[Problem] {
        if let Self::Refused(problems) = self { problems } else { &[] }
    }
}

/// Evaluates the policies against the reader's assessment of a plan. If the recorded one differs,
/// they run on that too, and all findings count. A rule change is left to the quorum: otherwise a
/// policy that fails or denies everything could never be replaced.
///
/// # Errors
/// [`PolicyError`]: there is no verdict.
pub fn evaluate_plan(
    program: &Path,
    bundle: &Bundle,
    plan: &Plan,
    limits: WorkerLimits,
) -> Result<Verdict, PolicyError> {
    if plan.document().effect.target.is_rules() {
        return Ok(Verdict::empty(plan.digest(), bundle.digest()));
    }
    let input = plan.unpacked_bytes().map_err(|error| PolicyError::Unpack(Box::new(error)))?;
    let mut signed = evaluate_document(program, bundle, plan, &input, limits)?;
    signed.plan = plan.digest();
    // A change has no objects that risk rules could have assessed.
    if plan.as_change().is_none() {
        countersign_policy::risk_rules::deny_other_rules(
            bundle,
            &plan.document().proposal,
            &mut signed,
        );
    }
    if plan.recorded_risk().is_some() {
        let rules = rules_for(&plan.document().proposal).max(plan.document().rules);
        let now = PlanDocument { rules, ..plan.document().clone() };
        let bytes = canonical::to_exact(&now).map_err(PolicyError::Document)?;
        signed = signed.merge(evaluate_document(program, bundle, plan, &bytes, limits)?);
    }
    // A change gets a view for each of its further environments.
    for environment in plan.environments().into_iter().skip(1) {
        let mut view = plan.document().clone();
        view.proposal.environment.clone_from(environment);
        let bytes = canonical::to_exact(&view).map_err(PolicyError::Document)?;
        signed = signed.merge(evaluate_document(program, bundle, plan, &bytes, limits)?);
    }
    // The objects of a broken build only count as deleted. To allow their deletion for good repairs nothing.
    if !plan.document().effect.is_broken() {
        signed.allowed_by = bundle.edits_that_allow(&signed.deny);
    }
    Ok(signed)
}

/// Evaluates only the project's own policies, for a fresh plan whose other findings are known.
pub(crate) fn evaluate_own_rules(
    program: &Path,
    bundle: &Bundle,
    plan: &Plan,
) -> Result<Verdict, PolicyError> {
    if !live_text::has_own_rules(bundle) {
        return Ok(Verdict::empty(plan.digest(), bundle.digest()));
    }
    let input = plan.unpacked_bytes().map_err(|error| PolicyError::Unpack(Box::new(error)))?;
    let request = build_request(bundle, Task::JudgeByOwnRules);
    judge(program, bundle, &request, &input, WorkerLimits::default())
}

/// Evaluates one form of a plan's document. If the plan says what these very policies found in the live
/// text that it withholds, that counts in place of what they make of the markers.
fn evaluate_document(
    program: &Path,
    bundle: &Bundle,
    plan: &Plan,
    input: &[u8],
    limits: WorkerLimits,
) -> Result<Verdict, PolicyError> {
    let evaluated = evaluate_bytes(program, bundle, input, limits);
    let Some(live) = plan.live_verdict().filter(|live| live.policy == bundle.digest()) else {
        return evaluated;
    };
    let mut verdict = match evaluated {
        // A rule that parses a text fails on its marker.
        Err(PolicyError::Refused(_)) => {
            let request = build_request(bundle, Task::Judge).for_builtin_rules();
            judge(program, bundle, &request, input, limits)?
        }
        evaluated => evaluated?,
    };
    live_text::adopt(&mut verdict, live, bundle);
    Ok(verdict)
}

/// Evaluates `bundle` in a worker process. `program` is the Countersign executable. `plan` holds
/// an unpacked `plan.json`, and is the only source of `input`.
///
/// # Errors
/// [`PolicyError`]: there is no verdict.
pub fn evaluate_bytes(
    program: &Path,
    bundle: &Bundle,
    plan: &[u8],
    limits: WorkerLimits,
) -> Result<Verdict, PolicyError> {
    judge(program, bundle, &build_request(bundle, Task::Judge), plan, limits)
}

fn judge(
    program: &Path,
    bundle: &Bundle,
    request: &Request,
    plan: &[u8],
    limits: WorkerLimits,
) -> Result<Verdict, PolicyError> {
    let digest = Digest::of(plan);
    match run_worker(program, request, (plan, digest), limits)? {
        WorkerResponse::Judged(judged) => Ok(Verdict {
            deny: judged.deny,
            warn: judged.warn,
            require_approval: judged.require_approval,
            rules: judged.rules,
            cost: judged.cost,
            ..Verdict::empty(digest, bundle.digest())
        }),
        WorkerResponse::Refused(problems) => Err(PolicyError::Refused(problems)),
        WorkerResponse::Tested(_) => Err(PolicyError::Mismatch),
    }
}

/// Runs a bundle's tests in a worker started from `program`.
///
/// # Errors
/// [`PolicyError`], including when there are no tests.
pub fn run_tests(
    program: &Path,
    bundle: &Bundle,
    limits: WorkerLimits,
) -> Result<TestReport, PolicyError> {
    let tests = run_test_request(program, bundle, &test_request(bundle), limits)?;
    if tests.is_empty() { Err(PolicyError::NoTests) } else { Ok(TestReport { tests }) }
}

/// The request to run a bundle's tests. The built-in tests run only if there is no other bundle,
/// because another bundle may override the thresholds that they assume.
pub(super) fn test_request(bundle: &Bundle) -> Request {
    let mut request = build_request(bundle, Task::Test);
    let only_builtin = bundle.files().iter().all(|file| file.bundle == builtin::NAME);
    for set in &mut request.sets {
        for module in &mut set.modules {
            module.run = only_builtin || !module.builtin;
        }
    }
    request
}

/// Runs the Rego tests of `request`, and the tests of the bundle's risk rules.
pub(super) fn run_test_request(
    program: &Path,
    bundle: &Bundle,
    request: &Request,
    limits: WorkerLimits,
) -> Result<Vec<TestResult>, PolicyError> {
    match run_worker(program, request, (&[], Digest::of(&[])), limits)? {
        WorkerResponse::Tested(mut tests) => {
            tests.extend(
                countersign_policy::risk_rules::run_tests(bundle).map_err(PolicyError::Refused)?,
            );
            Ok(tests)
        }
        WorkerResponse::Refused(problems) => Err(PolicyError::Refused(problems)),
        WorkerResponse::Judged(_) => Err(PolicyError::Mismatch),
    }
}

/// The response of a worker to one request about a plan, which comes with its digest.
fn run_worker(
    program: &Path,
    request: &Request,
    (plan, digest): (&[u8], Digest),
    limits: WorkerLimits,
) -> Result<WorkerResponse, PolicyError> {
    let plan_bytes = u64::try_from(plan.len()).unwrap_or(u64::MAX);
    let request = Request { plan_bytes, ..request.clone() };
    let head = serde_json::to_vec(&request).map_err(PolicyError::InvalidResponse)?;
    let question =
        Question { program: program.to_owned(), limits, request: Digest::of(&head), plan: digest };
    let parse = |bytes: &[u8]| serde_json::from_slice(bytes).map_err(PolicyError::InvalidResponse);
    if let Some(bytes) = recent_responses::recall(&question) {
        return parse(&bytes);
    }
    let bytes = spawn_worker(program, &head, plan, limits)?;
    let response = parse(&bytes)?;
    // The others may be due to a timeout, and so differ next time.
    if matches!(response, WorkerResponse::Judged(_)) {
        recent_responses::remember(question, bytes);
    }
    Ok(response)
}

/// Starts a worker, sends it a request and a plan, and returns what it prints.
fn spawn_worker(
    program: &Path,
    head: &[u8],
    plan: &[u8],
    limits: WorkerLimits,
) -> Result<Vec<u8>, PolicyError> {
    let length = u64::try_from(head.len()).unwrap_or(u64::MAX).to_be_bytes();
    let mut command = subprocess::command(program, &[]);
    let numbers = [limits.cpu_seconds, limits.memory_bytes].map(|number| number.to_string());
    command.arg(worker::COMMAND).args(numbers).current_dir("/");
    let timeout = Duration::from_secs(limits.wall_seconds);
    let bounds = Limits { timeout, max_output: MAX_RESPONSE_BYTES, interrupted: &|| false };
    let output = subprocess::run(&mut command, &[&length, head, plan], bounds);
    let output = output.map_err(|error| match error {
        RunError::Start(source) => PolicyError::Start { program: program.to_owned(), source },
        RunError::Pipe(error) => PolicyError::Pipe(error),
        RunError::TooLarge => PolicyError::TooLarge,
        RunError::Timeout { .. } | RunError::Interrupted => {
            PolicyError::Timeout { seconds: limits.wall_seconds }
        }
    })?;
    let said = output.stderr.rchunks(MAX_STDERR_BYTES).next().unwrap_or_default();
    check_exit_status(output.status, String::from_utf8_lossy(said).trim().to_owned(), limits)?;
    if output.stdout.is_empty() {
        return Err(PolicyError::EmptyResponse);
    }
    Ok(output.stdout)
}

fn check_exit_status(
    status: ExitStatus,
    said: String,
    limits: WorkerLimits,
) -> Result<(), PolicyError> {
    match (status.code(), status.signal()) {
        (Some(0), _) => Ok(()),
        (Some(code), _) => Err(PolicyError::Code { code, said }),
        (None, Some(signal)) if signal == Signal::XCPU.as_raw() => {
            Err(PolicyError::CpuLimit { seconds: limits.cpu_seconds })
        }
        (None, signal) => Err(PolicyError::Signal { signal: signal.unwrap_or_default(), said }),
    }
}

/// Converts a policy error, with the location and hint of each problem.
impl From<PolicyError> for WorkflowError {
    fn from(error: PolicyError) -> Self {
        let mut fault = Self::from_error(Code::Error, &error);
        for (at, problem) in error.problems().iter().enumerate() {
            // The message already includes the first problem.
            if at > 0 {
                fault = fault.because(problem.to_string());
            }
            fault = fault.hint(problem.hint.clone());
        }
        fault
    }
}

//! `sign-from`: lets a harmless change pass without a signature. This is the one place where the
//! analysis opens the gate, so everything that it does not fully understand needs people.

use std::cmp::Reverse;

use countersign_change::request::{FileObstacle, ObstacleCause};
use countersign_core::document::ids::{Label, Pointer};
use countersign_core::document::statement::{Approval, Decision};
use countersign_core::instant::Instant;
use countersign_core::trust::quorum::{CountedApproval, QuorumStatus};
use countersign_ledger::MAX_STORED_BYTES;
use countersign_manifest::document::basis::{Basis, PushRange};
use countersign_manifest::document::edited_file;
use countersign_manifest::document::effect::{
    Certainty, Change, Class, Effect, Flag, PreviewState,
};
use countersign_manifest::object::{display_id, is_builtin};
use countersign_plan::Plan;
use countersign_plan::built::records::{Record, application_of, subject_of};
use countersign_project::config::Config;
use countersign_project::trusted::Trusted;
use countersign_risk::objects::assessment::Assessment;
use thiserror::Error;

use crate::quorum::Demands;
use crate::request::own_effects::ensure_in_plain_files;
use crate::verify::Exception;

/// Every other flag needs signatures at any class. Most are about access, which the class does not measure.
const HARMLESS_FLAGS: [Flag; 4] = [Flag::Moves, Flag::Renamed, Flag::System, Flag::UnpinnedImage];
/// Stands in the ledger where the name of an approver would.
const NOBODY: &str = "unsigned";

/// Why a plan needs signatures in spite of `sign-from`. Names in it are untrusted text.
#[derive(Debug, Error)]
pub enum NeedsSignature {
    /// Its environment lacks the setting.
    #[error("environment {0} has no `sign-from`")]
    NoSetting(Label),
    /// It is about rules, a root module, a stack, a command, or files that could not be rendered.
    #[error("only rendered or plain Kubernetes objects can pass unsigned")]
    OtherTarget,
    /// The ledger could not keep it.
    #[error("the plan is too large for the ledger")]
    TooLarge,
    /// A policy denies it, or asks for approvers.
    #[error("a policy asks for people")]
    Policy,
    /// A change reaches `sign-from`.
    #[error("{0} has the class {1}")]
    Class(String, Class),
    /// A change has a flag that is not harmless.
    #[error("{0} has the flag {1}")]
    Flag(String, Flag),
    /// An immutable field changes.
    #[error("{0} cannot be changed in place")]
    Replaced(String),
    /// The class cannot tell who still needs a permission.
    #[error("{0} takes a permission away")]
    TakesPermission(String),
    /// Their former manager may set them back.
    #[error("{0} takes fields over from another tool")]
    TakesFields(String),
    /// The selector changes at once, and the pods that it selects may start much later.
    #[error("{0} gets another selector, and may have no ready pod for a while")]
    Selector(String),
    /// A chart or a substitution asks the cluster, which a build cannot do.
    #[error(
        "{0} is part of the change, and the check cannot rule out that its objects depend on the cluster (through `lookup`, `.Capabilities`, the state of the release or a variable)"
    )]
    DependsOnCluster(String),
    /// Nobody can tell what the new values of a secret do.
    #[error(
        "{0} is part of the change, and secrets are always signed, since the check sees no values"
    )]
    Secret(String),
    /// An alarm was dropped on a sign, and not on proof.
    #[error("the manifests cannot prove that the change of {0} is harmless ({1})")]
    Unconfirmed(String, String),
    /// Its controller acts with its own permissions.
    #[error("{0} is new, and no rule confirms that what its controller will do is harmless")]
    NewCustomResource(String),
    /// No rule knows what a change does.
    #[error("the effect of {0} is not fully known")]
    Unknown(String),
    /// A file that is no manifest may use or change a changed object.
    #[error(
        "{0} may refer to a changed object, and cannot be read as a manifest (`exclude` it from the target if it is none)"
    )]
    Unread(String),
    /// The cause is one edited file.
    #[error("{0}")]
    File(FileObstacle),
    /// Its hooks are code.
    #[error("an upgrade of a Helm release runs hooks, and always needs people")]
    Release,
    /// The deployer may not read the new file.
    #[error("{0} moves to another file")]
    Moved(String),
    /// Trying each file by itself would take too long.
    #[error("more than {0} files are edited")]
    TooManyFiles(usize),
}

impl NeedsSignature {
    /// Whether it says only that something is not known.
    pub fn is_doubt(&self) -> bool {
        matches!(
            self,
            Self::DependsOnCluster(_)
                | Self::NewCustomResource(_)
                | Self::Unconfirmed(..)
                | Self::Unknown(_)
                | Self::Unread(_)
        )
    }

    pub(crate) fn of_file(path: &str, cause: ObstacleCause) -> Self {
        Self::File(FileObstacle { path: path.to_owned(), cause })
    }
}

fn ensure_below(plan: &Plan, sign_from: Class, config: &Config) -> Result<(), NeedsSignature> {
    let proposal = &plan.document().proposal;
    let effect = &plan.document().effect;
    let has_objects = config.target(&proposal.environment, &proposal.target).is_ok_and(|target| {
        (target.as_directory().is_some() || target.as_cluster().is_some())
            && target.render_command().is_none()
    });
    if !has_objects || effect.target.source_scope().is_some() || !proposal.tracking.is_empty() {
        return Err(NeedsSignature::OtherTarget);
    }
    if plan.bytes().len() > MAX_STORED_BYTES {
        return Err(NeedsSignature::TooLarge);
    }
    // A comment can be code, and an object that only moves may end in a file that is not deployed.
    if effect.changes.iter().all(|change| Record::of(&change.id) == Some(Record::RemoteSources)) {
        return Err(NeedsSignature::Unknown("an edit that changes no object".to_owned()));
    }
    // The refusal names the worst change, a known danger before a doubt, and an object before a file.
    let mut changes = Vec::from_iter(effect.changes.iter().zip(plan.assessments()));
    changes.sort_by_key(|(change, _)| (Reverse(change.class), edited_file::is_plain(&change.id)));
    for (change, assessment) in &changes {
        ensure_no_known_danger(name_of(change, effect), change, assessment, sign_from)?;
    }
    if let Some(file) = effect.unread.first() {
        return Err(NeedsSignature::Unread(file.path.clone()));
    }
    changes.iter().try_for_each(|(change, assessment)| {
        ensure_understood(name_of(change, effect), change, assessment)
    })
}

fn name_of(change: &Change, effect: &Effect) -> String {
    match Record::of(&change.id) {
        Some(Record::BuildInputs | Record::UnknownEffect) => application_of(&change.id)
            .map_or("a part of the build".to_owned(), |id| display_id(&id)),
        Some(_) | None => display_id(&subject_of(change, effect)),
    }
}

/// What in a plan keeps it from passing under the `sign-from` of its environment. Untrusted text.
/// `None` proves nothing: the check also looks at the policies, and builds without each edited file.
pub fn obstacle_to_sign_from(plan: &Plan, config: &Config) -> Option<NeedsSignature> {
    let proposal = &plan.document().proposal;
    let sign_from = config.sign_from(&proposal.environment)?;
    let Ok(target) = config.target(&proposal.environment, &proposal.target) else {
        return Some(NeedsSignature::OtherTarget);
    };
    if target.is_release() {
        return Some(NeedsSignature::Release);
    }
    if let Err(obstacle) = ensure_below(plan, sign_from, config) {
        return Some(obstacle);
    }
    if target.render_settings().is_some() {
        return None;
    }
    ensure_in_plain_files(plan.document().effect.files()).err()
}

fn ensure_no_known_danger(
    name: String,
    change: &Change,
    assessment: &Assessment,
    sign_from: Class,
) -> Result<(), NeedsSignature> {
    if change.class >= sign_from {
        return Err(NeedsSignature::Class(name, change.class));
    }
    if matches!(change.id.kind.as_str(), "Secret" | "SealedSecret") {
        return Err(NeedsSignature::Secret(name));
    }
    if let Some(flag) = change.flags.iter().find(|flag| !HARMLESS_FLAGS.contains(flag)) {
        return Err(NeedsSignature::Flag(name, *flag));
    }
    if assessment.takes_permissions() {
        return Err(NeedsSignature::TakesPermission(name));
    }
    if !change.force.is_empty() {
        return Err(NeedsSignature::TakesFields(name));
    }
    if changes_service_selector(change) {
        return Err(NeedsSignature::Selector(name));
    }
    Ok(())
}

fn changes_service_selector(change: &Change) -> bool {
    let Change { id, before, after, .. } = change;
    let is_update = !before.is_null() && !after.is_null();
    id.kind == "Service"
        && is_update
        && before.pointer("/spec/selector") != after.pointer("/spec/selector")
}

fn ensure_understood(
    name: String,
    change: &Change,
    assessment: &Assessment,
) -> Result<(), NeedsSignature> {
    let is_object =
        edited_file::path_of(&change.id).is_none() && !edited_file::is_unknown_effect(&change.id);
    let is_previewed = matches!(change.preview.state, PreviewState::Server | PreviewState::Local)
        && change.unknown.is_empty();
    let is_examined = !assessment.is_in_doubt()
        && !assessment.is_guess()
        && !assessment.may_restart_unread_pods();
    if is_object && is_previewed && is_examined {
        return Ok(());
    }
    if Record::of(&change.id) == Some(Record::BuildInputs) {
        return Err(NeedsSignature::DependsOnCluster(name));
    }
    // The fields of a file's record are ours.
    if !is_object {
        return Err(NeedsSignature::Unknown(name));
    }
    if is_previewed && assessment.is_unconfirmed() {
        let known = assessment.reasons.iter().filter(|why| why.certainty != Certainty::Unknown);
        let mut sentences = known.chain(&assessment.reasons).map(|reason| reason.says.to_string());
        let says = sentences.find(|says| !says.is_empty());
        return Err(NeedsSignature::Unconfirmed(name, says.unwrap_or("see its fields".to_owned())));
    }
    if is_previewed && change.before.is_null() && !is_builtin(&change.id.group) {
        return Err(NeedsSignature::NewCustomResource(name));
    }
    let mut doubts = assessment.reasons.iter().filter(|why| why.certainty == Certainty::Unknown);
    Err(NeedsSignature::Unknown(match doubts.find_map(|why| field_name(&why.path)) {
        Some(field) => format!("the field {field} of {name}"),
        None if assessment.may_restart_unread_pods() => {
            format!("{name}, whose template a Rollout may use,")
        }
        None if is_previewed && assessment.is_guess() => {
            format!("{name}, whose change no risk rule covers,")
        }
        None => name,
    }))
}

/// The last names of a path. The last alone may be a mere key, such as that of a label.
fn field_name(path: &Pointer) -> Option<String> {
    let names = Vec::from_iter(path.segments().filter(|name| name.parse::<usize>().is_err()));
    // A `spec` inside a template would read as that of the object.
    let is_in_spec = names.iter().nth_back(1).is_some_and(|name| name == "spec");
    names.rchunks(if is_in_spec { 3 } else { 2 }).next().map(|last| last.join("."))
}

/// What takes the place of the quorum, if the plan of a merge needs none.
pub(super) fn find(
    plan: &Plan,
    merge: &PushRange,
    demands: &Demands<'_>,
    trusted: &Trusted,
    now: Instant,
) -> Result<Exception, NeedsSignature> {
    let proposal = &plan.document().proposal;
    let setting = trusted.config.sign_from(&proposal.environment);
    let (Some(sign_from), Ok(nobody)) = (setting, NOBODY.parse::<Label>()) else {
        return Err(NeedsSignature::NoSetting(proposal.environment.clone()));
    };
    ensure_below(plan, sign_from, &trusted.config)?;
    if !demands.raised.is_empty() || !demands.denials.is_empty() {
        return Err(NeedsSignature::Policy);
    }
    let approval = approval_of_merge(plan, merge, nobody.clone(), trusted, now);
    let counted = vec![CountedApproval {
        principal: nobody.clone(),
        role: nobody,
        approval: approval.approval_id.clone(),
        self_approved: false,
    }];
    let quorum = QuorumStatus { counted, ..QuorumStatus::default() };
    Ok(Exception { basis: Basis::Unsigned(merge.clone()), approval, quorum })
}

/// What the ledger spends for a plan that nobody has signed, so that it is applied once.
pub(super) fn approval_of_merge(
    plan: &Plan,
    merge: &PushRange,
    principal: Label,
    trusted: &Trusted,
    now: Instant,
) -> Approval {
    let proposal = &plan.document().proposal;
    Approval {
        decision: Decision::Approve,
        approval_id: merge.approval_id(&proposal.environment, &proposal.target),
        principal,
        approved_at: now,
        expires_at: now.plus_seconds(i64::from(trusted.root.approval_max_hours()) * 3_600),
        policy_digest: trusted.bundle.digest(),
        trust_version: trusted.root.version().to_string(),
        renderer: String::new(),
        reason: String::new(),
        withdraws: Vec::new(),
        project_id: None,
        accepts: Vec::new(),
    }
}

//! `countersign ci setup`, and `ci store-program`, which shares its way to push a program.

mod approvers;
mod comment_only;
mod enrol;
mod gitlab;
mod neighbours;
mod program;
mod remote;
mod report;
mod settings;
mod steps;
mod tool_versions;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{Args, Parser as _};
use countersign_change::request::{RecordedMerges, WorkTree, config_at};
use countersign_commands::session::checkout;
use countersign_commands::state_error;
use countersign_core::document::class::Class;
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::{Digest, Label};
use countersign_core::trust::fingerprint::Fingerprint;
use countersign_project::config::Ledger;
use countersign_project::custody::masking;
use countersign_project::files::{self, Mode};
use countersign_project::trusted::Trusted;
use countersign_project::workflow_error::WorkflowError;
use countersign_review::Untrusted;
use countersign_terminal::session::Session;

pub use self::program::store_program;

use self::gitlab::{OurJobs, Placement};
use self::program::{Choice, Upload};
use self::remote::Remote;
use crate::GIT_TIMEOUT;
use crate::init::{self, InitArgs};
use crate::pipeline::{self, Forge, Needs, Pipeline, Secrets, read_text as read};

/// Write the workflows for this project, create the pipeline's keys and a shared ledger, and print
/// the commands that set the secrets and protect the branches
///
/// Runs `init` first if there is no project. Pushes the ledger and a copy of this binary to the
/// repository, and on a terminal asks first. Run it again after adding a target, or to upgrade.
///
/// Example: countersign ci setup github --approver alice-smith,bob-jones,carol-wu
#[derive(Debug, Args)]
pub struct SetupArgs {
    /// Where the repository is hosted; `forgejo` is the same as `gitea`
    #[arg(value_name = "HOST")]
    forge: Forge,
    /// Write only a workflow that comments the review on each pull request; it needs no project,
    /// key, secret or ledger
    #[arg(long, conflicts_with_all = ["drift", "bots", "owner", "approvers", "sign_from"])]
    comment_only: bool,
    /// The logins of those who approve, yours too, each as LOGIN or NAME=LOGIN; new people are
    /// added with the keys that the Git host has for them
    #[arg(long = "approver", value_name = "LOGIN", value_delimiter = ',')]
    approvers: Vec<approvers::Approver>,
    /// Confirm a new approver's key without being asked (repeatable)
    #[arg(
        long = "fingerprint",
        value_name = "SHA256",
        value_delimiter = ',',
        requires = "approvers"
    )]
    fingerprints: Vec<Fingerprint>,
    /// Ask for signatures only from this class of change on, such as `outage`, in every environment;
    /// the Git host's review is enough below it
    #[arg(long, value_name = "CLASS", value_parser = settings::parse_class)]
    sign_from: Option<Class>,
    /// Add a daily job that fails if a target has drifted
    #[arg(long)]
    drift: bool,
    /// The login of a bot that opens pull requests, such as Renovate's (repeatable)
    #[arg(long = "bot", value_name = "LOGIN")]
    bots: Vec<String>,
    /// The person responsible for the pipeline's keys; by default you
    #[arg(long, value_name = "PERSON")]
    owner: Option<Label>,
    /// The build of Countersign that runners get; by default this one
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Let runners download this version from a page of releases instead
    #[arg(long, value_name = "URL", conflicts_with = "program")]
    releases: Option<String>,
    /// Let runners build Countersign from its Git repository instead, as from a Mac without a release.
    /// The commit is pinned; by default that of this version's tag, or else the newest
    #[arg(long, value_name = "URL[#REVISION]", conflicts_with_all = ["program", "releases"])]
    source: Option<String>,
    /// The SHA-256 of the release's archive, or of the build that the job `program` has stored
    #[arg(long, value_name = "HEX", conflicts_with = "program")]
    sha256: Option<Digest>,
}

/// The text of each file to write, by its path from the top of the repository.
type Files = BTreeMap<String, String>;

/// Runs `ci setup`.
pub fn run(args: &SetupArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    if args.comment_only {
        return comment_only::run(args, session);
    }
    let remote = Remote::ask(session)?;
    // Before `init`, so that a refusal leaves nothing behind.
    let placement = match args.forge {
        Forge::Gitlab => gitlab::place(&remote.top, &remote.branch, OurJobs::CheckAndApply)?,
        Forge::Github | Forge::Gitea => Placement::default(),
    };
    let earlier = pipeline::find_installed(&remote.top).filter(|(forge, ..)| *forge == args.forge);
    let is_new = pipeline::find_installed(&remote.top).is_none();
    let earlier_script = earlier.as_ref().map(|(.., script)| script.as_str());
    let Choice { program, upload } =
        program::choose(args, &remote.repository, earlier_script, session)?;
    let mut pushes = Vec::from_iter(upload.as_ref().map(Upload::describe));
    if !session.trusted(false).is_ok_and(|own| !matches!(own.config.ledger, Ledger::Local(_))) {
        pushes.push("a branch for the ledger".to_owned());
    }
    if is_new && !session.trusted(false).is_ok_and(|own| own.config.keeps_records_in_refs()) {
        pushes.push("a branch for the records of merges".to_owned());
    }
    program::confirm_pushes(&pushes, &remote.repository, session)?;
    if session.project().is_err() {
        if session.json() {
            return Err(WorkflowError::new(Code::Error, "there is no project here")
                .hint("run `countersign init` first"));
        }
        let mut defaults = InitArgs::parse_from(["init"]);
        defaults.is_first_step = true;
        init::run(&defaults, session)?;
        session.print("\n");
    }
    let tree = checkout::open(GIT_TIMEOUT, &session.workflow())?;
    let (project, top) = (session.project()?, tree.top());
    let before = Trusted::load(&project)?;
    settings::ensure_supported(args.forge, &before.config.pipeline)?;
    steps::ensure_guarded(args.forge, &tree, &before.config)?;
    let url = Some(remote.url.clone()).filter(|url| !url.is_empty());
    let team = approvers::enrol(args, url, &before, session)?;
    let mut toml = read(&project.join("countersign.toml")).unwrap_or_default();
    if is_new {
        toml = settings::with_records_in_refs(toml);
    }
    if let Some(class) = args.sign_from {
        toml = settings::with_sign_from(toml, class)?;
    }
    let (toml, config) = settings::for_pipeline(&toml, &remote.branch, &args.bots, &team.logins)?;
    let needs = Needs::of(&config);
    for name in needs
        .ledger_branches
        .iter()
        .map(String::as_str)
        .chain([remote.branch.as_str(), tree.prefix()])
    {
        ensure_plain(name, "")?;
    }

    let folder = args.forge.folder(|path| top.join(path).is_dir());
    let pins = pipeline::versions::find_pins(top, tree.prefix(), &config);
    let (versions, mut notes) = tool_versions::choose(&needs, &pins, earlier_script, session);
    let mut pipeline = Pipeline {
        forge: args.forge,
        folder,
        branch: remote.branch.clone(),
        prefix: tree.prefix().to_owned(),
        versions,
        needs,
        program,
        has_drift_job: true,
        stage: placement.stage.clone(),
        is_alone: placement.is_alone,
    };
    // A job that was asked for earlier stays.
    let had_drift_job = pipeline.files().iter().any(|(path, text)| {
        let has_job = |text: &str| text.contains(" drift --trusted");
        has_job(text) && read(&top.join(path)).is_some_and(|old| has_job(&old))
    });
    pipeline.has_drift_job = args.drift || had_drift_job;
    let mut written = pipeline.files();
    written.keys().try_for_each(|path| ensure_replaceable(&tree, path))?;
    notes.extend(placement.apply(&mut written));
    notes.extend(neighbours::adapt(args.forge, top, &config, &mut written));

    let state = session.ensure_state(Code::Error)?;
    let root = enrol::machines(team.root, &before, args.owner.as_ref(), &state, session)?;
    let root = enrol::revoke_spent(root, &before, session)?;
    let merged = remote.tip.as_ref().map(|tip| config_at(&tree, tip)).transpose()?.flatten();
    let needs_approval = remote.is_gated(&tree, merged.as_ref(), &before, session)?;
    let ledger = settings::ensure_ledgers(&config, merged.as_ref(), session)?;
    if config.keeps_records_in_refs() {
        RecordedMerges::create_branch(&tree)?;
    }
    if let Some(upload) = upload {
        upload.push(tree.repository(), session)?;
    }
    written.insert(format!("{}countersign.toml", tree.prefix()), toml);
    written.insert(
        format!("{}trust.json", tree.prefix()),
        String::from_utf8_lossy(root.to_bytes()).into_owned(),
    );
    written.retain(|path, text| read(&top.join(path)).as_ref() != Some(text));
    written.iter().try_for_each(|(path, text)| write(top, path, text))?;
    for path in pipeline.obsolete_files() {
        if read(&top.join(&path)).is_some_and(|text| pipeline::is_generated(&text)) {
            let (above, name) = path.rsplit_once('/').unwrap_or(("", &path));
            files::open_folder(&top.join(above))?.remove(name)?;
            notes.push(format!("Removed {path}, which these settings do not need."));
        }
    }

    let without_login = pipeline::people_without_login(&root, &config);
    let keys =
        state.ensure_keys_folder(&config.name).map_err(|error| state_error(Code::Error, &error))?;
    let script = pipeline.protection_script(&Secrets {
        top,
        program_folder: session.program.parent().unwrap_or(top),
        keys: keys.path(),
        masking_key: &state.folder().path().join(masking::FILE),
        remote: &remote.name,
        url: &remote.url,
        asks_code_owners: neighbours::may_ask_code_owners(top),
        logins: &pipeline::logins(&root, &config),
    });
    keys.replace("protect.sh", script.as_bytes(), Mode::Private)?;
    notes.extend(pipeline.needs.notes.iter().map(|what| format!("Give the jobs {what} yourself.")));
    notes.extend(report::patterns_note(&pipeline.needs));
    notes.extend(report::logins_note(args.forge, &without_login, &root));
    let script_path = keys.path().join("protect.sh");
    report::Report {
        pipeline,
        written,
        remote: remote.name,
        ledger,
        script_path,
        needs_approval,
        is_planned_by_check: merged.is_some_and(|config| config.keeps_records_in_refs()),
        notes,
    }
    .print(session);
    Ok(Code::Ok)
}

/// Refuses a name that would need quoting in a workflow. `more` are further allowed characters.
fn ensure_plain(name: &str, more: &str) -> Result<(), WorkflowError> {
    match !name.starts_with('-')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c) || more.contains(c))
    {
        true => Ok(()),
        false => Err(WorkflowError::new(
            Code::Error,
            format!("{} cannot be used in a workflow", Untrusted::value(name)),
        )
        .hint("use only letters, digits and `._-/` in it")),
    }
}

/// Refuses to overwrite somebody's file that Git could not bring back.
fn ensure_replaceable(tree: &WorkTree, path: &str) -> Result<(), WorkflowError> {
    let Some(text) = read(&tree.top().join(path)).filter(|text| !pipeline::is_generated(text))
    else {
        return Ok(());
    };
    let head = tree.repository().head().ok().flatten();
    match head.and_then(|head| tree.repository().file(&head, path, 1 << 20).ok()?)
        == Some(text.into_bytes())
    {
        true => Ok(()),
        false => Err(WorkflowError::new(
            Code::Error,
            format!("{path} would be replaced, and is not committed"),
        )
        .hint("commit or remove it")),
    }
}

fn write(top: &Path, path: &str, text: &str) -> Result<(), WorkflowError> {
    let (above, name) = path.rsplit_once('/').unwrap_or(("", path));
    Ok(files::open_folder(top)?.ensure_folder(above)?.replace(name, text.as_bytes(), Mode::Open)?)
}

//! The files of a pipeline, for each forge.

use std::collections::BTreeMap;
use std::path::Path;

use clap::ValueEnum as _;
use countersign_core::collect::CollectMap as _;
use countersign_project::config::PipelineSettings;
use countersign_project::git::{ObjectId, Repository};

use super::needs::Needs;
use super::sign_in::SignIn;
use super::template::{Values, template};
use super::{Forge, Job, Program, runners};

/// Version 5.0.0, by its commit.
const CHECKOUT: &str = "actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0";
const APP_TOKEN: &str =
    "actions/create-github-app-token@67018539274d69449ef7c02e8e71183d1719ab42 # v2.1.4";
/// The commit of `actions/cache`, as it follows the name of one of its actions.
const CACHE_VERSION: &str = "@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0";
const DOWNLOADS_CACHE: &str =
    "path: ${{ runner.temp }}/downloads\nkey: countersign-downloads-${{ github.sha }}";
const HEADER: &str = "Written by `countersign ci setup ";
/// The status that Gitea gives the required check.
pub(crate) const GITEA_CHECK: &str = "countersign / request (pull_request)";
/// On GitHub and Gitea, the branch that marks the last merge which the applier has tried.
pub(crate) const MERGED_BRANCH: &str = "countersign-merged";
/// The same on GitLab, where the push of a branch would start the team's own jobs.
const MERGED_REF: &str = "refs/countersign-merged/last";
/// On GitHub, the environment of the jobs that only read. It gives them other secrets than the
/// applier's, and another subject in their OIDC tokens.
pub(crate) const READ_ENVIRONMENT: &str = "countersign-read";
/// The jobs on GitLab, which `.gitlab-ci.yml` includes.
pub(crate) const GITLAB_FILE: &str = ".gitlab/countersign.yml";

/// A project's pipeline. Names and paths in it need no quoting in a shell, in YAML or in JSON.
pub(crate) struct Pipeline {
    pub(crate) forge: Forge,
    /// Such as `.github`.
    pub(crate) folder: &'static str,
    /// The protected branch.
    pub(crate) branch: String,
    /// The project's folder in the repository; empty at its top.
    pub(crate) prefix: String,
    pub(crate) needs: Needs,
    pub(crate) program: Program,
    /// The version of each tool.
    pub(crate) versions: BTreeMap<&'static str, String>,
    pub(crate) has_drift_job: bool,
    /// On GitLab, the stage of our jobs.
    pub(crate) stage: String,
    /// On GitLab, whether the pipeline has no other jobs.
    pub(crate) is_alone: bool,
}

/// Whether `ci setup` wrote this text.
pub(crate) fn is_generated(text: &str) -> bool {
    text.contains(HEADER)
}

/// The script that installs the programs, from the top of the repository.
pub(crate) fn install_path(folder: &str) -> String {
    format!("{folder}/countersign/install")
}

/// The file with the job that examines pull requests, from the top of the repository.
pub(crate) fn check_path(forge: Forge, folder: &str) -> String {
    match forge {
        Forge::Gitlab => GITLAB_FILE.to_owned(),
        Forge::Github | Forge::Gitea => format!("{folder}/workflows/countersign.yml"),
    }
}

/// The forge, folder and install script of the pipeline that `ci setup` wrote into a checkout.
pub(crate) fn find_installed(top: &Path) -> Option<(Forge, &'static str, String)> {
    find_pipeline(|path| super::read_text(&top.join(path)))
}

/// The forge of the pipeline in a commit.
pub(crate) fn find_committed(repository: &Repository, commit: &ObjectId) -> Option<Forge> {
    let found =
        find_pipeline(|path| String::from_utf8(repository.file(commit, path, 1 << 20).ok()??).ok());
    found.map(|(forge, ..)| forge)
}

fn find_pipeline(read: impl Fn(&str) -> Option<String>) -> Option<(Forge, &'static str, String)> {
    [".github", ".gitlab", ".gitea", ".forgejo"].into_iter().find_map(|folder| {
        let text = read(&install_path(folder))?;
        let name = text.split_once(HEADER)?.1.split('`').next()?;
        Some((Forge::from_str(name, false).ok()?, folder, text))
    })
}

/// What `ci merged` has to know of the pipeline that `ci setup` wrote.
pub struct Applier {
    /// The path of the install script. A commit without it is older than the pipeline.
    pub install_path: String,
    /// The full name of the ref that marks the last merge which was tried. `None` where merges are
    /// applied from a published repository, which takes no orders from the first one.
    pub mark: Option<String>,
}

/// Looks at the checkout whose top folder is `top`, and whose project has these settings.
pub fn find_applier(top: &Path, settings: &PipelineSettings) -> Option<Applier> {
    let (forge, folder, _) = find_installed(top)?;
    let is_published = settings.apply_in.is_some() && forge != Forge::Gitea;
    Some(Applier {
        install_path: install_path(folder),
        mark: (!is_published).then(|| mark_ref(forge)),
    })
}

fn mark_ref(forge: Forge) -> String {
    match forge {
        Forge::Gitlab => MERGED_REF.to_owned(),
        Forge::Github | Forge::Gitea => format!("refs/heads/{MERGED_BRANCH}"),
    }
}

/// The value of a variable in an install script, or in a workflow that has the script in it.
pub(super) fn script_variable<'s>(script: &'s str, name: &str) -> Option<&'s str> {
    script.lines().find_map(|line| line.trim_start().strip_prefix(name)?.strip_prefix('='))
}

/// A version or a digest in an install script, such as `helm_version`.
pub(crate) fn pinned<'s>(script: &'s str, name: &str) -> Option<&'s str> {
    let value = script_variable(script, name)?;
    value.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c)).then_some(value)
}

impl Pipeline {
    /// The text of each file, by its path from the top of the repository.
    pub(crate) fn files(&self) -> BTreeMap<String, String> {
        let (folder, values) = (self.folder, self.values());
        let workflow = |name: &str| format!("{folder}/workflows/countersign{name}.yml");
        let trusted = |name: &str| match self.forge {
            Forge::Gitea => format!("{folder}/countersign/applier/{name}.yml"),
            Forge::Github | Forge::Gitlab => workflow(&format!("-{name}")),
        };
        let mut all = match self.forge {
            Forge::Gitlab => vec![(GITLAB_FILE.to_owned(), template!("gitlab/countersign.yml"))],
            Forge::Github => vec![
                (workflow(""), template!("github/request.yml")),
                (trusted("merged"), template!("github/merged.yml")),
            ],
            Forge::Gitea => vec![
                (workflow(""), template!("gitea/request.yml")),
                (trusted("watch"), template!("gitea/watch.yml")),
                (trusted("merged"), template!("gitea/merged.yml")),
            ],
        };
        if self.forge != Forge::Gitlab {
            all.push((workflow("-expire"), template!("expire.yml")));
            if self.program.is_built_by_jobs() {
                all.push((trusted("program"), template!("program.yml")));
            }
            all.extend(self.has_drift_job.then(|| (trusted("drift"), template!("drift.yml"))));
            all.extend(
                self.needs
                    .has_modules_job()
                    .then(|| (trusted("modules"), template!("modules.yml"))),
            );
        }
        all.push((install_path(folder), template!("install.sh")));
        all.into_iter().map(|(path, template)| (path, values.render(template))).collect_map()
    }

    /// The files that other settings would give it, and these do not.
    pub(crate) fn obsolete_files(&self) -> Vec<String> {
        let folder = self.folder;
        let optional = [
            "workflows/countersign-modules.yml",
            "workflows/countersign-program.yml",
            "countersign/applier/modules.yml",
            "countersign/applier/program.yml",
        ];
        let written = self.files();
        let paths = optional.into_iter().map(|path| format!("{folder}/{path}"));
        paths.filter(|path| !written.contains_key(path)).collect()
    }

    /// The path and text of a workflow that only shows reviews. It stands where [`Self::files`] has
    /// the required check, and has the install script in it.
    pub(crate) fn comment_workflow(&self) -> (String, String) {
        let mut values = self.values();
        values.include("INSTALL_SCRIPT", template!("install.sh"));
        let template = match self.forge {
            Forge::Gitlab => template!("gitlab/comment.yml"),
            Forge::Github | Forge::Gitea => template!("comment.yml"),
        };
        (check_path(self.forge, self.folder), values.render(template))
    }

    pub(super) fn values(&self) -> Values {
        let Self { forge, folder, branch, prefix, needs, stage, .. } = self;
        let mut values = Values::default();
        values.flags.insert(forge.name());
        values.flags.extend(self.has_drift_job.then_some("drift"));
        if needs.has_modules || needs.has_commands {
            values.flags.extend(["sandbox", "installs"]);
        }
        values.flags.extend(needs.has_modules_job().then_some("modules"));
        values.flags.extend(needs.has_follow_up_job().then_some("follow-up"));
        if needs.has_records_in_refs {
            values.flags.insert("refs");
        }
        if needs.requires_review {
            values.flags.insert("review");
        }
        values.flags.extend(self.is_alone.then_some("alone"));
        values.set(
            "HEADER",
            format!("{HEADER}{}`, which replaces this file when it runs again.", forge.name()),
        );
        values.set("BRANCH", branch);
        values.set("FOLDER", *folder);
        values.set("FORGE", forge.name());
        values.set("CHECKOUT", CHECKOUT);
        values.set("APP_TOKEN", APP_TOKEN);
        values.set("MERGED", MERGED_BRANCH);
        values.set("RETRY_REFS", super::RETRY_REFS);
        values.set("MARK", mark_ref(*forge));
        values.set("MARK_SUBJECT", super::mark_subject("$tip"));
        values.set("READ_ENVIRONMENT", READ_ENVIRONMENT);
        values.set("STAGE", serde_json::json!(stage).to_string());
        values.set("INSTALL", install_path(folder));
        values.set(
            "TRUSTED_INSTALL",
            match forge {
                Forge::Gitea => "\"$RUNNER_TEMP/applier/install\"".to_owned(),
                Forge::Github | Forge::Gitlab => install_path(folder),
            },
        );
        values.set(
            "COUNTERSIGN",
            match prefix.trim_end_matches('/') {
                "" => "countersign".to_owned(),
                project => format!("countersign -C {project}"),
            },
        );
        self.set_programs(&mut values);
        self.set_jobs(&mut values);
        values.flags.extend(needs.downloads_charts.then_some("charts"));
        if values.flags.contains("charts") || values.flags.contains("source") {
            values.flags.insert("caches");
        }
        values.set("CACHE_VERSION", CACHE_VERSION);
        values.set("DOWNLOADS_CACHE", DOWNLOADS_CACHE);
        values.include("CACHES", template!("gitlab/caches.yml"));
        values.include("USE_DOWNLOADS", template!("gitlab/use-downloads.yml"));
        values.include("RESTORE_DOWNLOADS", template!("github/restore-downloads.yml"));
        values.include("SAVE_DOWNLOADS", template!("github/save-downloads.yml"));
        values.include("PLAN_MODULES", template!("plan-modules.sh"));
        values.include("CACHE_PROGRAM", template!("cache-program.yml"));
        values.include("STORE_PROGRAM", template!("store-program.sh"));
        values.include("CHECK_OUT_OWN", template!("gitea/check-out-own.yml"));
        // The key that only reads comes last, so that it stays in CONNECT.
        for (name, key) in [
            ("CHECK_OUT_AS_APPLIER", "COUNTERSIGN_LEDGER_KEY"),
            ("CHECK_OUT_PROJECT", "COUNTERSIGN_READ_KEY"),
        ] {
            values.set("DEPLOY_KEY", key);
            values.include("CONNECT", template!("gitea/connect.yml"));
            values.include(name, template!("gitea/check-out-project.yml"));
        }
        values
    }

    /// Sets what `[pipeline]` and the credentials give each kind of job.
    fn set_jobs(&self, values: &mut Values) {
        let settings = &self.needs.settings;
        if let Some(repository) = &settings.apply_in
            && self.forge != Forge::Gitea
        {
            values.flags.insert("published");
            values.set("PUBLISHED", repository);
        }
        values.set("RUNNER", runners::runner_keys(self.forge, settings, &self.program));
        values.flags.extend(settings.image.as_ref().map(|_| "container"));
        values.include("TRUST_CHECKOUT", template!("github/trust-checkout.yml"));
        values.include("CHECK_OUT", template!("github/check-out.yml"));
        for (job, [steps, secrets, exports, tokens]) in [
            (
                Job::Request,
                ["REQUEST_STEPS", "REQUEST_SECRETS", "REQUEST_EXPORTS", "REQUEST_TOKENS"],
            ),
            (Job::Read, ["READ_STEPS", "READ_SECRETS", "READ_EXPORTS", "READ_TOKENS"]),
            (Job::Apply, ["APPLY_STEPS", "APPLY_SECRETS", "APPLY_EXPORTS", "APPLY_TOKENS"]),
        ] {
            let sign_in = SignIn::of(self.forge, &self.needs, job);
            values.set(steps, runners::own_steps(self.forge, settings, job));
            values.set(secrets, sign_in.variables);
            values.set(exports, sign_in.commands);
            values.set(tokens, sign_in.tokens);
        }
    }

    fn set_programs(&self, values: &mut Values) {
        let tools = &self.needs.tools;
        values
            .flags
            .extend(tools.iter().flat_map(|tool| [tool.name, "tools", "downloads", "installs"]));
        let words = |all: bool| -> String {
            tools
                .iter()
                .filter(|tool| all || tool.builds)
                .map(|tool| format!(" {}", tool.name))
                .collect()
        };
        values.set("ALL_TOOLS", words(true));
        let checks_modules = self.needs.checks_modules();
        let sandbox = if checks_modules || self.needs.has_commands { " bwrap" } else { "" };
        values.set("BUILD_TOOLS", words(checks_modules) + sandbox);
        let own = format!("countersign_version={}\n", env!("CARGO_PKG_VERSION"));
        let others =
            self.versions.iter().map(|(name, version)| format!("{name}_version={version}\n"));
        values.set("VERSIONS", own + &others.collect::<String>());
        self.program.set_values(values);
    }
}

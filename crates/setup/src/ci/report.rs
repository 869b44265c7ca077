//! Tells what `ci setup` did and what comes next.

use std::path::PathBuf;

use countersign_core::document::ids::Label;
use countersign_core::trust::root::TrustRoot;
use countersign_review::sanitize::sanitize_prose;
use countersign_review::shell_quote;
use countersign_terminal::session::Session;
use serde_json::json;

use super::{Files, approvers};
use crate::pipeline::{
    Credential, Forge, GITLAB_READ_AUDIENCE, Job, Needs, Pipeline, READ_ENVIRONMENT, chart_secret,
    has_roles,
};

pub(super) struct Report {
    pub(super) pipeline: Pipeline,
    pub(super) written: Files,
    /// The name of the remote.
    pub(super) remote: String,
    /// Where the project's ledger is.
    pub(super) ledger: String,
    pub(super) script_path: PathBuf,
    /// Whether the new rules need the approval of a colleague.
    pub(super) needs_approval: bool,
    /// Whether the check of the protected branch plans them, and keeps that plan beside the branch.
    pub(super) is_planned_by_check: bool,
    pub(super) notes: Vec<String>,
}

impl Report {
    pub(super) fn print(&self, session: &mut Session<'_, '_>) {
        let Self { written, ledger, script_path, notes, .. } = self;
        let (next, credentials) = (self.next_commands(), self.credentials());
        if session.json() {
            return session.print_json(&json!({
                "written": written.keys().collect::<Vec<_>>(), "ledger": ledger, "script": script_path,
                "next": next, "credentials": credentials, "notes": notes,
            }));
        }
        let list = |lines: &mut dyn Iterator<Item = &String>| -> String {
            lines.map(|line| format!("  {}\n", sanitize_prose(line))).collect()
        };
        let mut text = match written.is_empty() {
            true => "The pipeline is up to date.\n".to_owned(),
            false => format!("Wrote:\n{}", list(&mut written.keys())),
        };
        text.push_str(&format!("The ledger is at {}\n", sanitize_prose(ledger)));
        text.extend(notes.iter().map(|note| format!("{}\n", sanitize_prose(note))));
        text.push_str(
            "Next (the script sets the secrets and protects the branches; read it first):\n",
        );
        text.push_str(&list(&mut next.iter()));
        text.push_str(&self.roles_advice());
        if !credentials.is_empty() {
            text.push_str(&format!(
                "Then set these secrets for your targets:\n{}",
                list(&mut credentials.iter())
            ));
        }
        session.print(&text);
    }

    fn next_commands(&self) -> Vec<String> {
        let commit = ["git add -A", "git commit -m 'Set up Countersign'"];
        let push = format!("git push {} HEAD", shell_quote(&self.remote));
        let commands = match self.needs_approval {
            _ if self.written.is_empty() => Vec::new(),
            false => [&commit[..], &[&push]].concat(),
            true => [
                &["git switch -c set-up-countersign"][..],
                if self.is_planned_by_check { &[] } else { &["countersign plan"] },
                &commit,
                &[&push, "# An approver runs `countersign approve --pr set-up-countersign`. After the merge:"],
            ]
            .concat(),
        };
        let script = format!("bash {}", shell_quote(&self.script_path.to_string_lossy()));
        commands.into_iter().map(str::to_owned).chain([script]).collect()
    }

    /// Where each credential goes, and what it may do.
    fn credentials(&self) -> Vec<String> {
        let Pipeline { forge, needs, has_drift_job, .. } = &self.pipeline;
        let reads = *has_drift_job || needs.has_modules_job() || needs.has_follow_up_job();
        let used =
            needs.credentials.iter().filter(|credential| credential.job != Job::Read || reads);
        let published = needs.settings.apply_in.as_deref();
        let mut lines: Vec<String> =
            used.map(|credential| describe(credential, *forge, published)).collect();
        for host in &needs.settings.chart_logins {
            let secret = chart_secret(host);
            let place = match forge {
                Forge::Github => {
                    format!("gh secret set {secret}; gh secret set {secret} --app dependabot")
                }
                Forge::Gitea => format!("secret {secret} of this repository and of the applier's"),
                Forge::Gitlab => format!("variable {secret} of the environments countersign/*"),
            };
            lines.push(format!("{place}   # USER:PASSWORD that only reads {host}"));
        }
        lines
    }

    /// The settings that would replace the keys of clouds, and whom the roles have to trust.
    fn roles_advice(&self) -> String {
        let Pipeline { forge, needs, branch, .. } = &self.pipeline;
        let trust = match forge {
            Forge::Github => format!(
                "The `apply` role must trust only the subject repo:OWNER/NAME:environment:countersign, and `read` only repo:OWNER/NAME:environment:{READ_ENVIRONMENT}; a `request` role trusts repo:OWNER/NAME:pull_request.\n\
                 Newer repositories have ids in place of repo:OWNER/NAME. This prints yours: `gh api 'repos/{{owner}}/{{repo}}/actions/oidc/customization/sub' --jq .sub_claim_prefix`\n"
            ),
            Forge::Gitlab => format!(
                "The `read` and `apply` roles must trust only the subject project_path:GROUP/NAME:ref_type:branch:ref:{branch}; a `request` role trusts that of any branch.\n\
                 The `apply` role must take only its cloud's default audience. The others get {GITLAB_READ_AUDIENCE}, or on Azure api://countersign-read.\n"
            ),
            Forge::Gitea => return String::new(),
        };
        let mut lines = Vec::new();
        for (environment, cloud) in &needs.clouds_with_keys {
            let keys = match *cloud {
                "aws" => "aws = { region = \"REGION\", read = \"ROLE_ARN\", apply = \"ROLE_ARN\" }",
                "google" => {
                    "google = { provider = \"projects/…/providers/NAME\", read = \"ACCOUNT\", apply = \"ACCOUNT\" }"
                }
                _ => {
                    "azure = { tenant = \"ID\", subscription = \"ID\", read = \"CLIENT_ID\", apply = \"CLIENT_ID\" }"
                }
            };
            lines.push(format!("  environments.{environment}.{keys}\n"));
        }
        let mut text = String::new();
        if !lines.is_empty() {
            text.push_str("Jobs need no stored cloud keys if they sign in by OIDC. Put this under `[pipeline]` in countersign.toml, and run `ci setup` again:\n");
            text.push_str(&lines.concat());
        }
        if !lines.is_empty() || has_roles(&needs.settings) {
            text.push_str(&trust);
            if let Some(published) = &needs.settings.apply_in {
                text.push_str(&format!(
                    "In the subject of the `apply` role, the repository is {published}.\n"
                ));
            }
        }
        text
    }
}

fn describe(credential: &Credential, forge: Forge, published: Option<&str>) -> String {
    let (job, secret) = (credential.job, credential.secret());
    let published = published.filter(|_| job == Job::Apply);
    let is_open = job == Job::Request;
    let place = match forge {
        Forge::Github if is_open => {
            format!("gh secret set {secret}; gh secret set {secret} --app dependabot")
        }
        Forge::Github if job == Job::Read => {
            format!("gh secret set {secret} --env {READ_ENVIRONMENT}")
        }
        Forge::Github => {
            let repository = published.map(|path| format!(" --repo {path}")).unwrap_or_default();
            format!("gh secret set {secret} --env countersign{repository}")
        }
        Forge::Gitea if is_open => format!("secret {secret} of this repository"),
        Forge::Gitea => format!("secret {secret} of the applier's repository"),
        Forge::Gitlab => {
            let kind = if credential.name == "KUBECONFIG" { "file" } else { "variable" };
            let protected = if is_open { "" } else { "protected " };
            let (name, scope) = (credential.variable(), job.prefix().to_lowercase());
            let project = published.map(|path| format!(" in {path}")).unwrap_or_default();
            format!("{protected}{kind} {name} of the environment countersign/{scope}{project}")
        }
    };
    let rights = match job {
        Job::Request => "reads and dry runs only: whoever can push a branch can get it",
        Job::Read => "reads and previews only",
        Job::Apply => "makes the changes",
    };
    format!("{place}   # {rights}")
}

/// How the jobs get the variables of providers that `ci setup` knows no credentials for.
pub(super) fn patterns_note(needs: &Needs) -> Option<String> {
    let patterns: Vec<&str> = needs.open_patterns.iter().map(String::as_str).collect();
    (!patterns.is_empty()).then(|| {
        format!(
            "Root modules take variables that match {}, and the jobs have none of those. Name the ones that they need under `[pipeline]` in countersign.toml, and run `ci setup` again: `environments.ENVIRONMENT.variables = [\"NAME\"]`",
            patterns.join(", ")
        )
    })
}

/// What follows from people without a login, and from having no colleagues.
pub(super) fn logins_note(forge: Forge, without_login: &[Label], root: &TrustRoot) -> Vec<String> {
    let command = format!("countersign ci setup {} --approver", forge.name());
    let mut notes = Vec::new();
    if !without_login.is_empty() {
        let names: Vec<&str> = without_login.iter().map(Label::as_str).collect();
        let pairs: Vec<String> = names.iter().map(|name| format!("{name}=LOGIN")).collect();
        notes.push(format!(
            "No login is set for {}. Where a login differs from that name, approvals do not count for that person's pull requests, and the script does not require the check. To set them: `{command} {}`",
            names.join(", "),
            pairs.join(",")
        ));
    }
    if approvers::count_people(root) == 1 {
        notes.push(format!(
            "Only one person approves. Add colleagues before you run the script, after which that is a configuration change: `{command} LOGIN,LOGIN`"
        ));
    }
    notes
}

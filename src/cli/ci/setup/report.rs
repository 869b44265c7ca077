//! Tells what `ci setup` did and what comes next.

use std::path::PathBuf;

use countersign_review::sanitize::sanitize_prose;
use countersign_review::shell_quote;
use serde_json::json;

use super::Files;
use crate::cli::session::Session;
use crate::pipeline::{Forge, Job, Pipeline};

pub(super) struct Report {
    pub(super) pipeline: Pipeline,
    pub(super) written: Files,
    /// Where the project's ledger is.
    pub(super) ledger: String,
    pub(super) script: String,
    pub(super) script_path: PathBuf,
    /// Whether the new rules need the approval of a colleague.
    pub(super) needs_approval: bool,
    pub(super) notes: Vec<String>,
}

impl Report {
    pub(super) fn print(&self, session: &mut Session<'_, '_>) {
        let Self { written, ledger, script, script_path, notes, .. } = self;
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
        let mut text = if session.quiet() { String::new() } else { format!("{script}\n") };
        text.push_str(&match written.is_empty() {
            true => "The pipeline is up to date.\n".to_owned(),
            false => format!("Wrote:\n{}", list(&mut written.keys())),
        });
        text.push_str(&format!("The ledger is at {}\n", sanitize_prose(ledger)));
        text.extend(notes.iter().map(|note| format!("{}\n", sanitize_prose(note))));
        let above = if session.quiet() { "" } else { " (the script is the one above)" };
        text.push_str(&format!("Next{above}:\n{}", list(&mut next.iter())));
        if !credentials.is_empty() {
            text.push_str(&format!(
                "Then set the credentials of your targets:\n{}",
                list(&mut credentials.iter())
            ));
        }
        session.print(&text);
    }

    fn next_commands(&self) -> Vec<String> {
        let commit = ["git add -A", "git commit -m 'Set up Countersign'"];
        let commands = match self.needs_approval {
            _ if self.written.is_empty() => Vec::new(),
            false => [&commit[..], &["git push origin HEAD"]].concat(),
            true => [
                &["git switch -c set-up-countersign", "countersign plan"][..],
                &commit,
                &["git push origin HEAD", "# A colleague runs `countersign approve --request set-up-countersign`. After the merge:"],
            ]
            .concat(),
        };
        let script = format!("bash {}", shell_quote(&self.script_path.to_string_lossy()));
        commands.into_iter().map(str::to_owned).chain([script]).collect()
    }

    /// Where each credential goes, and what it may do.
    fn credentials(&self) -> Vec<String> {
        let Pipeline { forge, needs, has_drift_job, .. } = &self.pipeline;
        let is_used = |job: Job| job != Job::Read || *has_drift_job || needs.has_modules;
        let describe = |(job, name): &(Job, String)| {
            let (secret, is_open) = (format!("{}_{name}", job.prefix()), *job == Job::Request);
            let place = match forge {
                Forge::Github if is_open => {
                    format!("gh secret set {secret}; gh secret set {secret} --app dependabot")
                }
                Forge::Github => format!("gh secret set {secret} --env countersign"),
                Forge::Gitea if is_open => format!("secret {secret} of this repository"),
                Forge::Gitea => format!("secret {secret} of the applier's repository"),
                Forge::Gitlab => {
                    let kind = if name == "KUBECONFIG" { "file" } else { "variable" };
                    let protected = if is_open { "" } else { "protected " };
                    format!(
                        "{protected}{kind} {name} of the environment countersign/{}",
                        job.prefix().to_lowercase()
                    )
                }
            };
            let rights = match job {
                Job::Request => "reads and dry runs only: whoever can push a branch can get it",
                Job::Read => "reads and previews only",
                Job::Apply => "makes the changes",
            };
            format!("{place}   # {rights}")
        };
        needs.variables.iter().filter(|(job, _)| is_used(*job)).map(describe).collect()
    }
}

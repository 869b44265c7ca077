//! `countersign debug-bundle`

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use countersign_commands::User;
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_project::files::{self, Mode};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

/// How many bytes to include from the end of a log.
const MAX_LOG_BYTES: usize = 256 << 10;
/// Variables whose values are useful for debugging and are not secret.
const SAFE_VARIABLES: [&str; 8] =
    ["CI", "COUNTERSIGN_STATE", "HOME", "KUBECONFIG", "NO_COLOR", "PATH", "TERM", "XDG_STATE_HOME"];

/// Preview and write a diagnostics file for a bug report; nothing is sent
///
/// Example: countersign apply plans/web --log web.log; countersign debug-bundle --include web.log
#[derive(Debug, Args)]
pub(super) struct DebugBundleArgs {
    /// The file to write
    #[arg(value_name = "FILE", default_value = "countersign-debug.txt")]
    file: PathBuf,
    /// A log that was written with `--log`
    #[arg(long, value_name = "LOG")]
    include: Option<PathBuf>,
    /// Write the file without asking for confirmation
    #[arg(long)]
    yes: bool,
}

pub(super) fn run(
    args: &DebugBundleArgs,
    session: &mut Session<'_, '_>,
) -> Result<Code, WorkflowError> {
    let mut text = String::new();
    for (title, content) in sections(args, session)? {
        text.push_str(&format!("## {title}\n\n{}\n\n", content.trim_end()));
    }
    let text = masker::for_context(session).mask_text(&text);
    session.page_untrusted(text.as_str());
    if !args.yes {
        let question = format!("Type yes to write this to {}:", args.file.display());
        if session.ask(&question, "--yes")? != "yes" {
            session.note("Nothing was written.");
            return Ok(Code::Ok);
        }
    }
    let path = session.path(&args.file);
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default().to_owned();
    let folder = files::open_folder(path.parent().unwrap_or(Path::new("/")))?;
    let written = folder.create(&name, text.as_str().as_bytes(), Mode::Private);
    written
        .map_err(|error| WorkflowError::from(error).hint("name a file that does not exist yet"))?;
    session.print_line(&format!("Wrote {}. Review it before you share it.", args.file.display()));
    Ok(Code::Ok)
}

/// Collects the sections of the report. A section that cannot be read contains the error instead.
fn sections(
    args: &DebugBundleArgs,
    session: &mut Session<'_, '_>,
) -> Result<Vec<(&'static str, String)>, WorkflowError> {
    let mut sections = vec![
        ("Program", build_info()),
        ("Tools", tool_versions()),
        ("Environment", environment(session)),
    ];
    let project = session.trusted_folder(false);
    let read = |name: &str| match &project {
        Ok(folder) => match files::read_path(&folder.join(name), 1 << 20) {
            Ok(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Err(error) => error.to_string(),
        },
        Err(error) => error.message().to_owned(),
    };
    sections.push(("countersign.toml", read("countersign.toml")));
    sections.push(("trust.json", read("trust.json")));
    let status = countersign_commands::status(&[], &mut session.workflow());
    sections.push((
        "Plans",
        match status {
            Ok(plans) if plans.is_empty() => "none".to_owned(),
            Ok(plans) => plans
                .iter()
                .map(|one| format!("{}: {}\n", one.raw_path, one.state.word()))
                .collect(),
            Err(error) => countersign_review::error_text(&error, None),
        },
    ));
    if let Some(typed) = &args.include {
        let bytes = files::read_path(&session.path(typed), 64 << 20)?;
        let end = bytes.get(bytes.len().saturating_sub(MAX_LOG_BYTES)..).unwrap_or_default();
        sections.push(("Log", String::from_utf8_lossy(end).into_owned()));
    }
    Ok(sections)
}

fn build_info() -> String {
    let features = [
        ("kubernetes", cfg!(feature = "kubernetes")),
        ("cloudformation", cfg!(feature = "cloudformation")),
        ("opentofu", cfg!(feature = "opentofu")),
        ("ledger-kubernetes", cfg!(feature = "ledger-kubernetes")),
        ("ledger-object-store", cfg!(feature = "ledger-object-store")),
        ("download", cfg!(feature = "download")),
        ("mcp", cfg!(feature = "mcp")),
        ("model", cfg!(feature = "model")),
        ("web", cfg!(feature = "web")),
    ];
    let built: Vec<&str> = features.iter().filter(|(_, on)| *on).map(|(name, _)| *name).collect();
    let system = rustix::system::uname();
    format!(
        "countersign {} with {}\n{} {} {}",
        env!("CARGO_PKG_VERSION"),
        built.join(", "),
        system.sysname().to_string_lossy(),
        system.release().to_string_lossy(),
        system.machine().to_string_lossy(),
    )
}

/// The versions of external tools.
fn tool_versions() -> String {
    let version = |(name, arguments): &(&str, &[&str])| {
        let said = Command::new(name).args(*arguments).output();
        let said = said.map(|out| {
            String::from_utf8_lossy(&out.stdout).lines().next().unwrap_or_default().to_owned()
        });
        format!("{name}: {}\n", said.unwrap_or_else(|_| "not found".to_owned()))
    };
    // OpenSSH is left out: it prints its version only to the stderr of `ssh -V`.
    let all: [(&str, &[&str]); 3] = [
        ("git", &["--version"]),
        ("kubectl", &["version", "--client"]),
        ("helm", &["version", "--short"]),
    ];
    all.iter().map(version).collect()
}

/// Values of a few variables, and the names of others that the program looks at.
fn environment(session: &Session<'_, '_>) -> String {
    let mut lines = Vec::new();
    for (name, value) in &session.environment {
        let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
        let is_ours =
            ["COUNTERSIGN_", "AWS_", "KUBE", "GIT_", "SSH_", "HTTP", "HTTPS_", "NO_PROXY"]
                .iter()
                .any(|start| name.to_ascii_uppercase().starts_with(start));
        if SAFE_VARIABLES.contains(&name) {
            lines.push(format!("{name}={value}"));
        } else if is_ours {
            lines.push(format!("{name} is set"));
        }
    }
    lines.sort();
    lines.join("\n")
}

//! Pins the programs that runners get: Countersign itself, and the tools of the targets.

use std::collections::BTreeMap;
use std::time::Duration;

use countersign_change::request::{COMMIT_ADDRESS, WorkTree};
use countersign_core::document::exit_code::Code;
use countersign_core::document::ids::Digest;
use countersign_project::git::{
    CommitAuthor, Edit, NewCommit, RefName, RefPushStatus, RefUpdate, Remote,
};
use countersign_project::subprocess::{self, Limits};
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;

use super::{SetupArgs, ensure_plain};
use crate::pipeline::versions::Pin;
use crate::pipeline::{Needs, PROGRAM_REFS, Program, Tool, pinned};

const OTHER_BUILD: &str =
    "name a release build for Linux with --program, or a page of releases with --releases";

/// Where runners get Countersign, and its bytes if they have to be stored.
pub(super) fn choose(
    args: &SetupArgs,
    session: &Session<'_, '_>,
) -> Result<(Program, Option<Vec<u8>>), WorkflowError> {
    if let Some(address) = &args.releases {
        ensure_plain(address, ":%~")?;
        return Ok((
            Program::Release(
                address.trim_end_matches('/').to_owned(),
                args.sha256.map(|one| one.to_string()),
            ),
            None,
        ));
    }
    let path = session.path(args.program.as_ref().unwrap_or(&session.program));
    let bytes =
        countersign_project::files::read_path(&path.canonicalize().unwrap_or(path), 1 << 30)?;
    if !bytes.starts_with(b"\x7fELF") && !bytes.starts_with(b"#!") {
        return Err(
            WorkflowError::new(Code::Error, "this program does not run on Linux").hint(OTHER_BUILD)
        );
    }
    Ok((Program::Stored(Digest::of(&bytes).to_string()), Some(bytes)))
}

/// Pushes the program to a ref that is named after its digest. Clones do not fetch such refs.
pub(super) fn store(
    tree: &WorkTree,
    bytes: Vec<u8>,
    session: &mut Session<'_, '_>,
) -> Result<(), WorkflowError> {
    session.progress("storing the program in the repository");
    let push = || -> Result<Option<String>, Box<dyn std::error::Error>> {
        let (repository, remote) = (tree.repository(), "origin".parse::<Remote>()?);
        let name: RefName = format!("{PROGRAM_REFS}{}", Digest::of(&bytes)).parse()?;
        if repository.remote_ref(&remote, &name)?.is_some() {
            return Ok(None);
        }
        let made = repository.commit(&NewCommit {
            parent: None,
            edits: vec![Edit::Put { path: "countersign".to_owned(), bytes, executable: true }],
            author: CommitAuthor {
                name: "countersign".to_owned(),
                address: COMMIT_ADDRESS.to_owned(),
            },
            message: "The program for the pipeline".to_owned(),
        })?;
        Ok(
            match repository
                .push(&remote, &[RefUpdate { name, expected: None, new: made.commit }], false)?
                .pop()
            {
                Some(RefPushStatus::Accepted) => None,
                Some(RefPushStatus::Refused(why) | RefPushStatus::Contended(why)) => Some(why),
                Some(RefPushStatus::Moved | RefPushStatus::Aborted) | None => {
                    Some("the ref was changed meanwhile".to_owned())
                }
            },
        )
    };
    match push().unwrap_or_else(|error| Some(countersign_core::error_chain::to_line(&*error))) {
        None => Ok(()),
        Some(why) => Err(WorkflowError::new(Code::Error, "the remote did not take the program")
            .because(why)
            .hint(OTHER_BUILD)),
    }
}

/// For each tool, the version that the repository pins, else that in the `earlier` install script, else
/// this machine's, else the tested one. Also returns what there is to say about the pins.
pub(super) fn tool_versions(
    needs: &Needs,
    pins: &BTreeMap<&'static str, Vec<Pin>>,
    earlier: Option<&str>,
    session: &Session<'_, '_>,
) -> (BTreeMap<&'static str, String>, Vec<String>) {
    let (mut versions, mut notes) = (BTreeMap::new(), Vec::new());
    for tool in &needs.tools {
        let (name, pins) = (tool.name, pins.get(tool.name).map_or(&[][..], Vec::as_slice));
        let exact = pins.iter().find(|pin| pin.is_exact()).map(|pin| pin.version.as_str());
        let kept = earlier.and_then(|script| pinned(script, &format!("{name}_version")));
        let version = (exact.or(kept).map(str::to_owned))
            .or_else(|| installed_version(tool, session))
            .unwrap_or_else(|| tool.tested_version.to_owned());
        for Pin { version: wanted, file } in pins {
            notes.push(if *wanted == version {
                format!("Jobs install {name} {version}, as {file} says.")
            } else {
                format!("{file} asks for {name} {wanted}, but jobs install one exact version: {version}.")
            });
        }
        versions.insert(name, version);
    }
    (versions, notes)
}

fn installed_version(tool: &Tool, session: &Session<'_, '_>) -> Option<String> {
    let mut command = subprocess::command(tool.name, &session.environment);
    // Away from the project, whose files these tools would read.
    command.arg(tool.asks_version).env("CHECKPOINT_DISABLE", "1").current_dir("/");
    let limits =
        Limits { timeout: Duration::from_secs(60), max_output: 1 << 16, interrupted: &|| false };
    let said = subprocess::run(&mut command, &[], limits).ok()?.stdout;
    let version = regex::Regex::new(r"v([0-9]+\.[0-9]+\.[0-9]+)").ok()?;
    Some(version.captures(&String::from_utf8_lossy(&said))?.get(1)?.as_str().to_owned())
}

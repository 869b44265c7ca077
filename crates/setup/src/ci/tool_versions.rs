//! Pins the versions of the tools that runners get for the targets.

use std::collections::BTreeMap;
use std::time::Duration;

use countersign_project::subprocess::{self, Limits};
use countersign_terminal::session::Session;

use crate::pipeline::versions::Pin;
use crate::pipeline::{Needs, Tool, pinned};

/// For each tool, the version that the repository pins, else that in the `earlier` install script, else
/// this machine's, else the tested one. Also returns what there is to say about the pins.
pub(super) fn choose(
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

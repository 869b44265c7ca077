//! Runs `kubectl kustomize` or `helm template`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use countersign_manifest::document::effect::Renderer;
use countersign_project::subprocess::{self, Limits, RunError};
use serde_json::Value;

use super::RenderError;
use super::tree::Files;

/// The time limit for one run.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How much error output is kept.
const MAX_STDERR_BYTES: usize = 4 << 10;
/// A proxy on the discard port, so that any download fails immediately.
const DEAD_PROXY: &str = "http://127.0.0.1:9";

/// The name and path of a renderer's executable.
struct Program {
    name: &'static str,
    path: PathBuf,
}

/// A program that builds manifests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tool {
    /// `kubectl kustomize`, or else `kustomize build`.
    Kustomize,
    /// `kustomize build`, which starts faster, or else `kubectl kustomize`.
    StandaloneKustomize,
    /// `helm template`.
    Helm,
}

impl Tool {
    /// What a plan records if the program fails.
    pub(super) fn failure_reason(self) -> String {
        format!("{} cannot build it", self.name())
    }

    /// The display name.
    pub(super) fn name(self) -> &'static str {
        if self == Self::Helm { "Helm" } else { "Kustomize" }
    }
}

/// The program that an overlay or a chart needs, if it is not on the `PATH` of `environment`.
pub fn missing_program(
    renderer: Renderer,
    environment: &[(OsString, OsString)],
) -> Option<&'static str> {
    let (tool, name) = match renderer {
        Renderer::Kustomize => (Tool::Kustomize, "kubectl or kustomize"),
        Renderer::Helm => (Tool::Helm, "helm"),
        // Which programs their applications need shows when those are built.
        Renderer::Flux | Renderer::Argocd | Renderer::Command => return None,
    };
    let runner = Runner { environment, max_output_bytes: 0, interrupted: &|| false };
    runner.find_program(tool).is_err().then_some(name)
}

/// One run of a program, in a private folder that has only these files.
#[derive(Clone)]
pub(super) struct Invocation {
    pub(super) tool: Tool,
    pub(super) arguments: Vec<String>,
    pub(super) files: Files,
}

/// A text that changes when an executable is replaced.
pub(super) fn executable_identity(path: &Path) -> Option<String> {
    let file = path.metadata().ok()?;
    Some(format!("{:?} {} {:?}", path.canonicalize().ok()?, file.len(), file.modified().ok()?))
}

/// Runs renderers.
#[derive(Clone, Copy)]
pub(super) struct Runner<'a> {
    /// The user's environment. Only `PATH` is used.
    pub(super) environment: &'a [(OsString, OsString)],
    /// The limit on a program's output.
    pub(super) max_output_bytes: u64,
    /// Whether the run was interrupted.
    pub(super) interrupted: &'a (dyn Fn() -> bool + Sync),
}

impl Runner<'_> {
    /// Runs a tool's build command in `root`, with `zone` as its time zone.
    pub(super) fn build(
        &self,
        tool: Tool,
        mut arguments: Vec<OsString>,
        root: &Path,
        zone: &str,
    ) -> Result<Vec<u8>, RenderError> {
        let program = self.find_program(tool)?;
        let command = match program.name {
            "helm" => "template",
            "kustomize" => "build",
            _ => "kustomize",
        };
        arguments.insert(0, command.into());
        self.capture_output(&program, &arguments, root, zone)
    }

    /// Identifies a tool's executable; `None` if it is not installed.
    pub(super) fn identity(&self, tool: Tool) -> Option<String> {
        executable_identity(&self.find_program(tool).ok()?.path)
    }

    /// Returns the name and version of a renderer's program, for display.
    pub(super) fn version(&self, renderer: Renderer, root: &Path) -> Result<String, RenderError> {
        match renderer {
            Renderer::Kustomize => self.tool_version(Tool::Kustomize, root),
            Renderer::Helm => self.tool_version(Tool::Helm, root),
            Renderer::Command => Ok("the target's command".to_owned()),
            Renderer::Flux | Renderer::Argocd => {
                let tools = [Tool::StandaloneKustomize, Tool::Helm].into_iter();
                let installed = tools.filter(|tool| self.find_program(*tool).is_ok());
                let versions = installed.map(|tool| self.tool_version(tool, root));
                Ok(versions.collect::<Result<Vec<_>, _>>()?.join(", "))
            }
        }
    }

    fn tool_version(&self, tool: Tool, root: &Path) -> Result<String, RenderError> {
        let program = self.find_program(tool)?;
        let arguments: &[&str] = match program.name {
            "kubectl" => &["version", "--client", "--output=json"],
            "helm" => &["version", "--short"],
            _ => &["version"],
        };
        let arguments: Vec<OsString> = arguments.iter().map(OsString::from).collect();
        let said = self.capture_output(&program, &arguments, root, "UTC")?;
        let name = program.name;
        let text = String::from_utf8_lossy(&said).trim().to_owned();
        let of_kubectl = |text: &str| {
            let value: Value = serde_json::from_str(text).ok()?;
            let kustomize = value.get("kustomizeVersion")?.as_str()?;
            let kubectl = value.pointer("/clientVersion/gitVersion")?.as_str()?;
            Some(format!("kustomize {kustomize} (kubectl {kubectl})"))
        };
        Ok(of_kubectl(&text).unwrap_or_else(|| format!("{name} {text}")))
    }

    fn find_program(&self, tool: Tool) -> Result<Program, RenderError> {
        let names: &[&'static str] = match tool {
            Tool::StandaloneKustomize => &["kustomize", "kubectl"],
            Tool::Kustomize => &["kubectl", "kustomize"],
            Tool::Helm => &["helm"],
        };
        let found = names.iter().copied().find_map(|name| {
            subprocess::find_in_path(name, self.environment).map(|path| Program { name, path })
        });
        found.ok_or_else(|| RenderError::NoProgram(names.first().copied().unwrap_or_default()))
    }

    /// Runs the program and returns its output. It gets no `PATH`, and none of the user's home
    /// folder, credentials or plugins.
    fn capture_output(
        &self,
        program: &Program,
        arguments: &[OsString],
        root: &Path,
        zone: &str,
    ) -> Result<Vec<u8>, RenderError> {
        let Program { name, path } = program;
        let mut command = subprocess::command(path, &[]);
        command.args(arguments).current_dir(root).env("TZ", zone);
        // These programs are written in Go and end soon. Collecting garbage less often saves a quarter
        // of their time.
        command.env("GOGC", "300");
        for home in ["HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "TMPDIR"] {
            command.env(home, root);
        }
        for proxy in ["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"] {
            command.env(proxy, DEAD_PROXY);
        }
        let (max_output, interrupted) = (self.max_output_bytes, &|| (self.interrupted)());
        let limits = Limits { timeout: TIMEOUT, max_output, interrupted };
        run_to_end(name, &mut command, limits, root)
    }
}

/// Runs a program and returns what it prints. Paths in its error are shown from `root`.
pub(crate) fn run_to_end(
    name: &'static str,
    command: &mut Command,
    limits: Limits<'_>,
    root: &Path,
) -> Result<Vec<u8>, RenderError> {
    let output = subprocess::run(command, &[], limits).map_err(|error| match error {
        RunError::Start(error) | RunError::Pipe(error) => RenderError::Program(name, error),
        RunError::TooLarge => RenderError::OutputTooLarge(name, limits.max_output),
        RunError::Timeout { .. } => RenderError::Timeout(name, limits.timeout.as_secs()),
        RunError::Interrupted => RenderError::Interrupted,
    })?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    // The error follows any warnings.
    let said = output.stderr.rchunks(MAX_STDERR_BYTES).next().unwrap_or_default();
    let said = String::from_utf8_lossy(said);
    let said = said.replace(&format!("{}/", root.display()), "");
    let fault = |line: &&str| !line.starts_with("# Warning: ");
    let said = said.lines().filter(fault).collect::<Vec<_>>().join(" ");
    let said = said.trim().trim_start_matches("error: ").trim_start_matches("Error: ");
    Err(RenderError::Failed { program: name, said: said.to_owned() })
}

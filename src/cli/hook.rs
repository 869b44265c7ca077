//! `countersign hook`

use std::io::Read as _;
use std::sync::atomic::Ordering;
use std::sync::mpsc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use countersign_assist::hook::{self, Decision, WorkingFolder};
use countersign_commands::session::masker;
use countersign_core::document::exit_code::Code;
use countersign_project::custody::masked::Masked;
use countersign_project::workflow_error::WorkflowError;
use countersign_snippets::command::{leaves_targets_alone, may_sign};
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// What the printed configuration allows. An agent runs the command if its hook takes longer.
const AGENT_TIMEOUT_SECONDS: u64 = 120;
/// How long an interrupted plan may take to clean up.
const CLEANUP: Duration = Duration::from_secs(5);
const MAX_EVENT_BYTES: u64 = 16 << 20;
const ONLY_A_PERSON_SIGNS: &str = "Countersign did not run this command: it would sign with the \
    user's key, and only a person approves or rejects. Tell the user what the plan does, so that they \
    can decide in their own terminal.\n";

/// Stop a coding agent's kubectl, helm and tofu commands, and plan them instead
///
/// Example: countersign hook claude-code --print-config
#[derive(Debug, Args)]
pub(super) struct HookArgs {
    /// The agent, which sends each command as JSON on standard input
    #[arg(value_enum)]
    agent: Agent,
    /// Print the agent's configuration and exit
    #[arg(long)]
    print_config: bool,
    /// Let commands for this kubeconfig context pass, such as a scratch cluster (repeatable)
    #[arg(long, value_name = "CONTEXT")]
    allow_context: Vec<String>,
    /// Deny a command without its plan after this time, which must be below the agent's timeout
    #[arg(long, value_name = "SECONDS", default_value_t = 50)]
    deadline: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Agent {
    /// `.claude/settings.json` of the project.
    ClaudeCode,
    /// `.codex/hooks.json` of the project.
    Codex,
    /// `.gemini/settings.json` of the project.
    #[value(alias = "gemini")]
    GeminiCli,
    /// `.cursor/hooks.json` of the project.
    Cursor,
}

pub(super) fn run(args: &HookArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    if args.print_config {
        let (file, config) = configuration(args);
        session.print_json(&config);
        session.note(&format!("Add this to {file} of the project."));
        if args.agent == Agent::Codex {
            session.note("Codex skips a new or changed hook until you trust it in `/hooks`.");
        }
        return Ok(Code::Ok);
    }
    match (decide(args, session), args.agent) {
        (Ok(Decision::Pass), Agent::Cursor) => session.print("{\"permission\":\"allow\"}\n"),
        // An explicit permission would skip the agent's own prompt.
        (Ok(Decision::Pass), _) => {}
        (Ok(Decision::Deny(text)), agent) => {
            session.print(&format!("{}\n", denial(agent, text.as_str())))
        }
        (Err(error), _) => {
            let text =
                countersign_review::error_text(&error.masked(&masker::for_context(session)), None);
            session.print_stderr(&format!(
                "Countersign did not let this command run, because it could not check it.\n{text}"
            ));
            // Agents block a command on exit code 2, and run it on any other failure.
            return Ok(Code::ChangesPresent);
        }
    }
    Ok(Code::Ok)
}

fn decide(args: &HookArgs, session: &mut Session<'_, '_>) -> Result<Decision, WorkflowError> {
    let (command, folder) = read_event(args.agent, session)?;
    let (context, allowed, (sender, decided)) =
        (session.context(), args.allow_context.clone(), mpsc::channel());
    std::thread::spawn(move || {
        let decide = || {
            if may_sign(&command) {
                return Ok(Decision::Deny(Masked::from_static(ONLY_A_PERSON_SIGNS)));
            }
            if leaves_targets_alone(&command) {
                return Ok(Decision::Pass);
            }
            // The agent may have left the project in which it started the hook.
            let places = [folder.path.clone(), context.directory.clone()]
                .map(|place| context.with_empty_cache().in_folder(place));
            places
                .iter()
                .find(|place| place.project().is_ok())
                .map_or(Ok(Decision::Pass), |place| {
                    hook::decide(&command, &folder, &allowed, place)
                })
        };
        let _too_late = sender.send(decide());
    });
    decided.recv_timeout(Duration::from_secs(args.deadline)).unwrap_or_else(|_| {
        session.interrupted.store(true, Ordering::SeqCst);
        let _interrupted = decided.recv_timeout(CLEANUP);
        Err(WorkflowError::new(
            Code::Error,
            format!("no plan was made within {} seconds", args.deadline),
        )
        .hint("save the command to a file, and run `countersign plan -f FILE`"))
    })
}

/// The command, and the folder that it runs in.
fn read_event(
    agent: Agent,
    session: &mut Session<'_, '_>,
) -> Result<(String, WorkingFolder), WorkflowError> {
    let mut bytes = Vec::new();
    (&mut session.process().stdin)
        .take(MAX_EVENT_BYTES)
        .read_to_end(&mut bytes)
        .map_err(WorkflowError::general)?;
    let event: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let text = |pointer: &str| event.pointer(pointer).and_then(Value::as_str);
    let command = text(if agent == Agent::Cursor { "/command" } else { "/tool_input/command" });
    let command = command.ok_or_else(|| {
        WorkflowError::new(
            Code::Error,
            "standard input is not this agent's JSON event with a command",
        )
        .hint("`countersign hook AGENT --print-config` prints the configuration")
    })?;
    let own = text("/tool_input/dir_path").or(text("/tool_input/workdir"));
    let path =
        session.directory.join(text("/cwd").unwrap_or_default()).join(own.unwrap_or_default());
    // Codex leaves the `workdir` of a command out of its event.
    let is_certain = agent != Agent::Codex || own.is_some();
    Ok((
        command.to_owned(),
        WorkingFolder { path: path.canonicalize().unwrap_or(path), is_certain },
    ))
}

fn denial(agent: Agent, text: &str) -> Value {
    match agent {
        Agent::ClaudeCode | Agent::Codex => {
            json!({"hookSpecificOutput": {"hookEventName": "PreToolUse", "permissionDecision": "deny", "permissionDecisionReason": text}})
        }
        Agent::GeminiCli => json!({"decision": "deny", "reason": text}),
        Agent::Cursor => json!({"permission": "deny", "user_message": text, "agent_message": text}),
    }
}

/// The agent's configuration file, and what to add to it.
fn configuration(args: &HookArgs) -> (&'static str, Value) {
    let name =
        args.agent.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
    let allowed: String = args
        .allow_context
        .iter()
        .map(|context| format!(" --allow-context '{}'", context.replace('\'', "'\\''")))
        .collect();
    let (deadline, timeout) =
        (args.deadline, AGENT_TIMEOUT_SECONDS.max(args.deadline.saturating_mul(2)));
    // The shell turns a crash or a missing program into a denial too.
    let command = format!("countersign hook {name} --deadline {deadline}{allowed} || exit 2");
    let nested = |event: &str, matcher: &str, mut hook: Value| {
        json_patch::merge(&mut hook, &json!({"type": "command", "command": command}));
        json!({"hooks": {event: [{"matcher": matcher, "hooks": [hook]}]}})
    };
    match args.agent {
        Agent::ClaudeCode => (
            ".claude/settings.json",
            nested("PreToolUse", "Bash", json!({"timeout": timeout, "onFailure": "block"})),
        ),
        Agent::Codex => {
            (".codex/hooks.json", nested("PreToolUse", "Bash", json!({"timeout": timeout})))
        }
        Agent::GeminiCli => (
            ".gemini/settings.json",
            nested(
                "BeforeTool",
                "run_shell_command",
                json!({"timeout": timeout.saturating_mul(1_000)}),
            ),
        ),
        Agent::Cursor => (
            ".cursor/hooks.json",
            json!({"version": 1, "hooks": {"beforeShellExecution": [{"command": command, "timeout": timeout, "failClosed": true}]}}),
        ),
    }
}

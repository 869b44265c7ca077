//! `countersign mcp`

use clap::{Args, ValueEnum};
use countersign_core::document::exit_code::Code;
use countersign_project::workflow_error::WorkflowError;
use countersign_terminal::session::Session;
use serde_json::{Value, json};

/// Run a Model Context Protocol server that lets an agent propose changes
///
/// Example: countersign mcp --print-config claude-code
#[derive(Debug, Args)]
pub(super) struct McpArgs {
    /// Print the server configuration for this client and exit
    #[arg(long, value_enum, value_name = "CLIENT")]
    print_config: Option<Client>,
    /// Also offer the `plan_apply` tool, which applies approved plans
    #[arg(long)]
    apply: bool,
    /// Write the agent's edits to the work tree, and plan all that the branch changes
    #[arg(long)]
    edit: bool,
    /// Allow running the agent's edits of root modules, in a sandbox (needs bubblewrap)
    #[arg(long)]
    sandbox: bool,
    /// Serve on this port of 127.0.0.1 instead of standard input; by default a free one
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "0", conflicts_with = "print_config")]
    http: Option<u16>,
}

/// Supported MCP clients.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Client {
    /// `.mcp.json` of the project.
    ClaudeCode,
    /// `claude_desktop_config.json`.
    ClaudeDesktop,
    /// `.cursor/mcp.json` of the project.
    Cursor,
    /// `.vscode/mcp.json` of the project.
    Vscode,
}

pub(super) fn run(args: &McpArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    if let Some(client) = args.print_config {
        let (file, config) = configuration(client, args, session)?;
        session.print_json(&config);
        session.note(&format!("Add this to {file}."));
        return Ok(Code::Ok);
    }
    serve(args, session)
}

#[cfg(feature = "mcp")]
fn serve(args: &McpArgs, session: &mut Session<'_, '_>) -> Result<Code, WorkflowError> {
    use countersign_assist::mcp;

    let allowed = mcp::Permissions {
        apply: args.apply && can_apply(session)?,
        run_modules: args.sandbox,
        edit: args.edit,
    };
    let context = session.context();
    if let Some(port) = args.http {
        mcp::serve_http(&context, allowed, port, &mut |address| {
            let mcp::HttpEndpoint { url, token, file } = address;
            session.print(&format!("{url}\nAuthorization: Bearer {token}\n"));
            session.note(&format!(
                "Serving until Ctrl-C. Until then, {} has the token, too.",
                file.display()
            ));
        })?;
        return Ok(Code::Ok);
    }
    if session.attended {
        session.note("Waiting for a client on standard input; `--print-config CLIENT` prints a client's configuration.");
    }
    mcp::serve(&context, allowed).map(|()| Code::Ok)
}

/// Whether to offer `plan_apply`. Without an applier key, the server runs without that tool.
#[cfg(feature = "mcp")]
fn can_apply(session: &mut Session<'_, '_>) -> Result<bool, WorkflowError> {
    match countersign_assist::mcp::can_apply(&session.context()) {
        Ok(()) => Ok(true),
        Err(fault) if fault.code() == Code::Usage => Err(fault),
        Err(fault) => {
            session.warn("warning: plan_apply is not offered, because no apply would work:");
            session.print_stderr(&countersign_review::error_text(&fault, None));
            Ok(false)
        }
    }
}

#[cfg(not(feature = "mcp"))]
fn serve(_: &McpArgs, _: &Session<'_, '_>) -> Result<Code, WorkflowError> {
    Err(WorkflowError::missing_feature("mcp"))
}

/// The name of a client's configuration file and the entry to add to it.
fn configuration(
    client: Client,
    args: &McpArgs,
    session: &Session<'_, '_>,
) -> Result<(&'static str, Value), WorkflowError> {
    let mut arguments = vec![json!("mcp")];
    arguments.extend(args.edit.then(|| json!("--edit")));
    arguments.extend(args.sandbox.then(|| json!("--sandbox")));
    if args.apply {
        arguments.extend([
            json!("--apply"),
            json!("--trusted"),
            json!(session.trusted_folder(true)?),
        ]);
    }
    let server = json!({"command": "countersign", "args": arguments});
    let listed = |server: Value| json!({"mcpServers": {"countersign": server}});
    Ok(match client {
        Client::ClaudeCode => (".mcp.json of the project", listed(server)),
        Client::Cursor => (".cursor/mcp.json of the project", listed(server)),
        Client::Vscode => {
            let server = json!({"type": "stdio", "command": "countersign", "args": arguments});
            (".vscode/mcp.json of the project", json!({"servers": {"countersign": server}}))
        }
        // This client starts servers with its own working directory and PATH.
        Client::ClaudeDesktop => {
            arguments.splice(0..0, [json!("-C"), json!(session.project()?)]);
            let server = json!({"command": session.program, "args": arguments});
            ("claude_desktop_config.json", listed(server))
        }
    })
}

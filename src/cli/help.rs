//! The help texts. `--help` shows only what most people need, and `help --all` shows the rest.

use std::ffi::OsString;

use clap::Command;

/// A heading and its commands.
type Group = (&'static str, &'static [&'static str]);

/// The commands that `--help` shows.
const COMMON_GROUPS: [Group; 3] = [
    ("Every day", &["diff", "plan", "status", "approve", "reject"]),
    ("To set up a project", &["init", "ci", "trust", "doctor"]),
    ("To apply and audit", &["apply", "audit"]),
];

/// The commands that `help --all` shows before "Other commands".
const ALL_GROUPS: [Group; 6] = [
    ("To make a change", &["diff", "plan", "status"]),
    ("To approve a change", &["review", "approve", "reject", "web"]),
    ("To set up a project", &["demo", "init", "ci", "doctor", "trust", "policy", "standing"]),
    ("To apply and operate", &["verify", "apply", "publish", "drift", "ledger"]),
    ("To audit", &["log", "audit"]),
    ("To work with models and agents", &["ask", "evidence", "mcp", "hook"]),
];

const INTRODUCTION: &str = "{about-with-newline}\n{usage-heading} {usage}\n\n";

const NEXT_STEPS: &str = "\
Start with `countersign diff` in a repository with manifests, or with `countersign demo`.
`countersign COMMAND --help` explains one command.
`countersign help --all` lists all commands, and explains the variables and exit codes.";

const VARIABLES: &str = "\
Variables: COUNTERSIGN_KEY, COUNTERSIGN_PLANNER_KEY, COUNTERSIGN_APPLIER_KEY, COUNTERSIGN_STATE,
COUNTERSIGN_MASKING_KEY, COUNTERSIGN_API_TOKEN, COUNTERSIGN_FORGE_TOKEN, COUNTERSIGN_FORGE_URL,
COUNTERSIGN_PAGER";

/// The help text on environment variables and exit codes.
const ENVIRONMENT: &str = "\
Environment:
  COUNTERSIGN_KEY          key of approve and reject: a file, or agent:SHA256:...
  COUNTERSIGN_PLANNER_KEY  key of plan, in a pipeline: a file, or its text
  COUNTERSIGN_APPLIER_KEY  key of apply, in a pipeline: a file, or its text
  COUNTERSIGN_MASKING_KEY  masks the secrets of a plan, in a pipeline: 64 hexadecimal digits
  COUNTERSIGN_API_TOKEN    lets a job comment on its pull request
  COUNTERSIGN_FORGE_TOKEN  Git host's token for approve, reject and doctor, instead of gh or glab
  COUNTERSIGN_FORGE_URL    web address of the repository, if its remote does not tell
  KUBECONFIG               kubeconfig files of Kubernetes targets, instead of ~/.kube/config
  COUNTERSIGN_STATE        keys and ledgers, instead of ~/.local/state/countersign
  HOME, XDG_STATE_HOME     where that directory and ~/.ssh are
  SSH_AUTH_SOCK            the ssh-agent
  SSH_CONNECTION           set in an SSH session, where the agent may be forwarded
  COUNTERSIGN_PAGER, PAGER  shows long pages on a terminal, instead of less; `cat` for none
  NO_COLOR                 if set, disables colour unless --color always is given

Exit codes: 0 done, 1 error, 2 changes (drift, plan --detailed-exitcode, diff --fail-on), 10 to 19
refused and nothing changed, 20 to 25 apply did not succeed, 64 wrong usage, 130 interrupted.";

/// Whether the command line is `help --all`. Clap's own `help` command takes no options.
pub(super) fn asks_for_everything(arguments: &[OsString]) -> bool {
    matches!(arguments, [_, help, all] if (help == "help" || help == "--help") && all == "--all")
}

/// The text of `help --all`.
pub(super) fn everything(program: Command) -> String {
    let is_grouped = |name: &str| ALL_GROUPS.iter().any(|(_, names)| names.contains(&name));
    let others = program.get_subcommands().filter(|command| !is_grouped(command.get_name()));
    let commands = list_groups(&program, &ALL_GROUPS) + &list("Other commands", others);
    let template = format!("{INTRODUCTION}{commands}Global options:\n{{options}}{{after-help}}");
    with_environment(program).help_template(template).render_help().to_string()
}

/// Ends the program's help with the environment variables and exit codes.
pub(super) fn with_environment(program: Command) -> Command {
    program.after_help(ENVIRONMENT)
}

/// Shortens the help of the program and of each command. Global options take a line each.
pub(super) fn shortened(program: Command) -> Command {
    let commands = list_groups(&program, &COMMON_GROUPS);
    let options = program.clone().help_template("{options}").render_help().to_string();
    let ending = format!("Global options:\n{options}\n{VARIABLES}\n\n{NEXT_STEPS}");
    // Clap would give each of them a paragraph in the help of every command.
    let is_global = |line: &&str| !line.starts_with("  -h,") && !line.starts_with("  -V,");
    let global_options = Vec::from_iter(options.lines().filter(is_global)).join("\n");
    program
        .help_template(format!("{INTRODUCTION}{commands}{ending}"))
        .mut_args(|global_option| global_option.hide(true))
        .mut_subcommands(|command| shorten_command(command, &global_options))
}

/// Moves a command's explanation and example below its options. With a long description above them,
/// clap would spread each option over three lines.
fn shorten_command(command: Command, global_options: &str) -> Command {
    let description = command.get_long_about().map(ToString::to_string).unwrap_or_default();
    let ending = match description.split_once("\n\n") {
        Some((_summary, details)) => format!("{details}\n\nGlobal options:\n{global_options}"),
        None => format!("Global options:\n{global_options}"),
    };
    command
        .long_about(None)
        .after_help(ending)
        .mut_subcommands(|inner| shorten_command(inner, global_options))
}

fn list_groups(program: &Command, groups: &[Group]) -> String {
    let mut text = String::new();
    for (heading, names) in groups {
        let commands = names.iter().filter_map(|name| program.find_subcommand(name));
        text.push_str(&list(heading, commands));
    }
    text
}

fn list<'a>(heading: &str, commands: impl Iterator<Item = &'a Command>) -> String {
    let mut text = format!("{heading}:\n");
    for command in commands {
        let summary = command.get_about().map(ToString::to_string).unwrap_or_default();
        text.push_str(&format!("  {:<14}{summary}\n", command.get_name()));
    }
    text + "\n"
}

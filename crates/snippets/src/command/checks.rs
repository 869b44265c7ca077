//! Recognizes the steps with which an answer delivers or checks its change. They are no part of it.

use super::sed;
use crate::shell::Word;

const SYNCS: &str = "they only make a controller fetch what is merged";
const DELIVERS: &str = "they only deliver or check the change";
const OPENS: &str = "they only open an editor";
/// It holds only if the answer has a diff.
pub(crate) const APPLIES_DIFF: &str = "they apply the diff of the answer";

/// Programs that only read when they run in a container.
const PROBES: [&str; 22] = [
    "cat", "curl", "date", "df", "dig", "du", "env", "free", "getent", "grep", "head", "hostname",
    "id", "ls", "nc", "nslookup", "ping", "printenv", "ps", "tail", "wget", "whoami",
];
/// With one of these, `curl` or `wget` may change something.
const SENDING: [&str; 10] =
    ["-X", "-d", "-F", "-T", "--request", "--data", "--form", "--json", "--upload", "--post"];

/// Programs that check files or look at a target.
const CHECKERS: &str = ": [ checkov conftest hey host k9s kill kube-linter kube-score kubeval nc \
    open openssl ping pluto polaris pre-commit seq stat stern tflint tfsec trivy wait which";
const EDITORS: [&str; 7] = ["$EDITOR", "code", "emacs", "nano", "nvim", "vi", "vim"];

/// Why a command that has no translation can be left out of an answer's plan, if it can.
pub(super) fn reason_to_ignore(program: &str, arguments: &[Word]) -> Option<&'static str> {
    let texts: Vec<&str> = arguments.iter().map(|word| word.text.as_str()).collect();
    let (own, inner) = match texts.iter().position(|text| *text == "--") {
        Some(at) => texts.split_at(at),
        None => (texts.as_slice(), [].as_slice()),
    };
    let has = |flags: &[&str]| own.iter().any(|text| flags.iter().any(|one| text.starts_with(one)));
    match (program, verbs(own).as_slice()) {
        ("flux", ["reconcile", ..]) => Some(SYNCS),
        ("flux", ["check" | "events" | "export" | "stats" | "trace" | "debug", ..]) => {
            Some(DELIVERS)
        }
        // These flags deploy something else than what is merged.
        ("argocd", ["app", "sync", ..])
            if !has(&["--local", "--revision", "--force", "--replace"]) =>
        {
            Some(SYNCS)
        }
        ("argocd", ["app", "history" | "logs" | "manifests" | "resources", ..] | ["login", ..])
        | ("git", ["blame" | "fetch" | "grep" | "pull" | "rev-parse", ..])
        | ("kubectl", ["proxy"])
        | ("kustomize", ["version"])
        | ("skaffold", ["dev" | "diagnose" | "render" | "run", ..])
        | ("exit" | "printf", _)
        | ("gh", ["pr", "checks" | "create" | "view", ..])
        | ("glab", ["mr", "create" | "view", ..]) => Some(DELIVERS),
        ("kubectl", ["exec", ..]) if is_probe(inner.get(1..).unwrap_or_default()) => Some(DELIVERS),
        ("kubectl", ["run", ..])
            if has(&["--rm"]) && is_probe(inner.get(1..).unwrap_or_default()) =>
        {
            Some(DELIVERS)
        }
        ("git", ["apply", _]) | ("patch", []) if !has(&["-R", "--reverse"]) => Some(APPLIES_DIFF),
        // In a pipe, they only format what another command prints.
        ("sed", [_]) if !sed::edits_in_place(own) => Some(DELIVERS),
        ("awk", [script]) if !script.contains(['>', '|']) && !script.contains("system") => {
            Some(DELIVERS)
        }
        _ if EDITORS.contains(&program) && !has(&["-", "+"]) => Some(OPENS),
        _ => CHECKERS.split_whitespace().any(|known| known == program).then_some(DELIVERS),
    }
}

/// The arguments that are neither flags nor the values of those that can precede a verb.
fn verbs<'t>(texts: &[&'t str]) -> Vec<&'t str> {
    let previous = std::iter::once(&"").chain(texts);
    let is_verb = |(text, previous): &(&&str, &&str)| {
        !text.starts_with('-') && !matches!(**previous, "-n" | "--namespace" | "--context" | "-C")
    };
    texts.iter().zip(previous).filter(is_verb).map(|(text, _)| *text).collect()
}

/// Whether `curl` or `wget` sends nothing, and saves nothing to a file.
pub(super) fn only_fetches(program: &str, arguments: &[&str]) -> bool {
    let joined = format!(" {} ", arguments.join(" "));
    if program == "wget" {
        let prints =
            ["O- ", "O - ", "O /dev/null ", " --spider "].iter().any(|flag| joined.contains(flag));
        return prints && !arguments.iter().any(|text| is_sending(text));
    }
    let rest = joined.replace("o /dev/null ", " ").replace("--output /dev/null ", " ");
    let uses_file = |text: &str| {
        let is_short = text.starts_with('-') && !text.starts_with("--");
        (is_short && text.contains(['o', 'O', 'K'])) || text.starts_with("--output")
    };
    !rest.split_whitespace().any(|text| is_sending(text) || uses_file(text))
}

fn is_sending(argument: &str) -> bool {
    let is_short = argument.starts_with('-') && !argument.starts_with("--");
    SENDING.iter().any(|flag| argument.starts_with(flag)) || (is_short && argument.ends_with('X'))
}

fn is_probe(command: &[&str]) -> bool {
    match command {
        // With arguments, `env` runs another program.
        ["env", _, ..] | [] => false,
        ["sh" | "bash" | "/bin/sh" | "/bin/bash", "-c", script] => {
            let is_part = |part: &str| is_probe(&part.split_whitespace().collect::<Vec<_>>());
            let mut parts =
                script.split(['|', ';', '&', '\n']).filter(|one| !one.trim().is_empty());
            !script.contains(['>', '`', '(']) && parts.all(is_part)
        }
        [_, "--version"]
        | ["nginx", "-t" | "-T"]
        | ["mysqldump" | "pg_dump" | "pg_dumpall" | "pg_isready", ..] => true,
        ["redis-cli", rest @ ..] => {
            let words = rest.join(" ").to_lowercase();
            ["config get ", "dbsize", "get ", "info", "ping"]
                .iter()
                .any(|one| words.starts_with(one))
        }
        ["curl" | "wget", rest @ ..] => !rest.iter().any(|text| is_sending(text)),
        [program, ..] => PROBES.contains(program),
    }
}

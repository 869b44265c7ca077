//! Looks through programs that give a command its credentials or tools, such as `aws-vault exec`.

use super::programs::{leads_to_writer, name, takes_no_command};
use crate::shell::Word;

/// Each with the number of words, other than options, between it and its command: `exec PROFILE`.
const LAUNCHERS: [(&str, usize); 27] = [
    ("asdf", 1),
    ("aws-sso", 1),
    ("aws-vault", 2),
    ("bunx", 0),
    ("chamber", 2),
    ("devbox", 1),
    ("direnv", 2),
    ("doppler", 1),
    ("dotenv", 0),
    ("envchain", 1),
    ("infisical", 1),
    ("k0s", 0),
    ("k3s", 0),
    ("kubie", 3),
    ("microk8s", 0),
    ("mise", 1),
    ("nix", 1),
    ("nix-shell", 0),
    ("npx", 0),
    ("op", 1),
    ("pipenv", 1),
    ("pnpm", 1),
    ("poetry", 1),
    ("saml2aws", 1),
    ("sops", 2),
    ("uv", 1),
    ("yarn", 1),
];

/// The subcommands with which a launcher runs a command. `mise use terraform helm` runs none.
const RUNNING_VERBS: [&str; 5] = ["develop", "exec", "run", "shell", "x"];

/// Options whose value is a whole command line.
const SCRIPT_OPTIONS: [&str; 3] = ["-c", "--command", "--run"];

pub(super) fn is_launcher(program: &str) -> bool {
    program == "minikube" || LAUNCHERS.iter().any(|(known, _)| *known == program)
}

/// Where the command of a launcher starts, if it may write. Any program that is not known otherwise
/// counts as a launcher if such a command follows `--`.
pub(super) fn command_start(words: &[Word]) -> Option<usize> {
    let program = words.first().map(name).filter(|program| !takes_no_command(program))?;
    let is_command = |position: &usize| words.get(*position).map(name).is_some_and(leads_to_writer);
    let after_dashes = words.iter().position(|word| word.text == "--").map(|dashes| dashes + 1);
    if program == "minikube"
        && let Some(start) = words.iter().position(|word| word.text == "kubectl")
    {
        return Some(start);
    }
    if let Some(start) = after_dashes.filter(is_command) {
        return Some(start);
    }
    let (_, own_words) = LAUNCHERS.iter().find(|(known, _)| *known == program)?;
    let plain = words.iter().enumerate().skip(1).filter(|(_, word)| !word.text.starts_with('-'));
    let runs = plain.clone().any(|(_, word)| RUNNING_VERBS.contains(&word.text.as_str()));
    if *own_words > 0 && !runs && program != "envchain" {
        return None;
    }
    // Further words may be the values of options.
    let mut candidates = plain.skip(*own_words).map(|(position, _)| position);
    candidates.find(is_command).filter(|start| after_dashes.is_none_or(|other| *start < other))
}

/// Those of the `arguments` at the end of `words` that the launched program gets. In
/// `minikube kubectl -p dev -- get pods`, they begin after the dashes.
pub(super) fn passed_arguments<'w>(words: &[Word], arguments: &'w [Word]) -> &'w [Word] {
    let outer = words.get(..words.len().saturating_sub(arguments.len())).unwrap_or_default();
    let is_dashes = |word: &Word| word.text == "--";
    let mut after_last_dashes = outer.iter().rev().take_while(|word| !is_dashes(word));
    let has_own_options = after_last_dashes.any(|word| name(word) == "minikube")
        && arguments.first().is_some_and(|word| word.text.starts_with('-'));
    let dashes = arguments.iter().position(is_dashes).filter(|_| has_own_options);
    dashes.and_then(|at| arguments.get(at + 1..)).unwrap_or(arguments)
}

/// The command line that a launcher gets as one argument: `sops exec-env FILE 'tofu apply'`.
pub(super) fn script(program: &str, arguments: &[Word]) -> Option<String> {
    if !is_launcher(program) {
        return None;
    }
    let mut texts = arguments.iter().map(|word| word.text.as_str());
    if program == "sops" {
        texts.find(|text| *text == "exec-env")?;
        return texts.next_back().map(str::to_owned);
    }
    let option = texts.find(|text| SCRIPT_OPTIONS.iter().any(|option| text.starts_with(option)))?;
    let script = option.split_once('=').map(|(_, value)| value).or_else(|| texts.next())?;
    script.contains(' ').then(|| script.to_owned())
}

/// Whether `inner`, the end of a command's `words`, may get variables that those do not show.
pub(super) fn sets_variables(words: &[Word], inner: &[Word]) -> bool {
    let outer = words.get(..words.len().saturating_sub(inner.len())).unwrap_or_default();
    let mut programs = outer.iter().chain(inner.first()).map(name);
    programs.any(|program| is_launcher(program) || program == "--")
}

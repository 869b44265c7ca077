//! The commands around the tools: wrappers, the shell's own, those that only read, and those that
//! write or delete a file.

use super::{
    Call, Effect, KustomizeEdit, ManifestInput, OTHER_WRITERS, SedEdit, ShellState, TOOLS,
    Translation, YqExpression, checks, kustomize, launchers, sed, yq,
};
use crate::edit::diff;
use crate::shell::{Command, Stdin, Word};
use crate::steps::{Change, Location};

const FORMS: &str = "give a diff or the whole file; of commands, `kubectl`, `helm upgrade`, `tofu apply` and `aws cloudformation deploy` are translated";

/// Programs that run the command in their arguments.
const WRAPPERS: [&str; 14] = [
    "command", "doas", "env", "exec", "find", "nice", "nohup", "parallel", "stdbuf", "sudo",
    "time", "timeout", "watch", "xargs",
];
const SHELLS: [&str; 5] = ["bash", "dash", "sh", "zsh", "eval"];

/// Programs that change no target and no source. Countersign's own commands are checked by themselves.
const READERS: [&str; 30] = [
    "base64",
    "cat",
    "column",
    "countersign",
    "cut",
    "date",
    "diff",
    "dig",
    "egrep",
    "grep",
    "head",
    "jq",
    "kubeconform",
    "less",
    "ls",
    "mkdir",
    "nslookup",
    "pwd",
    "rg",
    "set",
    "sleep",
    "sort",
    "tail",
    "test",
    "tr",
    "tree",
    "true",
    "uniq",
    "wc",
    "yamllint",
];

/// Git commands that leave the contents of the work tree as they are.
const GIT_READERS: [&str; 8] = ["add", "branch", "commit", "diff", "log", "push", "show", "status"];

/// The command inside its wrappers, the variables that it gets, and whether a wrapper adds arguments.
pub(super) fn unwrap(command: &Command) -> (&[Word], Vec<(String, Word)>, bool) {
    let mut variables = command.variables.clone();
    let mut start = 0;
    while let Some(rest) = command.words.get(start..)
        && let Some(more) = wrapped_start(rest).or_else(|| launchers::command_start(rest))
    {
        start += more;
    }
    let (wrappers, inner) = command.words.split_at(start);
    variables.extend(wrappers.iter().filter_map(Word::assignment));
    let adds = wrappers.iter().any(|word| {
        matches!(name(word), "xargs" | "find" | "parallel" | "-C" | "--cd" | "--chdir")
    });
    (inner, variables, adds)
}

/// The program that a word names. `npx` takes the package of `cdk` for it, with or without a version.
/// OpenShift's `oc` is `kubectl` with further verbs.
pub(super) fn name(word: &Word) -> &str {
    let file = word.text.rsplit(['/', '\\']).next().unwrap_or_default();
    match file.strip_suffix(".exe").unwrap_or(file) {
        "oc" => "kubectl",
        package if matches!(package.split('@').next(), Some("aws-cdk" | "cdk")) => "cdk",
        program => program,
    }
}

/// Whether a program writes to targets, or runs another one that may.
pub(super) fn leads_to_writer(program: &str) -> bool {
    [TOOLS.as_slice(), &OTHER_WRITERS, &SHELLS, &WRAPPERS].iter().any(|all| all.contains(&program))
        || launchers::is_launcher(program)
}

/// Whether what follows `--` in a program's arguments is no command for this machine.
pub(super) fn takes_no_command(program: &str) -> bool {
    let of_files = ["cp", "echo", "git", "mv", "printf", "rm", "sed", "touch", "yq"];
    [TOOLS.as_slice(), &OTHER_WRITERS, &SHELLS, &READERS, &of_files]
        .iter()
        .any(|all| all.contains(&program))
}

/// Where a wrapper's command starts, if it is a tool or a shell. In `sudo grep helm a`, it is neither.
fn wrapped_start(words: &[Word]) -> Option<usize> {
    let first = words.first().map(name).filter(|first| WRAPPERS.contains(first))?;
    let skipped = match first {
        "find" => words.iter().position(|word| word.text.starts_with("-exec"))?,
        _ => 0,
    };
    for (at, (previous, word)) in words.iter().zip(words.iter().skip(1)).enumerate().skip(skipped) {
        let own = name(word);
        if leads_to_writer(own) && !WRAPPERS.contains(&own) {
            return Some(at + 1);
        }
        let is_option = word.text.starts_with(|c: char| c == '-' || c.is_ascii_digit())
            || word.text.contains('=')
            || (previous.text.starts_with('-') && !READERS.contains(&own));
        if !is_option && !WRAPPERS.contains(&own) && word.is_literal {
            return None;
        }
    }
    None
}

/// The script that a shell is given.
pub(super) fn inner_script(program: &str, arguments: &[Word], command: &Command) -> Option<String> {
    let mut texts = arguments.iter().map(|word| word.text.as_str());
    match (program, &command.stdin) {
        ("eval" | "watch", _) => Some(texts.collect::<Vec<_>>().join(" ")),
        _ if !SHELLS.contains(&program) => launchers::script(program, arguments),
        (_, Some(Stdin::Text(script)))
            if arguments.iter().all(|word| word.text.starts_with('-')) =>
        {
            Some(script.text.clone())
        }
        _ => texts
            .find(|text| text.starts_with('-') && text.ends_with('c'))
            .and_then(|_| texts.next())
            .map(str::to_owned),
    }
}

/// Follows the variables that redirect a tool.
pub(super) fn set_variable(state: &mut ShellState, name: &str, value: &Word) {
    match name {
        "KUBECONFIG" if value.is_literal => {
            (state.kubeconfig, state.namespace) = (Some(state.path(&value.text)), None);
        }
        "HOME" | "KUBECONFIG" => state.is_aim_lost = true,
        _ => {
            state.is_aim_lost |=
                ["HELM_KUBE", "HELM_NAMESPACE", "TF_VAR_", "TF_CLI_", "TF_WORKSPACE", "AWS_"]
                    .iter()
                    .any(|start| name.starts_with(start))
        }
    }
}

/// The effect of redirecting a command's output into a file.
pub(super) fn write_output(
    file: &Word,
    appends: bool,
    output: Option<ManifestInput>,
    state: &ShellState,
) -> Effect {
    match output {
        Some(ManifestInput::Text(text)) if file.is_literal => {
            Effect::Changes(vec![Change::Write { path: state.path(&file.text), text, appends }])
        }
        _ if file.text.starts_with("/tmp/") => Effect::Reads,
        _ if file.is_literal => Effect::Changes(vec![Change::SaveOutput(state.path(&file.text))]),
        _ => {
            Effect::Refused("only running it would tell what it writes to a file".to_owned(), FORMS)
        }
    }
}

pub(super) fn translate(program: &str, call: Call<'_>, state: &mut ShellState) -> Translation {
    let Call { arguments, input, .. } = call;
    let texts: Vec<&str> = arguments.iter().map(|word| word.text.as_str()).collect();
    let plain: Vec<&str> = texts.iter().copied().filter(|text| !text.starts_with('-')).collect();
    let has =
        |flags: &[&str]| texts.iter().any(|text| flags.iter().any(|flag| text.starts_with(flag)));
    let with = |verb: &str, effect| Translation { effect, ..Translation::reads(verb, None) };
    let reads = |output| Translation::reads("", output);
    match (program, plain.as_slice()) {
        ("cd" | "pushd" | "popd", _) => {
            state.change_folder(program, arguments);
            reads(None)
        }
        ("export", _) => {
            arguments
                .iter()
                .filter_map(Word::assignment)
                .for_each(|(name, value)| set_variable(state, &name, &value));
            reads(None)
        }
        ("kubectx" | "kubens" | "source" | ".", _) => {
            (state.is_aim_lost, state.is_folder_lost) = (true, true);
            with(
                "",
                Effect::Refused(
                    "it changes what later commands are aimed at".to_owned(),
                    "give `--context` and `-n` to each command",
                ),
            )
        }
        ("cat", []) => reads(input),
        ("cat", [file]) => reads(Some(ManifestInput::File(state.path(file)))),
        ("echo", _) => reads((!has(&["-"])).then(|| ManifestInput::Text(texts.join(" ") + "\n"))),
        ("kustomize", ["build", folder @ ..]) if !has(&["-o", "--output"]) => Translation::reads(
            "build",
            Some(ManifestInput::Kustomization(state.path(folder.first().unwrap_or(&".")))),
        ),
        ("tee", [file]) => {
            let file = Word::literal(*file);
            Translation {
                output: input.clone(),
                ..with("", write_output(&file, has(&["-a"]), input, state))
            }
        }
        ("rm", files) | ("git", ["rm", files @ ..]) if !files.is_empty() && !has(&["--cached"]) => {
            let is_short = |text: &&str| text.starts_with('-') && !text.starts_with("--");
            let is_recursive = has(&["--recursive"])
                || texts.iter().copied().filter(is_short).any(|flags| flags.contains(['r', 'R']));
            let remove = |file: &&str| Change::Remove { path: state.path(file), is_recursive };
            with("", Effect::Changes(files.iter().map(remove).collect()))
        }
        ("cp" | "mv", [from, to]) | ("git", ["mv", from, to]) if !has(&["-"]) => {
            let (from, to) = (state.path(from), state.path(to));
            with("", Effect::Changes(vec![Change::Copy { from, to, moves: program != "cp" }]))
        }
        ("kustomize", ["edit", ..]) => {
            let edit = KustomizeEdit::parse(texts.get(1..).unwrap_or_default());
            let change = edit.map(|edit| Change::Kustomize(state.folder.clone(), edit));
            Translation::writes("edit", change, kustomize::FORMS)
        }
        ("git", ["apply"]) | ("patch", [])
            if !has(&["-R", "--reverse"]) && state.folder.is_empty() =>
        {
            let parsed = match &input {
                Some(ManifestInput::Text(text)) => {
                    diff::parse(text, &Location::default()).map_err(|problem| problem.message)
                }
                Some(_) | None => Err("its diff is not in a here-document".to_owned()),
            };
            with(
                "",
                parsed.map_or_else(
                    |why| Effect::Refused(why, FORMS),
                    |all| Effect::Changes(all.into_iter().map(Change::Diff).collect()),
                ),
            )
        }
        ("git", ["apply", _]) if has(&["--check", "--stat"]) && !has(&["--apply"]) => {
            Translation::reads("apply", None)
        }
        ("git", ["apply", _]) => {
            with("apply", Effect::Refused("its diff is in a file".to_owned(), FORMS))
        }
        ("git", [verb, ..])
            if GIT_READERS.contains(verb)
                || (matches!(*verb, "checkout" | "switch") && has(&["-b", "-c"])) =>
        {
            Translation::reads(verb, None)
        }
        ("flux", [verb @ ("get" | "diff" | "build" | "logs" | "tree"), ..]) => {
            Translation::reads(verb, None)
        }
        ("argocd", ["app", "get" | "diff" | "list" | "wait", ..]) => reads(None),
        ("yq", _) if !has(&["-i", "--inplace"]) => reads(None),
        ("yq", ["e" | "eval", expression, file] | [expression, file]) => {
            let is_plain = texts.iter().all(|text| {
                !text.starts_with('-') || matches!(*text, "-i" | "--inplace" | "-y" | "-Y")
            });
            let change = (YqExpression::parse(expression).filter(|_| is_plain))
                .map(|expression| Change::Yq(state.path(file), expression))
                .ok_or_else(|| "this expression or flag has no translation".to_owned());
            Translation::writes("", change, yq::FORMS)
        }
        ("sed", _) if has(&["-n"]) && !sed::edits_in_place(&texts) => reads(None),
        ("sed", _) if sed::edits_in_place(&texts) => {
            let edit = SedEdit::parse(&texts, state).filter(|edit| !edit.paths.is_empty());
            let why = || "this script or flag has no translation".to_owned();
            Translation::writes("", edit.map(Change::Sed).ok_or_else(why), sed::FORMS)
        }
        ("curl" | "wget", _) if checks::only_fetches(program, &texts) => reads(None),
        _ if READERS.contains(&program) && !names_output_file(program, &texts) => reads(None),
        _ => with("", Effect::Refused("this command has no translation".to_owned(), FORMS)),
    }
}

/// Whether a program that usually prints its result is told to write a file.
fn names_output_file(program: &str, arguments: &[&str]) -> bool {
    let is_output = |word: &&str| match word.strip_prefix("--") {
        Some(long) => long.starts_with("output"),
        None => word.starts_with('-') && word.contains('o'),
    };
    let files =
        arguments.iter().filter(|word| !word.starts_with('-') && word.parse::<u32>().is_err());
    match program {
        "base64" | "sort" | "tree" => arguments.iter().any(is_output),
        "uniq" => files.count() > 1,
        _ => false,
    }
}

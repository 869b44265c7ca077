//! Translates commands into changes. No command is ever run. A command either only reads, or has a
//! translation, or refuses the script that it is in.

mod aws;
mod checks;
mod flags;
mod gitops;
mod helm;
mod kubectl;
mod kubectl_create;
mod kustomize;
mod launchers;
mod object_change;
mod programs;
mod sed;
mod signing;
mod tofu;
mod yq;

use countersign_manifest::diagnostic::Problem;

pub use self::aws::StackCommand;
pub(super) use self::checks::APPLIES_DIFF;
use self::flags::Flags;
pub use self::helm::HelmUpgrade;
pub use self::kubectl::{Kubectl, KubectlRequest, ManifestInput, ManifestVerb, Selection};
pub use self::kustomize::KustomizeEdit;
pub use self::object_change::ObjectChange;
pub use self::sed::SedEdit;
pub use self::signing::may_sign;
pub use self::tofu::ModuleCommand;
pub use self::yq::YqExpression;
use crate::shell::{self, Command, Pipeline, Stdin, Variables, Word};
use crate::steps::Change;

/// How deep `sh -c` and `eval` are followed.
const MAX_SHELLS: usize = 3;

/// The programs that write to targets.
const TOOLS: [&str; 5] = ["kubectl", "helm", "tofu", "terraform", "terragrunt"];
/// Further programs that write to targets, with a few of their commands.
const OTHER_WRITERS: [&str; 5] = ["argocd", "aws", "cdk", "flux", "sam"];

/// One command of a script.
#[derive(Clone, Debug)]
pub struct Invocation {
    /// Its line in the script.
    pub line: u32,
    /// The program and its verb, without arguments, which may be secret.
    pub name: String,
    /// What it does.
    pub effect: Effect,
    /// Why an answer can be planned without it, if it only syncs or checks.
    pub reason_to_ignore: Option<&'static str>,
    /// What it writes to, if that may be a target.
    pub destination: Option<Destination>,
    /// Whether it signs with a person's key.
    pub signs: bool,
}

/// What a command does.
#[derive(Clone, Debug)]
pub enum Effect {
    /// It changes no target and no source of one.
    Reads,
    /// Its translation.
    Changes(Vec<Change>),
    /// It has no translation: the reason, and the form that would work.
    Refused(String, &'static str),
}

/// What a writing command is aimed at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    /// A cluster.
    Cluster(ClusterChoice),
    /// The root module in a folder.
    Module(String),
    /// A cluster, from a kubeconfig that a wrapper may have replaced.
    AnyCluster(ClusterChoice),
    /// A stack. What the command does not name could be any.
    Stack {
        /// Its name.
        name: Option<String>,
        /// Its region.
        region: Option<String>,
    },
    /// Only running the shell would tell which target of this kind.
    Unknown(TargetKind),
}

/// The kind of target that a program writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetKind {
    /// A cluster, or a folder of manifests.
    Objects,
    /// A root module.
    Module,
    /// CloudFormation stacks.
    Stacks,
}

impl TargetKind {
    fn of_program(name: &str) -> Self {
        match name {
            "tofu" | "terraform" | "terragrunt" => Self::Module,
            "aws" | "cdk" | "sam" => Self::Stacks,
            _ => Self::Objects,
        }
    }
}

/// How a command chooses its cluster and namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterChoice {
    /// The kubeconfig files, separated by `:`.
    pub kubeconfig: Option<String>,
    /// The context; by default the current one.
    pub context: Option<String>,
    /// Whether an earlier command switches to that context. If that fails, the current one stays.
    pub is_switched: bool,
    /// The namespace; by default that of the context.
    pub namespace: Option<String>,
    /// Whether it can change nothing outside of that namespace.
    pub is_confined: bool,
}

/// What earlier commands of a script have set for later ones.
#[derive(Clone, Debug, Default)]
struct ShellState {
    /// The working folder, relative to where the script starts.
    folder: String,
    /// Where `cd -` and `popd` lead.
    previous_folder: Option<String>,
    pushed_folders: Vec<String>,
    /// Whether the folder was changed in a way that cannot be followed.
    is_folder_lost: bool,
    /// Whether that happened to what aims the tools: the cluster, the namespace, their variables.
    is_aim_lost: bool,
    /// Whether a wrapper has set variables that the command line does not show.
    has_hidden_variables: bool,
    kubeconfig: Option<String>,
    context: Option<String>,
    /// The namespace that was set for that context.
    namespace: Option<String>,
}

/// What the commands of one block of an answer leave to those of the next. The working folder is
/// no part of it, because most blocks are written for the top of the repository.
#[derive(Clone, Debug, Default)]
pub(super) struct ShellSession {
    variables: Variables,
    state: ShellState,
}

impl ShellState {
    /// Only what chooses the cluster and the namespace.
    fn cluster_choice(self) -> Self {
        let Self { kubeconfig, context, namespace, is_aim_lost, .. } = self;
        Self { kubeconfig, context, namespace, is_aim_lost, ..Self::default() }
    }

    /// Follows `cd`, `pushd` or `popd`.
    fn change_folder(&mut self, program: &str, arguments: &[Word]) {
        let next = match (program, arguments) {
            ("popd", []) => self.pushed_folders.pop(),
            ("cd", [folder]) if folder.text == "-" => self.previous_folder.clone(),
            ("cd" | "pushd", [folder])
                if folder.is_literal && !folder.text.starts_with(['-', '+']) =>
            {
                Some(self.path(&folder.text))
            }
            _ => None,
        };
        let Some(next) = next else {
            self.is_folder_lost = true;
            return;
        };
        let left = std::mem::replace(&mut self.folder, next);
        self.pushed_folders.extend((program == "pushd").then(|| left.clone()));
        self.previous_folder = Some(left);
    }

    fn path(&self, typed: &str) -> String {
        match self.folder.is_empty() || typed.starts_with('/') {
            true => typed.to_owned(),
            false => format!("{}/{typed}", self.folder),
        }
    }
}

/// A command's arguments and surroundings.
struct Call<'c> {
    arguments: &'c [Word],
    /// What its standard input has, if that is known.
    input: Option<ManifestInput>,
    state: &'c ShellState,
}

impl Call<'_> {
    /// The cluster that the flags choose, or else earlier commands. `context` is the flag's name.
    fn cluster(&self, flags: &Flags, context: &str, is_confined: bool) -> ClusterChoice {
        let kubeconfig = flags.last("kubeconfig").map(|file| self.state.path(file));
        let is_current = kubeconfig.is_none() && flags.last(context).is_none();
        let namespace = self.state.namespace.as_deref().filter(|_| is_current);
        ClusterChoice {
            kubeconfig: kubeconfig.or_else(|| self.state.kubeconfig.clone()),
            context: flags.last(context).or(self.state.context.as_deref()).map(str::to_owned),
            is_switched: flags.last(context).is_none() && self.state.context.is_some(),
            namespace: flags.last("namespace").or(namespace).map(str::to_owned),
            is_confined,
        }
    }
}

/// What a translator makes of a command.
struct Translation {
    verb: String,
    effect: Effect,
    destination: Option<Destination>,
    /// What it prints, if that is known.
    output: Option<ManifestInput>,
}

impl Translation {
    fn reads(verb: &str, output: Option<ManifestInput>) -> Self {
        Self { verb: verb.to_owned(), effect: Effect::Reads, destination: None, output }
    }

    fn writes(verb: &str, change: Result<Change, String>, forms: &'static str) -> Self {
        let effect =
            change.map_or_else(|why| Effect::Refused(why, forms), |one| Effect::Changes(vec![one]));
        Self { effect, ..Self::reads(verb, None) }
    }
}

/// Whether a script is known not to write to a target.
pub fn leaves_targets_alone(script: &str) -> bool {
    let plain = script.replace("\\\n", "").replace(['"', '\'', '\\'], "");
    let mut words = plain.split(|c: char| !c.is_ascii_alphanumeric());
    let names_writer = TOOLS.iter().any(|tool| plain.contains(tool))
        || words.any(|word| {
            matches!(word, "cloudformation" | "oc")
                || (word != "aws" && OTHER_WRITERS.contains(&word))
        });
    // Most commands need no parsing.
    !names_writer
        || read_script(&shell::without_messages(script))
            .is_ok_and(|found| found.iter().all(|one| one.destination.is_none()))
}

/// Reads every command of a script.
///
/// # Errors
/// It is not valid shell.
pub fn read_script(script: &str) -> Result<Vec<Invocation>, Problem> {
    read_script_in(script, None)
}

/// As [`read_script`]. In a `session`, variables with literal values are expanded.
pub(super) fn read_script_in(
    script: &str,
    mut session: Option<&mut ShellSession>,
) -> Result<Vec<Invocation>, Problem> {
    let state = session.as_ref().map(|session| session.state.clone()).unwrap_or_default();
    let mut reader = ScriptReader { state, found: Vec::new() };
    let variables = session.as_mut().map(|session| &mut session.variables);
    let pipelines = shell::parse_with(script, variables).ok_or_else(|| {
        Problem::new("these commands are not valid shell, or are nested too deeply")
            .at(1, 1)
            .hint("write each command on a line of its own, with literal arguments")
    })?;
    pipelines.iter().for_each(|pipeline| reader.pipeline(pipeline, 0));
    if let Some(session) = session {
        session.state = reader.state.cluster_choice();
    }
    Ok(reader.found)
}

/// Reads a command that is given as a list of arguments.
pub(super) fn read_arguments(words: Vec<Word>, stdin: Option<String>) -> Vec<Invocation> {
    let command = Command {
        words,
        stdin: stdin.map(|text| Stdin::Text(Word::literal(text))),
        ..Command::default()
    };
    let mut reader = ScriptReader::default();
    reader.pipeline(&Pipeline { line: 1, commands: vec![command], ..Pipeline::default() }, 0);
    reader.found
}

#[derive(Default)]
struct ScriptReader {
    state: ShellState,
    found: Vec<Invocation>,
}

impl ScriptReader {
    fn pipeline(&mut self, pipeline: &Pipeline, depth: usize) {
        if !pipeline.subshell.is_empty() {
            let outer = self.state.clone();
            pipeline.subshell.iter().for_each(|inner| self.pipeline(inner, depth));
            return self.leave_subshell(outer);
        }
        if !pipeline.is_conditional
            && !self.state.is_folder_lost
            && let Some(edit) = SedEdit::parse_pipeline(&pipeline.commands, &self.state)
        {
            return self.found.push(Invocation {
                line: pipeline.line,
                name: "sed".to_owned(),
                effect: Effect::Changes(vec![Change::Sed(edit)]),
                reason_to_ignore: None,
                destination: None,
                signs: false,
            });
        }
        let mut piped = None;
        for command in &pipeline.commands {
            let input = match &command.stdin {
                Some(Stdin::Text(text)) => {
                    text.is_literal.then(|| ManifestInput::Text(text.text.clone()))
                }
                Some(Stdin::File(file)) => {
                    file.is_literal.then(|| ManifestInput::File(self.state.path(&file.text)))
                }
                None => piped.take(),
            };
            piped = self.command(command, input, pipeline, depth);
        }
    }

    /// The folder and the variables of a subshell end with it. What it wrote to a kubeconfig stays.
    fn leave_subshell(&mut self, outer: ShellState) {
        let inner = std::mem::replace(&mut self.state, outer);
        self.state.is_folder_lost |= inner.is_folder_lost;
        self.state.is_aim_lost |= inner.is_aim_lost;
        if inner.kubeconfig == self.state.kubeconfig {
            (self.state.context, self.state.namespace) = (inner.context, inner.namespace);
        }
    }

    /// Records a command, and returns what it prints.
    fn command(
        &mut self,
        command: &Command,
        input: Option<ManifestInput>,
        pipeline: &Pipeline,
        depth: usize,
    ) -> Option<ManifestInput> {
        let (words, variables, has_more_arguments) = programs::unwrap(command);
        let mut state = self.state.clone();
        state.has_hidden_variables |= launchers::sets_variables(&command.words, words);
        variables.iter().for_each(|(name, value)| programs::set_variable(&mut state, name, value));
        let Some((program, arguments)) = words.split_first() else {
            if let Some((file, appends)) = &command.stdout {
                self.found.push(Invocation {
                    line: pipeline.line,
                    name: ">".to_owned(),
                    effect: programs::write_output(file, *appends, None, &state),
                    reason_to_ignore: None,
                    destination: None,
                    signs: false,
                });
            }
            self.state = state;
            return None;
        };
        let name = programs::name(program);
        let arguments = launchers::passed_arguments(&command.words, arguments);
        if depth < MAX_SHELLS
            && let Some(inner) = programs::inner_script(name, arguments, command)
                .and_then(|script| shell::parse(&script))
        {
            let outer = std::mem::replace(&mut self.state, state);
            for mut inner in inner {
                inner.move_to(pipeline.line, pipeline.is_conditional || has_more_arguments);
                self.pipeline(&inner, depth + 1);
            }
            self.leave_subshell(outer);
            return None;
        }
        let is_literal = words.iter().all(|word| word.is_literal) && !has_more_arguments;
        let call = Call { arguments, input, state: &state };
        let controller_write = gitops::translate_write(name, &call);
        let mut found = match name {
            "kubectl" => kubectl::translate(call, &mut self.state),
            "helm" => helm::translate(&call),
            "aws" => aws::translate(&call),
            "cdk" | "sam" => aws::translate_framework(&call),
            "tofu" | "terraform" | "terragrunt" => tofu::translate(&call),
            _ => programs::translate(name, call, &mut self.state),
        };
        found = controller_write.unwrap_or(found);
        if TOOLS.contains(&name) && found.verb.is_empty() && !is_literal {
            // Its verb is among what only the shell can tell.
            found.effect = Effect::Changes(Vec::new());
            found.destination = Some(Destination::Unknown(TargetKind::of_program(name)));
        }
        // What holds after a branch is not what its last command has set.
        if pipeline.is_conditional {
            self.state.is_folder_lost |= self.state.folder != state.folder;
            self.state.is_aim_lost |=
                self.state.context != state.context || self.state.namespace != state.namespace;
        }
        found.output = found.output.filter(|_| is_literal);
        let reason_to_ignore = checks::reason_to_ignore(name, arguments)
            .filter(|_| !matches!(found.effect, Effect::Changes(_)));
        if let Some((file, appends)) = &command.stdout
            && (matches!(found.effect, Effect::Reads) || reason_to_ignore.is_some())
        {
            found.effect = programs::write_output(file, *appends, found.output.take(), &state);
        }
        if matches!(found.effect, Effect::Changes(_))
            && (!is_literal || pipeline.is_conditional || state.is_folder_lost)
        {
            let why = "it depends on a variable, a placeholder, a condition or the output of another command";
            found.effect = Effect::Refused(
                why.to_owned(),
                "write it as a command of its own, with literal arguments",
            );
        }
        let is_aimed = TOOLS.contains(&name) || OTHER_WRITERS.contains(&name);
        if matches!(found.effect, Effect::Changes(_)) && is_aimed && state.is_aim_lost {
            found.effect = Effect::Refused(
                "it depends on a variable or an earlier command that changes what it is aimed at"
                    .to_owned(),
                "remove that variable or command, and give this one literal arguments such as `-n`",
            );
        }
        // With a variable among the arguments, it can be aimed anywhere.
        let is_lost = state.is_folder_lost || state.is_aim_lost;
        if found.destination.is_some() && (is_lost || !is_literal) {
            found.destination = Some(Destination::Unknown(TargetKind::of_program(name)));
        }
        if let Some(Destination::Cluster(choice)) = &found.destination
            && state.has_hidden_variables
            && choice.kubeconfig.is_none()
        {
            found.destination = Some(Destination::AnyCluster(choice.clone()));
        }
        self.found.push(Invocation {
            line: pipeline.line,
            name: display_name(name, &found.verb),
            effect: found.effect,
            reason_to_ignore: reason_to_ignore.filter(|_| command.stdout.is_none()),
            destination: found.destination,
            signs: signing::signs(name, &command.words),
        });
        found.output
    }
}

/// A program and its verb, as far as they are plain words. Anything else may be a secret.
fn display_name(program: &str, verb: &str) -> String {
    let is_plain = |word: &&str| {
        let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || "- ".contains(c);
        (1..40).contains(&word.len()) && word.chars().all(is_allowed)
    };
    let words: Vec<&str> = [program, verb.trim()].into_iter().filter(is_plain).collect();
    if words.is_empty() { "a command".to_owned() } else { words.join(" ") }
}

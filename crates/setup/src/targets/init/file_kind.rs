//! Guesses from its name and content whether a file can be deployed.

use countersign_manifest::kustomization::split;
use countersign_manifest::object;
use countersign_render::discovery::repository::{RepositoryFiles, ancestors};

/// Extensions of infrastructure code.
const INFRASTRUCTURE: &str =
    "bicep cue hcl jsonnet k libsonnet nomad star tf tftpl tfbackend tfstate tfvars tofu";
/// How the names of files begin that a deployment tool reads.
const DEPLOYER_FILES: &str = ".argocd-source .gitmodules .helmignore .sourceignore .terraform \
    cdk.json chart.lock countersign.toml fleet.y helmfile pulumi. samconfig. serverless. skaffold. \
    tiltfile values";
/// The code in and below a folder with one of these files describes infrastructure.
const CODE_DEPLOYERS: [&str; 5] =
    ["Pulumi.yaml", "Pulumi.yml", "cdk.json", "cdk8s.yaml", "cdktf.json"];
/// What only a template of CloudFormation or of the Azure Resource Manager contains.
const TEMPLATE_WORDS: [&str; 3] = ["AWSTemplateFormatVersion", "AWS::", "deploymentTemplate.json"];
/// A script that has one of these programs and one of these verbs in a line deploys something.
const DEPLOY_PROGRAMS: &str = "argocd aws cdk flux helm helmfile kubectl oc pulumi terraform \
    terragrunt tofu";
const DEPLOY_VERBS: &str =
    "apply bootstrap delete deploy destroy install sync uninstall up upgrade";

/// Extensions of documentation and images.
const DOCUMENTATION: &str = "adoc drawio excalidraw gif ico jpeg jpg md mdx pdf png rst svg webp";
/// Extensions of application code.
const CODE: &str = "c cc cpp cs css dart ex go h java js jsx kt mjs php proto py rb rs scala scss \
    swift ts tsx vue";
/// Extensions of scripts, and of rules that check the repository.
const SCRIPTS: &str = "bash bats just mk ps1 rego sh";
/// Extensions of files that may hold values for a deployment elsewhere.
const DATA: &str = "conf env ini json properties toml yaml yml";
/// How the names of licences, and of the settings of editors, linters and update bots, begin.
const SETTINGS: &str = ".clang-format .cspell .devcontainer .dockerignore .editorconfig .eslintrc \
    .flake8 .gitignore .gitleaks .golangci .goreleaser .hadolint .idea .kube-linter .markdownlint \
    .mvn .nvmrc .pre-commit-config .prettier .pylintrc .renovate .shellcheckrc .tflint .typos .vscode \
    .yamlfmt .yamllint authors changelog contributors copying licence license maintainers mkdocs. \
    notice readme renovate.json";
/// The files that build an application or its image. Those of one language come and go together, as
/// when a project changes its package manager.
const BUILD_FILES: [&str; 9] = [
    "Containerfile",
    "Dockerfile",
    "Cargo.lock Cargo.toml",
    "Gemfile Gemfile.lock",
    "build.gradle build.gradle.kts pom.xml",
    "composer.json composer.lock",
    "go.mod go.sum",
    "package-lock.json package.json pnpm-lock.yaml tsconfig.json yarn.lock",
    ".python-version poetry.lock pyproject.toml requirements.in requirements.txt uv.lock",
];

/// What a file seems to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    /// A manifest, infrastructure code, or something that deploys those.
    Deployed,
    Documentation,
    /// Source code of an application.
    Code,
    /// A script that deploys nothing.
    Script,
    /// A licence, a tool's settings, or a file that builds an application.
    Settings,
    /// Structured data that is no manifest.
    Data,
    Unknown,
}

impl FileKind {
    pub(super) fn of(path: &str, files: &RepositoryFiles) -> Self {
        let name = split(path).1.to_lowercase();
        let extension = extension(&name);
        let is_data = has_word(DATA, extension);
        if is_build_file(&name) {
            Self::Settings
        } else if has_word(DOCUMENTATION, extension) {
            Self::Documentation
        } else if has_word(CODE, extension) {
            if is_infrastructure_code(path, files) { Self::Deployed } else { Self::Code }
        } else if is_data && is_deployed_data(path, files) {
            Self::Deployed
        } else if is_settings_name(&name) {
            Self::Settings
        } else if has_word(INFRASTRUCTURE, extension)
            || name.contains(".tf.")
            || begins_with_any(DEPLOYER_FILES, &name)
            || object::is_kustomization_name(split(path).1)
        {
            Self::Deployed
        } else if has_word(SCRIPTS, extension) || matches!(name.as_str(), "makefile" | "justfile") {
            // A script may deploy through a variable, or through a program that is not known here.
            let deploys = name.contains("deploy")
                || files.text(path).is_none_or(|text| text.lines().any(is_deploy_command));
            if deploys { Self::Deployed } else { Self::Script }
        } else if is_data {
            Self::Data
        } else {
            Self::Unknown
        }
    }
}

/// What follows the last dot of a name; empty if there is none.
pub(super) fn extension(name: &str) -> &str {
    name.rsplit_once('.').map_or("", |(_, extension)| extension)
}

/// Whether a file builds an application or its image.
pub(super) fn is_build_file(name: &str) -> bool {
    related_build_files(name).next().is_some()
}

/// The names of all build files of the language that has a build file of this name.
pub(super) fn related_build_files(name: &str) -> impl Iterator<Item = &'static str> {
    let mut languages = BUILD_FILES.into_iter().map(str::split_whitespace);
    languages
        .find(|names| names.clone().any(|known| known.eq_ignore_ascii_case(name)))
        .into_iter()
        .flatten()
}

/// Whether a file or folder has the name of a licence or of a tool's settings.
pub(super) fn is_settings_name(name: &str) -> bool {
    begins_with_any(SETTINGS, &name.to_lowercase())
}

fn is_infrastructure_code(path: &str, files: &RepositoryFiles) -> bool {
    let has = |folder: &str, name: &str| {
        files.contains(format!("{folder}/{name}").trim_start_matches('/'))
    };
    let mut folders = ancestors(split(path).0).chain([""]);
    folders.any(|folder| CODE_DEPLOYERS.iter().any(|name| has(folder, name)))
}

/// A file that cannot be read counts as deployed.
fn is_deployed_data(path: &str, files: &RepositoryFiles) -> bool {
    files.text(path).is_none_or(|text| {
        (text.contains("apiVersion") && text.contains("kind"))
            || TEMPLATE_WORDS.iter().any(|word| text.contains(word))
    })
}

fn is_deploy_command(line: &str) -> bool {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '-';
    let line = line.to_lowercase();
    let mut words = line.split(is_separator);
    words.any(|word| has_word(DEPLOY_PROGRAMS, word))
        && words.take(8).any(|word| has_word(DEPLOY_VERBS, word))
        && !line.trim_start().starts_with('#')
        && !line.contains("--dry-run")
}

fn has_word(words: &str, word: &str) -> bool {
    words.split_whitespace().any(|known| known == word)
}

fn begins_with_any(beginnings: &str, name: &str) -> bool {
    beginnings.split_whitespace().any(|beginning| name.starts_with(beginning))
}

//! Habits of real repositories. Each deploys one file, whose bytes depend on the habit's inputs.

/// A habit of the root module in `infra`.
pub(super) struct Habit {
    pub(super) name: &'static str,
    /// Its inputs. `-> PATH` is a symlink, and a text that starts with `#!` is executable.
    pub(super) files: &'static [(&'static str, &'static str)],
    /// Further code.
    pub(super) code: &'static str,
    pub(super) deploys: Deploys,
}

pub(super) enum Deploys {
    /// The value of an expression.
    Text(&'static str),
    /// The file at a path, which is read during the apply.
    File(&'static str),
    /// An `archive_file` with these arguments.
    Archive(&'static str),
    /// What a provisioner with these arguments writes to `$OUT`.
    Command(&'static str),
}

use Deploys::{Archive, Command, File, Text};

const fn habit(
    name: &'static str,
    files: &'static [(&'static str, &'static str)],
    code: &'static str,
    deploys: Deploys,
) -> Habit {
    Habit { name, files, code, deploys }
}

pub(super) const HABITS: &[Habit] = &[
    habit(
        "fileset",
        &[("infra/teams/a.yaml", "size: 1"), ("infra/teams/b.yaml", "size: 2")],
        "",
        Text(
            r#"jsonencode([for f in fileset(path.module, "teams/*.yaml") : yamldecode(file(f))])"#,
        ),
    ),
    habit(
        "built_site",
        &[("site/dist/css/a.css", "a {}"), ("site/dist/.well-known", "x")],
        "",
        Text(
            r#"jsonencode({ for f in fileset("../site/dist", "**") : f => filemd5("../site/dist/${f}") })"#,
        ),
    ),
    habit(
        "optional_file",
        &[("infra/extra.json", "{}")],
        "",
        Text(r#"fileexists("extra.json") ? "there" : "missing""#),
    ),
    habit(
        "try_file",
        &[("infra/default.cfg", "own")],
        "",
        Text(r#"try(file("${terraform.workspace}.cfg"), "fallback")"#),
    ),
    habit(
        "dot_file",
        &[(".tool-versions", "node 22")],
        "",
        Text(r#"file("${path.root}/../.tool-versions")"#),
    ),
    habit(
        "path_in_local",
        &[("shared/one.txt", "one")],
        r#"locals { paths = { shared = "../shared" } }"#,
        Text(r#"file("${local.paths.shared}/one.txt")"#),
    ),
    habit(
        "format",
        &[("shared/two.txt", "two")],
        "",
        Text(r#"file(format("%s/../shared/%s.txt", path.module, "two"))"#),
    ),
    habit(
        "join",
        &[("shared/three.txt", "three")],
        "",
        Text(r#"file(join("/", ["..", "shared", "three.txt"]))"#),
    ),
    habit("heredoc", &[("infra/motd", "hello")], "", Text("<<-END\n  say ${file(\"motd\")}\nEND")),
    habit(
        "late_template",
        &[("infra/init.tpl", "use ${v}")],
        r#"resource "terraform_data" "late" { input = "late" }"#,
        Text(r#"templatefile("init.tpl", { v = terraform_data.late.output })"#),
    ),
    habit(
        "nested_template",
        &[("infra/outer.tpl", "${file(\"../shared/inner.txt\")}"), ("shared/inner.txt", "inner")],
        "",
        Text(r#"templatefile("outer.tpl", {})"#),
    ),
    habit(
        "path_in_tfvars",
        &[
            ("infra/terraform.tfvars", "rules = \"../shared/rules.json\""),
            ("shared/rules.json", "[]"),
        ],
        r#"variable "rules" {}"#,
        Text("file(var.rules)"),
    ),
    habit(
        "json_tfvars",
        &[("infra/a.auto.tfvars.json", r#"{"zone": "b"}"#)],
        r#"variable "zone" { default = "a" }"#,
        Text("var.zone"),
    ),
    habit(
        "ignored_tfvars",
        &[("infra/local.auto.tfvars", "tier = \"gold\"")],
        r#"variable "tier" { default = "free" }"#,
        Text("var.tier"),
    ),
    habit(
        "ignored_override",
        &[("infra/override.tf", "locals { color = \"red\" }")],
        r#"locals { color = "blue" }"#,
        Text("local.color"),
    ),
    habit(
        "json_syntax",
        &[
            ("infra/made.tf.json", r#"{"locals": {"made": "${file(\"../shared/made\")}"}}"#),
            ("shared/made", "made"),
        ],
        "",
        Text("local.made"),
    ),
    habit(
        "linked_code",
        &[
            ("infra/common.tf", "-> ../shared/common.tf"),
            ("shared/common.tf", "locals { common = 1 }"),
        ],
        "",
        Text("local.common"),
    ),
    habit(
        "linked_folder",
        &[("infra/assets", "-> ../assets"), ("assets/logo.svg", "<svg/>")],
        "",
        File(r#""assets/logo.svg""#),
    ),
    habit(
        "module_argument",
        &[
            (
                "modules/read/main.tf",
                "variable \"from\" {}\noutput \"text\" { value = file(\"${var.from}/four.txt\") }",
            ),
            ("shared/four.txt", "four"),
        ],
        "module \"read\" {\n  source = \"../modules/read\"\n  from = \"${path.root}/../shared\"\n}",
        Text("module.read.text"),
    ),
    habit(
        "module_output",
        &[
            ("modules/own/main.tf", "output \"at\" { value = \"${path.module}/blob\" }"),
            ("modules/own/blob", "blob"),
        ],
        r#"module "own" { source = "../modules/own" }"#,
        File("module.own.at"),
    ),
    habit(
        "downloaded_module",
        &[],
        r#"module "far" { source = "git::file://REMOTE" }"#,
        File("module.far.at"),
    ),
    habit(
        "path_in_yaml",
        &[("infra/app.yaml", "at: ../app/dist/app.jar"), ("app/dist/app.jar", "jar")],
        "",
        File(r#"yamldecode(file("app.yaml")).at"#),
    ),
    habit("built_package", &[("app/package.zip", "package")], "", File(r#""../app/package.zip""#)),
    habit(
        "data_file",
        &[("infra/banner", "banner")],
        r#"data "local_file" "banner" { filename = "banner" }"#,
        Text("data.local_file.banner.content"),
    ),
    habit(
        "dependencies",
        &[("infra/src/index.js", "a"), ("infra/src/node_modules/pad/index.js", "b")],
        "",
        Archive(r#"source_dir = "${path.module}/src""#),
    ),
    habit(
        "modes",
        &[("runtime/bootstrap", "#!/bin/sh\n"), ("runtime/.config", "c")],
        "",
        Archive(r#"source_dir = "../runtime""#),
    ),
    habit(
        "late_archive",
        &[("worker/a.js", "a"), ("worker/node_modules/b.js", "b")],
        "",
        Archive("source_dir = \"../worker\"\ndepends_on = [terraform_data.late]"),
    ),
    habit(
        "script",
        &[
            ("scripts/run", "#!/bin/sh\n. \"$(dirname \"$0\")/../lib/say.sh\"\n"),
            ("lib/say.sh", "echo said"),
        ],
        "",
        Command(r#"command = "../scripts/run > $OUT""#),
    ),
    habit(
        "working_dir",
        &[("db/migrations/1.sql", "select 1")],
        "",
        Command("command = \"find . -type f -exec cat {} + > $OUT\"\nworking_dir = \"../db\""),
    ),
    habit(
        "top_level",
        &[("VERSION", "1.2")],
        "",
        Command(r#"command = "cat $(git rev-parse --show-toplevel)/VERSION > $OUT""#),
    ),
];

impl Habit {
    /// The code that deploys it into the folder `out`.
    pub(super) fn module(&self, out: &str) -> String {
        let Self { name, code, .. } = self;
        let file = |argument: &str| {
            format!(
                "resource \"local_file\" \"{name}\" {{\nfilename = \"{out}/{name}\"\n{argument}\n}}"
            )
        };
        let deploys = match self.deploys {
            Text(text) => file(&format!("content = {text}")),
            File(path) => file(&format!("source = {path}")),
            Archive(arguments) => format!(
                "data \"archive_file\" \"{name}\" {{\ntype = \"zip\"\noutput_path = \"{name}.zip\"\n{arguments}\n}}\n{}",
                file(&format!("source = data.archive_file.{name}.output_path"))
            ),
            Command(arguments) => format!(
                "resource \"terraform_data\" \"{name}\" {{\nprovisioner \"local-exec\" {{\nenvironment = {{ OUT = \"{out}/{name}\" }}\n{arguments}\n}}\n}}"
            ),
        };
        format!("{code}\n{deploys}\n")
    }
}

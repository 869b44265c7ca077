//! Validation of countersign.toml, and the locations in its errors.

use countersign_core::document::ids::IdParts;
use countersign_policy::input::PolicyInput;
use countersign_project::config::{Config, Ledger, Target};

const TARGET: &str =
    "name = \"shop\"\n\n[environments.prod.targets.manifests]\nkind = \"directory\"\n";

/// Of an authority that nobody has.
const CA: &str = "sha256:0000000000000000000000000000000000000000000000000000000000000000";

#[test]
fn the_example_of_the_manual_is_read() {
    let text = r#"
name = "shop"

[environments.prod.targets.manifests]
kind = "directory"
path = "manifests"

[environments.prod.targets.main]
kind = "kubernetes"
context = "prod"
cluster = "7c1e52aa-0000-4000-8000-000000000000"
ca = "sha256:0000000000000000000000000000000000000000000000000000000000000000"
namespaces = ["shop"]
cluster-scoped = false

[environments.prod.targets.edge]
kind = "cloudformation"
profile = "prod"
account = "123456789012"
region = "eu-west-1"
stacks = ["shop-*"]

[secrets.db-password]
env = "DB_PASSWORD"
targets = ["main"]
pointers = ["Secret/shop/db#/data/password"]

[policy]
bundles = ["policies"]

[ledger]
kind = "local"
"#;
    let config = Config::parse(text).unwrap();
    let label = |text: &str| text.parse().unwrap();
    assert_eq!(config.environments[&label("prod")].targets.len(), 3);
    let found = config.target(&label("prod"), &label("manifests")).unwrap();
    let Target::Directory(directory) = found else { panic!("{found:?}") };
    assert!(directory.covers_everything());
    assert_eq!(config.ledger, Ledger::default());
    assert!(config.policy.builtin);
    assert_eq!(config.limits.max_bytes, 32 << 20);
    let error = config.target(&label("dev"), &label("main")).unwrap_err();
    assert!(error.to_string().contains("it has prod"), "{error}");
    let error = config.target(&label("prod"), &label("mian")).unwrap_err();
    assert!(error.to_string().contains("it has edge, main, manifests"), "{error}");
}

#[test]
fn a_mistake_is_named_with_its_line_and_the_nearest_key() {
    for (text, line, said) in [
        ("name = \"a\"\nenviroments = 1\n", 2, "did you mean `environments`?"),
        ("<<<<<<< HEAD\nname = \"a\"\n=======\nname = \"b\"\n>>>>>>> b\n", 1, "a merge conflict"),
        ("name = \"a\"\ntypo = 1\n", 2, "unknown field `typo`"),
        (&format!("{TARGET}paht = \"x\"\n"), 5, "did you mean `path`?"),
        (&format!("{TARGET}path = \"x\"\nledgr = 1\n[limits]\n"), 6, "did you mean `ledger`?"),
        (&TARGET.replace("directory", "directry"), 4, "did you mean `directory`?"),
        (&format!("{TARGET}path = \"../x\"\n"), 5, "is not a directory inside the project"),
        ("name = \"a\"\n[limits]\nmax-byte = 1\n", 3, "did you mean `max-bytes`?"),
        ("name = \"a\"\n[policy]\nbundle = []\n", 3, "did you mean `bundles`?"),
        ("name = \"a\"\n[ledger]\nkind = \"local\"\npaht = \"/x\"\n", 4, "did you mean `path`?"),
        ("name = \"a\"\n[ledger]\nkind = \"git\"\nbrnch = \"x\"\n", 4, "did you mean `branch`?"),
        (
            "name = \"a\"\n[ledger]\nkind = \"object-store\"\nurk = \"x\"\n",
            4,
            "did you mean `url`?",
        ),
        ("name = \"a\"\nname = \"b\"\n", 2, "duplicate key"),
        ("name = \"A b\"\n", 1, "not a DNS label"),
        ("name = \n", 1, ""),
    ] {
        let error = Config::parse(text).unwrap_err().to_string();
        let place = format!("line {line}: ");
        assert!(error.contains(&place) && error.contains(said), "{text}: {error}");
    }
}

#[test]
fn a_target_must_be_an_unreserved_folder_inside_the_project() {
    let bad = [
        "..",
        "/etc",
        "a/../b",
        "./a",
        "a//b",
        "a/",
        "",
        "a\\\\b",
        "a\\u0000b",
        "a/.\\u200cgit",
        ".git",
        ".GIT/hooks",
        ".github/workflows",
        "plans",
        "Plans/x",
        "policies",
        "POLICIES",
        "trust.json",
        "countersign.toml",
        "vendor/sub/.Git/hooks",
        "rules",
        "Rules/deep",
    ];
    for path in bad {
        let text = format!("{TARGET}path = \"{path}\"\n\n[policy]\nbundles = [\"rules\"]\n");
        assert!(Config::parse(&text).is_err(), "{path}");
    }
    for path in [".", "manifests", "deploy/prod", "planserver", "my.git", "git", "été"] {
        let text = format!("{TARGET}path = \"{path}\"\n\n[policy]\nbundles = [\"rules\"]\n");
        assert!(Config::parse(&text).is_ok(), "{path}: {:?}", Config::parse(&text));
    }
    let all = format!("{TARGET}path = \"m\"\n\n[policy]\nbundles = [\".\"]\n");
    assert!(Config::parse(&all).unwrap_err().to_string().contains("cannot be a policy directory"));
}

fn folder(lines: &str) -> countersign_project::config::DirectoryTarget {
    let config = Config::parse(&format!("{TARGET}{lines}")).unwrap();
    let label = |text: &str| text.parse().unwrap();
    match config.target(&label("prod"), &label("manifests")).unwrap() {
        Target::Directory(target) => target.clone(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn trusted_files_are_excluded_from_an_enclosing_target() {
    let rules = "\n[policy]\nbundles = [\"deploy/rules\"]\n";
    let root = folder(&format!("path = \".\"\n{rules}"));
    for path in [
        "plans/a/plan.json",
        "Plans/a/plan.json",
        "policies/limits.yaml",
        "trust.json",
        "countersign.toml",
        ".github/workflows/ci.yaml",
        ".hidden/web.yaml",
        "apps/.web.yaml",
        "vendor/it/.git/config.yaml",
        "deploy/rules/a.yaml",
        "deploy/Rules/a.yaml",
    ] {
        assert!(!root.includes(path, false), "{path}");
    }
    for path in ["web.yaml", "apps/plans/web.yaml", "deploy/web.yaml", "deploy/rules.yaml"] {
        assert!(root.includes(path, false), "{path}");
    }
    let deploy = folder(&format!("path = \"deploy\"\n{rules}"));
    assert!(!deploy.includes("rules/a.yaml", false) && !deploy.includes("rules", true));
    assert!(deploy.includes("plans/a.yaml", false));
}

#[test]
fn exclude_has_the_meaning_of_a_gitignore() {
    for (patterns, out, within) in [
        (r#"["charts"]"#, &["charts/web.yaml", "a/charts/b/web.yaml"][..], &["chart/web.yaml"][..]),
        (r#"["/charts"]"#, &["charts/web.yaml"], &["a/charts/web.yaml"]),
        (r#"["charts/"]"#, &["charts/web.yaml"], &["charts"]),
        (r#"["*.json"]"#, &["a.json", "deep/er/a.json"], &["a.json.yaml"]),
        (
            r#"["apps/*/values.yaml"]"#,
            &["apps/a/values.yaml"],
            &["apps/a/b/values.yaml", "values.yaml"],
        ),
        (
            r#"["apps/**/values.yaml"]"#,
            &["apps/values.yaml", "apps/a/b/values.yaml"],
            &["values.yaml"],
        ),
        (
            r#"["overlays/*", "!overlays/prod"]"#,
            &["overlays/dev/a.yaml"],
            &["overlays/prod/a.yaml"],
        ),
        (r#"["overlays", "!overlays/prod"]"#, &["overlays/prod/a.yaml"], &[]),
        ("[]", &[], &["a.yaml"]),
    ] {
        let target = folder(&format!("path = \"m\"\nexclude = {patterns}\n"));
        for path in out {
            assert!(!target.includes(path, false), "{patterns} {path}");
        }
        for path in within {
            assert!(target.includes(path, false), "{patterns} {path}");
        }
    }
    for pattern in ["", " ", "# no", "../other", "./a", "a{b"] {
        let text = format!("{TARGET}path = \"m\"\nexclude = [\"{pattern}\"]\n");
        let error = Config::parse(&text).unwrap_err().to_string();
        assert!(
            error.contains("line 6") && error.contains("as in a .gitignore"),
            "{pattern}: {error}"
        );
    }
}

#[test]
fn a_target_that_names_its_namespaces_takes_cluster_scoped_objects_only_if_it_says_so() {
    let named = "namespaces = [\"s\"]\n";
    for (lines, cluster, everything) in [
        ("", true, true),
        ("cluster-scoped = true\n", true, true),
        ("cluster-scoped = false\n", false, false),
        (named, false, false),
        (&format!("{named}cluster-scoped = true\n"), true, false),
        (&format!("{named}cluster-scoped = false\n"), false, false),
    ] {
        let config = Config::parse(&format!("{TARGET}path = \"m\"\n{lines}")).unwrap();
        let label = |text: &str| text.parse().unwrap();
        let found = config.target(&label("prod"), &label("manifests")).unwrap();
        let Target::Directory(target) = found else { panic!("{found:?}") };
        let role = IdParts {
            group: "rbac.authorization.k8s.io".to_owned(),
            kind: "ClusterRole".to_owned(),
            namespace: String::new(),
            name: "all".to_owned(),
        };
        assert_eq!(target.covers(&role.clone().into()), cluster, "{lines}");
        assert_eq!(target.covers_everything(), everything, "{lines}");
    }
}

/// Two environments with a target each.
fn two(first: &str, second: &str) -> String {
    format!(
        "name = \"a\"\n[environments.prod.targets.t]\n{first}\n[environments.dev.targets.u]\n{second}\n"
    )
}

#[test]
fn no_object_is_reached_from_two_environments() {
    let directory =
        |path: &str, rest: &str| format!("kind = \"directory\"\npath = \"{path}\"\n{rest}");
    let cluster = |id: &str, namespace: &str| {
        format!(
            "kind = \"kubernetes\"\ncontext = \"c\"\ncluster = \"{id}\"\nca = \"{CA}\"\nnamespaces = [\"{namespace}\"]"
        )
    };
    let stacks = |stacks: &str| {
        format!(
            "kind = \"cloudformation\"\naccount = \"123456789012\"\nregion = \"r\"\nstacks = [\"{stacks}\"]"
        )
    };
    let scope = |namespace: &str| format!("namespaces = [\"{namespace}\"]\ncluster-scoped = false");
    for (first, second) in [
        (directory("m", ""), directory("m", "")),
        (directory("m", ""), directory("M", "")),
        (directory("m", ""), directory("m/inner", "")),
        (directory(".", ""), directory("m", "")),
        (directory("m", "exclude = [\"/other\"]"), directory("m/inner", "")),
        (directory("m", "exclude = [\"inner/*\", \"!inner/web\"]"), directory("m/inner", "")),
        (directory("m", "exclude = [\"dev\"]"), directory("m", "exclude = [\"prod\"]")),
        (directory("m", &scope("a")), directory("m", &scope("a"))),
        (directory("m", &scope("a")), directory("m", "")),
        (cluster("x", "a"), cluster("x", "a")),
        (stacks("shop-*"), stacks("shop-web")),
        (stacks("*"), stacks("a")),
    ] {
        let error = Config::parse(&two(&first, &second)).unwrap_err().to_string();
        assert!(error.contains("dev/u and prod/t"), "{first} {second}: {error}");
        let folders = first.contains("directory");
        assert_eq!(error.contains("`exclude`"), folders, "{error}");
    }
    for (first, second) in [
        (directory("m", ""), directory("mm", "")),
        (directory("m", &scope("a")), directory("m", &scope("b"))),
        (directory("m", "exclude = [\"/inner\"]"), directory("m/inner", "")),
        (directory("m", "exclude = [\"overlays\"]"), directory("m/overlays/dev", "")),
        (directory(".", "exclude = [\"/M\"]"), directory("m", "")),
        (cluster("x", "a"), cluster("x", "b")),
        (cluster("x", "a"), cluster("y", "a")),
        (stacks("shop-*"), stacks("shop")),
        (directory("m", ""), cluster("x", "a")),
    ] {
        let read = Config::parse(&two(&first, &second));
        assert!(read.is_ok(), "{first} {second}: {read:?}");
    }
}

#[test]
fn parts_that_contradict_themselves_are_named() {
    let cluster = &format!(
        "[environments.p.targets.c]\nkind = \"kubernetes\"\ncontext = \"c\"\ncluster = \"x\"\nca = \"{CA}\"\nnamespaces = []\n[environments.p.targets.d]\nkind = \"directory\"\npath = \"m\"\n"
    );
    let secret = |lines: &str| format!("name = \"a\"\n{cluster}[secrets.s]\n{lines}\n");
    let changed = |from: &str, to: &str| format!("name = \"a\"\n{cluster}").replace(from, to);
    let ledger = |lines: &str| format!("name = \"a\"\n[ledger]\n{lines}\n");
    let kubernetes = |line: &str| {
        let others =
            ["context = \"c\"".to_owned(), "cluster = \"x\"".to_owned(), format!("ca = \"{CA}\"")];
        let key = line.split(' ').next().unwrap();
        let others = others.iter().filter(|other| !other.starts_with(key)).map(String::as_str);
        let lines: Vec<_> = ["kind = \"kubernetes\"", line].into_iter().chain(others).collect();
        ledger(&lines.join("\n"))
    };
    let place = "pointers = [\"Secret/a/b#/data/c\"]";
    for (text, said) in [
        (secret(&format!("targets = [\"c\"]\n{place}")), "needs exactly one source"),
        (secret(&format!("env = \"A\"\nfile = \"b\"\ntargets = [\"c\"]\n{place}")), "needs exactly one"),
        (secret(&format!("command = []\ntargets = [\"c\"]\n{place}")), "command is empty"),
        (secret(&format!("env = \"A\"\ntargets = [\"x\"]\n{place}")), "no environment has"),
        (secret(&format!("env = \"A\"\ntargets = [\"d\"]\n{place}")), "takes no secrets"),
        (secret("env = \"A\"\ntargets = [\"c\"]\npointers = [\"data\"]"), "is not of the form"),
        ("name = \"a\"\n[limits]\nmax-bytes = 0\n".to_owned(), "lets nothing through"),
        ("name = \"a\"\n[limits]\nmax-depth = 65\n".to_owned(), "at most 64"),
        ("name = \"a\"\n[ledger]\nkind = \"local\"\npath = \"here\"\n".to_owned(), "not absolute"),
        (ledger("kind = \"git\"\nremote = \"-x\""), "not a valid remote name or URL"),
        (ledger("kind = \"git\"\nremote = \"\""), "not a valid remote name or URL"),
        (ledger("kind = \"git\"\nremote = \"ext::sh -c x\""), "runs a helper program"),
        (ledger("kind = \"git\"\nbranch = \"a..b\""), "not a valid branch name"),
        (ledger("kind = \"git\"\nbranch = \"-d\""), "not a valid branch name"),
        (ledger("kind = \"git\"\nbranch = \"a b\""), "not a valid branch name"),
        (ledger("kind = \"git\"\nbranch = \"a/.b\""), "not a valid branch name"),
        (ledger("kind = \"git\"\nbranch = \"a.lock\""), "not a valid branch name"),
        (ledger("kind = \"git\"\nlease-seconds = 0"), "from 1 to 3600, not 0"),
        (ledger("kind = \"git\"\ntimeout-seconds = 601"), "from 1 to 600, not 601"),
        (
            ledger("kind = \"git\"\nlease-seconds = 11\ntimeout-seconds = 6"),
            "lease-seconds (11) must be at least twice timeout-seconds (6)",
        ),
        (kubernetes("context = \"\""), "context is empty"),
        (kubernetes("cluster = \"\""), "is not the uid of a namespace"),
        (kubernetes("namespace = \"A\""), "is not a DNS label"),
        (kubernetes("namespace = \"a/b\""), "is not a DNS label"),
        (kubernetes("ca = \"sha256:00\""), "is not `sha256:` and 64 hexadecimal digits"),
        (kubernetes(&format!("ca = \"sha256:{}\"", "A".repeat(64))), "64 hexadecimal digits"),
        (kubernetes("lease-seconds = 59"), "lease-seconds (59) must be at least twice"),
        (ledger("kind = \"object-store\"\nurl = \"/tmp/x\""), "must start with s3://"),
        (ledger("kind = \"object-store\"\nurl = \"s3://k:s@b\""), "with no credentials"),
        (
            ledger("kind = \"object-store\"\nurl = \"s3://b\"\nendpoint = \"http://k:s@h\""),
            "must be a plain http(s) URL",
        ),
        (changed(CA, "sha256:00"), "is not `sha256:` and 64 hexadecimal digits"),
        (changed(CA, &format!("sha256:{}", "AB".repeat(32))), "is not `sha256:` and 64"),
        (changed(CA, &CA[7..]), "is not `sha256:` and 64"),
        (changed("cluster = \"x\"", "cluster = \"\""), "is not the uid of a namespace"),
        (changed("namespaces = []", "namespaces = []\nignore = {\"v1/ConfigMap\" = [\"/data\"]}"), "is not a kind"),
        (changed("namespaces = []", "namespaces = []\nignore = {configmap = [\"/data\"]}"), "is not a kind"),
        (changed("namespaces = []", "namespaces = []\nignore = {ConfigMap = [\"/metadata\"]}"), "identifies the object"),
        (changed("cluster = \"x\"", "cluster = \" x\""), "is not the uid of a namespace"),
        (changed("context = \"c\"", "context = \"\""), "context is empty"),
        (
            "name = \"a\"\n[environments.p.targets.t]\nkind = \"cloudformation\"\naccount = \"1\"\nregion = \"r\"\nstacks = []\n".to_owned(),
            "twelve digits",
        ),
    ] {
        let error = Config::parse(&text).unwrap_err().to_string();
        assert!(error.contains(said), "{text}: {error}");
    }
    assert!(Config::parse(&secret(&format!("env = \"A\"\ntargets = [\"c\"]\n{place}"))).is_ok());
}

#[test]
fn a_shared_ledger_has_defaults() {
    let ledger = |lines: &str| {
        let text = format!("name = \"a\"\n[ledger]\n{lines}\n");
        Config::parse(&text).unwrap().ledger
    };
    let Ledger::Git(git) = ledger("kind = \"git\"") else { panic!() };
    assert_eq!((git.remote.as_str(), git.branch.as_str()), ("origin", "countersign-ledger"));
    assert_eq!((git.lease().as_secs(), git.timeout().as_secs()), (120, 60));
    let Ledger::ObjectStore(store) = ledger("kind = \"object-store\"\nurl = \"s3://b/p\"") else {
        panic!()
    };
    assert_eq!((store.url.as_str(), &store.region, &store.endpoint), ("s3://b/p", &None, &None));
    assert_eq!((store.lease().as_secs(), store.timeout().as_secs()), (60, 30));
    let lines = format!("kind = \"kubernetes\"\ncontext = \"c\"\ncluster = \"x\"\nca = \"{CA}\"");
    let Ledger::Kubernetes(cluster) = ledger(&lines) else { panic!() };
    assert_eq!((cluster.context.as_str(), cluster.namespace.as_str()), ("c", "countersign"));
    assert_eq!((cluster.lease().as_secs(), cluster.timeout().as_secs()), (60, 30));
}

/// A plan must not be able to change what says that it was applied.
#[test]
fn a_ledger_in_the_scope_of_a_target_is_refused() {
    let text = |cluster: &str, namespace: &str| {
        format!(
            "name = \"a\"\n[environments.p.targets.c]\nkind = \"kubernetes\"\ncontext = \"c\"\n\
             cluster = \"x\"\nca = \"{CA}\"\nnamespaces = [\"shop\", \"countersign\"]\n\
             [environments.p.ledger]\nkind = \"kubernetes\"\ncontext = \"other\"\n\
             cluster = \"{cluster}\"\nca = \"{CA}\"\nnamespace = \"{namespace}\"\n"
        )
    };
    for namespace in ["shop", "countersign"] {
        let error = Config::parse(&text("x", namespace)).unwrap_err().to_string();
        let said = "environments.p.ledger: its namespace is in the scope of target p/c";
        assert!(error.contains(said), "{error}");
    }
    Config::parse(&text("y", "countersign")).unwrap();
    Config::parse(&text("x", "ledger")).unwrap();
}

#[test]
fn a_bundle_is_a_folder_or_a_table() {
    let parse =
        |bundles: &str| Config::parse(&format!("name = \"a\"\n[policy]\nbundles = {bundles}\n"));
    let table = "{path = \"policy\", input = \"object\", namespaces = [\"main\", \"k8s.*\"]}";
    let config = parse(&format!("[\"rules\", {table}, {{path = \"more\"}}]")).unwrap();
    let found: Vec<(&str, PolicyInput, usize)> = config
        .policy
        .bundles
        .iter()
        .map(|bundle| (bundle.path.as_str(), bundle.input, bundle.namespaces.len()))
        .collect();
    assert_eq!(
        found,
        [
            ("rules", PolicyInput::Plan, 0),
            ("policy", PolicyInput::Object, 2),
            ("more", PolicyInput::Plan, 0),
        ]
    );
    for (bundles, says) in [
        ("[{path = \"a\", inptu = \"object\"}]", "did you mean `input`?"),
        ("[{path = \"a\", input = \"objects\"}]", "did you mean `object`?"),
        ("[{path = \"../a\"}]", "is not a directory inside the project"),
        ("[{input = \"object\"}]", "missing field `path`"),
        ("[{path = \".\", input = \"object\"}]", "cannot be a policy directory"),
        ("[{path = \"a\", namespaces = [\"main\"]}]", "`namespaces` without `input = \"object\"`"),
        ("[1]", "a directory, or a table"),
    ] {
        let error = parse(bundles).unwrap_err().to_string();
        assert!(error.contains(says), "{bundles}: {error}");
    }
    let folder = format!("{TARGET}path = \"policy/x\"\n\n[policy]\nbundles = [{table}]\n");
    assert!(Config::parse(&folder).is_err());
}

#[test]
fn after_orders_environments_and_targets_of_every_kind() {
    let parse = |dev: &str, prod: &str, target: &str| {
        Config::parse(&format!(
            "{TARGET}path = 'prod'\n[environments.prod]\nafter = [{prod}]\n[environments.staging]\nafter = ['dev']\n\
             [environments.dev]\nafter = [{dev}]\n[environments.dev.targets.web]\nkind = 'directory'\npath = 'dev'\nafter = [{target}]\n"
        ))
    };
    // An environment without targets passes the order on.
    let config = parse("", "'staging'", "").unwrap();
    let (environment, _, target) = config.all_targets().last().unwrap();
    assert_eq!(config.applied_before(environment, target), ["dev/web"]);
    for (dev, prod, target, problem) in [
        ("'prod'", "'staging'", "", "forms a cycle"),
        ("", "'stagin'", "", "stagin, which is not an environment"),
        ("", "'staging'", "'prod/manifests'", "forms a cycle"),
        ("", "", "'api'", "dev/api, which is not a target"),
    ] {
        let error = parse(dev, prod, target).unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}

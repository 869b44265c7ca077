//! What can be built is reviewed, also beside a part that cannot. That part never passes `--fail-on`.

use serde_json::{Value, json};

use super::diff::{CLAIM, FLUX, with_programs, without_project};
use crate::team::requests::team::{Team, config_map};

const CHART: &str = "apiVersion: v2\nname: web\nversion: 1.0.0\n";
const SIZE: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {size: '{{ .Values.web.size }}'}\n";
const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
    metadata: {name: web, namespace: shop}\n\
    spec: {chart: {spec: {chart: chart, sourceRef: {kind: GitRepository, name: flux-system}}}}\n";
const KSOPS: &str = "apiVersion: viaduct.ai/v1\nkind: ksops\nfiles: [login.enc.yaml]\n\
    metadata: {name: secrets, annotations: {config.kubernetes.io/function: 'exec: {path: ksops}'}}\n";

fn encrypted(name: &str, namespace: &str, keys: &[&str]) -> String {
    let values = keys
        .iter()
        .map(|key| format!("  {key}: ENC[AES256_GCM,data:{key},iv:aXY=,tag:dGFn,type:str]\n"));
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
         stringData:\n{}sops: {{mac: '{}'}}\n",
        values.collect::<String>(),
        keys.len()
    )
}

fn diff(team: &Team, edit: &str) -> Value {
    team.json(&with_programs(&format!("{edit}; cs diff")))
}

/// `ACTION Kind/namespace/name` for each change of an object or a record.
fn changes(diff: &Value) -> Vec<String> {
    let reviews = diff["reviews"].as_array().unwrap().iter();
    let all = reviews.flat_map(|review| review["changes"].as_array().unwrap());
    let line = |change: &Value| {
        let (group, id) = change["id"].as_str().unwrap().split_once('/').unwrap();
        let is_file = group == countersign_manifest::document::edited_file::GROUP;
        (!is_file).then(|| format!("{} {id}", change["action"].as_str().unwrap()))
    };
    let mut lines: Vec<String> = all.filter_map(line).collect();
    lines.sort();
    lines
}

fn warnings(diff: &Value) -> String {
    let reviews = diff["reviews"].as_array().unwrap().iter();
    reviews.map(|review| review["verdict"]["warn"].to_string()).collect()
}

#[track_caller]
fn assert_no_yes(team: &Team) {
    // The code is 2 if what was read reaches the threshold by itself.
    let (code, said) = team.run(&with_programs("cs diff --fail-on data-loss"));
    assert!(matches!(code, 1 | 2), "{said}");
}

#[test]
fn a_release_that_is_built_without_some_values_is_not_called_unrendered() {
    let release =
        RELEASE.replacen("spec: {", "spec: {valuesFrom: [{kind: ConfigMap, name: more}], ", 1);
    let team = without_project(&[
        ("cluster/app.yaml", FLUX),
        ("app/release.yaml", &release),
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "web: {size: small}\n"),
        ("chart/templates/size.yaml", SIZE),
    ]);
    let text = team.ok(&with_programs("sed -i s/small/large/ chart/values.yaml; cs -q diff"));
    assert!(text.contains("small -> large") && !text.contains("Not rendered:"), "{text}");
    assert!(text.contains("Values unknown: HelmRelease shop/web"), "{text}");
}

#[test]
fn an_overlay_is_built_without_its_remote_base() {
    let overlay = "resources: [a.yaml, claim.yaml, 'https://git.example/base.yaml']\n";
    let team = without_project(&[
        ("prod/kustomization.yaml", overlay),
        ("prod/a.yaml", &config_map("a")),
        ("prod/claim.yaml", CLAIM),
    ]);
    let edited = diff(&team, "sed -i s/one/two/ prod/a.yaml");
    assert_eq!(changes(&edited), ["update ConfigMap/shop/a"]);
    assert_no_yes(&team);
    let dropped = diff(&team, "save; sed -i 's/claim.yaml, //' prod/kustomization.yaml");
    assert_eq!(changes(&dropped), ["delete PersistentVolumeClaim/shop/uploads"]);
    assert_eq!(dropped["class"], "data-loss");
}

#[test]
fn a_chart_is_built_without_its_remote_dependency() {
    let dependency =
        "dependencies: [{name: redis, version: 1.2.0, repository: 'https://charts.example'}]\n";
    let team = without_project(&[
        ("clusters/prod/web.yaml", RELEASE),
        ("chart/Chart.yaml", &format!("{CHART}{dependency}")),
        ("chart/values.yaml", "web: {size: small}\n"),
        ("chart/templates/web.yaml", SIZE),
    ]);
    let edited = changes(&diff(&team, "sed -i s/small/large/ chart/values.yaml"));
    assert!(edited.contains(&"update ConfigMap/shop/web".to_owned()), "{edited:?}");
    assert_no_yes(&team);
}

#[test]
fn a_release_that_nothing_follows_says_that_its_chart_was_not_built() {
    let release = RELEASE.replace("spec: {chart:", "spec: {values: {size: small}, chart:");
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/a.yaml", &config_map("a")),
        ("apps/web/kustomization.yaml", "resources: [release.yaml]\ncommonAnnotations: {a: b}\n"),
        ("apps/web/release.yaml", &release),
    ]);
    let edited = diff(&team, "sed -i s/small/large/ apps/web/release.yaml");
    assert_eq!(changes(&edited), ["update HelmRelease/shop/web"]);
    team.says(&with_programs("cs diff"), 0, "Not rendered: the chart of HelmRelease web");
}

#[test]
fn code_that_describes_infrastructure_is_never_called_not_deployed() {
    for marker in ["cdk8s.yaml", "cdk.json", "Pulumi.yaml"] {
        let team = without_project(&[
            (marker, "{}\n"),
            ("dist/a.yaml", &config_map("a")),
            ("lib/database.ts", "const size = 'small';\n"),
        ]);
        let edit = "sed -i s/small/large/ lib/database.ts; cs diff || true";
        team.says(&with_programs(edit), 0, "Not understood: lib/database.ts");
        assert_no_yes(&team);
    }
}

#[test]
fn ksops_hides_only_the_values_of_its_secrets() {
    let team = without_project(&[
        ("prod/kustomization.yaml", "resources: [a.yaml]\ngenerators: [ksops.yaml]\n"),
        ("prod/a.yaml", &config_map("a")),
        ("prod/ksops.yaml", KSOPS),
        ("prod/login.enc.yaml", &encrypted("login", "shop", &["user"])),
    ]);
    team.ok(&with_programs("sed -i s/one/two/ prod/a.yaml; cs diff --fail-on data-loss; save"));
    team.write("prod/login.enc.yaml", &encrypted("login", "shop", &["user", "password"]));
    assert_eq!(changes(&diff(&team, "true")), ["update Secret/shop/login"]);

    // Neither another program nor another kind is taken for a generator of Secrets.
    for edit in ["s/path: ksops/path: own.sh/", "s/kind: Secret/kind: Job/"] {
        team.ok(&format!("git checkout -q .; sed -i '{edit}' prod/*"));
        assert_no_yes(&team);
    }
}

#[test]
fn a_deleted_secret_of_ksops_loses_no_data_and_no_other_can_claim_that() {
    let claim = "apiVersion: v1\nkind: Secret\nstringData: {user: '${USER}'}\n\
        metadata: {name: login, namespace: shop, annotations: {countersign.invalid/encrypted-in-git: 'true'}}\n";
    for (entries, loses_data) in
        [("[a.yaml]\ngenerators: [ksops.yaml]", false), ("[a.yaml, claim.yaml]", true)]
    {
        let team = without_project(&[
            ("clusters/prod/app.yaml", FLUX),
            ("app/kustomization.yaml", &format!("resources: {entries}\n")),
            ("app/a.yaml", &config_map("a")),
            ("app/claim.yaml", claim),
            ("app/ksops.yaml", KSOPS),
            ("app/login.enc.yaml", &encrypted("login", "shop", &["user"])),
        ]);
        team.write("app/kustomization.yaml", "resources: [a.yaml]\n");
        let text = team.ok(&with_programs("cs -q diff"));
        assert!(text.contains("Secret shop/login"), "{text}");
        assert_eq!(text.contains("DATA-LOSS"), loses_data, "{text}");
    }
    let plain = without_project(&[("app/a.yaml", &config_map("a")), ("app/claim.yaml", claim)]);
    plain.says(&with_programs("rm app/claim.yaml; cs -q diff"), 0, "DATA-LOSS");
}

#[test]
fn a_new_sops_value_changes_no_other() {
    let variables = "prune: true, postBuild: {substituteFrom: [{kind: Secret, name: variables}]}";
    let secret = |keys: &[&str]| encrypted("variables", "flux-system", keys);
    let team = without_project(&[
        ("clusters/prod/app.yaml", &FLUX.replace("prune: true", variables)),
        ("clusters/prod/variables.yaml", &secret(&["DOMAIN"])),
        ("app/a.yaml", &config_map("a").replace("one", "'${DOMAIN}'")),
    ]);
    team.write("clusters/prod/variables.yaml", &secret(&["DOMAIN", "TOKEN"]));
    assert_eq!(changes(&diff(&team, "true")), ["update Secret/flux-system/variables"]);
    let rotated = diff(&team, "sed -i s/data:DOMAIN/data:other/ clusters/prod/variables.yaml");
    assert!(changes(&rotated).contains(&"update ConfigMap/shop/a".to_owned()));
}

#[test]
fn the_namespace_of_a_cluster_scoped_object_is_ignored() {
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
        metadata: {name: regions.shop.example}\n\
        spec: {group: shop.example, scope: Cluster, names: {kind: Region, plural: regions}, versions: []}\n";
    let objects = "apiVersion: shop.example/v1\nkind: Region\nmetadata: {name: north, namespace: shop}\n\
        spec: {weight: 1}\n---\napiVersion: scheduling.k8s.io/v1\nkind: PriorityClass\n\
        metadata: {name: low, namespace: shop}\nvalue: 5\ndescription: 'weight: 1'\n";
    let files = [("app/definition.yaml", definition), ("app/objects.yaml", objects)];
    let plain = without_project(&files);
    let edited = diff(&plain, "sed -i 's/weight: 1/weight: 2/' app/objects.yaml");
    assert_eq!(changes(&edited), ["update PriorityClass//low", "update Region//north"]);

    let flux = without_project(&[files[0], files[1], ("clusters/prod/app.yaml", FLUX)]);
    let deleted = diff(&flux, "rm app/definition.yaml");
    assert_eq!(changes(&deleted), ["delete CustomResourceDefinition//regions.shop.example"]);
}

#[test]
fn a_chart_sees_the_kinds_that_every_cluster_has() {
    let test = "{{ if .Capabilities.APIVersions.Has \"policy/v1/PodDisruptionBudget\" }}";
    let team = without_project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "web: {size: small}\n"),
        ("chart/templates/web.yaml", &format!("{test}\n{SIZE}{{{{ end }}}}\n")),
    ]);
    let edited = changes(&diff(&team, "sed -i s/small/large/ chart/values.yaml"));
    assert!(edited[0].starts_with("update ConfigMap/"), "{edited:?}");
}

#[test]
fn the_checked_out_branch_needs_no_download() {
    let application = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: app, namespace: argocd}\n\
        spec: {source: {repoURL: 'https://git.example/shop', targetRevision: rendered, path: app}}\n";
    let team = without_project(&[("root/app.yaml", application), ("app/a.yaml", &config_map("a"))]);
    team.ok("git remote set-head origin main; git remote set-url origin https://git.example/shop");
    let edited = diff(&team, "git switch -qc rendered; sed -i s/one/two/ app/a.yaml");
    assert_eq!(changes(&edited), ["update ConfigMap/shop/a"]);
    assert_eq!(edited["notDownloaded"], json!([]));
}

#[test]
fn a_guessed_entry_point_that_does_not_build_has_only_its_own_files() {
    let parked = FLUX.replace("./app", "./parked/app").replace("GitRepository", "ExternalArtifact");
    let (settings, release) = (config_map("a"), RELEASE.replace("chart: chart", "chart: wiki"));
    let files = [
        ("clusters/prod/app.yaml", FLUX),
        ("app/a.yaml", &settings),
        ("parked/ks.yaml", &parked),
        ("parked/app/release.yaml", &release),
    ];
    let team = without_project(&files);
    let unrelated = diff(&team, "sed -i s/one/two/ app/a.yaml");
    assert_eq!(changes(&unrelated), ["update ConfigMap/shop/a"]);
    let own = diff(&team, "git checkout -q .; sed -i s/wiki/chat/ parked/app/release.yaml");
    assert_eq!(own["paths"], json!({"parked/app/release.yaml": "not-understood"}));
    assert_no_yes(&team);

    // The flag takes the highest quorum.
    let project = Team::new("", &files);
    let plan = "sed -i s/wiki/chat/ parked/app/release.yaml; cs plan; cs review plans/*other-files";
    project.says(&with_programs(plan), 0, "effect-unknown");
}

#[test]
fn a_cluster_that_an_edit_does_not_touch_is_not_built() {
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("clusters/test/app.yaml", &FLUX.replace("./app", "./trial")),
        ("app/a.yaml", &config_map("a")),
        ("trial/b.yaml", &config_map("only-in-test")),
    ]);
    let builds = "grep -rl only-in-test ~ --include '*.objects' | wc -l";
    assert_eq!(changes(&diff(&team, "sed -i s/one/two/ app/a.yaml")), ["update ConfigMap/shop/a"]);
    assert_eq!(team.ok(builds).trim(), "0");
    let edited = diff(&team, "save; sed -i s/one/two/ trial/b.yaml");
    assert_eq!(changes(&edited), ["update ConfigMap/shop/only-in-test"]);
    assert_eq!(team.ok(builds).trim(), "2");
}

#[test]
fn a_folder_of_releases_is_an_entry_point() {
    let team = without_project(&[("clusters/prod/web.yaml", RELEASE)]);
    let edited = diff(&team, "sed -i 's/^spec: {/&interval: 5m, /' clusters/prod/web.yaml");
    assert_eq!(edited["reviews"][0]["target"]["identity"]["render"], "flux");
}

#[test]
fn a_reference_that_nothing_provides_is_a_warning() {
    let team =
        without_project(&[("clusters/prod/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let depending_on = |name: &str| {
        let spec = format!("./more, dependsOn: [{{name: {name}}}]");
        team.write(
            "clusters/prod/more.yaml",
            &FLUX.replace("name: app", "name: more").replace("./app", &spec),
        );
        team.write("more/b.yaml", &config_map("b"));
        warnings(&diff(&team, "true"))
    };
    assert_eq!(depending_on("app"), "[]");
    assert!(
        depending_on("ap").contains("depends on Kustomization flux-system/ap, which was not found")
    );
}

#[test]
fn a_new_key_that_the_chart_does_not_use_is_a_warning() {
    let chart = [
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "old: unused\nweb:\n  size: small\n"),
        ("chart/templates/web.yaml", SIZE),
    ];
    for files in [chart.to_vec(), [&chart[..], &[("clusters/prod/web.yaml", RELEASE)]].concat()] {
        let team = without_project(&files);
        let edit =
            "sed -i s/small/large/ chart/values.yaml; sed -i s/1.0.0/1.0.1/ chart/Chart.yaml";
        assert_eq!(warnings(&diff(&team, edit)), "[]");
        // No object changes, so there is no plan that could have the warning.
        let said =
            diff(&team, "save; echo '  sise: huge' >> chart/values.yaml")["warnings"].to_string();
        assert!(said.contains("web.sise") && !said.contains("old"), "{said}");
        team.says(&with_programs("cs diff"), 0, "the value web.sise changes nothing");
        let beside_an_effect = diff(&team, "sed -i s/large/huge/ chart/values.yaml");
        assert!(warnings(&beside_an_effect).contains("web.sise"), "{beside_an_effect}");
        assert_eq!(beside_an_effect["warnings"].to_string(), "[]");
    }
}

#[test]
fn the_mask_of_a_secret_is_not_validated() {
    let team = Team::new("", &[("clusters/prod/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    team.write(
        "unlisted.yaml",
        "apiVersion: v1\nkind: Secret\nmetadata: {name: a, namespace: shop}\ndata: {a: c2FtcGxl}\n",
    );
    let text = team.ok(&with_programs("cs -q diff"));
    assert!(text.contains("Secret shop/a") && !text.contains("base64"), "{text}");
}

#[test]
fn references_are_checked_beside_a_missing_base() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\n\
        spec: {containers: [{name: web, image: 'web:1', envFrom: [{configMapRef: {name: shared}}]}]}\n";
    let overlay =
        "namespace: shop\nresources: [pod.yaml, map.yaml, 'https://git.example/a/base.yaml']\n";
    for (file, finding) in [("map", "OUTAGE"), ("pod", "missing_reference")] {
        let team = without_project(&[
            ("app/kustomization.yaml", overlay),
            ("app/pod.yaml", pod),
            ("app/map.yaml", &config_map("shared")),
        ]);
        let edit = format!("sed -i s/shared/shard/ app/{file}.yaml; cs -q diff");
        team.says(&with_programs(&edit), 0, finding);
    }
}

#[test]
fn a_value_that_is_looked_up_is_not_compared() {
    let lookup = r#"lookup "v1" "ConfigMap" "shop" "web" | dig "data" "size" .Values"#;
    let team = without_project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "web: {size: small}\n"),
        ("chart/templates/a.yaml", &SIZE.replace(".Values", lookup)),
    ]);
    let edit = "sed -i s/small/large/ chart/values.yaml; cs -q diff";
    team.says(&with_programs(edit), 0, "WARNING by policy chart_lookup");
}

#[test]
fn flux_refuses_an_encrypted_secret_or_applies_its_ciphertext_without_decryption() {
    let decrypting = FLUX.replace("spec: {", "spec: {decryption: {provider: sops}, ");
    for (root, field, is_refused, warns) in [
        (FLUX, "data", true, false),
        (FLUX, "stringData", false, true),
        (&decrypting, "data", false, false),
        (&decrypting, "stringData", false, false),
    ] {
        let team = without_project(&[("cluster/app.yaml", root), ("app/a.yaml", &config_map("a"))]);
        let secret = encrypted("login", "shop", &["password"]).replace("stringData", field);
        team.write("app/login.yaml", &secret);
        let text = team.ok(&with_programs("cs -q diff"));
        assert_eq!(text.starts_with("WILL NOT APPLY"), is_refused, "{text}");
        assert_eq!(text.contains("WARNING by policy undecrypted_secret"), warns, "{text}");
    }
}

#[test]
fn a_chart_that_cannot_be_rendered_gives_up_no_definition() {
    let definition = "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
        metadata: {name: toys.shop.example}\nspec: {group: shop.example, names: {kind: Toy}}\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/release.yaml", RELEASE),
        ("chart/Chart.yaml", CHART),
        ("chart/crds/toys.yaml", definition),
        ("chart/values.yaml", "web: {size: small}\n"),
        ("chart/templates/web.yaml", SIZE),
    ]);
    let edit =
        "sed -i 's/GitRepository, name: flux-system/HelmRepository, name: far/' app/release.yaml";
    let text = team.ok(&with_programs(&format!("{edit}; cs -q diff")));
    assert!(text.contains("Not rendered, and not deleted: CustomResourceDefinition"), "{text}");
    assert!(!text.contains("no longer deploys it") && !text.contains("to forget"), "{text}");
}

#[test]
fn many_variables_that_are_not_set_take_one_line() {
    let root = FLUX.replace("spec: {", "spec: {postBuild: {substitute: {other: a}}, ");
    let map = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: shop}\n\
        data: {size: small, script: 'run ${A} ${B} ${C} ${D} ${E}'}\n";
    let team = without_project(&[("cluster/app.yaml", &root), ("app/a.yaml", map)]);
    let text = team.ok(&with_programs("sed -i s/small/large/ app/a.yaml; cs -q diff"));
    assert_eq!(text.matches("is not set, so").count(), 1, "{text}");
    assert!(text.contains("lists 4 more reasons"), "{text}");
    assert!(text.contains("May not apply: ") && !text.contains("ot rendered"), "{text}");
}

#[test]
fn flux_refuses_a_key_that_a_chart_prints_twice_as_kustomize_does() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata:\n  size: small\n\
        \x20 {{ .Values.key }}: large\n";
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        (
            "app/release.yaml",
            &RELEASE.replace("spec: {chart: {spec", "spec: {values: {key: other}, chart: {spec"),
        ),
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", template),
    ]);
    for key in ["color", "size"] {
        let (code, _) = team.run(&with_programs(&format!(
            "out=$(mktemp -d); helm template chart --set key={key} >$out/all.yaml; \
             echo 'resources: [all.yaml]' >$out/kustomization.yaml; kustomize build $out"
        )));
        assert_eq!(code != 0, key == "size");
        let edit = format!("sed -i -E 's/key: [a-z]+/key: {key}/' app/release.yaml");
        let text = team.ok(&with_programs(&format!("{edit}; cs -q diff")));
        assert_eq!(text.starts_with("WILL NOT APPLY"), code != 0, "{text}");
        assert_eq!(text.contains("/data/size twice"), code != 0, "{text}");
    }
}

#[test]
fn one_image_counts_once_whether_its_tag_is_a_value_of_its_own_or_not() {
    let release = |name: &str, image: &str| {
        RELEASE
            .replace("name: web", &format!("name: {name}"))
            .replace("GitRepository, name: flux-system", "HelmRepository, name: far")
            .replace(
                "spec: {chart: {spec",
                &format!("spec: {{values: {{image: {image}}}, chart: {{spec"),
            )
    };
    let team = without_project(&[
        ("clusters/prod/app.yaml", FLUX),
        ("app/a.yaml", &release("a", "{repository: registry.example/init, tag: v1.4}")),
        ("app/b.yaml", &release("b", "'registry.example/init:v1.4'")),
    ]);
    let text = team.ok(&with_programs("sed -i s/v1.4/v1.5/ app/*; cs -q diff"));
    assert!(text.starts_with("Image init v1.4 -> v1.5"), "{text}");
}

#[test]
fn an_object_that_is_encrypted_as_a_whole_is_not_deleted_by_a_new_ciphertext() {
    let hidden = |data: &str| format!("ENC[AES256_GCM,data:{data},iv:aXY=,tag:dGFn,type:str]");
    let secret = format!(
        "apiVersion: {}\nkind: {}\nmetadata:\n  name: {}\nstringData:\n  key: {}\nsops: {{mac: a}}\n",
        hidden("old1"),
        hidden("old2"),
        hidden("name"),
        hidden("old3")
    );
    let team = without_project(&[
        ("app/kustomization.yaml", "resources: [a.yaml]\n"),
        ("app/a.yaml", &secret),
        ("root/app.yaml", &super::nothing_invented::application("path: app")),
    ]);
    let text = team.ok(&with_programs("sed -i s/old/new/ app/a.yaml; cs -q diff"));
    assert!(text.contains("~ Encrypted") && !text.contains("DENIED"), "{text}");
}

#[test]
fn a_host_that_moves_into_the_values_of_a_missing_chart_may_still_be_served() {
    let route = "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\n\
        metadata: {name: web, namespace: shop}\nspec: {hostnames: [shop.example]}\n";
    let remote = super::nothing_invented::application("path: app").replace(
        "source: {repoURL: 'https://git.example/shop', path: app}",
        "sources: [{repoURL: 'https://git.example/shop', path: app, ref: own}, \
         {repoURL: 'https://charts.example', chart: web, targetRevision: 1.0.0, helm: {valueFiles: [$own/values.yaml]}}]",
    );
    for (host, is_possible) in [("shop.example", true), ("other.example", false)] {
        let team = without_project(&[
            ("root/app.yaml", &remote),
            ("app/route.yaml", route),
            ("app/a.yaml", &config_map("a")),
            ("values.yaml", "size: 1\n"),
        ]);
        let edit = format!("rm app/route.yaml; echo 'host: {host}' >>values.yaml");
        let text = team.ok(&with_programs(&format!("{edit}; cs -q diff")));
        assert_eq!(text.contains("now serves its hosts"), is_possible, "{text}");
    }
}

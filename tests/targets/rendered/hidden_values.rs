//! A review hides the values of secrets, and still tells what happens to them.

use super::diff::{FLUX, with_programs, without_project};
use super::nothing_invented::{CHART, application, review};
use crate::team::requests::team::config_map;

#[test]
fn a_secret_with_the_name_of_its_folder_hides_values_and_no_remark() {
    let overlay = "secretGenerator: [{name: login, envs: [login.env]}]\n";
    let team = without_project(&[
        ("helpdesk/kustomization.yaml", overlay),
        ("helpdesk/login.env", "A=x\n"),
    ]);
    team.write("helpdesk/login.env", "A=helpdesk\nB=CANARY-horse\n");
    team.write(
        "helpdesk/kustomization.yaml",
        &format!("{overlay}# the helpdesk logs in\n# A: helpdesk\n# CANARY-horse\n"),
    );
    let text = review(&team, "true");
    assert!(text.contains("the helpdesk logs in"), "{text}");
    assert!(
        ["=helpdesk", "A: helpdesk", "CANARY"].iter().all(|value| !text.contains(value)),
        "{text}"
    );
}

#[test]
fn a_secret_number_is_hidden_although_helm_prints_it_with_an_exponent() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\ndata: {a: {{ .Values.word | toString | b64enc }} }\n";
    let team = without_project(&[
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "word: zebra\n"),
        ("web/templates/a.yaml", secret),
    ]);
    let json =
        team.ok(&with_programs("echo 'word: 91827364' >web/values.yaml; cs -q diff -o json"));
    assert!(json.contains("+word:") && !json.contains("1827364"), "{json}");
}

#[test]
fn a_secret_that_moves_is_not_called_new() {
    let values = "a:\n  password: Zq81first\nb:\n  password: Zq72second\n";
    let team = without_project(&[
        ("web/Chart.yaml", CHART),
        ("web/templates/a.yaml", &config_map("a")),
        ("web/values.yaml", values),
    ]);
    let text = review(&team, "sed -i '2s/81first/72second/; 4s/72second/81first/' web/values.yaml");
    assert!(text.contains("(hidden, moved here)") && !text.contains("(hidden, new)"), "{text}");
    assert!(!text.contains("Zq"), "{text}");
}

#[test]
fn a_value_that_begins_like_a_block_is_not_shown() {
    let team = without_project(&[("app/a.yaml", &config_map("a"))]);
    for mark in ['|', '>'] {
        let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: b}\nstringData:\n";
        team.write("app/b.yaml", &format!("{secret}  a: {mark}Zq81first\n"));
        let (_, text) = team.run(&with_programs("cs -q diff -o markdown"));
        assert!(text.contains("b.yaml") && !text.contains("Zq81"), "{text}");
    }
}

#[test]
fn a_password_that_is_the_name_of_its_application_hides_no_address() {
    let team = without_project(&[("forge/values.yaml", "password: forge\nurl: /forge/old\n")]);
    let text = review(&team, "sed -i s/old/new/ forge/values.yaml");
    assert!(text.contains("+url: /forge/new") && !text.contains("password: forge"), "{text}");
}

#[test]
fn a_generated_secret_names_its_keys() {
    let team = without_project(&[
        ("app/kustomization.yaml", "secretGenerator: [{name: login, envs: [login.env]}]\n"),
        ("app/login.env", "ALPHA=Zq81first\nBETA=Zq72second\n"),
    ]);
    let text = review(&team, "sed -i s/first/third/ app/login.env");
    assert!(text.contains("may change: ALPHA, BETA") && !text.contains("Zq"), "{text}");
}

#[test]
fn a_comment_has_no_new_value_that_a_template_hashes() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\nstringData: {a: {{ .Values.word | toString | sha256sum }} }\n";
    let team = without_project(&[
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", "size: small\n"),
        ("web/templates/a.yaml", secret),
        ("web/templates/b.yaml", &config_map("b").replace("one", "'{{ .Values.size }}'")),
        ("web/templates/c.yaml", &config_map("c")),
    ]);
    team.write("web/values.yaml", "size: large\nword: zebra\n");
    let text =
        team.ok(&with_programs("sed -i s/one/two/ web/templates/c.yaml; cs -q diff -o markdown"));
    assert!(
        text.contains("large") && text.contains("may become a Secret") && !text.contains("zebra"),
        "{text}"
    );
}

#[test]
fn a_secret_in_an_overlay_that_does_not_render_is_named() {
    let team = without_project(&[
        (
            "app/kustomization.yaml",
            "resources: [a.yaml, login.yaml, missing.yaml]\nnamePrefix: x-\n",
        ),
        ("app/a.yaml", &config_map("a")),
        (
            "app/login.yaml",
            "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {a: Zq81one}\n",
        ),
    ]);
    let text = review(&team, "sed -i s/one/two/ app/*.yaml");
    assert!(text.contains(": app/login.yaml\n") && !text.contains("Zq81"), "{text}");
}

#[test]
fn a_secret_that_moves_to_another_file_keeps_its_values() {
    let secret = |name: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: {name}}}\nimmutable: true\nstringData: {{a: Zq81{name}}}\n"
        )
    };
    let team = without_project(&[("app/a.yaml", &secret("one")), ("app/b.yaml", &secret("two"))]);
    for edit in ["mv app/a.yaml app/c.yaml", "mv app/b.yaml app/a.yaml; mv app/c.yaml app/b.yaml"] {
        let text = review(&team, edit);
        assert!(
            ["~ Secret", "DENIED", "Zq81", ".invalid"].iter().all(|word| !text.contains(word)),
            "{text}"
        );
    }
}

#[test]
fn a_comment_hides_an_inline_value_that_becomes_a_secret() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\ndata: {a: {{ .Values.word | toString | b64enc }} }\n";
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\n\
        spec:\n  chart: {spec: {chart: web, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}\n  \
        values:\n    size: small\n    word: OLD\n";
    let object =
        application("path: web, helm: {valuesObject: {\n  size: small,\n  word: OLD\n  }}");
    let text = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: web, namespace: argocd}\n\
        spec:\n  destination: {namespace: shop}\n  source:\n    repoURL: https://git.example/shop\n    path: web\n    \
        helm:\n      values: |\n        size: small\n        word: OLD\n";
    for (path, manifest) in
        [("app/web.yaml", release), ("root/web.yaml", &object), ("root/web.yaml", text)]
    {
        for [old, new] in [["zebrafish", "aardvark"], ["okapi", "large-size"], ["918273", "564738"]]
        {
            let manifest = manifest.replace("OLD", old);
            let mut files = vec![
                (path, manifest.as_str()),
                ("web/Chart.yaml", CHART),
                ("web/templates/a.yaml", secret),
            ];
            files.extend((path == "app/web.yaml").then_some(("cluster/app.yaml", FLUX)));
            let team = without_project(&files);
            let edit = format!("sed -i 's/{old}/{new}/; s/small/large/' {path}");
            let comment = team.ok(&with_programs(&format!("{edit}; cs -q diff -o markdown")));
            assert!(comment.contains("Secret shop/web") && comment.contains("large"), "{comment}");
            assert!(!comment.contains(old) && !comment.contains(new), "{comment}");
        }
    }
}

#[test]
fn a_comment_hides_a_secret_in_the_other_inputs_of_an_application() {
    let template = "apiVersion: v1\nkind: Secret\nmetadata: {name: web}\nstringData: {a: {{ .Values.word }} }\n";
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: web, namespace: shop}\n\
        spec:\n  chart: {spec: {chart: web, sourceRef: {kind: GitRepository, name: flux-system, namespace: flux-system}}}\n";
    let values = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: values, namespace: shop}\n\
        data:\n  values.yaml: |\n    size: small\n    word: CANARY-old\n";
    let from_map =
        format!("{release}  valuesFrom: [{{kind: ConfigMap, name: values}}]\n---\n{values}");
    let inner = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: inner, namespace: flux-system}\n\
        spec:\n  path: inner\n  prune: true\n  sourceRef: {kind: GitRepository, name: flux-system}\n";
    let variable = format!(
        "{inner}  postBuild:\n    substitute:\n      SIZE: small\n      WORD: CANARY-old\n"
    );
    let patch = format!(
        "{inner}  patches:\n  - target: {{kind: Secret}}\n    patch: |\n      # small\n      \
         - {{op: replace, path: /stringData/a, value: CANARY-old}}\n"
    );
    let on_next_line = from_map.replace("word: ", "word: |-\n      ");
    let quoted = from_map.replace(
        "|\n    size: small\n    word: CANARY-old",
        "\"word: CANARY-old\\n\"\n  size: small",
    );
    let in_one_string = from_map.replace(
        "|\n    size: small\n    word: CANARY-old",
        "\"size: small\\nword: CANARY-old\\n\"",
    );
    let wrapped = in_one_string.replace("\\nword", "\\n\\\n    word");
    let with_trailing_space = from_map.replace("CANARY-old", "CANARY-old ");
    let with_inline_copy = format!("{release}  values:\n    small:\n      word: CANARY-old\n");
    let with_inner_secret = format!(
        "{from_map}  more: |\n    kind: Secret\n    metadata: {{name: a}}\n    stringData:\n      \
         a: CANARY-old\n      b: |\n        CANARY-old-block\n"
    );
    let edit = "sed -i 's/CANARY-old/CANARY-new/; s/small/large/' app/web.yaml";
    let move_into_release = "echo '{}' > web/values.yaml
        printf '  values:\\n    size: large\\n    word: CANARY-old\\n' >> app/web.yaml";
    for (manifest, edit) in [
        (from_map.as_str(), edit),
        (&from_map, "sed -i s/small/large/ app/web.yaml"),
        (&on_next_line, edit),
        (&quoted, edit),
        (&in_one_string, "sed -i s/small/large/ app/web.yaml"),
        (&wrapped, edit),
        (&with_trailing_space, edit),
        (&with_inner_secret, edit),
        (&variable, edit),
        (&patch, edit),
        (release, move_into_release),
        (&with_inline_copy, "sed -i s/small/large/ app/web.yaml"),
    ] {
        let team = without_project(&[
            ("cluster/app.yaml", FLUX),
            ("app/web.yaml", manifest),
            ("inner/a.yaml", &template.replace("{{ .Values.word }}", "'${WORD:=a}'")),
            ("web/Chart.yaml", CHART),
            ("web/values.yaml", "word: CANARY-old\n"),
            ("web/templates/a.yaml", template),
        ]);
        let comment = team.ok(&with_programs(&format!("{edit}; cs -q diff -o markdown")));
        assert!(comment.contains("large") && !comment.contains("CANARY"), "{comment}");
    }
}

#[test]
fn a_hidden_line_beside_an_edit_hides_no_other_line_with_its_key() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\n\
        data:\n  limits: |\n    value: {{ .Values.size }}000\n";
    let values = "size: 3\nenv:\n- name: DB_PASSWORD\n  value: CANARY-horse\n";
    let files = [
        ("web/Chart.yaml", CHART),
        ("web/values.yaml", values),
        ("web/templates/a.yaml", template),
    ];
    let edit = "sed -i s/3/4/ web/values.yaml; cs -q diff -o markdown";
    let comment = without_project(&files).ok(&with_programs(edit));
    assert!(comment.contains("4000") && !comment.contains("CANARY"), "{comment}");
}

#[test]
fn a_secret_inside_another_object_or_in_values_is_hidden_in_a_comment() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {greeting: CANARY-horse, type: git}}";
    let holder = format!(
        "apiVersion: bots.example/v1\nkind: Bot\nmetadata: {{name: a, namespace: shop}}\nspec: {{manifest: {secret}}}\n"
    );
    let values = format!("extraObjects: [{secret}]\n");
    let in_string = |text: &str| text.replace(secret, &format!("'{secret}'"));
    for (path, content) in [
        ("app/bot.yaml", in_string(&holder)),
        ("app/bot.yaml", holder),
        ("other/values.yaml", in_string(&values)),
        ("other/values.yaml", values),
    ] {
        let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
        team.write(path, &content);
        let text = team.ok(&with_programs("git add .; cs -q diff -o markdown"));
        assert!(text.contains(path) && !text.contains("CANARY"), "{text}");
        assert!(path.contains("values") || text.contains("type: git"), "{text}");
    }
}

#[test]
fn a_copy_of_the_password_in_a_value_of_an_inner_secret_is_hidden_too() {
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/a.yaml", &config_map("a"))]);
    let values = "login: CANARY9pwXy\nextraObjects:\n- kind: Secret\n  metadata: {name: a}\n  \
        stringData: {url: 'postgres://shop:CANARY9pwXy@db/shop'}\n";
    team.write("other/values.yaml", values);
    let text = team.ok(&with_programs("git add .; cs -q diff -o markdown"));
    assert!(text.contains("login: ") && !text.contains("CANARY"), "{text}");
}

#[test]
fn a_rendered_secret_names_only_the_keys_that_differ() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: login, namespace: shop}
stringData:\n  first: CANARY-one\n  second: CANARY-two\n";
    let team = without_project(&[("cluster/app.yaml", FLUX), ("app/login.yaml", secret)]);
    let text = review(&team, "echo '  third: CANARY-three' >>app/login.yaml");
    assert!(text.contains("third") && !text.contains("first"), "{text}");
    assert!(!text.contains("irreversible"), "{text}");
    let text = review(&team, "sed -i s/two/other/ app/login.yaml");
    assert!(text.contains(": second") && !text.contains("first"), "{text}");
    assert!(text.contains("irreversible") && !text.contains("CANARY"), "{text}");
    let text = review(
        &team,
        "sed -i s/other/two/ app/login.yaml; echo 'immutable: true' >>app/login.yaml",
    );
    assert!(text.contains("irreversible"), "{text}");
}

#[test]
fn an_unchanged_secret_in_a_list_hides_no_edit_under_the_same_key() {
    let values = "web:\n  version: 1.0.0\n  note: none\n  objects:\n    - apiVersion: v1\n      kind: Secret\n      \
        metadata: {name: '{{ .name }}'}\n      stringData:\n        word: plain-words\n    - kind: Other\n";
    let team = without_project(&[("addons/all.yaml", values)]);
    let text = review(&team, "sed -i 's/1.0.0/1.1.0/; s/none/plain-words/' addons/all.yaml");
    assert!(text.contains("+  version: 1.1.0") && !text.contains("plain-words"), "{text}");

    let text = review(&team, "sed -i 's/word: plain-words/word: other-words/' addons/all.yaml");
    assert!(!text.contains("-words"), "{text}");
}

#[test]
fn a_secret_in_a_list_hides_its_file_if_its_end_or_its_heirs_are_not_known() {
    let start = "web:\n  objects:\n    - &base\n      apiVersion: v1\n      kind: Secret\n      \
        metadata: {name: '{{ .name }}'}\n      stringData:\n        word: plain-words\n";
    for rest in [
        "{{- if .Values.more }}\n        other: marmalade\n{{- end }}\n",
        "    - <<: *base\n      stringData: {word: marmalade}\n",
    ] {
        let team = without_project(&[("addons/all.yaml", &format!("{start}{rest}"))]);
        let text = review(&team, "sed -i s/marmalade/honeycomb/ addons/all.yaml");
        assert!(!text.contains("marmalade") && !text.contains("honeycomb"), "{text}");
    }
}

//! Two files or folders of rendered manifests.

use super::{CLAIM, assert_prints, repository, web};

const SCALED: &str = "Scales Deployment shop/web from 2 to 5.";

#[test]
fn files_folders_and_standard_input_are_compared_by_object() {
    let both = format!("{CLAIM}---\n{}", web(2, "1.0"));
    let shop = repository(&[
        ("old/all.yaml", &both),
        ("new/web.yaml", &web(5, "1.0")),
        ("new/claim.yaml", CLAIM),
    ]);
    let run = shop.run(&["diff", "old", "new"]).exits(0);
    assert_prints(&run, &[SCALED]);
    assert!(!run.stdout.contains("Target") && !run.stdout.contains(".yaml"), "{}", run.stdout);
    assert_prints(&shop.fed(&["diff", "-", "new"], both.as_bytes()).exits(0), &[SCALED]);
    assert_prints(
        &shop.fed(&["diff", "old", "-"], both.as_bytes()).exits(0),
        &["No object changes"],
    );
    assert_prints(&shop.run(&["diff", "new/claim.yaml", "/dev/null"]).exits(0), &["DATA-LOSS"]);

    assert_prints(
        &shop.run(&["diff", "old", "new", "-o", "markdown"]).exits(0),
        &["`replicas`: `2` -> `5`"],
    );
    assert_prints(
        &shop.run(&["diff", "old", "new", "-o", "html"]).exits(0),
        &["<html", "shop/web"],
    );
    assert_eq!(
        shop.run(&["diff", "old", "new", "-o", "json"]).exits(0).json()["class"],
        "mutating"
    );
}

#[test]
fn kubectl_may_put_its_folders_before_the_command() {
    let live = web(2, "1.0")
        .replace("namespace: shop", "namespace: shop, resourceVersion: '7', generation: 1");
    let merged = web(5, "1.0")
        .replace("namespace: shop", "namespace: shop, resourceVersion: '7', generation: 2");
    let name = "apps.v1.Deployment.shop.web";
    let shop = repository(&[
        (&format!("LIVE-1/{name}"), &live),
        (&format!("MERGED-2/{name}"), &merged),
        ("LIVE-1/v1.PersistentVolumeClaim.shop.uploads", ""),
        ("MERGED-2/v1.PersistentVolumeClaim.shop.uploads", CLAIM),
    ]);
    let run = shop.run(&["LIVE-1", "MERGED-2", "diff"]).exits(1);
    assert_prints(&run, &["replicas 2 -> 5", "+ PersistentVolumeClaim shop/uploads"]);
    assert!(!run.stdout.contains("generation"), "{}", run.stdout);

    // To kubectl, 0 is no difference, 1 a difference, and anything higher an error.
    shop.run(&["LIVE-1", "MERGED-2", "diff", "--policy", "nowhere"]).exits(2);
    shop.run(&["diff", "LIVE-1", "MERGED-2"]).exits(0);
    shop.write(&format!("shop/MERGED-2/{name}"), &live);
    shop.write("shop/MERGED-2/v1.PersistentVolumeClaim.shop.uploads", "");
    shop.run(&["LIVE-1", "MERGED-2", "diff"]).exits(0);
}

#[test]
fn the_values_of_a_secret_are_not_shown() {
    let secret = |value: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: db}}\nstringData: {{password: {value}, user: shop}}\n"
        )
    };
    let shop =
        repository(&[("old.yaml", &secret("old-hunter2")), ("new.yaml", &secret("new-hunter2"))]);
    for format in ["text", "markdown", "json", "html"] {
        let run = shop.run(&["diff", "old.yaml", "new.yaml", "--full", "-o", format]).exits(0);
        assert!(run.stdout.contains("Secret") && !run.stdout.contains("hunter2"), "{run:#?}");
    }
    // A digest that is the same in each run would confirm a guess.
    let data = || shop.run(&["diff", "old.yaml", "new.yaml", "-o", "json"]).exits(0).json();
    assert_ne!(data()["reviews"][0]["changes"], data()["reviews"][0]["changes"]);

    let review = |new: &str| shop.run(&["diff", "old.yaml", new]).exits(0);
    let text = review("new.yaml").prints("Hidden values change: password\n").stdout;
    assert!(!text.contains("countersign.invalid") && !text.contains("user"), "{text}");
    assert_prints(&review("old.yaml"), &["No object changes"]);
}

#[test]
fn bad_input_is_an_error_and_never_no_change() {
    let shop = repository(&[
        ("web.yaml", &web(2, "1.0")),
        ("empty.yaml", ""),
        ("values.yaml", "replicas: 2\n"),
        ("broken.yaml", "kind: [\n"),
        ("overlay/kustomization.yaml", "resources: [../web.yaml]\n"),
    ]);
    for (arguments, code, message) in [
        (&["web.yaml", "missing.yaml"][..], 1, "missing.yaml cannot be read"),
        (&["empty.yaml", "empty.yaml"], 1, "empty.yaml has no manifest"),
        (&["web.yaml", "-"], 1, "standard input has no manifest"),
        (&["values.yaml", "values.yaml"], 1, "no Kubernetes object"),
        (&["web.yaml", "broken.yaml"], 1, "broken.yaml is not a list of manifests"),
        (&["overlay", "overlay"], 1, "overlay is not rendered"),
        (&["web.yaml"], 1, "manifests need both sides"),
        (&["overlay"], 64, "a change has two sides"),
        (&["-", "-"], 64, "only one side"),
        (&[], 1, "not in a Git checkout"),
    ] {
        let run = shop.run(&[&["diff"], arguments].concat()).exits(code).says(&[message]);
        assert_eq!(run.stdout, "");
    }
}

#[test]
fn a_password_of_a_live_object_is_not_shown() {
    let with_password = |value: &str| {
        web(2, "1.0").replace(
            "{name: web, image",
            &format!("{{name: web, env: [{{name: DB_PASSWORD, value: {value}}}], image"),
        )
    };
    let (old, new) = (with_password("CANARYenv1abc"), with_password("CANARYenv2abc"));
    let shop = repository(&[("old.yaml", &old), ("new.yaml", &new)]);
    let run = shop.run(&["diff", "old.yaml", "new.yaml"]).exits(0);
    assert!(run.stdout.contains("DB_PASSWORD") && !run.stdout.contains("CANARY"), "{}", run.stdout);
}

#[test]
fn a_linked_folder_is_compared() {
    let web = web(2, "1.0");
    let shop =
        repository(&[("old/web.yaml", &web), ("new/web.yaml", &web), ("more/claim.yaml", CLAIM)]);
    std::os::unix::fs::symlink("../more", shop.path("shop/old/linked")).unwrap();
    assert_prints(&shop.run(&["diff", "old", "new"]).exits(0), &["DATA-LOSS"]);
}

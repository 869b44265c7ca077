//! On generated repositories, a review shows every edit, invents nothing, names nothing unrelated, and has
//! all environments in its first line. Git and Kustomize say what is right.

use proptest::sample::subsequence;
use proptest::test_runner::{Config, TestRng, TestRunner};

use super::diff::{FLUX, with_programs, without_project};
use crate::team::requests::signed_sources::deployment;
use crate::team::requests::team::Team;

const ENVIRONMENTS: [&str; 2] = ["prod", "staging"];
const APPLICATIONS: [&str; 4] = ["cart", "mail", "search", "tax"];

/// Each environment has an overlay for every application, and lists only some of them.
fn write_repository(team: &Team, listed: &[Vec<&str>; 2]) {
    for (environment, listed) in ENVIRONMENTS.iter().zip(listed) {
        let folder = format!("apps/{environment}");
        team.write(&format!("clusters/{environment}/app.yaml"), &FLUX.replace("./app", &folder));
        team.write(&format!("{folder}/kustomization.yaml"), &format!("resources: {listed:?}\n"));
        for name in APPLICATIONS {
            team.write(&format!("{folder}/{name}/all.yaml"), &deployment(name));
            team.write(
                &format!("{folder}/{name}/kustomization.yaml"),
                "namespace: shop\nresources: [all.yaml]\n",
            );
        }
    }
    team.ok("git add -A; git commit -q --allow-empty -m Start");
}

#[test]
fn a_review_agrees_with_git_and_kustomize() {
    let team = without_project(&[("README.md", "The shop\n")]);
    let overlays = ENVIRONMENTS.map(|environment| APPLICATIONS.map(|name| (environment, name)));
    let listed = ENVIRONMENTS.map(|_| subsequence(APPLICATIONS.to_vec(), 1..=3));
    let changes = (listed, subsequence(overlays.concat(), 2..=4));
    let config =
        Config { cases: 5, max_shrink_iters: 5, failure_persistence: None, ..Config::default() };
    let seed = TestRng::deterministic_rng(config.rng_algorithm);
    let result = TestRunner::new_with_rng(config, seed).run(&changes, |(listed, edited)| {
        write_repository(&team, &listed);
        for (number, (environment, name)) in edited.iter().enumerate() {
            let text = deployment(name).replace(":1.0", &format!(":edit{number}"));
            team.write(&format!("apps/{environment}/{name}/all.yaml"), &text);
        }
        let review = team.ok(&with_programs("git commit -qam Edit; cs -q diff HEAD"));
        let of_git = team.ok("git show --format=");
        let built = ENVIRONMENTS
            .map(|name| team.ok(&with_programs(&format!("kubectl kustomize apps/{name}"))));

        for number in 0..edited.len() {
            assert!(review.contains(&format!("edit{number}")), "{review}");
        }
        for name in APPLICATIONS {
            let changes = built.iter().any(|objects| objects.contains(&format!("{name}:edit")));
            assert_eq!(review.contains(&format!("Deployment shop/{name}")), changes, "{review}");
            assert_eq!(review.contains(name), of_git.contains(name), "{name}: {review}");
        }
        let first = review.lines().next().unwrap();
        assert!(first.len() <= 100, "{review}");
        for (environment, objects) in ENVIRONMENTS.iter().zip(&built) {
            assert_eq!(first.contains(environment), objects.contains(":edit"), "{review}");
        }
        Ok(())
    });
    result.unwrap();
}

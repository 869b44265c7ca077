//! A walk through history passes on what it has found in one commit to the next.

use countersign_change::request::{ChangeSet, WorkTree};
use countersign_project::trusted::Trusted;

use super::team::Team;
use crate::support::git::git_environment;

#[test]
fn a_generator_hides_its_values_from_the_commit_that_adds_it_to_the_one_that_removes_it() {
    let team = Team::new("", &[("app/settings", "0\n")]);
    team.ok("edit() { echo GREETING=zebra-crossing-$1 > app/settings; save; }
        edit 1
        echo 'secretGenerator: [{name: a, envs: [settings]}]' > app/kustomization.yaml; edit 2
        edit 3
        rm app/kustomization.yaml; edit 4
        edit 5");
    let tree = WorkTree::discover(&team.path(""), &git_environment(&team.path(""))).unwrap();
    let trusted = Trusted::load(&team.path("")).unwrap();
    let commit = |number: usize| {
        tree.repository().resolve_revision(&format!("HEAD~{}", 5 - number)).unwrap().unwrap()
    };
    for number in [1, 2, 3, 4, 5, 4, 3, 2, 1, 3, 5] {
        let changes =
            ChangeSet::between(&tree, &commit(number - 1), &commit(number), &trusted).unwrap();
        let files = changes.read_unsigned(changes.differences.clone(), &tree, &trusted.config);
        let diffs = Vec::from_iter(files.unwrap().iter().map(|file| file.edit(0)));
        let is_shown = format!("{diffs:?}").contains("zebra-crossing");
        assert_eq!(is_shown, number == 1 || number == 5, "{number}: {diffs:?}");
    }
}

#[test]
fn an_audit_starts_no_process_for_each_commit() {
    let team = Team::new("", &[("app/kustomization.yaml", "resources: []\n")]);
    let count = "git switch -q main
        for _ in $(seq $COMMITS); do
            echo '# More' | tee -a manifests/a.yaml >> app/kustomization.yaml; save
        done
        git push -q origin main
        mkdir -p ../bin; : > ../runs
        printf '#!/bin/sh\\necho >> %s\\nexec %s \"$@\"\\n' \"$PWD/../runs\" $(command -v git) > ../bin/git
        chmod +x ../bin/git; PATH=$PWD/../bin:$PATH $PROGRAM audit >/dev/null 2>&1 || [ $? = 11 ]
        wc -l < ../runs";
    let [few, many] = [2, 30].map(|commits| {
        team.ok(&format!("COMMITS={commits}; {count}")).trim().parse::<usize>().unwrap()
    });
    assert!(few > 0 && many < few + 10, "{few} and {many}");
}

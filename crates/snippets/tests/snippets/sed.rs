//! `sed -i`, compared with the real one.

use std::process::Command;

use countersign_snippets::Change;
use countersign_snippets::command::{Effect, read_script};

const FILE: &str = "image: web:1.4 # 1x4\nlimits: {cpu: 1, memory: 1Gi}\n- a+b (c) $d/e\nlast: 1.4";

fn translated(arguments: &str) -> Option<String> {
    let found = read_script(&format!("sed -i {arguments} a.yaml")).unwrap();
    let Effect::Changes(changes) = &found[0].effect else { return None };
    let [Change::Sed(edit)] = changes.as_slice() else { panic!("{changes:?}") };
    edit.apply(FILE)
}

#[test]
fn substitutions_and_deletions_are_those_of_sed() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("a.yaml"), FILE).unwrap();
    for arguments in [
        r"'s|1.4|2|'",
        r"'s/1\.4/& $1 \&/g'",
        r"'s/1/2/g; /^-/d'",
        r"'/^image/,+1d'",
        r"'/1/,+1 s/a/A/; /limits/,/1/d'",
        r"'/image/,/limits/ s/1/2/; /last/s/4/5/'",
        r"-e 's/{cpu: [0-9]*, /{/' -e 's/a+b (c) $d\/e$/x\ny/'",
        r"'s/^\([[:alpha:]]\+\): \([^ ]*\)/\2=\1/'",
        r"-E 's#(web):[0-9.]{1,3}#\1:2#'",
    ] {
        // `\+` is GNU's.
        if cfg!(target_os = "macos") && arguments.contains(r"\+") {
            continue;
        }
        let mut sed = Command::new("sh");
        sed.args(["-c", &format!("sed {arguments} a.yaml")]).current_dir(folder.path());
        let theirs = String::from_utf8(sed.output().unwrap().stdout).unwrap();
        assert_ne!(theirs, FILE, "{arguments}");
        assert_eq!(translated(arguments), Some(theirs), "{arguments}");
    }
}

#[test]
fn anything_else_is_refused() {
    for arguments in [
        "'s/a/b/e'",
        "'s/a/b/w out'",
        "'2d'",
        "'/a/,$d'",
        "-n 's/a/b/p'",
        r"'s/a\|b/c/'",
        "'s//a/'",
    ] {
        assert_eq!(translated(arguments), None, "{arguments}");
    }
}

#[test]
fn another_filter_is_refused_if_it_writes_a_file() {
    for (command, writes) in
        [("sort -uo a a", true), ("uniq a b", true), ("sort -k2 a", false), ("uniq -f 1 a", false)]
    {
        let found = read_script(command).unwrap();
        assert_eq!(matches!(found[0].effect, Effect::Refused(..)), writes, "{command}");
    }
}

//! The scripts of releases. A release is installed if its checksum is the expected one.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

/// Runs a line of a shell, which must succeed.
fn sh(folder: &Path, line: &str) -> String {
    let output = Command::new("sh").args(["-ec", line]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn install(folder: &Path, version: &str, sha256: &str) -> Output {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/install");
    let releases = format!("file://{}/releases", folder.display());
    let to = folder.join("bin");
    Command::new(script).arg(releases).arg(version).arg(to).arg(sha256).output().unwrap()
}

#[test]
fn a_release_is_installed_only_with_its_checksum() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    sh(
        folder,
        "mkdir -p releases/download/v1.2.3 && cd releases/download/v1.2.3
         name=countersign-1.2.3-$(uname -m)-linux && mkdir $name
         printf '#!/bin/sh\\necho countersign 1.2.3\\n' > $name/countersign && chmod +x $name/countersign
         tar -czf $name.tar.gz $name && rm -r $name && sha256sum *.tar.gz > SHA256SUMS",
    );
    let sums = "releases/download/v1.2.3/SHA256SUMS";
    let sha256 = sh(folder, &format!("cut -d ' ' -f 1 {sums}"));
    let installed = folder.join("bin/countersign");

    let wrong = install(folder, "1.2.3", &"0".repeat(64));
    assert!(String::from_utf8_lossy(&wrong.stderr).contains("nothing was installed"), "{wrong:?}");
    assert!(!wrong.status.success() && !installed.exists());
    let missing = install(folder, "1.2.4", "");
    assert!(
        String::from_utf8_lossy(&missing.stderr).contains("release 1.2.4 has no"),
        "{missing:?}"
    );

    for (version, sha256) in [("1.2.3", sha256.trim()), ("v1.2.3", "")] {
        let done = install(folder, version, sha256);
        assert_eq!(String::from_utf8_lossy(&done.stdout), "countersign 1.2.3\n", "{done:?}");
        fs::remove_file(&installed).unwrap();
    }
    // An archive that another one took the place of.
    sh(folder, "cd releases/download/v1.2.3 && for file in *.tar.gz; do echo more >> $file; done");
    assert!(!install(folder, "1.2.3", "").status.success() && !installed.exists());
}

#[test]
fn a_mac_gets_its_own_archive() {
    let folder = tempfile::tempdir().unwrap();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/install");
    let said = sh(
        folder.path(),
        &format!(
            "mkdir -p mac download/v1.2.3 && PATH=$PWD/mac:$PATH && top=$PWD
             printf '#!/bin/sh\\n[ $1 = -s ] && echo Darwin || echo arm64\\n' > mac/uname
             cd download/v1.2.3 && name=countersign-1.2.3-aarch64-macos && mkdir $name
             printf '#!/bin/sh\\necho for a Mac\\n' > $name/countersign
             chmod +x $top/mac/uname && tar -czf $name.tar.gz $name && sha256sum *.tar.gz > SHA256SUMS
             '{}' file://$top 1.2.3 $top/bin",
            script.display()
        ),
    );
    assert_eq!(said, "for a Mac\n");
}

#[test]
fn a_tag_must_be_that_of_the_version() {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("packaging/version");
    let run = |tag: &str| Command::new(&script).arg(tag).output().unwrap();
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(String::from_utf8_lossy(&run(&format!("v{version}")).stdout).trim(), version);
    assert!(!run("v0.0.1").status.success());
}

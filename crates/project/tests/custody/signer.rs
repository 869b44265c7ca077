//! Key selection with zero, one or several candidates.

use std::path::Path;

use countersign_core::trust::key::PublicKey;
use countersign_core::trust::sign::Sign as _;
use countersign_project::custody::agent::AgentError;
use countersign_project::custody::env_key::EnvKeyError;
use countersign_project::custody::key_file::KeyFileError;
use countersign_project::custody::passphrase;
use countersign_project::custody::signer::{
    KeySearchPaths, KeySpec, KeySpecError, SignerError, find_keys, from_env_var, resolve,
};
use zeroize::Zeroizing;

use crate::support::secret::{find_leak, is_base64_of, malformed_keys};
use crate::support::ssh_agent::SshAgent;
use crate::support::trust::{keygen, public};

fn public_of(path: &Path) -> PublicKey {
    PublicKey::from_openssh(&std::fs::read_to_string(path.with_extension("pub")).unwrap()).unwrap()
}

#[test]
fn the_one_known_key_is_found_and_two_are_never_chosen_between() {
    let folder = tempfile::tempdir().unwrap();
    let ssh = folder.path().join("ssh");
    std::fs::create_dir(&ssh).unwrap();
    let work = keygen(&ssh, "id_work", &["-t", "ed25519", "-N", ""]);
    let home = keygen(&ssh, "id_ed25519", &["-t", "ed25519", "-N", "secret", "-a", "2"]);
    keygen(&ssh, "id_rsa", &["-t", "rsa", "-b", "2048", "-N", ""]);
    keygen(&ssh, "deploy", &["-t", "ed25519", "-N", ""]);
    std::os::unix::fs::symlink("nowhere", ssh.join("id_link.pub")).unwrap();
    std::fs::write(ssh.join("config"), "").unwrap();
    let places = KeySearchPaths { ssh: Some(&ssh), agent: None };

    let found = find_keys(places).unwrap();
    let listed: Vec<_> = found.candidates.iter().map(|one| one.location.clone()).collect();
    assert_eq!(listed, [KeySpec::File(home.clone()), KeySpec::File(work.clone())]);

    let only = |path: &Path| {
        let key = public_of(path);
        move |other: &PublicKey| *other == key
    };
    let signer = resolve(None, places, &only(&work), &mut passphrase::never_prompt).unwrap();
    assert_eq!(signer.public(), &public_of(&work));
    assert_eq!(signer.location(), work.to_str().unwrap());
    let mut asked = Vec::new();
    let signer = resolve(None, places, &only(&home), &mut |path: &Path| {
        asked.push(path.to_owned());
        Ok(Zeroizing::new("secret".to_owned()))
    });
    assert_eq!(signer.unwrap().public(), &public_of(&home));
    assert_eq!(asked, std::slice::from_ref(&home));

    let refused = resolve(None, places, &|_| true, &mut passphrase::never_prompt).unwrap_err();
    let said = refused.to_string();
    assert!(matches!(refused, SignerError::Several { found } if found.len() == 2));
    assert!(said.contains("id_work") && said.contains("id_ed25519"), "{said}");

    let refused = resolve(None, places, &|_| false, &mut passphrase::never_prompt).unwrap_err();
    let said = refused.to_string();
    assert!(said.contains("2 usable") && said.contains("SSH_AUTH_SOCK"), "{said}");
}

#[test]
fn a_key_in_the_agent_and_in_a_file_is_one_and_the_agent_signs() {
    let folder = tempfile::tempdir().unwrap();
    let ssh = folder.path().join("ssh");
    std::fs::create_dir(&ssh).unwrap();
    let running = SshAgent::start(folder.path());
    let key = keygen(&ssh, "id_ed25519", &["-t", "ed25519", "-N", ""]);
    running.add(&key, &[]);
    let places = KeySearchPaths { ssh: Some(&ssh), agent: Some(&running.socket) };
    let signer = resolve(None, places, &|_| true, &mut passphrase::never_prompt).unwrap();
    let name = format!("agent:{}", public_of(&key).fingerprint());
    assert_eq!(signer.location(), name);
    assert!(signer.public().verify(b"m", &signer.sign(b"m").unwrap()));

    let named: KeySpec = name.parse().unwrap();
    let signer = resolve(Some(&named), places, &|_| false, &mut passphrase::never_prompt).unwrap();
    assert_eq!(signer.public(), &public_of(&key));
    let unknown: KeySpec = format!("agent:{}", public(1).fingerprint()).parse().unwrap();
    let refused =
        resolve(Some(&unknown), places, &|_| true, &mut passphrase::never_prompt).unwrap_err();
    assert!(matches!(refused, SignerError::Agent(AgentError::NoKey { .. })), "{refused:?}");
    let without = KeySearchPaths { agent: None, ..places };
    let refused =
        resolve(Some(&named), without, &|_| true, &mut passphrase::never_prompt).unwrap_err();
    assert!(matches!(refused, SignerError::NoAgent(_)));
    assert!("agent:SHA256:x".parse::<KeySpec>().is_err());
}

#[test]
fn a_stale_socket_does_not_hide_the_key_files() {
    let folder = tempfile::tempdir().unwrap();
    let key = keygen(folder.path(), "id_ed25519", &["-t", "ed25519", "-N", ""]);
    let stale = folder.path().join("stale.sock");
    drop(std::os::unix::net::UnixListener::bind(&stale).unwrap());
    let places = KeySearchPaths { ssh: Some(folder.path()), agent: Some(&stale) };
    let signer = resolve(None, places, &|_| true, &mut passphrase::never_prompt).unwrap();
    assert_eq!(signer.public(), &public_of(&key));
    let nowhere = folder.path().join("none");
    let places = KeySearchPaths { ssh: Some(&nowhere), agent: Some(&stale) };
    let refused = resolve(None, places, &|_| true, &mut passphrase::never_prompt).unwrap_err();
    let said = refused.to_string();
    assert!(said.contains("cannot be reached") && said.contains("none is not there"), "{said}");
}

#[test]
fn a_setting_holds_a_key_or_the_path_of_one() {
    let folder = tempfile::tempdir().unwrap();
    let key = keygen(folder.path(), "planner", &["-t", "ed25519", "-N", ""]);
    let text = std::fs::read_to_string(&key).unwrap();
    for value in [text.as_str(), text.trim_end(), key.to_str().unwrap()] {
        let signer = from_env_var("KEY", value, &mut passphrase::never_prompt).unwrap();
        assert_eq!(signer.public(), &public_of(&key));
    }
    let shown = from_env_var("KEY", &text, &mut passphrase::never_prompt).unwrap();
    assert_eq!(shown.location(), "KEY");
    let bad = text.replacen("b3BlbnNzaC1rZXk", "b3BlbnNzaC1rZXX", 1);
    let refused = from_env_var("KEY", &bad, &mut passphrase::never_prompt).unwrap_err();
    assert!(matches!(refused, SignerError::File(KeyFileError::Damaged { .. })), "{refused:?}");
    let refused = from_env_var("KEY", "", &mut passphrase::never_prompt).unwrap_err();
    assert!(matches!(refused, SignerError::Setting(EnvKeyError::File { .. })), "{refused:?}");
    // What a shell or a secret store puts in front.
    for before in ["\n", "\r\n", "  ", "\u{feff}", "\u{feff}\n\t "] {
        let signer = from_env_var("KEY", &format!("{before}{text}"), &mut passphrase::never_prompt);
        assert_eq!(signer.unwrap().public(), &public_of(&key), "{before:?}");
    }
}

/// All that an error says, also to a debugger.
fn everything(error: &SignerError) -> String {
    let mut said = format!("{error} {error:?}");
    let mut source = std::error::Error::source(error);
    while let Some(error) = source {
        said.push_str(&format!(" {error}"));
        source = error.source();
    }
    said
}

#[test]
fn a_setting_is_named_and_its_value_never_shown() {
    let folder = tempfile::tempdir().unwrap();
    let key = keygen(folder.path(), "planner", &["-t", "ed25519", "-N", ""]);
    let text = std::fs::read_to_string(&key).unwrap();
    for (what, value) in malformed_keys(&text) {
        let read = from_env_var("KEY", &value, &mut passphrase::never_prompt);
        if is_base64_of(&value, &text) {
            assert!(read.is_ok(), "{what}");
            continue;
        }
        let refused = read.unwrap_err();
        let said = everything(&refused);
        assert!(said.contains("KEY"), "{what}: {said}");
        assert_eq!(find_leak(&value, &said), None, "{what}: {said}");
    }
    // Nor a path, which may be a key in a spelling that nobody thought of.
    let open = folder.path().join("open");
    std::fs::write(&open, &text).unwrap();
    let path = |name: &str| folder.path().join(name).display().to_string();
    for (value, why) in [
        (path("nowhere"), "No such file"),
        (path("open"), "may be read or changed by others"),
        (path(""), "is not a plain file"),
        ("../../etc/nothing".to_owned(), "No such file"),
    ] {
        let refused = from_env_var("KEY", &value, &mut passphrase::never_prompt).unwrap_err();
        let said = everything(&refused);
        assert!(said.contains("KEY") && said.contains(why), "{said}");
        assert_eq!(find_leak(&value, &said), None, "{said}");
    }
}

#[test]
fn a_key_in_place_of_its_name_is_refused_and_not_shown() {
    let folder = tempfile::tempdir().unwrap();
    let key = keygen(folder.path(), "id", &["-t", "ed25519", "-N", ""]);
    let text = std::fs::read_to_string(&key).unwrap();
    for (what, value) in malformed_keys(&text).into_iter().chain([("as it is", text.clone())]) {
        assert_eq!(value.parse::<KeySpec>(), Err(KeySpecError::Secret), "{what}");
    }
    assert!("/home/a/.ssh/a-key-for-the-production-environment".parse::<KeySpec>().is_ok());
}

#[test]
fn an_agent_that_the_ssh_configuration_names_signs_beside_the_usual_one() {
    let folder = tempfile::tempdir().unwrap();
    let home = folder.path();
    let (ssh, vault) = (home.join(".ssh"), home.join("Group Containers"));
    std::fs::create_dir_all(ssh.join("more")).unwrap();
    std::fs::create_dir(&vault).unwrap();
    std::fs::write(ssh.join("config"), "Include config more/*.conf\nIdentityAgent none\n").unwrap();
    let setting = "Host *\n\tidentityagent = \"~/Group Containers/agent.sock\" # the vault\n";
    std::fs::write(ssh.join("more/vault.conf"), setting).unwrap();
    let (named, usual) = (SshAgent::start(&vault), SshAgent::start(home));
    let places = KeySearchPaths { ssh: Some(&ssh), agent: Some(&usual.socket) };
    for (agent, name) in [(&named, "one"), (&usual, "two")] {
        let path = keygen(home, name, &["-t", "ed25519", "-N", ""]);
        agent.add(&path, &[]);
        let key = public_of(&path);
        let signer =
            resolve(None, places, &|other| *other == key, &mut passphrase::never_prompt).unwrap();
        assert!(key.verify(b"text", &signer.sign(b"text").unwrap()));
    }
}

#[test]
fn a_key_behind_a_link_is_not_used_and_the_search_says_why() {
    let (ssh, dotfiles) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    keygen(dotfiles.path(), "id_ed25519", &["-t", "ed25519", "-N", ""]);
    for name in ["id_ed25519", "id_ed25519.pub"] {
        std::os::unix::fs::symlink(dotfiles.path().join(name), ssh.path().join(name)).unwrap();
    }
    let places = KeySearchPaths { ssh: Some(ssh.path()), agent: None };
    let found = find_keys(places).unwrap();
    assert!(found.candidates.is_empty());
    assert!(found.searched.iter().any(|line| line.contains("id_ed25519.pub is a symlink")));
}

//! Patterns mean what they mean to the `ignore` crate.

use countersign_verify::patterns::{PatternError, Patterns};
use ignore::gitignore::{Gitignore, GitignoreBuilder};

use crate::support::random::Random;

fn parse(texts: &[&str]) -> Result<Patterns, PatternError> {
    Vec::from_iter(texts.iter().map(|text| (*text).to_owned())).try_into()
}

fn oracle(texts: &[&str]) -> Gitignore {
    let mut builder = GitignoreBuilder::new("");
    builder.case_insensitive(true).unwrap();
    for text in texts {
        builder.add_line(None, text).unwrap();
    }
    builder.build().unwrap()
}

/// As Git does, this looks at each directory on the way.
fn is_ignored(oracle: &Gitignore, path: &str, is_directory: bool) -> bool {
    let directories = path.match_indices('/').map(|(slash, _)| (&path[..slash], true));
    let mut steps = directories.chain([(path, is_directory)]);
    steps.any(|(path, is_directory)| oracle.matched(path, is_directory).is_ignore())
}

fn random_pattern(random: &mut Random) -> String {
    let pieces = [
        "a",
        "a",
        "b",
        "B",
        "x.y",
        "-",
        "é",
        "*",
        "?",
        "[ab]",
        "[a-c]",
        "[]a]",
        "[a-]",
        "\\*",
        "\\{",
        "{a,b}",
        "{a,{b,x.y}}",
        "{,b}",
    ];
    let segments = (0..=random.below(3)).map(|_| match random.one_in(5) {
        true => "**".to_owned(),
        // More than one star inside a name has no meaning of its own.
        false => random.text(&pieces, 2).replace("**", "*"),
    });
    let glob = Vec::from_iter(segments).join("/");
    format!(
        "{}{glob}{}",
        random.pick(&["", "", "", "/", "!", "!/"]),
        random.pick(&["", "", "/", " "])
    )
}

#[test]
fn random_patterns_match_what_the_ignore_crate_matches() {
    let mut random = Random::new(1);
    let mut matches = 0;
    for _ in 0..1_000 {
        let texts: Vec<String> =
            (0..=random.below(3)).map(|_| random_pattern(&mut random)).collect();
        let texts: Vec<&str> = texts.iter().map(String::as_str).collect();
        let patterns = parse(&texts).unwrap();
        let oracle = oracle(&texts);
        for _ in 0..20 {
            let names = ["a", "a", "b", "A", "c", "x.y", "-", "]", "*", "{", "é"];
            let path =
                Vec::from_iter((0..=random.below(4)).map(|_| random.text(&names, 2))).join("/");
            let is_directory = random.one_in(3);
            let wanted = is_ignored(&oracle, &path, is_directory);
            assert_eq!(
                patterns.matches(&path, is_directory),
                wanted,
                "{texts:?} {path} {is_directory}"
            );
            matches += usize::from(wanted);
        }
    }
    assert!(matches > 2_000, "{matches}");
}

#[test]
fn rare_forms_match_as_in_git() {
    for (pattern, matching, other) in [
        ("[!a]", "b", "A"),
        ("[^a-c]", "d", "b"),
        // A class never matches the slash, although the `ignore` crate lets it.
        ("a[!x]b", "a-b", "a/b"),
        ("a[b", "a[b", "ab"),
        ("a\\ ", "a ", "a"),
        ("\\!a", "!a", "a"),
        ("\\#a", "#a", "a"),
        ("a{}b", "ab", "a"),
        ("{a/b,c}", "a/b", "x/c"),
    ] {
        let patterns = parse(&[pattern]).unwrap();
        assert!(patterns.matches(matching, false) && !patterns.matches(other, false), "{pattern}");
    }
}

#[test]
fn a_malformed_pattern_is_refused_with_its_fault() {
    let digits = "{0,1,2,3,4,5,6,7,8,9}".repeat(3);
    let long = "a".repeat(1_000);
    assert!(parse(&[&digits, &long, "[a-a]"]).is_ok());
    for (pattern, fault) in [
        (" ", "it matches nothing"),
        ("#a", "it matches nothing"),
        ("./a", "it is relative"),
        ("a/..", "it is relative"),
        ("{a", "a brace without"),
        ("a}", "a brace without"),
        ("a\\", "a backslash"),
        ("[b-a]", "ends before it begins"),
        (&format!("{digits}{{a,b}}"), "alternatives"),
        (&format!("{long}a"), "bytes"),
    ] {
        let error = parse(&[pattern]).unwrap_err().to_string();
        assert!(error.contains(fault), "{error}");
    }
}

#[test]
fn a_list_is_limited_by_what_its_braces_stand_for() {
    // Each of the 256 alternatives takes 512 bytes.
    let pattern = format!("/{}{}", "{a,b}".repeat(8), "c".repeat(503));
    assert!(parse(&[&pattern, &pattern]).is_ok());
    let error = parse(&[&pattern, &pattern, "/a"]).unwrap_err().to_string();
    assert!(error.contains("once its braces are expanded"), "{error}");
}

#[test]
fn patterns_are_written_as_they_were_read() {
    let patterns = parse(&["/a ", "!b/"]).unwrap();
    assert_eq!(serde_json::to_string(&patterns).unwrap(), r#"["/a ","!b/"]"#);
    assert!(!patterns.is_empty() && Patterns::default().is_empty());
}

#[test]
fn many_stars_do_not_take_exponential_time() {
    let patterns = parse(&[&("*a".repeat(100) + "b"), &("**/a/".repeat(100) + "b")]).unwrap();
    assert!(!patterns.matches(&"a".repeat(2_000), false));
    assert!(!patterns.matches(&["a"; 150].join("/"), false));
}

//! Replaces what differs from run to run, so that output can be compared with a page.

use countersign_core::instant::Instant;

/// What differs from run to run, by shape.
pub(super) fn shape(text: &str) -> String {
    let mut out = String::new();
    let mut word = String::new();
    for c in text.chars().chain(['\n']) {
        if c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | ':' | '-' | '_' | '.' | '=') {
            word.push(c);
            continue;
        }
        out.push_str(&shape_word(&word));
        word.clear();
        out.push(c);
    }
    // YAML quotes the ids that could be numbers.
    let out = out.replace("\"<uid>\"", "<uid>");
    // The padding that follows lengths says nothing, nor does how long an apply took.
    // On a busy machine any work is long enough to be told about.
    let lines = out.lines().filter(|line| !line.ends_with(" ..."));
    lines.map(|line| took(&counts(line.trim_end())) + "\n").collect()
}

/// `of 25 rules` and `Sending 2240 tokens` without the number: another built-in rule or another word in the
/// evidence must not change the pages.
fn counts(line: &str) -> String {
    let digit = |c: char| c.is_ascii_digit();
    let noun = [" rules", " tokens of evidence"].into_iter().find(|noun| line.contains(noun));
    match noun.and_then(|noun| Some((noun, line.split_once(noun)?))) {
        Some((noun, (before, after))) => {
            format!("{}<number>{noun}{after}", before.trim_end_matches(digit))
        }
        None => line.to_owned(),
    }
}

/// `2 written in 0 s` without the number of seconds.
fn took(line: &str) -> String {
    let seconds = line.split_once(" written in ").and_then(|(before, after)| {
        let (seconds, rest) = after.split_once(" s ")?;
        seconds.parse::<u64>().ok()?;
        Some(format!("{before} written in <seconds> s {rest}"))
    });
    seconds.unwrap_or_else(|| line.to_owned())
}

fn shape_word(word: &str) -> String {
    let hex = |text: &str| text.len() >= 8 && text.bytes().all(|c| c.is_ascii_hexdigit());
    // A server of the tests, on whatever port was free.
    if let Some((before, port)) = word.split_once("127.0.0.1:")
        && port.bytes().all(|c| c.is_ascii_digit())
    {
        return format!("{before}127.0.0.1:<port>");
    }
    // The cluster gives each Service another one.
    if word.starts_with("10.0.") && word.split('.').count() == 4 {
        return "<cluster address>".to_owned();
    }
    let lengths: Vec<usize> = word.split('-').map(str::len).collect();
    if lengths == [8, 4, 4, 4, 12] && word.bytes().all(|c| c == b'-' || c.is_ascii_hexdigit()) {
        return "<uid>".to_owned();
    }
    if let Some((before, _)) = word.split_once("SHA256:") {
        return format!("{before}SHA256:<key>");
    }
    if word.starts_with("AAAA") && word.len() > 40 {
        return "<public key>".to_owned();
    }
    let bare = word.trim_end_matches([':', '.']);
    // Older versions of Git write the offset out.
    let in_utc = bare.replace("+00:00", "Z");
    if in_utc.len() == 20 && in_utc.ends_with('Z') && in_utc.parse::<Instant>().is_ok() {
        return "<time>".to_owned();
    }
    let parts = word.split_inclusive(['/', '-', '.', ':', '=', '_']);
    let shaped = parts.map(|part| {
        let end = part.trim_end_matches(['/', '-', '.', ':', '=', '_']);
        if hex(end) { part.replacen(end, "<hex>", 1) } else { part.to_owned() }
    });
    shaped.collect()
}

#[test]
fn shapes_differ_only_where_runs_do() {
    let a = "sha256 93cfa3baebff3c78a0e15712f58b1b454bebc8f1a259dad6d8245f3b5e89cb32\nalice-05ef0e13d649.intoto.json until 2026-11-25T21:54:11Z: x\n";
    let b = "sha256 00cfa3baebff3c78a0e15712f58b1b454bebc8f1a259dad6d8245f3b5e89cb32\nalice-15ef0e13d649.intoto.json until 2027-11-25T21:54:11Z: x\n";
    assert_eq!(shape(a), shape(b));
    assert_ne!(shape("replicas 3 -> 5"), shape("replicas 3 -> 6"));
    assert_ne!(shape("alice"), shape("bob"));
}

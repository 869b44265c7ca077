//! Groups and counts log lines that differ only in numbers and ids. Rare lines come first because
//! they are the most informative.

use std::collections::HashMap;

/// Longer lines are truncated.
const MAX_LINE_BYTES: usize = 2_000;
/// Lines that would need a further group are only counted.
const MAX_GROUPS: usize = 5_000;
/// Lowercase keywords that mark a line as an error.
const ERROR_KEYWORDS: [&str; 12] = [
    "error",
    "exception",
    "fail",
    "fatal",
    "panic",
    "refused",
    "denied",
    "timeout",
    "timed out",
    "oom",
    "killed",
    "unable",
];
/// In an access log, the HTTP status follows one of these fields, or else the method.
const STATUS_FIELDS: [&str; 5] =
    ["status", "status_code", "statuscode", "response_code", "downstreamstatus"];
const METHODS: [&str; 7] = ["get", "head", "post", "put", "patch", "delete", "options"];

/// Log lines that share a template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LineGroup {
    /// How many there are.
    pub count: u64,
    /// Timestamp of the first line, if the log has timestamps.
    pub first: String,
    /// Timestamp of the last line.
    pub last: String,
    /// A sample line, complete unless very long: masking may need the end of a secret to detect it.
    pub text: String,
    /// Whether the line has an error keyword, or an HTTP status from 500 on.
    pub is_error: bool,
}

/// Groups the lines of a log that arrives in chunks.
#[derive(Debug, Default)]
pub struct LogGroups {
    /// Keyed by template: the line without its numbers.
    groups: HashMap<Vec<u8>, LineGroup>,
    /// The incomplete last line of the previous chunk.
    rest: Vec<u8>,
    template: Vec<u8>,
    lines: u64,
    /// Inside a private key, whose lines cannot be recognized as secret on their own.
    in_key: bool,
}

impl LogGroups {
    /// Adds the next chunk. If `is_timed`, each line starts with a timestamp.
    pub fn add(&mut self, piece: &[u8], is_timed: bool) {
        let mut piece = piece;
        while let Some(end) = piece.iter().position(|byte| *byte == b'\n') {
            let (line, more) = piece.split_at(end);
            piece = more.get(1..).unwrap_or_default();
            if self.rest.is_empty() {
                self.add_line(line, is_timed);
            } else {
                let mut whole = std::mem::take(&mut self.rest);
                whole.extend_from_slice(line);
                self.add_line(&whole, is_timed);
            }
        }
        let room = MAX_LINE_BYTES.saturating_sub(self.rest.len());
        self.rest.extend_from_slice(piece.get(..room.min(piece.len())).unwrap_or_default());
    }

    /// Returns the groups (errors first, then rarest first) and the total line count.
    pub fn finish(mut self, is_timed: bool) -> (Vec<LineGroup>, u64) {
        let rest = std::mem::take(&mut self.rest);
        self.add_line(&rest, is_timed);
        let mut groups: Vec<LineGroup> = self.groups.into_values().collect();
        groups.sort_by(|a, b| {
            (!a.is_error, a.count, &b.last, &a.text).cmp(&(!b.is_error, b.count, &a.last, &b.text))
        });
        (groups, self.lines)
    }

    /// Whether the line is inside a private key.
    fn is_key(&mut self, line: &[u8]) -> bool {
        let has = |part: &[u8]| line.windows(part.len()).any(|window| window == part);
        let was = self.in_key;
        let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/=".contains(byte);
        self.in_key =
            has(b"PRIVATE KEY-----") && has(b"-----BEGIN") || was && line.iter().all(is_base64);
        was && self.in_key
    }

    fn add_line(&mut self, line: &[u8], is_timed: bool) {
        let line = line.get(..MAX_LINE_BYTES.min(line.len())).unwrap_or_default();
        let is_cut = line.len() == MAX_LINE_BYTES;
        let (time, text) = match line.iter().position(|byte| *byte == b' ').filter(|_| is_timed) {
            Some(blank) => line.split_at(blank),
            None => (&[][..], line),
        };
        let text = text.trim_ascii();
        if text.is_empty() || self.is_key(text) {
            return;
        }
        self.lines += 1;
        write_template(text, &mut self.template);
        let time = || String::from_utf8_lossy(time.get(..19).unwrap_or(time)).into_owned();
        if let Some(group) = self.groups.get_mut(self.template.as_slice()) {
            group.count += 1;
            group.last = time();
            return;
        }
        if self.groups.len() >= MAX_GROUPS {
            return;
        }
        let text = String::from_utf8_lossy(if is_cut { trim_partial_word(text) } else { text });
        let lower = text.to_ascii_lowercase();
        let is_error =
            ERROR_KEYWORDS.iter().any(|word| lower.contains(word)) || has_server_error(&lower);
        let (first, last) = (time(), time());
        let group = LineGroup { count: 1, first, last, text: text.into_owned(), is_error };
        self.groups.insert(self.template.clone(), group);
    }
}

/// Whether a lowercase line of an access log reports a 5xx status. Sizes and durations come after it.
fn has_server_error(line: &str) -> bool {
    let words =
        Vec::from_iter(line.split([' ', '\t', '"', '\'', ',', ':', '=', '[', ']', '{', '}']));
    // A structured line names its status, wherever its other numbers are.
    let named = words.iter().position(|word| STATUS_FIELDS.contains(word));
    let Some(start) = named.or_else(|| words.iter().position(|word| METHODS.contains(word))) else {
        return false;
    };
    let is_status =
        |word: &&&str| word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_digit());
    words.iter().skip(start).find(is_status).is_some_and(|status| status.starts_with('5'))
}

/// Drops the partial last word of a truncated line: masking cannot recognize half a secret.
fn trim_partial_word(line: &[u8]) -> &[u8] {
    let end = line.iter().rposition(|byte| matches!(byte, b' ' | b'\t' | b',' | b';'));
    line.get(..end.unwrap_or_default()).unwrap_or_default()
}

/// Replaces every word that contains a digit with `#`, except HTTP error statuses.
fn write_template(line: &[u8], template: &mut Vec<u8>) {
    template.clear();
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let mut rest = line;
    while let Some(first) = rest.first() {
        let length = rest.iter().take_while(|byte| is_word(**byte) == is_word(*first)).count();
        let (word, after) = rest.split_at(length);
        match word.iter().any(u8::is_ascii_digit) && !is_error_status(word, after) {
            true => template.push(b'#'),
            false => template.extend_from_slice(word),
        }
        rest = after;
    }
}

/// Whether `word` is a 4xx or 5xx status rather than a measurement.
fn is_error_status(word: &[u8], after: &[u8]) -> bool {
    let is_status = matches!(word, [b'4' | b'5', a, b] if a.is_ascii_digit() && b.is_ascii_digit());
    let unit = after.trim_ascii_start();
    is_status
        && !after.starts_with(b".")
        && !["ms", "us", "s ", "kb", "mb", "bytes"].iter().any(|name| {
            unit.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name.as_bytes()))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn groups(log: &str) -> Vec<(u64, String)> {
        let mut all = LogGroups::default();
        // Chunks can end mid-line.
        log.as_bytes().chunks(7).for_each(|piece| all.add(piece, false));
        all.finish(false).0.into_iter().map(|group| (group.count, group.text)).collect()
    }

    #[test]
    fn lines_that_differ_in_numbers_and_ids_are_one() {
        let log = "took 12 ms for a1b2\ntook 13 ms for c3d4\nready\n";
        assert_eq!(groups(log), [(1, "ready".to_owned()), (2, "took 12 ms for a1b2".to_owned())]);
    }

    #[test]
    fn faults_come_first_and_failed_requests_are_told_apart() {
        let log =
            "start\nGET /a 200\nGET /a 200\nGET /a 503\nGET /a 201\nError: no disk\nError: no disk";
        let wanted = [(1, "GET /a 503"), (2, "Error: no disk"), (1, "start"), (3, "GET /a 200")];
        assert_eq!(groups(log), wanted.map(|(count, text)| (count, text.to_owned())));
    }

    #[test]
    fn a_server_error_is_told_from_sizes_and_durations() {
        for (line, is_error) in [
            (r#"10.0.0.1 - - [18/Dec/2026:15:00:00 +0000] "get /a http/1.1" 502 157"#, true),
            (r#"10.0.0.1 - - [18/Dec/2026:15:00:00 +0000] "get /a http/1.1" 200 512"#, false),
            (r#"{"method":"post","bytes":200,"status":500}"#, true),
            ("method=get duration=503 status=200", false),
            ("get /orders/500 404", false),
            ("loaded 500 items", false),
        ] {
            assert_eq!(has_server_error(line), is_error, "{line}");
        }
    }

    #[test]
    fn times_are_no_part_of_a_line_and_frame_a_group() {
        let mut all = LogGroups::default();
        all.add(b"2026-12-18T15:00:00.1Z a\n2026-12-18T15:01:00.2Z a\n", true);
        let (groups, lines) = all.finish(true);
        assert_eq!(lines, 2);
        assert_eq!(
            (groups[0].first.as_str(), groups[0].last.as_str()),
            ("2026-12-18T15:00:00", "2026-12-18T15:01:00")
        );
    }

    #[test]
    fn neither_a_long_line_nor_a_key_leaves_pieces_of_a_secret() {
        let long =
            format!("{} postgres://app:canary-of-a-password@db", "x".repeat(MAX_LINE_BYTES - 30));
        let key = "-----BEGIN PRIVATE KEY-----\nMIIEowIBAAKCAQEA\nnIQWKRfsj/\n-----END PRIVATE KEY-----\nready";
        let texts: String =
            groups(&format!("{long}\n{key}\n")).into_iter().map(|one| one.1).collect();
        assert!(
            !texts.contains("canary") && !texts.contains("nIQWKR") && texts.contains("ready"),
            "{texts}"
        );
    }

    #[test]
    fn a_line_without_end_takes_no_room() {
        let mut all = LogGroups::default();
        (0..1_000).for_each(|_| all.add(&[b'x'; 10_000], false));
        assert!(all.rest.len() <= MAX_LINE_BYTES);
        assert_eq!(all.finish(false).0.len(), 1);
    }

    #[test]
    fn a_timestamped_line_is_not_cut_inside_a_secret() {
        let padding = "x".repeat(MAX_LINE_BYTES - 50);
        let line =
            format!("2026-12-18T15:00:00Z {padding} postgres://app:canary-of-a-password@db\n");
        let mut all = LogGroups::default();
        all.add(line.as_bytes(), true);
        assert_eq!(all.finish(true).0[0].text, padding);
    }
}

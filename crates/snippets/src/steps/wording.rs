//! Reads the English around a block. It can put a step or a reading in question, and it can set a
//! rollback aside. It never chooses between the readings of a block.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::Regex;

type Pattern = LazyLock<Option<Regex>>;

/// The start of a sentence, with any markup and numbering.
const START: &str = r"(?im)(?:^|[.!?]\s)[\W\d]*";

static FALLBACK: Pattern = LazyLock::new(|| {
    let undo = r"(?:undo|revert|roll(?: it| this)?[ -]?back)";
    let object =
        r"(?: (?:it|this|that|these|(?:the|this|these) changes?|everything|later|if needed))*";
    let sentence = format!(
        r"(?:to {undo}|if\b(?:[^.\n]|\.\S)*\b{undo}|{undo}){object}(?: with| by| using| plan)?[*_ ]*(?:[,:(]|$)"
    );
    let anywhere = r"\blast resort\b|\b(?:rolling back|reverting|undoing) (?:is|means|takes)\b";
    Regex::new(&format!(r"{START}(?:{sentence}|to {undo} (?:before|after|if)\b)|{anywhere}")).ok()
});
static CONDITION: Pattern = LazyLock::new(|| {
    let openings = concat!(
        r"(?:or\b|alternative|(?:option|approach|method) (?:[2-9b-e])\b|another (?:option|way|approach)",
        r"|otherwise|optional|troubleshoot|to (?:undo|revert|roll ?back|clean ?up|tear ?down)|roll(?:ing )?-?back",
        r"|(?:if|in case|should you|unless|only if|later|once you)\b(?:[^.\n]|\.\S)*\z)",
    );
    Regex::new(&format!(r"{START}{openings}|\binstead\W*\z|\(optional\b")).ok()
});
static WARNING: Pattern = LazyLock::new(|| {
    let verbs = r"(?:avoid|(?:do\W+not|don.t|never)\W+(?:apply|do|run|use))";
    Regex::new(&format!(r"{START}(?:but |please )?{verbs}\b(?:[^.\n]|\.\S)*\z")).ok()
});
const RESULT_WORDS: &str = r"output|should (?:see|show|print|get|report|list|return|include|contain|now)|ends? up|will (?:gain|show|print|contain)|you(?:.ll| will) (?:get|see)|renders?|rendered|produces?|results? in|currently|expect(?:ed)?";
static RESULT: Pattern =
    LazyLock::new(|| Regex::new(&format!(r"(?i)\b(?:{RESULT_WORDS})\b(?:[^.\n]|\.\S)*\z")).ok());
static ONLY_RESULT: Pattern = LazyLock::new(|| {
    let filler = "be|contain|include|like|looks?|now|should|show|something|the following|this";
    Regex::new(&format!(r"(?i)^[^.\n]*\b(?:{RESULT_WORDS})(?: (?:{filler}))*\W*\z")).ok()
});
static SEQUEL: Pattern = LazyLock::new(|| {
    Regex::new(r"(?i)^\W*(?:and|then|next|after that|afterwards|followed by|plus|with)\b").ok()
});
static REMOVING: Pattern = LazyLock::new(|| {
    let stems = r"remov|delet|drop|replac|swap|switch|renam|omit|strip|instead|no longer|rid of|gone\b|take[sn]? out|keep only|only keep";
    Regex::new(&format!(r"(?i)\b(?:{stems})")).ok()
});
static ADDING: Pattern = LazyLock::new(|| {
    Regex::new(r"(?i)\b(?:add|append|another\b|second\b|also\b|as well|too\b|extra\b)").ok()
});
static WHOLE_FILE: Pattern = LazyLock::new(|| {
    let whole =
        r"\b(?:full|complete|whole|entire)\b[^\n.]{0,30}(?:file|manifest|contents?|version)";
    Regex::new(&format!(
        r"(?i){whole}|\b(?:replace|overwrite) (?:the (?:file|contents?)|`\S+\.\w+` with)"
    ))
    .ok()
});
static SPARING: Pattern = LazyLock::new(|| {
    Regex::new(concat!(
        r"(?i)\b(?:not|never|without|no need to|avoid)\W+(?:\w+ )?(?:chang|edit|touch|modif|put|set)",
        r"|n.t\W+(?:\w+ )?(?:chang|edit|touch|modif|put)|\b(?:untouched|unchanged|alone|as (?:it )?is)\b",
        r"|^\W*(?:and |but )?(?:not|rather than|instead of)\b",
    ))
    .ok()
});
static CLAUSE_END: Pattern = LazyLock::new(|| {
    Regex::new(r"[.!?,;:](?:\s|$)|\n|\s[(\x{2014}\x{2013}]|\b(?:but|so|because|since)\b").ok()
});
static SENTENCE_END: Pattern = LazyLock::new(|| Regex::new(r"[.!?](?:\s|$)|\n\s*\n").ok());

fn says(pattern: &Pattern, text: &str) -> bool {
    pattern.as_ref().is_some_and(|pattern| pattern.is_match(text.trim()))
}

fn split<'t>(pattern: &Pattern, text: &'t str) -> Vec<&'t str> {
    let parts = pattern.iter().flat_map(|pattern| pattern.split(text));
    parts.filter(|part| !part.trim().is_empty()).collect()
}

/// Why a step may not be meant as a part of the change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// It is offered as a rollback or a last resort.
    Fallback,
    /// It is offered as an alternative, or under a condition.
    Condition,
    /// The text warns against it.
    Warning,
    /// It follows a step that is in doubt, and may belong to it.
    Sequel,
    /// It may show a result.
    Result,
    /// It is a command inside a sentence, which may only speak of it.
    Mention,
}

impl Doubt {
    /// The doubt that the words before a step raise.
    pub(super) fn raised_by(lead: &str) -> Option<Self> {
        let paragraph = lead.trim_end().rsplit("\n\n").next().unwrap_or_default();
        if says(&WARNING, lead) {
            Some(Self::Warning)
        } else if offers_fallback(paragraph) {
            Some(Self::Fallback)
        } else {
            (says(&CONDITION, lead) || offers_fallback(lead)).then_some(Self::Condition)
        }
    }

    /// Completes "the text ...".
    pub fn describe(self) -> &'static str {
        match self {
            Self::Fallback => "offers it as a rollback or a last resort",
            Self::Condition => "offers it as an alternative, or under a condition",
            Self::Warning => "warns against it",
            Self::Sequel => "has it after a rollback or an alternative",
            Self::Result => "may show it as a result",
            Self::Mention => "has it inside a sentence",
        }
    }
}

/// Whether the words before a block announce a result, as "You should see:" does.
pub(super) fn announces_result(lead: &str) -> bool {
    says(&RESULT, lead)
}

/// Whether they do nothing else. "It is currently low, so set:" does.
pub(super) fn only_announces_result(lead: &str) -> bool {
    says(&ONLY_RESULT, lead)
}

pub(super) fn offers_fallback(lead: &str) -> bool {
    says(&FALLBACK, lead)
}

/// Whether the words before a block tie it to the previous one, as "and then:" or no words do.
pub(super) fn continues_previous_step(lead: &str) -> bool {
    lead.trim().is_empty() || says(&SEQUEL, lead)
}

/// The clauses that say to leave something as it is.
pub(super) fn sparing_clauses(text: &str) -> Vec<String> {
    let starts = [" rather than ", " instead of ", " and keep ", " and leave ", " without "];
    let text = starts
        .iter()
        .fold(text.to_owned(), |text, start| text.replace(start, &format!(",{start}")));
    let clauses = split(&CLAUSE_END, &text).into_iter();
    clauses.filter(|clause| says(&SPARING, clause)).map(str::to_owned).collect()
}

pub(super) fn sentences(text: &str) -> Vec<&str> {
    split(&SENTENCE_END, text)
}

pub(super) fn last_sentence(text: &str) -> &str {
    sentences(text).pop().unwrap_or_default()
}

/// The words of a text, in lower case.
pub(super) fn words(text: &str) -> Vec<String> {
    let all = text.split(|letter: char| !letter.is_alphanumeric());
    all.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// What an answer has around a block: the text before and after it, its comments, and earlier blocks.
#[derive(Clone, Debug, Default)]
pub struct Wording {
    before: String,
    /// The words of each sentence that is about removing or replacing.
    removals: Vec<Vec<String>>,
    /// The fields, items or lines of the block's file that earlier blocks show as they are.
    pub shown_earlier: BTreeSet<String>,
}

impl Wording {
    /// `remarks` are the other words that belong to the block.
    pub fn new(before: &str, remarks: &str) -> Self {
        let sentences = [before, remarks].into_iter().flat_map(|text| split(&SENTENCE_END, text));
        let removals = sentences.filter(|sentence| says(&REMOVING, sentence)).map(words).collect();
        Self { before: before.to_owned(), removals, shown_earlier: BTreeSet::new() }
    }

    /// Whether a sentence about removing has this name. "The liveness probe" is `livenessProbe`.
    pub(crate) fn speaks_of_removing(&self, name: &str) -> bool {
        let name = words(name).concat();
        let singular = name.trim_end_matches('s');
        let starts_with_name = |words: &[String]| {
            let mut joined = String::new();
            words.iter().take(12).any(|word| {
                joined.push_str(word);
                joined.trim_end_matches('s') == singular
            })
        };
        let has_name = |words: &Vec<String>| {
            (0..words.len()).any(|start| starts_with_name(words.get(start..).unwrap_or_default()))
        };
        singular.len() > 1 && self.removals.iter().any(has_name)
    }

    /// Whether the text before the block speaks of adding something.
    pub fn speaks_of_adding(&self) -> bool {
        says(&ADDING, &self.before)
    }

    pub(crate) fn speaks_of_whole_file(&self) -> bool {
        says(&WHOLE_FILE, &self.before)
    }

    /// Whether the text before the block has an address such as `aws_instance.web`.
    #[cfg(feature = "opentofu")]
    pub(crate) fn names(&self, address: &str) -> bool {
        let address = words(address);
        words(&self.before).windows(address.len().max(1)).any(|window| window == address)
    }
}

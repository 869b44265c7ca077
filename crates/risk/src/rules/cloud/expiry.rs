//! Finds lifecycle rules of an S3 bucket that delete objects which the old rules kept.
//!
//! Source: Amazon S3 User Guide, "Lifecycle configuration elements".

use std::collections::BTreeSet;

use countersign_manifest::document::effect::{Class, Flag};
use serde_json::Value;

use crate::rules::pattern::{text_at, to_text, values_at};
use crate::rules::{Evaluation, Subject};

/// The fields with the age at which current and noncurrent versions expire.
const AGES: [[&str; 2]; 2] = [
    ["expirationindays|expirationdate", "expiration/days|date"],
    ["noncurrentversionexpirationindays", "noncurrentversionexpiration/noncurrentdays|days"],
];

/// Which objects expire, and when.
struct Expiry {
    noncurrent: bool,
    /// Days, or a date.
    age: String,
    prefix: String,
    /// Tags and sizes that an object must have.
    filters: BTreeSet<String>,
}

impl Expiry {
    /// Whether this deletes all that `other` does, and no later.
    fn covers(&self, other: &Self) -> bool {
        let no_later = match (self.age.parse::<u64>(), other.age.parse::<u64>()) {
            (Ok(own), Ok(other)) => own <= other,
            _ => self.age == other.age,
        };
        no_later
            && self.noncurrent == other.noncurrent
            && other.prefix.starts_with(&self.prefix)
            && self.filters.is_subset(&other.filters)
    }
}

pub(super) fn check(subject: &Subject<'_>, out: &mut Evaluation<'_>) {
    // A new bucket is empty, and a configuration for one does not know the bucket's id yet.
    let exists = !subject.before.is_null();
    let rules = match subject.type_name {
        "AWS::S3::Bucket" if exists => "lifecycleconfiguration/rules",
        "aws_s3_bucket" if exists => "lifecyclerule",
        "aws_s3_bucket_lifecycle_configuration" if !text_at(subject.after, "bucket").is_empty() => {
            "rule"
        }
        _ => return,
    };
    let [mut old, new] = [subject.before, subject.after].map(|side| expiries(side, rules));
    if text_at(subject.before, "bucket") != text_at(subject.after, "bucket") {
        old.clear();
    }
    if new.iter().any(|new| !old.iter().any(|old| old.covers(new))) {
        let says = "deletes objects that were kept until now";
        out.possible(Class::DataLoss, "aws.objects-expire", says);
        out.flag(&[Flag::GuardRemoved], "aws.objects-expire", says);
    }
}

fn expiries(bucket: &Value, rules: &str) -> Vec<Expiry> {
    let mut found = Vec::new();
    for rule in values_at(bucket, rules) {
        if matches!(text_at(rule, "status|enabled").as_str(), "disabled" | "false") {
            continue;
        }
        let texts = |path: &str| {
            let texts = values_at(rule, path).into_iter().map(|value| to_text(value).into_owned());
            texts.filter(|text| !matches!(text.as_str(), "0" | "{}"))
        };
        for (paths, noncurrent) in AGES.into_iter().zip([false, true]) {
            found.extend(paths.into_iter().flat_map(texts).map(|age| Expiry {
                noncurrent,
                age,
                prefix: texts("**/prefix").collect(),
                filters: texts("**/tag*|objectsize*|newernoncurrentversions").collect(),
            }));
        }
    }
    found
}

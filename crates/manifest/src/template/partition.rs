//! The DNS suffix of each AWS partition.
//!
//! Source: the partition list in the AWS SDKs.

/// Region prefix, name and domain of each partition other than `aws`.
const OTHER_PARTITIONS: [(&str, &str, &str); 7] = [
    ("cn-", "aws-cn", "amazonaws.com.cn"),
    ("eu-isoe-", "aws-iso-e", "cloud.adc-e.uk"),
    ("eusc-", "aws-eusc", "amazonaws.eu"),
    ("us-gov-", "aws-us-gov", "amazonaws.com"),
    ("us-iso-", "aws-iso", "c2s.ic.gov"),
    ("us-isob-", "aws-iso-b", "sc2s.sgov.gov"),
    ("us-isof-", "aws-iso-f", "csp.hci.ic.gov"),
];
const DOMAIN: &str = "amazonaws.com";

/// The service domain for a region.
pub fn domain_of_region(region: &str) -> &'static str {
    let found = OTHER_PARTITIONS.iter().find(|(begins, ..)| region.starts_with(begins));
    found.map_or(DOMAIN, |(.., domain)| domain)
}

/// The service domain for a partition, such as `aws-cn`.
pub fn domain(partition: &str) -> &'static str {
    let found = OTHER_PARTITIONS.iter().find(|(_, name, _)| *name == partition);
    found.map_or(DOMAIN, |(.., domain)| domain)
}

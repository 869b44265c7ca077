//! Account-wide queries: stacks, alarms and cost.

use std::collections::BTreeMap;

use countersign_core::instant::Instant;
use countersign_remote::aws_json::{self, AwsEndpoint, Operation};
use countersign_target::values::{items, str_field};
use serde_json::{Value, json};

use super::service::AwsClient;
use super::types::{self, LiveStack};
use super::{AwsError, AwsErrorKind};

/// The maximum number of pages read from a list.
const MAX_PAGES: usize = 20;

const ALARMS: Operation = Operation {
    service: "monitoring",
    host: "monitoring",
    target: "GraniteServiceVersion20100801.DescribeAlarms",
    json: "1.0",
};

const COST: Operation = Operation {
    service: "ce",
    host: "ce",
    target: "AWSInsightsIndexService.GetCostAndUsage",
    json: "1.1",
};

/// A CloudWatch alarm in the `ALARM` state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// Its name.
    pub name: String,
    /// The monitored metric, such as `CPUUtilization of AWS/EC2`.
    pub metric: String,
    /// The values of its dimensions, which name the monitored resources.
    pub dimensions: Vec<String>,
    /// Why it is in alarm, and since when.
    pub reason: String,
}

impl AwsClient {
    /// Lists all stacks in the region.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn stacks(&self) -> Result<Vec<LiveStack>, AwsError> {
        let pages = self.client().describe_stacks().into_paginator().send();
        let pages = self.send("DescribeStacks", pages.try_collect())?;
        let stacks = pages.into_iter().flat_map(|page| page.stacks.unwrap_or_default());
        Ok(stacks.map(types::convert_stack).collect())
    }

    /// Lists the region's alarms in the `ALARM` state.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn alarms(&self) -> Result<Vec<Alarm>, AwsError> {
        const CALL: &str = "DescribeAlarms";
        let at = self.endpoint();
        self.run(CALL, async move {
            let (mut alarms, mut next) = (Vec::new(), Value::Null);
            for _ in 0..MAX_PAGES {
                let mut body = json!({"StateValue": "ALARM", "MaxRecords": 100});
                if let (Some(body), false) = (body.as_object_mut(), next.is_null()) {
                    body.insert("NextToken".to_owned(), next);
                }
                let answer = aws_json::send_request(ALARMS, &at, &body)
                    .await
                    .map_err(|why| request_error(CALL, why))?;
                alarms.extend(items(&answer, "MetricAlarms").map(parse_alarm));
                next = answer.get("NextToken").cloned().unwrap_or_default();
                if next.is_null() {
                    break;
                }
            }
            Ok(alarms)
        })
    }

    /// Returns each service's cost over the last 30 days, as amount and currency. AWS charges
    /// 0.01 USD per call.
    ///
    /// # Errors
    /// [`AwsError`].
    pub fn cost_by_service(&self, now: Instant) -> Result<Vec<(String, String)>, AwsError> {
        const CALL: &str = "GetCostAndUsage";
        let at = self.endpoint();
        // Cost Explorer has one endpoint for all regions.
        let region = if at.region.starts_with("cn-") { "cn-northwest-1" } else { "us-east-1" };
        let at = AwsEndpoint { region: region.to_owned(), ..at };
        let day = |at: Instant| at.to_string().chars().take(10).collect::<String>();
        let body = json!({
            "TimePeriod": {"Start": day(now.plus_seconds(-30 * 86_400)), "End": day(now)},
            "Granularity": "MONTHLY",
            "Metrics": ["UnblendedCost"],
            "GroupBy": [{"Type": "DIMENSION", "Key": "SERVICE"}],
        });
        self.run(CALL, async move {
            let answer = aws_json::send_request(COST, &at, &body)
                .await
                .map_err(|why| request_error(CALL, why))?;
            Ok(sum_by_service(&answer))
        })
    }
}

fn request_error(call: &'static str, message: String) -> AwsError {
    AwsError { call, why: AwsErrorKind::Other, code: String::new(), message }
}

fn parse_alarm(alarm: &Value) -> Alarm {
    let text = |name: &str| str_field(alarm, name);
    let dimensions = items(alarm, "Dimensions");
    let of: Vec<&str> = dimensions.filter_map(|one| one.get("Value")?.as_str()).collect();
    Alarm {
        name: text("AlarmName").to_owned(),
        metric: format!("{} of {} {}", text("MetricName"), text("Namespace"), of.join(" ")),
        dimensions: of.into_iter().map(str::to_owned).collect(),
        reason: text("StateReason").to_owned(),
    }
}

/// Sums the cost of each service. A period that spans two months has two amounts per service.
fn sum_by_service(answer: &Value) -> Vec<(String, String)> {
    let mut spent: BTreeMap<(String, String), f64> = BTreeMap::new();
    for group in items(answer, "ResultsByTime").flat_map(|month| items(month, "Groups")) {
        let text = |at: &str| group.pointer(at).and_then(Value::as_str).unwrap_or_default();
        let service = (text("/Keys/0").to_owned(), text("/Metrics/UnblendedCost/Unit").to_owned());
        let amount = text("/Metrics/UnblendedCost/Amount").parse().unwrap_or(0.0);
        *spent.entry(service).or_default() += amount;
    }
    spent.into_iter().map(|((service, unit), sum)| (service, format!("{sum:.2} {unit}"))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_of_two_months_are_one() {
        let group = |amount: &str| {
            json!({"Groups": [{"Keys": ["Amazon EC2"],
                "Metrics": {"UnblendedCost": {"Amount": amount, "Unit": "USD"}}}]})
        };
        let answer = json!({"ResultsByTime": [group("1.2345"), group("2.5"), {"Groups": []}]});
        assert_eq!(sum_by_service(&answer), [("Amazon EC2".to_owned(), "3.73 USD".to_owned())]);
    }
}

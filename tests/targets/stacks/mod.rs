//! CloudFormation stacks: the binary against LocalStack, and scripted responses for what LocalStack
//! does not emulate.

mod concurrent_changes;
mod deploy_time_values;
mod drift;
mod killed;
mod common_templates;
mod project;
mod scripted;
mod secrets;
mod shared_ledger;
mod end_to_end;
mod evidence;
mod ways_on;

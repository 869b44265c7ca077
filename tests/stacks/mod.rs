//! CloudFormation stacks: the binary against LocalStack, and scripted responses for what LocalStack
//! does not emulate.

mod behind;
mod floats;
mod killed;
mod ordinary;
mod project;
mod scripted;
mod secrets;
mod shared;
mod end_to_end;

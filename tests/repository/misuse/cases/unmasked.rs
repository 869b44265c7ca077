use countersign_project::custody::masked::Masked;
use countersign_assist::model::{Message, Role};

fn main() {
    let _ = Masked::from(String::from("password=hunter2"));
    let _ = Message { role: Role::User, content: String::from("password=hunter2") };
}

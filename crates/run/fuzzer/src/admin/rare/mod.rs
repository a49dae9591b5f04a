//! An administrator that sends the requests which nobody else sends. Each stands alone, so it needs no model: most are
//! invalid, and get the same error whatever has happened before.

mod configs;
mod controllers;
mod groups;
pub(crate) mod outcome;
pub(crate) mod records;
mod share_groups;
pub(crate) mod topics;
mod transactions;

use rand::RngExt;

use crate::caller::Caller;
use crate::topics::{Topic, create};
use outcome::{Outcome, RARE_ERROR};

pub async fn run(mut caller: Caller) {
    let Some(topic) = create(&mut caller, "rare", 2, &[]).await else { return };
    while !caller.is_ended() {
        caller.pace().await;
        caller.subject.group = None;
        caller.subject.partitions = vec![topic.partition(0)];
        if let Some((code, permitted)) = ask(&mut caller, &topic).await {
            caller.expect(code, &permitted, RARE_ERROR);
        }
        caller.take_violation();
    }
}

async fn ask(caller: &mut Caller, topic: &Topic) -> Outcome {
    if scenario::node::has_share_groups(caller.scenario()) && caller.one_in(2) {
        return share_groups::ask(caller, topic).await;
    }
    match caller.rng.random_range(0..16) {
        0..=2 => configs::validate(caller, topic).await,
        3 => configs::change(caller).await,
        4 | 5 => topics::change(caller, topic).await,
        6 => topics::describe(caller, topic).await,
        7 => records::write(caller, topic).await,
        8 => records::read(caller, topic).await,
        9 => records::delete_all(caller, topic).await,
        10 | 11 => groups::ask(caller, topic).await,
        12 => transactions::ask(caller, topic).await,
        13 => controllers::update_features(caller).await,
        _ => controllers::ask(caller).await,
    }
}

//! A service that writes an invoice for each order, exactly once.
//!
//! It takes the clock, the network and its tasks from an `Env`. So the same code runs in a simulated world, under
//! madsim and on real sockets.

use wavetank::client::{
    AutoOffsetReset, ClientConfig, ConsumerEvent, GroupConsumer, GroupEvent, IsolationLevel, ProducerRecord,
    TransactionalProducer,
};
use wavetank::{Env, Exit};

/// Runs until an error. The next start then ends the open transaction, and goes on at the committed offsets.
pub async fn bill(env: Env, mut config: ClientConfig) -> Exit {
    config.transactional_id = Some(config.client_id.clone());
    config.isolation_level = IsolationLevel::ReadCommitted;
    config.auto_offset_reset = AutoOffsetReset::Earliest;
    config.enable_auto_commit = false;
    config.set("session.timeout.ms", "6000")?;
    config.set("heartbeat.interval.ms", "1000")?;
    let mut producer = TransactionalProducer::init(&env, config.clone(), Box::new(|_| {})).await?;
    let mut member = GroupConsumer::new(&env, config, ["orders".into()]);
    loop {
        match member.next().await {
            GroupEvent::Read(ConsumerEvent::Records { partition, records, next, .. }) => {
                let membership = member.membership().ok_or("no member of the group")?;
                for order in records {
                    let invoice = ProducerRecord::new("invoices", order.value.unwrap_or_default());
                    producer.submit(invoice.to(partition.partition), 0).await?;
                }
                producer.send_offsets(&membership, &[(partition, next)]).await?;
                producer.commit().await?;
            }
            GroupEvent::Failed { error } => return Err(format!("the group refuses: {}", error.name()).into()),
            _ => {}
        }
    }
}

//! Reads the messages of the two coordinators, and gives each of their share-partitions to its rules.

use std::sync::Arc;

use protocol::{ApiKey, ErrorCode, messages as m};
use runtime::WireMessage;

use crate::checks::requests::exchange::Exchange;
use crate::checks::requests::ruling::{OrSkip, Ruling, Skip};
use crate::checks::share_groups::followed::{Followed, Shares};
use crate::checks::share_groups::losses::has_taken;
use crate::checks::share_groups::state::{Deletion, Key};
use crate::checks::share_groups::subject::Step;
use crate::checks::share_groups::{coordinator, offsets};
use crate::model::coordinators::deletions::RequestId;

impl Shares {
    pub(super) fn coordinator_is_asked(&mut self, step: Step<'_>, message: &WireMessage) -> Ruling {
        match message.frame.api {
            ApiKey::InitializeShareGroupState => {
                let request: &m::InitializeShareGroupStateRequest = message.decode().or_undecoded()?;
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let key = Key::new(&request.group_id, topic.topic_id, part.partition);
                        self.initializing(step, key, part.state_epoch, part.start_offset);
                    }
                }
            }
            ApiKey::DeleteShareGroupState => {
                let request: &m::DeleteShareGroupStateRequest = message.decode().or_undecoded()?;
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let key = Key::new(&request.group_id, topic.topic_id, part.partition);
                        self.0.entry(key).or_default().share.asked_deletions.push(Deletion {
                            request: RequestId::of(message),
                            host: Arc::clone(step.host),
                            read_at: step.now,
                            has_timed_out: false,
                        });
                    }
                }
            }
            ApiKey::ReadShareGroupState => {
                let request: &m::ReadShareGroupStateRequest = message.decode().or_undecoded()?;
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let key = Key::new(&request.group_id, topic.topic_id, part.partition);
                        self.0.entry(key).or_default().share.asked_leader_epochs.insert(part.leader_epoch);
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn initializing(&mut self, step: Step<'_>, key: Key, state_epoch: i32, start: i64) {
        let group = step.groups.0.get(&key.group);
        let Followed { share, records } = self.0.entry(key).or_default();
        share.asked_state_epochs.insert(state_epoch);
        if let Some(group) = group
            && let Some(log) = step.model.committed_log(&group.home)
            && let Some((id, term)) = share.terms.last_key_value()
            && id.state_epoch == state_epoch
            && start >= 0
        {
            for data_loss in log.data_losses().filter(|data_loss| data_loss.served_until >= term.initialized.0) {
                for (stamp, epoch) in &group.share_epochs {
                    // Compaction may have dropped the record of this epoch for a later one.
                    let keeps_epoch = *epoch == Some(state_epoch) || data_loss.is_compacted;
                    records.is_epoch_reused |= keeps_epoch && has_taken(&data_loss.loss, *stamp);
                }
            }
        }
    }

    /// Takes a response of a share coordinator or a group coordinator.
    pub(super) fn coordinated(&mut self, step: Step<'_>, x: &Exchange<'_>) -> Ruling {
        match x.request.frame.api {
            ApiKey::ReadShareGroupState => {
                let (request, response) = x.decode::<m::ReadShareGroupStateRequest>()?;
                for topic in &response.results {
                    for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                        let key = Key::new(&request.group_id, topic.topic_id, result.partition);
                        let (subject, share) = self.of(step, &key);
                        x.count(coordinator::read(&subject, x, share, result));
                    }
                }
            }
            ApiKey::WriteShareGroupState => {
                let (request, response) = x.decode::<m::WriteShareGroupStateRequest>()?;
                for topic in &request.topics {
                    let results = response.results.iter().filter(|it| it.topic_id == topic.topic_id);
                    for result in results.flat_map(|it| &it.partitions).filter(|it| it.error_code == 0) {
                        if let Some(asked) = topic.partitions.iter().find(|it| it.partition == result.partition) {
                            let key = Key::new(&request.group_id, topic.topic_id, result.partition);
                            let (subject, share) = self.of(step, &key);
                            x.count(coordinator::wrote(&subject, x, share, asked));
                        }
                    }
                }
            }
            ApiKey::DeleteShareGroupState => self.deletion_answered(x)?,
            ApiKey::AlterShareGroupOffsets => self.altered(step, x)?,
            ApiKey::DescribeShareGroupOffsets => {
                for group in &x.response.decode::<m::DescribeShareGroupOffsetsResponse>().or_undecoded()?.groups {
                    for topic in &group.topics {
                        for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                            let key = Key::new(&group.group_id, topic.topic_id, result.partition_index);
                            let (subject, share) = self.of(step, &key);
                            offsets::described(&subject, share, result.start_offset, result.lag, x.read_at);
                        }
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Only a request whose time is over may still act.
    fn deletion_answered(&mut self, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<m::DeleteShareGroupStateRequest>()?;
        for topic in &response.results {
            for result in &topic.partitions {
                let key = Key::new(&request.group_id, topic.topic_id, result.partition);
                let asked = &mut self.0.entry(key).or_default().share.asked_deletions;
                if let Some(index) =
                    asked.iter().position(|it| it.request == RequestId::of(x.request) && !it.has_timed_out)
                {
                    match ErrorCode::from_code(result.error_code) {
                        ErrorCode::CoordinatorNotAvailable | ErrorCode::RequestTimedOut => {
                            asked[index].has_timed_out = true
                        }
                        _ => drop(asked.remove(index)),
                    }
                }
            }
        }
        Ok(())
    }

    fn altered(&mut self, step: Step<'_>, x: &Exchange<'_>) -> Ruling {
        let (request, response) = x.decode::<m::AlterShareGroupOffsetsRequest>()?;
        if response.error_code != 0 {
            return Err(Skip::NoItem);
        }
        for topic in &response.responses {
            for result in topic.partitions.iter().filter(|result| result.error_code == 0) {
                let mut starts = Vec::new();
                for asked in request.topics.iter().filter(|it| it.topic_name == topic.topic_name) {
                    let named = asked.partitions.iter().filter(|it| it.partition_index == result.partition_index);
                    starts.extend(named.map(|it| it.start_offset));
                }
                let key = Key::new(&request.group_id, topic.topic_id, result.partition_index);
                let (subject, share) = self.of(step, &key);
                offsets::altered(&subject, share, &starts, x.read_at);
            }
        }
        Ok(())
    }
}

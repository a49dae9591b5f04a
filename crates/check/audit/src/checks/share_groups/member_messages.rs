//! Reads ShareFetch and ShareAcknowledge, and gives each of their share-partitions to its rules.

use std::sync::Arc;

use collections::SortedMap;
use protocol::run_time::Time;
use protocol::{ApiKey, ErrorCode, Str, Uuid, messages as m};
use runtime::WireMessage;

use crate::checks::requests::judge::Guarantee;
use crate::checks::requests::ruling::{OrSkip, Ruling, Unknown};
use crate::checks::share_groups::followed::{Followed, Shares};
use crate::checks::share_groups::spans::{ALL, Spans, inclusive};
use crate::checks::share_groups::state::{Acknowledging, Action, Key};
use crate::checks::share_groups::subject::{Step, Subject};
use crate::checks::share_groups::{acknowledgements, progress, responses};
use crate::event::MessageTimes;
use crate::model::coordinators::deletions::RequestId;

/// Takes the acknowledgements of a ShareFetch or a ShareAcknowledge request, whose parts differ only in their types.
macro_rules! acknowledge {
    ($shares:ident, $step:ident, $message:ident, $request:ty) => {{
        let request: &$request = $message.decode().or_undecoded()?;
        let group = request.group_id.as_ref().or_no_item()?;
        let member = request.member_id.as_ref().or_no_item()?;
        for topic in &request.topics {
            for part in &topic.partitions {
                let mut actions = Spans::default();
                for it in &part.acknowledgement_batches {
                    let offsets = inclusive(it.first_offset, it.last_offset);
                    acknowledgements::add_actions(&mut actions, offsets, &it.acknowledge_types);
                }
                if actions.end() > 0 {
                    let key = Key::new(group, topic.topic_id, part.partition_index);
                    $shares.acknowledging($step, &key, $message, member, actions);
                }
            }
        }
    }};
}

impl Shares {
    pub(super) fn member_asks(&mut self, step: Step<'_>, message: &WireMessage) -> Ruling {
        match message.frame.api {
            ApiKey::ShareFetch => acknowledge!(self, step, message, m::ShareFetchRequest),
            ApiKey::ShareAcknowledge => acknowledge!(self, step, message, m::ShareAcknowledgeRequest),
            _ => {}
        }
        Ok(())
    }

    fn acknowledging(
        &mut self,
        step: Step<'_>,
        key: &Key,
        message: &WireMessage,
        member: &Str,
        actions: Spans<Action>,
    ) {
        let id = RequestId::of(message);
        let (subject, share) = self.of(step, key);
        share.acknowledging.insert(id);
        if let Some((leader, term)) = share.leader_on(step.host) {
            let mut request = Acknowledging { member: member.detached(), actions, targets: Vec::new() };
            acknowledgements::aim(&subject, &mut request, ALL, &mut leader.deliveries, term);
            if request.targets.iter().any(|target| target.action == Action::Renew) {
                leader.locked_at = step.now;
                leader.longest_lock = leader.longest_lock.max(subject.settings().map(|it| it.lock).unwrap_or_default());
            }
            leader.requests.insert(id, request);
        }
    }

    pub(super) fn acknowledge_answered(
        &mut self,
        step: Step<'_>,
        request: &WireMessage,
        response: &WireMessage,
    ) -> Ruling {
        let asked: &m::ShareAcknowledgeRequest = request.decode().or_undecoded()?;
        let mut codes = SortedMap::new();
        let response: &m::ShareAcknowledgeResponse = response.decode().or_undecoded()?;
        for topic in &response.responses {
            for part in &topic.partitions {
                codes.insert((topic.topic_id, part.partition_index), part.error_code);
            }
        }
        self.acknowledged(step, asked.group_id.as_ref().or_no_item()?, request, response.error_code, &codes)
    }

    /// `codes` has the result for each topic and partition. A response with an `error_code` of its own has none.
    fn acknowledged(
        &mut self,
        step: Step<'_>,
        group: &Str,
        message: &WireMessage,
        error_code: i16,
        codes: &SortedMap<(Uuid, i32), i16>,
    ) -> Ruling {
        let read_at = message.read_at().or_no_item()?;
        let id = RequestId::of(message);
        for (key, Followed { share, records }) in self.of_group(group) {
            if !share.acknowledging.remove(&id) {
                continue;
            }
            let subject = Subject::new(step, key, records);
            let code = if error_code == 0 { codes.get(&(key.topic_id, key.partition)) } else { Some(&error_code) };
            let error = code.map_or(ErrorCode::UnknownServerError, |code| ErrorCode::from_code(*code));
            if let Some((leader, term)) = share.leader_on(step.host)
                && let Some(request) = leader.requests.remove(&id)
            {
                acknowledgements::answered(&subject, (leader, term), &request, read_at, error);
            } else {
                // The node had not loaded the share-partition, or has loaded it again since it read the request.
                subject.unchecked(Guarantee::ShareOwner, Unknown::Change);
            }
        }
        Ok(())
    }

    pub(super) fn fetched(
        &mut self,
        step: Step<'_>,
        message: &WireMessage,
        response: &m::ShareFetchResponse,
        read_at: Time,
    ) -> Ruling {
        let request: &m::ShareFetchRequest = message.decode().or_undecoded()?;
        let group = request.group_id.as_ref().or_no_item()?;
        let member = request.member_id.as_ref().or_no_item()?;
        let mut codes = SortedMap::new();
        let mut is_empty = response.throttle_time_ms == 0;
        for topic in &response.responses {
            for data in &topic.partitions {
                codes.insert((topic.topic_id, data.partition_index), data.acknowledge_error_code);
                is_empty &= data.error_code == 0 && data.acquired_records.is_empty();
                if data.acquired_records.is_empty() {
                    continue;
                }
                let (subject, share) = self.of(step, &Key::new(group, topic.topic_id, data.partition_index));
                let Some((leader, term)) = share.leader_on(step.host) else {
                    subject.unchecked(Guarantee::ShareTrue, Unknown::Past);
                    continue;
                };
                responses::check_records(&subject, term, data, read_at);
                if leader.loaded_at < read_at {
                    responses::check_acquired(&subject, leader, term, member, data);
                } else {
                    subject.unchecked(Guarantee::ShareExclusive, Unknown::Change);
                }
            }
        }
        self.acknowledged(step, group, message, response.error_code, &codes)?;
        if response.error_code != 0 {
            return Ok(());
        }
        let session = (Arc::clone(step.host), member.detached());
        self.change_session(group, &session, request);
        let wants_records = request.max_wait_ms > 0 && request.max_records > 0 && request.max_bytes > 0;
        if is_empty && wants_records && request.share_session_epoch >= 0 {
            for (key, Followed { share, records }) in self.of_group(group) {
                let subject = Subject::new(step, key, records);
                if share.sessions.contains(&session)
                    && let Some((leader, term)) = share.leader_on(step.host)
                {
                    progress::got_nothing(&subject, leader, term, read_at);
                }
            }
        }
        Ok(())
    }

    fn change_session(&mut self, group: &Str, session: &(Arc<str>, Str), request: &m::ShareFetchRequest) {
        if request.share_session_epoch == 0 {
            for (_, Followed { share, .. }) in self.of_group(group) {
                share.sessions.remove(session);
            }
        }
        for topic in &request.topics {
            for part in &topic.partitions {
                if let Some(Followed { share, .. }) =
                    self.0.get_mut(&Key::new(group, topic.topic_id, part.partition_index))
                {
                    share.sessions.insert(session.clone());
                }
            }
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                if let Some(Followed { share, .. }) = self.0.get_mut(&Key::new(group, topic.topic_id, *partition)) {
                    share.sessions.remove(session);
                }
            }
        }
    }
}

//! Steps of a group's coordinator that contradict its log or its earlier responses.

use std::collections::BTreeMap;

use history::{Seconds, counted};
use protocol::{ApiKey, TopicPartition};
use runtime::Observation;
use transcript::{Exchange, Moment, Written};

use super::step::Wrong;
use crate::diagnosis::clues::{Clues, Kind};
use crate::diagnosis::line::{Class, Line};
use crate::diagnosis::scene::{END, Scene, moment, newest_first};
use crate::focus::Focus;

struct Group<'a> {
    scene: &'a Scene<'a>,
    focus: &'a Focus,
    records: Vec<&'a Written>,
    exchanges: Vec<&'a Exchange>,
    /// The changes of its state: when, where, the state, the generation and the number of members.
    states: Vec<(&'a audit::event::Stamped, &'static str, i32, u32)>,
    /// When a SyncGroup succeeded, and its generation.
    synced: Vec<(Moment, i64)>,
}

/// Offsets of other partitions than that of the clues are left out.
pub fn contradictions(scene: &Scene<'_>, focus: &Focus, clues: &Clues) -> Vec<Wrong> {
    let partition = clues.partition.as_ref();
    let exchanges: Vec<&Exchange> = scene.transcript.exchanges.iter().filter(|it| focus.has_exchange(it)).collect();
    let states = scene.events.iter().filter_map(|event| match event.what {
        Observation::GroupState { state, generation, members, .. } if focus.has_event(event) => {
            Some((*event, state, generation, members))
        }
        _ => None,
    });
    let syncs = exchanges.iter().filter(|it| it.api == ApiKey::SyncGroup);
    let synced =
        syncs.filter_map(|it| Some((it.success(&[])?.1.sent, it.request.content.number("generation")?))).collect();
    let group = Group { scene, focus, records: scene.written(focus), states: states.collect(), exchanges, synced };
    let is_judged = |it: &&TopicPartition| {
        !scene.is_deleted(it) && partition.is_none_or(|own| own == *it || focus.logs.contains(own))
    };
    let mut found = group.overlaps();
    for exchange in &group.exchanges {
        // A request that names no partition asks for all offsets.
        let is_of_all = exchange.api == ApiKey::OffsetFetch && exchange.request.content.partitions().next().is_none();
        let partitions = exchange.response.iter().flat_map(|it| it.content.partitions());
        found.extend(partitions.chain(partition.filter(|_| is_of_all)).filter(is_judged).find_map(|partition| {
            match exchange.api {
                ApiKey::OffsetFetch => group.fetch(exchange, partition),
                ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit => group.commit(exchange, partition),
                _ => None,
            }
        }));
        found.extend(group.generation(exchange));
    }
    for (event, _, generation, _) in group.states.iter().filter(|it| it.1 != "Dead") {
        if let Some(newer) = group.newer(&event.host, moment(event), (*generation).into()) {
            let why = format!("has the group in generation {generation}, although generation {newer} was complete");
            found.push(Wrong::new(Line::of_event(event, Class::Pinned), why, group.metadata(moment(event))));
        }
    }
    let commits = group.records.iter().filter(|it| it.kind == "OffsetCommit" && it.lost.is_none());
    found.extend(commits.filter_map(|it| group.record(it, it.content.partitions().find(is_judged)?, clues)));
    found
}

impl<'a> Group<'a> {
    fn coordinates(&self, host: &str, at: Moment) -> bool {
        self.focus.logs.iter().any(|log| self.scene.leads(host, log, at))
    }

    fn commits(&self, partition: &TopicPartition, at: Moment) -> impl Iterator<Item = &'a Written> {
        newest_first(&self.records, at).filter(|it| it.kind == "OffsetCommit" && it.content.part(partition).is_some())
    }

    /// The last record of a classic group.
    fn metadata(&self, at: Moment) -> Option<&'a Written> {
        newest_first(&self.records, at).find(|it| it.kind == "GroupMetadata")
    }

    /// Whether the group is one of KIP-848. Its classic members have their own epochs for generations.
    fn is_consumer_group(&self, at: Moment) -> bool {
        newest_first(&self.records, at).find(|it| it.kind == "Metadata").is_some_and(|it| !it.content.has("tombstone"))
    }

    /// The last complete generation, if it is newer and the present coordinator had to know it.
    fn newer(&self, host: &str, at: Moment, generation: i64) -> Option<i64> {
        let (since, last) = self.synced.iter().filter(|(sent, _)| *sent < at).max().filter(|it| it.1 > generation)?;
        let mut records = newest_first(&self.records, at).take_while(|it| it.at > *since);
        let was_deleted =
            records.any(|it| matches!(it.kind, "GroupMetadata" | "Metadata") && it.content.has("tombstone"));
        (self.coordinates(host, at) && !was_deleted && !self.is_consumer_group(at)).then_some(*last)
    }

    /// An offset stays while its group has members, and one of a transaction gets a marker.
    fn record(&self, record: &Written, partition: &TopicPartition, clues: &Clues) -> Option<Wrong> {
        let wrong = |why: String, against| Some(Wrong::new(Line::of_written(record, Class::Pinned), why, against));
        if let Some((producer, _)) = record.producer {
            let is_open = self.scene.marker(producer, (&record.partition, record.offset), END).is_none();
            return wrong("writes an offset of a transaction that never gets a marker".to_owned(), None)
                .filter(|_| is_open && clues.kind == Kind::Waiting);
        }
        let last = self.commits(partition, record.at).next().filter(|_| record.content.has("tombstone"))?;
        let (state, members) =
            self.states.iter().rfind(|it| moment(it.0) < record.at).map_or(("Empty", 0), |it| (it.1, it.3));
        let age = Seconds(record.at.at_ns - last.at.at_ns);
        wrong(
            format!(
                "deletes an offset {age} after its commit, while the group is {state} with {}",
                counted(members, "member")
            ),
            Some(last),
        )
        .filter(|_| members > 0 || clues.is_of_offsets)
    }

    /// The offset must be the last committed one, or one that was written meanwhile.
    fn fetch(&self, exchange: &Exchange, partition: &TopicPartition) -> Option<Wrong> {
        let only = std::slice::from_ref(partition);
        let (read, response) = exchange.success(only).filter(|it| self.coordinates(&exchange.to, it.1.sent))?;
        let returned = response.content.part(partition).and_then(|it| it.number("offset")).unwrap_or(-1);
        let shown = |offset: i64| if offset < 0 { "no offset".to_owned() } else { format!("offset {offset}") };
        let wrong = |why: &str, against| {
            let line = Line::of_exchange(exchange, only, Class::Pinned);
            Some(Wrong::new(line, format!("returns {} of {partition}, {why}", shown(returned)), against))
        };
        for record in self.commits(partition, response.sent) {
            let offset = record.content.number("offset").unwrap_or(-1);
            let marker =
                record.producer.map(|(id, _)| self.scene.marker(id, (&record.partition, record.offset), response.sent));
            let decision = match marker {
                None => record,
                Some(Some(marker)) if marker.marker == Some(true) => marker,
                Some(Some(_))
                    if offset == returned
                        && self.commits(partition, record.at).all(|it| it.content.number("offset") != Some(offset)) =>
                {
                    return wrong("which an aborted transaction has written", marker.flatten());
                }
                Some(None) if exchange.request.content.has("require stable") && record.is_committed_by(read) => {
                    return wrong("although an open transaction has written another one", Some(record));
                }
                _ => continue,
            };
            if offset == returned {
                return None;
            } else if decision.is_committed_by(read) {
                return wrong(
                    &format!("although the last committed record in its log has {}", shown(offset)),
                    Some(record),
                );
            }
        }
        wrong("although its log has none", None).filter(|_| returned >= 0)
    }

    fn commit(&self, exchange: &Exchange, partition: &TopicPartition) -> Option<Wrong> {
        let only = std::slice::from_ref(partition);
        let (read, response) = exchange.success(only)?;
        let offset = exchange.request.content.part(partition)?.number("offset");
        let later = self.records[self.records.partition_point(|it| it.at < read)..].iter();
        let mut meanwhile = later.take_while(|it| it.at < response.sent).filter(|it| it.host == exchange.to);
        let record = meanwhile.find(|it| it.content.part(partition).is_some_and(|it| it.number("offset") == offset));
        let why = match record {
            Some(record) if record.is_committed_by(response.sent) => return None,
            Some(_) => "acknowledges a commit before the high watermark has passed its record",
            None => "acknowledges a commit that it has not written",
        };
        Some(Wrong::new(Line::of_exchange(exchange, only, Class::Pinned), why, record.copied()))
    }

    /// A member of a classic group is accepted only in the present generation.
    fn generation(&self, exchange: &Exchange) -> Option<Wrong> {
        let (read, response) = exchange.success(&[]).filter(|(_, response)| !self.is_consumer_group(response.sent))?;
        let generation = exchange.request.content.number("generation").filter(|it| *it >= 0)?;
        let (metadata, member) = (self.metadata(response.sent), exchange.request.content.name("member"));
        let state = self.states.iter().rfind(|it| it.0.host == exchange.to && moment(it.0) < response.sent);
        let why = match (exchange.api, self.newer(&exchange.to, read, generation)) {
            (_, Some(newer)) => {
                format!("accepts generation {generation}, although generation {newer} was complete")
            }
            (ApiKey::Heartbeat, _) if state.is_some_and(|it| it.1 == "PreparingRebalance" && moment(it.0) < read) => {
                "accepts a heartbeat without an error while the group waits for its members to join".to_owned()
            }
            (ApiKey::SyncGroup, _) if metadata.and_then(|it| it.content.number("generation")) < Some(generation) => {
                format!("hands out an assignment of generation {generation}, which it has not written")
            }
            (ApiKey::SyncGroup, _)
                if metadata.is_some_and(|it| it.content.names("member").all(|it| Some(it) != member)) =>
            {
                "hands out an assignment to a member id that it has not written".to_owned()
            }
            _ => return None,
        };
        Some(Wrong::new(Line::of_exchange(exchange, &[], Class::Pinned), why, metadata))
    }

    /// With KIP-848 a member that has reported a partition is asked to give it up before it loses it.
    fn taken(&self, before: &Written, record: &Written) -> Option<Wrong> {
        let is_silent = !before.content.has("revoking")
            && record.content.number("member epoch") > before.content.number("member epoch");
        let heartbeats = self
            .exchanges
            .iter()
            .filter(|it| it.api == ApiKey::ConsumerGroupHeartbeat)
            .map(|it| &it.request)
            .filter(|it| is_silent && it.sent < record.at);
        let mut own = heartbeats.filter(|it| it.content.name("member") == record.content.name("member"));
        let reported = own.rfind(|it| it.content.has("partitions") || it.content.number("member epoch") == Some(0))?;
        let has = |record: &Written, partition| record.content.partitions().any(|it| it == partition);
        let partition = reported
            .content
            .partitions()
            .find(|it| has(before, *it) && !has(record, *it) && !self.scene.is_deleted(it))?;
        let why = format!("takes {partition} from a member that was not asked to give it up");
        Some(Wrong::new(Line::of_written(record, Class::Pinned), why, Some(before)))
    }

    /// With KIP-848 a member gets a partition only when no other member has it.
    fn overlaps(&self) -> Vec<Wrong> {
        let mut members: BTreeMap<&[u8], &Written> = BTreeMap::new();
        let mut found = Vec::new();
        let records: Vec<_> =
            self.records.iter().filter(|it| it.kind == "CurrentMemberAssignment" && it.lost.is_none()).collect();
        for record in records {
            found.extend(members.remove(&record.key[..]).and_then(|before| self.taken(before, record)));
            let shared = record.content.partitions().find_map(|partition| {
                Some((partition, *members.values().find(|other| other.content.partitions().any(|it| it == partition))?))
            });
            if let Some((partition, other)) = shared.filter(|(partition, _)| !self.scene.is_deleted(partition)) {
                let why = format!("assigns {partition}, which another member has not given up");
                found.push(Wrong::new(Line::of_written(record, Class::Pinned), why, Some(other)));
            }
            members.insert(&record.key, record);
        }
        found
    }
}

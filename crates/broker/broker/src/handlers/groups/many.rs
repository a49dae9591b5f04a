//! Limits the cost of requests that name many groups or transactional IDs, or that name the same one many times.

use collections::{SortedMap, SortedSet};
use instrument::Scale;
use metadata::Image;

use super::Submitted;
use crate::handlers::HandlerContext;

/// How many coordinator requests of one client request are outstanding at a time. The limit lets the shards serve other
/// clients in between.
const MAX_REQUESTS_PER_CHUNK: usize = 256;
/// How many duplicate entries of one request are answered. A duplicate takes only a few bytes in the request, but its
/// response can be as large as a whole group.
const MAX_REPEATS: usize = 8;

/// Calls `submit` for each part, one chunk at a time, and returns the responses in the order of the parts. Returns
/// `None` if a shard has stopped.
///
/// The first chunk is sent before this function returns, so a request of ordinary size keeps its order among the
/// requests of its connection.
pub(crate) fn submit_in_chunks<T, R, F>(
    broker: &HandlerContext,
    parts: Vec<T>,
    submit: F,
) -> impl Future<Output = Option<Vec<R>>> + use<T, R, F>
where
    R: Send + 'static,
    F: Fn(&HandlerContext, &Image, T) -> Submitted<R>,
{
    let broker = broker.clone();
    let mut parts = parts.into_iter();
    let mut responses = Vec::with_capacity(parts.len());
    let mut send_next_chunk = move || -> Vec<Submitted<R>> {
        let image = broker.image.load();
        parts
            .by_ref()
            .take(Scale::TurnItems.limit(MAX_REQUESTS_PER_CHUNK))
            .map(|part| submit(&broker, &image, part))
            .collect()
    };

    let mut chunk = send_next_chunk();
    async move {
        while !chunk.is_empty() {
            for submitted in chunk {
                responses.push(submitted.response().await?);
            }
            chunk = send_next_chunk();
        }
        Some(responses)
    }
}

/// Counts the duplicate entries of one request. The first few are answered again, as in Kafka, and the rest are
/// omitted.
#[derive(Default)]
pub struct RepeatLimiter(usize);

impl RepeatLimiter {
    /// Whether an entry should be answered. `seen` holds the earlier entries of the same list.
    pub fn admit<K: Ord>(&mut self, seen: &mut SortedSet<K>, entry: K) -> bool {
        let is_new = seen.insert(entry);
        self.0 += usize::from(!is_new);
        is_new || self.0 <= MAX_REPEATS
    }
}

/// Removes the duplicate names that exceed the limit.
pub(crate) fn without_excess_repeats<K: Ord + Clone>(mut names: Vec<K>) -> Vec<K> {
    let mut repeats = RepeatLimiter::default();
    let mut seen = SortedSet::new();
    names.retain(|name| repeats.admit(&mut seen, name.clone()));
    names
}

/// Merges the topic responses in `more` into `topics`. If a topic with the same `key` is already there, `join` adds the
/// new entry to the first such topic. Otherwise the entry is appended.
pub fn merge<T, K: Ord>(topics: &mut Vec<T>, more: Vec<T>, key: impl Fn(&T) -> K, join: impl Fn(&mut T, T)) {
    let mut positions: SortedMap<K, usize> =
        topics.iter().enumerate().rev().map(|(at, topic)| (key(topic), at)).collect();
    for topic in more {
        let position = *positions.entry(key(&topic)).or_insert(topics.len());
        match topics.get_mut(position) {
            Some(existing) => join(existing, topic),
            None => topics.push(topic),
        }
    }
}

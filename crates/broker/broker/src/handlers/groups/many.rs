//! Requests that name many groups or transactional ids, or one of them many times.

use collections::{SortedMap, SortedSet};
use instrument::Scale;
use metadata::Image;

use super::Submitted;
use crate::handlers::HandlerContext;

/// The most requests of one request that are at the shards at a time, so that other requests get between them.
const TURN: usize = 256;
/// How often a request may repeat itself. Each repetition costs as much as what it names, however short the name is.
const REPEATS_MAX: usize = 8;

/// Asks a coordinator for each part, and returns the responses in their order; `None` if a shard has ended. The first
/// turn begins at once, so a request of ordinary size keeps its place among those of its connection.
pub fn ask_each<T, R, F>(
    broker: &HandlerContext,
    parts: Vec<T>,
    ask: F,
) -> impl Future<Output = Option<Vec<R>>> + use<T, R, F>
where
    R: Send + 'static,
    F: Fn(&HandlerContext, &Image, T) -> Submitted<R>,
{
    let broker = broker.clone();
    let mut parts = parts.into_iter();
    let mut responses = Vec::with_capacity(parts.len());
    let mut next_turn = move || -> Vec<Submitted<R>> {
        let image = broker.image.load();
        parts.by_ref().take(Scale::TurnItems.limit(TURN)).map(|part| ask(&broker, &image, part)).collect()
    };
    let mut turn = next_turn();
    async move {
        while !turn.is_empty() {
            for requested in turn {
                responses.push(requested.response().await?);
            }
            turn = next_turn();
        }
        Some(responses)
    }
}

/// Counts the repetitions in one request. The first few are answered again, as in Kafka, and the others are left out.
#[derive(Default)]
pub struct Repeats(usize);

impl Repeats {
    /// Whether an entry is answered. `seen` has the earlier ones of its kind.
    pub fn admit<K: Ord>(&mut self, seen: &mut SortedSet<K>, entry: K) -> bool {
        let is_new = seen.insert(entry);
        self.0 += usize::from(!is_new);
        is_new || self.0 <= REPEATS_MAX
    }
}

/// The names that are answered.
pub fn admitted<K: Ord + Clone>(mut names: Vec<K>) -> Vec<K> {
    let mut repeats = Repeats::default();
    let mut seen = SortedSet::new();
    names.retain(|name| repeats.admit(&mut seen, name.clone()));
    names
}

/// Adds the responses for topics to those that are there. `join` adds one to the first with the same `key`.
pub fn merge<T, K: Ord>(topics: &mut Vec<T>, more: Vec<T>, key: impl Fn(&T) -> K, join: impl Fn(&mut T, T)) {
    let mut places: SortedMap<K, usize> = topics.iter().enumerate().rev().map(|(at, topic)| (key(topic), at)).collect();
    for topic in more {
        let place = *places.entry(key(&topic)).or_insert(topics.len());
        match topics.get_mut(place) {
            Some(there) => join(there, topic),
            None => topics.push(topic),
        }
    }
}

//! What assignors work with. Topics and members are numbers: their positions in these lists.

use protocol::Str;

/// The members and topics of a group.
#[derive(Clone, Debug, Default)]
pub struct Input {
    /// The number of partitions of each topic.
    pub topics: Vec<usize>,
    /// The subscriptions that differ: lists of topics in ascending order.
    pub subscriptions: Vec<Vec<usize>>,
    pub members: Vec<Member>,
}

/// One member.
#[derive(Clone, Debug)]
pub struct Member {
    pub id: Str,
    /// `group.instance.id` of a static member.
    pub instance: Option<Str>,
    /// Its place in [`Input::subscriptions`].
    pub subscription: usize,
    /// The partitions that the last assignment gave it: topic and number.
    pub owned: Vec<(usize, i32)>,
}

/// The partitions of each member, in ascending order.
pub type Output = Vec<Vec<(usize, i32)>>;

impl Input {
    /// The members in this order that are subscribed to each topic. With one subscription all topics share one list.
    pub(super) fn subscribers(&self, order: Vec<usize>) -> Subscribers {
        if self.subscriptions.len() <= 1 {
            return Subscribers { lists: vec![order], is_shared: true };
        }
        let mut lists = vec![Vec::new(); self.topics.len()];
        for member in order {
            for topic in &self.subscriptions[self.members[member].subscription] {
                lists[*topic].push(member);
            }
        }
        Subscribers { lists, is_shared: false }
    }

    /// The topics to which a member is subscribed, in ascending order.
    pub(super) fn subscribed(&self) -> Vec<usize> {
        let mut topics: Vec<usize> = self.subscriptions.iter().flatten().copied().collect();
        topics.sort_unstable();
        topics.dedup();
        topics
    }
}

/// The subscribers of each topic.
pub(super) struct Subscribers {
    lists: Vec<Vec<usize>>,
    is_shared: bool,
}

impl Subscribers {
    pub fn of(&self, topic: usize) -> &[usize] {
        &self.lists[if self.is_shared { 0 } else { topic }]
    }
}

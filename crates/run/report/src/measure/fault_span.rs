//! An injected fault as it actually happened, and its form in `result.json`.

use scenario::FaultKind;
use serde::{Deserialize, Serialize};

/// An injected fault, with the times and the hosts that it actually had.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(from = "StoredSpan", into = "StoredSpan")]
pub struct FaultSpan {
    pub label: String,
    /// The fault's keyword in the scenario file, such as `kill`.
    pub kind: String,
    /// What was done to which hosts: `kill b2`.
    pub action: String,
    /// `None` unless the fault takes nodes down.
    pub leadership: Option<Leadership>,
    pub start_ns: u64,
    /// The end of the run if nothing ended the fault.
    pub end_ns: u64,
    /// The hosts that the fault hit.
    pub hosts: Vec<String>,
    /// How many partitions lost their leader.
    pub partitions: u64,
    /// How often the simulation saw the fault take effect; 0 means that it had no effect.
    pub hits: u64,
}

/// How many of the simulated partitions the hosts of a fault led when the fault began.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leadership {
    pub led: usize,
    pub total: usize,
}

impl FaultSpan {
    pub fn is(&self, kind: FaultKind) -> bool {
        self.kind == kind.word()
    }

    pub(crate) fn is_any(&self, kinds: &[FaultKind]) -> bool {
        kinds.iter().any(|kind| self.is(*kind))
    }

    /// The action with the leadership of its hosts: `kill b2 (led 2/6)`.
    pub fn describe(&self) -> String {
        match self.leadership {
            Some(Leadership { led, total }) => format!("{} (led {led}/{total})", self.action),
            None => self.action.clone(),
        }
    }
}

/// A stored result has the action and the leadership in one text, `what`.
#[derive(Serialize, Deserialize)]
struct StoredSpan {
    label: String,
    kind: String,
    what: String,
    start_ns: u64,
    end_ns: u64,
    hosts: Vec<String>,
    partitions: u64,
    hits: u64,
}

impl From<FaultSpan> for StoredSpan {
    fn from(span: FaultSpan) -> Self {
        let what = span.describe();
        let FaultSpan { label, kind, start_ns, end_ns, hosts, partitions, hits, .. } = span;
        Self { label, kind, what, start_ns, end_ns, hosts, partitions, hits }
    }
}

impl From<StoredSpan> for FaultSpan {
    fn from(stored: StoredSpan) -> Self {
        let StoredSpan { label, kind, what, start_ns, end_ns, hosts, partitions, hits } = stored;
        let (action, leadership) = match split_leadership(&what) {
            Some((action, leadership)) => (action.to_owned(), Some(leadership)),
            None => (what, None),
        };
        Self { label, kind, action, leadership, start_ns, end_ns, hosts, partitions, hits }
    }
}

/// The inverse of [`FaultSpan::describe`]. Returns `None` for a text without a leadership.
fn split_leadership(what: &str) -> Option<(&str, Leadership)> {
    let (action, share) = what.strip_suffix(')')?.rsplit_once(" (led ")?;
    let (led, total) = share.split_once('/')?;
    Some((action, Leadership { led: led.parse().ok()?, total: total.parse().ok()? }))
}

#[test]
fn a_stored_span_is_read_into_its_parts_and_written_unchanged() {
    for (what, action, leadership) in [
        ("kill b2 (led 2/6)", "kill b2", Some(Leadership { led: 2, total: 6 })),
        ("cut b1 -> b2 (one way)", "cut b1 -> b2 (one way)", None),
    ] {
        let stored = serde_json::json!({
            "label": "a", "kind": "b", "what": what, "start_ns": 1, "end_ns": 2, "hosts": [], "partitions": 2, "hits": 1
        });
        let span = FaultSpan::deserialize(&stored).unwrap();
        assert_eq!((span.action.as_str(), span.leadership), (action, leadership));
        assert_eq!(serde_json::to_value(span).unwrap(), stored);
    }
}

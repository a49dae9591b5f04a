//! The meters of the loads' connections. Each load has one lock, which a response takes once.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use collections::SortedMap;
use history::exchanges::{Exchanges, LoadExchanges, Trouble};
use protocol::run_time::Time;
use protocol::{ApiKey, Monotonic, Remarks};
use runtime::{Address, lock};
use scenario::{Scenario, Work, client_host};
use transport::client::{Meter, Meters, Reason};

use crate::record::state::Recorder;

impl Recorder {
    /// Those of the loads that write and read. Fuzzer clients have none, since they provoke errors on purpose.
    pub(crate) fn meters(&self, scenario: &Scenario) -> Arc<dyn Meters> {
        let mut by_client = SortedMap::new();
        for load in &scenario.loads {
            if matches!(load.work, Work::Produce(_) | Work::Consume { .. }) {
                let name = &load.name.value;
                let counts = self.with(|state| Arc::clone(state.exchanges.entry(name.clone()).or_default()));
                for client in 0..load.clients {
                    by_client.insert(client_host(name, client), Arc::clone(&counts));
                }
            }
        }
        Arc::new(LoadMeters { by_client })
    }

    /// What the meters have counted so far. `broker_at` names the broker of an address like `host:9092`.
    pub fn exchanges(&self, broker_at: &dyn Fn(&str) -> String) -> Exchanges {
        let mut all = Exchanges::new();
        for (load, counts) in self.with(|state| state.exchanges.clone()) {
            let mut counts = lock(&counts).clone();
            for (address, apis) in std::mem::take(&mut counts.brokers) {
                let broker = counts.brokers.entry(broker_at(&address)).or_default();
                for (api, timed) in apis {
                    broker.entry(api).or_default().add(&timed);
                }
            }
            all.insert(load, counts);
        }
        all
    }
}

struct LoadMeters {
    /// By `client.id`: the counts of its load.
    by_client: SortedMap<String, Arc<Mutex<LoadExchanges>>>,
}

impl Meters for LoadMeters {
    fn of(&self, client_id: &str, address: &Address) -> Option<Arc<dyn Meter>> {
        let counts = Arc::clone(self.by_client.get(client_id)?);
        Some(Arc::new(ConnectionMeter { counts, address: address.to_string() }))
    }
}

struct ConnectionMeter {
    counts: Arc<Mutex<LoadExchanges>>,
    address: String,
}

impl Meter for ConnectionMeter {
    fn responded(&self, api: ApiKey, at: Monotonic, took: Duration, remarks: &Remarks) {
        lock(&self.counts).record_response(&self.address, api, Time(at.0), took, remarks);
    }

    fn login_responded(&self, api: ApiKey, at: Monotonic, remarks: &Remarks) {
        lock(&self.counts).record_remarks(api, Time(at.0), remarks);
    }

    fn unanswered(&self, api: ApiKey) {
        if let Some(timed) = lock(&self.counts).timed(&self.address, api) {
            timed.unanswered += 1;
        }
    }

    fn not_connected(&self, at: Monotonic) {
        lock(&self.counts).troubled(None, Time(at.0), Trouble::ConnectionFailed);
    }

    fn disconnected(&self, api: Option<ApiKey>, at: Monotonic, reason: Reason) {
        let trouble = if reason == Reason::Timeout { Trouble::TimedOut } else { Trouble::ConnectionLost };
        lock(&self.counts).troubled(api, Time(at.0), trouble);
    }
}

//! A small scenario with one program.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use wavetank::client::{Outcome, Producer, ProducerRecord};
use wavetank::{Exit, Process, Scenario, Test};

/// `program` has the keys of `[program.app]`, `faults` the lines of that list.
pub fn scenario(program: &str, faults: &str) -> Scenario {
    scenario_with(program, faults, "")
}

/// The same with a further line.
pub fn scenario_with(program: &str, faults: &str, line: &str) -> Scenario {
    let text = format!(
        r#"schema = 2
name = "app"
about = "One program beside three brokers."
cluster = {{ brokers = 3, timers = "fast" }}
topics.orders = {{ partitions = 1, replicas = 3 }}
topics.invoices = {{ partitions = 1, replicas = 3 }}
load.writers = {{ produce = "orders", rate = "10/s" }}
program.app = {{ {program} }}
timeline = {{ phases = [{{ name = "steady", for = "6s" }}], faults = [{faults}] }}
{line}
expect.safety = "all""#
    );
    Scenario::parse(&text, &[]).unwrap_or_else(|error| panic!("{error}"))
}

/// A test of [`scenario`].
pub fn test<F>(program: &str, faults: &str, function: impl Fn(Process) -> F + Send + Sync + 'static) -> Test
where
    F: Future<Output = Exit> + Send + 'static,
{
    place(Test::new(scenario(program, faults)).program("app", function))
}

/// The test, under madsim in a build that has it.
pub fn place(test: Test) -> Test {
    #[cfg(madsim)]
    let test = test.under_madsim();
    test
}

/// Writes one invoice, which must be acknowledged.
pub async fn write(process: &Process, key: &str) -> Exit {
    let producer = Producer::new(&process.env, process.config.clone());
    match producer.send(ProducerRecord::new("invoices", "due").keyed(key.to_owned())).await.outcome {
        Outcome::Ok { .. } => Ok(()),
        outcome => Err(format!("{outcome:?}").into()),
    }
}

/// Writes an invoice five times a second.
pub async fn write_on(process: Process) -> Exit {
    loop {
        write(&process, &process.env.mono().0.to_string()).await?;
        process.env.sleep(Duration::from_millis(200)).await;
    }
}

/// What the processes of a run have noted.
#[derive(Clone, Default)]
pub struct Notes(Arc<Mutex<Vec<String>>>);

impl Notes {
    pub fn add(&self, note: impl ToString) {
        self.0.lock().unwrap().push(note.to_string());
    }

    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap())
    }
}

/// Adds its note when it is dropped.
pub struct AtEnd(pub Notes, pub &'static str);

impl Drop for AtEnd {
    fn drop(&mut self) {
        self.0.add(self.1);
    }
}

//! The clients that send the requests of an admin operation: one, or with `repeat_after` two.

use std::sync::Arc;
use std::time::Duration;

use client::{Admin, AdminError};
use futures_util::future::join;
use load::administrator::{TopicRequest, carry_out};
use load::record::Recorder;
use protocol::Str;
use runtime::Env;

use crate::brokers;
use crate::timeline::driver::Driver;
use crate::timeline::state::Job;

pub(super) struct Administrators {
    pub(super) first: Arc<Admin>,
    /// With its delay. It has its own connections, so its requests can overtake those of the first.
    second: Option<(Arc<Admin>, Duration)>,
}

impl Administrators {
    /// Lets each client do the operation, and waits for both. It has succeeded if one of them has.
    pub(super) async fn run<F>(&self, operation: impl Fn(Arc<Admin>) -> F) -> Result<(), AdminError>
    where
        F: Future<Output = Result<(), AdminError>>,
    {
        let original = operation(Arc::clone(&self.first));
        let Some((second, delay)) = &self.second else { return original.await };

        let repetition = async {
            second.cluster().env().sleep(*delay).await;
            operation(Arc::clone(second)).await
        };
        let (original, repetition) = join(original, repetition).await;
        repetition.or(original)
    }

    /// Lets each client send these requests, one after the other.
    pub(super) async fn send(
        &self,
        topic: &Str,
        requests: &[TopicRequest],
        recorder: &Recorder,
    ) -> Result<(), AdminError> {
        self.run(|admin| async move { carry_out(&admin, topic, requests.to_vec(), recorder).await }).await
    }
}

impl Driver<'_> {
    pub(super) fn administrators(&mut self, job: &Job, env: &Env) -> Administrators {
        let scenario = self.scenario;
        let connect =
            || Arc::new(Admin::new(env, load::config::config(scenario, "administrator", brokers::bootstrap(scenario))));
        let first = Arc::clone(self.topics.admin.get_or_insert_with(connect));
        let delay = job.index.and_then(|index| self.topics.repeat_after.get(&index).copied());
        let second = delay.map(|delay| (Arc::clone(self.topics.second_admin.get_or_insert_with(connect)), delay));
        Administrators { first, second }
    }
}

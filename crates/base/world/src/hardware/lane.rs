//! Wraps a task in a *lane*, so that it is polled only while it has a core. The executor knows nothing about cores.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use runtime::cause;

use crate::executor::BoxFuture;
use crate::ids::{HostId, LaneId};
use crate::world::World;

/// Wakes a lane, which then asks for a core.
struct LaneWaker {
    world: World,
    lane: LaneId,
}

impl Wake for LaneWaker {
    fn wake(self: Arc<Self>) {
        self.world.with(|inner| inner.wake_lane(self.lane, cause::current().0));
    }
}

/// Removes a lane when its task ends, whether it returns, panics or is dropped.
struct LaneGuard(Arc<LaneWaker>);

impl Drop for LaneGuard {
    fn drop(&mut self) {
        self.0.world.with(|inner| inner.end_lane(self.0.lane));
    }
}

/// Runs a task on the cores of its host.
pub(crate) async fn on_cores(world: World, host: HostId, name: &'static str, mut task: BoxFuture<()>) {
    let lane = poll_fn(|cx| Poll::Ready(world.with(|inner| inner.add_lane(host, name, cx.waker().clone())))).await;
    let guard = LaneGuard(Arc::new(LaneWaker { world: world.clone(), lane }));
    let waker = Waker::from(Arc::clone(&guard.0));
    waker.wake_by_ref();
    poll_fn(|_| {
        if !world.with(|inner| inner.begin_poll(lane)) {
            return Poll::Pending;
        }
        let result = task.as_mut().poll(&mut Context::from_waker(&waker));
        world.with(|inner| inner.end_poll(lane));
        result
    })
    .await;
}

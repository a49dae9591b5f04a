//! Sleeping until an instant.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use protocol::Monotonic;

use crate::host::{Host, TimerId};
use crate::os::timer;

/// Ends at its instant, in a simulated world exactly then. Dropping it removes its registration.
pub struct Sleep(pub(crate) Inner);

pub(crate) enum Inner {
    Os(timer::Sleep),
    /// `set` is the registration with the host, and the addresses of the waker in it. The host keeps that waker alive.
    Sim {
        host: Arc<dyn Host>,
        at: Monotonic,
        set: Option<(TimerId, [usize; 2])>,
    },
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        match &mut self.0 {
            Inner::Os(sleep) => Pin::new(sleep).poll(cx),
            Inner::Sim { host, at, set } => {
                if host.mono() >= *at {
                    if let Some((id, _)) = set.take() {
                        host.cancel_timer(id);
                    }
                    return Poll::Ready(());
                }

                let addresses = [cx.waker().data().addr(), std::ptr::from_ref(cx.waker().vtable()).addr()];
                if set.is_none_or(|(_, registered)| registered != addresses) {
                    let mut slot = set.take().map(|(id, _)| id);
                    host.timer(*at, cx.waker(), &mut slot);
                    *set = slot.map(|id| (id, addresses));
                }
                Poll::Pending
            }
        }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Inner::Sim { host, set, .. } = &mut self.0
            && let Some((id, _)) = set.take()
        {
            host.cancel_timer(id);
        }
    }
}

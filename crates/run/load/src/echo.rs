//! The echo load: a process on one host sends messages, and a process on another host sends them back. It is the
//! smallest load that faults can affect.
//!
//! A message consists of its length, the number of its send and filler. Responses come in order on a connection. If an
//! answer is late, the client drops the connection and opens another, and all requests in flight have an unknown
//! outcome.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use history::{Send, SendOutcome};
use protocol::run_time::Time;
use protocol::{Offset, Timestamp, TopicPartition};
use runtime::{Address, Connection, Env};
use scenario::Pace;

use crate::record::Recorder;
use crate::schedule::Schedule;

pub const PORT: u16 = 7;

/// Serves echoes until the process ends.
pub async fn serve(env: Env) {
    let Ok(mut listener) = env.listen(Address::new("", PORT)).await else { return };
    while let Ok(mut connection) = listener.accept().await {
        env.spawn_detached("echo", async move {
            let mut list = VecDeque::new();
            while let Ok(n) = connection.reader.read(&mut list, 1 << 16).await {
                if n == 0 || connection.writer.write(&mut list).await.is_err() {
                    break;
                }
            }
        });
    }
}

/// One client of an echo load.
pub(crate) struct Echo {
    /// The index of the load.
    pub load: u16,
    /// The number of the client.
    pub client: u16,
    /// The name of the load's only "partition".
    pub partition: TopicPartition,
    /// The host that answers.
    pub to: String,
    pub pace: Pace,
    /// How long a response may take.
    pub timeout: Duration,
}

impl Echo {
    /// Sends by the schedule until the loads end, with one request in flight. A send that comes due meanwhile waits,
    /// and its latency counts from its intended time.
    pub(crate) async fn run(self, env: Env, recorder: Recorder, mut schedule: Schedule) {
        let mut connection: Option<Connection> = None;
        while let Some(intended) = schedule.due(&env, &recorder, self.load).await {
            let id = recorder.intend(Send {
                id: 0,
                load: self.load,
                client: self.client,
                partition: self.partition.clone(),
                key: None,
                is_tombstone: false,
                intended_ns: intended.0,
                sent_ns: env.mono().0,
                done_ns: Time::NEVER.0,
                acks: 1,
                connection: None,
                size: u32::try_from(self.pace.record).unwrap_or(u32::MAX),
                timestamp: Timestamp::NONE,
                outcome: SendOutcome::Unresolved,
            });
            let message = message(id, self.pace.record);
            let outcome = match env.timeout(self.timeout, self.exchange(&env, &mut connection, message)).await {
                Ok(true) => SendOutcome::Ok(Offset(i64::try_from(id).unwrap_or(i64::MAX))),
                Ok(false) => SendOutcome::Unknown(-1),
                Err(_) => SendOutcome::Unknown(7),
            };
            if !matches!(outcome, SendOutcome::Ok(_)) {
                connection = None;
            }
            recorder.done(id, Time(env.mono().0), outcome);
        }
    }

    /// Sends a message and waits for the whole response.
    async fn exchange(&self, env: &Env, connection: &mut Option<Connection>, message: Bytes) -> bool {
        if connection.is_none() {
            match env.connect(Address::new(self.to.as_str(), PORT)).await {
                Ok(made) => *connection = Some(made),
                Err(_) => return false,
            }
        }
        let Some(open) = connection.as_mut() else { return false };
        if open.writer.write_chunks(message.clone().into()).await.is_err() {
            return false;
        }
        let mut got: VecDeque<Bytes> = VecDeque::new();
        let mut have = 0;
        while have < message.len() {
            match open.reader.read(&mut got, message.len() - have).await {
                Ok(0) | Err(_) => return false,
                Ok(n) => have += n,
            }
        }
        let back: protocol::Chunks = got.into_iter().collect();
        back.into_contiguous() == message
    }
}

fn message(id: u64, size: u64) -> Bytes {
    let size = usize::try_from(size).unwrap_or(16).max(16);
    let mut out = BytesMut::with_capacity(size);
    out.put_u32(u32::try_from(size).unwrap_or(u32::MAX));
    out.put_u64(id);
    out.resize(size, 0x2e);
    out.freeze()
}

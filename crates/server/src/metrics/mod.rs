//! `--metrics ADDR`: metrics in Prometheus' text format at `/metrics`, collected for each request.
//!
//! The names are those of Kafka's own beans as Prometheus' JMX exporter writes them
//! (`kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions` is
//! `kafka_server_replicamanager_underreplicatedpartitions`), so that Kafka's dashboards and alerts find them.
//! [`text`] writes the metrics. The HTTP server has only the functions that a scraper needs.

mod lines;
mod network;
mod process;
mod text;

use std::collections::VecDeque;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use broker::vitals::Watcher;
use bytes::Bytes;
use runtime::{Address, Connection, Env, Listener, lock};
use tokio::sync::Semaphore;

use network::Windows;
pub use text::text;

/// The longest time for one request.
const PATIENCE: Duration = Duration::from_secs(5);
/// The largest size of a request.
const REQUEST_MAX: usize = 8 * 1024;
/// The most connections at a time, since each takes a descriptor. Further ones wait to be accepted.
const SCRAPES_MAX: usize = 8;

/// Starts to respond at `address`.
pub async fn serve(watcher: Watcher, address: Address) -> io::Result<()> {
    let env = watcher.env().clone();
    let listener = env.listen(address).await?;
    tracing::info!(address = %listener.local(), "metrics at /metrics");
    env.spawn_detached("metrics", accept(watcher, listener));
    Ok(())
}

async fn accept(watcher: Watcher, mut listener: Listener) {
    let env = watcher.env().clone();
    let windows = Arc::<Mutex<Windows>>::default();
    let turns = Arc::new(Semaphore::new(SCRAPES_MAX));
    loop {
        let turn = Arc::clone(&turns).acquire_owned().await;
        match listener.accept().await {
            Ok(connection) => {
                let watcher = watcher.clone();
                let windows = Arc::clone(&windows);
                env.spawn_detached("scrape", async move {
                    let scrape = respond(&watcher, &windows, connection);
                    let _ = watcher.env().timeout(PATIENCE, scrape).await;
                    drop(turn);
                });
            }
            // For example, the process may have no file descriptors left.
            Err(error) => {
                tracing::warn!(%error, "metrics: not accepted");
                env.sleep(Duration::from_secs(1)).await;
            }
        }
    }
}

/// Responds to one request and closes the connection.
async fn respond(watcher: &Watcher, windows: &Mutex<Windows>, mut connection: Connection) {
    let mut request = Vec::new();
    let mut pieces = VecDeque::new();
    while !request.windows(4).any(|end| end == b"\r\n\r\n") {
        match connection.reader.read(&mut pieces, REQUEST_MAX).await {
            Ok(read) if read > 0 && request.len() < REQUEST_MAX => {
                pieces.drain(..).for_each(|piece| request.extend_from_slice(&piece));
            }
            _ => return,
        }
    }
    let line = request.split(|byte| *byte == b'\r').next().unwrap_or_default();
    let mut words = line.split(|byte| *byte == b' ');
    let method = words.next().unwrap_or_default();
    // A query after `?` is ignored.
    let path = words.next().and_then(|target| target.split(|byte| *byte == b'?').next());
    let (status, kind, body) = match (method, path) {
        (_, Some(path)) if !matches!(path, b"/metrics" | b"/metrics/" | b"/") => {
            ("404 Not Found", "text/plain", "metrics are at /metrics\n".to_owned())
        }
        (b"GET" | b"HEAD", Some(_)) => {
            let vitals = watcher.look().await;
            let mut lines = text::lines(&vitals, &mut lock(windows));
            if matches!(watcher.env(), Env::Os(_)) {
                process::process(&mut lines);
            }
            ("200 OK", "text/plain; version=0.0.4; charset=utf-8", lines.0)
        }
        _ => ("405 Method Not Allowed\r\nAllow: GET, HEAD", "text/plain", "GET /metrics\n".to_owned()),
    };
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n",
        body.len()
    );
    let mut list = VecDeque::from([Bytes::from(head)]);
    if method != b"HEAD" {
        list.push_back(Bytes::from(body));
    }
    if connection.writer.write(&mut list).await.is_ok() {
        connection.writer.shutdown();
    }
}

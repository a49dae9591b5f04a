//! Malformed and hostile connections to the program. Each costs little memory and affects no other connection.

#![cfg(target_os = "linux")] // whose /proc has the memory of a process

use std::io::{Read as _, Write as _};

use crate::common::{Program, create, free_ports, patient_client};
use client::{NewTopic, Outcome, Producer, ProducerRecord};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use protocol::messages::{
    ApiVersionsRequest, CreateTopicsRequest, FetchRequest, ListOffsetsRequest, MetadataRequest, VoteRequest,
};
use protocol::{ApiKey, Bytes, Message};
use runtime::{Address, os};
use transport::client::{Channel, ChannelOptions, ClientOptions};

#[expect(clippy::disallowed_types, reason = "peers that are not ours")]
type Stream = std::net::TcpStream;

const MIB: usize = 1 << 20;

struct Victim {
    program: Program,
    port: u16,
    _dir: tempfile::TempDir,
}

impl Victim {
    fn start() -> Self {
        Self::start_after("true")
    }

    fn start_after(first: &str) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let port = free_ports(1);
        let mut program = Program::start_after(first, dir.path(), &["--listen", &format!("127.0.0.1:{port}")]);
        program.until_ready();
        Self { program, port, _dir: dir }
    }

    fn connect(&self) -> Stream {
        Stream::connect(("127.0.0.1", self.port)).expect("it accepts")
    }

    /// The largest amount of memory that the program has used so far, in bytes.
    #[expect(clippy::disallowed_methods, reason = "what the system knows of the process")]
    fn memory(&self) -> usize {
        let path = format!("/proc/{}/status", self.program.child.id());
        let status = std::fs::read_to_string(path).expect("it runs");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("a line for the peak");
        line.trim().trim_end_matches(" kB").parse::<usize>().expect("a number") * 1024
    }

    /// Checks that the program responds to another client.
    fn serves(&self) {
        let mut good = self.connect();
        good.write_all(&frame(ApiKey::ApiVersions, 0, &ApiVersionsRequest::default())).expect("a request");
        assert!(read_response(&mut good).is_some());
    }
}

/// A request with its size and its header.
fn frame<M: Message>(key: ApiKey, version: i16, request: &M) -> Vec<u8> {
    let mut bytes = [&key.code().to_be_bytes()[..], &version.to_be_bytes(), &[0, 0, 0, 7, 0xff, 0xff]].concat();
    bytes.extend(request.to_bytes(version).expect("a request of that version"));
    sized(&bytes)
}

fn sized(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).expect("a frame").to_be_bytes(), bytes].concat()
}

/// The next response; `None` if the connection was closed instead.
fn read_response(from: &mut Stream) -> Option<Vec<u8>> {
    let mut size = [0; 4];
    from.read_exact(&mut size).ok()?;
    let mut body = vec![0; u32::from_be_bytes(size) as usize];
    from.read_exact(&mut body).expect("a whole answer");
    Some(body)
}

#[test]
fn another_protocol_is_named_in_the_log() {
    let victim = Victim::start();
    let openings: [(&[u8], &str); 3] = [
        (b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", "TLS handshake"),
        (b"GET / HTTP/1.1\r\nHost: broker\r\n\r\n", "HTTP request"),
        (b"PROXY TCP4 10.0.0.1 10.0.0.2 40000 9092\r\n", "PROXY protocol"),
    ];
    for (opening, _) in openings {
        let mut stranger = victim.connect();
        stranger.write_all(opening).expect("a request");
        assert_eq!(read_response(&mut stranger), None);
    }
    // A node that believes this to be the controller listener.
    let mut lost = victim.connect();
    lost.write_all(&frame(ApiKey::Vote, 2, &VoteRequest::default())).expect("a request");
    assert_eq!(read_response(&mut lost), None);
    victim.serves();
    victim.program.ask_to_end(false);
    let (_, errors) = victim.program.end();
    for word in openings.map(|(_, word)| word).into_iter().chain(["controller.quorum.voters"]) {
        assert!(errors.contains(word), "no {word} in {errors}");
    }
}

#[test]
fn an_invalid_request_closes_its_connection_and_takes_no_memory() {
    let victim = Victim::start();
    victim.serves();
    let before = victim.memory();
    let unknown_key = sized(&[0x7f, 0, 0, 0, 0, 0, 0, 1, 0xff, 0xff]);
    let too_new = frame(ApiKey::Metadata, 1, &MetadataRequest::default());
    let too_new = [&too_new[..6], &[0, 99], &too_new[8..]].concat();
    let many_topics = [&[0, 3, 0, 1, 0, 0, 0, 1, 0xff, 0xff][..], &0x7fff_ffff_u32.to_be_bytes()].concat();
    for bad in [
        vec![0x7f, 0xff, 0xff, 0xff],
        vec![0xff, 0xff, 0xff, 0xff],
        vec![0, 0, 0, 0],
        b"GET / HTTP/1.1\r\n\r\n".to_vec(),
        unknown_key,
        too_new,
        sized(&many_topics),
    ] {
        let mut peer = victim.connect();
        peer.write_all(&bad).expect("it listens");
        assert_eq!(read_response(&mut peer), None, "{bad:?} is answered");
        victim.serves();
    }
    // These connections only announce the largest possible frame, or send a part of it.
    let peers: Vec<Stream> = (0..200).map(|_| victim.connect()).collect();
    for mut peer in &peers {
        peer.write_all(&[&(100 * MIB as u32).to_be_bytes()[..], &[0; 1_000]].concat()).expect("it listens");
    }
    victim.serves();
    drop(peers);
    // Extra bytes after a request are ignored (librdkafka 2.16 sends some).
    let mut peer = victim.connect();
    let whole = frame(ApiKey::Metadata, 1, &MetadataRequest::default());
    peer.write_all(&sized(&[&whole[4..], &[0; 3]].concat())).expect("it listens");
    assert!(read_response(&mut peer).is_some());
    let took = victim.memory() - before;
    assert!(took < 32 * MIB, "{took} bytes");
}

#[test]
fn ten_thousand_idle_connections_cost_little() {
    let victim = Victim::start();
    // This test process raises its own limit of open files as well.
    os::run(".", None, |_| async {});
    let request = frame(ApiKey::ApiVersions, 0, &ApiVersionsRequest::default());
    let before = victim.memory();
    let mut idle = Vec::new();
    while idle.len() < 10_000 {
        match Stream::connect(("127.0.0.1", victim.port)) {
            Ok(mut stream) => {
                stream.write_all(&request).expect("it listens");
                idle.push(stream);
            }
            // Some systems allow a process fewer files. The test then uses as many connections as possible.
            Err(error) if idle.len() > 500 && error.raw_os_error() == Some(24) => break,
            Err(error) => panic!("connection {}: {error}", idle.len()),
        }
        // Every few hundred connections, the test reads the responses.
        if idle.len().is_multiple_of(500) {
            for stream in idle.iter_mut().rev().take(500) {
                assert!(read_response(stream).is_some());
            }
        }
    }
    let requested = idle.len() % 500;
    for stream in idle.iter_mut().rev().take(requested) {
        assert!(read_response(stream).is_some());
    }
    idle.pop();
    victim.serves();
    let each = (victim.memory() - before) / idle.len();
    assert!(each < 20_000, "{each} bytes for an idle connection");
    for stream in idle.iter_mut().step_by(997) {
        stream.write_all(&request).expect("it listens");
        assert!(read_response(stream).is_some(), "it was kept");
    }
}

#[test]
fn connections_leave_descriptors_for_files() {
    let victim = Victim::start_after("ulimit -n 240");
    os::run(".", None, |env| async move {
        let server = Address::new("127.0.0.1", victim.port);
        let options = ChannelOptions::new(ClientOptions::new("first"));
        let first = Channel::new(&env, server.clone(), options);
        first.send(MetadataRequest::default()).await.expect("an answer");
        let shard_request = frame(ApiKey::ApiVersions, 0, &ApiVersionsRequest::default());
        let peers: Vec<Stream> = (0..400).map(|_| victim.connect()).collect();
        // A closed connection may refuse a write.
        let served = |mut peer: &Stream| {
            peer.write_all(&shard_request).is_ok()
                && read_response(&mut peer.try_clone().expect("a descriptor")).is_some()
        };
        assert_eq!(
            peers.iter().filter(|peer| served(peer)).count(),
            149,
            "five of eight descriptors, and one was first"
        );

        let topic =
            CreatableTopic { name: "files".into(), num_partitions: 4, replication_factor: 1, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 90_000, ..Default::default() };
        let made = first.send(request).await.expect("an answer");
        assert_eq!(made.topics[0].error_code, 0, "{made:?}");
        // The files of the log are open once the node returns its end offset.
        loop {
            let partition = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
            let topic = ListOffsetsTopic { name: "files".into(), partitions: vec![partition], ..Default::default() };
            let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
            let ends = first.send(request).await.expect("an answer");
            if ends.topics[0].partitions[0].error_code == 0 {
                break;
            }
            env.sleep(std::time::Duration::from_millis(10)).await;
        }
        drop(peers);
        victim.program.ask_to_end(false);
        let (status, errors) = victim.program.end();
        assert!(status.success(), "{errors}");
        assert_eq!(errors.matches("too many connections").count(), 1, "told once: {errors}");
    });
}

#[test]
fn a_client_that_never_reads_holds_two_responses() {
    const RECORDS: usize = 40;
    let victim = Victim::start();
    os::run(".", None, |env| async move {
        let server = Address::new("127.0.0.1", victim.port);
        create(&env, &server, NewTopic::new("much", 1, 1)).await;
        let producer = Producer::new(&env, patient_client("writer", vec![server]));
        for _ in 0..RECORDS {
            let record = ProducerRecord::new("much", Bytes::from(vec![7; 1_000_000])).to(0);
            assert!(matches!(producer.send(record).await.outcome, Outcome::Ok { .. }));
        }
        let partition = FetchPartition { partition_max_bytes: i32::MAX, ..Default::default() };
        let topic = FetchTopic { topic: "much".into(), partitions: vec![partition], ..Default::default() };
        let all = FetchRequest { max_bytes: i32::MAX, min_bytes: 1, topics: vec![topic], ..Default::default() };
        let all = frame(ApiKey::Fetch, 4, &all);
        let mut reader = victim.connect();
        reader.write_all(&all).expect("it listens");
        assert!(read_response(&mut reader).is_some_and(|response| response.len() > RECORDS * 1_000_000));
        let before = victim.memory();
        let mut deaf = victim.connect();
        deaf.write_all(&all.repeat(60)).expect("it listens");
        for _ in 0..5 {
            reader.write_all(&all).expect("it listens");
            read_response(&mut reader).expect("others are served");
        }
        let took = victim.memory() - before;
        assert!(took < 3 * RECORDS * 1_000_000, "{took} bytes are held for one who does not read");
    });
}

//! Two brokers with one listener for each other and one for external clients. Brokers cannot resolve the external host
//! name.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::quick::QUICK;
use broker::config::secure::{NodeSecurity, config_of};
use broker::{Broker, Config, Release};
use client::{Admin, ClientConfig, NewTopic, Outcome, Producer, ProducerRecord};
use protocol::messages::{MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use protocol::{Bytes, ErrorCode, NodeId};
use runtime::{Address, Env, Observation};
use tokio::sync::oneshot;
use transport::client::{Channel, ChannelOptions, ClientOptions, Connection};
use world::World;

const TOPIC: &str = "orders";

fn config(id: i32, more: &[(&str, &str)]) -> (Config, NodeSecurity) {
    let inside = format!("INSIDE://b{id}:9092,OUTSIDE://b{id}:9094");
    let own = [
        ("node.id", &*id.to_string()),
        ("process.roles", if id == 1 { "broker,controller" } else { "broker" }),
        ("cluster.id", "AAAAAAAAAAAAAAAAAAAABA"),
        ("listeners", &*if id == 1 { format!("{inside},CONTROLLER://b1:9093") } else { inside }),
        ("advertised.listeners", &*format!("INSIDE://b{id}:9092,OUTSIDE://broker-{id}.example.com:19094")),
        ("inter.broker.listener.name", "INSIDE"),
        ("controller.quorum.voters", "1@b1:9093"),
        ("min.insync.replicas", "2"),
    ];
    let all = [&own[..], &QUICK, more].concat();
    let config = config_of(&all).expect("a good configuration");
    let security = NodeSecurity::read(&config, all.into_iter().collect(), Arc::new(())).expect("good listeners");
    (config, security)
}

/// Starts a broker. The first channel asks it to shut down cleanly, and the second reports that it has stopped.
async fn start(world: &World, id: i32, more: &[(&str, &str)]) -> (oneshot::Sender<()>, oneshot::Receiver<()>) {
    let env = world.start(world.add_host(&format!("b{id}")));
    let (stop, requested) = oneshot::channel();
    let (ended, end) = oneshot::channel();
    let (is_ready, ready) = oneshot::channel::<()>();
    let (config, security) = config(id, more);
    env.clone().spawn_detached("main", async move {
        let broker = Broker::start_secured(env, config, Release::current(), security).await.expect("a good start");
        broker.ready().await;
        is_ready.send(()).expect("the test waits");
        if requested.await.is_ok() {
            broker.stop().await;
            ended.send(()).expect("the test waits");
        }
    });
    ready.await.expect("it serves");
    (stop, end)
}

/// The brokers that a Metadata response lists for a client of this port.
async fn brokers(client: &Env, port: u16) -> Vec<String> {
    let channel = Channel::new(client, Address::new("b1", port), ChannelOptions::new(ClientOptions::new("test")));
    let response = channel.send(MetadataRequest::default()).await.expect("an answer");
    response.brokers.iter().map(|broker| format!("{} at {}:{}", broker.node_id, broker.host, broker.port)).collect()
}

#[test]
fn metadata_returns_the_addresses_of_the_listener_that_received_the_request() {
    World::run(1, |world| async move {
        let _first = start(&world, 1, &[]).await;
        let _second = start(&world, 2, &[]).await;
        let client = world.start(world.add_host("client"));
        client
            .clone()
            .spawn("client", async move {
                assert_eq!(brokers(&client, 9092).await, ["1 at b1:9092", "2 at b2:9092"]);
                let outside = ["1 at broker-1.example.com:19094", "2 at broker-2.example.com:19094"];
                assert_eq!(brokers(&client, 9094).await, outside);

                // Both brokers must have the record, so the follower must have fetched it over the inter-broker
                // listener.
                let config = ClientConfig::fast("client", vec![Address::new("b2", 9092)]);
                let admin = Admin::new(&client, config.clone());
                let made = admin.create_topics(&[NewTopic::new(TOPIC, 2, 2)]).await;
                assert!(made.values().all(Result::is_ok), "{made:?}");
                admin.wait_for_leaders(&[TOPIC.into()]).await.expect("leaders");
                let producer = Producer::new(&client, config);
                for partition in 0..2 {
                    let record = ProducerRecord::new(TOPIC, Bytes::from_static(b"value")).to(partition);
                    let outcome = producer.send(record).await.outcome;
                    assert!(matches!(outcome, Outcome::Ok { .. }), "{outcome:?}");
                }
            })
            .join()
            .await
            .expect("the client's claims hold");
    });
}

#[test]
fn a_stopping_broker_hands_leadership_over_unless_disabled() {
    for enabled in ["true", "false"] {
        World::run(1, |world| async move {
            let _first = start(&world, 1, &[]).await;
            let (stop, ended) = start(&world, 2, &[("controlled.shutdown.enable", enabled)]).await;
            let leader = Arc::new(Mutex::new(NodeId::NONE));
            let reported = Arc::clone(&leader);
            world.on_event(Box::new(move |event| {
                if let Observation::PartitionCommitted { leader, .. } = &event.what {
                    *reported.lock().expect("one thread") = *leader;
                }
            }));
            let client = world.start(world.add_host("client"));
            client
                .clone()
                .spawn("client", async move {
                    let admin = Admin::new(&client, ClientConfig::fast("client", vec![Address::new("b1", 9092)]));
                    let mut topic = NewTopic::new(TOPIC, -1, -1);
                    topic.assignments.insert(0, vec![NodeId(2), NodeId(1)]);
                    let made = admin.create_topics(&[topic]).await;
                    assert!(made.values().all(Result::is_ok), "{made:?}");
                    admin.wait_for_leaders(&[TOPIC.into()]).await.expect("leaders");
                    client.sleep(Duration::from_secs(1)).await;
                })
                .join()
                .await
                .expect("a topic");
            assert_eq!(*leader.lock().expect("one thread"), NodeId(2));
            stop.send(()).expect("it runs");
            ended.await.expect("it stops");
            let left_to = if enabled == "true" { NodeId(1) } else { NodeId(2) };
            assert_eq!(*leader.lock().expect("one thread"), left_to, "controlled.shutdown.enable={enabled}");
        });
    }
}

#[test]
fn a_failed_sasl_login_closes_the_connection_after_a_delay_or_on_the_next_request() {
    World::run(1, |world| async move {
        let jaas = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_app="right";"#;
        let sasl = [
            ("listener.security.protocol.map", "INSIDE:PLAINTEXT,OUTSIDE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT"),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("listener.name.outside.plain.sasl.jaas.config", jaas),
        ];
        let _broker = start(&world, 1, &sasl).await;
        let client = world.start(world.add_host("client"));
        let login = |password| SaslAuthenticateRequest {
            auth_bytes: format!("\0app\0{password}").into(),
            ..Default::default()
        };
        let task = client.clone().spawn("client", async move {
            for (ms, is_closed) in [(200, false), (300, true)] {
                let connection =
                    Connection::open(&client, Address::new("b1", 9094), &ClientOptions::new("test")).await.unwrap();
                connection
                    .send(&SaslHandshakeRequest { mechanism: "PLAIN".into(), ..Default::default() })
                    .await
                    .unwrap();
                let refusal = connection.send(&login("wrong")).await.unwrap();
                assert_eq!(refusal.error_code, ErrorCode::SaslAuthenticationFailed.code());
                client.sleep(Duration::from_millis(ms)).await;
                assert_eq!(connection.closed(), is_closed);
                assert!(connection.send(&login("right")).await.is_err(), "there is no second try");
            }
        });
        task.join().await.expect("the client's claims hold");
    });
}

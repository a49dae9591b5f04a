//! Clusters with nodes that support more features than this release, or that expect controllers to register.

use std::time::Duration;

use broker::{Broker, Release};
use protocol::messages::ControllerRegistrationRequest;
use runtime::Address;
use transport::client::{Channel, ChannelOptions, ClientOptions};
use world::ProcessFault;

use super::cluster::{Cluster, SESSION, config, run};

#[test]
fn a_broker_refused_for_unsupported_features_names_them_and_the_command_that_fixes_it() {
    run(1, |cluster| async move {
        cluster.world.apply(ProcessFault::Kill(cluster.hosts[2]));
        cluster.world.sleep(SESSION * 3).await;
        let mut older = Release::current();
        older.features.retain(|it| it.name != "group.version");
        older.features.iter_mut().find(|it| it.name == "transaction.version").unwrap().max = 1;
        let env = cluster.world.start(cluster.hosts[2]);
        let node = async move { Broker::start(env, config(3), older).await.unwrap().failed().await };
        let why = node.await;
        assert!(why.contains("group.version is 1") && why.contains("downgrade --feature group.version=0`"), "{why}");
        assert!(why.contains("--feature transaction.version=1`") && !why.contains("metadata.version"), "{why}");
    });
}

/// How often the metadata log names the listener of a controller.
fn registrations(cluster: &Cluster) -> usize {
    let files = cluster.world.files(cluster.hosts[0], "data");
    let log = files["__cluster_metadata-0/00000000000000000000.log"].to_vec();
    String::from_utf8_lossy(&log).matches("CONTROLLER").count()
}

#[test]
fn each_controller_registers_once_after_a_foreign_controller_has_registered() {
    run(1, |cluster| async move {
        assert_eq!(registrations(&cluster), 0);
        for id in 1..=3 {
            let options = ChannelOptions::new(ClientOptions::new("test"));
            let channel = Channel::new(&cluster.client, Address::new(format!("b{id}"), 9093), options);
            channel.send(ControllerRegistrationRequest { controller_id: 4, ..Default::default() }).await.unwrap();
        }
        cluster.world.sleep(Duration::from_secs(11)).await;
        assert_eq!(registrations(&cluster), 3);
    });
}

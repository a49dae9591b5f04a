//! Logins and ACLs for the functions of a test, and in a broker of one's own.

use wavetank::client::{Admin, ClientConfig, NewTopic};
use wavetank::{Address, Broker, Verdict};

use crate::support::{scenario_with, write};

#[test]
fn a_function_is_logged_in_as_its_program() {
    for (acls, verdict) in [("", Verdict::Pass), ("'deny app write topic invoices'", Verdict::Safety)] {
        let security = format!("security = {{ protocol = 'SASL_SSL', acls = ['needed', {acls}] }}");
        let test = wavetank::Test::new(scenario_with("once = true", "", &security));
        let report = test.program("app", async |process| write(&process, "key").await).run(1).unwrap();
        assert!(report.verdict() == verdict, "{report}");
    }
}

#[test]
#[expect(clippy::disallowed_types, reason = "it looks for free ports")]
fn a_broker_takes_the_properties_of_tls() {
    let free = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let [port, controller] = free.map(|listener| listener.local_addr().unwrap().port());
    let authority = tls::Authority::new("test").unwrap();
    let store = authority.issue("node", vec!["127.0.0.1".to_owned()]).unwrap();
    let properties = [
        ("node.id", "1"),
        ("listeners", &format!("PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}")),
        ("controller.quorum.voters", &format!("1@127.0.0.1:{controller}")),
        ("listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:SSL"),
        ("ssl.client.auth", "required"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:CN=node"),
        ("ssl.truststore.certificates", &authority.certificate()),
        ("ssl.keystore.key", &store),
        ("ssl.keystore.certificate.chain", &store),
    ];
    let folder = tempfile::tempdir().unwrap();
    let ran = wavetank::run_on_os(folder.path(), None, async |env| {
        let refused = Broker::start(&env, &properties[..8]).await.err().unwrap().to_string();
        assert!(refused.contains("needs a key store"), "{refused}");
        let mut broker = Broker::start(&env, &properties).await?;
        broker.ready().await?;
        let admin = Admin::new(&env, ClientConfig::new("admin", vec![Address::new("127.0.0.1", port)]));
        assert!(admin.create_topics(&[NewTopic::new("orders", 1, 1)]).await["orders"].is_ok());
        broker.stop().await
    });
    ran.unwrap();
}

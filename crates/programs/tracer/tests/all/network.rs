//! Simulated sockets, and real connections within a job.

use std::io::{Read, Write};

use tracer::{ConnectionAttempt, SocketRequest};

use crate::support::Lab;

/// A script whose connections to port 9 are simulated.
fn client(script: &str) -> Lab {
    let mut lab = Lab::python(script);
    lab.tracer.simulate_address(lab.job, "127.0.0.1:9".parse().unwrap());
    lab
}

fn attempt_at(lab: &mut Lab, second: u64) -> ConnectionAttempt {
    lab.run_until(second);
    lab.tracer.note_input();
    match lab.tracer.take_socket_requests().pop() {
        Some(SocketRequest::Connect(attempt)) => attempt,
        _ => panic!("no connection: {}", lab.output),
    }
}

#[test]
fn a_simulated_connection_waits_for_the_caller_and_looks_like_tcp() {
    let mut lab = client(
        r#"
    connection = socket.create_connection(("127.0.0.1", 9))
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 5)
    log(connection.getsockname(), connection.dup().getpeername(), connection.recv(9))
    connection.send(b"ping")
    try: connection.recv(9)
    except OSError as error: log(error.strerror, connection.recv(9))
"#,
    );
    let endpoint = attempt_at(&mut lab, 3).accept();
    endpoint.stream().write_all(b"hello").unwrap();
    lab.run_until(5);
    let mut received = [0; 9];
    assert_eq!(endpoint.stream().read(&mut received).unwrap(), 4);

    endpoint.reset_on_close();
    drop(endpoint);
    lab.tracer.note_input();
    let expected = "2 ('127.0.0.1', 40001) ('127.0.0.1', 9) b'hello'\n4 Connection reset by peer b''\n";
    assert_eq!(lab.finish_cleanly(), expected, "the script's clock starts a little late");
}

#[test]
fn a_socket_that_was_registered_before_it_connected_gets_its_refusal() {
    let mut lab = client(
        r#"
    connection, events = socket.socket(), select.epoll()
    connection.setblocking(False)
    events.register(connection, select.EPOLLOUT)
    print(connection.connect_ex(("127.0.0.1", 9)), events.poll(1))
    print(len(events.poll()), connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR))
"#,
    );
    drop(attempt_at(&mut lab, 3));
    assert_eq!(lab.finish_cleanly(), "115 []\n1 111\n");
}

#[test]
fn a_machine_listens_without_a_real_port() {
    let mut lab = Lab::python_on_machine(
        &[],
        r#"
    server = socket.create_server(("10.0.0.1", 80))
    connection, peer = server.accept()
    if os.fork() == 0:
        print(peer, connection.getsockname(), connection.recv(9))
        os._exit(0)
    os.wait()
"#,
    );
    lab.run_until(1);
    let Some(SocketRequest::Listen(listener)) = lab.tracer.take_socket_requests().pop() else { panic!("no listener") };
    let endpoint = listener.connect("10.0.0.2:7".parse().unwrap()).unwrap();
    endpoint.stream().write_all(b"hello").unwrap();
    lab.tracer.note_input();

    assert!(listener.port == 80 && !listener.is_closed());
    assert_eq!(lab.finish_cleanly(), "('10.0.0.2', 7) ('10.0.0.1', 80) b'hello'\n");
    assert!(listener.is_closed());
}

#[test]
fn a_connection_within_the_job_and_a_refused_one_are_no_leaks() {
    let script = r#"
    for family, address in (socket.AF_INET, ("127.0.0.1", 0)), (socket.AF_UNIX, ""):
        server, client = socket.socket(family), socket.socket(family)
        server.bind(address)
        log(socket.socket(family).connect_ex(server.getsockname()))
        server.listen()
        threading.Timer(1000, client.connect, [server.getsockname()]).start()
        server.accept()
"#;
    assert_eq!(Lab::python(script).finish_cleanly(), "0 111\n1000 111\n");
}

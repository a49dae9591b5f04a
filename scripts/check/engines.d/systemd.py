"""Four hosts with systemd as their first process, and sshd: three brokers and a controller.

The nodes talk to each other in another network than their clients do."""

import shlex

from isolation import PROTECT_KERNEL, hierarchies, mount_cgroups
from trials import NODES, Bench, Hooks, properties

CONTROLLER = 4
HOSTS = (*NODES, CONTROLLER)
NETWORKS = {"clients": "10.89.8", "nodes": "10.89.9"}
UNIT = "[Unit]\nDefaultDependencies=no\n"


def start_host(bench: Bench, node: int) -> None:
    host, home = f"kafka-{node}", bench.folder / f"kafka-{node}"
    bench.shell(f"ip netns add {host}; ip -n {host} link set lo up")
    for name, subnet in NETWORKS.items():
        bench.shell(f"""ip link add {name}{node} type veth peer name {name} netns {host}
            ip link set {name}{node} master {name} up
            ip -n {host} address add {subnet}.1{node}/24 dev {name}; ip -n {host} link set {name} up""")
    bench.shell(f"echo {NETWORKS['clients']}.1{node} {host} >>/etc/hosts")

    outer, inner = (f"{subnet}.1{node}" for subnet in NETWORKS.values())
    voters = f"{CONTROLLER}@{NETWORKS['nodes']}.1{CONTROLLER}:9093"
    if node == CONTROLLER:
        options = properties(node, voters, f"CONTROLLER://{inner}:9093", "controller")
    else:
        options = properties(node, voters, f"PLAINTEXT://{outer}:9092,NODES://{inner}:9094", "broker")
        options.append("--set=inter.broker.listener.name=NODES")
        options.append("--set=listener.security.protocol.map=PLAINTEXT:PLAINTEXT,NODES:PLAINTEXT,CONTROLLER:PLAINTEXT")
    serve = shlex.join([str(bench.simctl), "serve", f"--data={home}/data", *options])
    # The main process is a script, and not the broker.
    script = bench.write(f"{host}/start", f"trap : TERM\n{serve}\n")
    service = f"[Service]\nExecStart=/bin/sh {script}\nRestart=on-failure\nStandardError=append:{home}/broker.log\n"
    bench.write(f"{host}/units/kafka.service", f"{UNIT}{service}StandardOutput=null\n")
    sshd = f"[Service]\nExecStart=/usr/sbin/sshd -D -f {bench.folder}/sshd_config -E {home}/sshd.log\n"
    bench.write(f"{host}/units/sshd.service", f"{UNIT}{sshd}StandardOutput=null\n")
    bench.write(f"{host}/units/default.target", f"{UNIT}Wants=kafka.service sshd.service\n")

    # It sees no unit and no generator of this machine, and has cgroups of its own.
    boot = f"""hostname {host}; mount -t tmpfs none /run; mkdir /run/sshd
        {mount_cgroups()}
        {PROTECT_KERNEL}
        exec env container=other SYSTEMD_UNIT_PATH={home}/units SYSTEMD_GENERATOR_PATH={home}/none \\
          SYSTEMD_ENVIRONMENT_GENERATOR_PATH={home}/none /lib/systemd/systemd --log-target=null --show-status=no"""
    enter = ""
    for place, controllers, _ in hierarchies():
        if controllers in ("", "name=systemd"):
            enter += f"mkdir {place}/{host}; echo $$ >{place}/{host}/cgroup.procs; "
    apart = ["unshare", "--mount", "--uts", "--ipc", "--cgroup", "--pid", "--kill-child", "--mount-proc"]
    network = ["nsenter", f"--net=/run/netns/{host}"]
    bench.daemon(host, "sh", "-ec", f'{enter}exec "$@"', "sh", *network, *apart, "sh", "-ec", boot)


def trials(bench: Bench) -> None:
    bench.title = f"systemd {bench.run('systemctl', '--version').split()[1]}"
    folder = bench.folder
    for key in ("host-key", "user-key"):
        bench.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    server = f"HostKey {folder}/host-key\nAuthorizedKeysFile {folder}/user-key.pub\nStrictModes no\nUsePAM no\n"
    bench.write("sshd_config", f"{server}PasswordAuthentication no\nPermitUserRC no\n")
    bench.write("known_hosts", f"kafka-* {(folder / 'host-key.pub').read_text()}")
    client = f"IdentityFile {folder}/user-key\nIdentitiesOnly yes\nUserKnownHostsFile {folder}/known_hosts\n"
    # These files are in the namespace's own layer of /etc. The hooks log in as an ordinary user.
    bench.write("/etc/ssh/ssh_config", f"{client}User wavetank\nBatchMode yes\n")
    bench.write("/etc/sudoers.d/wavetank", "wavetank ALL=(ALL) NOPASSWD: ALL\n")
    bench.run("useradd", "--no-log-init", "--home-dir", "/", "--shell", "/bin/sh", "--password", "*", "wavetank")
    for name in NETWORKS:
        bench.shell(f"ip link add {name} type bridge; ip link set {name} up")
    bench.shell(f"ip address add {NETWORKS['clients']}.1/24 dev clients")
    for node in HOSTS:
        start_host(bench, node)
    active = ["sudo", "systemctl", "is-active", "kafka"]
    bench.wait_until("the units run", lambda: all(bench.succeeds("ssh", f"kafka-{it}", *active) for it in HOSTS), 30)

    def logs() -> str:
        return "".join((folder / f"kafka-{node}/broker.log").read_text() for node in NODES)

    def rules() -> str:
        return " ".join(bench.run("ssh", f"kafka-{node}", "sudo iptables -S OUTPUT") for node in HOSTS)

    address = ",".join(f"{NETWORKS['clients']}.1{node}:9092" for node in NODES)
    Hooks(bench, "systemd.toml", address, logs, rules, controllers=1).try_all()

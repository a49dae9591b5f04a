"""Kubernetes with two nodes, each a kubelet with a containerd."""

import json
import os
import secrets
from collections.abc import Sequence
from pathlib import Path

from trials import NODES, ROOT, Bench, Hooks, Shards, properties

MACHINES = (1, 2)
# The API server does not advertise a loopback address, and pods need a way to the brokers.
BRIDGE = "10.89.0.1"
# A kubelet writes these. It gets copies, so that the machine keeps its own.
KERNEL_SETTINGS = ["vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops"]
KERNEL_SETTINGS += ["kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes"]
CONTAINERD = """version = 2
root = "{home}/containerd"
state = "/run/containerd-{number}"
grpc.address = "/run/containerd-{number}/socket"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
# It does not ask for a better score than it has itself.
restrict_oom_score_adj = true
disable_hugetlb_controller = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{home}/cni" }}
"""


def create(bench: Bench, version: str, kind: str, name: str, spec: object) -> None:
    manifest = {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}
    bench.run("kubectl", "create", "--filename", "-", text=json.dumps(manifest))


def start_control_plane(bench: Bench) -> None:
    folder, token = bench.folder, secrets.token_hex()
    # Without an address of its own a bridge takes that of a pod, and the others lose it when that pod ends.
    bench.shell("ip link add pods address 02:00:00:00:00:01 type bridge")
    bench.shell(f"ip address add {BRIDGE}/16 dev pods; ip link set pods up")
    bench.shell("openssl genrsa -out accounts.key 2048")
    bench.write("tokens.csv", f"{token},admin,admin,system:masters\n")
    cluster = {"server": "https://127.0.0.1:6443", "certificate-authority": f"{folder}/certificates/apiserver.crt"}
    settings = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "bench", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": token}}],
        "contexts": [{"name": "bench", "context": {"cluster": "bench", "user": "admin"}}],
        "current-context": "bench",
    }
    os.environ["KUBECONFIG"] = str(bench.write("kubeconfig", json.dumps(settings)))
    bench.daemon("etcd", "etcd", "--data-dir=etcd")
    server = ["--etcd-servers=http://127.0.0.1:2379", "--cert-dir=certificates", "--token-auth-file=tokens.csv"]
    server += [f"--advertise-address={BRIDGE}", "--bind-address=127.0.0.1", "--service-cluster-ip-range=10.90.0.0/24"]
    server += ["--service-account-key-file=accounts.key", "--service-account-signing-key-file=accounts.key"]
    server += ["--service-account-issuer=bench", "--kubelet-preferred-address-types=InternalIP"]
    bench.daemon("kube-apiserver", "kube-apiserver", *server)
    bench.wait_until("the API server is ready", lambda: bench.succeeds("kubectl", "get", "--raw", "/readyz"))
    for name in ("kube-controller-manager", "kube-scheduler"):
        bench.daemon(name, name, "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0")


def start_machine(bench: Bench, number: int) -> None:
    name = f"node-{number}"
    home, socket = bench.folder / name, f"/run/containerd-{number}/socket"
    addresses = {"type": "host-local", "subnet": "10.89.0.0/16"}
    addresses |= {"rangeStart": f"10.89.{number}.1", "rangeEnd": f"10.89.{number}.250", "gateway": BRIDGE}
    network = {"cniVersion": "0.4.0", "name": name, "type": "bridge", "bridge": "pods", "ipam": addresses}
    bench.write(f"{name}/cni/pods.conf", json.dumps(network))
    settings = bench.write(f"{name}/containerd.toml", CONTAINERD.format(home=home, number=number))
    bench.daemon(f"containerd-{number}", "containerd", "--config", settings)
    ctr = ["ctr", "--address", socket, "--namespace", "k8s.io"]
    bench.wait_until("containerd answers", lambda: os.path.exists(socket) and bench.succeeds(*ctr, "version"))
    for archive in (bench.image, "pause.tar"):
        bench.run(*ctr, "images", "import", archive)
    kubelet = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{socket}",
        "address": BRIDGE,
        "port": 10260 + number,
        "healthzPort": 0,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "podLogsDir": f"{home}/logs",
        "cgroupsPerQOS": False,
        "enforceNodeAllocatable": [],
        "failSwapOn": False,
        "oomScoreAdj": 0,
        "maxOpenFiles": 4096,
        "evictionHard": {"memory.available": "10Mi"},
        "imageGCHighThresholdPercent": 100,
    }
    options = [f"--config={bench.write(f'{name}/kubelet.json', json.dumps(kubelet))}", "--kubeconfig=kubeconfig"]
    options += [f"--root-dir={home}/kubelet", f"--cert-dir={home}/certificates", f"--hostname-override={name}"]
    bench.daemon(name, "kubelet", *options, f"--node-ip={BRIDGE}")
    ready = ["kubectl", "wait", "--for=condition=Ready", "--timeout=2s", f"node/{name}"]
    bench.wait_until(f"{name} is ready", lambda: bench.succeeds(*ready))


def make_pause_image(bench: Bench) -> None:
    """The first process of each pod only waits."""
    bench.shell("""mkdir pause; cp "$(command -v busybox)" pause/sleep; tar -C pause -cf layer.tar sleep
        umoci init --layout layout; umoci new --image layout:1; umoci raw add-layer --image layout:1 layer.tar
        umoci config --image layout:1 --config.entrypoint /sleep --config.cmd 100000
        skopeo copy oci:layout:1 docker-archive:pause.tar:localhost/pause:1""")


def try_hooks(bench: Bench, image: str) -> None:
    voters = ",".join(f"{node}@{BRIDGE}:1909{node}" for node in NODES)
    options = properties("$id", voters, f"PLAINTEXT://{BRIDGE}:909$id,CONTROLLER://{BRIDGE}:1909$id")
    serve = f"id=${{POD##*-}}; exec simctl serve --data=/data/$id {' '.join(options)} 2>>/data/$id.log"
    container = {
        "name": "kafka",
        "image": image,
        "command": ["sh", "-c", serve],
        "env": [{"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    bench.shell("mkdir -m 777 brokers")
    volume = {"name": "data", "hostPath": {"path": f"{bench.folder}/brokers"}}
    labels = {"app": "kafka"}
    parts = {"hostNetwork": True, "containers": [container], "volumes": [volume]}
    pod = {"metadata": {"labels": labels}, "spec": parts}
    spec = {"replicas": len(NODES), "ordinals": {"start": 1}, "podManagementPolicy": "Parallel"}
    create(bench, "apps/v1", "StatefulSet", "kafka", {**spec, "selector": {"matchLabels": labels}, "template": pod})

    def logs() -> str:
        return "".join(path.read_text() for path in bench.folder.glob("brokers/*.log"))

    def pods() -> str:
        return bench.run("kubectl", "get", "pods", "--output", "name")

    Hooks(bench, "kubernetes.toml", ",".join(f"{BRIDGE}:909{node}" for node in NODES), logs, pods).try_all()
    bench.run("kubectl", "delete", "statefulset/kafka", "--cascade=foreground")


def try_shards(bench: Bench, image: str) -> None:
    bench.shell("mkdir -m 777 shared")
    size, modes = {"storage": "1Gi"}, ["ReadWriteMany"]
    volume = {"capacity": size, "accessModes": modes, "hostPath": {"path": f"{bench.folder}/shared"}}
    create(bench, "v1", "PersistentVolume", "shared", volume)
    create(bench, "v1", "PersistentVolumeClaim", "shared", {"accessModes": modes, "resources": {"requests": size}})

    def command(name: str, arguments: Sequence[str]) -> list[object]:
        bench.run("kubectl", "delete", "jobs", "--all", "--cascade=foreground")
        options = ["--image", image, "--claim", "shared", "--shards", 2, "--lead", 20, "--run"]
        options += ["--user", 1000] if name == "sweep" else []
        return [ROOT / "scripts/sweep-kubernetes", *options, name, "--", *arguments]

    def of_pods(path: str, *options: str) -> list[str]:
        return bench.run("kubectl", "get", "pods", *options, "--output", f"jsonpath={{.items[*].{path}}}").split()

    def machines(name: str) -> set[str]:
        return set(of_pods("spec.nodeName", f"--selector=job-name={name}"))

    def delete_second_pod(name: str) -> None:
        selector = f"job-name={name},batch.kubernetes.io/job-completion-index=1"
        bench.run("kubectl", "delete", "pods", "--selector", selector)

    def is_idle() -> bool:
        return "Running" not in of_pods("status.phase")

    shards = Shards(bench, "sweep-kubernetes", command, machines, is_idle, f"{BRIDGE}:9192")
    shards.try_all(delete_second_pod, "the deletion of a pod")


def trials(bench: Bench) -> None:
    version = bench.run("kubelet", "--version").split()[1].lstrip("v").split("-")[0]
    runtime = bench.run("containerd", "--version").split()[2].lstrip("v").split("~")[0]
    bench.title = f"Kubernetes {version}, containerd {runtime}"
    for setting in KERNEL_SETTINGS:
        copy = bench.write(f"kernel/{setting}", Path("/proc/sys", setting).read_text())
        bench.run("mount", "--bind", copy, f"/proc/sys/{setting}")
    make_pause_image(bench)
    start_control_plane(bench)
    for number in MACHINES:
        start_machine(bench, number)
    image = json.loads(bench.run("tar", "-xOf", bench.image, "manifest.json"))[0]["RepoTags"][0]
    bench.wait_until("pods have an account", lambda: bench.succeeds("kubectl", "get", "serviceaccount/default"))
    bench.run("kubectl", "run", "first", f"--image={image}", "--restart=Never", "--rm", "--attach", "--", "--version")
    try_hooks(bench, image)
    try_shards(bench, image)

"""Docker and Podman: three brokers in the image of scripts/package, which know each other by aliases."""

import os
import re

from trials import NODES, Bench, Hooks, properties, require

SUBNET = "10.89.7"


def docker(bench: Bench) -> None:
    bench.title = f"Docker {bench.run('dockerd', '--version').split()[2].split('+')[0].rstrip(',')}"
    settings = bench.write("daemon.json", "{}")
    bench.daemon("dockerd", "dockerd", "--config-file", settings, "--data-root", bench.folder / "data", "--bridge=none")
    bench.wait_until("Docker answers", lambda: bench.succeeds("docker", "info"))
    trials(bench, "docker")


def podman(bench: Bench) -> None:
    bench.title = f"Podman {bench.run('podman', '--version').split()[2]}"
    # Without `default_ulimits` Podman asks for higher limits than we have.
    settings = '[containers]\ndefault_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]\nlog_driver = "k8s-file"\n'
    settings += '[engine]\ncgroup_manager = "cgroupfs"\nevents_logger = "file"\nruntime = "runc"\n'
    settings += '[network]\nnetwork_backend = "netavark"\n'
    storage = f'[storage]\ndriver = "overlay"\ngraphroot = "{bench.folder}/data"\nrunroot = "/run/containers"\n'
    os.environ["CONTAINERS_CONF"] = str(bench.write("containers.conf", settings))
    os.environ["CONTAINERS_STORAGE_CONF"] = str(bench.write("storage.conf", storage))
    os.environ["DOCKER"] = "podman"
    trials(bench, "podman")


def trials(bench: Bench, engine: str) -> None:
    image = bench.run(engine, "load", "--input", bench.image).split()[-1]
    once = [engine, "run", "--rm", "--pull=never", "--network=none"]
    bench.run(*once, image, "--version")
    bench.run(engine, "network", "create", "--subnet", f"{SUBNET}.0/24", "kafka")

    def scenario() -> str:
        require(bench.run(*once, "--entrypoint=id", image, "-u") != "0", "the image runs as root")
        bench.run(*once, "--entrypoint=grep", image, "-q", "GNU C Library", "/usr/share/licenses/wavetank/NOTICES.txt")
        bench.run(*once, image, "run", "echo", "--seed", 1)
        return "PASS, not as root"

    bench.trial("scripts/package", "a scenario in the image", scenario)
    voters = ",".join(f"{node}@voter-{node}:9093" for node in NODES)
    for node in NODES:
        address = f"{SUBNET}.1{node}"
        network = ["--network=kafka", f"--ip={address}", f"--network-alias=voter-{node}"]
        options = properties(node, voters, "PLAINTEXT://:9092,CONTROLLER://:9093")
        options.append(f"--set=advertised.listeners=PLAINTEXT://{address}:9092")
        bench.run(engine, "run", "--detach", "--pull=never", f"--name=kafka-{node}", *network, image, "serve", *options)

    def logs() -> str:
        return "".join(bench.attempt(engine, "logs", f"kafka-{node}").stderr for node in NODES)

    def addresses() -> str:
        both = "{{range .NetworkSettings.Networks}}{{.IPAddress}} {{.Aliases}}{{end}}"
        text = bench.run(engine, "inspect", "--format", both, *(f"kafka-{node}" for node in NODES))
        return " ".join(re.findall(r"\d+\.\d+\.\d+\.\d+|voter-\d", text))

    Hooks(bench, "docker.toml", ",".join(f"{SUBNET}.1{node}:9092" for node in NODES), logs, addresses).try_all()

"""Slurm with two nodes, each a slurmd on a port of 127.0.0.1."""

import os
import re
import signal
from collections.abc import Sequence

from trials import ROOT, Bench, Shards, require

SETTINGS = """ClusterName=bench
SlurmctldHost=bench(127.0.0.1)
SlurmUser=root
AuthInfo=socket=/run/munge/socket
StateSaveLocation={folder}/state
SlurmdSpoolDir={folder}/spool-%n
SlurmctldPidFile=/run/slurmctld.pid
SlurmdPidFile=/run/slurmd-%n.pid
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
MpiDefault=none
MailProg=/bin/true
NodeName=n1 NodeHostname=bench NodeAddr=127.0.0.1 Port=17001 CPUs=2
NodeName=n2 NodeHostname=bench NodeAddr=127.0.0.1 Port=17002 CPUs=2
PartitionName=all Nodes=n1,n2 Default=YES State=UP
"""


def trials(bench: Bench) -> None:
    os.environ["SLURM_CONF"] = str(bench.write("slurm.conf", SETTINGS.format(folder=bench.folder)))
    bench.title = f"Slurm {bench.run('sbatch', '--version').split()[1]}"
    # Slurm resolves names with AI_ADDRCONFIG, for which 127.0.0.1 does not count as an address.
    bench.shell("ip address add 127.0.0.2/8 dev lo; mkdir -p /run/munge state; mungekey --create --keyfile munge.key")
    files = [f"--key-file={bench.folder}/munge.key", "--socket=/run/munge/socket", f"--seed-file={bench.folder}/seed"]
    bench.daemon("munged", "munged", "--foreground", "--force", *files)
    bench.wait_until("munge answers", lambda: bench.succeeds("munge", "--no-input", "--socket=/run/munge/socket"))
    bench.daemon("slurmctld", "slurmctld", "-D")
    for node in ("n1", "n2"):
        bench.daemon(node, "slurmd", "-D", "-N", node)
    bench.wait_until("the nodes are idle", lambda: bench.attempt("sinfo", "-h", "-o", "%t %D").stdout == "idle 2\n")

    def command(name: str, arguments: Sequence[str]) -> list[object]:
        return ["env", f"SIMCTL={bench.simctl}", "LEAD=10", ROOT / "scripts/sweep-slurm", 2, name, *arguments]

    def job(name: str) -> str:
        return (bench.folder / "shared" / name / "job").read_text().strip()

    def machines(name: str) -> set[str]:
        nodes = re.findall(r" NodeList=(\S+)", bench.run("scontrol", "show", "job", job(name)))[0]
        return set(bench.run("scontrol", "show", "hostnames", nodes).split())

    shards = Shards(bench, "sweep-slurm", command, machines, lambda: not bench.run("squeue", "--noheader"))
    shards.try_all(lambda name: bench.run("scancel", job(name)), "`scancel`")

    def shorten(name: str) -> None:
        bench.run("scontrol", "update", f"JobId={job(name)}", "TimeLimit=2")

    def queued() -> str:
        bench.run("scontrol", "update", "PartitionName=all", "State=DOWN")
        script = shards.start("queued", shards.of_run("short", "marking"))
        bench.wait_until("the job is in the queue", lambda: not shards.is_idle())
        os.killpg(script.pid, signal.SIGINT)
        shards.expect("queued", script, 130)
        require(shards.is_idle(), "the job is still in the queue")
        return "exit 130; the job has ended"

    bench.trial("sweep-slurm", "the time limit in a fault", shards.ended, "limited", shorten)
    bench.trial("sweep-slurm", "Ctrl-C in the queue", queued)

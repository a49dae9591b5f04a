"""A PostgreSQL server of the run's own, with logical decoding."""

import os
import pwd
import signal
import subprocess
from typing import Any

from pg8000.native import Connection, Error

from harness import install
from harness.run import LOOPBACK, Failure, Run

USER = "shop"


class Postgres:
    def __init__(self, run: Run) -> None:
        programs = install.postgres_programs()
        self.port = run.free_port()
        data = run.folder / "postgres"
        data.mkdir()
        account: dict[str, Any] = {}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            nobody = pwd.getpwnam("nobody")
            account = {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            os.chown(data, nobody.pw_uid, nobody.pw_gid)
            run.folder.chmod(0o711)
        options = [f"--username={USER}", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync"]
        with run.log("initdb").open("wb") as log:
            initdb = subprocess.run(
                [programs / "initdb", *options, data], cwd=data, stdout=log, stderr=log, check=False, **account
            )
        if initdb.returncode != 0:
            raise Failure(f"initdb failed; see {run.log('initdb')}")
        settings = [f"--listen_addresses={LOOPBACK}", f"--port={self.port}", "--unix_socket_directories="]
        command = [str(programs / "postgres"), "-D", str(data), *settings, "--wal_level=logical", "--fsync=off"]
        # After SIGKILL its shared memory would stay.
        run.start("postgres", command, stop_signal=signal.SIGQUIT, **account)
        run.wait_until(f"PostgreSQL serves at {LOOPBACK}:{self.port}", lambda: self._connect("postgres"), Error)

    def create_database(self, name: str) -> Connection:
        with self._connect("postgres") as connection:
            connection.run(f"create database {name}")
        return self._connect(name)

    def _connect(self, database: str) -> Connection:
        return Connection(USER, host=LOOPBACK, port=self.port, database=database, timeout=60)

"""Finds or installs what the pipelines need. Downloads go into one cache folder, and nothing needs root."""

import fcntl
import functools
import hashlib
import os
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from harness.run import Command, Failure, Run

REPOSITORY = Path(__file__).resolve().parents[3]
USER_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
CACHE = Path(os.environ.get("PIPELINES_CACHE") or USER_CACHE / "wavetank" / "pipelines").resolve()
INSTALL_SECONDS = 1800
PYTHON_VERSION = "3.15"
JAVA_VERSION = 25
MAVEN_VERSION = (3, 10)
COPY_DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
LOG4J = [f"org.apache.logging.log4j:log4j-{part}:2.26.1" for part in ("api", "core", "slf4j-impl")]
LOG4J_OPTION = f"-Dlog4j2.configurationFile={Path(__file__).with_name('log4j2.properties')}"


def _call(folder: Path, command: Command, **env: str) -> None:
    log = folder.with_suffix(".log")
    with log.open("ab") as output:
        try:
            subprocess.run(
                command, env=os.environ | env, stdout=output, stderr=output, timeout=INSTALL_SECONDS, check=True
            )
        except (OSError, subprocess.SubprocessError) as error:
            raise Failure(f"{Path(command[0]).name} could not install into {folder}; see {log}") from error


def _cached(kind: str, packages: Sequence[str], install: Callable[[Path], None]) -> Path:
    """The folder with these packages. `install` fills it, unless an earlier run has done so to the end."""
    folder = CACHE / f"{kind}-{hashlib.sha256(' '.join(packages).encode()).hexdigest()[:12]}"
    done = folder / "installed"
    CACHE.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not done.exists():
            print(f"installing {', '.join(packages)} into {folder}", flush=True)
            shutil.rmtree(folder, ignore_errors=True)
            install(folder)
            done.touch()
    return folder


def python_version(pipeline: Path) -> str:
    """The version in the `.python-version` of a pipeline's folder, or else the default."""
    file = pipeline / ".python-version"
    return file.read_text().strip() if file.exists() else PYTHON_VERSION


def python_environment(version: str, packages: Sequence[str]) -> Path:
    """A virtual environment of this version of Python, with these packages of PyPI."""
    python = f"python{version}"

    def install(folder: Path) -> None:
        if shutil.which(python) is None:
            raise Failure(f"Python {version} is needed: put `{python}` on the PATH")
        # A shim of pyenv runs only a selected version.
        _call(folder, [python, "-m", "venv", folder], PYENV_VERSION=version)
        _call(folder, [folder / "bin" / "python", "-m", "pip", "install", "--no-compile", *packages])

    return _cached(python.replace(".", ""), packages, install)


def _program(name: str, found: Iterable[Path], conda_package: str, debian_package: str) -> Path:
    """The first program that the machine has, or else that of conda-forge."""
    for program in found:
        return program
    conda = shutil.which("micromamba") or shutil.which("mamba") or shutil.which("conda")
    if conda is None:
        raise Failure(f"{conda_package} is needed: `apt install {debian_package}`, or put micromamba on the PATH")

    def install(folder: Path) -> None:
        _call(folder, [conda, "create", "-y", "-p", folder, "--override-channels", "-c", "conda-forge", conda_package])

    return (_cached("conda", [conda_package], install) / "bin" / name).resolve()


def _search(name: str, *patterns: str) -> list[Path]:
    """The programs of this name on the PATH, and in the folders that match a pattern below /."""
    folders = [*map(Path, os.get_exec_path()), *(it for pattern in patterns for it in sorted(Path("/").glob(pattern)))]
    return [(folder / name).resolve() for folder in folders if os.access(folder / name, os.X_OK)]


@functools.cache
def java_home(version: int = JAVA_VERSION) -> Path:
    """A JDK of this major version. If the machine has none, it is installed."""

    def fits(javac: Path) -> bool:
        release = javac.parents[1] / "release"
        return release.exists() and f'JAVA_VERSION="{version}' in release.read_text()

    chosen = os.environ.get("JAVA_HOME", "").strip("/")
    found = filter(fits, _search("javac", *([f"{chosen}/bin"] if chosen else []), "usr/lib/jvm/*/bin"))
    return _program("javac", found, f"openjdk={version}", f"openjdk-{version}-jdk-headless").parents[1]


def jvm_options(run: Run) -> list[str]:
    """For a small JVM that starts quickly and leaves no file outside the run's folder."""
    return ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", f"-Djava.io.tmpdir={run.folder}"]


def java(run: Run, heap: str, version: int = JAVA_VERSION) -> list[str | Path]:
    return [java_home(version) / "bin" / "java", f"-Xmx{heap}", *jvm_options(run)]


def postgres_programs() -> Path:
    """The folder with `initdb` and `postgres`."""
    found = _search("postgres", "usr/lib/postgresql/*/bin")
    return _program("postgres", found, "postgresql=18", "postgresql").parent


@functools.cache
def _maven() -> Path:
    """The first Maven on the PATH that is new enough."""
    env = os.environ | {"JAVA_HOME": str(java_home())}
    for program in _search("mvn"):
        about = subprocess.run([program, "--version"], env=env, capture_output=True, text=True, check=False).stdout
        version = re.search(r"Apache Maven (\d+)\.(\d+)", about)
        if version and tuple(map(int, version.groups())) >= MAVEN_VERSION:
            return program
    raise Failure(f"Maven {MAVEN_VERSION[0]}.{MAVEN_VERSION[1]} or later is needed: put its `mvn` on the PATH")


def maven_artifacts(*artifacts: str, without_group: str | None = None) -> Path:
    """A folder with these artifacts, each `group:artifact:version[:type:classifier]`, and all that they need."""

    def dependency(artifact: str) -> str:
        parts = zip(["groupId", "artifactId", "version", "type", "classifier"], artifact.split(":"))
        xml = "".join(f"<{tag}>{value}</{tag}>" for tag, value in parts)
        if without_group:
            exclusion = f"<groupId>{without_group}</groupId><artifactId>*</artifactId>"
            xml += f"<exclusions><exclusion>{exclusion}</exclusion></exclusions>"
        return f"<dependency>{xml}</dependency>"

    def install(folder: Path) -> None:
        folder.mkdir()
        pom = folder / "pom.xml"
        pom.write_text(
            "<project><modelVersion>4.0.0</modelVersion>"
            "<groupId>wavetank</groupId><artifactId>pipeline</artifactId><version>1</version>"
            f"<dependencies>{''.join(map(dependency, artifacts))}</dependencies></project>"
        )
        maven = _maven()
        settings = Path(__file__).with_name("maven-settings.xml")
        command: Command = [maven, "--batch-mode", "--update-snapshots", "--file", pom, "--global-settings", settings]
        properties = [f"-Dmaven.repo.local={CACHE / 'repository'}", "-DincludeScope=runtime", "-DoutputDirectory=lib"]
        _call(folder, [*command, *properties, COPY_DEPENDENCIES], JAVA_HOME=str(java_home()))

    return _cached("maven", artifacts, install) / "lib"


def simctl() -> Path:
    """$SIMCTL, else the clone's release build, else the one on the PATH, else a new release build."""
    if chosen := os.environ.get("SIMCTL"):
        program = shutil.which(chosen)
        if program is None:
            raise Failure(f"SIMCTL is {chosen}, which is no program")
        return Path(program).resolve()
    built = REPOSITORY / os.environ.get("CARGO_TARGET_DIR", "target") / "release" / "simctl"
    if built.exists():
        return built
    if installed := shutil.which("simctl"):
        return Path(installed).resolve()
    build = ["cargo", "build", "--release", "--locked", "--package", "wavetank-simctl"]
    if shutil.which("cargo") is None or subprocess.run(build, cwd=REPOSITORY, check=False).returncode != 0:
        raise Failure(f"there is no simctl, and `{' '.join(build)}` did not build it; SIMCTL may name one")
    return built

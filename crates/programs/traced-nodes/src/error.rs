//! Why a run with traced nodes has no result.

use std::io;
use std::path::PathBuf;

use crate::command_file::CommandFileError;

#[derive(Debug, thiserror::Error)]
pub enum TracedError {
    #[error(transparent)]
    BrokerFile(#[from] CommandFileError),
    #[error(
        "this system cannot run other brokers in the simulation: {0}\n  \
         The tracer needs Linux on x86-64, and the right to use ptrace and seccomp. `--on local` works without it."
    )]
    NoTracer(io::Error),
    #[error(
        "failed to run `{}`: {error}\n  Install a JDK 17 or later, and set JAVA_HOME or put `java` on the PATH.",
        java.display()
    )]
    NoJava { java: PathBuf, error: io::Error },
    #[error("`{} -version` has failed:\n{output}", java.display())]
    JavaFailed { java: PathBuf, output: String },
    #[error("Apache Kafka {kafka} needs a JDK 17 or later, but `java` is {java}\n  Install one, and set JAVA_HOME.")]
    OldJava { kafka: String, java: String },
    #[error(
        "found no Apache Kafka in {}\n  \
         Unpack a release from 3.2 on, and name the folder that has `libs` in KAFKA_HOME or in --broker. In a clone of \
         Wavetank, `scripts/tools/apache-kafka install` fetches one.",
        libs.display()
    )]
    NoKafka { libs: PathBuf },
    #[error("`apache-kafka` needs release 3.2 or later, but this is {0}\n  Older ones need a broker file.")]
    OldKafka(String),
    #[error("failed to warm up a JVM for Kafka: {0}")]
    WarmUp(io::Error),
    #[error("the warm-up was interrupted")]
    Interrupted,
    #[error("failed to run the nodes: {0}")]
    Failed(#[from] io::Error),
    #[error("the cluster did not start: {why}\n{last_lines}")]
    NotFormed { why: String, last_lines: String },
}

//! Starts Apache Kafka in the simulation.
//!
//! A seed must give the same run on another computer. So the JDK and Kafka are mounted at fixed paths, and `java`
//! starts without a shell, whose system calls would take simulated time. The built-in broker file has the same commands
//! for real nodes.

use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use tracer::{CHECKPOINT_PATH, Checkpoint, Machine, Mount};

use crate::broker::WarmJvm;
use crate::broker_file::{Step, Variables};
use crate::kafka::Installation;

/// Where a node sees its own folder.
pub(crate) const HOME: &str = "/wavetank";
const JDK: &str = "/wavetank/jdk";
const JARS: &str = "/wavetank/libs";
const LAUNCHER_CLASSES: &str = "/wavetank/launcher";
/// The node that the warm-up stops, and whose JVM it saves.
const WARM_UP_HOST: &str = "b1";

/// These make a node start sooner, and run slower.
const TUNING: &str = "-Xmx2g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC";
/// These keep the JVM's own warnings out of a node's log.
const QUIET: &str = "-XX:+IgnoreUnrecognizedVMOptions --enable-native-access=ALL-UNNAMED";
/// These keep the user and the computer out of a JVM's run.
const ISOLATION: &str = "-XX:-UsePerfData -Djava.io.tmpdir=/wavetank -Duser.home=/wavetank";

/// The property and the content of each configuration file. Kafka 3 has Log4j 1, and later releases have Log4j 2.
const LOG_CONFIGURATIONS: [(&str, &str); 2] = [
    (
        "log4j.configuration",
        "log4j.rootLogger=${wavetank.log.level},out\n\
         log4j.appender.out=org.apache.log4j.ConsoleAppender\n\
         log4j.appender.out.layout=org.apache.log4j.PatternLayout\n\
         log4j.appender.out.layout.ConversionPattern=%d %p %m%n\n",
    ),
    (
        "log4j2.configurationFile",
        "rootLogger.level=${sys:wavetank.log.level}\n\
         rootLogger.appenderRef.out.ref=out\n\
         appender.out.type=Console\n\
         appender.out.name=out\n\
         appender.out.layout.type=PatternLayout\n\
         appender.out.layout.pattern=%d %p %m%n\n",
    ),
];

pub(crate) struct JavaLaunch<'a> {
    pub kafka: &'a Installation,
    pub jvm: &'a WarmJvm,
    pub step: Step,
    pub is_verbose: bool,
}

impl JavaLaunch<'_> {
    /// Adds to the machine what the command needs. `real_home` is the node's folder.
    pub fn prepare(&self, machine: &mut Machine, real_home: &Path, variables: &Variables) -> io::Result<Command> {
        let Self { kafka, jvm, step, is_verbose } = *self;
        machine.mounts.push(Mount::new(JDK, &kafka.java_home));
        machine.mounts.push(Mount::new(JARS, &kafka.libs));
        machine.mounts.push(Mount::new("/etc/passwd", "/dev/null"));

        let mut command = Command::new(kafka.java_home.join("bin/java"));
        command.arg0(format!("{JDK}/bin/java")).env_clear().env("TZ", "UTC").current_dir(real_home);
        command.args(TUNING.split(' ')).args(QUIET.split(' ')).args(ISOLATION.split(' '));
        command.arg(if is_verbose { "-Dwavetank.log.level=INFO" } else { "-Dwavetank.log.level=WARN" });
        for (property, content) in LOG_CONFIGURATIONS {
            fs::write(real_home.join(format!("{property}.properties")), content)?;
            command.arg(format!("-D{property}=file:{HOME}/{property}.properties"));
        }

        let properties = variables.get("PROPERTIES_FILE");
        let cluster_id = variables.get("CLUSTER_ID");
        match jvm {
            WarmJvm::Saved(saved) => machine.checkpoint = Some(Checkpoint::Resume(Arc::clone(saved))),
            WarmJvm::Unsaved { file, classes }
                if step == Step::Start && machine.name == WARM_UP_HOST && file.metadata()?.len() == 0 =>
            {
                machine.checkpoint = Some(Checkpoint::Save(Arc::clone(file)));
                machine.mounts.push(Mount::new(LAUNCHER_CLASSES, classes));
                command.args(["--add-opens", "java.base/java.util.concurrent=ALL-UNNAMED"]);
                command.args(["-cp", &format!("{JARS}/*:{LAUNCHER_CLASSES}")]);
                command.args(["WarmJvm", CHECKPOINT_PATH, properties, cluster_id]);
                return Ok(command);
            }
            WarmJvm::Unsaved { .. } | WarmJvm::Unavailable(_) => {}
        }

        command.args(["-cp", &format!("{JARS}/*")]);
        match step {
            Step::Format => command.args(["kafka.tools.StorageTool", "format", "-t", cluster_id, "-c", properties]),
            Step::Start => command.args(["kafka.Kafka", properties]),
        };
        Ok(command)
    }
}

#[test]
fn real_nodes_have_the_same_tuning() {
    let file = crate::broker_file::BrokerFile::read(Path::new(scenario::traced::APACHE_KAFKA)).unwrap();
    assert!(file.start.contains(TUNING));
}

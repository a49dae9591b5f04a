# A small Flink cluster in one JVM, on loopback. Each checkpoint commits the transactions of the sink.
parallelism.default: 2
execution.checkpointing.interval: 1 s
execution.checkpointing.dir: {{checkpoints}}
table.local-time-zone: UTC
taskmanager.memory.managed.size: 64m
jobmanager.bind-host: 127.0.0.1
taskmanager.bind-host: 127.0.0.1
rest.bind-address: 127.0.0.1
rest.bind-port: 0

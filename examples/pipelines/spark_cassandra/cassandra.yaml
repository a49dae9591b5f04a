# One small node of Cassandra, on loopback.
cluster_name: shop
num_tokens: 1
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
endpoint_snitch: SimpleSnitch
commitlog_sync: periodic
commitlog_sync_period: 10s
listen_address: 127.0.0.1
storage_port: {{storage_port}}
rpc_address: 127.0.0.1
native_transport_port: {{port}}
seed_provider:
  - class_name: org.apache.cassandra.locator.SimpleSeedProvider
    parameters:
      - seeds: "127.0.0.1:{{storage_port}}"
# Spark may keep all cores busy.
read_request_timeout: 30s
range_request_timeout: 30s
write_request_timeout: 30s

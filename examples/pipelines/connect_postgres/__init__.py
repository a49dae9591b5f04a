"""Change data capture with Kafka Connect, Debezium and PostgreSQL."""

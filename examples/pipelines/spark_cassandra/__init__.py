"""Live analytics with Spark Structured Streaming, Cassandra and a dashboard."""

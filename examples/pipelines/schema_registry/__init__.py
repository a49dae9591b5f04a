"""Avro, JSON Schema and Protobuf with Apicurio Registry."""

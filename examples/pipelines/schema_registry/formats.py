"""An order in Avro, JSON Schema and Protobuf, through Confluent's serializers."""

import json
from collections.abc import Callable
from typing import Any, NamedTuple

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, message_factory

from harness.orders import Order

FIELDS = Order.__annotations__


def avro_schema(*more_fields: dict[str, str]) -> str:
    fields = [{"name": name, "type": "string" if kind is str else "long"} for name, kind in FIELDS.items()]
    return json.dumps({"type": "record", "name": "Order", "fields": [*fields, *more_fields]})


def _json_schema() -> str:
    properties = {name: {"type": "string" if kind is str else "integer"} for name, kind in FIELDS.items()}
    draft = "http://json-schema.org/draft-07/schema#"
    return json.dumps({"$schema": draft, "title": "Order", "type": "object", "properties": properties})


def _protobuf_class() -> Any:
    """What `protoc` would generate."""
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    message = file.message_type.add(name="Order")
    for number, (name, kind) in enumerate(FIELDS.items(), start=1):
        message.field.add(name=name, number=number, type="TYPE_STRING" if kind is str else "TYPE_INT64")
    return message_factory.GetMessages([file])["shop.Order"]


class Format(NamedTuple):
    topic: str
    serializer: Any
    deserializer: Any
    message_class: Callable[..., Any] = dict

    def encode(self, order: Order) -> bytes:
        return self.serializer(self.message_class(**order._asdict()), self._context())

    def decode(self, value: bytes) -> Order:
        message = self.deserializer(value, self._context())
        return Order(*(message[name] if isinstance(message, dict) else getattr(message, name) for name in FIELDS))

    def _context(self) -> SerializationContext:
        return SerializationContext(self.topic, MessageField.VALUE)


def formats(registry: SchemaRegistryClient) -> list[Format]:
    # By default they would ask the registry for the subject of a topic, which Apicurio cannot tell.
    conf = {"subject.name.strategy.type": "TOPIC"}
    avro = AvroSerializer(registry, avro_schema(), conf=conf), AvroDeserializer(registry, conf=conf)
    json_schema = JSONSerializer(_json_schema(), registry, conf=conf), JSONDeserializer(None, None, registry, conf=conf)
    message_class = _protobuf_class()
    # This deserializer gets no registry: it would ask for a binary form of the schema that Apicurio does not serve.
    protobuf = ProtobufSerializer(message_class, registry, conf), ProtobufDeserializer(message_class, conf)
    return [
        Format("orders-avro", *avro),
        Format("orders-json", *json_schema),
        Format("orders-protobuf", *protobuf, message_class),
    ]

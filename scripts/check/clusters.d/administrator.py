"""Acts on a cluster behind the back of a run, through librdkafka."""

import time

from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclOperation,
    AclPermissionType,
    AdminClient,
    OffsetSpec,
    ResourcePatternType,
    ResourceType,
)
from kinds import PASSWORD

SECONDS_MAX = 60
# So many records are deleted.
LOST = 20


class Administrator:
    def __init__(self, port: int) -> None:
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
        login |= {"sasl.username": "admin", "sasl.password": PASSWORD}
        self.client = AdminClient({"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0, **login})
        self.client.list_topics(timeout=SECONDS_MAX)

    def grant_prefix(self, user: str, prefix: str) -> None:
        """The rights that the manual lists."""
        rights = {
            ResourceType.TOPIC: ["CREATE", "WRITE", "READ", "DELETE", "DESCRIBE_CONFIGS"],
            ResourceType.GROUP: ["READ", "DELETE"],
            ResourceType.TRANSACTIONAL_ID: ["WRITE"],
        }
        allow, prefixed = AclPermissionType.ALLOW, ResourcePatternType.PREFIXED
        acls = [
            AclBinding(resource, prefix, prefixed, f"User:{user}", "*", AclOperation[operation], allow)
            for resource, operations in rights.items()
            for operation in operations
        ]
        for created in self.client.create_acls(acls).values():
            created.result(SECONDS_MAX)
        # Other brokers hear of them a little later.
        time.sleep(1)

    def names(self) -> set[str]:
        """Those of all groups, and of all topics but the internal ones."""
        groups = self.client.list_consumer_groups(request_timeout=SECONDS_MAX).result()
        if groups.errors:
            raise KafkaException(groups.errors[0])
        topics = self.client.list_topics(timeout=SECONDS_MAX).topics
        return {group.group_id for group in groups.valid} | {name for name in topics if not name.startswith("__")}

    def delete_first_records(self, topic: str) -> bool:
        """Returns whether partition 0 had enough of them."""
        if topic not in self.client.list_topics(timeout=SECONDS_MAX).topics:
            return False
        try:
            (end,) = self.client.list_offsets({TopicPartition(topic, 0): OffsetSpec.latest()}).values()
            if end.result(SECONDS_MAX).offset < 2 * LOST:
                return False
        except KafkaException:
            # The partition has no leader yet.
            return False
        (deleted,) = self.client.delete_records([TopicPartition(topic, 0, LOST)]).values()
        deleted.result(SECONDS_MAX)
        return True

//! Every public path of the release 2a76ed6.

#[expect(unused_imports, reason = "that they can be imported is the test")]
#[rustfmt::skip]
fn paths() {
    { use ::broker::{Broker, Config, ConfigError, Identity, IdentityError, Release, StartError, config, controller,
        controller_link, handlers, image, quorum, release, shard, vitals}; }
    { use ::broker::config::{Config, ConfigError, ListenerConfig, Numbers, RecordValidation, Voter, names, values}; }
    { use ::broker::config::names::{Removed, Standing, acted_of_node, acted_of_topic, check_of_node, check_of_topic,
        of_node, of_topic}; }
    { use ::broker::config::values::{BrokerValues, Synonym}; }
    { use ::broker::controller::{Found, Handle, machine_config, principal, rpc, start, start_with}; }
    { use ::broker::controller::principal::{read_principal, write_principal}; }
    { use ::broker::controller::rpc::{Rpc}; }
    { use ::broker::controller_link::{BrokerState, BrokerStatus, ChannelError, ControllerChannel, ControllerOptions,
        Handle, IsrChange, OnFatal, Start, channel, start}; }
    { use ::broker::controller_link::channel::{Attempt, ChannelError, ControllerChannel, ControllerOptions}; }
    { use ::broker::handlers::{HandlerContext, absent, api_versions, configs, delete_records, describe_cluster,
        describe_log_dirs, describe_producers, describe_topic_partitions, fetch, find_coordinator, groups,
        init_producer_id, list_offsets, metadata, offset_for_leader_epoch, produce, transactions}; }
    { use ::broker::handlers::absent::{acls, add_voter, call, remove_voter}; }
    { use ::broker::handlers::api_versions::{handle}; }
    { use ::broker::handlers::configs::{alter, describe}; }
    { use ::broker::handlers::configs::alter::{Alter, call}; }
    { use ::broker::handlers::configs::describe::{handle, list}; }
    { use ::broker::handlers::delete_records::{call}; }
    { use ::broker::handlers::describe_cluster::{handle}; }
    { use ::broker::handlers::describe_log_dirs::{call}; }
    { use ::broker::handlers::describe_producers::{call}; }
    { use ::broker::handlers::describe_topic_partitions::{handle}; }
    { use ::broker::handlers::fetch::{call}; }
    { use ::broker::handlers::find_coordinator::{handle, internal_topic}; }
    { use ::broker::handlers::groups::{Asked, ask, ask_partition, commit, delete, describe, fetch, members, partition};
        }
    { use ::broker::handlers::groups::commit::{call, merge, take_unknown}; }
    { use ::broker::handlers::groups::delete::{groups, offsets}; }
    { use ::broker::handlers::groups::describe::{describe, describe_consumers, list}; }
    { use ::broker::handlers::groups::fetch::{call}; }
    { use ::broker::handlers::groups::members::{consumer_heartbeat, heartbeat, join, leave, sync}; }
    { use ::broker::handlers::init_producer_id::{handle}; }
    { use ::broker::handlers::list_offsets::{call}; }
    { use ::broker::handlers::metadata::{Asker, Outcome, handle, is_topic_name}; }
    { use ::broker::handlers::offset_for_leader_epoch::{call}; }
    { use ::broker::handlers::produce::{call}; }
    { use ::broker::handlers::transactions::{describe, markers, offsets, partition, partitions, producers, question}; }
    { use ::broker::handlers::transactions::describe::{describe, list}; }
    { use ::broker::handlers::transactions::markers::{call}; }
    { use ::broker::handlers::transactions::offsets::{call}; }
    { use ::broker::handlers::transactions::partitions::{add, add_offsets}; }
    { use ::broker::handlers::transactions::producers::{end, init}; }
    { use ::broker::image::{ImageCell, ImageChanged, Leads, Subscriber, apply, start}; }
    { use ::broker::quorum::{CommittedBatch, Ended, Handle, HostCallback, HostEvent, ImageCallback, ImageEvent,
        METADATA_TOPIC, OpenError, Opened, ProposalId, State, StateWriter, Status, Unknown, decode_record, host, open};
        }
    { use ::broker::quorum::host::{HostCallback, HostEvent, ImageCallback, ImageEvent}; }
    { use ::broker::release::{FeatureRange, Release, ServedApi}; }
    { use ::broker::shard::{FatalCallback, Lifecycle, OFFSETS_TOPIC, Opened, SessionKey, Sessions, Settings,
        ShardMessage, Shards, Storage, TRANSACTIONS_TOPIC, requests, rules, vitals}; }
    { use ::broker::shard::requests::{RequestId, deletions, describe, fetch, markers, moves, offsets, produce,
        verification}; }
    { use ::broker::shard::requests::deletions::{Deletion, DeletionReply}; }
    { use ::broker::shard::requests::describe::{LogSize, ProducersReply}; }
    { use ::broker::shard::requests::fetch::{Fetch, FetchPart, FetchReply, PartData}; }
    { use ::broker::shard::requests::markers::{Mark, Marked, Markers}; }
    { use ::broker::shard::requests::moves::{Move}; }
    { use ::broker::shard::requests::offsets::{EpochEnd, EpochEndReply, ListOffset, OffsetReply}; }
    { use ::broker::shard::requests::produce::{Produce, ProducePart, ProduceReply}; }
    { use ::broker::shard::requests::verification::{Transactional, Verified, Verify, answers, request}; }
    { use ::broker::shard::rules::{LogUpkeep, batch_rules, cleaning, fetch_backoff, is_only_compacted, log_config,
        log_upkeep, max_batch, partition_config, producer_expiration}; }
    { use ::broker::shard::vitals::{CleanerVitals, PartitionVitals, ShardVitals, Traffic, TransactionPhase}; }
    { use ::broker::vitals::{Census, CleanerVitals, ClusterVitals, PartitionVitals, ShardVitals, Traffic,
        TransactionPhase, Vitals, Watcher}; }
    { use ::client::{Acks, Admin, AdminError, Assignor, AutoOffsetReset, ClientConfig, Cluster, ClusterDescription,
        ClusterError, Commit, CommitOutcome, ConfigError, Consumer, ConsumerCounters, ConsumerEvent, Delivered,
        Delivery, GroupConsumer, GroupEvent, GroupProtocol, IsolationLevel, Membership, Metadata, NewTopic,
        OffsetAnswer, OffsetSpec, Outcome, PartitionMetadata, Partitioner, Producer, ProducerCounters, ProducerRecord,
        SendError, Start, TopicMetadata, TransactionError, TransactionalProducer, murmur2, partition_of_key}; }
    { use ::coordinator::{Caller, Census, Committed, Config, Coordinator, Effect, Effects, Event, GroupChange,
        GroupState, LoadError, MemberKey, OffsetKey, Offsets, Record, RegexKey, Request, Response, State, Token,
        TransactionEnd, View, assignor, commit_response, config, partition_of, transactions}; }
    { use ::coordinator::assignor::{Input, Member, Output, range, uniform}; }
    { use ::coordinator::config::{Assignor, Bounded, ClassicConfig, Config, ConsumerConfig, Migration}; }
    { use ::coordinator::transactions::{Config, Coordinator, Effect, Effects, Event, Flight, Phase, Request, Response,
        Transaction, View, config, record}; }
    { use ::coordinator::transactions::config::{Config}; }
    { use ::coordinator::transactions::record::{Change, LAST_EPOCH, NO_EPOCH, NO_ID, Phase, RecordError, Transaction,
        decode, encode}; }
    { use ::harness::{checker, event, history, hosts, measure, report, run, scenario, topics}; }
    { use ::harness::checker::{Checker, CoreEnd, Crashes, Damage, Finding, GroupAnswer, GroupEnd, HostDisk, Judgement,
        Keep, Loss, NAMES, NodeInfo, Retention, RunEnd, Setup, Stuck, StuckClass, TopicInfo, Violation, all, disk,
        judge}; }
    { use ::harness::checker::disk::{RecoverySound, epochs, producers, reader, sound_logs}; }
    { use ::harness::checker::disk::epochs::{EpochSound, Epochs}; }
    { use ::harness::checker::disk::producers::{Numbered, Producers}; }
    { use ::harness::checker::disk::reader::{DiskBatch, ReplicaLog, checkpointed, difference, logs, metadata}; }
    { use ::harness::event::{Stamped, StoryLine, describe, grouped, is_milestone, nodes, partition_of,
        partition_of_mut}; }
    { use ::harness::history::{Bookmark, CommitOutcome, Deletion, GroupAct, GroupInfo, GroupStep, History, Input,
        Latest, LoadInfo, Lookup, PartitionRead, Read, ReadBack, Send, SendOutcome, Takeover, Transaction, Value}; }
    { use ::harness::hosts::{DEVICE, host_of, is_broker, node_id, node_name, original_of, partition_of_file, twin_of}; }
    { use ::harness::measure::{BIN_NS, Bin, FaultRow, FaultSpan, Gap, Gaps, Gauge, GroupRow, Input, Latency, Measured,
        OUTAGE_NS, PhaseRow, RampRow, Rebalance, StepRow, Window, gaps, groups, measure}; }
    { use ::harness::report::{AcksRow, Bound, Build, CheckOutcome, CheckRow, Conditions, CoreRow, Cost, Crash, LossRow,
        OutageRow, OverloadRow, ReachRow, ResourceRow, RunResult, SkippedRow, SloRow, SloVerdict, StoryRow, StuckRow,
        Style, Usage, Verdict, ViolationRow, WorkRow, as_text, bytes, check_rows, closing, command_options, count,
        csv_line, duration, env_json, failure_text, files, options_mark, percent, rate, seconds, shell_word, story_time,
        summary, summary_with, table, trace_line, words_of, wrap}; }
    { use ::harness::run::{CHECKPOINT_EVERY, CONTROLLER_PORT, Detail, Evidence, Options, Outcome, PORT, Recorded,
        SentFrame, TraceOf, budget, check_trace, cluster, node_properties, real, run, run_with_evidence, timers}; }
    { use ::harness::run::budget::{Budget, BudgetRefusal, Config, FaultKey, Harm, Impact, impact}; }
    { use ::harness::run::budget::impact::{Harm, Impact}; }
    { use ::harness::run::cluster::{ClientProgram, EchoServers, Program, SimulatedCluster, world_config}; }
    { use ::harness::run::real::{Nodes, RealRun, obstacle, play}; }
    { use ::harness::run::timers::{ClientTimers, FAST, ROUNDS, Written, bound, client_config, client_timers,
        group_bound, group_session, number, progress_bound, properties, rebalance, service_bound, transaction_bound}; }
    { use ::harness::scenario::{Action, Allow, Arrivals, At, Chaos, ChaosWord, ClientAction, ClockAction, Cluster,
        Costs, DiskAction, DiskSpec, ELR_FEATURE, EventTerm, Expect, FaultLine, Files, GROUP_PROTOCOLS, Group,
        GroupAssignor, Habits, Hardware, Heal, Keys, Limit, LinkSpec, LinkTerm, Load, MessageTerm, Metric,
        NetworkAction, NodeTerm, Op, Pace, Pacing, Phase, PhaseRate, Placed, Plan, Price, Problem, Problems,
        ProcessAction, Produce, Ramp, RateSource, RateStep, Reach, ReachKind, Reading, Rejection, Rise, Scenario,
        Setting, Severity, Shape, Slo, Slower, Source, Spanned, Statistic, SwarmLine, Target, Timers, Topic,
        TopicAction, TopicOrder, Trigger, TriggerEvent, Upgrade, When, Work, client_host, closest, code, fault_is_here,
        fault_words, prices, property_names, quoted, read, read_with, show_price, units}; }
    { use ::harness::scenario::code::{AFTER_THE_END, AFTER_THE_LAST_MEASURED, BAD_DURATION, BAD_RATE, BAD_REACH,
        BAD_SHARE, BAD_SIZE, BAD_SLO, BAD_TERM, BEYOND_THE_END, GUESSED_LETTERS, IDEAL_HARDWARE, IN_VAIN, LATER,
        LINK_TOO_SLOW, MISSING_KEY, NAMED_TWICE, NEVER_ACKNOWLEDGED, NEVER_MET, NOT_A_CHECK, NOT_TOGETHER, NO_RESERVE,
        NO_SUCH_HOST, NO_SUCH_LABEL, NO_SUCH_LOAD, NO_SUCH_PHASE, NO_SUCH_TOPIC, OUT_OF_RANGE, QUORUM_LOSS, SYNTAX,
        TOO_FEW_BROKERS, UNKNOWN_KEY, UNKNOWN_PROPERTY, UNKNOWN_WORD, UNREADABLE, VACUOUS_SLO, WRONG_TYPE}; }
    { use ::harness::scenario::units::{Distribution, Refusal, distribution, duration, percent, rate, share,
        share_or_none, show_duration, show_rate, show_share, show_signed_duration, show_size, signed_duration, size}; }
    { use ::harness::topics::{PresentEvent, Topics, is_first_of_its_name, name_of, named}; }
    { use ::log::{AbortedTransaction, AbortedTransactions, ActiveSegment, BadBatch, BatchProducer, BatchSpan,
        CheckpointError, EpochEntry, Expiry, Incoming, IndexEntry, IndexTail, LeaderEpochCache, Marker,
        OffsetCheckpoint, OffsetIndex, OpenTransactions, Outcome, ProducerSnapshot, ProducerState, ProducerStates,
        Rebuild, Retention, Roll, RollLimits, SegmentFacts, SequenceSpan, Snapshot, SnapshotEntry, SnapshotError,
        SnapshotId, TimeEntry, TimeIndex, Undecided, Verdict, Walk, cleaning, expired, jitter, must_roll, read_header,
        read_span}; }
    { use ::log::cleaning::{CleaningRules, Dirty, Fate, Filter, Filtered, GroupLimits, Indexing, KeyOffsets,
        LastOfProducer, Producers, SegmentAge, SegmentSizes, dirty, groups}; }
    { use ::metadata::{BrokerRegistration, Change, Changed, ConfigResource, Configs, Controller, ControllerRegistration,
        Delta, Digest, Endpoint, Image, LeaderRecovery, MetadataVersion, PartitionRegistration, ResourceKind, Sampling,
        TopicImage, VersionRange, broker_configs, config_value, configs, controller, feature, removed_configs}; }
    { use ::metadata::broker_configs::{BrokerConfig, ConfigType, UpdateMode, broker_config, broker_configs}; }
    { use ::metadata::config_value::{is_true, printed, trimmed}; }
    { use ::metadata::configs::{ConfigProblem, Inherited, Kind, MIN_ISR, Operation, Source, TOPIC_CONFIGS, TopicConfig,
        broker_names, check, effective, group, inherited_from_file, is_broker_list, list_default, set, topic_config,
        topic_doc}; }
    { use ::metadata::configs::group::{GroupConfig, check_bounds, check_group, group_configs}; }
    { use ::metadata::controller::{AppendId, Config, Controller, Effect, Effects, Event, PRODUCER_IDS_BLOCK, Replies,
        Request, RequestId, Response, View, bootstrap, features}; }
    { use ::metadata::controller::bootstrap::{framed, level_in, levels_of_new, opening, record_version, records,
        transaction_level}; }
    { use ::metadata::controller::features::{level_refused}; }
    { use ::metadata::feature::{ELR_VERSION, FEATURES, GROUP_VERSION, KRAFT_VERSION, METADATA_VERSION,
        METADATA_VERSION_LEVEL, TRANSACTION_VERSION, levels}; }
    { use ::metadata::removed_configs::{Removed, is_plug_in, removed}; }
    { use ::probe::{PLANTS, PROBES, Plant, Probe, chosen, count, disorder, index_of, is_planted, never_reached, plant,
        planted, plants, probes, reached, same, sometimes, times}; }
    { use ::probe::plants::{PLANTS, Plant, chosen, is_planted, is_row_planted, plant, row_of}; }
    { use ::probe::probes::{PROBES, Probe, count, index_of, never_reached, reached, same, times, times_of_row}; }
    { use ::problem::{Code, Decoded, Place, Problem, Severity, Text, decode, look_alike, most_like, render, toml_hint};
        }
    { use ::protocol::{ApiKey, BrokerEpoch, Bytes, Chunk, Chunks, DecodeError, Decoder, EncodeError, Encoder, ErrorCode,
        FilePart, FileRun, LeaderEpoch, Message, MetadataRecord, Monotonic, NodeId, Now, Offset, PartitionEpoch,
        Request, Str, Timestamp, TopicIdPartition, TopicPartition, Uuid, batch, codec, ids, messages, time, versioned};
        }
    { use ::protocol::batch::{AnyBatch, AnyBatches, Attributes, Batch, BatchBuilder, BatchError, BatchHeader, Batches,
        Codec, ControlRecord, ControlType, HEADER_SIZE, Invalid, LENGTH_END, OldBatch, OldHeader, PlainBatch,
        PlainRecord, Record, RecordFacts, RecordHeader, Records, Rules, TimestampType, checksum, compress, decompress,
        single, validate, walk}; }
    { use ::protocol::codec::{DecodeError, DecodeProblem, Decoder, EncodeError, Encoder, RawTaggedField, varint}; }
    { use ::protocol::codec::varint::{VarintError, put_i32, put_i64, put_u32, put_u64, read_i32, read_i64, read_u32,
        read_u64, size_i32, size_i64, size_u64, write_u64}; }
    { use ::protocol::ids::{BrokerEpoch, LeaderEpoch, NodeId, Offset, PartitionEpoch, TopicIdPartition, TopicPartition,
        Uuid}; }
    { use ::protocol::messages::{AbortTransactionRecord, AccessControlEntryRecord, AddOffsetsToTxnRequest,
        AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, AddRaftVoterRequest,
        AddRaftVoterResponse, AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterClientQuotasRequest,
        AlterClientQuotasResponse, AlterConfigsRequest, AlterConfigsResponse, AlterPartitionReassignmentsRequest,
        AlterPartitionReassignmentsResponse, AlterPartitionRequest, AlterPartitionResponse, AlterReplicaLogDirsRequest,
        AlterReplicaLogDirsResponse, AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
        ApiVersionsRequest, ApiVersionsResponse, AssignReplicasToDirsRequest, AssignReplicasToDirsResponse,
        BeginQuorumEpochRequest, BeginQuorumEpochResponse, BeginTransactionRecord, BrokerHeartbeatRequest,
        BrokerHeartbeatResponse, BrokerRegistrationChangeRecord, BrokerRegistrationRequest, BrokerRegistrationResponse,
        ClearElrRecord, ClientQuotaRecord, ConfigRecord, ConsumerGroupCurrentMemberAssignmentValue,
        ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
        ConsumerGroupHeartbeatResponse, ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataValue,
        ConsumerGroupRegularExpressionValue, ConsumerGroupTargetAssignmentMemberValue,
        ConsumerGroupTargetAssignmentMetadataValue, ConsumerProtocolAssignment, ConsumerProtocolSubscription,
        ControlRecordTypeSchema, ControllerRegistrationRequest, ControllerRegistrationResponse, CreateAclsRequest,
        CreateAclsResponse, CreateDelegationTokenRequest, CreateDelegationTokenResponse, CreatePartitionsRequest,
        CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse, DefaultPrincipalData,
        DelegationTokenRecord, DeleteAclsRequest, DeleteAclsResponse, DeleteGroupsRequest, DeleteGroupsResponse,
        DeleteRecordsRequest, DeleteRecordsResponse, DeleteTopicsRequest, DeleteTopicsResponse, DescribeAclsRequest,
        DescribeAclsResponse, DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribeClusterRequest,
        DescribeClusterResponse, DescribeConfigsRequest, DescribeConfigsResponse, DescribeDelegationTokenRequest,
        DescribeDelegationTokenResponse, DescribeGroupsRequest, DescribeGroupsResponse, DescribeLogDirsRequest,
        DescribeLogDirsResponse, DescribeProducersRequest, DescribeProducersResponse, DescribeQuorumRequest,
        DescribeQuorumResponse, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
        DescribeTransactionsRequest, DescribeTransactionsResponse, DescribeUserScramCredentialsRequest,
        DescribeUserScramCredentialsResponse, ElectLeadersRequest, ElectLeadersResponse, EndQuorumEpochRequest,
        EndQuorumEpochResponse, EndTransactionRecord, EndTxnMarker, EndTxnRequest, EndTxnResponse, EnvelopeRequest,
        EnvelopeResponse, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse, FeatureLevelRecord,
        FenceBrokerRecord, FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
        FindCoordinatorRequest, FindCoordinatorResponse, GroupMetadataValue, HeartbeatRequest, HeartbeatResponse,
        IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, InitProducerIdRequest, InitProducerIdResponse,
        JoinGroupRequest, JoinGroupResponse, KRaftVersionRecord, LeaderChangeMessage, LeaveGroupRequest,
        LeaveGroupResponse, ListConfigResourcesRequest, ListConfigResourcesResponse, ListGroupsRequest,
        ListGroupsResponse, ListOffsetsRequest, ListOffsetsResponse, ListPartitionReassignmentsRequest,
        ListPartitionReassignmentsResponse, ListTransactionsRequest, ListTransactionsResponse, Message, MetadataRequest,
        MetadataResponse, NoOpRecord, OffsetCommitRequest, OffsetCommitResponse, OffsetCommitValue, OffsetDeleteRequest,
        OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse, OffsetForLeaderEpochRequest,
        OffsetForLeaderEpochResponse, PartitionChangeRecord, PartitionRecord, ProduceRequest, ProduceResponse,
        ProducerIdsRecord, ProducerSnapshot, QuorumStateData, RegisterBrokerRecord, RegisterControllerRecord,
        RemoveAccessControlEntryRecord, RemoveDelegationTokenRecord, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
        RemoveTopicRecord, RemoveUserScramCredentialRecord, RenewDelegationTokenRequest, RenewDelegationTokenResponse,
        Request, RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
        SaslHandshakeResponse, SnapshotFooterRecord, SnapshotHeaderRecord, SyncGroupRequest, SyncGroupResponse,
        TopicRecord, TransactionLogValue, TxnOffsetCommitRequest, TxnOffsetCommitResponse, UnfenceBrokerRecord,
        UnregisterBrokerRecord, UnregisterBrokerRequest, UnregisterBrokerResponse, UpdateFeaturesRequest,
        UpdateFeaturesResponse, UpdateRaftVoterRequest, UpdateRaftVoterResponse, UserScramCredentialRecord, VoteRequest,
        VoteResponse, VotersRecord, WriteTxnMarkersRequest, WriteTxnMarkersResponse, ZkMigrationStateRecord,
        abort_transaction_record, access_control_entry_record, add_offsets_to_txn_request, add_offsets_to_txn_response,
        add_partitions_to_txn_request, add_partitions_to_txn_response, add_raft_voter_request, add_raft_voter_response,
        allocate_producer_ids_request, allocate_producer_ids_response, alter_client_quotas_request,
        alter_client_quotas_response, alter_configs_request, alter_configs_response,
        alter_partition_reassignments_request, alter_partition_reassignments_response, alter_partition_request,
        alter_partition_response, alter_replica_log_dirs_request, alter_replica_log_dirs_response,
        alter_user_scram_credentials_request, alter_user_scram_credentials_response, api_versions_request,
        api_versions_response, assign_replicas_to_dirs_request, assign_replicas_to_dirs_response,
        begin_quorum_epoch_request, begin_quorum_epoch_response, begin_transaction_record, broker_heartbeat_request,
        broker_heartbeat_response, broker_registration_change_record, broker_registration_request,
        broker_registration_response, clear_elr_record, client_quota_record, config_record,
        consumer_group_current_member_assignment_value, consumer_group_describe_request,
        consumer_group_describe_response, consumer_group_heartbeat_request, consumer_group_heartbeat_response,
        consumer_group_member_metadata_value, consumer_group_metadata_value, consumer_group_regular_expression_value,
        consumer_group_target_assignment_member_value, consumer_group_target_assignment_metadata_value,
        consumer_protocol_assignment, consumer_protocol_subscription, control_record_type_schema,
        controller_registration_request, controller_registration_response, create_acls_request, create_acls_response,
        create_delegation_token_request, create_delegation_token_response, create_partitions_request,
        create_partitions_response, create_topics_request, create_topics_response, default_principal_data,
        delegation_token_record, delete_acls_request, delete_acls_response, delete_groups_request,
        delete_groups_response, delete_records_request, delete_records_response, delete_topics_request,
        delete_topics_response, describe_acls_request, describe_acls_response, describe_client_quotas_request,
        describe_client_quotas_response, describe_cluster_request, describe_cluster_response, describe_configs_request,
        describe_configs_response, describe_delegation_token_request, describe_delegation_token_response,
        describe_groups_request, describe_groups_response, describe_log_dirs_request, describe_log_dirs_response,
        describe_producers_request, describe_producers_response, describe_quorum_request, describe_quorum_response,
        describe_topic_partitions_request, describe_topic_partitions_response, describe_transactions_request,
        describe_transactions_response, describe_user_scram_credentials_request,
        describe_user_scram_credentials_response, elect_leaders_request, elect_leaders_response,
        end_quorum_epoch_request, end_quorum_epoch_response, end_transaction_record, end_txn_marker, end_txn_request,
        end_txn_response, envelope_request, envelope_response, expire_delegation_token_request,
        expire_delegation_token_response, feature_level_record, fence_broker_record, fetch_request, fetch_response,
        fetch_snapshot_request, fetch_snapshot_response, find_coordinator_request, find_coordinator_response,
        group_metadata_value, heartbeat_request, heartbeat_response, incremental_alter_configs_request,
        incremental_alter_configs_response, init_producer_id_request, init_producer_id_response, join_group_request,
        join_group_response, kraft_version_record, leader_change_message, leave_group_request, leave_group_response,
        list_config_resources_request, list_config_resources_response, list_groups_request, list_groups_response,
        list_offsets_request, list_offsets_response, list_partition_reassignments_request,
        list_partition_reassignments_response, list_transactions_request, list_transactions_response, metadata_request,
        metadata_response, no_op_record, offset_commit_request, offset_commit_response, offset_commit_value,
        offset_delete_request, offset_delete_response, offset_fetch_request, offset_fetch_response,
        offset_for_leader_epoch_request, offset_for_leader_epoch_response, partition_change_record, partition_record,
        produce_request, produce_response, producer_ids_record, producer_snapshot, quorum_state_data,
        register_broker_record, register_controller_record, remove_access_control_entry_record,
        remove_delegation_token_record, remove_raft_voter_request, remove_raft_voter_response, remove_topic_record,
        remove_user_scram_credential_record, renew_delegation_token_request, renew_delegation_token_response,
        request_header, response_header, sasl_authenticate_request, sasl_authenticate_response, sasl_handshake_request,
        sasl_handshake_response, snapshot_footer_record, snapshot_header_record, sync_group_request,
        sync_group_response, topic_record, transaction_log_value, txn_offset_commit_request, txn_offset_commit_response,
        unfence_broker_record, unregister_broker_record, unregister_broker_request, unregister_broker_response,
        update_features_request, update_features_response, update_raft_voter_request, update_raft_voter_response,
        user_scram_credential_record, vote_request, vote_response, voters_record, write_txn_markers_request,
        write_txn_markers_response, zk_migration_state_record}; }
    { use ::protocol::messages::abort_transaction_record::{AbortTransactionRecord}; }
    { use ::protocol::messages::access_control_entry_record::{AccessControlEntryRecord}; }
    { use ::protocol::messages::add_offsets_to_txn_request::{AddOffsetsToTxnRequest}; }
    { use ::protocol::messages::add_offsets_to_txn_response::{AddOffsetsToTxnResponse}; }
    { use ::protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic,
        AddPartitionsToTxnTransaction}; }
    { use ::protocol::messages::add_partitions_to_txn_response::{AddPartitionsToTxnPartitionResult,
        AddPartitionsToTxnResponse, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult}; }
    { use ::protocol::messages::add_raft_voter_request::{AddRaftVoterRequest, Listener}; }
    { use ::protocol::messages::add_raft_voter_response::{AddRaftVoterResponse}; }
    { use ::protocol::messages::allocate_producer_ids_request::{AllocateProducerIdsRequest}; }
    { use ::protocol::messages::allocate_producer_ids_response::{AllocateProducerIdsResponse}; }
    { use ::protocol::messages::alter_client_quotas_request::{AlterClientQuotasRequest, EntityData, EntryData, OpData};
        }
    { use ::protocol::messages::alter_client_quotas_response::{AlterClientQuotasResponse, EntityData, EntryData}; }
    { use ::protocol::messages::alter_configs_request::{AlterConfigsRequest, AlterConfigsResource, AlterableConfig}; }
    { use ::protocol::messages::alter_configs_response::{AlterConfigsResourceResponse, AlterConfigsResponse}; }
    { use ::protocol::messages::alter_partition_reassignments_request::{AlterPartitionReassignmentsRequest,
        ReassignablePartition, ReassignableTopic}; }
    { use ::protocol::messages::alter_partition_reassignments_response::{AlterPartitionReassignmentsResponse,
        ReassignablePartitionResponse, ReassignableTopicResponse}; }
    { use ::protocol::messages::alter_partition_request::{AlterPartitionRequest, BrokerState, PartitionData, TopicData};
        }
    { use ::protocol::messages::alter_partition_response::{AlterPartitionResponse, PartitionData, TopicData}; }
    { use ::protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic,
        AlterReplicaLogDirsRequest}; }
    { use ::protocol::messages::alter_replica_log_dirs_response::{AlterReplicaLogDirPartitionResult,
        AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse}; }
    { use ::protocol::messages::alter_user_scram_credentials_request::{AlterUserScramCredentialsRequest,
        ScramCredentialDeletion, ScramCredentialUpsertion}; }
    { use ::protocol::messages::alter_user_scram_credentials_response::{AlterUserScramCredentialsResponse,
        AlterUserScramCredentialsResult}; }
    { use ::protocol::messages::api_versions_request::{ApiVersionsRequest}; }
    { use ::protocol::messages::api_versions_response::{ApiVersion, ApiVersionsResponse, FinalizedFeatureKey,
        SupportedFeatureKey}; }
    { use ::protocol::messages::assign_replicas_to_dirs_request::{AssignReplicasToDirsRequest, DirectoryData,
        PartitionData, TopicData}; }
    { use ::protocol::messages::assign_replicas_to_dirs_response::{AssignReplicasToDirsResponse, DirectoryData,
        PartitionData, TopicData}; }
    { use ::protocol::messages::begin_quorum_epoch_request::{BeginQuorumEpochRequest, LeaderEndpoint, PartitionData,
        TopicData}; }
    { use ::protocol::messages::begin_quorum_epoch_response::{BeginQuorumEpochResponse, NodeEndpoint, PartitionData,
        TopicData}; }
    { use ::protocol::messages::begin_transaction_record::{BeginTransactionRecord}; }
    { use ::protocol::messages::broker_heartbeat_request::{BrokerHeartbeatRequest}; }
    { use ::protocol::messages::broker_heartbeat_response::{BrokerHeartbeatResponse}; }
    { use ::protocol::messages::broker_registration_change_record::{BrokerRegistrationChangeRecord}; }
    { use ::protocol::messages::broker_registration_request::{BrokerRegistrationRequest, Feature, Listener}; }
    { use ::protocol::messages::broker_registration_response::{BrokerRegistrationResponse}; }
    { use ::protocol::messages::clear_elr_record::{ClearElrRecord}; }
    { use ::protocol::messages::client_quota_record::{ClientQuotaRecord, EntityData}; }
    { use ::protocol::messages::config_record::{ConfigRecord}; }
    { use
        ::protocol::messages::consumer_group_current_member_assignment_value::{ConsumerGroupCurrentMemberAssignmentValue,
        TopicPartitions}; }
    { use ::protocol::messages::consumer_group_describe_request::{ConsumerGroupDescribeRequest}; }
    { use ::protocol::messages::consumer_group_describe_response::{Assignment, ConsumerGroupDescribeResponse,
        DescribedGroup, Member, TopicPartitions}; }
    { use ::protocol::messages::consumer_group_heartbeat_request::{ConsumerGroupHeartbeatRequest, TopicPartitions}; }
    { use ::protocol::messages::consumer_group_heartbeat_response::{Assignment, ConsumerGroupHeartbeatResponse,
        TopicPartitions}; }
    { use ::protocol::messages::consumer_group_member_metadata_value::{ClassicMemberMetadata, ClassicProtocol,
        ConsumerGroupMemberMetadataValue}; }
    { use ::protocol::messages::consumer_group_metadata_value::{ConsumerGroupMetadataValue}; }
    { use ::protocol::messages::consumer_group_regular_expression_value::{ConsumerGroupRegularExpressionValue}; }
    { use
        ::protocol::messages::consumer_group_target_assignment_member_value::{ConsumerGroupTargetAssignmentMemberValue,
        TopicPartition}; }
    { use
        ::protocol::messages::consumer_group_target_assignment_metadata_value::{ConsumerGroupTargetAssignmentMetadataValue};
        }
    { use ::protocol::messages::consumer_protocol_assignment::{ConsumerProtocolAssignment, TopicPartition}; }
    { use ::protocol::messages::consumer_protocol_subscription::{ConsumerProtocolSubscription, TopicPartition}; }
    { use ::protocol::messages::control_record_type_schema::{ControlRecordTypeSchema}; }
    { use ::protocol::messages::controller_registration_request::{ControllerRegistrationRequest, Feature, Listener}; }
    { use ::protocol::messages::controller_registration_response::{ControllerRegistrationResponse}; }
    { use ::protocol::messages::create_acls_request::{AclCreation, CreateAclsRequest}; }
    { use ::protocol::messages::create_acls_response::{AclCreationResult, CreateAclsResponse}; }
    { use ::protocol::messages::create_delegation_token_request::{CreatableRenewers, CreateDelegationTokenRequest}; }
    { use ::protocol::messages::create_delegation_token_response::{CreateDelegationTokenResponse}; }
    { use ::protocol::messages::create_partitions_request::{CreatePartitionsAssignment, CreatePartitionsRequest,
        CreatePartitionsTopic}; }
    { use ::protocol::messages::create_partitions_response::{CreatePartitionsResponse, CreatePartitionsTopicResult}; }
    { use ::protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic,
        CreatableTopicConfig, CreateTopicsRequest}; }
    { use ::protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult,
        CreateTopicsResponse}; }
    { use ::protocol::messages::default_principal_data::{DefaultPrincipalData}; }
    { use ::protocol::messages::delegation_token_record::{DelegationTokenRecord}; }
    { use ::protocol::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest}; }
    { use ::protocol::messages::delete_acls_response::{DeleteAclsFilterResult, DeleteAclsMatchingAcl,
        DeleteAclsResponse}; }
    { use ::protocol::messages::delete_groups_request::{DeleteGroupsRequest}; }
    { use ::protocol::messages::delete_groups_response::{DeletableGroupResult, DeleteGroupsResponse}; }
    { use ::protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsRequest,
        DeleteRecordsTopic}; }
    { use ::protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsResponse,
        DeleteRecordsTopicResult}; }
    { use ::protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest}; }
    { use ::protocol::messages::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse}; }
    { use ::protocol::messages::describe_acls_request::{DescribeAclsRequest}; }
    { use ::protocol::messages::describe_acls_response::{AclDescription, DescribeAclsResource, DescribeAclsResponse}; }
    { use ::protocol::messages::describe_client_quotas_request::{ComponentData, DescribeClientQuotasRequest}; }
    { use ::protocol::messages::describe_client_quotas_response::{DescribeClientQuotasResponse, EntityData, EntryData,
        ValueData}; }
    { use ::protocol::messages::describe_cluster_request::{DescribeClusterRequest}; }
    { use ::protocol::messages::describe_cluster_response::{DescribeClusterBroker, DescribeClusterResponse}; }
    { use ::protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource}; }
    { use ::protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResponse,
        DescribeConfigsResult, DescribeConfigsSynonym}; }
    { use ::protocol::messages::describe_delegation_token_request::{DescribeDelegationTokenOwner,
        DescribeDelegationTokenRequest}; }
    { use ::protocol::messages::describe_delegation_token_response::{DescribeDelegationTokenResponse,
        DescribedDelegationToken, DescribedDelegationTokenRenewer}; }
    { use ::protocol::messages::describe_groups_request::{DescribeGroupsRequest}; }
    { use ::protocol::messages::describe_groups_response::{DescribeGroupsResponse, DescribedGroup,
        DescribedGroupMember}; }
    { use ::protocol::messages::describe_log_dirs_request::{DescribableLogDirTopic, DescribeLogDirsRequest}; }
    { use ::protocol::messages::describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResponse,
        DescribeLogDirsResult, DescribeLogDirsTopic}; }
    { use ::protocol::messages::describe_producers_request::{DescribeProducersRequest, TopicRequest}; }
    { use ::protocol::messages::describe_producers_response::{DescribeProducersResponse, PartitionResponse,
        ProducerState, TopicResponse}; }
    { use ::protocol::messages::describe_quorum_request::{DescribeQuorumRequest, PartitionData, TopicData}; }
    { use ::protocol::messages::describe_quorum_response::{DescribeQuorumResponse, Listener, Node, PartitionData,
        ReplicaState, TopicData}; }
    { use ::protocol::messages::describe_topic_partitions_request::{Cursor, DescribeTopicPartitionsRequest,
        TopicRequest}; }
    { use ::protocol::messages::describe_topic_partitions_response::{Cursor, DescribeTopicPartitionsResponse,
        DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic}; }
    { use ::protocol::messages::describe_transactions_request::{DescribeTransactionsRequest}; }
    { use ::protocol::messages::describe_transactions_response::{DescribeTransactionsResponse, TopicData,
        TransactionState}; }
    { use ::protocol::messages::describe_user_scram_credentials_request::{DescribeUserScramCredentialsRequest,
        UserName}; }
    { use ::protocol::messages::describe_user_scram_credentials_response::{CredentialInfo,
        DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult}; }
    { use ::protocol::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions}; }
    { use ::protocol::messages::elect_leaders_response::{ElectLeadersResponse, PartitionResult, ReplicaElectionResult};
        }
    { use ::protocol::messages::end_quorum_epoch_request::{EndQuorumEpochRequest, LeaderEndpoint, PartitionData,
        ReplicaInfo, TopicData}; }
    { use ::protocol::messages::end_quorum_epoch_response::{EndQuorumEpochResponse, NodeEndpoint, PartitionData,
        TopicData}; }
    { use ::protocol::messages::end_transaction_record::{EndTransactionRecord}; }
    { use ::protocol::messages::end_txn_marker::{EndTxnMarker}; }
    { use ::protocol::messages::end_txn_request::{EndTxnRequest}; }
    { use ::protocol::messages::end_txn_response::{EndTxnResponse}; }
    { use ::protocol::messages::envelope_request::{EnvelopeRequest}; }
    { use ::protocol::messages::envelope_response::{EnvelopeResponse}; }
    { use ::protocol::messages::expire_delegation_token_request::{ExpireDelegationTokenRequest}; }
    { use ::protocol::messages::expire_delegation_token_response::{ExpireDelegationTokenResponse}; }
    { use ::protocol::messages::feature_level_record::{FeatureLevelRecord}; }
    { use ::protocol::messages::fence_broker_record::{FenceBrokerRecord}; }
    { use ::protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic, ForgottenTopic, ReplicaState};
        }
    { use ::protocol::messages::fetch_response::{AbortedTransaction, EpochEndOffset, FetchResponse,
        FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData, SnapshotId}; }
    { use ::protocol::messages::fetch_snapshot_request::{FetchSnapshotRequest, PartitionSnapshot, SnapshotId,
        TopicSnapshot}; }
    { use ::protocol::messages::fetch_snapshot_response::{FetchSnapshotResponse, LeaderIdAndEpoch, NodeEndpoint,
        PartitionSnapshot, SnapshotId, TopicSnapshot}; }
    { use ::protocol::messages::find_coordinator_request::{FindCoordinatorRequest}; }
    { use ::protocol::messages::find_coordinator_response::{Coordinator, FindCoordinatorResponse}; }
    { use ::protocol::messages::group_metadata_value::{GroupMetadataValue, MemberMetadata}; }
    { use ::protocol::messages::heartbeat_request::{HeartbeatRequest}; }
    { use ::protocol::messages::heartbeat_response::{HeartbeatResponse}; }
    { use ::protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig,
        IncrementalAlterConfigsRequest}; }
    { use ::protocol::messages::incremental_alter_configs_response::{AlterConfigsResourceResponse,
        IncrementalAlterConfigsResponse}; }
    { use ::protocol::messages::init_producer_id_request::{InitProducerIdRequest}; }
    { use ::protocol::messages::init_producer_id_response::{InitProducerIdResponse}; }
    { use ::protocol::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol}; }
    { use ::protocol::messages::join_group_response::{JoinGroupResponse, JoinGroupResponseMember}; }
    { use ::protocol::messages::kraft_version_record::{KRaftVersionRecord}; }
    { use ::protocol::messages::leader_change_message::{LeaderChangeMessage, Voter}; }
    { use ::protocol::messages::leave_group_request::{LeaveGroupRequest, MemberIdentity}; }
    { use ::protocol::messages::leave_group_response::{LeaveGroupResponse, MemberResponse}; }
    { use ::protocol::messages::list_config_resources_request::{ListConfigResourcesRequest}; }
    { use ::protocol::messages::list_config_resources_response::{ConfigResource, ListConfigResourcesResponse}; }
    { use ::protocol::messages::list_groups_request::{ListGroupsRequest}; }
    { use ::protocol::messages::list_groups_response::{ListGroupsResponse, ListedGroup}; }
    { use ::protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic}; }
    { use ::protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsResponse,
        ListOffsetsTopicResponse}; }
    { use ::protocol::messages::list_partition_reassignments_request::{ListPartitionReassignmentsRequest,
        ListPartitionReassignmentsTopics}; }
    { use ::protocol::messages::list_partition_reassignments_response::{ListPartitionReassignmentsResponse,
        OngoingPartitionReassignment, OngoingTopicReassignment}; }
    { use ::protocol::messages::list_transactions_request::{ListTransactionsRequest}; }
    { use ::protocol::messages::list_transactions_response::{ListTransactionsResponse, TransactionState}; }
    { use ::protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic}; }
    { use ::protocol::messages::metadata_response::{MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
        MetadataResponseTopic}; }
    { use ::protocol::messages::no_op_record::{NoOpRecord}; }
    { use ::protocol::messages::offset_commit_request::{OffsetCommitRequest, OffsetCommitRequestPartition,
        OffsetCommitRequestTopic}; }
    { use ::protocol::messages::offset_commit_response::{OffsetCommitResponse, OffsetCommitResponsePartition,
        OffsetCommitResponseTopic}; }
    { use ::protocol::messages::offset_commit_value::{OffsetCommitValue}; }
    { use ::protocol::messages::offset_delete_request::{OffsetDeleteRequest, OffsetDeleteRequestPartition,
        OffsetDeleteRequestTopic}; }
    { use ::protocol::messages::offset_delete_response::{OffsetDeleteResponse, OffsetDeleteResponsePartition,
        OffsetDeleteResponseTopic}; }
    { use ::protocol::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup,
        OffsetFetchRequestTopic, OffsetFetchRequestTopics}; }
    { use ::protocol::messages::offset_fetch_response::{OffsetFetchResponse, OffsetFetchResponseGroup,
        OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
        OffsetFetchResponseTopics}; }
    { use ::protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderEpochRequest, OffsetForLeaderPartition,
        OffsetForLeaderTopic}; }
    { use ::protocol::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderEpochResponse,
        OffsetForLeaderTopicResult}; }
    { use ::protocol::messages::partition_change_record::{PartitionChangeRecord}; }
    { use ::protocol::messages::partition_record::{PartitionRecord}; }
    { use ::protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData}; }
    { use ::protocol::messages::produce_response::{BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint,
        PartitionProduceResponse, ProduceResponse, TopicProduceResponse}; }
    { use ::protocol::messages::producer_ids_record::{ProducerIdsRecord}; }
    { use ::protocol::messages::producer_snapshot::{ProducerEntry, ProducerSnapshot}; }
    { use ::protocol::messages::quorum_state_data::{QuorumStateData, Voter}; }
    { use ::protocol::messages::register_broker_record::{BrokerEndpoint, BrokerFeature, RegisterBrokerRecord}; }
    { use ::protocol::messages::register_controller_record::{ControllerEndpoint, ControllerFeature,
        RegisterControllerRecord}; }
    { use ::protocol::messages::remove_access_control_entry_record::{RemoveAccessControlEntryRecord}; }
    { use ::protocol::messages::remove_delegation_token_record::{RemoveDelegationTokenRecord}; }
    { use ::protocol::messages::remove_raft_voter_request::{RemoveRaftVoterRequest}; }
    { use ::protocol::messages::remove_raft_voter_response::{RemoveRaftVoterResponse}; }
    { use ::protocol::messages::remove_topic_record::{RemoveTopicRecord}; }
    { use ::protocol::messages::remove_user_scram_credential_record::{RemoveUserScramCredentialRecord}; }
    { use ::protocol::messages::renew_delegation_token_request::{RenewDelegationTokenRequest}; }
    { use ::protocol::messages::renew_delegation_token_response::{RenewDelegationTokenResponse}; }
    { use ::protocol::messages::request_header::{RequestHeader}; }
    { use ::protocol::messages::response_header::{ResponseHeader}; }
    { use ::protocol::messages::sasl_authenticate_request::{SaslAuthenticateRequest}; }
    { use ::protocol::messages::sasl_authenticate_response::{SaslAuthenticateResponse}; }
    { use ::protocol::messages::sasl_handshake_request::{SaslHandshakeRequest}; }
    { use ::protocol::messages::sasl_handshake_response::{SaslHandshakeResponse}; }
    { use ::protocol::messages::snapshot_footer_record::{SnapshotFooterRecord}; }
    { use ::protocol::messages::snapshot_header_record::{SnapshotHeaderRecord}; }
    { use ::protocol::messages::sync_group_request::{SyncGroupRequest, SyncGroupRequestAssignment}; }
    { use ::protocol::messages::sync_group_response::{SyncGroupResponse}; }
    { use ::protocol::messages::topic_record::{TopicRecord}; }
    { use ::protocol::messages::transaction_log_value::{PartitionsSchema, TransactionLogValue}; }
    { use ::protocol::messages::txn_offset_commit_request::{TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition,
        TxnOffsetCommitRequestTopic}; }
    { use ::protocol::messages::txn_offset_commit_response::{TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition,
        TxnOffsetCommitResponseTopic}; }
    { use ::protocol::messages::unfence_broker_record::{UnfenceBrokerRecord}; }
    { use ::protocol::messages::unregister_broker_record::{UnregisterBrokerRecord}; }
    { use ::protocol::messages::unregister_broker_request::{UnregisterBrokerRequest}; }
    { use ::protocol::messages::unregister_broker_response::{UnregisterBrokerResponse}; }
    { use ::protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest}; }
    { use ::protocol::messages::update_features_response::{UpdatableFeatureResult, UpdateFeaturesResponse}; }
    { use ::protocol::messages::update_raft_voter_request::{KRaftVersionFeature, Listener, UpdateRaftVoterRequest}; }
    { use ::protocol::messages::update_raft_voter_response::{CurrentLeader, UpdateRaftVoterResponse}; }
    { use ::protocol::messages::user_scram_credential_record::{UserScramCredentialRecord}; }
    { use ::protocol::messages::vote_request::{PartitionData, TopicData, VoteRequest}; }
    { use ::protocol::messages::vote_response::{NodeEndpoint, PartitionData, TopicData, VoteResponse}; }
    { use ::protocol::messages::voters_record::{Endpoint, KRaftVersionFeature, Voter, VotersRecord}; }
    { use ::protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic,
        WriteTxnMarkersRequest}; }
    { use ::protocol::messages::write_txn_markers_response::{WritableTxnMarkerPartitionResult, WritableTxnMarkerResult,
        WritableTxnMarkerTopicResult, WriteTxnMarkersResponse}; }
    { use ::protocol::messages::zk_migration_state_record::{ZkMigrationStateRecord}; }
    { use ::protocol::time::{Monotonic, Now, Timestamp}; }
    { use ::protocol::versioned::{read, read_known, write}; }
    { use ::raft::{Batch, BatchHeader, BeginRequest, Config, Content, Correlation, Description, Effect, Effects,
        Election, EndRequest, EpochEnd, ErrorCode, Event, Failure, FetchRequest, FetchResponse, FetchSnapshotRequest,
        FetchSnapshotResponse, Header, Piece, ProposalId, Quorum, Records, ReplicaDescription, Request, RequestId,
        Response, Restored, RestoredLog, RoleName, Snapshot, SnapshotId, View, VoteRequest, VoteResponse, VoterKey}; }
    { use ::replication::{AlterAnswer, AlterPartition, Answer, BatchFacts, Begun, BrokerState, Brokers, Diverging, Due,
        Effect, Effects, Event, FINAL_EPOCH, FetchEnd, FetchFrom, FetchGather, FetchGatherEffect, FetchGatherEvent,
        FetchOrder, FetchPart, FetchPlan, FetchPosition, Fetched, Fetcher, FetcherConfig, FetcherEffect, FetcherEvent,
        Fired, FollowerFetch, Held, INITIAL_EPOCH, ListOffsets, ListOffsetsPlan, LogFacts, OffsetAnswer, PartRead,
        Partition, PartitionAnswer, PartitionConfig, PartitionFetch, PartitionState, ProduceGather, ProduceOutcome,
        ReadLimit, ResponseRoom, Role, SessionCache, SessionEntry, SessionId, SessionRequest, Token, View, WatchKind,
        next_epoch, share_out}; }
    { use ::runtime::{Address, Alarm, Chunk, Chunks, Closed, Completion, Connection, DirEntry, Disk, DiskOp, DiskOutput,
        DiskResult, DiskSpace, EffectPoint, Elapsed, Env, Frame, Full, Host, Inbox, Listener, Observation, OpenFile,
        OpenMode, Post, ProcessEnd, RawDisk, RawListener, RawReader, RawWriter, ReadHalf, Side, Sleep, Task, TaskHandle,
        TimerId, Work, WriteHalf, cause, effect, inbox, lock, observation, os}; }
    { use ::runtime::cause::{Cause, current, set}; }
    { use ::runtime::effect::{EFFECTS, EffectName, EffectPoint, Side}; }
    { use ::runtime::observation::{Observation, ProcessEnd, ProducerBatch, ProducerEnd, QuorumRole, ReplicaRole}; }
    { use ::runtime::os::{DirLock, LockError, Process, Sleep, StopSignals, TaskPanic, ask_to_end, descriptors_max,
        host_name, run}; }
    { use ::server::{Arguments, LogFormat, Program, metrics, paths, problems, properties, serve, settings}; }
    { use ::server::metrics::{serve, text}; }
    { use ::server::paths::{Doubt, doubt, exists, typed}; }
    { use ::server::problems::{Problems, Source, closest}; }
    { use ::server::properties::{Backslashes, DIRECTORIES, Property, java, read, table}; }
    { use ::server::properties::java::{read, spelt}; }
    { use ::server::properties::table::{read}; }
    { use ::server::settings::{CONTROLLER_PORTS, DATA, LISTEN, Read, Settings, advertised, read, settle}; }
    { use ::storage::{AppendError, Assigned, Checkpoint, CleanedSegment, Cleaner, Cleaning, CleaningHow, CleaningPlan,
        CleaningStep, CleaningSummary, CutAt, DirKind, DiskError, FoundPartition, Log, LogConfig, LogDir, LogError,
        LogEvent, MetaProperties, Newest, OpenError, OpenHow, QuorumState, QuorumStateFile, ReadData, Reading, Recovery,
        SnapshotFiles, Startup, Ticket, Token, partition_dir, remove_files, renamed_dir, unescaped}; }
    { use ::timeline::{TimelineMap, TimelineValue}; }
    { use ::transport::{ApiRanges, FRAME_BYTES_MAX, FrameDecoder, FrameError, HeaderError, RequestHeader, VersionRange,
        client, frame, header, server}; }
    { use ::transport::client::{Channel, ChannelOptions, ClientOptions, Connection, EncodedRequest, Reason, Response,
        RpcError}; }
    { use ::transport::frame::{FRAME_BYTES_MAX, FrameDecoder, FrameError, SIZE_LEN}; }
    { use ::transport::header::{HeaderError, RequestHeader}; }
    { use ::transport::server::{Answer, ConnectionId, Counters, LATENCY_BUCKETS, Quota, Reply, RequestContext,
        RequestFrame, Server, ServerConfig, Service, TooMany, latency_bound, response_body, serve, serve_later}; }
    { use ::world::{Account, By, CHECKPOINT_EVERY, Checkpoint, ClockFault, ClockSetting, Config, Counters, CpuProfile,
        Damage, DiskFault, DiskProfile, Drive, DriveProfile, End, Event, Fault, FaultId, FaultReport, FileLoss, Glob,
        HostId, Link, LinkProfile, Lose, MachineProfile, MessageKind, Messages, NetworkFault, PowerLoss, Price,
        ProcessFault, Quantiles, Recorded, ResetOf, SentFrame, Stalled, Stop, Tape, TcpProfile, Time, Totals, TraceHash,
        VOCABULARY, Which, Word, WorkDone, World, below, stream}; }
}

//! Every documented path of the release a9abf03.

#[expect(unused_imports, reason = "that they can be imported is the test")]
#[rustfmt::skip]
fn paths() {
    { use ::wavetank::{Address, Broker, Env, Error, Exit, Explanation, Finding, Findings, History, HistoryError, Host,
        Judgement, Latency, Monotonic, PhaseRow, Process, Report, Scenario, Shrunk, StoryStep, Task, Test, Verdict,
        Violation, client, run_on_os, world}; }
    { use ::wavetank::client::{Acks, Admin, AdminError, Assignor, AutoOffsetReset, Bytes, ClientConfig, Codec, Commit,
        CommitOutcome, Consumer, ConsumerEvent, Delivered, ErrorCode, GroupConsumer, GroupEvent, GroupProtocol,
        IsolationLevel, ListedOffset, Membership, Metadata, NewTopic, NodeId, Offset, OffsetSpec, Outcome, Partitioner,
        Producer, ProducerRecord, Record, RecordHeader, SendError, Start, Str, Timestamp, TopicPartition,
        TransactionError, TransactionalProducer}; }
    { use ::wavetank::world::{ClockFault, DiskFault, Drive, End, Fault, FaultId, Glob, HostId, Link, Lose, Messages,
        NetworkFault, ProcessFault, ResetOf, Stop, Which, World}; }
}
